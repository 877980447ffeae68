//! The serde for the record values of a stream or table, in its declared format.

use std::sync::Arc;

use tidemill_sql_core::formats::{self, FormatError, RowFormat};
use tidemill_sql_core::schema::{Column, Needed};
use tidemill_sql_core::value::{Row, nulls};
use tidemill_streams::serde::{Presence, Serde, SerdeError};

use super::LoweringError;
use super::problems::Problems;
use crate::catalog::ValueFormat;

/// Serializes record values in the value format of a source.
#[derive(Clone)]
pub(super) struct ValueSerde {
    format: Arc<dyn RowFormat>,
    /// The length of a deserialized row. Positions after the value columns are null.
    places: usize,
    writer: Option<WritingQuery>,
}

/// The query that writes the values.
#[derive(Clone)]
struct WritingQuery {
    problems: Problems,
    /// The format of its keys, whose warning is reported with that of the values.
    key_format: Arc<dyn RowFormat>,
}

/// A deserialized record value: a row, a null, or an error that the query handles later.
pub(super) type Read = Result<Option<Row>, FormatError>;

impl ValueSerde {
    /// Creates the serde for these value columns.
    pub(super) fn new(columns: &[Column], format: &ValueFormat) -> Result<Self, LoweringError> {
        Self::needing(&Needed::Whole, columns, format)
    }

    /// Creates a serde that may skip the columns and fields outside `needed`, leaving them null.
    pub(super) fn needing(
        needed: &Needed,
        columns: &[Column],
        format: &ValueFormat,
    ) -> Result<Self, LoweringError> {
        let mut rows = formats::rows(columns, &format.info, format.wrapping)?;
        rows.need_only(needed);
        Ok(Self { format: rows.into(), places: columns.len(), writer: None })
    }

    /// Reports the warnings of both formats to a query. Serialization fails once the query has failed, because its rows are
    /// incomplete from then on.
    pub(super) fn written_by(self, problems: Problems, key_format: Arc<dyn RowFormat>) -> Self {
        Self { writer: Some(WritingQuery { problems, key_format }), ..self }
    }

    /// Sets the length of deserialized rows, to reserve room for columns that are added later.
    pub(super) fn with_places(self, places: usize) -> Self {
        Self { places, ..self }
    }

    pub(super) fn format(&self) -> Arc<dyn RowFormat> {
        Arc::clone(&self.format)
    }

    /// Returns whether a value so far has caused a warning.
    pub(super) fn has_warning(&self) -> bool {
        let mut has_warning = false;
        self.format.for_each_warning(&mut |_| has_warning = true);
        has_warning
    }

    /// Deserializes a record value.
    pub(crate) fn read(&self, bytes: Option<&[u8]>) -> Read {
        let mut row: Row = nulls(self.places);
        // The row is not shared yet, so `make_mut` does not copy it.
        let read = self.format.read_into(bytes, Arc::make_mut(&mut row));
        read.map(|is_there| is_there.then_some(row))
    }
}

impl Serde<Option<Row>> for ValueSerde {
    fn serialize(&self, row: &Option<Row>, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        if let Some(reason) = self.writer.as_ref().and_then(|writer| writer.problems.tally().failure()) {
            return Err(SerdeError::Invalid { type_name: "a value of the topic", reason: reason.to_owned() });
        }
        let written = row.as_ref().map_or(Ok(false), |row| self.format.write(row, output));
        let written = written.map_err(|error| error.into_serde("a value of the topic"))?;
        if let Some(WritingQuery { problems, key_format }) = &self.writer {
            let warn = &mut |warning: &str| problems.warn(None, warning);
            self.format.for_each_warning(warn);
            key_format.for_each_warning(warn);
        }
        Ok(if written { Presence::Present } else { Presence::Null })
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Option<Row>, SerdeError> {
        self.read(bytes).map_err(|error| error.into_serde("a value of the topic"))
    }

    fn has_schema_id(&self) -> bool {
        self.format.has_schema_id()
    }

    fn is_null(&self, row: &Option<Row>) -> bool {
        row.is_none()
    }
}
