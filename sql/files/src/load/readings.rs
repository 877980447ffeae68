//! The types as which a value can be read, as a set of bits. Those of a column are the intersection over its values.
//!
//! No reading loses anything: `007` and `+4930123456` are no numbers, and `1/2/24` is no date.

use std::io::Write;

use tidemill_sql_core::exact::timestamp::{parse_date, parse_time};

use super::options::{DateOrder, DecimalMark};

pub(super) type Readings = u16;

pub(super) const BOOLEAN: Readings = 1;
pub(super) const BIGINT: Readings = 1 << 1;
pub(super) const NUMERIC: Readings = 1 << 2;
pub(super) const DOUBLE: Readings = 1 << 3;
/// `1,234.5`
pub(super) const GROUPED: Readings = 1 << 4;
/// `1.234,5`
pub(super) const DECIMAL_COMMA: Readings = 1 << 5;
pub(super) const DATE: Readings = 1 << 6;
pub(super) const TIMESTAMP: Readings = 1 << 7;
pub(super) const TIMESTAMPTZ: Readings = 1 << 8;
pub(super) const TIME: Readings = 1 << 9;
pub(super) const DAY_FIRST: Readings = 1 << 10;
pub(super) const MONTH_FIRST: Readings = 1 << 11;

pub(super) const NUMBERS: Readings = BIGINT | NUMERIC | DOUBLE | GROUPED | DECIMAL_COMMA;
pub(super) const DATES: Readings = DATE | TIMESTAMP | TIMESTAMPTZ;
/// A date that starts with its year has both orders.
pub(super) const ORDERS: Readings = DAY_FIRST | MONTH_FIRST;
pub(super) const TYPES: Readings = BOOLEAN | NUMBERS | DATES | TIME;

const GROUP_SPACES: [&str; 5] = ["\u{a0}", "\u{202f}", " ", "'", "\u{2019}"];
/// A larger exponent is that of a floating-point number.
const MAX_EXACT_EXPONENT: u32 = 38;
/// With a plus sign, a longer integer is a telephone number.
const MAX_SIGNED_DIGITS: usize = 6;

fn flag(is_set: bool, readings: Readings) -> Readings {
    if is_set { readings } else { 0 }
}

fn digit_count(text: &[u8]) -> usize {
    text.iter().take_while(|byte| byte.is_ascii_digit()).count()
}

fn is_digits(text: &[u8]) -> bool {
    !text.is_empty() && digit_count(text) == text.len()
}

fn is_among(text: &[u8], words: &[&str]) -> bool {
    words.iter().any(|word| text.eq_ignore_ascii_case(word.as_bytes()))
}

/// Returns the readings of a value without surrounding spaces.
pub(super) fn readings_of(text: &[u8]) -> Readings {
    match number(text) {
        0 if is_among(text, &["true", "false"]) => BOOLEAN,
        0 if let Some(digits) = without_group_spaces(text) => number(&digits) & (GROUPED | DECIMAL_COMMA),
        0 => time_readings(text),
        readings => readings,
    }
}

fn number(text: &[u8]) -> Readings {
    let unsigned = text.strip_prefix(b"-").or(text.strip_prefix(b"+")).unwrap_or(text);
    let (whole, rest) = unsigned.split_at(digit_count(unsigned));
    match (whole, rest) {
        ([b'0', _, ..], _) | ([], []) => 0,
        (_, []) if text[0] == b'+' && whole.len() > MAX_SIGNED_DIGITS => 0,
        (_, []) if whole.len() < 19 => NUMBERS,
        (_, []) => {
            flag(str::from_utf8(text).is_ok_and(|text| text.parse::<i64>().is_ok()), BIGINT)
                | NUMBERS & !BIGINT
        }
        ([], _) if is_among(rest, &["nan", "inf", "infinity"]) => DOUBLE,
        ([_, _, _, _, ..], _) => fraction(whole, rest),
        _ => {
            fraction(whole, rest)
                | flag(is_grouped(unsigned, b',', b'.'), GROUPED)
                | flag(is_grouped(unsigned, b'.', b','), DECIMAL_COMMA)
        }
    }
}

/// `rest` has the decimals and the exponent that follow the digits `whole`.
fn fraction(whole: &[u8], rest: &[u8]) -> Readings {
    let (readings, decimals) = match rest {
        [b'.', decimals @ ..] => (NUMERIC | DOUBLE | GROUPED, decimals),
        [b',', decimals @ ..] => (DECIMAL_COMMA, decimals),
        _ => (NUMBERS & !BIGINT, rest),
    };
    let count = digit_count(decimals);
    match &decimals[count..] {
        [] if count > 0 => readings,
        [b'e' | b'E', exponent @ ..] if count + whole.len() > 0 => {
            match str::from_utf8(exponent).ok().and_then(|exponent| exponent.parse::<i16>().ok()) {
                Some(exponent) if u32::from(exponent.unsigned_abs()) <= MAX_EXACT_EXPONENT => readings,
                Some(-324..=308) => readings & DOUBLE,
                _ => 0,
            }
        }
        _ => 0,
    }
}

/// Returns whether a number has `separator` between its thousands, and no other character than one `mark`.
fn is_grouped(text: &[u8], separator: u8, mark: u8) -> bool {
    let mut parts = text.splitn(2, |byte| *byte == mark);
    let whole = parts.next().unwrap_or_default();
    let mut groups = whole.split(|byte| *byte == separator);
    let first = groups.next().unwrap_or_default();
    (1..=3).contains(&first.len())
        && first.len() < whole.len()
        && first[0] != b'0'
        && is_digits(first)
        && groups.all(|group| group.len() == 3 && is_digits(group))
        && parts.all(is_digits)
}

/// Removes the no-break spaces or apostrophes between the thousands of a number. Plain spaces count only before decimals,
/// because a telephone number has them too.
fn without_group_spaces(text: &[u8]) -> Option<Vec<u8>> {
    let unsigned = text.strip_prefix(b"-").unwrap_or(text);
    let (first, rest) = unsigned.split_at(digit_count(unsigned));
    let separator = GROUP_SPACES.into_iter().find(|separator| rest.starts_with(separator.as_bytes()))?;
    let rest = str::from_utf8(rest).ok().filter(|_| (1..=3).contains(&first.len()))?;
    let (whole, decimals) = rest.split_at(rest.find(['.', ',']).unwrap_or(rest.len()));
    let is_grouped =
        whole.split(separator).skip(1).all(|group| group.len() == 3 && is_digits(group.as_bytes()));
    let is_number = is_grouped && (separator != " " || !decimals.is_empty());
    is_number.then(|| [&text[..text.len() - rest.len()], rest.replace(separator, "").as_bytes()].concat())
}

/// Appends a number in SQL's notation. Other text stays as it is.
pub(super) fn write_number(output: &mut Vec<u8>, text: &[u8], mark: DecimalMark) {
    let (reading, separator) = match mark {
        DecimalMark::Point => (GROUPED, b','),
        DecimalMark::Comma => (DECIMAL_COMMA, b'.'),
    };
    let digits = without_group_spaces(text);
    let text = digits.as_deref().unwrap_or(text);
    if number(text) & reading == 0 {
        return output.extend_from_slice(text);
    }
    output.extend(
        text.iter().filter(|byte| **byte != separator).map(|byte| if *byte == b',' { b'.' } else { *byte }),
    );
}

/// Three numbers with the same separator between them, and the text after them.
pub(super) struct NumericDate<'a> {
    numbers: [&'a [u8]; 3],
    rest: &'a [u8],
}

fn value_of(digits: &[u8]) -> u32 {
    digits.iter().fold(0, |sum, digit| sum * 10 + u32::from(digit - b'0'))
}

fn is_valid_date(year: &[u8], month: &[u8], day: &[u8]) -> bool {
    let year_number = value_of(year);
    let is_leap = year_number.is_multiple_of(4)
        && (!year_number.is_multiple_of(100) || year_number.is_multiple_of(400));
    let last_day = match value_of(month) {
        2 => 28 + u32::from(is_leap),
        4 | 6 | 9 | 11 => 30,
        1..=12 => 31,
        _ => 0,
    };
    year.len() == 4
        && year_number > 0
        && month.len() <= 2
        && day.len() <= 2
        && (1..=last_day).contains(&value_of(day))
}

impl<'a> NumericDate<'a> {
    pub(super) fn of(text: &'a [u8]) -> Option<Self> {
        let separator = *text.get(digit_count(text)).filter(|byte| b"-/.".contains(byte))?;
        let mut rest = text;
        let mut numbers = [text; 3];
        for (position, number) in numbers.iter_mut().enumerate() {
            rest = if position > 0 { rest.strip_prefix(&[separator])? } else { rest };
            *number = rest.split_off(..digit_count(rest)).filter(|digits| (1..=4).contains(&digits.len()))?;
        }
        Some(Self { numbers, rest })
    }

    pub(super) fn starts_with_year(&self) -> bool {
        self.numbers[0].len() == 4
    }

    /// Returns whether it is like `1/2/24`, whose century is unknown. With points, it may also be a version number.
    pub(super) fn has_short_year(&self) -> bool {
        self.numbers.iter().all(|number| number.len() <= 2) && self.numbers[2].len() == 2
    }

    /// Returns the orders in which it is a valid date.
    pub(super) fn orders(&self) -> Readings {
        let [first, second, third] = self.numbers;
        if self.starts_with_year() {
            return flag(is_valid_date(first, second, third), ORDERS);
        }
        flag(is_valid_date(third, second, first), DAY_FIRST)
            | flag(is_valid_date(third, first, second), MONTH_FIRST)
    }

    /// Returns whether the two orders give different valid dates.
    pub(super) fn is_ambiguous(&self) -> bool {
        !self.starts_with_year()
            && self.orders() == ORDERS
            && value_of(self.numbers[0]) != value_of(self.numbers[1])
    }

    /// Appends a date that ends with its year in the order of ISO 8601, and returns whether it is valid in `order`.
    pub(super) fn write(&self, output: &mut Vec<u8>, order: DateOrder) -> bool {
        let [first, second, year] = self.numbers;
        let [month, day] = if order == DateOrder::DayFirst { [second, first] } else { [first, second] };
        write!(output, "{:04}-{:02}-{:02}", value_of(year), value_of(month), value_of(day))
            .expect("a vector grows");
        output.extend_from_slice(self.rest);
        is_valid_date(year, month, day)
    }
}

fn time_readings(text: &[u8]) -> Readings {
    let Some(date) = NumericDate::of(text) else {
        return flag(clock(text) == TIMESTAMP, TIME) | flag(has_month_name(text), DATE | TIMESTAMP | ORDERS);
    };
    let types = match date.rest {
        [] => DATE | TIMESTAMP,
        [b'T' | b' ', time @ ..] => clock(time),
        _ => 0,
    };
    flag(types != 0 && date.orders() != 0, types | date.orders())
}

/// Recognizes `5 Mar 2024` and `March 5, 2024`.
fn has_month_name(text: &[u8]) -> bool {
    let lengths = text.split(|byte| !byte.is_ascii_digit()).map(<[u8]>::len).filter(|length| *length > 0);
    let is_plausible =
        text.len() <= "September 30, 2024".len() && lengths.clone().count() == 2 && lengths.max() == Some(4);
    is_plausible && str::from_utf8(text).is_ok_and(|text| parse_date(text).is_ok())
}

/// Reads a time of day. Returns `TIMESTAMPTZ` if an offset follows it, and `TIMESTAMP` if none does.
fn clock(text: &[u8]) -> Readings {
    let length = text.iter().take_while(|byte| byte.is_ascii_digit() || b":.".contains(byte)).count();
    let (time, zone) = text.split_at(length);
    let is_valid = match *time {
        [b'0' | b'1', b'0'..=b'9', b':', b'0'..=b'5', b'0'..=b'9', b':', b'0'..=b'5', b'0'..=b'9'] => true,
        [_, b':', _, _] | [_, _, b':', _, _] | [_, b':', _, _, b':', ..] | [_, _, b':', _, _, b':', ..] => {
            str::from_utf8(time).is_ok_and(|time| parse_time(time).is_ok())
        }
        _ => false,
    };
    let readings = match zone.trim_ascii_start() {
        [] => TIMESTAMP,
        zone if is_among(zone, &["z", "utc", "gmt"]) => TIMESTAMPTZ,
        zone if is_among(zone, &["am", "pm"]) => {
            flag(is_valid && value_of(&time[..digit_count(time)]) <= 12, TIMESTAMP)
        }
        [b'+' | b'-', b'0' | b'1', b'0'..=b'9']
        | [b'+' | b'-', b'0' | b'1', b'0'..=b'9', b'0'..=b'5', b'0'..=b'9'] => TIMESTAMPTZ,
        [b'+' | b'-', b'0' | b'1', b'0'..=b'9', b':', b'0'..=b'5', b'0'..=b'9'] => TIMESTAMPTZ,
        _ => 0,
    };
    flag(is_valid, readings)
}

/// Returns whether a time has more precision than microseconds.
pub(super) fn has_nanoseconds(text: &[u8]) -> bool {
    let decimals = text.iter().rposition(|byte| *byte == b'.').map_or(&[][..], |point| &text[point + 1..]);
    decimals[..digit_count(decimals)].iter().skip(6).any(|digit| *digit != b'0')
}
