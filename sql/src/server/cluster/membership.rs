//! The servers of a service. They know each other by the groups of their queries, and ask each other how they are when somebody asks them.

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

/// The command that ends a service: its streams, tables and queries are gone, and what follows is a new beginning.
pub(crate) const TERMINATE: &str = "TERMINATE CLUSTER;";
pub(crate) const TERMINATED: &str = "Cluster terminated";
const TERMINATE_ID: &str = "cluster/TerminateCluster/terminate";

/// Describes what a server has of a query: the partitions of the first topic that it reads, and the store of its table.
fn shares(query: &RunningQuery, host: &StateHost) -> Json {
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
    /// Describes all servers of the service, by their addresses.
    pub(crate) fn cluster_status(&self, caller: &Caller) -> Json {
        let (own, now_ms) = (self.context.listens_at(), SystemClock::new().now().wall_ms);
        let mut hosts: BTreeMap<String, Map<String, Json>> = BTreeMap::from([(own.to_owned(), Map::new())]);
        for (id, query) in self.persistent.running() {
            for host in query.hosts() {
                let share = shares(&query, &host);
                hosts.entry(host.endpoint).or_default().insert(id.to_string(), share);
            }
        }
        // One that does not answer keeps nobody else waiting.
        let lags = |host: &String| {
            if *host == own {
                return Some(self.store_lags());
            }
            forwarding::heartbeat(host, own, caller, now_ms)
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

    /// Says how many records the tables of this server are behind. Only those are whose state is being restored; their partitions count
    /// together.
    pub(crate) fn store_lags(&self) -> Json {
        let own = self.context.listens_at();
        let mut stores = Map::new();
        for (id, query) in self.persistent.running() {
            let Ok(Some((_, application))) = query.kept() else { continue };
            let progress = application.restore_progress();
            let (restored, left) = (progress.restored_records, progress.remaining_records);
            let lag = json!({
                "currentOffsetPosition": restored, "endOffsetPosition": restored + left, "offsetLag": left,
            });
            let hosts = application.hosts();
            let tasks = hosts.iter().filter(|host| host.endpoint == own).flat_map(|host| &host.active);
            let partitions: Map<String, Json> =
                tasks.map(|task| (task.partition.to_string(), lag.clone())).collect();
            stores.insert(format!("{id}#rows"), json!({ "lagByPartition": partitions }));
        }
        json!({ "stateStoreLags": stores, "updateTimeMs": SystemClock::new().now().wall_ms })
    }

    /// Ends the queries of the service and forgets its streams and tables, on all servers. Topics that queries have written are deleted
    /// if their whole name matches one of these patterns.
    ///
    /// # Errors
    /// [`RequestError`] if the caller may not, a pattern is none, or the cluster does not answer.
    pub(crate) fn terminate_cluster(
        &self,
        caller: &Caller,
        patterns: &[String],
    ) -> Result<Json, RequestError> {
        self.context.access.authorize(caller, Operation::Alter, Resource::Server)?;
        let pattern = |pattern: &String| {
            let read = Regex::new(&format!("^(?:{pattern})$"));
            read.map_err(|_| RequestError::BadRequest(format!("Invalid pattern: {pattern}")))
        };
        let patterns = patterns.iter().map(pattern).collect::<Result<Vec<_>, _>>()?;
        let session = self.commands.session(&Request::default());
        let written = session.started().values().filter(|started| !started.only_keeps);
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
