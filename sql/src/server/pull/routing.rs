//! Routes a pull query to the servers that hold its rows: first this server, then the likely owners of the
//! missing keys, then all others. The servers of one step are queried concurrently.
//!
//! ```text
//! ID = 7       found here?  no  ->  found on the owner of the key's default partition?  no  ->  all others
//! TOTAL > 7    here                                                                     and ->  all others
//! ```
//!
//! Each partition is read exactly once, even during a rebalance. A partition that was not read locally is
//! requested from its assigned server, which waits until it has opened the partition. With
//! `ksql.query.pull.enable.standby.reads`, standby replicas serve the partitions of an unresponsive server.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tidemill_http_server::ServerConfig;
use tidemill_sql_ksql::analyzer::TransientQuery;
use tidemill_sql_ksql::engine::{
    LocalTable, MaterializedTable, Pages, PullRules, QueryError, STORE, TableState, pull,
};
use tidemill_streams::{Application, ApplicationState, KeyLocation};
use tokio::task::block_in_place;

use super::epochs::ViewRead;
use super::table_rows::StartedRead;
use crate::server::cluster::forwarding::{self, ForwardedQuery, PARTITIONS, STANDBY_PARTITIONS};
use crate::server::request::Request;

/// How many times to check whether a newly assigned partition is open. With the pauses this takes 14 s, which
/// is below the timeout of the forwarding server.
const MAX_CHECKS: u32 = 700;
const PAUSE: Duration = Duration::from_millis(20);

/// Partitions by owning server.
type PartitionsByServer<'a> = BTreeMap<&'a str, BTreeSet<i32>>;

/// The table of one pull query, as seen from this server.
pub(super) struct SharedTable<'a> {
    pub(crate) query: &'a TransientQuery,
    pub(crate) kept: &'a MaterializedTable,
    pub(crate) application: &'a Application,
    /// Present for a view that runs in epochs.
    pub(crate) view: Option<ViewRead<'a>>,
    pub(crate) request: &'a Request,
    /// The topic of the table, or the id of its query if that has replaced another on the same topic.
    pub(crate) topic: &'a str,
    pub(crate) rules: PullRules,
    /// The address at which other servers reach this one.
    pub(crate) own: &'a str,
    pub(crate) http: &'a ServerConfig,
}

impl SharedTable<'_> {
    /// Starts reading the rows. Blocking calls use `block_in_place`, so a runtime thread may call it.
    ///
    /// # Errors
    /// [`QueryError`] if a store cannot be read or a server does not respond.
    pub(crate) fn begin(&self) -> Result<StartedRead, QueryError> {
        let standbys = forwarding::forwarded_partitions(self.request, STANDBY_PARTITIONS);
        if !standbys.is_empty() {
            return self.read_standbys(&standbys);
        }
        let asked = forwarding::forwarded_partitions(self.request, PARTITIONS);
        if !asked.is_empty() {
            return self.read_assigned(&asked).and_then(StartedRead::of);
        }
        let (pages, rest) = pull(self.query, self.local()?, self.rules, &standbys, &self.request.tally)?;
        let mut begun = StartedRead::of(pages)?;
        if forwarding::forwarded_topic(self.request).is_some() || begun.count() >= rest.whole {
            return Ok(begun);
        }
        // Locations are looked up after the local read: a partition that has arrived since is still unread,
        // and one that has left since is not read twice.
        let locations = self.application.store_locations(STORE)?;
        let is_known = self.application.hosts().iter().any(|host| host.endpoint == self.own);
        let mut missing = PartitionsByServer::new();
        for KeyLocation { partition, host, .. } in &locations {
            if let Some(host) = host
                && !rest.read.contains(partition)
            {
                missing.entry(host).or_default().insert(*partition);
            }
        }
        if self.request.must_not_wait && !missing.is_empty() {
            return Err(QueryError::NotLocal { server: self.own.to_owned() });
        }
        let (owners, others): (PartitionsByServer<'_>, PartitionsByServer<'_>) =
            missing.into_iter().partition(|(host, _)| rest.owners.contains(*host));
        // If the rows need not be counted, they are read lazily, so that a slow server does not delay the
        // others.
        let begin: fn(Pages) -> Result<StartedRead, QueryError> =
            if rest.whole == usize::MAX { |pages| Ok(StartedRead::later(pages)) } else { StartedRead::of };
        for parts in [owners, others] {
            if parts.is_empty() || begun.count() >= rest.whole {
                continue;
            }
            for answer in block_in_place(|| self.query_servers(&parts, &locations, begin)) {
                match answer {
                    // After a restart, the group may still list this server under its previous address.
                    Err(reason) if !is_known => {
                        tracing::debug!(%reason, "a stale server address does not respond");
                    }
                    answer => begun.add(answer?),
                }
            }
        }
        Ok(begun)
    }

    fn local(&self) -> Result<LocalTable<'_>, QueryError> {
        let state = self
            .view
            .as_ref()
            .map_or(Ok(TableState::LastCommit), |view| view.local_state(self.application))?;
        Ok(LocalTable { table: self.kept, application: self.application, state })
    }

    fn forwarded(&self) -> ForwardedQuery<'_> {
        ForwardedQuery {
            http: self.http,
            request: self.request,
            topic: self.topic,
            columns: &self.query.columns,
        }
    }

    /// Queries the servers concurrently, and waits until all have started to respond.
    fn query_servers(
        &self,
        parts: &PartitionsByServer<'_>,
        locations: &[KeyLocation],
        begin: fn(Pages) -> Result<StartedRead, QueryError>,
    ) -> Vec<Result<StartedRead, QueryError>> {
        let ask = |host: &str, partitions: &BTreeSet<i32>| {
            let pages = if host == self.own {
                self.read_assigned(partitions)
            } else {
                self.forwarded().rows(host, PARTITIONS, partitions)
            };
            pages.and_then(begin).or_else(|reason| self.read_from_standbys(partitions, reason, locations))
        };
        std::thread::scope(|scope| {
            let asked: Vec<_> =
                parts.iter().map(|(host, partitions)| scope.spawn(move || ask(host, partitions))).collect();
            let answers = asked
                .into_iter()
                .map(|asked| asked.join().unwrap_or_else(|_| Err(QueryError::ForwardingPanicked)));
            answers.collect()
        })
    }

    /// Starts reading partitions that are assigned to this server, after waiting for their previous owner to
    /// release them.
    fn read_assigned(&self, partitions: &BTreeSet<i32>) -> Result<Pages, QueryError> {
        for _ in 0..MAX_CHECKS {
            let open = self.application.open_partitions(STORE);
            if partitions.iter().all(|partition| open.contains(partition)) {
                let (pages, _) =
                    pull(self.query, self.local()?, self.rules, partitions, &self.request.tally)?;
                return Ok(pages);
            }
            if self.request.must_not_wait
                || !matches!(self.application.state(), ApplicationState::Starting | ApplicationState::Running)
            {
                break;
            }
            block_in_place(|| std::thread::sleep(PAUSE));
        }
        Err(QueryError::PartitionMoving { server: self.own.to_owned() })
    }

    /// Starts reading the partitions of an unresponsive server: locally if they have since moved here,
    /// otherwise from local or remote standby replicas.
    fn read_from_standbys(
        &self,
        partitions: &BTreeSet<i32>,
        reason: QueryError,
        locations: &[KeyLocation],
    ) -> Result<StartedRead, QueryError> {
        if !self.rules.reads_standbys {
            return Err(reason);
        }
        let available = self.available_partitions();
        let mut here = BTreeSet::new();
        let mut elsewhere = PartitionsByServer::new();
        let lost = locations.iter().filter(|location| partitions.contains(&location.partition));
        for KeyLocation { partition, standby_hosts, .. } in lost {
            let follower = standby_hosts.iter().find(|follower| **follower != self.own);
            let partitions = match follower {
                _ if available.contains(partition) => &mut here,
                Some(follower) => elsewhere.entry(follower).or_default(),
                None => return Err(reason),
            };
            partitions.insert(*partition);
        }
        let mut begun = if here.is_empty() { StartedRead::default() } else { self.read_standbys(&here)? };
        for (follower, partitions) in elsewhere {
            let pages = self.forwarded().rows(follower, STANDBY_PARTITIONS, &partitions)?;
            begun.add(StartedRead::of(pages)?);
        }
        Ok(begun)
    }

    /// Returns the partitions that are active here or have a local standby replica within the allowed lag.
    fn available_partitions(&self) -> BTreeSet<i32> {
        let lags = self.application.standby_lags(STORE).into_iter();
        // `i64::MAX` means that the lag is not known yet.
        let copied = lags.filter(|(_, lag)| *lag < i64::MAX && *lag <= self.rules.max_lag);
        copied.map(|(partition, _)| partition).chain(self.application.open_partitions(STORE)).collect()
    }

    /// Starts reading partitions from local standby replicas, or from active stores if they have been
    /// promoted.
    fn read_standbys(&self, partitions: &BTreeSet<i32>) -> Result<StartedRead, QueryError> {
        if let Some(missing) = partitions.difference(&self.available_partitions()).next() {
            return Err(QueryError::NoStandby { server: self.own.to_owned(), missing: *missing });
        }
        let mut local = self.local()?;
        if matches!(local.state, TableState::Absent) {
            self.request.inherited.note(
                "a view was read from a standby replica, which can be behind or show a part of a transaction",
            );
            local.state = TableState::LastCommit;
        }
        let (pages, _) = pull(self.query, local, self.rules, partitions, &self.request.tally)?;
        StartedRead::of(pages)
    }
}
