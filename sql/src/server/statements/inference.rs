//! Infers the columns of a DEBEZIUM_JSON source from the newest record of its topic, and has the session infer the others.
//!
//! The columns are written into the statement before it is stored, so every server defines the same source at every start.

use std::sync::Arc;
use std::time::Duration;

use tidemill_access::{Operation, Resource};
use tidemill_client::{AdminError, Consumer, OffsetSpec, Properties};

use super::topics::find;
use crate::ast::{CreateSource, SourceKind, Statement};
use crate::engine::{Session, SqlError, declaration, property};
use crate::formats::FormatError;
use crate::formats::debezium;
use crate::parser::ParsedStatement;
use crate::schema::{Column, Namespace};
use crate::server::access::Caller;
use crate::server::context::ServerContext;
use crate::server::persistent::topic_offsets::offsets;
use crate::server::request::RequestError;

/// How many offsets before the end of each partition are searched for a record that is not a tombstone.
const SEARCHED_OFFSETS: i64 = 200;
const POLL: Duration = Duration::from_millis(100);
/// The number of times to check a missing or empty topic before giving up.
const MAX_WAITS: usize = 100;
const MAX_EMPTY_POLLS: usize = 150;

struct Sample {
    timestamp: i64,
    key: Option<Vec<u8>>,
    value: Vec<u8>,
}

/// Returns the topic of a statement whose columns must be inferred.
fn inferred_topic(create: &CreateSource, session: &Session) -> Option<String> {
    let format = property(create, "FORMAT").or_else(|| property(create, "VALUE_FORMAT"))?;
    let is_needless = create.if_not_exists && session.catalog().source(&create.name).is_some();
    let is_inferred =
        create.columns.is_empty() && format.eq_ignore_ascii_case(debezium::NAME) && !is_needless;
    property(create, "KAFKA_TOPIC").filter(|_| is_inferred)
}

/// Why columns cannot be inferred from a topic.
#[derive(Debug, thiserror::Error)]
enum InferenceError {
    #[error("a headless server would infer them again at each start; declare the columns")]
    Headless,
    #[error("its records have no key fields; give the source table a primary key, or create a stream")]
    NoKey,
    #[error("it has no recent row. Write a row to the source table, or declare the columns.")]
    NoRecord,
    #[error(
        "it does not exist. A connector creates the topic with the table's first row; SHOW TOPICS lists the topics. For an empty \
             table, declare the columns and PARTITIONS."
    )]
    NoTopic,
    #[error(transparent)]
    Format(#[from] FormatError),
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error("{0}")]
    Read(Box<dyn std::error::Error>),
}

#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error(transparent)]
    Request(RequestError),
    #[error(transparent)]
    Statement(#[from] SqlError),
}

/// Completes `CREATE` statements that declare no columns.
pub(crate) struct ColumnInference {
    pub(crate) context: Arc<ServerContext>,
}

impl ColumnInference {
    /// Parses a script, and inserts the inferred column lists.
    ///
    /// # Errors
    /// [`RequestError`] if the script is malformed, the caller may not read a topic, or the topic has no schema.
    pub(crate) fn parsed(
        &self,
        script: &str,
        session: &Session,
        caller: &Caller,
    ) -> Result<(String, Vec<ParsedStatement>), RequestError> {
        let parse = |text: &str| session.parsed(text).map_err(|error| RequestError::statement(error, text));
        let (mut text, mut statements) = parse(script)?;
        let length = text.len();
        for parsed in statements.iter().rev() {
            let Statement::CreateSource(create) = &parsed.statement else { continue };
            let Some(topic) = &inferred_topic(create, session) else { continue };
            self.context.access.authorize(caller, Operation::Read, Resource::Topic(topic))?;
            let (columns, types) =
                self.columns_of(topic, create.kind).map_err(|reason| RequestError::Statement {
                    message: format!("Cannot infer columns from topic '{topic}': {reason}"),
                    text: parsed.text.to_string(),
                })?;
            declaration(&mut text, create, &columns, &types);
        }
        if text.len() > length {
            (text, statements) = parse(&text)?;
        }
        let permit = |create: &CreateSource| self.permit(create, caller).map_err(Refusal::Request);
        session.with_inferred_columns((text, statements), &permit).map_err(|refusal| match refusal {
            Refusal::Request(error) => error,
            Refusal::Statement(error) => RequestError::statement(error, script),
        })
    }

    /// Checks that the columns of a statement may be inferred from the registry.
    fn permit(&self, create: &CreateSource, caller: &Caller) -> Result<(), RequestError> {
        let topic = property(create, "KAFKA_TOPIC").unwrap_or_default();
        self.context.access.authorize(caller, Operation::Read, Resource::Topic(&topic))?;
        if self.context.is_headless()
            && ["KEY_SCHEMA_ID", "VALUE_SCHEMA_ID"].iter().all(|id| property(create, id).is_none())
        {
            let reason = InferenceError::Headless;
            return Err(RequestError::BadRequest(format!(
                "Cannot infer columns from topic '{topic}': {reason}, or set VALUE_SCHEMA_ID"
            )));
        }
        Ok(())
    }

    /// Returns the columns and the value of `COLUMN_TYPES`.
    fn columns_of(&self, topic: &str, kind: SourceKind) -> Result<(Vec<Column>, String), InferenceError> {
        if self.context.is_headless() {
            return Err(InferenceError::Headless);
        }
        let sample = self.await_record(topic)?;
        let (columns, types) = debezium::infer_columns(sample.key.as_deref(), &sample.value)?;
        let is_key = |column: &Column| column.namespace == Namespace::Key;
        if kind == SourceKind::Table && !columns.iter().any(is_key) {
            return Err(InferenceError::NoKey);
        }
        Ok((columns, debezium::write_column_types(&types)))
    }

    /// Returns the newest record, waiting for a connector that has just started.
    fn await_record(&self, topic: &str) -> Result<Sample, InferenceError> {
        let mut exists = false;
        for _ in 0..MAX_WAITS {
            exists = find(&self.context.admin, topic)?.is_some();
            if exists && let Some(sample) = self.newest_record(topic).map_err(InferenceError::Read)? {
                return Ok(sample);
            }
            std::thread::sleep(POLL);
        }
        Err(if exists { InferenceError::NoRecord } else { InferenceError::NoTopic })
    }

    fn newest_record(&self, topic: &str) -> Result<Option<Sample>, Box<dyn std::error::Error>> {
        let starts = offsets(&self.context.admin, &[topic], OffsetSpec::Earliest)?;
        let mut ends = offsets(&self.context.admin, &[topic], OffsetSpec::Latest)?;
        let consumer = Consumer::connect(self.context.config.consumer(&Properties::new())?)?.blocking();
        consumer.assign(ends.keys().cloned().collect())?;
        for (partition, end) in &ends {
            consumer
                .seek(partition, (end - SEARCHED_OFFSETS).max(starts.get(partition).copied().unwrap_or(0)))?;
        }
        let (mut newest, mut empty_polls): (Option<Sample>, _) = (None, 0);
        loop {
            ends.retain(|partition, end| consumer.position(partition).is_ok_and(|position| position < *end));
            if ends.is_empty() || empty_polls == MAX_EMPTY_POLLS {
                return Ok(newest);
            }
            let polled = consumer.poll(POLL)?;
            empty_polls += usize::from(polled.is_empty());
            for batch in polled.batches() {
                for record in batch.records() {
                    let record = record?;
                    let is_newer = newest.as_ref().is_none_or(|newest| newest.timestamp <= record.timestamp);
                    if let Some(value) = record.value.filter(|_| is_newer) {
                        let key = record.key.map(<[u8]>::to_vec);
                        newest = Some(Sample { timestamp: record.timestamp, key, value: value.to_vec() });
                    }
                }
            }
        }
    }
}
