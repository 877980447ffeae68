//! Who is asked for the rows of a table: this server, then those that most likely have what is missing, then all others. Those of one step
//! are asked at the same time.
//!
//! ```text
//! ID = 7       here?  no  ->  the server of the partition that keys like 7 are in?  no  ->  all others
//! TOTAL > 7    here                                                                and  ->  all others
//! ```
//!
//! Each partition is read once, even while it moves: what was not read here is asked of the server that the group has given it to, which
//! waits until it has it. For one that does not answer, those may answer that follow its partitions
//! (`ksql.query.pull.enable.standby.reads`).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tidemill_streams::{Application, ApplicationState, KeyLocation};
use tokio::task::block_in_place;

use super::table_rows::Begun;
use crate::analyzer::TransientQuery;
use crate::engine::{KeptTable, Pages, PullRules, QueryError, STORE, pull};
use crate::server::cluster::forwarding::{self, COPIES, PARTITIONS};
use crate::server::request::Request;

/// How often it is looked whether a partition has come that moves here, with a pause in between: for 14 s, so that whoever asks for it
/// still waits.
const LOOKS: u32 = 700;
const PAUSE: Duration = Duration::from_millis(20);

/// Partitions by the server that has them.
type Parts<'a> = BTreeMap<&'a str, BTreeSet<i32>>;

/// A table that a query asks for, as one of its servers sees it.
pub(super) struct SharedTable<'a> {
    pub(crate) query: &'a TransientQuery,
    pub(crate) kept: &'a KeptTable,
    pub(crate) application: &'a Application,
    pub(crate) request: &'a Request,
    /// The topic of the table.
    pub(crate) topic: &'a str,
    pub(crate) rules: PullRules,
    /// Where other servers reach this one.
    pub(crate) own: &'a str,
}

impl SharedTable<'_> {
    /// Begins to read the rows. A thread that serves everybody has another take its place before it waits.
    ///
    /// # Errors
    /// Why they cannot be read, or which server does not answer.
    pub(crate) fn begin(&self) -> Result<Begun, QueryError> {
        let copies = forwarding::asked_partitions(self.request, COPIES);
        if !copies.is_empty() {
            return self.copies(&copies);
        }
        let asked = forwarding::asked_partitions(self.request, PARTITIONS);
        if !asked.is_empty() {
            return self.due(&asked).and_then(Begun::of);
        }
        let (pages, rest) =
            pull(self.query, (self.kept, self.application), self.rules, &copies, &self.request.tally)?;
        let mut begun = Begun::of(pages)?;
        if forwarding::asked_topic(self.request).is_some() || begun.count() >= rest.whole {
            return Ok(begun);
        }
        // Looked up afterwards: what has come here since is not read yet, and what has gone since is not read again.
        let locations = self.application.store_locations(STORE)?;
        let is_known = self.application.hosts().iter().any(|host| host.endpoint == self.own);
        let mut missing = Parts::new();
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
        let (owners, others): (Parts<'_>, Parts<'_>) =
            missing.into_iter().partition(|(host, _)| rest.owners.contains(*host));
        // Rows that are not counted are read as they are taken: one server that is slow holds up no other.
        let begin: fn(Pages) -> Result<Begun, QueryError> =
            if rest.whole == usize::MAX { |pages| Ok(Begun::later(pages)) } else { Begun::of };
        for parts in [owners, others] {
            if parts.is_empty() || begun.count() >= rest.whole {
                continue;
            }
            for answer in block_in_place(|| self.ask(&parts, &locations, begin)) {
                match answer {
                    // The group knows this server by the address that it had before it was started again.
                    Err(reason) if !is_known => {
                        tracing::debug!(%reason, "an address of the past does not answer");
                    }
                    answer => begun.add(answer?),
                }
            }
        }
        Ok(begun)
    }

    /// Asks servers for partitions, and waits until the last one has begun to answer.
    fn ask(
        &self,
        parts: &Parts<'_>,
        locations: &[KeyLocation],
        begin: fn(Pages) -> Result<Begun, QueryError>,
    ) -> Vec<Result<Begun, QueryError>> {
        let ask = |host: &str, partitions: &BTreeSet<i32>| {
            let pages = if host == self.own {
                self.due(partitions)
            } else {
                forwarding::rows(host, self.request, self.topic, (PARTITIONS, partitions))
            };
            pages.and_then(begin).or_else(|reason| self.stand_in(partitions, reason, locations))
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

    /// Begins to read partitions that the group has given to this server, once they are here: whoever had them gives them up first.
    fn due(&self, partitions: &BTreeSet<i32>) -> Result<Pages, QueryError> {
        for _ in 0..LOOKS {
            let open = self.application.open_partitions(STORE);
            if partitions.iter().all(|partition| open.contains(partition)) {
                let (pages, _) = pull(
                    self.query,
                    (self.kept, self.application),
                    self.rules,
                    partitions,
                    &self.request.tally,
                )?;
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

    /// Begins to read partitions for a server that does not answer: what has come here meanwhile, and copies, here or where they are
    /// followed.
    fn stand_in(
        &self,
        partitions: &BTreeSet<i32>,
        reason: QueryError,
        locations: &[KeyLocation],
    ) -> Result<Begun, QueryError> {
        if !self.rules.reads_copies {
            return Err(reason);
        }
        let there = self.there();
        let (mut here, mut elsewhere) = (BTreeSet::new(), Parts::new());
        let lost = locations.iter().filter(|location| partitions.contains(&location.partition));
        for KeyLocation { partition, standby_hosts, .. } in lost {
            let follower = standby_hosts.iter().find(|follower| **follower != self.own);
            let partitions = match follower {
                _ if there.contains(partition) => &mut here,
                Some(follower) => elsewhere.entry(follower).or_default(),
                None => return Err(reason),
            };
            partitions.insert(*partition);
        }
        let mut begun = if here.is_empty() { Begun::default() } else { self.copies(&here)? };
        for (follower, partitions) in elsewhere {
            let pages = forwarding::rows(follower, self.request, self.topic, (COPIES, &partitions))?;
            begun.add(Begun::of(pages)?);
        }
        Ok(begun)
    }

    /// Returns the partitions that are in use here, or followed closely enough.
    fn there(&self) -> BTreeSet<i32> {
        let lags = self.application.copy_lags(STORE).into_iter();
        // The greatest number is one that is not known yet.
        let copied = lags.filter(|(_, lag)| *lag < i64::MAX && *lag <= self.rules.max_lag);
        copied.map(|(partition, _)| partition).chain(self.application.open_partitions(STORE)).collect()
    }

    /// Begins to read partitions that are followed here, or in use by now.
    fn copies(&self, partitions: &BTreeSet<i32>) -> Result<Begun, QueryError> {
        if let Some(missing) = partitions.difference(&self.there()).next() {
            return Err(QueryError::NoStandby { server: self.own.to_owned(), missing: *missing });
        }
        let (pages, _) =
            pull(self.query, (self.kept, self.application), self.rules, partitions, &self.request.tally)?;
        Begun::of(pages)
    }
}
