//! `/clusterStatus`, store lags and `/ksql/terminate`.
//!
//! Servers discover each other through the consumer groups of their queries. They send heartbeats only when a
//! client requests the cluster status.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fancy_regex::Regex;
use tidemill_access::{Operation, Resource};
use tidemill_client::Properties;
use tidemill_environment::{Clock, SystemClock};
use tidemill_streams::{StateHost, TaskId};

use super::forwarding;
use crate::responses::{
    ClusterStatus, CommandStatus, CurrentStatus, Entity, HostStatus, HostStoreLags, PartitionLag,
    QueryAssignment, StatementResponse, StoreLags, TopicPartitionInfo,
};
use crate::server::access::Caller;
use crate::server::commands::log::Command;
use crate::server::commands::runner::CommandRunner;
use crate::server::context::ServerContext;
use crate::server::persistent::registry::PersistentQueries;
use crate::server::persistent::running_query::RunningQuery;
use crate::server::request::{Request, RequestError};

/// The command that resets a service: it drops all streams, tables and queries.
pub(crate) const TERMINATE: &str = "TERMINATE CLUSTER;";
pub(crate) const TERMINATED: &str = "Cluster terminated";
const TERMINATE_ID: &str = "cluster/TerminateCluster/terminate";

/// Describes a host's assignment for a query: its partitions of the first source topic, and the table's
/// store.
fn assignment(query: &RunningQuery, host: &StateHost) -> QueryAssignment {
    let topic = query.started.query.plan.topics().first().copied();
    let partitions = |tasks: &[TaskId]| {
        let partitions: BTreeSet<i32> = tasks.iter().map(|task| task.partition).collect();
        partitions
            .into_iter()
            .map(|partition| TopicPartitionInfo { topic: topic.map(str::to_owned), partition })
            .collect()
    };
    let has_table = matches!(query.kept(), Ok(Some(_)));
    let stores = |tasks: &[TaskId]| if has_table && !tasks.is_empty() { vec!["rows"] } else { Vec::new() };
    QueryAssignment {
        active_stores: stores(&host.active),
        active_partitions: partitions(&host.active),
        stand_by_stores: stores(&host.standby),
        stand_by_partitions: partitions(&host.standby),
    }
}

/// Operations on all servers of the service.
pub(crate) struct Cluster {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) commands: Arc<CommandRunner>,
    pub(crate) persistent: Arc<PersistentQueries>,
}

impl Cluster {
    /// Returns the status of every server of the service, by address.
    pub(crate) fn cluster_status(&self, caller: &Caller) -> ClusterStatus {
        let own = self.context.advertised_address();
        let now_ms = SystemClock::new().now().wall_ms;
        let mut hosts = BTreeMap::from([(own.to_owned(), BTreeMap::new())]);
        for (id, query) in self.persistent.running() {
            for host in query.hosts() {
                let share = assignment(&query, &host);
                hosts.entry(host.endpoint).or_default().insert(id.to_string(), share);
            }
        }
        // Heartbeats are sent concurrently, so that an unresponsive server does not delay the others.
        let lags = |host: &String| {
            if *host == own {
                return Some(self.store_lags());
            }
            forwarding::heartbeat(&self.context.config.http, host, own, caller, now_ms)
        };
        let lags: Vec<Option<HostStoreLags>> = std::thread::scope(|scope| {
            let asked: Vec<_> = hosts.keys().map(|host| scope.spawn(move || lags(host))).collect();
            asked.into_iter().map(|asked| asked.join().unwrap_or_default()).collect()
        });
        let described = hosts.into_iter().zip(lags).map(|((host, queries), lags)| {
            let is_alive = lags.is_some();
            let status = HostStatus {
                host_alive: is_alive,
                last_status_update_ms: if is_alive { now_ms } else { 0 },
                active_standby_per_query: queries,
                host_store_lags: lags.unwrap_or_default(),
            };
            (host, status)
        });
        ClusterStatus { cluster_status: described.collect() }
    }

    /// Returns the lag of this server's stores, in records. Only a partition that is being restored has positions,
    /// which are the sums over the query's stores.
    pub(crate) fn store_lags(&self) -> HostStoreLags {
        let own = self.context.advertised_address();
        let mut stores = BTreeMap::new();
        for (id, query) in self.persistent.running() {
            let Ok(Some((_, application))) = query.kept() else { continue };
            let restoring = application.restoring_stores();
            let lag_of = |partition: i32| {
                let stores = || restoring.iter().filter(|store| store.partition == partition);
                let offset: i64 = stores().map(|store| store.offset).sum();
                let end_offset: i64 = stores().map(|store| store.end_offset).sum();
                PartitionLag {
                    current_offset_position: offset,
                    end_offset_position: end_offset,
                    offset_lag: end_offset - offset,
                }
            };
            let hosts = application.hosts();
            let tasks = hosts.iter().filter(|host| host.endpoint == own).flat_map(|host| &host.active);
            let lag_by_partition = tasks.map(|task| (task.partition, lag_of(task.partition))).collect();
            stores.insert(format!("{id}#rows"), StoreLags { lag_by_partition });
        }
        HostStoreLags { state_store_lags: stores, update_time_ms: SystemClock::new().now().wall_ms }
    }

    /// Terminates all queries and drops all streams and tables, on every server. Deletes the sink topics
    /// whose whole name matches one of the patterns.
    ///
    /// # Errors
    /// [`RequestError`] if the caller is not authorized, a pattern is invalid, or a Kafka request fails.
    pub(crate) fn terminate_cluster(
        &self,
        caller: &Caller,
        patterns: &[String],
    ) -> Result<StatementResponse, RequestError> {
        self.context.access.authorize(caller, Operation::Alter, Resource::Server)?;
        let pattern = |pattern: &String| {
            let read = Regex::new(&tidemill_text::whole_pattern(pattern));
            read.map_err(|_| RequestError::BadRequest(format!("Invalid pattern: {pattern}")))
        };
        let patterns = patterns.iter().map(pattern).collect::<Result<Vec<_>, _>>()?;
        let session = self.commands.session(&Request::default());
        let written = session.started().values().filter(|started| !started.only_materializes);
        let topics: BTreeSet<&str> = written
            .map(|started| &*started.query.sink.topic.name)
            .filter(|topic| patterns.iter().any(|pattern| pattern.is_match(topic).unwrap_or_default()))
            .collect();
        for topic in &topics {
            self.context.access.authorize(caller, Operation::Alter, Resource::Topic(topic))?;
        }
        let offset = self.commands.submit(TERMINATE_ID, &Command::new(TERMINATE, Properties::new()))?;
        if !topics.is_empty() {
            for (_, deleted) in self.context.admin.delete_topics(&topics.into_iter().collect::<Vec<_>>())? {
                deleted?;
            }
        }
        let status = CurrentStatus {
            command_id: TERMINATE_ID.to_owned(),
            command_status: CommandStatus::done(TERMINATED, None),
            command_sequence_number: Some(offset),
        };
        Ok(StatementResponse::new(TERMINATE, Entity::CurrentStatus(status)))
    }
}
