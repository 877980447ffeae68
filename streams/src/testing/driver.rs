//! [`TopologyTestDriver`]: runs a topology synchronously on one thread, without a broker.
//!
//! Each sub-topology is one task that runs the production code on in-memory state. Every topic has one
//! partition, and records for repartition topics are fed back automatically.

use std::cell::RefCell;
use std::collections::{HashMap, VecDeque};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tidemill_client::TopicPartition;
use tidemill_environment::{Clock, ManualClock, Now, Random, SeededRandom};

use super::initial_state::TestState;
use super::topics::{TestInputTopic, TestOutputTopic};
use crate::operator::TaskError;
use crate::operator::{
    FailureHandlers, OutgoingRecord, Placement, RecordFailureHandler, SourceRecord, TaskMetrics,
};
use crate::record::Data;
use crate::runtime::{GlobalTables, StateLocation, Task, TaskOptions, TaskState, Undecodable};
use crate::serde::{Serde, SerdeError};
use crate::state::{
    Emission, MemoryBackend, PublishedState, ReadOnlyKeyValueStore, ReadOnlySessionStore,
    ReadOnlyVersionedStore, ReadOnlyWindowStore, StateBackend, StateError,
};
use crate::task_id::TaskId;
use crate::topology::{Topology, TopologyError};

/// The default maximum run size.
const MAX_RUN_RECORDS: usize = 1_000;
/// The limit on feedback rounds between tasks within one call, which only a cycle reaches.
const MAX_ROUNDS: usize = 1_000_000;

/// When the driver commits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum CommitRule {
    /// After every piped record, like Kafka's test driver, so that every update is visible even with
    /// coalesced emission.
    #[default]
    EveryPipe,
    /// When the wall clock was advanced by this much since the last commit.
    Interval(Duration),
}

/// The size of runs, the batches of consecutive records that pass through the operators together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunSize {
    /// At most this many records.
    AtMost(usize),
    /// A random size for each run, from this seed.
    Random(u64),
}

/// The options of a [`TopologyTestDriver`].
#[derive(Debug, Clone)]
pub struct TestDriverOptions {
    /// The `application.id`, the prefix of internal topics.
    pub application_id: String,
    /// When updates of tables are forwarded.
    pub emission: Emission,
    /// The sizes of runs.
    pub run_size: RunSize,
    /// When to commit.
    pub commit: CommitRule,
    /// The initial wall-clock time, in milliseconds since the Unix epoch.
    pub wall_clock_ms: i64,
    /// The processing exception handler, as in [`StreamsConfig`](crate::StreamsConfig).
    pub processing_exceptions: RecordFailureHandler,
    /// The production exception handler.
    pub production_exceptions: RecordFailureHandler,
}

impl Default for TestDriverOptions {
    fn default() -> Self {
        Self {
            application_id: "test-driver".to_owned(),
            emission: Emission::default(),
            run_size: RunSize::AtMost(MAX_RUN_RECORDS),
            commit: CommitRule::default(),
            wall_clock_ms: 0,
            processing_exceptions: RecordFailureHandler::default(),
            production_exceptions: RecordFailureHandler::default(),
        }
    }
}

/// An error of the test driver.
#[derive(Debug, thiserror::Error)]
pub enum TestDriverError {
    /// A task failed; the driver is unusable afterwards.
    #[error(transparent)]
    Task(#[from] TaskError),
    /// A store could not be opened or read.
    #[error(transparent)]
    State(#[from] StateError),
    /// The patterns of two sources match a topic.
    #[error(transparent)]
    Topology(#[from] TopologyError),
    /// A piped or read record cannot be serialized or deserialized.
    #[error("topic {topic}: {source}")]
    Serde {
        /// The topic.
        topic: String,
        /// The serde's error.
        source: SerdeError,
    },
    /// The topology does not read the topic.
    #[error("the topology does not read topic {topic}")]
    UnknownTopic {
        /// The topic.
        topic: String,
    },
    /// The topology has a cycle that produces records indefinitely.
    #[error("the topology was still producing records after {MAX_ROUNDS} rounds: check it for a cycle")]
    Endless,
}

/// Runs a topology synchronously, without a broker, on in-memory state with one partition per topic. Clones
/// share the same state.
#[derive(Clone)]
pub struct TopologyTestDriver {
    driven: Rc<RefCell<DriverState>>,
}

pub(super) struct DriverState {
    topology: Topology,
    options: TestDriverOptions,
    tasks: Vec<Task>,
    globals: GlobalTables,
    /// The task that reads each topic.
    readers: HashMap<String, usize>,
    /// The offset of the next record of each topic.
    end_offsets: HashMap<String, i64>,
    written: HashMap<String, VecDeque<OutgoingRecord>>,
    published: Arc<PublishedState>,
    clock: ManualClock,
    last_commit: Now,
    random: SeededRandom,
}

impl TopologyTestDriver {
    /// Creates a driver that, like Kafka's, processes and commits every piped record immediately.
    ///
    /// # Errors
    /// [`TestDriverError::State`] if a store cannot be opened.
    pub fn new(topology: &Topology) -> Result<Self, TestDriverError> {
        Self::with_options(topology, TestDriverOptions::default())
    }

    /// Creates a driver with `options`.
    ///
    /// # Errors
    /// [`TestDriverError::State`] if a store cannot be opened.
    pub fn with_options(topology: &Topology, options: TestDriverOptions) -> Result<Self, TestDriverError> {
        Self::with_state(TestState::new(topology), options)
    }

    /// Creates a driver whose stores start with entries.
    ///
    /// # Errors
    /// [`TestDriverError::State`] if a store cannot be opened.
    pub fn with_state(initial: TestState, options: TestDriverOptions) -> Result<Self, TestDriverError> {
        let topology = &initial.topology;
        let published = Arc::new(PublishedState::default());
        let in_memory = |layouts| Ok(Arc::new(MemoryBackend::new(layouts)) as Arc<dyn StateBackend>);
        let undecodable = Undecodable::default();
        let globals = GlobalTables::new(topology, &options.application_id, undecodable, in_memory)?;
        for (_, store) in topology.stores().iter().zip(&initial.stores).filter(|(spec, _)| spec.is_global) {
            globals.backend().apply(&store.changes, &[])?;
        }
        globals.publish(&published);
        let failure_handlers = FailureHandlers {
            processing: options.processing_exceptions.clone(),
            production: options.production_exceptions.clone(),
        };
        let mut tasks = Vec::new();
        let mut readers = HashMap::new();
        let with_tasks = topology.sub_topologies().iter().enumerate().filter(|(_, part)| !part.is_global);
        for (number, sub_topology) in with_tasks {
            let id = TaskId { sub_topology: number, partition: 0 };
            let mut state = TaskState::open(topology, id, StateLocation::Memory)?;
            for index in &sub_topology.stores {
                let store = &initial.stores[*index];
                state.restore(*index, &store.changes, 0, store.times)?;
            }
            let task_options = TaskOptions {
                application_id: &options.application_id,
                emission: options.emission,
                wall_ms: options.wall_clock_ms,
                globals: globals.backend(),
                undecodable: &Undecodable::default(),
                failure_handlers: &failure_handlers,
                one_by_one: failure_handlers.one_by_one(),
            };
            let task = Task::new(topology, id, &task_options, state)?;
            task.publish(&published);
            for source in &sub_topology.sources {
                let topics = topology.nodes()[*source].role.topics().iter();
                let names = topics.map(|topic| topic.resolve(&options.application_id));
                readers.extend(names.map(|name| (name, tasks.len())));
            }
            tasks.push(task);
        }
        let clock = ManualClock::new(Now::at_ms(options.wall_clock_ms));
        let seed = if let RunSize::Random(seed) = options.run_size { seed } else { 0 };
        let driven = DriverState {
            topology: topology.clone(),
            tasks,
            readers,
            globals,
            end_offsets: HashMap::new(),
            written: HashMap::new(),
            published,
            last_commit: clock.now(),
            clock,
            random: SeededRandom::new(seed),
            options,
        };
        Ok(Self { driven: Rc::new(RefCell::new(driven)) })
    }

    /// Returns a typed handle for piping records into `topic`.
    pub fn input_topic<K: Data, V: Data>(
        &self,
        topic: &str,
        key: impl Serde<K>,
        value: impl Serde<V>,
    ) -> TestInputTopic<K, V> {
        TestInputTopic::new(Rc::clone(&self.driven), topic, Arc::new(key), Arc::new(value))
    }

    /// Returns a typed handle for reading the records written to `topic`, which may be an internal topic.
    pub fn output_topic<K: Data, V: Data>(
        &self,
        topic: &str,
        key: impl Serde<K>,
        value: impl Serde<V>,
    ) -> TestOutputTopic<K, V> {
        TestOutputTopic::new(Rc::clone(&self.driven), topic, Arc::new(key), Arc::new(value))
    }

    /// Advances the wall clock, then fires the punctuations and the commit that are due.
    ///
    /// # Errors
    /// [`TestDriverError::Task`] if a task fails.
    pub fn advance_wall_clock(&self, step: Duration) -> Result<(), TestDriverError> {
        let mut driven = self.driven.borrow_mut();
        driven.clock.advance(step);
        driven.punctuate()?;
        let due = match driven.options.commit {
            CommitRule::EveryPipe => true,
            CommitRule::Interval(interval) => {
                driven.clock.now().monotonic >= driven.last_commit.monotonic + interval
            }
        };
        if due { driven.commit_until_quiet() } else { Ok(()) }
    }

    /// Processes and commits repeatedly until no task has work left.
    ///
    /// # Errors
    /// [`TestDriverError::Task`] if a task fails.
    pub fn commit(&self) -> Result<(), TestDriverError> {
        self.driven.borrow_mut().commit_until_quiet()
    }

    /// Returns a read-only handle on the committed state of a key-value store.
    ///
    /// # Errors
    /// [`TestDriverError::State`] if there is no such store of these types.
    pub fn key_value_store<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> Result<ReadOnlyKeyValueStore<K, V>, TestDriverError> {
        let driven = self.driven.borrow();
        Ok(driven.topology.key_value_store(name, Arc::clone(&driven.published))?)
    }

    /// Returns a read-only handle on the committed state of a window store.
    ///
    /// # Errors
    /// [`TestDriverError::State`] if there is no such store of these types.
    pub fn window_store<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> Result<ReadOnlyWindowStore<K, V>, TestDriverError> {
        let driven = self.driven.borrow();
        Ok(driven.topology.window_store(name, Arc::clone(&driven.published))?)
    }

    /// Returns a read-only handle on the committed state of a session store.
    ///
    /// # Errors
    /// [`TestDriverError::State`] if there is no such store of these types.
    pub fn session_store<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> Result<ReadOnlySessionStore<K, V>, TestDriverError> {
        let driven = self.driven.borrow();
        Ok(driven.topology.session_store(name, Arc::clone(&driven.published))?)
    }

    /// Returns a read-only handle on the committed state of a versioned store.
    ///
    /// # Errors
    /// [`TestDriverError::State`] if there is no such store of these types.
    pub fn versioned_store<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> Result<ReadOnlyVersionedStore<K, V>, TestDriverError> {
        let driven = self.driven.borrow();
        Ok(driven.topology.versioned_store(name, Arc::clone(&driven.published))?)
    }

    /// Returns the counters of all tasks together.
    #[must_use]
    pub fn metrics(&self) -> TaskMetrics {
        let mut metrics = TaskMetrics::default();
        self.driven.borrow().tasks.iter().for_each(|task| metrics.add(task.metrics()));
        metrics
    }
}

impl DriverState {
    /// Queues records of `topic`, whose offsets are assigned here.
    pub(super) fn enqueue(&mut self, topic: &str, records: &[OutgoingRecord]) -> Result<(), TestDriverError> {
        if self.reader_of(topic)?.is_none() && !self.is_global(topic) {
            return Err(TestDriverError::UnknownTopic { topic: topic.to_owned() });
        }
        self.feed(topic, records)
    }

    /// Processes all queued records, and commits if the options say so.
    pub(super) fn process_queued(&mut self) -> Result<(), TestDriverError> {
        match self.options.commit {
            CommitRule::EveryPipe => self.commit_until_quiet(),
            CommitRule::Interval(_) => self.process_until_quiet(),
        }
    }

    /// Takes the records that were written to `topic` and not taken before.
    pub(super) fn take_written(&mut self, topic: &str) -> VecDeque<OutgoingRecord> {
        self.written.remove(topic).unwrap_or_default()
    }

    fn feed(&mut self, topic: &str, records: &[OutgoingRecord]) -> Result<(), TestDriverError> {
        let first_offset = self.advance_offsets(topic, records.len());
        let reader = self.reader_of(topic)?;
        if reader.is_none() && !self.is_global(topic) {
            return Ok(());
        }
        let offsets = first_offset..;
        let fetched: Vec<SourceRecord<'_>> = offsets
            .zip(records)
            .map(|(offset, record)| SourceRecord {
                topic,
                offset,
                timestamp: record.timestamp,
                key: record.key.as_deref(),
                value: record.value.as_deref(),
                headers: record.headers.clone(),
            })
            .collect();
        let end_offset = first_offset + offset_count(records.len());
        if let Some(reader) = reader {
            return Ok(self.tasks[reader].push(topic, &fetched, end_offset)?);
        }
        let partition = TopicPartition::new(topic, 0);
        let wall_ms = self.clock.now().wall_ms;
        Ok(self.globals.apply(&partition, &fetched, end_offset, wall_ms)?)
    }

    /// Returns the task that reads a topic, first adding the topic to a task whose pattern matches it.
    fn reader_of(&mut self, topic: &str) -> Result<Option<usize>, TestDriverError> {
        if let Some(reader) = self.readers.get(topic) {
            return Ok(Some(*reader));
        }
        if self.topology.patterns().next().is_none() {
            return Ok(None);
        }
        let Some(source) = self.topology.source_of(&self.options.application_id, topic)? else {
            return Ok(None);
        };
        let mut with_tasks = self.topology.sub_topologies().iter().filter(|part| !part.is_global);
        let reader = with_tasks.position(|part| part.sources.contains(&source));
        if let Some(reader) = reader {
            self.tasks[reader].add_partition(source, &tidemill_client::TopicPartition::new(topic, 0));
            self.readers.insert(topic.to_owned(), reader);
        }
        Ok(reader)
    }

    fn is_global(&self, topic: &str) -> bool {
        self.globals.topics().any(|global| global == topic)
    }

    fn advance_offsets(&mut self, topic: &str, count: usize) -> i64 {
        let end = self.end_offsets.entry(topic.to_owned()).or_insert(0);
        let first = *end;
        *end += offset_count(count);
        first
    }

    fn punctuate(&mut self) -> Result<(), TestDriverError> {
        let wall_ms = self.clock.now().wall_ms;
        for task in 0..self.tasks.len() {
            self.tasks[task].advance_wall_clock(wall_ms)?;
            self.tasks[task].release_delayed()?;
            self.route_output(task)?;
        }
        self.process_until_quiet()
    }

    fn process_until_quiet(&mut self) -> Result<(), TestDriverError> {
        for _ in 0..MAX_ROUNDS {
            let mut quiet = true;
            for task in 0..self.tasks.len() {
                loop {
                    let max_records = match self.options.run_size {
                        RunSize::AtMost(records) => records.max(1),
                        RunSize::Random(_) => usize::try_from(self.random.below(20)).unwrap_or(0) + 1,
                    };
                    if self.tasks[task].process(max_records)? == 0 {
                        break;
                    }
                    quiet = false;
                    self.route_output(task)?;
                }
                self.tasks[task].release_delayed()?;
                self.route_output(task)?;
            }
            if quiet {
                return Ok(());
            }
        }
        Err(TestDriverError::Endless)
    }

    fn commit_until_quiet(&mut self) -> Result<(), TestDriverError> {
        for _ in 0..MAX_ROUNDS {
            self.process_until_quiet()?;
            let due: Vec<usize> =
                (0..self.tasks.len()).filter(|task| self.tasks[*task].needs_commit()).collect();
            if due.is_empty() {
                self.last_commit = self.clock.now();
                return Ok(());
            }
            due.into_iter().try_for_each(|task| self.commit_task(task))?;
        }
        Err(TestDriverError::Endless)
    }

    fn commit_task(&mut self, task: usize) -> Result<(), TestDriverError> {
        let prepared = self.tasks[task].prepare_commit()?;
        self.route_output(task)?;
        let mut end_offsets: HashMap<usize, i64> = HashMap::new();
        for (store, record) in prepared.changelog() {
            let topic = self.topology.stores()[store].changelog_topic(&self.options.application_id);
            let offset = self.advance_offsets(&topic, 1);
            end_offsets.insert(store, offset + 1);
            self.written.entry(topic.clone()).or_default().push_back(OutgoingRecord {
                topic: topic.into(),
                key: record.key.map(Bytes::copy_from_slice),
                placement: Placement::Any,
                value: record.value.map(Bytes::copy_from_slice),
                timestamp: record.timestamp.unwrap_or_default(),
                headers: crate::Headers::default(),
            });
        }
        let end_offsets: Vec<(usize, i64)> = end_offsets.into_iter().collect();
        // Evict the whole cache, so that every test deserializes the state that it wrote.
        Ok(self.tasks[task].finish_commit(&prepared, &end_offsets, 0)?)
    }

    fn route_output(&mut self, task: usize) -> Result<(), TestDriverError> {
        for record in self.tasks[task].take_output() {
            let topic = Arc::clone(&record.topic);
            self.feed(&topic, std::slice::from_ref(&record))?;
            self.written.entry(topic.to_string()).or_default().push_back(record);
        }
        Ok(())
    }
}

fn offset_count(records: usize) -> i64 {
    i64::try_from(records).expect("a list in memory is shorter than i64::MAX")
}
