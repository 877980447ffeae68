//! Checks the rows of one statement against the constraints of their table, and writes them.
//!
//! A row has the columns of [`RecordEncoder::columns`]: the key, and then the value.

use std::collections::VecDeque;
use std::time::SystemTime;

use tidemill_client::{BlockingProducer, BorrowedRecord, Delivery, SendError};
use tidemill_sql_core::exact::{TimeZone, to_text};
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::Column;
use tidemill_sql_core::value::Value;
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::RecordEncoder;

use super::topic_writer::TopicWriter;
use crate::server::request::RequestError;

/// More records than this do not wait for their acknowledgement at once.
const MAX_DELIVERIES: usize = 100_000;

/// Why a row cannot be written. The other rows of a file still can.
#[derive(Debug)]
pub(super) struct RowProblem {
    pub(super) column: Option<usize>,
    pub(super) message: String,
}

#[derive(Debug)]
pub(super) enum WriteError {
    Row(RowProblem),
    Table(RequestError),
}

impl From<RequestError> for WriteError {
    fn from(error: RequestError) -> Self {
        Self::Table(error)
    }
}

impl From<WriteError> for RequestError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Row(problem) => Self::BadRequest(problem.message),
            WriteError::Table(error) => error,
        }
    }
}

fn row_problem(column: Option<usize>, message: impl ToString) -> WriteError {
    WriteError::Row(RowProblem { column, message: message.to_string() })
}

pub(super) enum Destination<'a> {
    Transaction(&'a mut TopicWriter),
    /// The topic of a stream, or of a table that others may write too. A row replaces that with its key.
    Topic(&'a BlockingProducer),
}

pub(super) struct RowWriter<'a> {
    table: &'a Source,
    encoder: RecordEncoder,
    destination: Destination<'a>,
    /// The positions of the columns that cannot be NULL.
    required: Vec<usize>,
    /// The start of the generated keys of this statement, if the table has no primary key.
    row_id_prefix: Option<String>,
    key: Vec<u8>,
    value: Vec<u8>,
    /// The records for [`Destination::Topic`] that may still fail.
    deliveries: VecDeque<Delivery>,
    pub(super) record_count: u64,
}

/// Generated keys sort in the order of their rows.
fn row_id_prefix() -> String {
    let micros = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros();
    format!("{micros:013x}{:012x}", rand::random::<u64>() >> 16)
}

impl<'a> RowWriter<'a> {
    pub(super) fn new(table: &'a Source, destination: Destination<'a>) -> Result<Self, RequestError> {
        let encoder =
            RecordEncoder::new(table).map_err(|error| RequestError::BadRequest(error.to_string()))?;
        let columns = encoder.columns();
        Ok(Self {
            table,
            destination,
            required: (0..columns.len()).filter(|position| table.requires(&columns[*position])).collect(),
            row_id_prefix: columns.first().filter(|key| table.is_hidden(&key.name)).map(|_| row_id_prefix()),
            key: Vec::new(),
            value: Vec::new(),
            deliveries: VecDeque::new(),
            record_count: 0,
            encoder,
        })
    }

    pub(super) fn columns(&self) -> &[Column] {
        self.encoder.columns()
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        self.encoder.warnings()
    }

    /// Returns the key of a row as it is written.
    pub(super) fn key_of(&mut self, row: &[Value]) -> Result<&[u8], WriteError> {
        let key = self.encoder.key(row, &mut self.key).map_err(|error| row_problem(None, error))?;
        Ok(key.unwrap_or_default())
    }

    fn check_required(&self, row: &[Value]) -> Result<(), WriteError> {
        let Some(&position) = self.required.iter().find(|position| row[**position].is_null()) else {
            return Ok(());
        };
        let column = field_name(&self.columns()[position].name);
        let table = field_name(&self.table.name);
        Err(row_problem(
            Some(position),
            format!("null value in column \"{column}\" of relation \"{table}\" violates not-null constraint"),
        ))
    }

    /// Returns the transaction if its table has a primary key, with the current keys.
    fn keyed_transaction(&mut self) -> Result<Option<&mut TopicWriter>, RequestError> {
        let Destination::Transaction(writer) = &mut self.destination else { return Ok(None) };
        if self.row_id_prefix.is_some() {
            return Ok(None);
        }
        writer.load_keys()?;
        Ok(Some(writer))
    }

    /// Writes a new row, unless its key exists. Returns whether it has written it.
    pub(super) fn insert_if_new(&mut self, row: &mut [Value]) -> Result<bool, WriteError> {
        if let Some(prefix) = self.row_id_prefix.as_ref().filter(|_| row[0].is_null()) {
            row[0] = Value::text(format!("{prefix}{:08x}", self.record_count));
        }
        self.check_required(row)?;
        if self.keyed_transaction()?.is_some() {
            self.key_of(row)?;
            if matches!(&self.destination, Destination::Transaction(writer) if writer.keys.contains(&self.key))
            {
                return Ok(false);
            }
        }
        self.write(row, true).map(|()| true)
    }

    pub(super) fn insert(&mut self, row: &mut [Value]) -> Result<(), WriteError> {
        if self.insert_if_new(row)? {
            return Ok(());
        }
        let keys = self.table.schema.key().zip(&*row);
        let (names, values): (Vec<String>, Vec<String>) = keys
            .map(|(key, value)| {
                (field_name(&key.name), to_text(value, &key.kind, &TimeZone::UTC).unwrap_or_default())
            })
            .unzip();
        let message = format!(
            "duplicate key value violates unique constraint \"{}_pkey\": key ({})=({}) already exists",
            field_name(&self.table.name),
            names.join(", "),
            values.join(", ")
        );
        Err(row_problem(Some(0), message))
    }

    /// Returns whether this statement has written the key of a row.
    pub(super) fn has_written(&mut self, row: &[Value]) -> Result<bool, WriteError> {
        self.key_of(row)?;
        Ok(matches!(&self.destination, Destination::Transaction(writer) if writer.keys.is_pending(&self.key)))
    }

    /// Writes a row that keeps its key.
    pub(super) fn replace(&mut self, row: &[Value]) -> Result<(), WriteError> {
        self.check_required(row)?;
        self.write(row, true)
    }

    /// The row needs only its key.
    pub(super) fn delete(&mut self, row: &[Value]) -> Result<(), WriteError> {
        self.write(row, false)
    }

    /// Waits until at most `remaining` records are unacknowledged.
    pub(super) fn await_deliveries(&mut self, remaining: usize) -> Result<(), RequestError> {
        let count = self.deliveries.len().saturating_sub(remaining);
        let delivered = self.deliveries.drain(..count).try_for_each(|delivery| delivery.wait().map(drop));
        delivered.map_err(|error| RequestError::UnknownOutcome(error.to_string()))
    }

    fn write(&mut self, row: &[Value], exists: bool) -> Result<(), WriteError> {
        let key = self.encoder.key(row, &mut self.key).map_err(|error| row_problem(None, error))?;
        let value = if exists { self.encoder.value(row, &mut self.value) } else { Ok(None) };
        let value = value.map_err(|error| row_problem(None, error))?;
        let failed =
            |error: &dyn std::fmt::Display| RequestError::Failed(format!("cannot write the row: {error}"));
        let unsent = |error: SendError| match error {
            SendError::TooLarge { .. } => row_problem(None, error),
            error => failed(&error).into(),
        };
        match &mut self.destination {
            Destination::Transaction(writer) => {
                // A table without other columns than its key has no value, which would be a tombstone.
                writer.send(key, if exists { value.or(Some(b"{}")) } else { None }).map_err(unsent)?;
                if self.row_id_prefix.is_none() {
                    writer.keys.write(key.unwrap_or_default(), exists).map_err(|error| failed(&error))?;
                }
            }
            Destination::Topic(producer) => {
                let topic = &self.table.topic.name;
                let record =
                    BorrowedRecord { topic, partition: None, key, value, headers: &[], timestamp: None };
                self.deliveries.push_back(producer.send_borrowed(&record).map_err(unsent)?);
                self.await_deliveries(MAX_DELIVERIES)?;
            }
        }
        self.record_count += 1;
        Ok(())
    }
}
