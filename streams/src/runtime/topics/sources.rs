//! Resolves the source topics of an application, given by name or by pattern.
//!
//! Topics that match a pattern can be created and deleted at run time. The group leader resolves them at
//! every rebalance, and members accept their assignment. Internal topics, and the number of tasks that use
//! them, stay as planned at startup.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use tidemill_client::{
    BlockingAdmin, BlockingConsumer, Metadata, RebalanceListener, SubscribeError, TopicMetadata,
    TopicPartition,
};

use super::internal::{self, TopicPlan};
use crate::runtime::errors::kinds::{StartError, ThreadError};
use crate::task_id::TaskId;
use crate::topology::{NodeRole, SubTopology, TopicName, Topology};

/// The source topics of a topology and their partition counts at startup.
pub(crate) struct SourceTopics {
    topology: Topology,
    application_id: String,
    /// The partition counts of the explicitly named source topics at startup.
    named: HashMap<String, i32>,
    /// The task count of each sub-topology whose internal topics depend on it.
    fixed_tasks: BTreeMap<usize, i32>,
    /// The partition counts of all input topics at startup, including repartition topics.
    planned: BTreeMap<String, i32>,
}

/// The task and source node that read a partition.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PartitionReader {
    pub(crate) task: TaskId,
    /// The source, as a position in the topology's list of nodes.
    pub(crate) source: usize,
}

impl SourceTopics {
    /// Looks up the source topics of `topology` and plans the internal topics from them.
    ///
    /// # Errors
    /// [`StartError`] if topics are missing or not co-partitioned.
    pub(crate) fn look_up(
        topology: &Topology,
        application_id: &str,
        admin: &BlockingAdmin,
    ) -> Result<(Self, TopicPlan), StartError> {
        let names = internal::external_sources(topology);
        let mut found = Self {
            topology: topology.clone(),
            application_id: application_id.to_owned(),
            named: internal::partitions_of_sources(admin, &names)?,
            fixed_tasks: BTreeMap::new(),
            planned: BTreeMap::new(),
        };
        let all = if found.has_patterns() {
            admin.list_topics().map_err(StartError::admin("list topics"))?
        } else {
            Vec::new()
        };
        let plan = found.plan(all.iter())?;
        found.fixed_tasks = fixed_tasks(topology, &plan);
        found.planned.clone_from(&plan.source_partitions);
        // An internal topic cannot be sized if its sub-topology matches no topic.
        let idle = found.fixed_tasks.iter().filter(|(_, tasks)| **tasks == 0);
        let sources = idle.flat_map(|(number, _)| &topology.sub_topologies()[*number].sources);
        let patterns = sources.filter_map(|source| topology.nodes()[*source].role.pattern());
        let unmatched: Vec<String> = patterns.map(ToString::to_string).collect();
        if unmatched.is_empty() {
            Ok((found, plan))
        } else {
            Err(StartError::MissingTopics { topics: unmatched })
        }
    }

    /// Recomputes the plan from current metadata, during a rebalance.
    ///
    /// # Errors
    /// [`ThreadError::Sources`] if the topics are now incompatible, [`ThreadError::NewPartition`] if a
    /// sub-topology with a fixed task count would need more tasks.
    pub(crate) fn plan_again(&self, metadata: &Metadata) -> Result<TopicPlan, ThreadError> {
        let plan = self.plan(metadata.topics.values()).map_err(sources_error)?;
        // Skip repartition topics, whose partition counts derive from the other topics.
        let own = plan.repartition_topics();
        for (topic, partitions) in plan.source_partitions.iter().filter(|(topic, _)| !own.contains(*topic)) {
            let tasks = match plan.readers.get(topic) {
                // Its processors know the partitions from the start.
                Some(_) if plan.has_one_task => self.planned.get(topic),
                reader => reader.and_then(|reader| self.fixed_tasks.get(reader)),
            };
            if let Some(tasks) = tasks
                && partitions > tasks
            {
                return Err(ThreadError::NewPartition(TopicPartition::new(topic.as_str(), *tasks)));
            }
        }
        Ok(plan)
    }

    fn plan<'a>(&self, topics: impl Iterator<Item = &'a TopicMetadata>) -> Result<TopicPlan, StartError> {
        let mut existing = self.named.clone();
        let is_usable = |topic: &&TopicMetadata| {
            topic.error.is_none() && !topic.is_internal && !topic.partitions.is_empty()
        };
        for topic in topics.filter(is_usable) {
            let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
            existing.insert(topic.name.to_string(), partitions);
        }
        let names = existing.keys().map(String::as_str);
        let matched = self.topology.with_topics(&self.application_id, names).map_err(StartError::Topology)?;
        internal::plan(&matched, &self.application_id, &existing)
    }

    /// Returns the partitions that a topic had when the application started; 0 if no source names it.
    pub(crate) fn partitions_of(&self, topic: &str) -> i32 {
        self.named.get(topic).copied().unwrap_or(0)
    }

    /// Returns the partitions that a task must read: those that its joined topics had at startup. In epochs, it reads all.
    pub(crate) fn inputs_of(&self, task: TaskId) -> Vec<TopicPartition> {
        if self.topology.epochs().is_some() {
            let partitions = |(topic, count): (&String, &i32)| {
                Vec::from_iter((0..*count).map(|number| TopicPartition::new(topic.as_str(), number)))
            };
            return self.planned.iter().flat_map(partitions).collect();
        }
        let sources = &self.topology.sub_topologies()[task.sub_topology].sources;
        let is_joined =
            |source: &&usize| self.topology.copartitioned().iter().any(|group| group.contains(source));
        let topics =
            sources.iter().filter(is_joined).flat_map(|source| self.topology.nodes()[*source].role.topics());
        topics
            .map(|topic| topic.resolve(&self.application_id))
            .filter(move |topic| self.planned.get(topic).is_some_and(|count| task.partition < *count))
            .map(move |topic| TopicPartition::new(topic.as_str(), task.partition))
            .collect()
    }

    /// Returns whether any source subscribes by pattern.
    pub(crate) fn has_patterns(&self) -> bool {
        self.topology.patterns().next().is_some()
    }

    /// Subscribes the main consumer to all source topics and patterns.
    ///
    /// # Errors
    /// The consumer's error.
    pub(crate) fn subscribe(
        &self,
        consumer: &BlockingConsumer,
        listener: Arc<dyn RebalanceListener>,
    ) -> Result<(), SubscribeError> {
        let parts = self.topology.sub_topologies().iter().filter(|part| !part.is_global);
        let sources = parts.flat_map(|part| &part.sources);
        let topics = sources.flat_map(|source| self.topology.nodes()[*source].role.topics());
        let names: Vec<String> = topics.map(|topic| topic.resolve(&self.application_id)).collect();
        if self.has_patterns() {
            let patterns = self.topology.patterns().map(|pattern| format!("(?:{pattern})"));
            let all: Vec<String> = names.iter().map(|name| regex::escape(name)).chain(patterns).collect();
            return consumer.subscribe_pattern_with(&all.join("|"), listener);
        }
        consumer.subscribe_with(&names.iter().map(String::as_str).collect::<Vec<_>>(), listener)
    }

    /// Returns the reader of a partition, or `None` if no source matches its topic.
    ///
    /// # Errors
    /// [`ThreadError::Sources`] if two sources match it.
    pub(crate) fn reader_of(
        &self,
        partition: &TopicPartition,
    ) -> Result<Option<PartitionReader>, ThreadError> {
        let source = self.topology.source_of(&self.application_id, &partition.topic);
        let Some(source) = source.map_err(|error| sources_error(StartError::Topology(error)))? else {
            return Ok(None);
        };
        let sub_topology =
            self.topology.sub_topologies().iter().position(|part| part.sources.contains(&source));
        let number = if self.topology.epochs().is_some() { 0 } else { partition.partition };
        let reader =
            |sub_topology| PartitionReader { task: TaskId { sub_topology, partition: number }, source };
        Ok(sub_topology.map(reader))
    }
}

fn sources_error(error: StartError) -> ThreadError {
    ThreadError::Sources(Box::new(error))
}

/// Returns the task count of each sub-topology that has stores or writes a repartition topic, since those
/// internal topics have one partition per task.
fn fixed_tasks(topology: &Topology, plan: &TopicPlan) -> BTreeMap<usize, i32> {
    let writes_as_many = |node: &usize| {
        let role = &topology.nodes()[*node].role;
        matches!(role, NodeRole::Sink { topic: Some(TopicName::Repartition { partitions: None, .. }), .. })
    };
    let is_fixed = |part: &SubTopology| {
        !part.is_global && (!part.stores.is_empty() || part.nodes.iter().any(writes_as_many))
    };
    let parts = topology.sub_topologies().iter().enumerate();
    parts.filter(|(_, part)| is_fixed(part)).map(|(number, _)| (number, plan.tasks_of(number))).collect()
}
