//! Represents dates and times as structs of their components (`time.precision.mode=structured`). Missing
//! components are null.

use tidemill_connect_api::{Field, Schema, SchemaKind, Value};

use super::calendar::{MICROS_PER_SECOND, ParsedTime};
use super::interval::Interval;

/// The types that become structs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StructuredType {
    Date,
    Time,
    Timestamp,
    ZonedTime,
    ZonedTimestamp,
    Duration,
}

const DATE: [(&str, SchemaKind); 3] =
    [("year", SchemaKind::Int32), ("month", SchemaKind::Int8), ("day", SchemaKind::Int8)];
const CLOCK: [(&str, SchemaKind); 4] = [
    ("hour", SchemaKind::Int8),
    ("minute", SchemaKind::Int8),
    ("second", SchemaKind::Int8),
    ("nanos", SchemaKind::Int32),
];
const ZONE: [(&str, SchemaKind); 2] = [("offsetSeconds", SchemaKind::Int32), ("zoneId", SchemaKind::String)];
const SPECIAL: [(&str, SchemaKind); 1] = [("specialValue", SchemaKind::String)];
const PRECISION: [(&str, SchemaKind); 1] = [("precision", SchemaKind::Int32)];
const DURATION: [(&str, SchemaKind); 7] = [
    ("years", SchemaKind::Int32),
    ("months", SchemaKind::Int32),
    ("days", SchemaKind::Int32),
    ("hours", SchemaKind::Int32),
    ("minutes", SchemaKind::Int32),
    ("seconds", SchemaKind::Int64),
    ("nanos", SchemaKind::Int32),
];

impl StructuredType {
    /// Finds a type by its name in Postgres.
    pub(super) fn of_type(name: &str) -> Option<Self> {
        Some(match name {
            "date" => Self::Date,
            "time" => Self::Time,
            "timestamp" => Self::Timestamp,
            "timetz" => Self::ZonedTime,
            "timestamptz" => Self::ZonedTimestamp,
            "interval" => Self::Duration,
            _ => return None,
        })
    }

    fn parts(self) -> (&'static str, Vec<(&'static str, SchemaKind)>) {
        match self {
            Self::Date => ("Date", [&DATE[..], &SPECIAL].concat()),
            Self::Time => ("Time", [&CLOCK[..], &PRECISION].concat()),
            Self::Timestamp => ("Timestamp", [&DATE[..], &CLOCK, &SPECIAL, &PRECISION].concat()),
            Self::ZonedTime => ("ZonedTime", [&CLOCK[..], &ZONE[..1], &PRECISION].concat()),
            Self::ZonedTimestamp => {
                ("ZonedTimestamp", [&DATE[..], &CLOCK, &ZONE, &SPECIAL, &PRECISION].concat())
            }
            Self::Duration => ("Duration", [&DURATION[..], &PRECISION].concat()),
        }
    }

    /// Returns the schema of its values.
    pub(crate) fn schema(self) -> Schema {
        let (name, parts) = self.parts();
        let field = |(name, kind): (&str, SchemaKind)| Field::new(name, Schema::new(kind).optional());
        let fields = parts.into_iter().map(field).collect();
        let name = format!("io.debezium.time.Structured{name}");
        Schema::new(SchemaKind::Struct(fields)).named(&name).versioned(1)
    }

    /// Parses a value of a column with `digits` of fractional second precision.
    pub(crate) fn read(self, text: &str, digits: u32) -> Option<Value> {
        let special = match text {
            "infinity" => Some("POSITIVE_INFINITY"),
            "-infinity" => Some("NEGATIVE_INFINITY"),
            _ => None,
        };
        let known: Vec<(&str, i64)> = match self {
            _ if special.is_some() => Vec::new(),
            Self::Date => date(ParsedTime::date(text)?.days).into(),
            Self::Time => clock(ParsedTime::time(text)?.micros).into(),
            Self::ZonedTime => {
                let time = ParsedTime::time(text)?;
                [&clock(time.micros)[..], &[("offsetSeconds", time.offset_seconds)]].concat()
            }
            Self::Timestamp | Self::ZonedTimestamp => {
                let micros = ParsedTime::moment(text)?.epoch_micros()?;
                let days = micros.div_euclid(DAY);
                let micros = micros.rem_euclid(DAY);
                [&date(days)[..], &clock(micros), &[("offsetSeconds", 0)]].concat()
            }
            Self::Duration => Interval::read(text)?.parts().into(),
        };
        let value = |(name, kind): (&str, SchemaKind)| match name {
            "precision" => Some(Value::Int32(digits.cast_signed())),
            "specialValue" => Some(special.map_or(Value::Null, Value::from)),
            // The zero value that replaces a null has no zone.
            "zoneId" if text.contains('+') => Some(Value::from("Z")),
            _ => match known.iter().find(|(known, _)| *known == name) {
                Some((_, number)) => integer(&kind, *number),
                None => Some(Value::Null),
            },
        };
        Some(Value::Struct(self.parts().1.into_iter().map(value).collect::<Option<_>>()?))
    }

    /// Returns the text of the type's zero value.
    pub(crate) fn zero(self) -> &'static str {
        match self {
            Self::Date => "1970-01-01",
            Self::Time | Self::Duration => "00:00:00",
            Self::ZonedTime => "00:00:00+00",
            Self::Timestamp | Self::ZonedTimestamp => "1970-01-01 00:00:00",
        }
    }
}

const DAY: i64 = 86_400 * MICROS_PER_SECOND;

fn date(days: i64) -> [(&'static str, i64); 3] {
    let (year, month, day) = tidemill_connect_api::date_of_days(days);
    [("year", year), ("month", month.into()), ("day", day.into())]
}

fn clock(micros: i64) -> [(&'static str, i64); 4] {
    let seconds = micros / MICROS_PER_SECOND;
    let nanos = micros % MICROS_PER_SECOND * 1000;
    [("hour", seconds / 3600), ("minute", seconds / 60 % 60), ("second", seconds % 60), ("nanos", nanos)]
}

fn integer(kind: &SchemaKind, number: i64) -> Option<Value> {
    Some(match kind {
        SchemaKind::Int8 => Value::Int8(number.try_into().ok()?),
        SchemaKind::Int64 => Value::Int64(number),
        _ => Value::Int32(number.try_into().ok()?),
    })
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::Datum;

    use super::*;

    #[test]
    fn temporal_values_are_parsed_into_struct_fields() {
        let text = |kind: StructuredType, text| {
            Datum::new(kind.schema().into(), kind.read(text, 6).unwrap()).to_string()
        };
        assert_eq!(text(StructuredType::Date, "2016-11-04"), "Struct{year=2016,month=11,day=4}");
        assert_eq!(text(StructuredType::Date, "-infinity"), "Struct{specialValue=NEGATIVE_INFINITY}");
        assert_eq!(
            text(StructuredType::ZonedTime, "24:00:00.5+02"),
            "Struct{hour=24,minute=0,second=0,nanos=500000000,offsetSeconds=7200,precision=6}"
        );
        assert_eq!(
            text(StructuredType::ZonedTimestamp, "2016-11-04 13:51:30+02"),
            "Struct{year=2016,month=11,day=4,hour=11,minute=51,second=30,nanos=0,offsetSeconds=0,zoneId=Z,precision=6}"
        );
        let zero = text(StructuredType::ZonedTimestamp, StructuredType::ZonedTimestamp.zero());
        assert!(!zero.contains("zoneId"), "{zero}");
        assert_eq!(
            text(StructuredType::Duration, "1 year 2 mons 3 days 04:05:06.78"),
            "Struct{years=1,months=2,days=3,hours=4,minutes=5,seconds=6,nanos=780000000,precision=6}"
        );
    }
}
