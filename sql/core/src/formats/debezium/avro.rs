//! `DEBEZIUM_AVRO`: the same change events and column types as `DEBEZIUM_JSON`, as decoded Connect values.

use std::sync::Arc;

use tidemill_connect_api::{Field, LogicalType, Schema, SchemaKind, Value as ConnectValue};
use tidemill_converters::Decoder;

use super::read::{PLACEHOLDER, has_more_digits, unavailable};
use super::schema::{ConnectSchema, columns_of, field_name};
use super::{COLUMN_TYPES, ColumnTypes, RecordShape, read_column_types};
use crate::Dialect;
use crate::formats::connect::{self, Coercion, Fields, Rules};
use crate::formats::{FormatError, FormatOptions, SchemaError, row_type};
use crate::schema::{Column, Namespace, SqlType};
use crate::value::Value;

/// Reads the keys or the change events of one schema.
pub(in crate::formats) struct ChangeReader {
    /// The fields of the key or the row. Empty for a bare key.
    row: Fields,
    layout: ChangeLayout,
}

enum ChangeLayout {
    /// The value of a key's only field, as the transform `ExtractField$Key` leaves it.
    BareKey(Coercion),
    /// A key, with one check for each field.
    Key(Vec<PrecisionCheck>),
    /// For each field of the envelope, whether it is `after` (true) or `op` (false).
    Envelope(Vec<Option<bool>>),
    /// A row without an envelope, with the position of `__deleted`.
    Row(Option<usize>),
}

impl ChangeReader {
    pub(in crate::formats) fn new(schema: &Schema, columns: &[Column]) -> Result<Self, FormatError> {
        let named: Vec<_> = columns.iter().map(|column| (&column.name, &column.kind)).collect();
        let of = |schema: &Schema| Coercion::of_fields(schema.fields(), &named, Rules::ChangeEvents);
        let is_key = columns.first().is_some_and(|column| column.namespace == Namespace::Key);
        let after = schema.position("after").filter(|_| ConnectSchema::of("", schema).is_envelope());
        Ok(match (&schema.kind, columns, after) {
            (SchemaKind::Struct(fields), ..) if is_key => Self::of_key(fields, of(schema), columns)?,
            (SchemaKind::Struct(fields), _, Some(after)) => {
                let wanted = fields
                    .iter()
                    .map(|field| ["after", "op"].contains(&&*field.name).then(|| &*field.name == "after"));
                Self { row: of(&fields[after].schema), layout: ChangeLayout::Envelope(wanted.collect()) }
            }
            (SchemaKind::Struct(_), ..) => {
                Self { row: of(schema), layout: ChangeLayout::Row(schema.position("__deleted")) }
            }
            (_, [only], _) if is_key => Self {
                row: Fields::new(),
                layout: ChangeLayout::BareKey(Coercion::new(schema, &only.kind, Rules::ChangeEvents)),
            },
            _ => return Err(FormatError::MissingRow),
        })
    }

    /// The fields of a key must match the declared key columns exactly.
    fn of_key(fields: &[Field], row: Fields, columns: &[Column]) -> Result<Self, FormatError> {
        let known = Vec::from_iter(fields.iter().map(|field| &*field.name)).join(", ");
        if let Some(column) =
            columns.iter().find(|column| row.iter().flatten().all(|target| target.name != column.name))
        {
            return Err(FormatError::MissingKeyField { name: column.name.to_string(), known });
        }
        let precision_check = |(field, target): (&Field, &Option<_>)| {
            let column: &Column =
                &columns[target.as_ref().map(|target: &connect::FieldTarget| target.position)?];
            let as_text = Coercion::new(&field.schema, &SqlType::String, Rules::ChangeEvents);
            Some(PrecisionCheck { as_text, column_type: column.kind.clone() })
        };
        let checks = fields.iter().zip(&row).map(precision_check).collect::<Option<_>>();
        Ok(Self { layout: ChangeLayout::Key(checks.ok_or(FormatError::UndeclaredKeyField { known })?), row })
    }

    /// Decodes a key, or the row after a change. Returns false for a delete.
    pub(in crate::formats) fn read(
        &self,
        decoder: &Decoder,
        payload: &[u8],
        places: &mut [Value],
    ) -> Result<bool, FormatError> {
        let row = match &self.layout {
            ChangeLayout::BareKey(coercion) => {
                places[0] = coercion.apply(decoder.decode(payload)?)?;
                return Ok(true);
            }
            ChangeLayout::Envelope(wanted) => {
                let mut after = ConnectValue::Null;
                let mut operation = ConnectValue::Null;
                let is_present = decoder.decode_fields(payload, wanted, |is_after, value| {
                    *(if *is_after { &mut after } else { &mut operation }) = value;
                    Ok::<_, FormatError>(())
                })?;
                match operation.as_text() {
                    Some("t") => return Err(FormatError::Truncate),
                    operation if operation == Some("d") || !is_present => return Ok(false),
                    _ if after.is_null() => return Err(FormatError::MissingRow),
                    _ => after,
                }
            }
            ChangeLayout::Key(_) | ChangeLayout::Row(_) => decoder.decode(payload)?,
        };
        let ConnectValue::Struct(values) = row else { return Ok(false) };
        if let ChangeLayout::Row(Some(position)) = self.layout
            && [ConnectValue::Boolean(true), "true".into()].contains(&values[position])
        {
            return Ok(false);
        }
        for (index, (target, value)) in self.row.iter().zip(values).enumerate() {
            let Some(target) = target else { continue };
            places[target.position] = match &self.layout {
                ChangeLayout::Key(checks) if checks[index].loses_precision(&value) => {
                    return Err(FormatError::KeyPrecision {
                        name: target.name.to_string(),
                        kind: checks[index].column_type.clone(),
                    });
                }
                ChangeLayout::Envelope(_) | ChangeLayout::Row(_) if PLACEHOLDER.matches(&value) => {
                    unavailable()
                }
                _ => target.apply(value)?,
            };
        }
        Ok(true)
    }
}

/// Detects the values of a key field that have more digits than its column keeps.
struct PrecisionCheck {
    as_text: Coercion,
    column_type: SqlType,
}

impl PrecisionCheck {
    fn loses_precision(&self, value: &ConnectValue) -> bool {
        has_more_digits(&self.column_type, || self.as_text.apply(value.clone()).ok())
    }
}

/// Infers the columns, key columns first, and their logical types from the schemas of keys and values.
pub fn infer_avro_columns(
    key: Option<&Schema>,
    value: &Schema,
    dialect: Dialect,
) -> (Vec<Column>, ColumnTypes) {
    let key = key.map(|key| ConnectSchema::of("", key)).unwrap_or_default();
    let value = ConnectSchema::of("", value);
    let (columns, types) = columns_of(&key, &value, |_| false);
    let shape = RecordShape::new(columns, types, &value, None).in_dialect(dialect);
    (shape.columns, shape.types)
}

/// Returns the schema of the keys or the change events that a query writes. It is that of `DEBEZIUM_JSON`.
pub(in crate::formats) fn connect_schema(
    columns: &[Column],
    options: &FormatOptions,
) -> Result<Schema, SchemaError> {
    let types = read_column_types(options.properties.get(COLUMN_TYPES).map_or("", String::as_str))?;
    let is_key = columns.first().is_some_and(|column| column.namespace == Namespace::Key);
    let name = if is_key { "tidemill.Key" } else { "tidemill.Value" };
    let mut row = with_debezium_names(&connect::connect_schema(
        &connect::without_dots(&row_type(options.exact_columns.as_deref().unwrap_or(columns), options)),
        Some(name),
    ));
    if let SchemaKind::Struct(fields) = &mut row.kind {
        for (field, logical) in fields
            .iter_mut()
            .zip(columns)
            .filter_map(|(field, column)| Some((field, types.get(&column.name)?)))
        {
            field.schema =
                Arc::new(Schema::new(SchemaKind::String).named(logical.name()).versioned(1).optional());
        }
    }
    let text = Schema::new(SchemaKind::String);
    let source = Schema::of_fields([("connector", text.clone())]).named("tidemill.Source");
    Ok(if is_key {
        row
    } else {
        Schema::of_fields([("after", row), ("source", source), ("op", text)]).named("tidemill.Envelope")
    })
}

fn with_debezium_names(schema: &Schema) -> Schema {
    let inner = |schema: &Arc<Schema>| Arc::new(with_debezium_names(schema));
    let (kind, name) = match &schema.kind {
        SchemaKind::Array(element) => (SchemaKind::Array(inner(element)), None),
        SchemaKind::Map(_, value) => {
            (SchemaKind::Map(Arc::new(Schema::new(SchemaKind::String)), inner(value)), None)
        }
        SchemaKind::Struct(fields) => {
            let fields = fields
                .iter()
                .map(|field| Field { name: field_name(&field.name).into(), schema: inner(&field.schema) });
            (SchemaKind::Struct(fields.collect()), schema.name.clone())
        }
        scalar => (scalar.clone(), LogicalType::of(schema).map(|logical| logical.name().into())),
    };
    Schema { kind, name, ..schema.clone() }
}

/// Wraps a row in the change event of [`connect_schema`]. Every row is an upsert.
pub(in crate::formats) fn envelope(row: &[Value]) -> Value {
    Value::structure(vec![
        Value::Struct(row.into()),
        Value::structure(vec![Value::text("tidemill")]),
        Value::text("c"),
    ])
}
