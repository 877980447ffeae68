//! `/clusterStatus`, store lags and `/ksql/terminate`.
//!
//! Servers discover each other through the consumer groups of their queries. They send heartbeats only when a
//! client requests the cluster status.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fancy_regex::Regex;
use serde_json::{Map, Value as Json, json};
use tidemill_access::{Operation, Resource};
use tidemill_client::Properties;
use tidemill_environment::{Clock, SystemClock};
use tidemill_streams::{StateHost, TaskId};

use super::forwarding;
use crate::server::access::Caller;
use crate::server::commands::log::Command;
use crate::server::commands::runner::CommandRunner;
use crate::server::commands::status::CommandStatus;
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
fn assignment(query: &RunningQuery, host: &StateHost) -> Json {
    let topic = query.started.query.plan.topics().first().copied();
    let partitions = |tasks: &[TaskId]| -> Json {
        let partitions: BTreeSet<i32> = tasks.iter().map(|task| task.partition).collect();
        partitions.iter().map(|partition| json!({ "topic": topic, "partition": partition })).collect()
    };
    let has_table = matches!(query.kept(), Ok(Some(_)));
    let stores = |tasks: &[TaskId]| if has_table && !tasks.is_empty() { json!(["rows"]) } else { json!([]) };
    json!({
        "activeStores": stores(&host.active), "activePartitions": partitions(&host.active),
        "standByStores": stores(&host.standby), "standByPartitions": partitions(&host.standby),
    })
}

/// Operations on all servers of the service.
pub(crate) struct Cluster {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) commands: Arc<CommandRunner>,
    pub(crate) persistent: Arc<PersistentQueries>,
}

impl Cluster {
    /// Returns the status of every server of the service, by address.
    pub(crate) fn cluster_status(&self, caller: &Caller) -> Json {
        let own = self.context.advertised_address();
        let now_ms = SystemClock::new().now().wall_ms;
        let mut hosts: BTreeMap<String, Map<String, Json>> = BTreeMap::from([(own.to_owned(), Map::new())]);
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
        let lags: Vec<Option<Json>> = std::thread::scope(|scope| {
            let asked: Vec<_> = hosts.keys().map(|host| scope.spawn(move || lags(host))).collect();
            asked.into_iter().map(|asked| asked.join().unwrap_or_default()).collect()
        });
        let described = hosts.into_iter().zip(lags).map(|((host, queries), lags)| {
            let is_alive = lags.is_some();
            let lags = lags.unwrap_or_else(|| json!({ "stateStoreLags": {}, "updateTimeMs": 0 }));
            let status = json!({
                "hostAlive": is_alive, "lastStatusUpdateMs": if is_alive { now_ms } else { 0 },
                "activeStandbyPerQuery": queries, "hostStoreLags": lags,
            });
            (host, status)
        });
        described.collect()
    }

    /// Returns the lag of this server's stores, in records. Only a partition that is being restored has positions,
    /// which are the sums over the query's stores.
    pub(crate) fn store_lags(&self) -> Json {
        let own = self.context.advertised_address();
        let mut stores = Map::new();
        for (id, query) in self.persistent.running() {
            let Ok(Some((_, application))) = query.kept() else { continue };
            let restoring = application.restoring_stores();
            let lag_of = |partition: i32| {
                let stores = || restoring.iter().filter(|store| store.partition == partition);
                let offset: i64 = stores().map(|store| store.offset).sum();
                let end_offset: i64 = stores().map(|store| store.end_offset).sum();
                json!({ "currentOffsetPosition": offset, "endOffsetPosition": end_offset, "offsetLag": end_offset - offset })
            };
            let hosts = application.hosts();
            let tasks = hosts.iter().filter(|host| host.endpoint == own).flat_map(|host| &host.active);
            let partitions: Map<String, Json> =
                tasks.map(|task| (task.partition.to_string(), lag_of(task.partition))).collect();
            stores.insert(format!("{id}#rows"), json!({ "lagByPartition": partitions }));
        }
        json!({ "stateStoreLags": stores, "updateTimeMs": SystemClock::new().now().wall_ms })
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
    ) -> Result<Json, RequestError> {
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
        Ok(json!({
            "@type": "currentStatus", "statementText": TERMINATE, "commandId": TERMINATE_ID, "commandSequenceNumber": offset,
            "commandStatus": CommandStatus::done(TERMINATED, None).json(), "warnings": [],
        }))
    }
}
