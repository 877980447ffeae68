//! Timestamps on the command line: RFC 3339 or milliseconds since the Unix epoch.

use anyhow::Context;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;

/// Parses RFC 3339 (`2013-01-31T10:00:00.250Z`, with `Z` or an offset such as `+02:00`), a date (midnight
/// UTC), or epoch milliseconds.
pub(crate) fn parse(text: &str) -> anyhow::Result<i64> {
    if let Ok(ms) = text.parse() {
        return Ok(ms);
    }
    rfc3339(text).with_context(|| {
        format!("invalid timestamp {text:?}: expected epoch milliseconds, 2013-01-31 or 2013-01-31T10:00:00Z")
    })
}

/// Formats milliseconds since the Unix epoch as `2013-01-31T10:00:00.250Z`, omitting a zero fraction. Timestamps beyond
/// the year 9999 stay numbers.
pub(crate) fn format(ms: i64) -> String {
    match Timestamp::from_millisecond(ms) {
        Ok(timestamp) if ms % 1000 == 0 => timestamp.to_string(),
        Ok(timestamp) => format!("{timestamp:.3}"),
        Err(_) => ms.to_string(),
    }
}

fn rfc3339(text: &str) -> anyhow::Result<i64> {
    let (date, time) = text.split_once(['T', 't', ' ']).unwrap_or((text, "00:00:00Z"));
    let zone_start = time.find(['Z', 'z', '+', '-']).context("the time needs Z or an offset")?;
    let (time, zone) = time.split_at(zone_start);
    let local = DateTime::strptime("%Y-%m-%d %H:%M:%S%.f", format!("{date} {time}"))?;
    let epoch_in_zone: Timestamp = format!("1970-01-01T00:00:00{zone}").parse()?;
    let since_epoch = local.duration_since(Offset::UTC.to_datetime(Timestamp::UNIX_EPOCH));
    Ok(i64::try_from(since_epoch.as_nanos().div_euclid(1_000_000))? + epoch_in_zone.as_millisecond())
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS_A_DAY: i64 = 86_400_000;

    #[test]
    fn known_timestamps_round_trip() {
        for (text, ms) in [
            ("1970-01-01T00:00:00Z", 0),
            ("1969-12-31T23:59:59.999Z", -1),
            ("2000-02-29T12:00:00Z", 951_825_600_000),
            ("2013-01-01T10:00:00Z", 1_357_034_400_000),
            ("2100-03-01T00:00:00.007Z", 4_107_542_400_007),
        ] {
            assert_eq!(parse(text).unwrap(), ms, "{text}");
            assert_eq!(format(ms), text);
        }
    }

    #[test]
    fn every_day_of_500_years_round_trips() {
        for days in -200_000..0_i64 {
            let text = format(days * MS_A_DAY);
            assert_eq!(parse(&text).unwrap(), days * MS_A_DAY, "{text}");
        }
    }

    #[test]
    fn utc_offsets_dates_and_milliseconds_are_parsed() {
        assert_eq!(parse("1970-01-01T02:30:00+02:30").unwrap(), 0);
        assert_eq!(parse("1969-12-31T23:00:00-01:00").unwrap(), 0);
        assert_eq!(parse("1970-01-01 00:00:00.5Z").unwrap(), 500);
        assert_eq!(parse("1970-01-02").unwrap(), MS_A_DAY);
        assert_eq!(parse("-7").unwrap(), -7);
    }

    #[test]
    fn invalid_timestamps_are_rejected_and_quoted() {
        for text in
            ["yesterday", "2013-02-29T00:00:00Z", "2013-01", "2013-01-01T24:00:00Z", "2013-01-01T00:00:00"]
        {
            let error = parse(text).unwrap_err();
            assert!(error.to_string().contains(text), "{error}");
        }
    }
}
