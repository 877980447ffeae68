//! Parses intervals such as `1 year 2 mons 3 days 04:05:06.78` (`IntervalStyle` postgres) and formats them as
//! Debezium does.

use super::calendar::{MICROS_PER_DAY, MICROS_PER_SECOND, clock_micros};

/// An interval. Each part may be negative.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Interval {
    years: i64,
    months: i64,
    days: i64,
    micros: i64,
}

impl Interval {
    /// Parses the text format.
    pub(crate) fn read(text: &str) -> Option<Self> {
        let mut interval = Self::default();
        let mut words = text.split(' ').filter(|word| !word.is_empty());
        while let Some(word) = words.next() {
            if word.contains(':') {
                let time = word.trim_start_matches(['+', '-']);
                let micros = clock_micros(time)?;
                interval.micros = i64::try_from(if word.starts_with('-') { -micros } else { micros }).ok()?;
                continue;
            }
            let count = word.parse().ok()?;
            match words.next()?.trim_end_matches('s') {
                "year" => interval.years = count,
                "mon" => interval.months = count,
                "day" => interval.days = count,
                _ => return None,
            }
        }
        Some(interval)
    }

    /// Returns the approximate length in microseconds, with months of 365.25 / 12 days:
    /// `io.debezium.time.MicroDuration`.
    pub(super) fn approximate_micros(self) -> i64 {
        const MICROS_PER_MONTH: i128 = 2_629_800 * MICROS_PER_SECOND as i128;
        let months = i128::from(self.years) * 12 + i128::from(self.months);
        let days = i128::from(self.days) * i128::from(MICROS_PER_DAY);
        let micros = months * MICROS_PER_MONTH + days + i128::from(self.micros);
        i64::try_from(micros).unwrap_or(if micros < 0 { i64::MIN } else { i64::MAX })
    }

    /// Returns its parts by their names.
    pub(crate) fn parts(self) -> [(&'static str, i64); 7] {
        let Self { years, months, days, micros } = self;
        let seconds = micros / MICROS_PER_SECOND;
        let nanos = micros % MICROS_PER_SECOND * 1000;
        [
            ("years", years),
            ("months", months),
            ("days", days),
            ("hours", seconds / 3600),
            ("minutes", seconds / 60 % 60),
            ("seconds", seconds % 60),
            ("nanos", nanos),
        ]
    }

    /// Formats the interval in ISO 8601 with all parts, as in `io.debezium.time.Interval`.
    pub(super) fn iso_text(self) -> String {
        let Self { years, months, days, micros } = self;
        let seconds = micros / MICROS_PER_SECOND;
        let hours = seconds / 3600;
        let minutes = seconds / 60 % 60;
        let seconds = seconds % 60;
        let fraction = format!("{:06}", (micros % MICROS_PER_SECOND).abs());
        let fraction = fraction.trim_end_matches('0');
        let sign = if micros < 0 && seconds == 0 && !fraction.is_empty() { "-" } else { "" };
        let point = if fraction.is_empty() { "" } else { "." };
        format!("P{years}Y{months}M{days}DT{hours}H{minutes}M{sign}{seconds}{point}{fraction}S")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interval_microseconds_and_iso_strings_match_debezium() {
        let both = |text| {
            let interval = Interval::read(text).unwrap();
            (interval.approximate_micros(), interval.iso_text())
        };
        assert_eq!(
            both("1 year 2 mons 3 days 04:05:06.78"),
            (37_091_106_780_000, "P1Y2M3DT4H5M6.78S".to_owned())
        );
        assert_eq!(both("-1 days +02:00:00"), (-79_200_000_000, "P0Y0M-1DT2H0M0S".to_owned()));
        assert_eq!(both("-00:00:00.5"), (-500_000, "P0Y0M0DT0H0M-0.5S".to_owned()));
        assert_eq!(both("00:00:00"), (0, "P0Y0M0DT0H0M0S".to_owned()));
        assert_eq!(Interval::read("1 fortnight"), None);
    }

    #[test]
    fn the_time_part_has_the_range_of_postgres() {
        let micros = |text| Interval::read(text).map(|interval| interval.micros);
        assert_eq!(micros("2562047788:00:54.775807"), Some(i64::MAX));
        assert_eq!(micros("-2562047788:00:54.775808"), Some(i64::MIN));
        assert_eq!(micros("2562047788:00:54.775808"), None);
    }
}
