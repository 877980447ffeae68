//! String functions (section 9.4 of the Postgres manual). Positions count characters from 1, and case follows Unicode.

use tidemill_sql_core::exact::ValueError;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use crate::call::{Call, check_size, count_value, text_of};
use crate::cast::cast;
use crate::signature::{Definition, Outcome, nullable, strict};

pub(super) const FUNCTIONS: &[Definition] = &[
    strict("||(text, text) text", concatenate),
    strict("||(text, anynonarray) text", concatenate),
    strict("||(anynonarray, text) text", concatenate),
    nullable("concat(any...) text", |call| Ok(joined(call, 0, ""))),
    nullable("concat_ws(text, any...) text", |call| {
        Ok(if call.has(0) { joined(call, 1, call.text(0)) } else { Value::Null })
    }),
    nullable("format(text) text", format),
    nullable("format(text, any...) text", format),
    strict("length or char_length or character_length(text) int4", |call| {
        count_value(call.text(0).chars().count())
    }),
    strict("octet_length(T) int4; T = text bpchar bytea", |call| count_value(call.bytes(0).len())),
    strict("bit_length(T) int4; T = text bytea", |call| count_value(8 * call.bytes(0).len())),
    strict("lower(text) text", |call| collected(call.text(0).chars().map(lower_case))),
    strict("upper(text) text", |call| collected(call.text(0).chars().map(upper_case))),
    strict("initcap(text) text", |call| {
        let previous = std::iter::once(' ').chain(call.text(0).chars());
        let cased = |(symbol, previous): (char, char)| {
            if previous.is_alphanumeric() { lower_case(symbol) } else { upper_case(symbol) }
        };
        collected(call.text(0).chars().zip(previous).map(cased))
    }),
    strict("left(text, int4) text", |call| collected(call.text(0).chars().take(kept_count(call)))),
    strict("right(text, int4) text", |call| {
        // Postgres cannot negate this count, and returns the whole text.
        if call.integer(1) == i64::from(i32::MIN) {
            return Ok(call.value(0).clone());
        }
        collected(call.text(0).chars().skip(call.text(0).chars().count().saturating_sub(kept_count(call))))
    }),
    strict("substr or substring(text, int4) text", substring),
    strict("substr or substring(text, int4, int4) text", substring),
    strict("overlay(text, text, int4) text", overlay),
    strict("overlay(text, text, int4, int4) text", overlay),
    strict("strpos(text, text) int4", |call| {
        count_value(
            call.text(0).find(call.text(1)).map_or(0, |start| call.text(0)[..start].chars().count() + 1),
        )
    }),
    strict("starts_with or ^@(text, text) bool", |call| {
        Ok(Value::Boolean(call.text(0).starts_with(call.text(1))))
    }),
    strict("lpad or rpad(text, int4) text", pad),
    strict("lpad or rpad(text, int4, text) text", pad),
    strict("btrim or ltrim or rtrim(text) text", trim),
    strict("btrim or ltrim or rtrim(text, text) text", trim),
    strict("replace(text, text, text) text", |call| {
        if call.text(1).is_empty() {
            return Ok(call.value(0).clone());
        }
        check_size(call.text(0).matches(call.text(1)).count(), call.text(2).len())?;
        Ok(Value::text(call.text(0).replace(call.text(1), call.text(2))))
    }),
    strict("translate(text, text, text) text", |call| {
        let position = |symbol| call.text(1).chars().position(|known| known == symbol);
        collected(call.text(0).chars().filter_map(|symbol| {
            position(symbol).map_or(Some(symbol), |position| call.text(2).chars().nth(position))
        }))
    }),
    strict("reverse(text) text", |call| collected(call.text(0).chars().rev())),
    strict("repeat(text, int4) text", |call| {
        let count = usize::try_from(call.integer(1)).unwrap_or(0);
        check_size(count, call.text(0).len()).map(|()| Value::text(call.text(0).repeat(count)))
    }),
    strict("split_part(text, text, int4) text", split_part),
    nullable("string_to_array(text, text) text[]", split),
    nullable("string_to_array(text, text, text) text[]", split),
    nullable("string_to_table(text, text) setof text", split),
    nullable("string_to_table(text, text, text) setof text", split),
    strict("ascii(text) int4", |call| {
        count_value(call.text(0).chars().next().map_or(0, |first| first as usize))
    }),
    strict("chr(int4) text", |call| {
        let symbol =
            u32::try_from(call.integer(0)).ok().and_then(char::from_u32).filter(|symbol| *symbol != '\0');
        collected(symbol.map(std::iter::once).ok_or(ValueError::OutOfRange("character"))?)
    }),
    strict("to_hex(int4) text", |call| Ok(Value::text(format!("{:x}", call.integer(0) as i32)))),
    strict("to_hex(int8) text", |call| Ok(Value::text(format!("{:x}", call.integer(0))))),
    nullable("quote_literal or quote_nullable(any) text", |call| match as_text(call, 0)? {
        Value::Null if call.name() == "quote_literal" => Ok(Value::Null),
        Value::Null => Ok(Value::text("NULL")),
        text => Ok(Value::text(quoted(text_of(&text)))),
    }),
];

/// A character whose other case has several characters, as `ß` has, stays unchanged.
fn single(symbol: char, mut mapped: impl ExactSizeIterator<Item = char>) -> char {
    if mapped.len() == 1 { mapped.next().unwrap_or(symbol) } else { symbol }
}

pub(crate) fn lower_case(symbol: char) -> char {
    symbol.to_lowercase().next().unwrap_or(symbol)
}

fn upper_case(symbol: char) -> char {
    single(symbol, symbol.to_uppercase())
}

fn collected(symbols: impl Iterator<Item = char>) -> Outcome {
    Ok(Value::text(symbols.collect::<String>()))
}

fn as_text(call: &Call<'_>, position: usize) -> Outcome {
    cast(call.value(position), call.kind(position), &SqlType::String, call.zone())
}

fn concatenate(call: &Call<'_>) -> Outcome {
    Ok(Value::text([text_of(&as_text(call, 0)?), text_of(&as_text(call, 1)?)].concat()))
}

/// Joins the output of the arguments from `first` on that are not NULL.
fn joined(call: &Call<'_>, first: usize, separator: &str) -> Value {
    Value::text(
        (first..call.values.len())
            .filter_map(|position| call.output(position))
            .collect::<Vec<_>>()
            .join(separator),
    )
}

fn quoted(text: &str) -> String {
    format!(
        "{}'{}'",
        if text.contains('\\') { "E" } else { "" },
        text.replace('\\', "\\\\").replace('\'', "''")
    )
}

/// Replaces each `%[position$][-][width]s` or `%L`.
fn format(call: &Call<'_>) -> Outcome {
    if !call.has(0) {
        return Ok(Value::Null);
    }
    let invalid =
        || ValueError::argument(0, "format supports %s and %L, with a position and a constant width, and %%");
    let mut output = String::new();
    let mut position = 0;
    let mut rest = call.text(0);
    while let Some((before, specifier)) = rest.split_once('%') {
        output += before;
        let (options, after) = specifier.split_at(specifier.find(['s', 'L', '%']).ok_or_else(invalid)?);
        rest = &after[1..];
        if after.starts_with('%') {
            output += if options.is_empty() { "%" } else { return Err(invalid()) };
            continue;
        }
        let (given, width) =
            options.split_once('$').map_or((None, options), |(given, width)| (Some(given), width));
        position = given
            .map_or(Some(position + 1), |given| given.parse().ok().filter(|given| *given > 0))
            .ok_or_else(invalid)?;
        if position >= call.values.len() {
            return Err(ValueError::argument(0, "too few arguments for format()"));
        }
        let text = match call.output(position) {
            text if after.starts_with('s') => text.unwrap_or_default(),
            text => text.as_deref().map_or("NULL".to_owned(), quoted),
        };
        let columns =
            usize::from(format!("0{}", width.trim_start_matches('-')).parse::<u16>().map_err(|_| invalid())?);
        output +=
            &if width.starts_with('-') { format!("{text:<columns$}") } else { format!("{text:>columns$}") };
        check_size(output.len(), 1)?;
    }
    Ok(Value::text(output + rest))
}

/// A negative count is the number of characters to remove.
fn kept_count(call: &Call<'_>) -> usize {
    let count = call.integer(1).unsigned_abs() as usize;
    if call.integer(1) < 0 { call.text(0).chars().count().saturating_sub(count) } else { count }
}

/// Returns the items from `start`, which may lie before the first, and at most up to `start + count`.
pub(super) fn slice<T>(
    items: impl Iterator<Item = T>,
    start: i64,
    count: Option<i64>,
) -> Outcome<impl Iterator<Item = T>> {
    if count.is_some_and(i64::is_negative) {
        return Err(ValueError::undefined("negative substring length not allowed"));
    }
    let index = |position: i64| usize::try_from(position - 1).unwrap_or(0);
    Ok(items.take(count.map_or(usize::MAX, |count| index(start + count))).skip(index(start)))
}

fn substring(call: &Call<'_>) -> Outcome {
    collected(slice(call.text(0).chars(), call.integer(1), call.value(2).as_bigint())?)
}

fn overlay(call: &Call<'_>) -> Outcome {
    let start = call.integer(2);
    let end = start + call.integer_or(3, call.text(1).chars().count() as i64);
    i32::try_from(end).or(Err(ValueError::OutOfRange("integer")))?;
    let before = slice(call.text(0).chars(), 1, Some(start - 1))?;
    collected(before.chain(call.text(1).chars()).chain(slice(call.text(0).chars(), end, None)?))
}

fn pad(call: &Call<'_>) -> Outcome {
    let length = usize::try_from(call.integer(1)).unwrap_or(0);
    check_size(length, 1)?;
    let kept = call.text(0).chars().take(length);
    let filling = call.text_or(2, " ").chars().cycle().take(length - kept.clone().count());
    if call.name() == "lpad" { collected(filling.chain(kept)) } else { collected(kept.chain(filling)) }
}

fn trim(call: &Call<'_>) -> Outcome {
    let is_removed = |symbol| call.text_or(1, " ").contains(symbol);
    Ok(Value::text(match call.name() {
        "ltrim" => call.text(0).trim_start_matches(is_removed),
        "rtrim" => call.text(0).trim_end_matches(is_removed),
        _ => call.text(0).trim_matches(is_removed),
    }))
}

fn fields<'a>(text: &'a str, delimiter: &str) -> Vec<&'a str> {
    if delimiter.is_empty() { vec![text] } else { text.split(delimiter).collect() }
}

fn split_part(call: &Call<'_>) -> Outcome {
    let fields = fields(call.text(0), call.text(1));
    let index = match call.integer(2) {
        0 => return Err(ValueError::argument(2, "field position must not be zero")),
        position @ 1.. => position - 1,
        position => position,
    };
    Ok(Value::text(crate::json_text::position(index, fields.len()).map_or("", |position| fields[position])))
}

/// Without a delimiter, each character is an element. The third argument is the text of a NULL element.
fn split(call: &Call<'_>) -> Outcome {
    let text = call.text(0);
    let parts = match call.value(1) {
        _ if !call.has(0) => return Ok(Value::Null),
        _ if text.is_empty() => Vec::new(),
        Value::Null => text.split_inclusive(|_| true).collect(),
        _ => fields(text, call.text(1)),
    };
    check_size(parts.len(), size_of::<Value>())?;
    let element =
        |part: &str| if call.has(2) && part == call.text(2) { Value::Null } else { Value::text(part) };
    Ok(Value::array(parts.into_iter().map(element).collect()))
}
