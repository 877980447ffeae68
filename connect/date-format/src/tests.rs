//! Tests that formatting and parsing agree with Java's `SimpleDateFormat` and `DateTimeFormatter`.

use crate::Dialect::{DateTimeFormatter, SimpleDateFormat};
use crate::{DateFormat, Dialect, Fields, TimeZone, zone};

/// 2017-01-03T15:10:01.864Z, a Tuesday.
const TIME_MS: i64 = 1_483_456_201_864;
const DAY_MS: i64 = 86_400_000;

fn parse(pattern: &str, dialect: Dialect, text: &str) -> Option<Fields> {
    DateFormat::new(pattern, dialect).unwrap().parse(text)
}

#[test]
fn times_are_written_as_in_java() {
    let cases = [
        ("yyyyMMdd", "20170103"),
        ("yy-M-d h:mm a", "17-1-3 3:10 PM"),
        ("EEE, dd MMM yyyy HH:mm:ss z", "Tue, 03 Jan 2017 15:10:01 UTC"),
        ("EEEE MMMM k K D", "Tuesday January 15 3 3"),
        ("yyyy-MM-dd'T'HH:mm:ss.SSSX", "2017-01-03T15:10:01.864Z"),
        ("h 'o''clock' ''", "3 o'clock '"),
    ];
    for (pattern, expected) in cases {
        for dialect in [SimpleDateFormat, DateTimeFormatter] {
            let format = DateFormat::new(pattern, dialect).unwrap();
            assert_eq!(format.format(TIME_MS, &TimeZone::UTC).unwrap(), expected, "{pattern} {dialect:?}");
        }
    }
}

#[test]
fn fractional_seconds_follow_the_pattern_width_and_dialect() {
    let written =
        |dialect| DateFormat::new("S SSSSSS", dialect).unwrap().format(TIME_MS, &TimeZone::UTC).unwrap();
    assert_eq!(written(SimpleDateFormat), "864 000864");
    assert_eq!(written(DateTimeFormatter), "8 864000");
}

#[test]
fn times_are_written_as_they_are_in_a_zone() {
    let cases = [
        ("Europe/London", 1_526_075_913_000, "2018-05-11 22:58 BST +0100 +01 +01:00 Europe/London"),
        ("America/St_Johns", TIME_MS, "2017-01-03 11:40 NST -0330 -0330 -03:30 America/St_Johns"),
    ];
    let format = DateFormat::new("yyyy-MM-dd HH:mm zzz Z X XXX VV", DateTimeFormatter).unwrap();
    for (name, milliseconds, expected) in cases {
        assert_eq!(format.format(milliseconds, &zone(name).unwrap()).unwrap(), expected);
    }
}

#[test]
fn times_are_read_as_in_java() {
    let cases = [
        ("yyyyMMddHHmmssSSS", "20170103151001864", TIME_MS),
        ("yyyy-MM-dd'T'HH:mm:ss.SSSX", "2017-01-03T17:10:01.864+02:00", TIME_MS),
        ("yyyy-MM-dd hh:mm:ss.SSS a Z", "2017-01-03 02:10:01.864 pm -0100", TIME_MS),
        ("dd MMMM yyyy", "03 January 2017", TIME_MS / DAY_MS * DAY_MS),
        ("dd-MMM-yy", "03-Jan-17", TIME_MS / DAY_MS * DAY_MS),
        ("D yyyy", "3 2017", TIME_MS / DAY_MS * DAY_MS),
        ("HH:mm", "01:02", 3_720_000),
        // In May, the zone is on daylight saving time.
        ("yyyy-MM-dd'T'HH:mm:ss zzz", "2018-05-11T21:58:33 PST", 1_526_101_113_000),
    ];
    for (pattern, text, expected) in cases {
        for dialect in [SimpleDateFormat, DateTimeFormatter] {
            let read = parse(pattern, dialect, text).and_then(|time| time.milliseconds(&TimeZone::UTC));
            assert_eq!(read, Some(expected), "{pattern} {dialect:?}");
        }
    }
}

#[test]
fn the_dialects_differ_in_what_they_accept() {
    let cases = [
        ("yyyy-MM-dd", "2017-1-3", true, false),
        ("yyyy", "2017 and more", true, false),
        ("yyyy-M-d", "2017-11-13", true, true),
        ("dd MMMM", "03 Jan", true, false),
        ("yyyyMMdd", "2017010", true, false),
        ("yyyy-MM-dd", "2017/01/03", false, false),
        ("yyyy", "year", false, false),
    ];
    for (pattern, text, simple, strict) in cases {
        assert_eq!(parse(pattern, SimpleDateFormat, text).is_some(), simple, "{pattern} {text}");
        assert_eq!(parse(pattern, DateTimeFormatter, text).is_some(), strict, "{pattern} {text}");
    }
    let century =
        |dialect| parse("yy", dialect, "70").unwrap().milliseconds(&TimeZone::UTC).unwrap() / DAY_MS;
    assert_eq!((century(SimpleDateFormat), century(DateTimeFormatter)), (0, 36_525));
}

#[test]
fn bracketed_pattern_sections_are_optional() {
    let milliseconds = |text| {
        parse("HH:mm[:ss[.SSS]]", DateTimeFormatter, text).and_then(|time: Fields| time.milliseconds_of_day())
    };
    assert_eq!(milliseconds("00:01"), Some(60_000));
    assert_eq!(milliseconds("00:01:02"), Some(62_000));
    assert_eq!(milliseconds("00:01:02.003"), Some(62_003));
    assert_eq!(milliseconds("00:01:02."), None);
}

#[test]
fn days_and_time_of_day_require_their_fields() {
    let read = |pattern, text| {
        let time = parse(pattern, DateTimeFormatter, text).unwrap();
        (time.days(), time.milliseconds_of_day())
    };
    assert_eq!(read("dd/MM/yyyy", "11/05/2019"), (Some(18_027), None));
    assert_eq!(read("yyyy D", "1969 365"), (Some(-1), None));
    assert_eq!(read("yyyy-MM", "2019-05"), (None, None));
    assert_eq!(read("hh a", "01 PM"), (None, Some(46_800_000)));
    assert_eq!(read("yyyy-MM-dd", "2017-13-01"), (None, None));
    assert_eq!(read("yyyy D", "2019 366"), (None, None));
}

#[test]
fn zones_have_the_names_of_java() {
    let offset = |name: &str| {
        DateFormat::new("XXX", DateTimeFormatter).unwrap().format(0, &zone(name).unwrap()).unwrap()
    };
    for (name, expected) in [
        ("UTC", "Z"),
        ("Z", "Z"),
        ("+2", "+02:00"),
        ("-0330", "-03:30"),
        ("GMT+05:30", "+05:30"),
        ("Asia/Tokyo", "+09:00"),
    ] {
        assert_eq!(offset(name), expected, "{name}");
    }
    for name in ["", "Mars/Phobos", "+02:00 ", "+99"] {
        assert_eq!(zone(name).unwrap_err().to_string(), format!("Unknown time-zone ID: {name}"));
    }
}

#[test]
fn an_invalid_pattern_reports_the_reason() {
    for (pattern, expected) in [
        ("YYYY-ww", "unsupported pattern letter w"),
        ("yyyy'T", "unclosed quote"),
        ("[yyyy", "unclosed bracket"),
        ("yyyy]", "unmatched closing bracket"),
    ] {
        let error = DateFormat::new(pattern, DateTimeFormatter).unwrap_err().to_string();
        assert_eq!(error, format!("invalid DateTimeFormatter pattern {pattern}: {expected}"));
    }
}

#[test]
fn the_week_based_year_changes_with_the_week_of_new_year() {
    let format = DateFormat::new("YYYY-MM-dd YY", Dialect::SimpleDateFormat).unwrap();
    // Saturday 28 and Sunday 29 December 2024.
    for (days, expected) in [(20_085, "2024-12-28 24"), (20_086, "2025-12-29 25")] {
        assert_eq!(format.format(days * 86_400_000, &TimeZone::UTC).unwrap(), expected);
    }
    assert_eq!(format.parse("2024-12-28 24").unwrap().days(), Some(20_085));
}

#[test]
fn a_pattern_is_rejected_before_it_can_overflow_the_stack_or_a_field_width() {
    let nested = |depth: usize| format!("{}dd{}", "[".repeat(depth), "]".repeat(depth));
    for pattern in ["d".repeat(70_000), nested(100_000)] {
        let error = DateFormat::new(&pattern, DateTimeFormatter).unwrap_err().to_string();
        assert!(error.contains("the limit is"), "{error}");
        assert!(error.len() < 300, "{error}");
    }
    let literal = "x".repeat(5_000);
    let long = DateFormat::new(&format!("'{literal}'dd"), DateTimeFormatter).unwrap();
    assert_eq!(long.format(TIME_MS, &TimeZone::UTC), Some(format!("{literal}03")));
    let deepest = DateFormat::new(&nested(499), DateTimeFormatter).unwrap();
    assert_eq!(deepest.format(TIME_MS, &TimeZone::UTC).unwrap(), "03");
    assert!(deepest.parse("03").is_some());
}
