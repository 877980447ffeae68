//! Debezium's `TimezoneConverter`: applies a time zone to the temporal fields of change events.
//!
//! ```text
//! ZonedTimestamp, ZonedTime    the same instant, written with the zone's offset
//! timestamps as numbers        taken as local time in the zone, and converted to UTC
//! dates, times without zone    unchanged
//! ```

use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};
use tidemill_connect_api::{
    ConfigKey, ConfigProblem, ConfigType, DataError, LogicalType, Moment, Record, Settings, TimeUnit,
    Transform, Value,
};
use tidemill_environment::{Clock, SystemClock};

use super::change_event::{is_event, part};
use super::kind::TransformKind;

const KEYS: &[ConfigKey] = &[
    ConfigKey::new(
        "converted.timezone",
        ConfigType::String,
        "A zone such as Europe/Paris, or an offset such as +02:00.",
    ),
    ConfigKey::new(
        "include.list",
        ConfigType::List,
        "The only fields to convert: source:TABLE[:FIELD], topic:TOPIC[:FIELD] or NAME[:FIELD].",
    )
    .optional(),
    ConfigKey::new("exclude.list", ConfigType::List, "Fields not to convert, in the same form.").optional(),
];

pub(super) const KIND: TransformKind = TransformKind::of_records("TimezoneConverter", KEYS, |_, settings| {
    Ok(Box::new(TimezoneConverter::new(settings)?))
})
.in_package("io.debezium.transforms.");

const SECOND_NANOS: i128 = 1_000_000_000;

struct TimezoneConverter {
    zone: TimeZone,
    rules: Vec<FieldRule>,
    /// Whether the rules name the fields to convert, not the exceptions.
    includes: bool,
    clock: SystemClock,
}

/// An entry of `include.list` or `exclude.list`.
struct FieldRule {
    table: Option<String>,
    topic: Option<String>,
    /// `FIELD` or `BLOCK.FIELD`; `None` stands for all fields of the rows.
    field: Option<String>,
}

impl FieldRule {
    fn read(key: &str, entry: &str) -> Result<Self, ConfigProblem> {
        let parts: Vec<&str> = entry.split(':').map(str::trim).collect();
        let (table, topic, rest) = match parts[..] {
            ["source", table, ref rest @ ..] => (Some(table), None, rest),
            ["topic", topic, ref rest @ ..] => (None, Some(topic), rest),
            [name, ref rest @ ..] => (Some(name), Some(name), rest),
            [] => (None, None, &[][..]),
        };
        if rest.len() > 1 || parts.contains(&"") {
            let message = format!("{entry} is not source:TABLE[:FIELD], topic:TOPIC[:FIELD] or NAME[:FIELD]");
            return Err(ConfigProblem::new(key, message));
        }
        let [table, topic, field] = [table, topic, rest.first().copied()].map(|name| name.map(str::to_owned));
        Ok(Self { table, topic, field })
    }

    fn names(&self, block: &str, field: &str) -> bool {
        match self.field.as_deref().map(|name| (name, name.split_once('.'))) {
            Some((_, Some(qualified))) => qualified == (block, field),
            Some((name, None)) => block != "source" && name == field,
            None => block != "source",
        }
    }
}

impl TimezoneConverter {
    fn new(settings: &Settings) -> Result<Self, ConfigProblem> {
        let zone = tidemill_date_format::zone(settings.text("converted.timezone").trim());
        let zone = zone.map_err(|error| ConfigProblem::new("converted.timezone", error.to_string()))?;
        let includes = !settings.list("include.list").is_empty();
        if includes && !settings.list("exclude.list").is_empty() {
            return Err(ConfigProblem::new(
                "include.list",
                "Set either include.list or exclude.list, not both",
            ));
        }
        let key = if includes { "include.list" } else { "exclude.list" };
        let rules =
            settings.list(key).iter().map(|entry| FieldRule::read(key, entry)).collect::<Result<_, _>>()?;
        Ok(Self { zone, rules, includes, clock: SystemClock::new() })
    }

    /// Returns the converted value; `None` for other types, nulls, infinities and years beyond 9999.
    fn converted(&self, logical: LogicalType, value: &Value) -> Option<Value> {
        match logical {
            LogicalType::ZonedTimestamp => {
                let instant: Timestamp = value.as_text()?.parse().ok()?;
                Some(with_offset(instant, self.zone.to_offset(instant)).into())
            }
            // A time has no date, so the zone's current offset applies.
            LogicalType::ZonedTime => {
                let instant: Timestamp = format!("2000-01-01T{}", value.as_text()?).parse().ok()?;
                let now = Timestamp::from_millisecond(self.clock.now().wall_ms).ok()?;
                Some(with_offset(instant, self.zone.to_offset(now)).split_once('T')?.1.into())
            }
            LogicalType::Timestamp(unit) => self.local_to_utc(value.as_integer()?, unit).map(Value::Int64),
            _ => None,
        }
    }

    fn local_to_utc(&self, number: i64, unit: TimeUnit) -> Option<i64> {
        let Moment::Finite(nanos) = Moment::of_timestamp(number, unit) else { return None };
        let as_utc = Timestamp::from_second(nanos.div_euclid(SECOND_NANOS).try_into().ok()?).ok()?;
        let instant = self.zone.to_timestamp(Offset::UTC.to_datetime(as_utc)).ok()?;
        let shift = i128::from(instant.as_second() - as_utc.as_second()) * SECOND_NANOS / unit.nanos(1);
        number.checked_add(shift.try_into().ok()?)
    }
}

fn with_offset(instant: Timestamp, offset: Offset) -> String {
    // The output format has whole minutes, but local mean time offsets before 1900 also have seconds.
    match Offset::from_seconds(offset.seconds() / 60 * 60) {
        Ok(offset) if !offset.is_zero() => instant.display_with_offset(offset).to_string(),
        _ => instant.to_string(),
    }
}

impl Transform for TimezoneConverter {
    fn apply(&mut self, mut record: Record) -> Result<Option<Record>, DataError> {
        if !is_event(&record.value) {
            return Ok(Some(record));
        }
        let source = part(&record.value, "source");
        let table = source.as_ref().and_then(|source| source.field("table")?.as_text());
        let applies = |rule: &&FieldRule| {
            rule.topic.as_deref() == Some(&record.topic)
                || (table.is_some() && rule.table.as_deref() == table)
        };
        let rules: Vec<&FieldRule> = self.rules.iter().filter(applies).collect();
        let (Some(schema), Value::Struct(blocks)) = (&record.value.schema, &mut record.value.value) else {
            return Ok(Some(record));
        };
        for (block, values) in schema.fields().iter().zip(blocks) {
            let is_row = matches!(&*block.name, "before" | "after");
            let (Value::Struct(values), true) =
                (values, is_row || (self.includes && &*block.name == "source"))
            else {
                continue;
            };
            for (field, value) in block.schema.fields().iter().zip(values) {
                // `source.ts_ms` and its relatives have no logical type.
                let logical = match (is_row, &*field.name) {
                    (false, "ts_ms") => Some(LogicalType::Timestamp(TimeUnit::Millis)),
                    (false, "ts_us") => Some(LogicalType::Timestamp(TimeUnit::Micros)),
                    (false, "ts_ns") => Some(LogicalType::Timestamp(TimeUnit::Nanos)),
                    _ => LogicalType::of(&field.schema),
                };
                let is_wanted =
                    rules.iter().any(|rule| rule.names(&block.name, &field.name)) == self.includes;
                if let Some(converted) =
                    logical.filter(|_| is_wanted).and_then(|logical| self.converted(logical, value))
                {
                    *value = converted;
                }
            }
        }
        Ok(Some(record))
    }
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::{Datum, Schema, SchemaKind};

    use super::super::fixtures::{build, try_build};
    use super::*;

    /// Converts an event of table `orders` in topic `t`, and returns its row.
    fn converted(config: &[(&str, &str)], zoned: &str) -> String {
        let row = Schema::of_fields([
            ("zoned", Schema::new(SchemaKind::String).named(LogicalType::ZonedTimestamp.name())),
            ("local", Schema::new(SchemaKind::Int64).named(LogicalType::Timestamp(TimeUnit::Millis).name())),
            ("time", Schema::new(SchemaKind::String).named(LogicalType::ZonedTime.name())),
        ]);
        let source = Schema::of_fields([("table", Schema::new(SchemaKind::String))]);
        let schema = Schema::of_fields([("after", row), ("source", source)]).named("t.Envelope");
        let row = Value::Struct(vec![zoned.into(), Value::Int64(7_200_001), "23:00:00Z".into()]);
        let event = Datum::new(schema.into(), Value::Struct(vec![row, Value::Struct(vec!["orders".into()])]));
        let event = build("io.debezium.transforms.TimezoneConverter", config)(event).unwrap();
        part(&event, "after").unwrap().to_string()
    }

    #[test]
    fn the_lists_choose_the_fields_to_convert() {
        let utc = "2024-01-01T00:00:00.5Z";
        let zoned = "2024-01-01T02:00:00.5+02:00";
        for (list, (zoned, local, time)) in [
            (("include.list", ""), (zoned, 1, "01:00:00+02:00")),
            (("include.list", "source:orders:zoned"), (zoned, 7_200_001, "23:00:00Z")),
            (("include.list", "topic:t:after.local,other"), (utc, 1, "23:00:00Z")),
            (("exclude.list", "orders:local"), (zoned, 7_200_001, "01:00:00+02:00")),
            (("exclude.list", "topic:t"), (utc, 7_200_001, "23:00:00Z")),
        ] {
            let expected = format!("Struct{{zoned={zoned},local={local},time={time}}}");
            assert_eq!(converted(&[("converted.timezone", "+02:00"), list], utc), expected, "{list:?}");
        }
    }

    #[test]
    fn a_named_zone_has_the_offset_of_each_date() {
        for (given, expected) in [
            ("2024-01-01T12:00:00Z", "2024-01-01T13:00:00+01:00"),
            ("2024-07-01T12:00:00Z", "2024-07-01T14:00:00+02:00"),
            ("infinity", "infinity"),
        ] {
            let row = converted(&[("converted.timezone", "Europe/Paris")], given);
            assert!(row.contains(&format!("zoned={expected},")), "{row}");
        }
        assert!(try_build("TimezoneConverter", &[("converted.timezone", "Mars/Olympus")]).is_err());
    }
}
