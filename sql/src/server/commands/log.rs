//! The command topic: a single-partition log of statements that every server executes in order, from the
//! beginning.
//!
//! ```text
//! key    stream/ORDERS/create
//! value  {"version":2,"statement":"CREATE STREAM ..;","properties":{"ksql.streams.auto.offset.reset":"earliest",..}}
//! ```
//!
//! The version is that of the planner. A server does not execute a command with a later version than its own.
//!
//! A headless server has no command topic and passes commands through an in-memory channel.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tidemill_client::retention::{TableCleanup, TopicLog};
use tidemill_client::{
    Admin, BlockingAdmin, BlockingConsumer, BlockingProducer, Consumer, IsolationLevel, NewTopic, OffsetSpec,
    PollError, Producer, ProducerConfig, ProducerRecord, Properties, TopicPartition,
};
use tidemill_environment::{Clock, SystemClock};
use tidemill_sql_views::plan::ViewPlan;

use crate::server::config::SqlServerConfig;
use crate::session::{CommandDetails, Transition};

/// The planner version. Since version 2, `CREATE OR REPLACE` may rebuild. Versions 3 to 6 have the plans of materialized
/// views in their versions 1 to 4. Version 7 adds replacements, refreshes, `CASCADE` and tables without a key.
/// Version 8 adds the view plans of version 5, and the types of the `postgres` dialect. Version 9 adds plain views, and the
/// view plans of version 6. Version 10 adds the type `varchar`, the view plans of version 7, tables that own their topics, and
/// `ALTER VIEW`. Version 11 adds the view plans of version 8, which run in epochs, and indexes. Version 12 adds the view
/// plans of version 9.
const VERSION: u32 = 12;
const VERSION_OF_EPOCHS: u32 = 11;
const VERSION_OF_DIALECTS: u32 = 10;
const VERSION_OF_REPLACEMENTS: u32 = 7;
/// The version of the other statements about views.
const VERSION_OF_VIEWS: u32 = 6;
/// The version of all other statements, which earlier releases can therefore read.
const VERSION_WITHOUT_VIEWS: u32 = 2;

/// A failure to access the command topic.
#[derive(Debug, thiserror::Error)]
#[error("cannot {action} {topic}: {reason}")]
pub(crate) struct CommandLogError {
    action: &'static str,
    topic: String,
    reason: String,
    /// Whether the same may succeed later.
    pub(crate) is_retriable: bool,
}

impl CommandLogError {
    /// Creates the error for a Kafka client that cannot connect.
    pub(crate) fn client(reason: &str) -> Self {
        let topic = "the Kafka cluster".to_owned();
        Self { action: "reach", topic, reason: reason.to_owned(), is_retriable: false }
    }
}

/// A statement as it is stored in the command topic.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Command {
    version: u32,
    pub(crate) statement: String,
    /// The ksqlDB and Streams properties that were in effect for the statement.
    pub(crate) properties: Properties,
    /// The plan of a new materialized view.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) plan: Option<Arc<ViewPlan>>,
    /// The ids of the topics that a new query reads and writes, by name. Earlier releases ignore the field.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) topic_ids: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) details: CommandDetails,
}

fn is_default(details: &CommandDetails) -> bool {
    *details == CommandDetails::default()
}

impl Command {
    pub(crate) fn new(statement: &str, properties: Properties) -> Self {
        Self {
            version: VERSION_WITHOUT_VIEWS,
            statement: statement.to_owned(),
            properties,
            plan: None,
            topic_ids: BTreeMap::new(),
            details: CommandDetails::default(),
        }
    }

    /// Marks a statement about a materialized view.
    pub(crate) fn of_view(self, plan: Option<Arc<ViewPlan>>) -> Self {
        Self { version: VERSION_OF_VIEWS, plan, ..self }
    }

    /// Marks a replacement, a refresh, a `CASCADE` or a table without a key.
    pub(crate) fn with_replacement_version(self) -> Self {
        Self { version: VERSION_OF_REPLACEMENTS, ..self }
    }

    /// Marks a statement about a plain view, with a type of the `postgres` dialect, or with a view plan of version 7.
    pub(crate) fn with_dialect_version(self) -> Self {
        Self { version: VERSION_OF_DIALECTS, ..self }
    }

    /// Marks a statement about an index, or with a view plan of version 8.
    pub(crate) fn with_epoch_version(self) -> Self {
        Self { version: VERSION_OF_EPOCHS, ..self }
    }

    /// Marks a statement with the latest view plan.
    pub(crate) fn with_latest_version(self) -> Self {
        Self { version: VERSION, ..self }
    }

    /// Creates a step of the replacement by the query `id`.
    pub(crate) fn transition(id: &str, transition: Transition) -> Self {
        let details = CommandDetails { transition: Some(transition), ..CommandDetails::default() };
        Self { details, ..Self::new(id, Properties::new()).with_replacement_version() }
    }
}

/// A command with its offset and record key.
pub(crate) struct LoggedCommand {
    pub(crate) offset: i64,
    /// The command id, such as `stream/ORDERS/create`.
    pub(crate) id: String,
    /// When the command was written, in epoch milliseconds.
    pub(crate) time_ms: i64,
    pub(crate) command: Command,
}

/// Appends commands to the log.
pub(crate) enum CommandWriter {
    Topic(TopicWriter),
    /// The channel of a headless server, with the offset of the next command.
    InMemory(AtomicI64, SyncSender<LoggedCommand>),
}

/// Reads the log from the beginning.
pub(crate) enum CommandReader {
    Topic(TopicReader),
    InMemory(Receiver<LoggedCommand>),
}

pub(crate) struct TopicWriter {
    topic: String,
    producer: BlockingProducer,
}

pub(crate) struct TopicReader {
    topic: String,
    partition: TopicPartition,
    consumer: BlockingConsumer,
    /// The offset after the last command that was read.
    next: i64,
}

/// Opens the command log of a service, and creates its topic if it is missing.
pub(crate) fn open(config: &SqlServerConfig) -> Result<(CommandWriter, CommandReader), CommandLogError> {
    if config.is_headless() {
        // A capacity of one suffices: the writer waits until each command has been executed.
        let (commands, written) = sync_channel(1);
        return Ok((CommandWriter::InMemory(AtomicI64::new(0), commands), CommandReader::InMemory(written)));
    }
    let topic = format!("_tidemill-sql-{}-commands", config.service_id);
    let failed = |action: &'static str, error: &dyn std::fmt::Display| CommandLogError {
        action,
        topic: topic.clone(),
        reason: error.to_string(),
        is_retriable: false,
    };
    let admin = config.admin().and_then(Admin::connect).map_err(|error| failed("reach", &error))?;
    create(&admin.blocking(), &topic, config).map_err(|error| failed("create", &error))?;
    let inspector = config.inspector().map_err(|error| failed("read", &error))?;
    let log = inspector.describe_one(&topic).map_err(|error| failed("describe", &error))?;
    if let Some(defect) = log.as_ref().and_then(defect) {
        return Err(failed("use", &defect));
    }
    let producer = ProducerConfig::from_properties(&config.connection("producer."))
        .and_then(|config| {
            Producer::connect_without_topic_creation(ProducerConfig { linger: Duration::ZERO, ..config })
        })
        .map_err(|error| failed("write", &error))?;
    let mut consumer = config.consumer(&Properties::new()).map_err(|error| failed("read", &error))?;
    consumer.isolation_level = IsolationLevel::ReadCommitted;
    let consumer = Consumer::connect(consumer).map_err(|error| failed("read", &error))?;
    consumer.report_lost_positions();
    let partition = TopicPartition::new(topic.as_str(), 0);
    consumer.assign(vec![partition.clone()]).map_err(|error| failed("read", &error))?;
    consumer.seek_to_beginning(std::slice::from_ref(&partition)).map_err(|error| failed("read", &error))?;
    let writer = TopicWriter { topic: topic.clone(), producer: producer.blocking() };
    let reader = TopicReader { topic: topic.clone(), partition, consumer: consumer.blocking(), next: 0 };
    Ok((CommandWriter::Topic(writer), CommandReader::Topic(reader)))
}

/// Returns why a topic cannot be a command log, with the remedy.
fn defect(log: &TopicLog) -> Option<String> {
    const START_AGAIN: &str =
        "choose another ksql.service.id, or delete the topic, and run the statements again";
    if log.offsets.len() > 1 {
        return Some(format!("it has {} partitions, but must have one; {START_AGAIN}", log.offsets.len()));
    }
    let start = log.range(0).start;
    if start > 0 {
        return Some(format!(
            "its first {start} statements were deleted; restore it from a backup, or {START_AGAIN}"
        ));
    }
    (log.expires() || log.is_compacted()).then(|| {
        format!(
            "its retention settings would delete statements; run: {}",
            TableCleanup::KeepAll.command(&log.name)
        )
    })
}

fn create(
    admin: &BlockingAdmin,
    topic: &str,
    config: &SqlServerConfig,
) -> Result<(), tidemill_client::AdminError> {
    if admin.describe_topics(&[topic])?.iter().all(|(_, found)| found.is_ok()) {
        return Ok(());
    }
    let mut new = NewTopic::new(topic, 1).replication_factor(config.replicas);
    if let Some(count) = config.min_in_sync_replicas {
        new = new.config("min.insync.replicas", count.to_string());
    }
    let new = new.config("cleanup.policy", "delete").config("retention.ms", "-1");
    admin.create_topic_with_defaults(new, &[("retention.bytes".to_owned(), "-1".to_owned())].into())
}

impl CommandWriter {
    /// Returns the offset after the last acknowledged command of any server.
    pub(crate) fn end(&self, admin: &BlockingAdmin) -> Result<i64, CommandLogError> {
        let topic = match self {
            Self::Topic(writer) => &writer.topic,
            Self::InMemory(next, _) => return Ok(next.load(Ordering::Relaxed)),
        };
        let failed = |error: &dyn std::fmt::Display| {
            CommandLogError::client(&format!("cannot find the end of {topic}: {error}"))
        };
        let ends = admin
            .list_offsets(&[(TopicPartition::new(&**topic, 0), OffsetSpec::Latest)].into())
            .map_err(|error| failed(&error))?;
        let end = ends.into_iter().next().map(|(_, end)| end).transpose().map_err(|error| failed(&error))?;
        Ok(end.flatten().map_or(0, |end| end.offset))
    }

    /// Writes a command, and returns its offset once it is acknowledged.
    pub(crate) fn write(&self, id: &str, command: &Command) -> Result<i64, CommandLogError> {
        match self {
            Self::Topic(writer) => writer.write(id, command),
            Self::InMemory(next, commands) => {
                let offset = next.fetch_add(1, Ordering::Relaxed);
                let logged = LoggedCommand {
                    offset,
                    id: id.to_owned(),
                    time_ms: SystemClock::new().now().wall_ms,
                    command: command.clone(),
                };
                commands.send(logged).map_err(|_| CommandLogError::client("the server is shutting down"))?;
                Ok(offset)
            }
        }
    }
}

impl CommandReader {
    /// Returns the log end offset.
    pub(crate) fn end(&self) -> Result<i64, CommandLogError> {
        match self {
            Self::Topic(reader) => reader.end(),
            Self::InMemory(_) => Ok(0),
        }
    }

    /// Returns the next commands, or an empty list if none arrives within the timeout.
    ///
    /// # Errors
    /// [`CommandLogError`] if the topic cannot be read or the next command has a later version. The next call
    /// starts at the same command.
    pub(crate) fn read(&mut self, timeout: Duration) -> Result<Vec<LoggedCommand>, CommandLogError> {
        match self {
            Self::Topic(reader) => reader.read(timeout),
            Self::InMemory(written) => Ok(written.recv_timeout(timeout).into_iter().collect()),
        }
    }
}

impl TopicWriter {
    fn write(&self, id: &str, command: &Command) -> Result<i64, CommandLogError> {
        let failed = |error: &dyn std::fmt::Display| CommandLogError {
            action: "write",
            topic: self.topic.clone(),
            reason: error.to_string(),
            is_retriable: false,
        };
        let value = serde_json::to_vec(command).map_err(|error| failed(&error))?;
        let record = ProducerRecord::new(self.topic.as_str()).key(id.to_owned()).value(value);
        let delivery = self.producer.send(record).map_err(|error| failed(&error))?;
        Ok(delivery.wait().map_err(|error| failed(&error))?.offset)
    }
}

impl TopicReader {
    fn failed(&self, error: &dyn std::fmt::Display) -> CommandLogError {
        let topic = self.topic.clone();
        let reason = error.to_string();
        CommandLogError { action: "read", topic, reason, is_retriable: false }
    }

    fn end(&self) -> Result<i64, CommandLogError> {
        let ends = self.consumer.end_offsets(std::slice::from_ref(&self.partition));
        Ok(ends.map_err(|error| self.failed(&error))?.values().copied().next().unwrap_or_default())
    }

    fn read(&mut self, timeout: Duration) -> Result<Vec<LoggedCommand>, CommandLogError> {
        let mut commands = Vec::new();
        let read = self.read_into(&mut commands, timeout);
        self.next = commands.last().map_or(self.next, |last| last.offset + 1);
        if let Err(error) = read {
            self.consumer.seek(&self.partition, self.next).map_err(|error| self.failed(&error))?;
            if commands.is_empty() {
                return Err(error);
            }
        }
        Ok(commands)
    }

    /// Appends commands up to the first unreadable one.
    fn read_into(&self, commands: &mut Vec<LoggedCommand>, timeout: Duration) -> Result<(), CommandLogError> {
        let failed = |error: PollError| match error {
            PollError::OffsetOutOfRange { .. } => self.failed(&"it was recreated, or has lost statements"),
            error => CommandLogError { is_retriable: is_retriable(&error), ..self.failed(&error) },
        };
        let polled = self.consumer.poll(timeout).map_err(failed)?;
        for batch in polled.batches() {
            for record in batch.records() {
                let record = record.map_err(|error| self.failed(&error))?;
                let command: Command = serde_json::from_slice(record.value.unwrap_or_default())
                    .map_err(|error| self.failed(&error))?;
                if command.version > VERSION {
                    let reason = format!(
                        "the command at offset {} has version {}, but this server supports only up to {VERSION}; \
                         upgrade the server",
                        record.offset, command.version
                    );
                    return Err(self.failed(&reason));
                }
                let id = String::from_utf8_lossy(record.key.unwrap_or_default()).into_owned();
                commands.push(LoggedCommand {
                    offset: record.offset,
                    id,
                    time_ms: record.timestamp,
                    command,
                });
            }
        }
        Ok(())
    }
}

/// A broker's rejection, such as a missing ACL, can be lifted later. An unreachable broker does not fail the
/// poll.
fn is_retriable(error: &PollError) -> bool {
    matches!(error, PollError::Refused { .. })
}

#[cfg(test)]
mod tests {
    use tidemill_client::{BatchError, ErrorCode};

    use super::*;

    #[test]
    fn a_submitter_is_an_optional_field_of_version_2() {
        let stored = r#"{"version":2,"statement":"x","properties":{},"details":{"submitter":{"principal":"User:ann","host":"10.0.0.1"}}}"#;
        let mut command = Command::new("x", Properties::new());
        command.details.submitter = Some(tidemill_access::Identity::new("ann", [10, 0, 0, 1].into()));
        assert_eq!(serde_json::from_str::<Command>(stored).unwrap(), command);
    }

    #[test]
    fn broker_rejections_are_retriable_and_corrupt_batches_are_not() {
        let partition = TopicPartition::new("commands", 0);
        let code = ErrorCode::TopicAuthorizationFailed;
        assert!(is_retriable(&PollError::Refused { partition: partition.clone(), code }));
        let source = BatchError::Incomplete { needed: 2, available: 1 };
        assert!(!is_retriable(&PollError::Corrupt { partition, offset: 7, source }));
    }
}
