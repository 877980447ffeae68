//! The binary format of the keys, rows and state of views. It is durable.
//!
//! ```text
//! value    tag | payload                    sort key   1 (null first), 3 (null last), or 2 | value, inverted if descending
//! integer  0x80 + length, or 0x7F - length if negative | big-endian bytes
//! bytes    with 0x00 as 0x00 0xFF | 0x00 0x01            list       (0x01 | value).. | 0x00
//! ```
//!
//! Values of one type compare as their bytes do, equal values have equal bytes, and no value is a prefix of another. No
//! encoding starts with 0x00 or 0xFF.

use std::borrow::Cow;
use std::sync::Arc;

use memchr::memchr;
use tidemill_sql_core::value::{Decimal, Row, Value, nulls};

use super::plan::SortKey;

/// No type is nested more deeply.
const MAX_DEPTH: usize = 100;
const SIGN_BIT: u64 = 1 << 63;

/// Appends an integer.
pub(crate) fn write_integer(number: i128, output: &mut Vec<u8>) {
    let magnitude = if number < 0 { !number } else { number };
    let length =
        u8::try_from((i128::BITS - magnitude.leading_zeros()).div_ceil(8)).expect("at most 16 bytes");
    output.push(if number < 0 { 0x7F - length } else { 0x80 + length });
    output.extend(&number.to_be_bytes()[usize::from(16 - length)..]);
}

fn write_number(tag: u8, number: impl Into<i128>, output: &mut Vec<u8>) {
    output.push(tag);
    write_integer(number.into(), output);
}

fn write_bytes(tag: u8, bytes: &[u8], output: &mut Vec<u8>) {
    output.push(tag);
    let mut rest = bytes;
    while let Some(zero) = memchr(0, rest) {
        output.extend_from_slice(&rest[..=zero]);
        output.push(0xFF);
        rest = &rest[zero + 1..];
    }
    output.extend_from_slice(rest);
    output.extend([0, 1]);
}

fn write_list<'a>(tag: u8, values: impl IntoIterator<Item = &'a Value>, output: &mut Vec<u8>) {
    output.push(tag);
    for value in values {
        output.push(1);
        write(value, output);
    }
    output.push(0);
}

/// Appends a value. Negative zero becomes zero, and every NaN the greatest number.
pub fn write(value: &Value, output: &mut Vec<u8>) {
    match value {
        Value::Null => output.push(1),
        Value::Boolean(value) => output.push(2 + u8::from(*value)),
        Value::Integer(number) => write_number(4, *number, output),
        Value::Bigint(number) => write_number(5, *number, output),
        Value::Double(number) => {
            let bits = if number.is_nan() { 0x7FF8 << 48 } else { (number + 0.0).to_bits() };
            output.push(6);
            output.extend((if bits & SIGN_BIT == 0 { bits | SIGN_BIT } else { !bits }).to_be_bytes());
        }
        Value::Decimal(number) => {
            write_number(7, number.scale(), output);
            write_integer(number.unscaled(), output);
        }
        Value::String(text) => write_bytes(8, text.as_bytes(), output),
        Value::Bytes(bytes) => write_bytes(9, bytes, output),
        Value::Time(number) => write_number(10, *number, output),
        Value::Date(number) => write_number(11, *number, output),
        Value::Timestamp(number) => write_number(12, *number, output),
        Value::Array(values) => write_list(13, values.iter(), output),
        Value::Map(entries) => write_list(14, entries.iter().flat_map(|(key, value)| [key, value]), output),
        Value::Struct(values) => write_list(15, values.iter(), output),
    }
}

/// Appends values.
pub(crate) fn write_all<'a>(values: impl IntoIterator<Item = &'a Value>, output: &mut Vec<u8>) {
    values.into_iter().for_each(|value| write(value, output));
}

/// Returns the encoding of values.
pub fn encoded(values: &[Value]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(16 * values.len());
    write_all(values, &mut bytes);
    bytes
}

/// Returns whether two rows have the same encoding.
pub(crate) fn are_equal(one: &[Value], other: &[Value]) -> bool {
    let is_equal = |(one, other): (&Value, &Value)| match one {
        Value::Double(_) | Value::Decimal(_) | Value::Array(_) | Value::Map(_) | Value::Struct(_) => {
            encoded(std::slice::from_ref(one)) == encoded(std::slice::from_ref(other))
        }
        _ => one == other,
    };
    one.len() == other.len() && one.iter().zip(other).all(is_equal)
}

/// Appends the sort keys of a row.
pub(crate) fn write_order(row: &[Value], order: &[SortKey], output: &mut Vec<u8>) {
    for key in order {
        if row[key.column].is_null() {
            output.push(if key.nulls_first { 1 } else { 3 });
            continue;
        }
        output.push(2);
        let start = output.len();
        write(&row[key.column], output);
        if key.is_descending {
            invert(&mut output[start..]);
        }
    }
}

/// Reverses the order of encodings.
pub(crate) fn invert(bytes: &mut [u8]) {
    bytes.iter_mut().for_each(|byte| *byte = !*byte);
}

/// A cursor over encoded bytes. Its methods return `None` if they are corrupt.
pub struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    pub fn byte(&mut self) -> Option<u8> {
        self.0.split_off_first().copied()
    }

    pub fn integer<N: TryFrom<i128>>(&mut self) -> Option<N> {
        let first = self.byte()?;
        let (length, start) = if first < 0x80 { (0x7F - first, -1) } else { (first - 0x80, 0) };
        let bytes = self.0.split_off(..usize::from(length))?;
        bytes.iter().fold(start, |number: i128, byte| number << 8 | i128::from(*byte)).try_into().ok()
    }

    fn bytes(&mut self) -> Option<Cow<'a, [u8]>> {
        let mut unescaped = Vec::new();
        loop {
            let part = self.0.split_off(..=memchr(0, self.0)?)?;
            match (self.byte()?, &part[..part.len() - 1]) {
                (0xFF, _) => unescaped.extend(part),
                (_, last) if unescaped.is_empty() => return Some(last.into()),
                (_, last) => return Some([&unescaped, last].concat().into()),
            }
        }
    }

    fn list(&mut self, depth: usize) -> Option<Vec<Value>> {
        let mut values = Vec::new();
        while self.byte()? != 0 {
            values.push(self.value(depth.checked_sub(1)?)?);
        }
        Some(values)
    }

    fn value(&mut self, depth: usize) -> Option<Value> {
        Some(match self.byte()? {
            1 => Value::Null,
            tag @ (2 | 3) => Value::Boolean(tag == 3),
            4 => Value::Integer(self.integer()?),
            5 => Value::Bigint(self.integer()?),
            6 => {
                let bits = u64::from_be_bytes(self.0.split_off(..8)?.try_into().ok()?);
                Value::Double(f64::from_bits(if bits & SIGN_BIT == 0 { !bits } else { bits & !SIGN_BIT }))
            }
            7 => {
                let scale = self.integer()?;
                Value::Decimal(Decimal::new(self.integer()?, scale))
            }
            8 => Value::text(simdutf8::basic::from_utf8(&self.bytes()?).ok()?),
            9 => Value::Bytes(self.bytes()?.into()),
            10 => Value::Time(self.integer()?),
            11 => Value::Date(self.integer()?),
            12 => Value::Timestamp(self.integer()?),
            13 => Value::array(self.list(depth)?),
            14 => Value::map(self.list(depth)?.as_chunks::<2>().0.iter().cloned().map(Into::into).collect()),
            15 => Value::structure(self.list(depth)?),
            _ => return None,
        })
    }

    /// Reads a row of `width` values.
    pub fn row(&mut self, width: usize) -> Option<Row> {
        let mut row: Row = nulls(width);
        for place in Arc::get_mut(&mut row)? {
            *place = self.value(MAX_DEPTH)?;
        }
        Some(row)
    }

    /// Reads all remaining values.
    pub fn rest(&mut self) -> Option<Vec<Value>> {
        let mut values = Vec::new();
        while !self.0.is_empty() {
            values.push(self.value(MAX_DEPTH)?);
        }
        Some(values)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn encoded(value: &Value) -> Vec<u8> {
        super::encoded(std::slice::from_ref(value))
    }

    fn pairs() -> impl Strategy<Value = [Value; 2]> {
        let integers = || (any::<i128>(), 0..128u32).prop_map(|(number, shift)| number >> shift);
        prop_oneof![
            [integers(), integers()]
                .prop_map(|pair| pair.map(|number| Value::Decimal(Decimal::new(number / 2, 2)))),
            [-300..300i64, -300..300i64].prop_map(|pair| pair.map(Value::Bigint)),
            any::<[f64; 2]>().prop_map(|pair| pair.map(Value::Double)),
            ["[\0\u{1}aÿ]{0,3}", "[\0\u{1}aÿ]{0,3}"].prop_map(|pair| pair.map(Value::text)),
            [prop::collection::vec(-1..2, 0..3), prop::collection::vec(-1..2, 0..3)]
                .prop_map(|pair| pair
                    .map(|numbers| Value::array(numbers.into_iter().map(Value::Integer).collect()))),
        ]
    }

    proptest! {
        #[test]
        fn values_round_trip_and_compare_as_their_bytes([left, right] in pairs()) {
            prop_assert_eq!(Some(encoded(&left).cmp(&encoded(&right))), left.compare(&right));
            prop_assert_eq!(Reader(&[encoded(&left), encoded(&right)].concat()).rest(), Some(vec![left, right]));
        }

        #[test]
        fn corrupt_bytes_do_not_panic(bytes in prop::collection::vec(0..20u8, 0..40)) {
            prop_assert!(Reader(&bytes).rest().is_none_or(|values| values.len() <= bytes.len()));
        }
    }

    #[test]
    fn the_format_is_frozen() {
        let row = [
            Value::Null,
            Value::Bigint(-257),
            Value::text("a\0"),
            Value::Double(-0.0),
            Value::Decimal(Decimal::new(150, 2)),
        ];
        assert_eq!(hex::encode(super::encoded(&row)), "01057dfeff086100ff00010680000000000000000781028196");
    }
}
