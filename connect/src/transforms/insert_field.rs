//! `InsertField`: adds the record's topic, partition, offset or timestamp, or a static string, as fields.
//! Null passes through.

use std::sync::Arc;

use tidemill_connect_api::{
    ConfigKey, ConfigProblem, ConfigType, DataError, Datum, Field, Record, Schema, SchemaKind, Settings,
    TIMESTAMP, Transform, Value,
};

use super::kind::TransformKind;
use super::part::{RecordFields, RecordPart, SchemaCache, put};

const fn field(name: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::String, documentation).optional()
}

const KEYS: &[ConfigKey] = &[
    field(
        "topic.field",
        "The field for the topic name. The suffix ! makes it required; with ? or no suffix it is optional.",
    ),
    field("partition.field", "The field for the partition; accepts the suffixes ! and ?."),
    field("offset.field", "The field for the offset, in sink connectors only; accepts the suffixes ! and ?."),
    field("timestamp.field", "The field for the record timestamp; accepts the suffixes ! and ?."),
    field("static.field", "The field for static.value; accepts the suffixes ! and ?."),
    field("static.value", "The string to insert into static.field."),
];

pub(super) const KIND: TransformKind = TransformKind::of_parts("InsertField", KEYS, |part, settings| {
    Ok(Box::new(InsertField { part, inserted: inserted(settings)?, schemas: SchemaCache::new() }))
});

/// The origin of an inserted value.
#[derive(Clone)]
enum ValueSource {
    Topic,
    Partition,
    Offset,
    Timestamp,
    Static(Arc<str>),
}

struct InsertedField {
    name: String,
    is_optional: bool,
    source: ValueSource,
}

fn inserted(settings: &Settings) -> Result<Vec<InsertedField>, ConfigProblem> {
    let text = settings.text("static.value");
    if !settings.text("static.field").is_empty() && text.is_empty() {
        return Err(ConfigProblem::new("static.value", "static.field requires static.value"));
    }
    let sources = [
        ("topic.field", ValueSource::Topic),
        ("partition.field", ValueSource::Partition),
        ("offset.field", ValueSource::Offset),
        ("timestamp.field", ValueSource::Timestamp),
        ("static.field", ValueSource::Static(text.into())),
    ];
    let inserted: Vec<InsertedField> = sources
        .into_iter()
        .map(|(key, source)| (settings.text(key), source))
        .filter(|(name, _)| !name.is_empty())
        .map(|(name, source)| InsertedField {
            name: name.strip_suffix(['!', '?']).unwrap_or(name).to_owned(),
            is_optional: !name.ends_with('!'),
            source,
        })
        .collect();
    if inserted.is_empty() {
        return Err(ConfigProblem::new("topic.field", "No field insertion configured"));
    }
    Ok(inserted)
}

impl InsertedField {
    fn field(&self) -> Field {
        let schema = match self.source {
            ValueSource::Topic | ValueSource::Static(_) => Schema::new(SchemaKind::String),
            ValueSource::Partition => Schema::new(SchemaKind::Int32),
            ValueSource::Offset => Schema::new(SchemaKind::Int64),
            ValueSource::Timestamp => Schema::new(SchemaKind::Int64).named(TIMESTAMP).versioned(1),
        };
        Field::new(&self.name, Schema { is_optional: self.is_optional, ..schema })
    }

    fn value(&self, record: &Record) -> Result<Value, DataError> {
        Ok(match &self.source {
            ValueSource::Topic => Value::String(Arc::clone(&record.topic)),
            ValueSource::Partition => record.partition.map_or(Value::Null, Value::Int32),
            ValueSource::Timestamp => record.timestamp.map_or(Value::Null, Value::Int64),
            ValueSource::Static(text) => Value::String(Arc::clone(text)),
            ValueSource::Offset => {
                let unfit = || DataError::Unfit {
                    what: "offset.field of InsertField",
                    expected: "a sink record",
                    found: "a source record".to_owned(),
                };
                Value::Int64(record.origin.as_ref().ok_or_else(unfit)?.offset)
            }
        })
    }
}

struct InsertField {
    part: RecordPart,
    inserted: Vec<InsertedField>,
    schemas: SchemaCache,
}

impl Transform for InsertField {
    fn apply(&mut self, mut record: Record) -> Result<Option<Record>, DataError> {
        if self.part.get(&record).value.is_null() {
            return Ok(Some(record));
        }
        let datum = std::mem::replace(self.part.get_mut(&mut record), Datum::NULL);
        let new = self.inserted.iter().map(|inserted| Ok((&inserted.name, inserted.value(&record)?)));
        let new: Vec<(&String, Value)> = new.collect::<Result<_, DataError>>()?;
        *self.part.get_mut(&mut record) = match RecordFields::of(datum, "InsertField")? {
            RecordFields::Struct(schema, mut values) => {
                let inserted = &self.inserted;
                let schema = self.schemas.get(&schema, |schema| {
                    let fields =
                        schema.fields().iter().cloned().chain(inserted.iter().map(InsertedField::field));
                    let kind = SchemaKind::Struct(fields.collect());
                    Ok(Schema { kind, default: None, ..schema.clone() })
                })?;
                values.extend(new.into_iter().map(|(_, value)| value));
                Datum::new(schema, Value::Struct(values))
            }
            RecordFields::Map(mut entries) => {
                for (name, value) in new.into_iter().filter(|(_, value)| !value.is_null()) {
                    put(&mut entries, name, value);
                }
                Datum::schemaless(Value::Map(entries))
            }
        };
        Ok(Some(record))
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{build, map, record, text, try_build};
    use super::*;

    #[test]
    fn fields_are_added_to_value_and_schema() {
        let config = [
            ("topic.field", "topic!"),
            ("timestamp.field", "at"),
            ("static.field", "by"),
            ("static.value", "x"),
        ];
        let mut insert = build("InsertField$Value", &config);
        let schema = Arc::new(Schema::of_fields([("id", Schema::new(SchemaKind::Int8))]));
        let changed = insert(Datum::new(schema, Value::Struct(vec![Value::Int8(1)]))).unwrap();
        assert_eq!(changed.to_string(), "Struct{id=1,topic=t,by=x}");
        let schema = changed.schema.unwrap();
        assert_eq!(changed.value.check(&schema), Ok(()));
        assert!(!schema.fields()[1].schema.is_optional && schema.fields()[2].schema.is_optional);
        assert_eq!(insert(map(&[])).unwrap(), map(&[("topic", text("t")), ("by", text("x"))]));
        assert_eq!(insert(Datum::NULL).unwrap(), Datum::NULL);
    }

    #[test]
    fn offset_field_fails_for_source_records() {
        let mut insert = try_build("InsertField$Value", &[("offset.field", "offset")]).unwrap();
        assert!(insert.apply(record(map(&[]))).is_err());
        assert!(try_build("InsertField$Value", &[]).is_err());
    }
}
