//! Derives ranges of serialized keys and of window start times from a `WHERE` clause, to avoid a full table
//! scan.
//!
//! ```text
//! ID >= 10 AND ID < 20           0000000a .. 0000001401
//! ID > -3                        .. 80, fffffffd ..           negative numbers sort last
//! NAME < 'B' OR NAME LIKE 'ab%'  .. 4201, 6162 .. 6162ff
//! ```
//!
//! The ranges may include rows that do not match, so the condition is still evaluated for each row. A key may
//! be followed by its window, whose first byte is 0.

use tidemill_sql_core::formats::ByteOrder;
use tidemill_sql_core::schema::{Column, SqlType, WINDOW_END, WINDOW_START};
use tidemill_sql_core::value::Value;
use tidemill_streams::serde::{Presence, Serde};

use super::key::{Key, KeySerde};
use crate::ast::{ComparisonOperator, Expression, ExpressionKind, LogicalOperator};
use crate::expressions::{Scope, compile};

/// With more ranges, the whole store is scanned instead.
const MAX_RANGES: usize = 1_000;
/// The first byte of the smallest negative number.
const NEGATIVE: u8 = 0x80;

/// Serialized keys with `min <= key < end`. Without `end`, the range has no upper bound.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct KeyRange {
    pub(super) min: Vec<u8>,
    pub(super) end: Option<Vec<u8>>,
}

impl KeyRange {
    pub(super) const ALL: Self = Self { min: Vec::new(), end: None };

    fn from(min: &[u8]) -> Self {
        Self { min: min.to_vec(), end: None }
    }

    fn up_to(end: &[u8]) -> Self {
        Self { min: Vec::new(), end: Some(end.to_vec()) }
    }
}

/// Intersects two lists of ranges.
fn intersect(left: &[KeyRange], right: &[KeyRange]) -> Vec<KeyRange> {
    let mut found = Vec::new();
    for one in left {
        for other in right {
            let end = match (&one.end, &other.end) {
                (Some(one), Some(other)) => Some(one.min(other)),
                (one, other) => one.as_ref().or(other.as_ref()),
            };
            let min = std::cmp::max(&one.min, &other.min);
            if end.is_none_or(|end| min < end) {
                found.push(KeyRange { min: min.clone(), end: end.cloned() });
            }
        }
    }
    found
}

/// Sorts ranges and merges overlapping ones.
fn merge_overlapping(mut ranges: Vec<KeyRange>) -> Vec<KeyRange> {
    ranges.sort_unstable_by(|one, other| one.min.cmp(&other.min));
    let mut found: Vec<KeyRange> = Vec::with_capacity(ranges.len());
    for range in ranges {
        match found.last_mut() {
            Some(last) if last.end.as_ref().is_none_or(|end| range.min <= *end) => {
                last.end = last.end.take().zip(range.end).map(|(one, other)| one.max(other));
            }
            _ => found.push(range),
        }
    }
    found
}

/// The direction of an inclusive bound on a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BoundDirection {
    Above,
    Below,
}

fn column_name(side: &Expression) -> Option<&str> {
    match &side.kind {
        ExpressionKind::Column { name, .. } => Some(name),
        _ => None,
    }
}

/// Returns the column that a comparison constrains, and its bounds.
fn sides(part: &Expression) -> Option<(&str, Vec<(BoundDirection, &Expression)>)> {
    match &part.kind {
        ExpressionKind::Between { operand, lower, upper } => Some((
            column_name(operand)?,
            vec![(BoundDirection::Above, &**lower), (BoundDirection::Below, &**upper)],
        )),
        ExpressionKind::Comparison { operator, left, right } => {
            let (name, value, greater, less) = match column_name(left) {
                Some(name) => (name, &**right, BoundDirection::Above, BoundDirection::Below),
                None => (column_name(right)?, &**left, BoundDirection::Below, BoundDirection::Above),
            };
            let sides = match operator {
                ComparisonOperator::Equal => vec![(greater, value), (less, value)],
                ComparisonOperator::Greater | ComparisonOperator::GreaterOrEqual => vec![(greater, value)],
                ComparisonOperator::Less | ComparisonOperator::LessOrEqual => vec![(less, value)],
                _ => return None,
            };
            Some((name, sides))
        }
        _ => None,
    }
}

/// Evaluates a constant that is exactly representable in this type. Returns `None` for others, whose position
/// in the key order is unknown.
fn constant(expression: &Expression, kind: &SqlType) -> Option<Value> {
    let value = compile(expression, &Scope::new(&[])).ok()?.evaluate(&[]).ok()?;
    match (kind, &value) {
        (SqlType::Integer, _) => i32::try_from(value.as_bigint()?).ok().map(Value::Integer),
        (SqlType::Bigint, _) => value.as_bigint().map(Value::Bigint),
        (SqlType::Bytes, Value::Bytes(_)) => Some(value),
        (_, Value::String(_)) if kind.is_text() => Some(value),
        _ => None,
    }
}

/// A single-column key whose serialized form is ordered.
pub(super) struct OrderedKey<'a> {
    column: &'a Column,
    serde: &'a KeySerde,
    order: ByteOrder,
}

impl<'a> OrderedKey<'a> {
    /// Returns `None` if the key has several columns or its format is unordered.
    pub(super) fn new(columns: &'a [Column], serde: &'a KeySerde) -> Option<Self> {
        let [column] = columns else { return None };
        Some(Self { column, serde, order: serde.byte_order()? })
    }

    /// Returns sorted, disjoint ranges that cover all keys that can match `condition`.
    pub(super) fn ranges(&self, condition: &Expression) -> Vec<KeyRange> {
        let is_key = |side: &Expression| column_name(side) == Some(&*self.column.name);
        let ranges = match &condition.kind {
            ExpressionKind::Logical { operator, left, right } => {
                let left = self.ranges(left);
                let right = self.ranges(right);
                match operator {
                    LogicalOperator::And => intersect(&left, &right),
                    LogicalOperator::Or => merge_overlapping([left, right].concat()),
                }
            }
            ExpressionKind::In { operand, list } if is_key(operand) => {
                let equal =
                    |value| self.between(&[(BoundDirection::Above, value), (BoundDirection::Below, value)]);
                merge_overlapping(list.iter().flat_map(equal).collect())
            }
            ExpressionKind::Like { operand, pattern, escape } if is_key(operand) => {
                vec![self.prefix_range(pattern, *escape).unwrap_or(KeyRange::ALL)]
            }
            _ => match sides(condition) {
                Some((name, sides)) if *name == *self.column.name => self.between(&sides),
                _ => vec![KeyRange::ALL],
            },
        };
        if ranges.len() > MAX_RANGES { vec![KeyRange::ALL] } else { ranges }
    }

    /// Returns the ranges that satisfy all of these bounds.
    fn between(&self, sides: &[(BoundDirection, &Expression)]) -> Vec<KeyRange> {
        let known = sides.iter().filter_map(|(side, value)| self.bound_ranges(*side, value));
        known.fold(vec![KeyRange::ALL], |all, one| intersect(&all, &one))
    }

    /// Returns the ranges that satisfy one bound, or `None` if the value is not a usable constant.
    fn bound_ranges(&self, side: BoundDirection, value: &Expression) -> Option<Vec<KeyRange>> {
        let mut bytes = Vec::new();
        let key = Key::new([constant(value, &self.column.kind)?]);
        if self.serde.serialize(&key, &mut bytes).ok()? == Presence::Null {
            return None;
        }
        let is_negative = bytes.first().is_some_and(|first| *first >= NEGATIVE);
        let range = match side {
            BoundDirection::Above => KeyRange::from(&bytes),
            BoundDirection::Below => {
                if self.order == ByteOrder::OfValues {
                    // A key that is a prefix ending before a 0 byte may sort after the bound once its window
                    // is appended.
                    bytes.truncate(bytes.iter().position(|byte| *byte == 0).unwrap_or(bytes.len()));
                }
                bytes.push(1);
                KeyRange::up_to(&bytes)
            }
        };
        if self.order == ByteOrder::OfValues {
            return Some(vec![range]);
        }
        let others = KeyRange::up_to(&[NEGATIVE]);
        let negatives = KeyRange::from(&[NEGATIVE]);
        Some(match (side, is_negative) {
            (BoundDirection::Above, true) => vec![others, range],
            (BoundDirection::Above, false) => intersect(&[range], &[others]),
            (BoundDirection::Below, true) => intersect(&[range], &[negatives]),
            (BoundDirection::Below, false) => vec![range, negatives],
        })
    }

    /// Returns the range of strings that start with the literal prefix of a `LIKE` pattern.
    fn prefix_range(&self, pattern: &Expression, escape: Option<char>) -> Option<KeyRange> {
        let Value::String(pattern) = constant(pattern, &self.column.kind)? else { return None };
        let is_special = |character: char| matches!(character, '%' | '_') || Some(character) == escape;
        let min = pattern.split(is_special).next()?.as_bytes();
        // The byte 0xff never occurs in UTF-8.
        Some(KeyRange { min: min.to_vec(), end: Some([min, &[u8::MAX]].concat()) })
    }
}

/// Returns inclusive bounds, in milliseconds, on the start of the windows that can match `condition`.
/// `size_ms` is the window size.
pub(super) fn window_starts(condition: &Expression, size_ms: i64) -> (i64, i64) {
    if let ExpressionKind::Logical { operator, left, right } = &condition.kind {
        let left = window_starts(left, size_ms);
        let right = window_starts(right, size_ms);
        return match operator {
            LogicalOperator::And => (left.0.max(right.0), left.1.min(right.1)),
            LogicalOperator::Or => (left.0.min(right.0), left.1.max(right.1)),
        };
    }
    let mut starts = (0, i64::MAX);
    let (name, sides) = sides(condition).unwrap_or_default();
    let offset_ms = match name {
        WINDOW_START => 0,
        WINDOW_END => size_ms,
        _ => return starts,
    };
    for (side, value) in sides {
        if let Some(Value::Bigint(time)) = constant(value, &SqlType::Bigint) {
            let start = time.saturating_sub(offset_ms);
            match side {
                BoundDirection::Above => starts.0 = start,
                BoundDirection::Below => starts.1 = start,
            }
        }
    }
    starts
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use tidemill_sql_core::formats::FormatInfo;
    use tidemill_sql_core::schema::Schema;
    use tidemill_streams::Window;

    use super::*;
    use crate::ast::Statement;
    use crate::catalog::{KeyFormat, WindowInfo, WindowType};
    use crate::parser::parse;

    const NUMBERS: [i32; 9] = [i32::MIN, -256, -2, -1, 0, 1, 127, 256, i32::MAX];
    const TEXTS: [&str; 11] = ["", " ", "A", "a", "a%", "a\0", "a\0b", "a\"", "ab", "é", "\u{10ffff}"];

    fn condition(text: &str) -> Expression {
        let text = format!("SELECT * FROM T WHERE {text};");
        let statement = parse(&text, &|_| None).unwrap().remove(0).statement;
        let Statement::Query(query) = statement else { panic!("{text} is not a query") };
        query.filter.unwrap()
    }

    fn serde(column: &Column, format: &str, window: Option<WindowInfo>) -> KeySerde {
        let format = KeyFormat { info: FormatInfo::new(format), wrapping: None, window };
        KeySerde::new(&Schema { columns: vec![column.clone()] }, &format).unwrap()
    }

    /// Returns a sample value of a type, and its SQL literal.
    fn sample(kind: &SqlType, index: usize) -> (Value, String) {
        let number = NUMBERS[index % NUMBERS.len()];
        let text = TEXTS[index % TEXTS.len()];
        match kind {
            SqlType::Integer => (Value::Integer(number), number.to_string()),
            SqlType::Bigint => (Value::Bigint(number.into()), number.to_string()),
            SqlType::Double => (Value::Double(number.into()), number.to_string()),
            SqlType::Bytes => {
                (Value::Bytes(number.to_be_bytes().into()), format!("TO_BYTES('{number:08x}', 'hex')"))
            }
            _ => (Value::text(text), format!("'{text}'")),
        }
    }

    /// The form of a comparison, two sample indexes, and whether it is joined to the preceding ones with
    /// `AND` or `OR`.
    type Part = (usize, usize, usize, bool);

    fn text(kind: &SqlType, parts: &[Part]) -> String {
        let mut text = String::new();
        for (form, one, other, is_and) in parts {
            let (_, one) = sample(kind, *one);
            let (_, other) = sample(kind, *other);
            let part = match form {
                0 => format!("ID > {one}"),
                1 => format!("{one} >= ID"),
                2 => format!("ID < {one}"),
                3 => format!("ID = {one}"),
                4 => format!("NOT (ID <= {one})"),
                5 => format!("ID BETWEEN {one} AND {other}"),
                6 => format!("ID IN ({one}, {other})"),
                _ => format!("ID LIKE {one}"),
            };
            text = match (text.is_empty(), is_and) {
                (true, _) => format!("({part})"),
                (false, true) => format!("({text} AND ({part}))"),
                (false, false) => format!("({text} OR ({part}))"),
            };
        }
        text
    }

    fn expect_each_key_once(format: &str, kind: &SqlType, parts: &[Part]) {
        let columns = [Column::key("ID", kind.clone())];
        let text = text(kind, parts);
        let condition = condition(&text);
        let compiled = compile(&condition, &Scope::new(&columns)).unwrap();
        for start_ms in [None, Some(0), Some(1_767_225_600_000)] {
            let window = start_ms.map(|_| WindowInfo { kind: WindowType::Tumbling, size: None });
            let serde = serde(&columns[0], format, window);
            let ordered = OrderedKey::new(&columns, &serde);
            let ranges = ordered.map_or_else(|| vec![KeyRange::ALL], |key| key.ranges(&condition));
            for index in 0..TEXTS.len() {
                let (value, _) = sample(kind, index);
                let holds = compiled.evaluate(std::slice::from_ref(&value)).unwrap() == Value::Boolean(true);
                let window = start_ms.map(|start_ms| Window { start_ms, end_ms: start_ms });
                let mut bytes = Vec::new();
                serde.serialize(&Key { window, ..Key::new([value.clone()]) }, &mut bytes).unwrap();
                let is_in = |range: &&KeyRange| {
                    range.min <= bytes && range.end.as_ref().is_none_or(|end| bytes < *end)
                };
                let count = ranges.iter().filter(is_in).count();
                assert!(
                    count == 1 || (count == 0 && !holds),
                    "{format} {kind}: {text} finds {value:?} {count} times"
                );
            }
        }
    }

    proptest! {
        #[test]
        fn matching_key_is_in_exactly_one_range(
            parts in prop::collection::vec((0_usize..8, 0_usize..99, 0_usize..99, any::<bool>()), 1..5),
        ) {
            let numbers = [SqlType::Integer, SqlType::Bigint, SqlType::Double];
            for kind in numbers.into_iter().chain([SqlType::String, SqlType::Bytes]) {
                expect_each_key_once("KAFKA", &kind, &parts);
            }
            for format in ["JSON", "DELIMITED"] {
                expect_each_key_once(format, &SqlType::Integer, &parts);
                expect_each_key_once(format, &SqlType::String, &parts);
            }
        }
    }

    #[test]
    fn conditions_yield_the_expected_key_ranges() {
        let range = |min: &[u8], end: &[u8]| KeyRange { min: min.to_vec(), end: Some(end.to_vec()) };
        for (kind, text, expected) in [
            (
                SqlType::Integer,
                "ID >= 10 AND ID < 20 AND N = 3",
                vec![range(&[0, 0, 0, 10], &[0, 0, 0, 20, 1])],
            ),
            (
                SqlType::Integer,
                "ID BETWEEN -3 AND 2",
                vec![range(&[], &[0, 0, 0, 2, 1]), KeyRange::from(&[255, 255, 255, 253])],
            ),
            (SqlType::Integer, "ID > 5 AND ID < 3", vec![]),
            (SqlType::Integer, "ID > 5 OR N = 3", vec![KeyRange::ALL]),
            (SqlType::Integer, "ID < 10.5", vec![KeyRange::ALL]),
            (SqlType::Integer, "ID < 3000000000", vec![KeyRange::ALL]),
            (SqlType::String, "ID LIKE 'ab_d%'", vec![range(b"ab", b"ab\xff")]),
            (SqlType::String, "ID < 'b' OR ID = 'a'", vec![range(b"", b"b\x01")]),
        ] {
            let columns = [Column::key("ID", kind)];
            let serde = serde(&columns[0], "KAFKA", None);
            let key = OrderedKey::new(&columns, &serde).unwrap();
            assert_eq!(key.ranges(&condition(text)), expected, "{text}");
        }
    }

    #[test]
    fn window_bounds_yield_start_time_ranges() {
        for (text, expected) in [
            ("ID = 1 AND WINDOWSTART >= 50 AND WINDOWEND <= 300", (50, 200)),
            ("ID = 1 AND WINDOWSTART = 50 OR ID = 2 AND WINDOWSTART BETWEEN 10 AND 20", (10, 50)),
            ("ID = 1 AND 70 > WINDOWSTART", (0, 70)),
            ("ID = 1", (0, i64::MAX)),
        ] {
            assert_eq!(window_starts(&condition(text), 100), expected, "{text}");
        }
    }
}
