//! The Postgres types of columns, and the text and binary forms of values.
//!
//! In the `ksqldb` dialect, arrays, maps and structs are `json`. In the `postgres` dialect, only maps are.

use bytes::{BufMut, BytesMut};
use pgwire::messages::data::FieldDescription;
use tidemill_sql_core::Dialect;
use tidemill_sql_core::exact::{self, Interval, TimeZone, timestamp, to_text};
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::formats::response_json;
use tidemill_sql_core::schema::{ExactType, SqlType};
use tidemill_sql_core::value::{Value, time_text};
use tidemill_sql_ksql::analyzer::SelectedColumn;

pub(super) const BOOL: u32 = 16;
pub(super) const BYTEA: u32 = 17;
pub(super) const INT8: u32 = 20;
pub(super) const INT2: u32 = 21;
pub(super) const INT4: u32 = 23;
pub(super) const TEXT: u32 = 25;
pub(super) const JSON: u32 = 114;
pub(super) const FLOAT4: u32 = 700;
pub(super) const FLOAT8: u32 = 701;
pub(super) const DATE: u32 = 1082;
pub(super) const TIME: u32 = 1083;
pub(super) const TIMESTAMP: u32 = 1114;
pub(super) const TIMESTAMPTZ: u32 = 1184;
pub(super) const INTERVAL: u32 = 1186;
pub(super) const NUMERIC: u32 = 1700;
pub(super) const UUID: u32 = 2950;
pub(super) const JSONB: u32 = 3802;
const BPCHAR: u32 = 1042;
const VARCHAR: u32 = 1043;
const RECORD: u32 = 2249;

/// The type of the arrays of each type.
pub(super) const ARRAYS: [(u32, u32); 20] = [
    (BOOL, 1000),
    (BYTEA, 1001),
    (INT2, 1005),
    (INT4, 1007),
    (TEXT, 1009),
    (BPCHAR, 1014),
    (VARCHAR, 1015),
    (INT8, 1016),
    (FLOAT4, 1021),
    (FLOAT8, 1022),
    (JSON, 199),
    (DATE, 1182),
    (TIME, 1183),
    (TIMESTAMP, 1115),
    (TIMESTAMPTZ, 1185),
    (INTERVAL, 1187),
    (NUMERIC, 1231),
    (RECORD, 2287),
    (UUID, 2951),
    (JSONB, 3807),
];

/// Postgres counts from the year 2000.
pub(super) const EPOCH_DAYS: i32 = 10_957;
pub(super) const EPOCH_MS: i64 = EPOCH_DAYS as i64 * 86_400_000;
pub(super) const NUMERIC_NEGATIVE: u16 = 0x4000;

/// Returns a name as Postgres would have folded it: in lower case, unless it was quoted with a lower-case letter.
pub(super) fn shown_name(name: &str) -> String {
    if name.chars().any(char::is_lowercase) { name.to_owned() } else { name.to_ascii_lowercase() }
}

/// Returns the OID, the size or -1, and the name of a type.
fn postgres_type(kind: &SqlType) -> (u32, i16, &'static str) {
    match kind {
        SqlType::Boolean => (BOOL, 1, "boolean"),
        SqlType::Integer => (INT4, 4, "integer"),
        SqlType::Bigint => (INT8, 8, "bigint"),
        SqlType::Double => (FLOAT8, 8, "double precision"),
        SqlType::Decimal { .. } => (NUMERIC, -1, "numeric"),
        SqlType::String => (TEXT, -1, "text"),
        SqlType::Bytes => (BYTEA, -1, "bytea"),
        SqlType::Time => (TIME, 8, "time without time zone"),
        SqlType::Date => (DATE, 4, "date"),
        SqlType::Timestamp => (TIMESTAMP, 8, "timestamp without time zone"),
        SqlType::Array(_) | SqlType::Map(..) | SqlType::Struct(_) => (JSON, -1, "json"),
        SqlType::Exact(exact) => match exact {
            ExactType::Smallint => (INT2, 2, "smallint"),
            ExactType::Real => (FLOAT4, 4, "real"),
            ExactType::Numeric => (NUMERIC, -1, "numeric"),
            ExactType::Char(_) => (BPCHAR, -1, "character"),
            ExactType::Varchar(_) => (VARCHAR, -1, "character varying"),
            ExactType::Uuid => (UUID, 16, "uuid"),
            ExactType::Enum(_) | ExactType::Opaque(_) => (TEXT, -1, "text"),
            ExactType::Json => (JSON, -1, "json"),
            ExactType::Jsonb => (JSONB, -1, "jsonb"),
            ExactType::Interval => (INTERVAL, 16, "interval"),
            ExactType::Time => postgres_type(&SqlType::Time),
            ExactType::Timestamp => postgres_type(&SqlType::Timestamp),
            ExactType::Timestamptz => (TIMESTAMPTZ, 8, "timestamp with time zone"),
        },
    }
}

/// Returns the OID of a type in the `postgres` dialect.
fn exact_oid(kind: &SqlType) -> u32 {
    match kind {
        SqlType::Array(element) if matches!(**element, SqlType::Array(_)) => TEXT,
        SqlType::Array(element) => {
            let element = exact_oid(element);
            ARRAYS.iter().find(|(known, _)| *known == element).map_or(TEXT, |(_, array)| *array)
        }
        SqlType::Struct(fields) if exact::opaque::is_point(fields) => TEXT,
        SqlType::Struct(_) => RECORD,
        other => postgres_type(other).0,
    }
}

/// How a session's results are written.
#[derive(Clone)]
pub(super) enum Encoding {
    /// The columns have ksqlDB's types.
    Ksqldb,
    Postgres(TimeZone),
}

/// Returns whether a type is a struct with named fields, or an array of one. A row constructor names them `F1`, `F2`, ...
fn has_named_fields(kind: &SqlType) -> bool {
    match kind {
        SqlType::Array(element) => has_named_fields(element),
        SqlType::Struct(fields) => {
            !exact::opaque::is_point(fields) && fields.first().is_some_and(|first| &*first.name != "F1")
        }
        _ => false,
    }
}

impl Encoding {
    /// A `STRUCT` is JSON in both dialects, because a record would lose the names of its fields.
    pub(super) fn of_column(&self, column: &SelectedColumn) -> Self {
        if has_named_fields(&column.kind) && !column.has_rows { Self::Ksqldb } else { self.clone() }
    }

    pub(super) fn column_name(&self, column: &SelectedColumn) -> String {
        match self {
            Self::Ksqldb => shown_name(&column.name),
            Self::Postgres(_) if column.keeps_case => column.name.to_string(),
            Self::Postgres(_) => field_name(&column.name),
        }
    }

    pub(super) fn field(&self, name: &str, kind: &SqlType, is_binary: bool) -> FieldDescription {
        let mut field = field(name, kind, is_binary);
        if let Self::Postgres(_) = self {
            field.type_id = exact_oid(kind);
        }
        field
    }

    /// Returns `None` for null.
    pub(super) fn text(&self, value: &Value, kind: &SqlType) -> Option<String> {
        match self {
            Self::Ksqldb => text(value, kind),
            Self::Postgres(zone) => to_text(value, kind, zone),
        }
    }

    /// Returns `None` for null.
    pub(super) fn binary(&self, value: &Value, kind: &SqlType) -> Option<Vec<u8>> {
        let Self::Postgres(_) = self else { return binary(value, kind) };
        Some(match (value, exact_oid(kind)) {
            (Value::Null, _) => return None,
            (_, TEXT) => self.text(value, kind)?.into_bytes(),
            (Value::Integer(number), INT2) => number.to_be_bytes()[2..].into(),
            (Value::Double(number), FLOAT4) => (*number as f32).to_be_bytes().into(),
            (Value::String(number), NUMERIC) => numeric(number),
            (Value::String(uuid), UUID) => hex::decode(uuid.replace('-', "")).ok()?,
            (Value::String(json), JSONB) => [&[1], json.as_bytes()].concat(),
            (Value::Date(days @ (i32::MIN | i32::MAX)), _) => days.to_be_bytes().into(),
            (_, TIMESTAMP | TIMESTAMPTZ) => {
                let micros = timestamp::micros_of(value).ok()?;
                if timestamp::is_finite(micros) { micros - EPOCH_MS * 1_000 } else { micros }
                    .to_be_bytes()
                    .into()
            }
            (_, INTERVAL) => {
                let Interval { months, days, micros } = Interval::of(value)?;
                [&micros.to_be_bytes()[..], &days.to_be_bytes(), &months.to_be_bytes()].concat()
            }
            (Value::Array(_) | Value::Struct(_), _) => self.composite(value.elements(), kind),
            _ => binary(value, kind)?,
        })
    }

    /// An array has its dimensions, a flag for NULLs, the element type, its length and its lower bound. A record has its
    /// length, and a type before each field.
    fn composite(&self, parts: &[Value], kind: &SqlType) -> Vec<u8> {
        let count = u32::try_from(parts.len()).unwrap_or(u32::MAX);
        let mut bytes = BytesMut::new();
        if let SqlType::Array(element) = kind {
            let header =
                [count.min(1), parts.iter().any(Value::is_null).into(), exact_oid(element), count, 1];
            header.iter().take(if count == 0 { 3 } else { 5 }).for_each(|word| bytes.put_u32(*word));
            parts.iter().for_each(|part| put_cell(&mut bytes, self.binary(part, element)));
        } else if let SqlType::Struct(fields) = kind {
            bytes.put_u32(count);
            for (part, field) in parts.iter().zip(fields) {
                bytes.put_u32(exact_oid(&field.kind));
                put_cell(&mut bytes, self.binary(part, &field.kind));
            }
        }
        bytes.into()
    }
}

/// Appends a value with its length, which is -1 for null.
pub(super) fn put_cell(output: &mut BytesMut, cell: Option<Vec<u8>>) {
    output.put_i32(cell.as_ref().and_then(|bytes| bytes.len().try_into().ok()).unwrap_or(-1));
    output.extend_from_slice(&cell.unwrap_or_default());
}

pub(super) fn type_name(kind: &SqlType, dialect: Dialect) -> String {
    match (kind, postgres_type(kind)) {
        (SqlType::Array(_), _) if !dialect.is_ksqldb() && !has_named_fields(kind) => exact::type_name(kind),
        (SqlType::Decimal { precision, scale }, _) => format!("numeric({precision},{scale})"),
        _ if kind.has_exact_type() => exact::type_name(kind),
        (_, (JSON, ..)) => format!("json ({kind})"),
        (_, (.., name)) => name.to_owned(),
    }
}

fn field(name: &str, kind: &SqlType, is_binary: bool) -> FieldDescription {
    let (oid, size, _) = postgres_type(kind);
    let modifier = if let SqlType::Decimal { precision, scale } = kind {
        ((precision << 16 | scale) + 4).cast_signed()
    } else {
        -1
    };
    FieldDescription::new(name.replace('\0', "\\0"), 0, 0, oid, size, modifier, is_binary.into())
}

fn without_zero_fraction(text: &str) -> String {
    if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text }.to_owned()
}

/// Returns `None` for null.
pub(super) fn text(value: &Value, kind: &SqlType) -> Option<String> {
    Some(match value {
        Value::Null => return None,
        Value::Boolean(value) => if *value { "t" } else { "f" }.to_owned(),
        Value::Integer(number) => number.to_string(),
        Value::Bigint(number) => number.to_string(),
        Value::Double(number) => format!("{number:?}").trim_end_matches(".0").replace("inf", "Infinity"),
        Value::Decimal(number) => number.to_string(),
        Value::String(text) => text.to_string(),
        Value::Bytes(bytes) => format!("\\x{}", hex::encode(bytes)),
        Value::Time(ms) => without_zero_fraction(&format!(
            "{:02}:{:02}:{:02}.{:03}",
            ms / 3_600_000,
            ms / 60_000 % 60,
            ms / 1_000 % 60,
            ms % 1_000
        )),
        Value::Date(_) | Value::Timestamp(_) => without_zero_fraction(&time_text(value)?).replace('T', " "),
        Value::Array(_) | Value::Map(_) | Value::Struct(_) => response_json(value, kind),
    })
}

/// Returns `None` for null.
pub(super) fn binary(value: &Value, kind: &SqlType) -> Option<Vec<u8>> {
    Some(match value {
        Value::Boolean(value) => vec![u8::from(*value)],
        Value::Integer(number) => number.to_be_bytes().into(),
        Value::Bigint(number) => number.to_be_bytes().into(),
        Value::Double(number) => number.to_be_bytes().into(),
        Value::Decimal(number) => numeric(&number.to_string()),
        Value::Bytes(bytes) => bytes.to_vec(),
        Value::Time(ms) => (i64::from(*ms) * 1_000).to_be_bytes().into(),
        Value::Date(days) => days.saturating_sub(EPOCH_DAYS).to_be_bytes().into(),
        Value::Timestamp(ms) => ms.saturating_sub(EPOCH_MS).saturating_mul(1_000).to_be_bytes().into(),
        _ => text(value, kind)?.into_bytes(),
    })
}

/// Encodes the number of digits, the weight of the first, the sign, the scale, and the digits in base 10,000.
fn numeric(number: &str) -> Vec<u8> {
    let sign = match number {
        "NaN" => 0xC000,
        "Infinity" => 0xD000,
        "-Infinity" => 0xF000,
        _ if number.starts_with('-') => NUMERIC_NEGATIVE,
        _ => 0,
    };
    let scale = number.split_once('.').map_or(0, |(_, fraction)| fraction.len());
    let mut padded: String = number.chars().filter(char::is_ascii_digit).collect();
    padded += &"0".repeat(scale.next_multiple_of(4) - scale);
    let digit = |group: &[u8]| group.iter().fold(0, |sum, digit| sum * 10 + u16::from(digit - b'0'));
    let mut digits: Vec<u16> =
        padded.as_bytes().rchunks(4).rev().map(digit).skip_while(|digit| *digit == 0).collect();
    let word = |count: usize| u16::try_from(count).unwrap_or(u16::MAX);
    let weight =
        if digits.is_empty() { 0 } else { word(digits.len() - 1).wrapping_sub(word(scale.div_ceil(4))) };
    digits.truncate(digits.iter().rposition(|digit| *digit != 0).map_or(0, |last| last + 1));
    [word(digits.len()), weight, sign, word(scale)]
        .into_iter()
        .chain(digits)
        .flat_map(u16::to_be_bytes)
        .collect()
}
