//! Sends a source task's records through the transforms and converters to the producer.

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;
use tidemill_client::{BlockingProducer, Delivery, ProducerRecord, SendError};
use tidemill_connect_api::{Record, TableSource};
use tidemill_connect_api::{RepairEvent, RepairStep};

use super::cuts::CutPublisher;
use super::dead_letter::SourceDeadLetter;
use super::repairs::Repairs;
use super::table_topics::OutgoingRecord;
use super::table_topics::RecordPlacement;
use super::table_topics::TableTopics;
use super::topic_creation::TopicCreator;
use crate::worker::active_topics;
use crate::worker::conversion::RecordConversion;
use crate::worker::error_policy::{ErrorPolicy, ProcessingStage};
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;
use crate::worker::task_thread::ConnectorCalls;

/// Records that were handed to the producer.
#[derive(Default)]
pub(super) struct SentRecords {
    pub(super) records: u64,
    /// The last delivery of each run of consecutive records that share a producer batch.
    pub(super) deliveries: Vec<Delivery>,
}

impl SentRecords {
    fn add(&mut self, delivery: Delivery) {
        self.records += 1;
        match self.deliveries.last_mut() {
            Some(last) if last.shares_batch(&delivery) => *last = delivery,
            _ => self.deliveries.push(delivery),
        }
    }
}

/// The output pipeline of a source task.
pub(super) struct SourceOutput {
    job: TaskJob,
    calls: Arc<ConnectorCalls>,
    producer: BlockingProducer,
    conversion: RecordConversion,
    policy: ErrorPolicy,
    creator: Option<TopicCreator>,
    /// The topics other than those of tables that are known to exist.
    existing: HashSet<Arc<str>>,
    /// `None` unless the task captures tables, and each of them goes to one topic.
    tables: Option<CapturedTables>,
    /// `None` unless it also reports its boundaries, and may write a cut topic.
    cuts: Option<CutPublisher>,
    /// The warning about a cut topic that may not be written.
    missing_cuts: Option<String>,
}

struct CapturedTables {
    topics: TableTopics,
    repairs: Repairs,
}

impl SourceOutput {
    /// Creates the pipeline from the connector configuration.
    pub(super) fn new(
        job: &TaskJob,
        calls: &Arc<ConnectorCalls>,
        producer: BlockingProducer,
        captures_tables: bool,
    ) -> Result<Self, TaskError> {
        Ok(Self {
            conversion: RecordConversion::new(job)?,
            policy: ErrorPolicy::new(job, calls, Some(&producer))?,
            creator: TopicCreator::new(job, captures_tables)?,
            existing: HashSet::new(),
            tables: None,
            cuts: None,
            missing_cuts: None,
            job: job.clone(),
            calls: Arc::clone(calls),
            producer,
        })
    }

    /// Treats the topics of a source as tables from now on.
    pub(super) fn capture(&mut self, source: &mut dyn TableSource) -> Result<(), TaskError> {
        let topics = TableTopics::start(&self.job, source, &self.calls)?;
        let repairs = Repairs::new(&self.job, &self.calls, self.producer.clone(), Arc::clone(&topics.watch));
        self.tables = Some(CapturedTables { topics, repairs });
        source.notify(RepairEvent::Enabled);
        if source.has_boundaries() {
            match CutPublisher::start(&self.job, &self.calls, source) {
                Ok(cuts) => self.cuts = Some(cuts),
                Err(TaskError::Cuts { topic, source, is_retriable: false }) => {
                    let warning = format!(
                        "materialized views can show a part of a transaction, because {topic} cannot be written: {source}"
                    );
                    tracing::warn!("{warning}");
                    self.missing_cuts = Some(warning);
                }
                Err(error) => return Err(error),
            }
        }
        self.begin_repair_steps(source)
    }

    /// Marks the topics that a source waits for, and starts a sweep unless one is running.
    pub(super) fn begin_repair_steps(&mut self, source: &mut dyn TableSource) -> Result<(), TaskError> {
        let Some(CapturedTables { topics, repairs }) = &mut self.tables else { return Ok(()) };
        let mut unmarked = Vec::new();
        for step in source.repair_steps() {
            match step {
                RepairStep::Mark { topic } => unmarked.push(topic),
                RepairStep::Sweep { table, marks } if !repairs.is_sweeping() => {
                    let last_key = topics.end_copy(&table.name);
                    let moved_keys = topics.moved_keys(&table.name);
                    repairs.start_sweep(table, marks, last_key, moved_keys)?;
                }
                _ => {}
            }
        }
        if !unmarked.is_empty() {
            topics.begin_copies(&unmarked);
            repairs.mark(unmarked, source)?;
        }
        Ok(())
    }

    /// Lists the tables that a source has begun to capture in its cuts, even if they have no records.
    pub(super) fn include_in_cuts(&mut self, source: &dyn TableSource) -> Result<(), TaskError> {
        let Some(cuts) = &mut self.cuts else { return Ok(()) };
        cuts.include(source.captured_topics().unwrap_or_default())
    }

    /// Publishes the boundary of a source, if it is at one. All its records must be sent, and outside of a transaction.
    pub(super) fn note_boundary(&self, source: &dyn TableSource) {
        self.cuts.iter().for_each(|cuts| cuts.note_boundary(source));
    }

    /// Returns the next deletes of the running sweep, which must be sent before any other record.
    pub(super) fn next_deletes(
        &mut self,
        source: &mut dyn TableSource,
    ) -> Result<Option<Vec<ProducerRecord>>, TaskError> {
        match &mut self.tables {
            Some(tables) => tables.repairs.next_deletes(&mut self.conversion, source),
            None => Ok(None),
        }
    }

    pub(super) fn send_deletes(&self, deletes: Vec<ProducerRecord>) -> Result<SentRecords, TaskError> {
        let mut sent = SentRecords::default();
        for delete in deletes {
            self.produce(delete)?.into_iter().for_each(|delivery| sent.add(delivery));
        }
        self.cuts.iter().for_each(|cuts| cuts.sent(&sent.deliveries));
        Ok(sent)
    }

    /// Tells a source about its topics and the user's requests. Returns whether its offsets are wanted.
    pub(super) fn notify(&mut self, source: &mut dyn TableSource) -> bool {
        self.tables.as_mut().is_some_and(|tables| {
            tables.topics.forget_outdated(source);
            tables.repairs.notify(source)
        })
    }

    /// Returns the problems of the topics of tables.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings =
            self.tables.as_ref().map(|tables| tables.topics.watch.warnings()).unwrap_or_default();
        warnings.extend(self.cuts.as_ref().and_then(CutPublisher::warning));
        warnings.extend(self.missing_cuts.clone());
        warnings
    }

    /// Sends records, blocking only while the producer's buffer is full.
    pub(super) fn send(
        &mut self,
        records: Vec<Record>,
        source: Option<&dyn TableSource>,
    ) -> Result<SentRecords, TaskError> {
        let read = records.len();
        let mut sent = SentRecords::default();
        let mut seen: Option<Arc<str>> = None;
        for record in records {
            let Some(mut outgoing) = self.convert(record)? else { continue };
            let placement = match self.tables.as_mut().zip(source) {
                Some((tables, source)) => {
                    tables.topics.place(source, &mut outgoing, self.conversion.key.as_mut())?
                }
                None => RecordPlacement::Other,
            };
            let OutgoingRecord { name, record, serialized } = outgoing;
            if seen.as_ref() != Some(&record.topic) {
                let is_of_table = !matches!(placement, RecordPlacement::Other);
                self.activate(&record.topic, is_of_table)?;
                if let Some(cuts) = self.cuts.as_mut().filter(|_| is_of_table) {
                    cuts.include([&*name])?;
                }
                seen = Some(Arc::clone(&record.topic));
            }
            let old_keys = match placement {
                RecordPlacement::Repeated => continue,
                RecordPlacement::Other => Vec::new(),
                RecordPlacement::After(old_keys) => old_keys,
            };
            for key in old_keys {
                let tombstone = ProducerRecord::new(Arc::clone(&record.topic)).key(key);
                self.write(ProducerRecord { partition: serialized.partition, ..tombstone }, &mut sent)?;
            }
            self.write(serialized, &mut sent)?;
        }
        self.cuts.iter().for_each(|cuts| cuts.sent(&sent.deliveries));
        self.job.metrics.count(|counts| {
            counts.read += read as u64;
            counts.written += sent.records;
            counts.batch_size.add(read as f64);
        });
        Ok(sent)
    }

    /// Returns a record after its transforms, with its serialized form; `None` if it is dropped or skipped.
    fn convert(&mut self, record: Record) -> Result<Option<OutgoingRecord>, TaskError> {
        let topic = Arc::clone(&record.topic);
        let kept = self.policy.keeps_records().then(|| record.clone());
        let converted = self.conversion.transform(record).and_then(|record| {
            let Some(record) = record else { return Ok(None) };
            let serialized = self.conversion.serialize(&record)?;
            Ok(Some(OutgoingRecord { name: Arc::clone(&topic), record, serialized }))
        });
        converted.or_else(|(stage, error)| {
            let now_ms = self.job.shared.clock.now().wall_ms;
            let dead_letter = kept.map(|record| SourceDeadLetter::new(&record, now_ms)).transpose()?;
            let raw = dead_letter.as_ref().map(SourceDeadLetter::raw);
            self.policy
                .handle_bad_record(stage, error, raw.as_ref(), || format!("a record for topic {topic}"))?;
            Ok(None)
        })
    }

    fn write(&mut self, record: ProducerRecord, sent: &mut SentRecords) -> Result<(), TaskError> {
        if let Some(tables) = &mut self.tables {
            tables.repairs.note_written(&record);
        }
        if let Some(delivery) = self.produce(record)? {
            sent.add(delivery);
        }
        Ok(())
    }

    /// Records a topic as active, and creates it unless that was done for its table.
    fn activate(&mut self, topic: &Arc<str>, is_of_table: bool) -> Result<(), TaskError> {
        if let Some(creator) =
            self.creator.as_ref().filter(|_| !is_of_table && !self.existing.contains(topic))
        {
            self.calls.wait(creator.create(topic, None))?;
            self.existing.insert(Arc::clone(topic));
        }
        active_topics::add(&self.job, topic, &self.calls);
        Ok(())
    }

    /// Passes a record to the producer. An oversized record fails the task, or is skipped and yields `None`
    /// if errors are tolerated.
    fn produce(&self, record: ProducerRecord) -> Result<Option<Delivery>, TaskError> {
        /// Values above this size may be rejected, so their topic and key are saved for the error message.
        const LARGE: usize = 64 * 1024;
        let is_large = record.value.as_ref().is_some_and(|value| value.len() > LARGE);
        let noted = is_large.then(|| (Arc::clone(&record.topic), record.key.clone()));
        let source = match self.producer.send(record) {
            Ok(delivery) => return Ok(Some(delivery)),
            Err(source) => source,
        };
        let record = noted.map_or_else(|| "a record".to_owned(), |(topic, key)| name(&topic, key.as_ref()));
        if matches!(source, SendError::TooLarge { .. }) && self.policy.is_tolerant() {
            self.policy.skip(ProcessingStage::Produce, &source, None, || record.clone())?;
            return Ok(None);
        }
        Err(TaskError::Send { record, source })
    }
}

fn name(topic: &str, key: Option<&Bytes>) -> String {
    let key = key.map(|key| format!(" with key {}", String::from_utf8_lossy(key)));
    format!("the record for topic {topic}{}", key.unwrap_or_default())
}
