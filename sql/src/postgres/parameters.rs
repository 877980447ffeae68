//! Converts the parameters of a prepared statement to literals. Each is either quoted or parsed as a number, so none can change the
//! statement.

use tidemill_sql_core::Dialect;
use tidemill_sql_core::exact::timestamp::is_finite;
use tidemill_sql_core::exact::{Interval, TimeZone, to_text};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Decimal, Value};
use tidemill_sql_ksql::parser::token_texts;

use super::encoding::{
    self, BOOL, BYTEA, DATE, FLOAT4, FLOAT8, INT2, INT4, INT8, NUMERIC, TIME, TIMESTAMP, TIMESTAMPTZ,
};
use super::error::{Error, INVALID_VALUE};

/// Unspecified, `name`, `text`, `json`, `unknown`, `char` and `varchar`.
const STRINGS: [u32; 7] = [0, 19, encoding::TEXT, encoding::JSON, 705, 1042, 1043];
/// More digits of base 10,000 than a `DECIMAL` can have.
const MAX_NUMERIC_DIGITS: i32 = 40;

/// The literals that the grammar of a statement takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Notation {
    Ksqldb,
    /// That of `INSERT .. VALUES` in the `postgres` dialect: ksqlDB's, or a string where that would lose digits.
    Inserted,
    Postgres,
}

impl Notation {
    /// ksqlDB's statements keep their grammar in the `postgres` dialect.
    pub(super) fn of(text: &str, dialect: Dialect) -> Self {
        let upper: Vec<String> =
            token_texts(text).iter().map(|(_, token)| token.to_ascii_uppercase()).collect();
        let words: Vec<&str> = upper.iter().map(String::as_str).collect();
        let is_push = words.windows(2).any(|pair| matches!(pair, ["EMIT", "CHANGES" | "FINAL"]));
        let is_view = words.iter().take(6).any(|word| *word == "VIEW");
        match words[..] {
            _ if dialect.is_ksqldb() || is_push => Self::Ksqldb,
            ["INSERT", ..] if words.contains(&"VALUES") => Self::Inserted,
            ["INSERT" | "CREATE", ..] if !is_view => Self::Ksqldb,
            _ => Self::Postgres,
        }
    }
}

pub(super) fn invalid(index: usize, oid: u32) -> Error {
    Error::new(
        INVALID_VALUE,
        format!(
            "parameter ${} is not a valid value of type OID {oid}, or that type is not supported; pass it as text",
            index + 1
        ),
    )
}

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Returns the name of a type for a cast in the `postgres` dialect. A string has none, and takes the type of its context.
fn cast_name(oid: u32) -> Option<String> {
    if let Some((element, _)) = encoding::ARRAYS.iter().find(|(_, array)| *array == oid) {
        return Some(cast_name(*element).unwrap_or_else(|| "text".to_owned()) + "[]");
    }
    let name = match oid {
        BOOL => "bool",
        BYTEA => "bytea",
        INT2 => "int2",
        INT4 => "int4",
        INT8 => "int8",
        FLOAT4 => "float4",
        FLOAT8 => "float8",
        NUMERIC => "numeric",
        DATE => "date",
        TIME => "time",
        TIMESTAMP => "timestamp",
        TIMESTAMPTZ => "timestamptz",
        encoding::INTERVAL => "interval",
        encoding::UUID => "uuid",
        encoding::JSON => "json",
        encoding::JSONB => "jsonb",
        _ => return None,
    };
    Some(name.to_owned())
}

/// Converts a binary parameter without the loss that ksqlDB's types have.
fn exact_text(bytes: &[u8], oid: u32) -> Option<String> {
    let long = |bytes: &[u8]| bytes.try_into().ok().map(i64::from_be_bytes);
    let int = |bytes: &[u8]| bytes.try_into().ok().map(i32::from_be_bytes);
    let output = |value, kind| to_text(&value, &kind, &TimeZone::UTC);
    match oid {
        TIME => output(Value::Bigint(long(bytes)?), SqlType::EXACT_TIME),
        TIMESTAMP | TIMESTAMPTZ => {
            let micros = long(bytes)?;
            let micros =
                if is_finite(micros) { micros.checked_add(encoding::EPOCH_MS * 1_000)? } else { micros };
            output(
                Value::Bigint(micros),
                if oid == TIMESTAMP { SqlType::EXACT_TIMESTAMP } else { SqlType::TIMESTAMPTZ },
            )
        }
        encoding::INTERVAL => {
            let interval = Interval {
                micros: long(bytes.get(..8)?)?,
                days: int(bytes.get(8..12)?)?,
                months: int(bytes.get(12..)?)?,
            };
            Some(interval.to_string())
        }
        encoding::UUID => Some(hex::encode(bytes)),
        encoding::JSONB => String::from_utf8(bytes.strip_prefix(&[1])?.to_vec()).ok(),
        _ => binary_to_text(bytes, oid),
    }
}

/// Returns a literal of a type, for planning a statement whose parameters are not known yet.
pub(super) fn placeholder(oid: u32, notation: Notation) -> Parameter {
    let zeros = |count: usize| literal(Some(&[0; 8][..count]), oid, true, notation);
    let typed = match notation {
        Notation::Postgres => literal(None, oid, false, notation),
        _ => [1, 2, 4, 8].into_iter().filter(|_| !STRINGS.contains(&oid)).find_map(zeros),
    };
    Parameter { literal: typed.unwrap_or_else(|| quoted("0")), integer_type: None }
}

/// The text that replaces a parameter.
#[derive(Debug, Clone)]
pub(super) struct Parameter {
    pub(super) literal: String,
    /// The type of an integer. It has no cast yet, because a lookup and `LIMIT` need a plain constant.
    pub(super) integer_type: Option<String>,
}

impl Parameter {
    /// Returns `None` if the value is invalid or its type is not supported.
    pub(super) fn new(value: Option<&[u8]>, oid: u32, is_binary: bool, notation: Notation) -> Option<Self> {
        let is_integer =
            value.is_some() && notation == Notation::Postgres && matches!(oid, INT2 | INT4 | INT8);
        Some(Self {
            literal: literal(value, oid, is_binary, notation)?,
            integer_type: cast_name(oid).filter(|_| is_integer),
        })
    }

    /// Returns the text for a parameter between two tokens in upper case. Where it is a whole operand of `=` or a count of
    /// rows, its type makes no difference.
    pub(super) fn between(&self, previous: &str, next: &str) -> String {
        let is_whole = ["=", "LIMIT", "OFFSET", "FIRST", "NEXT"].contains(&previous)
            && ["", ")", "AND", "LIMIT", "OFFSET", "ROW", "ROWS"].contains(&next);
        match &self.integer_type {
            Some(kind) if !is_whole => format!("CAST({} AS {kind})", quoted(&self.literal)),
            _ => self.literal.clone(),
        }
    }
}

fn literal(value: Option<&[u8]>, oid: u32, is_binary: bool, notation: Notation) -> Option<String> {
    let exact = cast_name(oid).filter(|_| notation == Notation::Postgres);
    let Some(bytes) = value else {
        return Some(exact.map_or_else(|| "NULL".to_owned(), |kind| format!("CAST(NULL AS {kind})")));
    };
    let decode = if notation == Notation::Ksqldb { binary_to_text } else { exact_text };
    let text = if is_binary { decode(bytes, oid)? } else { String::from_utf8(bytes.to_vec()).ok()? };
    let cast = |text: &str, kind: &str| format!("CAST({} AS {kind})", quoted(text));
    if let Some(kind) = exact.filter(|_| !matches!(oid, INT2 | INT4 | INT8)) {
        return Some(cast(&text, &kind));
    }
    Some(match oid {
        BOOL => match text.to_ascii_lowercase().as_str() {
            "t" | "true" | "1" => "TRUE".to_owned(),
            "f" | "false" | "0" => "FALSE".to_owned(),
            _ => return None,
        },
        INT2 | INT4 | INT8 => text.parse::<i64>().ok()?.to_string(),
        NUMERIC if notation == Notation::Inserted && text.parse::<Decimal>().is_err() => quoted(&text),
        NUMERIC => text.parse::<Decimal>().ok()?.to_string(),
        TIME | TIMESTAMP | TIMESTAMPTZ if notation == Notation::Inserted => {
            quoted(&text.replacen(' ', "T", 1))
        }
        FLOAT4 | FLOAT8 => cast(&text, "DOUBLE"),
        BYTEA => format!("TO_BYTES({}, 'hex')", quoted(text.strip_prefix("\\x")?)),
        DATE => cast(&text, "DATE"),
        TIME => cast(&text, "TIME"),
        TIMESTAMP | TIMESTAMPTZ => cast(&text.replacen(' ', "T", 1), "TIMESTAMP"),
        _ => quoted(&text),
    })
}

fn binary_to_text(bytes: &[u8], oid: u32) -> Option<String> {
    let long = || bytes.try_into().ok().map(i64::from_be_bytes);
    let value = match oid {
        BOOL => Value::Boolean(u8::from_be_bytes(bytes.try_into().ok()?) != 0),
        INT2 => Value::Integer(i16::from_be_bytes(bytes.try_into().ok()?).into()),
        INT4 => Value::Integer(i32::from_be_bytes(bytes.try_into().ok()?)),
        INT8 => Value::Bigint(long()?),
        FLOAT4 => Value::Double(f32::from_be_bytes(bytes.try_into().ok()?).into()),
        FLOAT8 => Value::Double(f64::from_be_bytes(bytes.try_into().ok()?)),
        BYTEA => Value::Bytes(bytes.into()),
        DATE => Value::Date(i32::from_be_bytes(bytes.try_into().ok()?).checked_add(encoding::EPOCH_DAYS)?),
        TIME => Value::Time(i32::try_from(long()? / 1_000).ok()?),
        TIMESTAMP | TIMESTAMPTZ => Value::Timestamp(long()?.div_euclid(1_000) + encoding::EPOCH_MS),
        NUMERIC => return numeric_text(bytes),
        _ => return String::from_utf8(bytes.to_vec()).ok().filter(|_| STRINGS.contains(&oid)),
    };
    // Only composite values need their type.
    encoding::text(&value, &SqlType::String)
}

fn numeric_text(bytes: &[u8]) -> Option<String> {
    let words: Vec<u16> = bytes.as_chunks().0.iter().copied().map(u16::from_be_bytes).collect();
    let (&[count, weight, sign @ (0 | encoding::NUMERIC_NEGATIVE), scale], digits) =
        words.split_first_chunk()?
    else {
        return None;
    };
    let weight = i32::from(weight.cast_signed());
    let groups = i32::from(scale.div_ceil(4));
    if usize::from(count) != digits.len() || weight.max(groups) > MAX_NUMERIC_DIGITS {
        return None;
    }
    let digit = |power: i32| {
        format!(
            "{:04}",
            usize::try_from(weight - power).ok().and_then(|index| digits.get(index)).unwrap_or(&0)
        )
    };
    let whole: String = (0..=weight.max(0)).rev().map(digit).collect();
    let fraction: String = (1..=groups).map(|group| digit(-group)).collect();
    let sign = if sign == 0 { "" } else { "-" };
    Some(format!("{sign}{whole}.{}", &fraction[..scale.into()]).trim_end_matches('.').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binary_numerics_round_trip() {
        for text in [
            "0",
            "0.00",
            "1",
            "-10000",
            "12345.678",
            "0.00001",
            "-0.5",
            "100000000.0001",
            "99999999999999999999999999999999999999",
        ] {
            let bytes = encoding::binary(&Value::Decimal(text.parse().unwrap()), &SqlType::String).unwrap();
            assert_eq!(literal(Some(&bytes), NUMERIC, true, Notation::Ksqldb).as_deref(), Some(text));
        }
    }

    #[test]
    fn a_parameter_cannot_change_the_statement() {
        let attack: &[u8] = b"1'; DROP TABLE t; --";
        assert_eq!(literal(Some(attack), 0, false, Notation::Ksqldb).unwrap(), "'1''; DROP TABLE t; --'");
        for oid in [BOOL, INT4, NUMERIC, BYTEA] {
            assert_eq!(literal(Some(attack), oid, false, Notation::Ksqldb), None);
        }
    }
}
