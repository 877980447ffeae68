//! Publishes the transaction boundaries of a source task as cuts.
//!
//! The task passes on its deliveries and its boundaries in order. A thread waits for the acknowledgements, so the offsets
//! that it has at a boundary cover exactly the records before it. `cut_log` decides what that thread writes.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_client::retention::{BlockingLogInspector, TopicLog};
use tidemill_client::{BlockingAdmin, BlockingProducer, Compression, Delivery, NewTopic, Producer};
use tidemill_connect_api::TableSource;
use tidemill_cuts::{SourceMark, connector_cut_topic};
use tidemill_environment::Clock;
use tidemill_recovery::{Recoverable, Recovery};
use tokio::sync::oneshot;

use super::cut_log::{Boundary, CutLog};
use crate::transforms::routed_topic;
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;
use crate::worker::task_thread::ConnectorCalls;

/// The task waits if the thread is this many messages behind.
const MAX_MESSAGES: usize = 4_096;
/// How often the topics are described, to find recreated ones and the records of other writers.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);
/// Only the last cuts are read, and the active segment is never compacted.
const SEGMENT_BYTES: &str = "52428800";

enum CutMessage {
    Sent(Vec<Delivery>),
    Boundary(Boundary),
    /// The sender learns whether a cut lists these topics now.
    Announce(Vec<String>, oneshot::Sender<Result<(), TaskError>>),
}

/// The task's side of the publication.
pub(super) struct CutPublisher {
    job: TaskJob,
    calls: Arc<ConnectorCalls>,
    messages: SyncSender<CutMessage>,
    /// The topic after transforms of each announced table, by its topic before them.
    routes: HashMap<String, String>,
    /// Why the last cut was not written.
    problem: Arc<Mutex<Option<String>>>,
}

impl CutPublisher {
    /// Starts to publish. A cut topic that cannot be created or written is an error that is not retriable.
    pub(super) fn start(
        job: &TaskJob,
        calls: &Arc<ConnectorCalls>,
        source: &dyn TableSource,
    ) -> Result<Self, TaskError> {
        let topic = connector_cut_topic(&job.id.connector);
        let mut config = job.shared.config.producer(&job.connector_config).map_err(TaskError::Client)?;
        config.linger = Duration::ZERO;
        // The same thread must create a deleted cut topic again.
        config.max_block = REFRESH_INTERVAL;
        config.compression = Compression::Lz4;
        let producer = Producer::connect_without_topic_creation(config).map_err(TaskError::Client)?;
        let inspector = job.inspector()?;
        let writer = CutWriter {
            log: CutLog::new(&topic),
            topic: topic.as_str().into(),
            creates_topic: job.shared.config.creates_topics,
            admin: inspector.admin().blocking(),
            inspector: inspector.blocking(),
            producer: producer.blocking(),
            clock: Arc::clone(&job.shared.clock),
            problem: Arc::default(),
        };
        let (messages, received) = mpsc::sync_channel(MAX_MESSAGES);
        let problem = Arc::clone(&writer.problem);
        let thread = std::thread::Builder::new().name("connect-cuts".to_owned());
        thread.spawn(move || writer.run(&received)).map_err(TaskError::Thread)?;
        let mut publisher =
            Self { job: job.clone(), calls: Arc::clone(calls), messages, routes: HashMap::new(), problem };
        publisher.announce(source.captured_topics().unwrap_or_default())?;
        Ok(publisher)
    }

    /// Lists the topics of tables in a cut unless they are listed, so that readers wait for the cuts that cover their records.
    pub(super) fn include<'a>(&mut self, names: impl IntoIterator<Item = &'a str>) -> Result<(), TaskError> {
        let new: Vec<&str> = names.into_iter().filter(|name| !self.routes.contains_key(*name)).collect();
        if new.is_empty() { Ok(()) } else { self.announce(new) }
    }

    fn announce<'a>(&mut self, names: impl IntoIterator<Item = &'a str>) -> Result<(), TaskError> {
        let route = |name: &str| (name.to_owned(), routed_topic(&self.job.connector_config, name));
        let routes: HashMap<String, String> = names.into_iter().map(route).collect();
        let (sender, outcome) = oneshot::channel();
        self.send(CutMessage::Announce(routes.values().cloned().collect(), sender));
        // The thread ends after a failed delivery, which also fails the task.
        self.calls.ask_cluster(async { outcome.await.unwrap_or(Ok(())) })?;
        self.routes.extend(routes);
        Ok(())
    }

    /// Notes records that were handed to the producer.
    pub(super) fn sent(&self, deliveries: &[Delivery]) {
        if !deliveries.is_empty() {
            self.send(CutMessage::Sent(deliveries.to_vec()));
        }
    }

    /// Publishes the boundary of a source, if it is at one. All records before it must have been passed to `sent`.
    pub(super) fn note_boundary(&self, source: &dyn TableSource) {
        let Some(boundary) = source.boundary() else { return };
        let route = |name: &String| {
            self.routes.get(name).cloned().unwrap_or_else(|| routed_topic(&self.job.connector_config, name))
        };
        self.send(CutMessage::Boundary(Boundary {
            mark: SourceMark { position: boundary.position, time_ms: boundary.time_ms },
            unsettled_topics: boundary.unsettled_topics.iter().map(route).collect(),
            reached_at: self.job.shared.clock.now().monotonic,
        }));
    }

    fn send(&self, message: CutMessage) {
        // The thread ends after a failed delivery, which also fails the task.
        drop(self.messages.send(message));
    }

    pub(super) fn warning(&self) -> Option<String> {
        let problem = self.problem.lock();
        problem.as_ref().map(|problem| format!("materialized views do not advance at present: {problem}"))
    }
}

/// The thread's side of the publication.
struct CutWriter {
    log: CutLog,
    topic: Arc<str>,
    creates_topic: bool,
    admin: BlockingAdmin,
    inspector: BlockingLogInspector,
    producer: BlockingProducer,
    clock: Arc<dyn Clock>,
    problem: Arc<Mutex<Option<String>>>,
}

impl CutWriter {
    /// Runs until the task ends, or one of its records is not written.
    fn run(mut self, messages: &Receiver<CutMessage>) {
        // An earlier cut would find no cut topic, or tell the readers that the connector has no topics.
        let Ok(CutMessage::Announce(topics, outcome)) = messages.recv() else { return };
        let announced = self.announce(topics);
        let has_failed = announced.is_err();
        drop(outcome.send(announced));
        if has_failed {
            return;
        }
        let mut refreshed_at = self.now();
        loop {
            match messages.recv_timeout(self.log.time_until_due(self.now())) {
                Ok(CutMessage::Sent(deliveries)) if self.acknowledge(&deliveries) => {}
                Ok(CutMessage::Sent(_)) => return,
                Ok(CutMessage::Boundary(boundary)) => self.log.note_boundary(&boundary),
                Ok(CutMessage::Announce(topics, outcome)) => drop(outcome.send(self.announce(topics))),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return self.write_last(),
            }
            if self.now() >= refreshed_at + REFRESH_INTERVAL {
                if let Err(error) = self.refresh() {
                    tracing::debug!(%error, "cannot describe the topics of a cut");
                }
                refreshed_at = self.now();
            }
            if self.log.time_until_due(self.now()).is_zero() {
                *self.problem.lock() = self.write().err().map(|error| error.to_string());
            }
        }
    }

    fn now(&self) -> Duration {
        self.clock.now().monotonic
    }

    /// Waits for the outcome of records, and returns whether all are written.
    fn acknowledge(&mut self, deliveries: &[Delivery]) -> bool {
        deliveries.iter().all(|delivery| {
            let written = delivery.wait_for_batch().and_then(|()| delivery.wait());
            written
                .map(|record| self.log.note_written(&record.topic, record.partition, record.offset + 1))
                .is_ok()
        })
    }

    fn announce(&mut self, topics: Vec<String>) -> Result<(), TaskError> {
        self.ensure_topic()?;
        let mut logs = self.describe(topics.iter().map(String::as_str))?;
        for topic in topics {
            let log = logs.extract_if(.., |log| log.name == topic).next();
            self.log.add_topic(topic, log.as_ref());
        }
        self.write()
    }

    fn refresh(&mut self) -> Result<(), TaskError> {
        self.ensure_topic()?;
        let logs = self.describe(self.log.topics())?;
        self.log.note_logs(logs, self.now());
        Ok(())
    }

    fn describe<'a>(&self, topics: impl Iterator<Item = &'a str>) -> Result<Vec<TopicLog>, TaskError> {
        let topics = Vec::from_iter(topics.collect::<BTreeSet<_>>());
        let logs = self.inspector.describe(&topics).map_err(|error| self.failure(error))?;
        Ok(logs.into_values().collect())
    }

    fn ensure_topic(&self) -> Result<(), TaskError> {
        if self.inspector.describe_one(&self.topic).map_err(|error| self.failure(error))?.is_some() {
            return Ok(());
        }
        if !self.creates_topic {
            let source = "it does not exist, and topic.creation.enable is false".into();
            return Err(TaskError::Cuts { topic: self.topic.to_string(), source, is_retriable: false });
        }
        let topic = NewTopic::new(&*self.topic, 1).config("cleanup.policy", "compact");
        let defaults = [("segment.bytes".to_owned(), SEGMENT_BYTES.to_owned())].into();
        let created = self.admin.create_topic_with_defaults(topic, &defaults);
        created.map(drop).map_err(|error| self.failure(error))
    }

    fn write(&mut self) -> Result<(), TaskError> {
        let record = self.log.take_cut(self.now()).record(&self.topic);
        let delivery = self.producer.send(record).map_err(|error| self.failure(error))?;
        delivery.wait().map(drop).map_err(|error| self.failure(error))
    }

    /// Publishes the last boundary of a task that ends, so that all readers can reach it.
    fn write_last(&mut self) {
        if self.log.make_last_anchor()
            && let Err(error) = self.write()
        {
            tracing::debug!(%error, "cannot write the last cut of a task");
        }
    }

    fn failure(&self, error: impl Recoverable + Send + Sync + 'static) -> TaskError {
        let is_retriable = matches!(error.recovery(), Recovery::Retry | Recovery::Refresh);
        TaskError::Cuts { topic: self.topic.to_string(), source: Box::new(error), is_retriable }
    }
}
