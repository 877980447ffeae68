//! The logical types of Kafka Connect and Debezium: the one mapping between schema names and their meaning.

use crate::{DATE, DECIMAL, Moment, Schema, TIME, TIMESTAMP};

/// The unit of a numeric time, timestamp or duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum TimeUnit {
    /// Milliseconds.
    Millis,
    /// Microseconds.
    Micros,
    /// Nanoseconds.
    Nanos,
}

/// The logical type that a schema name denotes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum LogicalType {
    /// An unscaled integer as bytes, with the scale in the schema.
    Decimal,
    /// A struct of `scale` and `value`.
    VariableDecimal,
    /// Days since 1970.
    Date,
    /// A time of day, in units since midnight.
    Time(TimeUnit),
    /// A timestamp without a time zone, in units since the Unix epoch.
    Timestamp(TimeUnit),
    /// A duration, in the given unit.
    Duration(TimeUnit),
    /// A date in ISO 8601.
    IsoDate,
    /// A time without a zone in ISO 8601.
    IsoTime,
    /// A timestamp without a zone in ISO 8601.
    IsoTimestamp,
    /// A time with an offset in ISO 8601.
    ZonedTime,
    /// A timestamp with an offset in ISO 8601.
    ZonedTimestamp,
    /// A duration in ISO 8601.
    Interval,
    /// A JSON value as a string.
    Json,
    /// A UUID as a string.
    Uuid,
    /// An XML document as a string.
    Xml,
    /// A label of an enum.
    Enum,
    /// A Postgres `ltree` path.
    Ltree,
    /// A Postgres `tsvector`.
    Tsvector,
    /// A bit string, lowest byte first.
    Bits,
    /// A struct with `x` and `y`.
    Point,
    /// A struct of `dimensions` and a map `vector`.
    SparseVector,
}

/// The first name of a type is the one that Debezium writes by default.
const NAMES: [(&str, LogicalType); 29] = {
    use LogicalType as Type;
    use TimeUnit::{Micros, Millis, Nanos};
    [
        (DECIMAL, Type::Decimal),
        ("io.debezium.time.MicroTimestamp", Type::Timestamp(Micros)),
        ("io.debezium.time.ZonedTimestamp", Type::ZonedTimestamp),
        ("io.debezium.time.Date", Type::Date),
        ("io.debezium.time.Timestamp", Type::Timestamp(Millis)),
        ("io.debezium.time.NanoTimestamp", Type::Timestamp(Nanos)),
        ("io.debezium.time.Time", Type::Time(Millis)),
        ("io.debezium.time.MicroTime", Type::Time(Micros)),
        ("io.debezium.time.NanoTime", Type::Time(Nanos)),
        ("io.debezium.time.MicroDuration", Type::Duration(Micros)),
        ("io.debezium.time.NanoDuration", Type::Duration(Nanos)),
        ("io.debezium.time.IsoDate", Type::IsoDate),
        ("io.debezium.time.IsoTime", Type::IsoTime),
        ("io.debezium.time.IsoTimestamp", Type::IsoTimestamp),
        ("io.debezium.time.ZonedTime", Type::ZonedTime),
        ("io.debezium.time.Interval", Type::Interval),
        ("io.debezium.data.VariableScaleDecimal", Type::VariableDecimal),
        ("io.debezium.data.Json", Type::Json),
        ("io.debezium.data.Uuid", Type::Uuid),
        ("io.debezium.data.Xml", Type::Xml),
        ("io.debezium.data.Enum", Type::Enum),
        ("io.debezium.data.Ltree", Type::Ltree),
        ("io.debezium.data.Tsvector", Type::Tsvector),
        ("io.debezium.data.Bits", Type::Bits),
        ("io.debezium.data.geometry.Point", Type::Point),
        ("io.debezium.data.SparseDoubleVector", Type::SparseVector),
        (DATE, Type::Date),
        (TIME, Type::Time(Millis)),
        (TIMESTAMP, Type::Timestamp(Millis)),
    ]
};

impl TimeUnit {
    /// Returns `count` units in nanoseconds.
    #[must_use]
    pub fn nanos(self, count: i64) -> i128 {
        i128::from(count)
            * match self {
                Self::Millis => 1_000_000,
                Self::Micros => 1_000,
                Self::Nanos => 1,
            }
    }
}

impl LogicalType {
    /// Returns the logical type with this schema name, if there is one.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        NAMES.iter().find(|(known, _)| *known == name).map(|(_, logical)| *logical)
    }

    /// Returns the logical type of a schema, if it has one.
    #[must_use]
    pub fn of(schema: &Schema) -> Option<Self> {
        Self::named(schema.name.as_deref()?)
    }

    /// Returns Debezium's schema name; it is empty for a duration in milliseconds, which has none.
    #[must_use]
    pub fn name(self) -> &'static str {
        NAMES.iter().find(|(_, logical)| *logical == self).map_or("", |(name, _)| name)
    }

    /// Converts a `Date` or `Timestamp` value to a point in time; returns `None` for other types.
    #[must_use]
    pub fn moment(self, number: i64) -> Option<Moment> {
        match self {
            Self::Date => Some(Moment::of_days(number)),
            Self::Timestamp(unit) => Some(Moment::of_timestamp(number, unit)),
            _ => None,
        }
    }

    /// Formats a `Date`, `Time` or `Timestamp` value in ISO 8601, or as `infinity` or `-infinity`; returns
    /// `None` for other types.
    #[must_use]
    pub fn iso_text(self, number: i64) -> Option<String> {
        match self {
            Self::Time(unit) => Some(crate::calendar::time_text(unit.nanos(number))),
            _ => Some(self.moment(number)?.iso_text(self != Self::Date)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_become_the_dates_and_times_that_their_schemas_name() {
        for (name, number, expected) in [
            (DATE, 2_932_896, "9999-12-31"),
            ("io.debezium.time.Date", -719_163, "0000-12-31"),
            ("io.debezium.time.Date", 2_146_000_000, "infinity"),
            (TIME, 3_723_004, "01:02:03.004"),
            ("io.debezium.time.MicroTime", 86_400_000_000, "24:00:00"),
            (TIMESTAMP, -1, "1969-12-31T23:59:59.999Z"),
            ("io.debezium.time.MicroTimestamp", 1_700_000_000_000_001, "2023-11-14T22:13:20.000001Z"),
            ("io.debezium.time.MicroTimestamp", i64::MIN, "-infinity"),
        ] {
            assert_eq!(
                LogicalType::named(name).unwrap().iso_text(number).as_deref(),
                Some(expected),
                "{name}"
            );
        }
    }
}
