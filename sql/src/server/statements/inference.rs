//! Infers the columns of a DEBEZIUM_JSON source from the newest record of its topic.
//!
//! The columns are written into the statement before it is stored, so every server defines the same source at every start.

use std::sync::Arc;
use std::time::Duration;

use tidemill_access::{Operation, Resource};
use tidemill_client::{AdminError, Consumer, OffsetSpec, Properties};

use super::topics::find;
use crate::ast::{CreateSource, ExpressionKind, SourceKind, Statement};
use crate::engine::Session;
use crate::formats::FormatError;
use crate::formats::debezium;
use crate::parser::ParsedStatement;
use crate::schema::{Column, Namespace, quoted};
use crate::server::access::Caller;
use crate::server::context::ServerContext;
use crate::server::persistent::running_query::offsets;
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

fn property<'a>(create: &'a CreateSource, name: &str) -> Option<&'a str> {
    match &create.properties.iter().find(|(known, _)| known.eq_ignore_ascii_case(name))?.1.kind {
        ExpressionKind::String(text) => Some(text),
        _ => None,
    }
}

/// Returns the topic of a statement whose columns must be inferred.
fn inferred_topic<'a>(create: &'a CreateSource, session: &Session) -> Option<&'a str> {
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

/// Completes `CREATE` statements that declare no columns.
pub(crate) struct ColumnInference {
    pub(crate) context: Arc<ServerContext>,
}

impl ColumnInference {
    /// Returns `text` with the inferred column lists inserted, or `None` if no statement needs inference.
    ///
    /// # Errors
    /// [`RequestError`] if the caller may not read the topic, or it has no record with a schema.
    pub(crate) fn with_inferred_columns(
        &self,
        text: &str,
        statements: &[ParsedStatement],
        session: &Session,
        caller: &Caller,
    ) -> Result<Option<String>, RequestError> {
        let mut completed = None;
        for parsed in statements.iter().rev() {
            let Statement::CreateSource(create) = &parsed.statement else { continue };
            let Some(topic) = inferred_topic(create, session) else { continue };
            self.context.access.authorize(caller, Operation::Read, Resource::Topic(topic))?;
            let (columns, types) =
                self.columns_of(topic, create.kind).map_err(|reason| RequestError::Statement {
                    message: format!("Cannot infer columns from topic '{topic}': {reason}"),
                    text: parsed.text.to_string(),
                })?;
            let completed = completed.get_or_insert_with(|| text.to_owned());
            if !types.is_empty() && property(create, "COLUMN_TYPES").is_none() {
                completed.insert_str(create.properties[0].1.span.start, &format!("COLUMN_TYPES='{types}', "));
            }
            completed.insert_str(create.span.end, &format!(" ({columns})"));
        }
        Ok(completed)
    }

    /// Returns the SQL text of the column list and the value of `COLUMN_TYPES`.
    fn columns_of(&self, topic: &str, kind: SourceKind) -> Result<(String, String), InferenceError> {
        if self.context.is_headless() {
            return Err(InferenceError::Headless);
        }
        let sample = self.await_record(topic)?;
        let (columns, types) = debezium::infer_columns(sample.key.as_deref(), &sample.value)?;
        let is_key = |column: &Column| column.namespace == Namespace::Key;
        if kind == SourceKind::Table && !columns.iter().any(is_key) {
            return Err(InferenceError::NoKey);
        }
        let constraint = if kind == SourceKind::Table { " PRIMARY KEY" } else { " KEY" };
        let declared = |column: &Column| {
            format!(
                "{} {}{}",
                quoted(&column.name),
                column.kind,
                if is_key(column) { constraint } else { "" }
            )
        };
        Ok((
            columns.iter().map(declared).collect::<Vec<_>>().join(", "),
            debezium::write_column_types(&types),
        ))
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
