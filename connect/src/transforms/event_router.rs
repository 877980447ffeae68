//! Debezium's outbox `EventRouter`: turns rows inserted into an outbox table into events, routed to a topic
//! per aggregate type.
//!
//! ```text
//! id      aggregatetype  aggregateid  payload       ->  topic outbox.event.order, key 7, value {"total":3}, header id
//! "x"     "order"        "7"          {"total":3}
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;

use regex::Regex;
use tidemill_connect_api::{
    ConfigKey, ConfigProblem, ConfigType, DataError, Datum, Field, Header, Record, Schema, SchemaKind,
    Settings, TIMESTAMP, Transform, Value,
};

use super::change_event::{is_event, part};
use super::json_payload;
use super::kind::TransformKind;
use super::part::SchemaCache;
use super::regex_router::{expand, full_match_regex};

const fn text(name: &'static str, default: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::String, documentation).or(default)
}

const fn flag(name: &'static str, default: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::Boolean, documentation).or(default)
}

const KEYS: &[ConfigKey] = &[
    text("table.field.event.id", "id", "The column with the event id, which becomes the id header."),
    text("table.field.event.key", "aggregateid", "The column with the record key."),
    text(
        "table.field.event.type",
        "type",
        "The column with the event type; emit it with table.fields.additional.placement.",
    ),
    text("table.field.event.payload", "payload", "The column with the event payload."),
    text(
        "table.field.event.timestamp",
        "",
        "The column with the record timestamp; defaults to the event's ts_ms.",
    ),
    text("table.field.event.schema.version", "", "The column with the version of the value's schema."),
    ConfigKey::new(
        "table.fields.additional.placement",
        ConfigType::List,
        "Additional columns to emit, each as NAME:header|envelope|partition:ALIAS.",
    )
    .optional(),
    flag(
        "table.fields.additional.error.on.missing",
        "true",
        "Whether a missing additional column is an error.",
    ),
    flag("table.expand.json.payload", "false", "Whether a JSON payload is expanded into a struct."),
    text(
        "table.json.payload.null.behavior",
        "ignore",
        "Whether null JSON fields are dropped or kept as bytes.",
    )
    .one_of(&["ignore", "optional_bytes"]),
    text(
        "table.op.invalid.behavior",
        "warn",
        "How an update of an outbox row is handled: warn and error log it, and fatal fails the record.",
    )
    .one_of(&["warn", "error", "fatal"]),
    text("route.by.field", "aggregatetype", "The column whose value selects the topic."),
    text(
        "route.topic.regex",
        "(?<routedByValue>.*)",
        "The regular expression matched against route.by.field.",
    ),
    text(
        "route.topic.replacement",
        "outbox.event.${routedByValue}",
        "The topic name; may refer to regex groups.",
    ),
    flag("route.tombstone.on.empty.payload", "false", "Whether an empty payload produces a tombstone."),
];

pub(super) const KIND: TransformKind =
    TransformKind::of_records("EventRouter", KEYS, |_, settings| Ok(Box::new(EventRouter::new(settings)?)))
        .in_package("io.debezium.transforms.outbox.");

/// The destination of an additional column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ColumnPlacement {
    Header,
    Envelope,
    Partition,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct PlacedColumn {
    column: String,
    place: ColumnPlacement,
    alias: String,
}

struct EventRouter {
    settings: Settings,
    placed: Vec<PlacedColumn>,
    topic: Regex,
    /// Schema caches by topic and schema version, of which there are usually few.
    schemas: BTreeMap<(String, Option<i64>), SchemaCache>,
}

/// The maximum number of cached combinations of topic and version.
const MAX_CACHED: usize = 256;

fn placed(text: &str) -> Result<PlacedColumn, ConfigProblem> {
    let mut parts = text.split(':').map(str::trim);
    let column = parts.next().unwrap_or_default();
    let place = parts.next();
    let alias = parts.next();
    let place = match place.map(str::to_ascii_lowercase).as_deref() {
        Some("header") => ColumnPlacement::Header,
        Some("envelope") => ColumnPlacement::Envelope,
        Some("partition") => ColumnPlacement::Partition,
        _ => {
            let message = format!(
                "{text} must be NAME:header, NAME:envelope or NAME:partition, optionally followed by :ALIAS"
            );
            return Err(ConfigProblem::new("table.fields.additional.placement", message));
        }
    };
    Ok(PlacedColumn { column: column.to_owned(), place, alias: alias.unwrap_or(column).to_owned() })
}

impl EventRouter {
    fn new(settings: &Settings) -> Result<Self, ConfigProblem> {
        let topic = full_match_regex(settings.text("route.topic.regex"));
        let columns = settings.list("table.fields.additional.placement").iter();
        Ok(Self {
            placed: columns.map(|column| placed(column)).collect::<Result<_, _>>()?,
            topic: topic.map_err(|error| ConfigProblem::new("route.topic.regex", error.to_string()))?,
            schemas: BTreeMap::new(),
            settings: settings.clone(),
        })
    }

    /// Returns the column that the configuration key `key` names.
    fn column(&self, row: &Datum, key: &str) -> Result<Datum, DataError> {
        let name = self.settings.text(key);
        part(row, name).ok_or_else(|| DataError::MissingField { field: name.to_owned() })
    }

    fn timestamp(&self, event: &Datum, row: &Datum) -> Result<Option<i64>, DataError> {
        let of_change = event.field("ts_ms").and_then(Value::as_integer);
        if self.settings.text("table.field.event.timestamp").is_empty() {
            return Ok(of_change);
        }
        let column = self.column(row, "table.field.event.timestamp")?;
        let name = column.schema.as_ref().and_then(|schema| schema.name.as_deref()).unwrap_or_default();
        let Some(time) = column.value.as_integer() else { return Ok(of_change) };
        match name {
            "io.debezium.time.Timestamp" | TIMESTAMP => Ok(Some(time)),
            "io.debezium.time.MicroTimestamp" => Ok(Some(time / 1_000)),
            "io.debezium.time.NanoTimestamp" => Ok(Some(time / 1_000_000)),
            _ => Err(DataError::Unfit {
                what: "table.field.event.timestamp",
                expected: "a column with a Debezium timestamp type",
                found: if name.is_empty() { "a number".to_owned() } else { name.to_owned() },
            }),
        }
    }

    fn payload(&self, row: &Datum) -> Result<Datum, DataError> {
        let payload = self.column(row, "table.field.event.payload")?;
        let name = self.settings.text("table.field.event.payload");
        if let (true, Some(text)) =
            (self.settings.is_set("table.expand.json.payload"), payload.value.as_text())
        {
            let keeps_null = self
                .settings
                .text("table.json.payload.null.behavior")
                .trim()
                .eq_ignore_ascii_case("optional_bytes");
            match json_payload::read(text, name, keeps_null) {
                Ok(expanded) => return Ok(expanded),
                Err(error) => tracing::warn!(%error, "cannot expand an outbox payload; it stays a string"),
            }
        }
        Ok(payload)
    }

    /// Wraps the payload and the columns with `envelope` placement in a struct.
    fn envelope(
        &mut self,
        row: &Datum,
        payload: Datum,
        columns: Vec<(String, Datum)>,
        topic: &str,
    ) -> Result<Datum, DataError> {
        let version_column = self.settings.text("table.field.event.schema.version");
        let version = row.field(version_column).and_then(Value::as_integer);
        let untyped = || Arc::new(Schema::new(SchemaKind::String).optional());
        let name = row.schema.as_ref().and_then(|schema| schema.name.as_deref()).unwrap_or_default();
        let (package, simple) =
            name.rsplit_once('.').map_or(("", name), |(package, simple)| (package, simple));
        let name: Vec<&str> = [package, topic, simple].into_iter().filter(|part| !part.is_empty()).collect();
        let payload_schema = payload.schema.clone().unwrap_or_else(untyped);
        if self.schemas.len() >= MAX_CACHED {
            self.schemas.clear();
        }
        let schemas = self.schemas.entry((topic.to_owned(), version)).or_insert_with(SchemaCache::new);
        let schema = schemas.get(&payload_schema, |_| {
            let mut fields = vec![Field { name: "payload".into(), schema: Arc::clone(&payload_schema) }];
            fields.extend(columns.iter().map(|(alias, column)| Field {
                name: alias.as_str().into(),
                schema: column.schema.clone().unwrap_or_else(untyped),
            }));
            let version = version.and_then(|version| i32::try_from(version).ok());
            Ok(Schema { version, ..Schema::new(SchemaKind::Struct(fields)).named(&name.join(".")) })
        })?;
        let values =
            std::iter::once(payload.value).chain(columns.into_iter().map(|(_, column)| column.value));
        Ok(Datum::new(schema, Value::Struct(values.collect())))
    }

    fn route(&mut self, event: &Datum, record: &mut Record) -> Result<(), DataError> {
        let row = part(event, "after").unwrap_or(Datum::NULL);
        let id = self.column(&row, "table.field.event.id")?;
        record.headers.push(Header { key: "id".to_owned(), datum: id });
        record.timestamp = self.timestamp(event, &row)?;
        record.key = self.column(&row, "table.field.event.key")?;
        let routed_by = self.column(&row, "route.by.field")?.value;
        let routed_by = routed_by.as_text().unwrap_or_default().to_owned();
        let topic = self.topic.captures(&routed_by);
        let replacement = self.settings.text("route.topic.replacement");
        record.topic = topic.map_or_else(|| routed_by.clone(), |groups| expand(replacement, &groups)).into();
        let payload = self.payload(&row)?;
        let mut in_envelope = Vec::new();
        for PlacedColumn { column, place, alias } in &self.placed {
            let Some(datum) = part(&row, column) else {
                if self.settings.is_set("table.fields.additional.error.on.missing") {
                    return Err(DataError::MissingField { field: column.clone() });
                }
                continue;
            };
            match place {
                ColumnPlacement::Header => record.headers.push(Header { key: alias.clone(), datum }),
                ColumnPlacement::Partition => {
                    record.partition = datum.value.as_integer().and_then(|number| i32::try_from(number).ok());
                }
                ColumnPlacement::Envelope => in_envelope.push((alias.clone(), datum)),
            }
        }
        let is_empty =
            payload.value.is_null() || payload.value.as_text().is_some_and(|text| text.trim().is_empty());
        record.value = if is_empty && self.settings.is_set("route.tombstone.on.empty.payload") {
            Datum::NULL
        } else if self.placed.iter().any(|placed| placed.place == ColumnPlacement::Envelope) {
            self.envelope(&row, payload, in_envelope, &routed_by)?
        } else {
            payload
        };
        Ok(())
    }
}

impl Transform for EventRouter {
    fn apply(&mut self, mut record: Record) -> Result<Option<Record>, DataError> {
        if record.value.value.is_null() {
            return Ok(None);
        }
        if !is_event(&record.value) {
            return Ok(Some(record));
        }
        let event = std::mem::replace(&mut record.value, Datum::NULL);
        match event.field("op").and_then(Value::as_text).unwrap_or_default() {
            "c" | "r" => {
                self.route(&event, &mut record)?;
                Ok(Some(record))
            }
            "u" => {
                let behavior = self.settings.text("table.op.invalid.behavior").trim().to_ascii_lowercase();
                match behavior.as_str() {
                    "fatal" => {
                        let what = "EventRouter";
                        let expected = "an insert";
                        return Err(DataError::Unfit { what, expected, found: "an update".to_owned() });
                    }
                    "error" => {
                        tracing::error!("skipped an update of an outbox row; only inserts are supported")
                    }
                    _ => tracing::warn!("skipped an update of an outbox row; only inserts are supported"),
                }
                Ok(None)
            }
            _ => Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::change_event::fixtures::event;
    use super::super::fixtures::{record, try_build};
    use super::*;

    const COLUMNS: &[&str] = &["id", "aggregatetype", "aggregateid", "payload", "type"];

    fn routed(config: &[(&str, &str)], payload: &str) -> Record {
        let event = event("c", COLUMNS, None, Some(&["x", "order", "7", payload, "created"]));
        let mut router = try_build("io.debezium.transforms.outbox.EventRouter", config).unwrap();
        router.apply(record(event)).unwrap().unwrap()
    }

    #[test]
    fn a_row_is_routed_by_its_aggregate_type() {
        let routed = routed(&[], "{\"total\":3}");
        assert_eq!((&*routed.topic, routed.key.to_string()), ("outbox.event.order", "7".to_owned()));
        assert_eq!((routed.value.to_string(), routed.timestamp), ("{\"total\":3}".to_owned(), Some(9)));
        assert_eq!((&*routed.headers[0].key, routed.headers[0].datum.to_string()), ("id", "x".to_owned()));
    }

    #[test]
    fn additional_columns_are_placed_and_a_json_payload_is_expanded() {
        let config = [
            ("table.fields.additional.placement", "type:envelope:eventType,type:header"),
            ("table.expand.json.payload", "true"),
            ("route.topic.replacement", "${routedByValue}s"),
        ];
        let routed = routed(&config, "{\"total\":3}");
        assert_eq!(routed.value.to_string(), "Struct{payload=Struct{total=3},eventType=created}");
        assert_eq!(routed.value.schema.as_ref().unwrap().name.as_deref(), Some("s.t.order.Value"));
        assert_eq!((&*routed.topic, &*routed.headers[1].key), ("orders", "type"));
    }

    #[test]
    fn an_empty_payload_can_be_a_tombstone_and_only_inserts_are_routed() {
        assert_eq!(routed(&[("route.tombstone.on.empty.payload", "true")], " ").value, Datum::NULL);
        let row: &[&str] = &["x", "order", "7", "p", "created"];
        let mut router = try_build("EventRouter", &[("table.op.invalid.behavior", "fatal")]).unwrap();
        assert_eq!(router.apply(record(event("d", COLUMNS, Some(row), None))).unwrap(), None);
        assert!(router.apply(record(event("u", COLUMNS, Some(row), Some(row)))).is_err());
        assert!(try_build("EventRouter", &[("table.fields.additional.placement", "type")]).is_err());
    }
}
