//! Interprets a record, either a plain row or a Debezium change event, as an operation with key and value
//! fields.

use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

use tidemill_connect_api::{LogicalType, Record, Schema, SchemaKind, TimeUnit, Value};

use super::options::{DeleteHandling, KeyMode, SinkOptions};
use crate::change_event::{ChangeEnvelope, DatumView, is_captured_row};

/// The schemas of topic, partition and offset.
static COORDINATES: LazyLock<[Schema; 3]> =
    LazyLock::new(|| [SchemaKind::String, SchemaKind::Int32, SchemaKind::Int64].map(Schema::new));
/// The schemas of fields in `timestamp.fields.list`.
static TIMESTAMPS: LazyLock<[Schema; 2]> = LazyLock::new(|| {
    [TimeUnit::Micros, TimeUnit::Nanos]
        .map(|unit| Schema::new(SchemaKind::Int64).optional().named(LogicalType::Timestamp(unit).name()))
});

/// Why a record cannot be converted to a row.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum EventProblem {
    #[error(
        "the record key is null but supplies the primary key: set one, for example with the transform \
         ValueToKey"
    )]
    NoKey,
    #[error("the key is a primitive {found}: name exactly one column in pk.fields (primary.key.fields)")]
    UnnamedKey { found: &'static str },
    #[error("the record {place} lacks the primary key field {field}")]
    NoKeyField { place: &'static str, field: String },
    #[error(
        "the record is a delete: set delete.enabled=true, or drop such records with the transform Filter"
    )]
    Delete,
    #[error("the value has type {found}, but a row must be a struct or a JSON object")]
    NoRow { found: &'static str },
    #[error(
        "the record changes a table without a key, and lacks the old row: set REPLICA IDENTITY FULL on the source table"
    )]
    NoOldRow,
    #[error("the value has no fields to write")]
    Empty,
    #[error("the record is a schema change event: exclude its topic from the sink")]
    SchemaChange,
}

/// A named value to write to a column.
#[derive(Debug, Clone)]
pub(super) struct EventField<'a> {
    pub(super) name: &'a str,
    pub(super) schema: Option<&'a Schema>,
    /// Its schema in the row. That of a key field lacks the parameters.
    pub(super) row_schema: Option<&'a Schema>,
    pub(super) value: Cow<'a, Value>,
}

/// The effect of a record on its table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RowOperation {
    Write,
    Delete,
    Truncate,
    /// Changes one row of a table without a key. The first `keys` fields are the old row. Without more fields, that
    /// row is deleted.
    Replace,
}

/// A record interpreted as a row operation.
#[derive(Debug)]
pub(super) struct RowEvent<'a> {
    pub(super) operation: RowOperation,
    /// The first `keys` fields form the primary key.
    pub(super) fields: Vec<EventField<'a>>,
    pub(super) keys: usize,
    /// Whether values are unknown: their fields hold the TOAST placeholder, or belong to an earlier form of the table.
    pub(super) is_partial: bool,
    /// Whether its schema describes a table of a source database: it is a change event, or the row of one.
    pub(super) is_captured: bool,
    source: Option<DatumView<'a>>,
}

impl<'a> RowEvent<'a> {
    /// Interprets a record. Returns `None` if the configuration skips it.
    pub(super) fn read(record: &'a Record, options: &'a SinkOptions) -> Result<Option<Self>, EventProblem> {
        let value = DatumView::of(&record.value);
        let schema_name = value.schema.and_then(|schema| schema.name.as_deref()).unwrap_or_default();
        if schema_name.ends_with(".SchemaChangeValue") {
            return Err(EventProblem::SchemaChange);
        }
        let UnwrappedValue { operation, row, before, source } = UnwrappedValue::read(value);
        let is_captured = source.is_some() || value.schema.is_some_and(is_captured_row);
        match (operation, options.deletes) {
            (RowOperation::Delete, DeleteHandling::Refused) => return Err(EventProblem::Delete),
            (RowOperation::Delete, DeleteHandling::Skipped) => return Ok(None),
            (RowOperation::Truncate, _) if !options.truncates => return Ok(None),
            (RowOperation::Truncate, _) => {
                return Ok(Some(Self {
                    operation,
                    fields: Vec::new(),
                    keys: 0,
                    is_partial: false,
                    is_captured,
                    source,
                }));
            }
            _ => {}
        }
        let style = FieldStyle { options, replaces_nulls: options.replaces_nulls.unwrap_or(!is_captured) };
        if options.is_preset && options.key == KeyMode::RecordKey && record.key.value.is_null() {
            return Self::of_keyless_table(record, UnwrappedValue { operation, row, before, source }, style);
        }
        let row = if operation == RowOperation::Delete { Vec::new() } else { columns(row, options)? };
        let mut fields = keys(record, &row, style)?;
        let keys = fields.len();
        let mut is_partial = false;
        fields.reserve(row.len());
        for (name, value) in row {
            if let Some(key) = fields[..keys].iter_mut().find(|field| field.name == name) {
                key.row_schema = value.schema;
                continue;
            }
            if !options.fields.keeps(&record.topic, name) {
                continue;
            }
            if options.placeholder.matches(value.value) {
                is_partial = true;
            } else {
                fields.push(style.field(name, value));
            }
        }
        if fields.is_empty() {
            Err(EventProblem::Empty)
        } else {
            Ok(Some(Self { operation, fields, keys, is_partial, is_captured, source }))
        }
    }

    /// Interprets a change of a table that is a multiset of rows.
    fn of_keyless_table(
        record: &'a Record,
        change: UnwrappedValue<'a>,
        style: FieldStyle<'a>,
    ) -> Result<Option<Self>, EventProblem> {
        let options = style.options;
        let fields_of = |row: DatumView<'a>| {
            let columns = if row.value.is_null() { Vec::new() } else { columns(row, options)? };
            let kept = columns.into_iter().filter(|(name, _)| options.fields.keeps(&record.topic, name));
            Ok(kept.map(|(name, value)| style.field(name, value)).collect::<Vec<EventField<'a>>>())
        };
        let mut fields = change.before.map(fields_of).transpose()?.unwrap_or_default();
        let keys = fields.len();
        let is_insert =
            record.value.field("op").and_then(Value::as_text).is_none_or(|op| op == "c" || op == "r");
        match (keys, is_insert) {
            (0, true) if change.row.value.is_null() => return Ok(None),
            (0, false) => return Err(EventProblem::NoOldRow),
            _ => fields.extend(fields_of(change.row)?),
        }
        let operation = if keys == 0 { RowOperation::Write } else { RowOperation::Replace };
        let UnwrappedValue { source, .. } = change;
        Ok(Some(Self { operation, fields, keys, is_partial: false, is_captured: source.is_some(), source }))
    }

    /// Returns the number of fields that hold the primary key.
    pub(super) fn primary_keys(&self) -> usize {
        if self.operation == RowOperation::Replace { 0 } else { self.keys }
    }

    /// Removes the fields that are not in the primary key and for which `is_omitted` holds. A later record has the
    /// whole row.
    pub(super) fn omit(&mut self, is_omitted: impl Fn(&str) -> bool) {
        let primary_keys = self.primary_keys();
        self.is_partial |= self.operation == RowOperation::Write && primary_keys > 0;
        self.keys -=
            self.fields[primary_keys..self.keys].iter().filter(|field| is_omitted(field.name)).count();
        let mut index = 0..;
        self.fields.retain(|field| index.next() < Some(primary_keys) || !is_omitted(field.name));
    }

    /// Returns a string field of the change event's `source` block.
    pub(super) fn source(&self, name: &str) -> Option<&'a str> {
        self.source?.field(name)?.as_text()
    }
}

/// A record value with the envelope, if any, unwrapped.
struct UnwrappedValue<'a> {
    operation: RowOperation,
    row: DatumView<'a>,
    before: Option<DatumView<'a>>,
    source: Option<DatumView<'a>>,
}

impl<'a> UnwrappedValue<'a> {
    fn read(value: DatumView<'a>) -> Self {
        let Some(ChangeEnvelope { operation, before, after, source }) = value.envelope() else {
            let operation = if value.value.is_null() { RowOperation::Delete } else { RowOperation::Write };
            return Self { operation, row: value, before: None, source: None };
        };
        let operation = match operation {
            "d" => RowOperation::Delete,
            "t" => RowOperation::Truncate,
            _ => RowOperation::Write,
        };
        Self { operation, row: after, before, source: Some(source) }
    }
}

type NamedDatum<'a> = (&'a str, DatumView<'a>);

fn columns<'a>(row: DatumView<'a>, options: &'a SinkOptions) -> Result<Vec<NamedDatum<'a>>, EventProblem> {
    match row.value {
        Value::String(_) => Ok(vec![(&options.text_column, row)]),
        _ => row.fields().ok_or_else(|| EventProblem::NoRow { found: row.value.kind_name() }),
    }
}

/// Returns the fields of the primary key.
fn keys<'a>(
    record: &'a Record,
    row: &[NamedDatum<'a>],
    style: FieldStyle<'a>,
) -> Result<Vec<EventField<'a>>, EventProblem> {
    let options = style.options;
    let (place, of) = match options.key {
        KeyMode::None => return Ok(Vec::new()),
        KeyMode::Kafka => return Ok(coordinates(record, options)),
        KeyMode::RecordValue => ("value", row.to_vec()),
        KeyMode::RecordKey => {
            let key = DatumView::of(&record.key);
            match (key.fields(), options.key_fields.as_slice()) {
                _ if key.value.is_null() => return Err(EventProblem::NoKey),
                (Some(fields), _) => ("key", fields),
                (None, [name]) => ("key", vec![(name.as_str(), key)]),
                _ => return Err(EventProblem::UnnamedKey { found: key.value.kind_name() }),
            }
        }
    };
    if options.key_fields.is_empty() {
        return Ok(of.into_iter().map(|(name, value)| style.field(name, value)).collect());
    }
    let find = |name: &'a String| {
        let found = of.iter().find(|(field, _)| field == name);
        let found = found.map(|(_, value)| style.field(name, *value));
        found.ok_or_else(|| EventProblem::NoKeyField { place, field: name.clone() })
    };
    options.key_fields.iter().map(find).collect()
}

fn coordinates<'a>(record: &Record, options: &'a SinkOptions) -> Vec<EventField<'a>> {
    let (partition, offset) =
        record.origin.as_ref().map_or((0, 0), |origin| (origin.partition.partition, origin.offset));
    let values = [Value::String(Arc::clone(&record.topic)), Value::Int32(partition), Value::Int64(offset)];
    let names = options.key_fields.iter().zip(&*COORDINATES);
    let field = |((name, schema), value): ((&'a String, _), _)| EventField {
        name,
        schema: Some(schema),
        row_schema: None,
        value: Cow::Owned(value),
    };
    names.zip(values).map(field).collect()
}

/// How the values of one record become fields.
#[derive(Clone, Copy)]
struct FieldStyle<'a> {
    options: &'a SinkOptions,
    replaces_nulls: bool,
}

impl<'a> FieldStyle<'a> {
    fn field(self, name: &'a str, DatumView { schema, value }: DatumView<'a>) -> EventField<'a> {
        let default = schema.and_then(|schema| schema.default.as_ref());
        let value = match default {
            Some(default) if self.replaces_nulls && value.is_null() => default,
            _ => value,
        };
        let (times, meaning) = &self.options.timestamp_fields;
        let is_time = value.as_integer().is_some() && times.iter().any(|time| time == name);
        let schema = if is_time {
            TIMESTAMPS.iter().find(|schema| schema.is_named(LogicalType::Timestamp(*meaning).name()))
        } else {
            schema
        };
        EventField { name, schema, row_schema: schema, value: Cow::Borrowed(value) }
    }
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::{Config, Datum, Settings};

    use super::super::confluent_keys;
    use super::*;

    fn options(more: &[(&str, &str)]) -> SinkOptions {
        let usual = [
            ("connection.url", "jdbc:postgresql://db/shop"),
            ("pk.mode", "record_key"),
            ("insert.mode", "upsert"),
        ];
        let config: Config =
            usual.iter().chain(more).map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        confluent_keys::options(&Settings::read(confluent_keys::KEYS, &config).unwrap()).unwrap()
    }

    fn map(fields: &[(&str, Value)]) -> Datum {
        let entry = |(name, value): &(&str, Value)| (Value::from(*name), value.clone());
        Datum::schemaless(Value::Map(fields.iter().map(entry).collect()))
    }

    fn record(key: Datum, value: Datum) -> Record {
        Record { key, ..Record::new(Arc::from("orders"), value) }
    }

    fn names(record: &Record, options: &SinkOptions) -> Result<String, EventProblem> {
        let event = RowEvent::read(record, options)?.unwrap();
        let names: Vec<&str> = event.fields.iter().map(|field| field.name).collect();
        Ok(format!("{:?} {} {}", event.operation, event.keys, names.join(" ")))
    }

    #[test]
    fn key_fields_come_first_and_are_not_repeated() {
        let id = ("id", Value::Int32(1));
        let note = ("note", Value::Boolean(true));
        let whole = record(map(std::slice::from_ref(&id)), map(&[note.clone(), id.clone()]));
        assert_eq!(names(&whole, &options(&[])).unwrap(), "Write 1 id note");
        let chosen = options(&[("fields.whitelist", "other")]);
        assert_eq!(names(&whole, &chosen).unwrap(), "Write 1 id");
        let of_value = options(&[("pk.mode", "record_value"), ("pk.fields", "note")]);
        assert_eq!(names(&whole, &of_value).unwrap(), "Write 1 note id");
        let single = record(Datum::schemaless(Value::Int32(1)), map(&[note]));
        assert_eq!(names(&single, &options(&[("pk.fields", "number")])).unwrap(), "Write 1 number note");
    }

    #[test]
    fn invalid_records_report_their_problem() {
        let row = || map(&[("id", Value::Int32(1))]);
        let single = || Datum::schemaless(Value::Int32(1));
        for (key, value, more, expected) in [
            (Datum::NULL, row(), &[][..], EventProblem::NoKey),
            (single(), row(), &[], EventProblem::UnnamedKey { found: "int32" }),
            (row(), single(), &[], EventProblem::NoRow { found: "int32" }),
            (row(), Datum::NULL, &[], EventProblem::Delete),
            (row(), map(&[]), &[("pk.mode", "none"), ("insert.mode", "insert")], EventProblem::Empty),
            (
                row(),
                row(),
                &[("pk.fields", "no")],
                EventProblem::NoKeyField { place: "key", field: "no".to_owned() },
            ),
        ] {
            assert_eq!(names(&record(key, value), &options(more)), Err(expected));
        }
        let deletes = options(&[("delete.enabled", "true")]);
        assert_eq!(names(&record(row(), Datum::NULL), &deletes).unwrap(), "Delete 1 id");
    }
}
