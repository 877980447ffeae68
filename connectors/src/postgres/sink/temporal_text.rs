//! Encodes the dates, times and durations of Kafka Connect and Debezium in Postgres's text input format.

use tidemill_connect_api::{LogicalType, Moment};

use super::column_text::write_plain;

/// Encodes an integer of a temporal logical type. Returns false, writing nothing, for other types.
pub(super) fn write_number(text: &mut Vec<u8>, logical: LogicalType, number: i64) -> bool {
    match (logical, logical.moment(number)) {
        (_, Some(moment)) => write_moment(text, moment, logical != LogicalType::Date),
        (LogicalType::Time(_), _) => write_plain(text, logical.iso_text(number).unwrap_or_default()),
        (LogicalType::Duration(unit), _) => {
            write_plain(text, format_args!("{} microseconds", unit.nanos(number) / 1_000))
        }
        _ => return false,
    }
    true
}

/// Writes a date or timestamp in UTC. Postgres has no year 0 and no signed years: 1 BC precedes the year 1.
pub(super) fn write_moment(text: &mut Vec<u8>, moment: Moment, has_time: bool) {
    let time = match moment.calendar() {
        Ok(time) => time,
        Err(infinity) => return write_plain(text, infinity),
    };
    let (year, era) = if time.year > 0 { (time.year, "") } else { (1 - time.year, " BC") };
    write_plain(text, format_args!("{year:04}-{:02}-{:02}", time.month, time.day));
    if has_time {
        write_plain(text, format_args!(" {}Z", time.time_text()));
    }
    write_plain(text, era);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extreme_temporal_values_use_postgres_syntax() {
        for (name, number, expected) in [
            ("io.debezium.time.Date", 2_932_896, "9999-12-31"),
            ("io.debezium.time.Date", -719_163, "0001-12-31 BC"),
            ("io.debezium.time.MicroTime", 86_400_000_000, "24:00:00"),
            ("io.debezium.time.Timestamp", -1, "1969-12-31 23:59:59.999Z"),
            ("io.debezium.time.MicroTimestamp", i64::MAX, "infinity"),
            ("io.debezium.time.MicroDuration", -5, "-5 microseconds"),
        ] {
            let mut text = Vec::new();
            assert!(write_number(&mut text, LogicalType::named(name).unwrap(), number));
            assert_eq!(String::from_utf8(text).unwrap(), expected);
        }
    }
}
