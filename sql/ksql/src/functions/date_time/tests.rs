//! Tests of the date and time functions. Expected dates and times are written as numbers.

use crate::functions::testing::{check, evaluate};

#[test]
fn dates_and_times_are_formatted_with_patterns() {
    check(&[
        ("DATETOSTRING(18993, 'dd-MMM-yyyy')", "'01-Jan-2022'"),
        ("DATETOSTRING(-1, 'dd-MM-yyyy''Sophia''')", "'31-12-1969Sophia'"),
        ("DATETOSTRING(1, NULL)", "NULL"),
        ("FORMAT_DATE(FROM_DAYS(17662), 'yyyy-MM-dd')", "'2018-05-11'"),
        ("FORMAT_DATE(FROM_DAYS(0), 'HH')", "error: '1970-01-01' does not match the pattern 'HH'"),
        ("FORMAT_TIME(PARSE_TIME('13:05', 'HH:mm'), 'h:mm a')", "'1:05 PM'"),
        (
            "FORMAT_TIME(PARSE_TIME('13:05', 'HH:mm'), 'yyyy')",
            "error: '13:05' does not match the pattern 'yyyy'",
        ),
        ("FORMAT_TIMESTAMP(FROM_UNIXTIME(1526075913000L), 'yyyy-MM-dd HH:mm:ss')", "'2018-05-11 21:58:33'"),
        ("FORMAT_TIMESTAMP(FROM_UNIXTIME(1526075913000L), 'HH:mm zzz', 'Europe/London')", "'22:58 BST'"),
        ("TIMESTAMPTOSTRING(1580223282000L, 'yyyy-MM-dd HH:mm:ss Z', 'UTC')", "'2020-01-28 14:54:42 +0000'"),
        ("TIMESTAMPTOSTRING(0L, 'HH', 'Mars')", "error: Invalid time zone: Unknown time-zone ID: Mars"),
        (
            "TIMESTAMPTOSTRING(0L, 'i')",
            "error: invalid DateTimeFormatter pattern i: unsupported pattern letter i",
        ),
    ]);
}

#[test]
fn dates_and_times_are_parsed_with_patterns() {
    check(&[
        ("PARSE_DATE('2003-12-24', 'yyyy-MM-dd')", "12410"),
        ("PARSE_DATE('2004', 'yyyy-MM-dd')", "error: '2004' does not match the pattern 'yyyy-MM-dd'"),
        (
            "PARSE_DATE('2003-12-24 01', 'yyyy-MM-dd HH')",
            "error: '2003-12-24 01' does not match the pattern 'yyyy-MM-dd HH'",
        ),
        ("PARSE_DATE(NULL, 'yyyy')", "NULL"),
        ("PARSE_TIME('00:01:05Lit', 'HH:mm:ss''Lit''')", "65000"),
        ("PARSE_TIME('01:00:00 Pm', 'hh:mm:ss a')", "46800000"),
        ("PARSE_TIME('2020', 'yyyy')", "error: '2020' does not match the pattern 'yyyy'"),
        ("PARSE_TIMESTAMP('2018-05-11T21:58:33 PST', 'yyyy-MM-dd''T''HH:mm:ss zzz')", "1526101113000L"),
        ("PARSE_TIMESTAMP('1970-01-01 01', 'yyyy-MM-dd HH', '+0200')", "-3600000L"),
        ("STRINGTODATE('11/05/2019', 'dd/MM/yyyy')", "18027"),
        ("STRINGTODATE('foo', 'yyyyMMdd')", "error: 'foo' does not match the pattern 'yyyyMMdd'"),
        ("STRINGTOTIMESTAMP('2020-05-11T21:58:33z', 'yyyy-MM-dd''T''HH:mm:ssX')", "1589234313000L"),
        ("STRINGTOTIMESTAMP('10-04-19 12:00:17Z', 'yy-MM-dd HH:mm:ssX', 'Asia/Tokyo')", "1271678417000L"),
    ]);
}

#[test]
fn intervals_are_added_to_dates_and_times() {
    check(&[
        ("DATEADD(DAYS, 3, FROM_DAYS(5))", "8"),
        ("DATEADD(HOURS, 25, FROM_DAYS(5))", "6"),
        ("DATESUB(DAYS, -5, FROM_DAYS(-5))", "0"),
        ("TIMEADD(HOURS, 2, PARSE_TIME('23:00', 'HH:mm'))", "3600000"),
        ("TIMESUB(MILLISECONDS, 1, PARSE_TIME('00:00', 'HH:mm'))", "86399999"),
        ("TIMESTAMPADD(SECONDS, 5, FROM_UNIXTIME(1L))", "5001L"),
        ("TIMESTAMPSUB(MINUTES, 1, FROM_UNIXTIME(1L))", "-59999L"),
        ("TIMESTAMPSUB(MINUTES, NULL, FROM_UNIXTIME(1L))", "NULL"),
        (
            "DATEADD(FROM_DAYS(1), 5, FROM_DAYS(1))",
            "error: Function 'dateadd' does not accept parameters (DATE, INTEGER, DATE).",
        ),
    ]);
}

#[test]
fn dates_and_timestamps_convert_to_and_from_numbers() {
    check(&[
        ("CONVERT_TZ(FROM_UNIXTIME(100L), '+0200', '+0500')", "10800100L"),
        ("CONVERT_TZ(FROM_UNIXTIME(1526075913000L), 'UTC', 'Europe/London')", "1526079513000L"),
        ("CONVERT_TZ(NULL, 'UTC', 'UTC')", "NULL"),
        ("FROM_DAYS(-10)", "-10"),
        ("FROM_UNIXTIME(5L)", "5L"),
        ("UNIX_DATE(FROM_DAYS(7))", "7"),
        ("UNIX_TIMESTAMP(FROM_UNIXTIME(7L))", "7L"),
    ]);
    let number = |call| evaluate(call).trim_end_matches('L').parse::<i64>().unwrap();
    assert_eq!(number("UNIX_TIMESTAMP()") / 86_400_000, number("UNIX_DATE()"));
    assert!(number("UNIX_DATE()") > 20_000);
}
