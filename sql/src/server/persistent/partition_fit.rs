//! Compares the partitions of a query's source topics with those that its plan and its state allow.

use std::collections::BTreeMap;

use tidemill_client::BlockingAdmin;
use tidemill_client::retention::TopicLog;
use tidemill_sql_ksql::engine::{PartitionedTopic, PartitionedTopics, QueryError};
use tidemill_sql_ksql::plan::Node;
use tidemill_sql_views::View;
use tidemill_streams::StartError;

use crate::server::statements::topics::{find, partitions};

/// Returns the partition count of each source topic that exists.
pub(crate) fn source_partitions(admin: &BlockingAdmin, plan: &Node) -> BTreeMap<String, i32> {
    let count = |topic: &str| Some((topic.to_owned(), partitions(&find(admin, topic).ok()??)));
    plan.topics().into_iter().filter_map(count).collect()
}

/// Describes the source topics of a plan, given their partition `counts`.
pub(crate) fn partitioned_topics(plan: &Node, counts: BTreeMap<String, i32>) -> PartitionedTopics {
    let keyed_topics = plan.keyed_topics();
    let mut topics = PartitionedTopics::new();
    for (name, partitions) in counts {
        let is_keyed = keyed_topics.contains(&name.as_str());
        topics.insert(name, PartitionedTopic { partitions, is_keyed, first_keys: Vec::new() });
    }
    topics
}

/// How the partitions of its sources fit a query.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum PartitionFit {
    /// The query reads all partitions.
    #[default]
    Unchanged,
    /// The query must restart to read new partitions.
    Added,
    /// The query cannot continue, for this cause.
    Mismatch(String),
}

impl PartitionFit {
    /// Compares the topics in `logs` with the plan, and with their partition counts when the query started.
    pub(super) fn of(
        plan: &Node,
        start_counts: &BTreeMap<String, i32>,
        logs: &BTreeMap<String, TopicLog>,
    ) -> Self {
        let source_logs = || plan.topics().into_iter().filter_map(|topic| logs.get(topic));
        if let Some(cause) = source_logs().find_map(|log| plan_mismatch(plan, log)) {
            return Self::Mismatch(cause);
        }
        let has_grown =
            |log: &TopicLog| start_counts.get(&log.name).is_some_and(|count| log.offsets.contains_key(count));
        if source_logs().any(has_grown) { Self::Added } else { Self::Unchanged }
    }
}

/// Returns why the plan of a view does not allow the partition count of a topic.
pub(super) fn plan_mismatch(plan: &Node, log: &TopicLog) -> Option<String> {
    let view = View::of(plan)?;
    let mut sources = view.sources.values().filter(|source| *source.topic.name == log.name);
    sources.find_map(|source| {
        let planned = view.plan.required_partitions_of(&source.name)?;
        (usize::try_from(planned) != Ok(log.offsets.len())).then(|| {
            format!(
                "topic {} of {} has {} partitions, but the view was planned for {planned}",
                log.name,
                source.name,
                log.offsets.len()
            )
        })
    })
}

/// Returns the cause of a start error, if it is a source that no longer fits an internal topic or a joined one.
pub(super) fn state_mismatch(error: &QueryError) -> Option<String> {
    match error {
        // A wrong cleanup policy has the same variant, which programs depend on.
        QueryError::Start(StartError::InternalTopic { topic, mismatch })
            if mismatch.contains(" partitions,") =>
        {
            Some(format!("the partition count of a source does not match topic {topic}: {mismatch}"))
        }
        QueryError::Start(error @ StartError::NotCopartitioned { .. }) => Some(error.to_string()),
        _ => None,
    }
}
