//! The columns of the table that a change event comes from.

use tidemill_client::RecordRef;
use tidemill_connect_api::{AS_TEXT_PARAMETER, TYPE_PARAMETER};
use tidemill_converters::Decoder;
use tidemill_registry_client::wire;
use tidemill_registry_client::{RecordError, RegistryClient, SchemaType, Side};

use super::exact_types::exact_columns;
use super::schema::ConnectSchema;
use super::{ColumnTypes, Payload, fits, infer_avro_columns, infer_columns, is_upper_case, object};
use crate::Dialect;
use crate::formats::FormatError;
use crate::formats::registered::{reading, with_registry};
use crate::schema::{Column, Namespace, SqlType, UNBOUNDED_DECIMAL};

/// What one record says about its table.
#[derive(Debug, Clone)]
pub struct RecordShape {
    /// The key columns come first.
    pub columns: Vec<Column>,
    /// The same columns in the `postgres` dialect.
    pub exact_columns: Vec<Column>,
    pub types: ColumnTypes,
    /// The names of the fields that are in upper case, which the catalog takes for unquoted names.
    pub upper_case_names: Vec<String>,
    pub is_preset: bool,
    /// Whether the table had these columns when the record was written. A repair writes its deletes with the schemas
    /// of old records, and a single value can make its column text.
    pub is_current: bool,
    /// The timestamp of the record, once the reader has set it.
    pub timestamp: i64,
}

impl RecordShape {
    pub fn of_json(key: Option<&[u8]>, value: &[u8]) -> Result<Self, FormatError> {
        let (columns, types) = infer_columns(key, value)?;
        let payload = Payload::of(value)?;
        let schema = ConnectSchema::parse(payload.schema.ok_or(FormatError::MissingSchema)?)?;
        let fields = object(payload.value).unwrap_or_default();
        let operation = fields.get("op").map(|json| json.get().trim_matches('"'));
        Ok(Self::new(columns, types, &schema, operation))
    }

    /// Returns the shape of a record that has a value.
    pub fn of_avro(
        registry: Option<&RegistryClient>,
        topic: &str,
        record: &RecordRef<'_>,
    ) -> Result<Self, FormatError> {
        let value = wire::of_record(record, Side::Value)?.unwrap_or_default();
        let (decoder, payload) = avro_decoder(registry, &Side::Value.subject(topic), &value)?;
        let key = wire::of_record(record, Side::Key)?;
        let key =
            key.as_deref().map(|key| avro_decoder(registry, &Side::Key.subject(topic), key)).transpose()?;
        let schema = decoder.schema();
        let (columns, types) =
            infer_avro_columns(key.as_ref().map(|(key, _)| &**key.schema()), schema, Dialect::Ksqldb);
        let event = tidemill_connect_api::Datum::new(schema.clone(), decoder.decode(payload)?);
        let operation = event.field("op").and_then(|operation| operation.as_text());
        Ok(Self::new(columns, types, &ConnectSchema::of("", schema), operation))
    }

    pub(super) fn new(
        columns: Vec<Column>,
        types: ColumnTypes,
        schema: &ConnectSchema,
        operation: Option<&str>,
    ) -> Self {
        let has_row = !schema.is_envelope() || !matches!(operation, Some("d" | "t"));
        let names = schema.row().fields.iter().map(|field| field.field.clone());
        Self {
            exact_columns: exact_columns(&columns, schema),
            columns,
            types,
            upper_case_names: names.filter(|name| is_upper_case(name)).collect(),
            timestamp: 0,
            is_preset: schema.has_column_with(TYPE_PARAMETER),
            is_current: has_row && !schema.has_column_with(AS_TEXT_PARAMETER),
        }
    }

    /// Returns the shape with the types that a dialect infers.
    pub fn in_dialect(&self, dialect: Dialect) -> Self {
        let mut shape = self.clone();
        if dialect == Dialect::Postgres {
            let columns = &self.exact_columns;
            shape.columns.clone_from(columns);
            shape.types.retain(|name, logical| {
                columns.iter().any(|column| column.name == *name && fits(*logical, &column.kind))
            });
        }
        shape
    }

    pub fn has_key(&self) -> bool {
        self.columns.iter().any(|column| column.namespace == Namespace::Key)
    }

    /// Returns the column from which a column of a table is read.
    pub fn find(&self, name: &str) -> Option<&Column> {
        let exact = self.columns.iter().find(|column| *column.name == *name);
        exact.or_else(|| self.columns.iter().find(|column| column.name.eq_ignore_ascii_case(name)))
    }

    /// Returns whether a column has fewer decimal places than the records' column of a fixed scale.
    pub fn is_rounded(&self, column: &Column) -> bool {
        match (&column.kind, self.find(&column.name).map(|found| &found.kind)) {
            (SqlType::Decimal { scale: kept, .. }, Some(kind @ SqlType::Decimal { scale, .. })) => {
                kept < scale && *kind != UNBOUNDED_DECIMAL
            }
            _ => false,
        }
    }
}

/// Returns the decoder and the payload of a key or value.
fn avro_decoder<'a>(
    registry: Option<&RegistryClient>,
    subject: &str,
    bytes: &'a [u8],
) -> Result<(Decoder, &'a [u8]), FormatError> {
    let (writer, payload) =
        with_registry(registry, |registry| registry.writer_in(Some(subject), bytes, Some(SchemaType::Avro)))?;
    let decoder = Decoder::new(&writer.schema, None, reading())
        .map_err(|error| RecordError::unreadable_schema(writer.id, error))?;
    Ok((decoder, payload))
}
