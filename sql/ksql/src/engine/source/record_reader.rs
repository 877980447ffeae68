//! Reads the records of a source without a topology, for the queries that scan a topic.

use std::sync::Arc;

use bytes::Bytes;
use tidemill_client::RecordRef;
use tidemill_registry_client::{Side, wire};
use tidemill_sql_core::schema::Needed;
use tidemill_sql_core::value::Row;
use tidemill_streams::serde::{Input, Serde, SerdeError};
use tidemill_streams::{Header, Headers, Record};

use super::{EventTime, RowExtender, SourceKeySerde, columns};
use crate::catalog::Source;
use crate::engine::LoweringError;
use crate::engine::key::{Key, KeySerde};
use crate::engine::key_schemas::KeySchemas;
use crate::engine::problems::{Problems, RecordPosition};
use crate::engine::shared_rows::SourceSerde;

/// Converts the records of a source to rows without a topology, with the same results.
pub(in crate::engine) struct RecordReader {
    key: SourceKeySerde,
    internal_key: KeySerde,
    value: SourceSerde,
    extension: RowExtender,
}

impl RecordReader {
    /// Creates a reader that decodes the `needed` columns.
    pub(in crate::engine) fn new(
        source: &Source,
        needed: &Needed,
        problems: &Problems,
    ) -> Result<Self, LoweringError> {
        let columns = columns(source);
        let time = source.timestamp.as_ref().map(|timestamp| EventTime::new(timestamp, source, &columns));
        let time = time.transpose()?.map(Arc::new);
        let key_schemas = KeySchemas::of(source, problems).map(Arc::new);
        // An unreadable column of a change event is an error, as in the query that maintains the table.
        let needed = if source.has_change_events() { &Needed::Whole } else { needed };
        let value = SourceSerde::new(source, needed, None)?.guarded(source, problems);
        let value_format = Some(value.format());
        let mut extension =
            RowExtender { time, key_schemas, value_format, ..RowExtender::new(source, problems) };
        Ok(Self {
            key: extension.key_serde(KeySerde::new(&source.schema, &source.topic_with_subjects().key)?),
            internal_key: KeySerde::new(&source.schema, &source.internal_key_format())?,
            value,
            extension,
        })
    }

    /// Serializes a key in the internal key format of the source, so that keys can be compared by their
    /// bytes.
    pub(in crate::engine) fn key_bytes(&self, key: &Key) -> Result<Vec<u8>, SerdeError> {
        let mut bytes = Vec::new();
        self.internal_key.serialize(key, &mut bytes)?;
        Ok(bytes)
    }

    /// Returns the key and the row, or `None` if the record is skipped.
    ///
    /// # Errors
    /// [`SerdeError`] only if the Schema Registry is unavailable.
    pub(crate) fn read(
        &self,
        partition: i32,
        read: RecordRef<'_>,
    ) -> Result<Option<(Key, Option<Row>)>, SerdeError> {
        let input = |side| Input::new(&self.extension.source.topic.name, wire::schema_header(&read, side));
        let key = self.key.deserialize_input(read.key, input(Side::Key))?;
        let value = self.value.deserialize_input(read.value, input(Side::Value))?;
        let header = |header: tidemill_client::HeaderRef<'_>| Header {
            key: header.key_text().into_owned(),
            value: header.value.map(Bytes::copy_from_slice),
        };
        // As in a topology, the headers that a format has read are not columns.
        let is_column = |header: &Header| {
            !(header.key == Side::Key.schema_header() && self.key.has_schema_id()
                || header.key == Side::Value.schema_header() && self.value.has_schema_id())
        };
        let headers = Headers::from_list(read.headers.map(header).filter(is_column).collect());
        let record = Record::new(key, value, read.timestamp);
        if self.extension.time.is_none() && record.timestamp < 0 {
            return Ok(None);
        }
        let mut record = record.with_headers(headers);
        let row = self.extension.row(&mut record, RecordPosition { partition, offset: read.offset });
        Ok(row.map(|row| (record.key, row)))
    }
}
