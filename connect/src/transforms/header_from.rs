//! `HeaderFrom`: copies or moves fields into headers.

use std::sync::Arc;

use tidemill_connect_api::{
    ConfigKey, ConfigProblem, ConfigType, DataError, Datum, Header, Record, Schema, SchemaKind, Settings,
    Transform, Value,
};

use super::kind::TransformKind;
use super::part::{RecordFields, RecordPart, SchemaCache};

const KEYS: &[ConfigKey] = &[
    ConfigKey::new("fields", ConfigType::List, "The fields that become headers."),
    ConfigKey::new("headers", ConfigType::List, "The names of their headers, in the same order."),
    ConfigKey::new("operation", ConfigType::String, "Whether the fields are removed (move) or kept (copy).")
        .one_of(&["move", "copy"]),
];

pub(super) const KIND: TransformKind = TransformKind::of_parts("HeaderFrom", KEYS, |part, settings| {
    Ok(Box::new(HeaderFrom::new(part, settings)?))
});

struct HeaderFrom {
    part: RecordPart,
    /// Pairs of field name and header name.
    pairs: Vec<(String, String)>,
    moves: bool,
    schemas: SchemaCache,
}

impl HeaderFrom {
    fn new(part: RecordPart, settings: &Settings) -> Result<Self, ConfigProblem> {
        let fields = settings.list("fields");
        let headers = settings.list("headers");
        if fields.len() != headers.len() {
            return Err(ConfigProblem::new(
                "headers",
                "headers and fields must have the same number of entries",
            ));
        }
        let pairs = fields.iter().cloned().zip(headers.iter().cloned()).collect();
        let moves = settings.text("operation").trim().eq_ignore_ascii_case("move");
        Ok(Self { part, pairs, moves, schemas: SchemaCache::new() })
    }

    fn goes(&self, field: &str) -> bool {
        self.moves && self.pairs.iter().any(|(known, _)| known == field)
    }

    fn header(&self, datum: &Datum, field: &str) -> Result<Datum, DataError> {
        let schema = match &datum.schema {
            None => None,
            Some(schema) => {
                let position = schema.position(field);
                let position = position.ok_or_else(|| DataError::MissingField { field: field.to_owned() })?;
                Some(Arc::clone(&schema.fields()[position].schema))
            }
        };
        Ok(Datum { schema, value: datum.field(field).cloned().unwrap_or(Value::Null) })
    }
}

impl Transform for HeaderFrom {
    fn apply(&mut self, mut record: Record) -> Result<Option<Record>, DataError> {
        let datum = std::mem::replace(self.part.get_mut(&mut record), Datum::NULL);
        for (field, header) in &self.pairs {
            record.headers.push(Header { key: header.clone(), datum: self.header(&datum, field)? });
        }
        let left = match RecordFields::of(datum, "HeaderFrom")? {
            RecordFields::Struct(schema, values) if self.moves => {
                let kept = schema.fields().iter().zip(values).filter(|(field, _)| !self.goes(&field.name));
                let values = kept.map(|(_, value)| value).collect();
                let pairs = &self.pairs;
                let schema = self.schemas.get(&schema, |schema| {
                    let mut fields = schema.fields().to_vec();
                    fields.retain(|field| !pairs.iter().any(|(known, _)| **known == *field.name));
                    Ok(Schema { kind: SchemaKind::Struct(fields), default: None, ..schema.clone() })
                })?;
                Datum::new(schema, Value::Struct(values))
            }
            RecordFields::Struct(schema, values) => Datum::new(schema, Value::Struct(values)),
            RecordFields::Map(mut entries) => {
                entries.retain(|(key, _)| !key.as_text().is_some_and(|name| self.goes(name)));
                Datum::schemaless(Value::Map(entries))
            }
        };
        *self.part.get_mut(&mut record) = left;
        Ok(Some(record))
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{record, text, try_build};
    use super::*;

    #[test]
    fn a_moved_field_is_in_the_headers_only() {
        let config = [("fields", "id"), ("headers", "key"), ("operation", "move")];
        let mut transform = try_build("HeaderFrom$Value", &config).unwrap();
        let schema = Schema::of_fields([
            ("id", Schema::new(SchemaKind::Int64)),
            ("name", Schema::new(SchemaKind::String)),
        ]);
        let value = Datum::new(Arc::new(schema), Value::Struct(vec![Value::Int64(1), text("a")]));
        let moved = transform.apply(record(value)).unwrap().unwrap();
        assert_eq!(moved.value.to_string(), "Struct{name=a}");
        assert_eq!((moved.headers[0].key.as_str(), &moved.headers[0].datum.value), ("key", &Value::Int64(1)));
    }

    #[test]
    fn each_field_needs_a_header() {
        let config = [("fields", "a,b"), ("headers", "a"), ("operation", "copy")];
        let problems = try_build("HeaderFrom$Key", &config).err().unwrap();
        assert_eq!(problems[0].key, "headers");
    }
}
