//! Debezium's `ExtractNewRecordState` ("unwrap"): replaces a change event with the row's new state.
//!
//! ```text
//! delete.tombstone.handling.mode   a delete becomes                the following tombstone is
//! tombstone                        null                            dropped
//! delete-to-tombstone              null without a schema           dropped
//! rewrite                          the old row, __deleted=true     dropped
//! rewrite-with-tombstone           the old row, __deleted=true     kept
//! drop                             nothing                         dropped
//! ```

use std::sync::Arc;

use tidemill_connect_api::{
    ConfigKey, ConfigType, DataError, Datum, Field, Header, Record, Schema, SchemaKind, Settings, Transform,
    Value,
};

use super::change_event::{FieldReference, is_event, part, with_defaults};
use super::kind::TransformKind;
use super::part::SchemaCache;

const MODES: &[&str] = &["tombstone", "drop", "rewrite", "rewrite-with-tombstone", "delete-to-tombstone"];

const fn text(name: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::String, documentation)
}

const KEYS: &[ConfigKey] = &[
    text("delete.tombstone.handling.mode", "How delete events and the tombstones after them are handled.")
        .optional()
        .one_of(MODES),
    text("delete.handling.mode", "Deprecated: how delete events are handled.")
        .or("none")
        .one_of(&["none", "drop", "rewrite"]),
    ConfigKey::new("drop.tombstones", ConfigType::Boolean, "Deprecated: whether tombstones are dropped.")
        .or("true"),
    text("route.by.field", "The field whose value becomes the topic.").or(""),
    text("add.fields.prefix", "The prefix for the names of added fields.").or("__"),
    ConfigKey::new(
        "add.fields",
        ConfigType::List,
        "Event fields to add to the row, such as op, table or source.ts_ms:NAME.",
    )
    .optional(),
    text("add.headers.prefix", "The prefix for the names of added headers.").or("__"),
    ConfigKey::new("add.headers", ConfigType::List, "Fields of the event to add as headers.").optional(),
    text("drop.fields.header.name", "The header that lists the fields to drop.").or(""),
    ConfigKey::new(
        "drop.fields.from.key",
        ConfigType::Boolean,
        "Whether the fields are also dropped from keys.",
    )
    .or("false"),
    ConfigKey::new(
        "drop.fields.keep.schema.compatible",
        ConfigType::Boolean,
        "Whether only optional fields are dropped.",
    )
    .or("true"),
    ConfigKey::new(
        "replace.null.with.default",
        ConfigType::Boolean,
        "Whether a null field in a rewritten row is replaced with the default value of its schema.",
    )
    .or("true"),
];

pub(super) const KIND: TransformKind =
    TransformKind::of_records("ExtractNewRecordState", KEYS, |_, settings| {
        Ok(Box::new(Unwrap::new(settings)))
    })
    .in_package("io.debezium.transforms.");

/// How a delete event is handled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DeleteHandling {
    Null,
    Tombstone,
    Rewrite,
    Drop,
}

struct Unwrap {
    deletes: DeleteHandling,
    keeps_tombstones: bool,
    route_by_field: String,
    add_fields: Vec<FieldReference>,
    add_headers: Vec<FieldReference>,
    dropped: DroppedFields,
    replaces_null: bool,
    /// The output schemas for `after` rows, by event schema.
    after_schemas: SchemaCache,
    /// The output schemas for the `before` rows of deletes, by event schema.
    before_schemas: SchemaCache,
}

struct DroppedFields {
    header: String,
    from_key: bool,
    only_optional: bool,
}

fn mode(settings: &Settings) -> (DeleteHandling, bool) {
    let old = settings.text("delete.handling.mode");
    let drops_tombstones = settings.is_set("drop.tombstones");
    let old = match old.trim().to_ascii_lowercase().as_str() {
        "drop" => DeleteHandling::Drop,
        "rewrite" => DeleteHandling::Rewrite,
        _ => DeleteHandling::Null,
    };
    match settings.text("delete.tombstone.handling.mode").trim().to_ascii_lowercase().as_str() {
        "" => (old, !drops_tombstones),
        "drop" => (DeleteHandling::Drop, false),
        "rewrite" => (DeleteHandling::Rewrite, false),
        "rewrite-with-tombstone" => (DeleteHandling::Rewrite, true),
        "delete-to-tombstone" => (DeleteHandling::Tombstone, false),
        _ => (DeleteHandling::Null, false),
    }
}

impl Unwrap {
    fn new(settings: &Settings) -> Self {
        let (deletes, keeps_tombstones) = mode(settings);
        let references = |prefix: &str, key: &str| {
            settings.list(key).iter().map(|text| FieldReference::new(settings.text(prefix), text)).collect()
        };
        Self {
            deletes,
            keeps_tombstones,
            route_by_field: settings.text("route.by.field").trim().to_owned(),
            add_fields: references("add.fields.prefix", "add.fields"),
            add_headers: references("add.headers.prefix", "add.headers"),
            dropped: DroppedFields {
                header: settings.text("drop.fields.header.name").trim().to_owned(),
                from_key: settings.is_set("drop.fields.from.key"),
                only_optional: settings.is_set("drop.fields.keep.schema.compatible"),
            },
            replaces_null: settings.is_set("replace.null.with.default"),
            after_schemas: SchemaCache::new(),
            before_schemas: SchemaCache::new(),
        }
    }

    fn headers(&self, event: &Datum) -> Vec<Header> {
        let header = |reference: &FieldReference| {
            let datum = match &event.schema {
                Some(schema) => Datum::new(Arc::new(reference.schema(schema)?), reference.value(event)),
                // For a tombstone, only the operation is known.
                None if reference.field == "op" => Datum::schemaless(Value::from("d")),
                None => return None,
            };
            Some(Header { key: reference.new_name.clone(), datum })
        };
        self.add_headers.iter().filter_map(header).collect()
    }

    /// Appends `__deleted` (in rewrite mode) and the `add.fields` to a row of the event.
    fn extend(&mut self, event: &Datum, row: Datum, is_deleted: bool) -> Result<Datum, DataError> {
        let rewrites = self.deletes == DeleteHandling::Rewrite;
        let row = if rewrites && self.replaces_null { with_defaults(row) } else { row };
        let Datum { schema: Some(row_schema), value: Value::Struct(mut values) } = row else {
            return Ok(row);
        };
        let Some(event_schema) = &event.schema else { return Ok(Datum::NULL) };
        let known = self.add_fields.iter().filter(|reference| reference.schema(event_schema).is_some());
        let added: Vec<&FieldReference> = known.collect();
        let schemas = if is_deleted { &mut self.before_schemas } else { &mut self.after_schemas };
        let schema = schemas.get(event_schema, |event_schema| {
            let mut fields = row_schema.fields().to_vec();
            if rewrites {
                fields.push(Field::new("__deleted", Schema::new(SchemaKind::String).optional()));
            }
            for reference in &added {
                let schema = reference.schema(event_schema).unwrap_or(Schema::new(SchemaKind::String));
                fields.push(Field::new(&reference.new_name, schema));
            }
            let kind = SchemaKind::Struct(fields);
            Ok(Schema { kind, is_optional: false, default: None, ..(*row_schema).clone() })
        })?;
        if rewrites {
            values.push(Value::from(is_deleted.to_string()));
        }
        values.extend(added.iter().map(|reference| reference.value(event)));
        Ok(Datum::new(schema, Value::Struct(values)))
    }
}

impl Transform for Unwrap {
    fn apply(&mut self, mut record: Record) -> Result<Option<Record>, DataError> {
        let is_tombstone = record.value.value.is_null();
        if !is_tombstone && !is_event(&record.value) {
            return Ok(Some(record));
        }
        record.headers.extend(self.headers(&record.value));
        if is_tombstone {
            return Ok(self.keeps_tombstones.then_some(record));
        }
        let event = std::mem::replace(&mut record.value, Datum::NULL);
        let row =
            |name| part(&event, name).ok_or_else(|| DataError::MissingField { field: String::from(name) });
        let before = row("before")?;
        let after = row("after")?;
        let is_deleted = after.value.is_null();
        if is_deleted && (before.value.is_null() || self.deletes == DeleteHandling::Drop) {
            // An event with neither row, such as a truncate, is always dropped.
            return Ok(None);
        }
        let row = if is_deleted { &before } else { &after };
        if let Some(topic) =
            row.field(&self.route_by_field).and_then(Value::as_text).filter(|topic| !topic.is_empty())
        {
            record.topic = topic.into();
        }
        record.value = match (is_deleted, self.deletes) {
            (true, DeleteHandling::Null) => after,
            (true, DeleteHandling::Tombstone) => Datum::NULL,
            _ => self.extend(&event, row.clone(), is_deleted)?,
        };
        self.dropped.leave_out(&mut record);
        Ok(Some(record))
    }
}

impl DroppedFields {
    /// Drops the fields listed in the record's `drop.fields.header.name` header.
    fn leave_out(&self, record: &mut Record) {
        let header =
            record.headers.iter().find(|header| !self.header.is_empty() && header.key == self.header);
        let Some(Value::Array(names)) = header.map(|header| &header.datum.value) else { return };
        let names: Vec<String> = names.iter().filter_map(Value::as_text).map(str::to_owned).collect();
        let parts =
            if self.from_key { vec![&mut record.key, &mut record.value] } else { vec![&mut record.value] };
        for datum in parts {
            let (Some(schema), Value::Struct(values)) = (&datum.schema, &datum.value) else { continue };
            let stays = |field: &Field| {
                let is_named = names.iter().any(|name| **name == *field.name);
                !is_named || (self.only_optional && !field.schema.is_optional)
            };
            let kept = schema.fields().iter().zip(values).filter(|(field, _)| stays(field));
            let (fields, values): (Vec<Field>, Vec<Value>) =
                kept.map(|(field, value)| (field.clone(), value.clone())).unzip();
            let schema = Schema { kind: SchemaKind::Struct(fields), ..(**schema).clone() };
            *datum = Datum::new(Arc::new(schema), Value::Struct(values));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::change_event::fixtures::event;
    use super::super::fixtures::{record, text as string, try_build};
    use super::*;

    const COLUMNS: &[&str] = &["id", "name"];

    fn apply(config: &[(&str, &str)], value: Datum) -> Option<Record> {
        let class = "io.debezium.transforms.ExtractNewRecordState";
        try_build(class, config).unwrap().apply(record(value)).unwrap()
    }

    fn value(config: &[(&str, &str)], event: Datum) -> Option<String> {
        apply(config, event).map(|record| record.value.to_string())
    }

    fn insert() -> Datum {
        event("c", COLUMNS, None, Some(&["1", "a"]))
    }

    fn delete() -> Datum {
        event("d", COLUMNS, Some(&["1", "a"]), None)
    }

    #[test]
    fn the_new_row_replaces_the_event_and_gets_the_added_fields() {
        let config =
            [("add.fields", "op,source.ts_ms"), ("add.headers", "table"), ("route.by.field", "name")];
        let unwrapped = apply(&config, insert()).unwrap();
        assert_eq!(unwrapped.value.to_string(), "Struct{id=1,name=a,__op=c,__source_ts_ms=7}");
        unwrapped.value.value.check(unwrapped.value.schema.as_ref().unwrap()).unwrap();
        assert_eq!((&*unwrapped.topic, &*unwrapped.headers[0].key), ("a", "__table"));
        let plain = record(Datum::schemaless(string("no event")));
        assert_eq!(apply(&[], plain.value.clone()), Some(plain));
    }

    #[test]
    fn deletes_and_tombstones_follow_the_handling_mode() {
        let null = Some("null".to_owned());
        let row = |deleted| Some(format!("Struct{{id=1,name=a,__deleted={deleted}}}"));
        let cases = [
            ("tombstone", null.clone(), None),
            ("delete-to-tombstone", null.clone(), None),
            ("drop", None, None),
            ("rewrite", row("true"), None),
            ("rewrite-with-tombstone", row("true"), null),
        ];
        for (mode, deleted, tombstone) in cases {
            let config = [("delete.tombstone.handling.mode", mode)];
            assert_eq!(
                (value(&config, delete()), value(&config, Datum::NULL)),
                (deleted, tombstone),
                "{mode}"
            );
        }
        assert_eq!(value(&[("delete.handling.mode", "rewrite")], insert()), row("false"));
        assert_eq!(value(&[], event("t", COLUMNS, None, None)), None);
    }

    #[test]
    fn drop_tombstones_false_keeps_tombstones_in_every_old_mode() {
        for (mode, has_delete) in [("none", true), ("drop", false), ("rewrite", true)] {
            let config = [("delete.handling.mode", mode), ("drop.tombstones", "false")];
            assert_eq!(apply(&config, Datum::NULL).map(|record| record.value), Some(Datum::NULL), "{mode}");
            assert_eq!(apply(&config, delete()).is_some(), has_delete, "{mode}");
        }
    }

    #[test]
    fn fields_listed_in_a_header_are_dropped() {
        let mut transform =
            try_build("ExtractNewRecordState", &[("drop.fields.header.name", "drop")]).unwrap();
        let names = Datum::schemaless(Value::Array(vec![string("name")]));
        let headers = vec![Header { key: "drop".to_owned(), datum: names }];
        let unwrapped = transform.apply(Record { headers, ..record(insert()) }).unwrap().unwrap();
        assert_eq!(unwrapped.value.to_string(), "Struct{id=1}");
    }
}
