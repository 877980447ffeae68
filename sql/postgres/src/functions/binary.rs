//! Functions of binary strings: digests and encodings (section 9.5 of the Postgres manual).

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use md5::Md5;
use sha2::{Digest as _, Sha224, Sha256, Sha384, Sha512};
use tidemill_sql_core::exact::ValueError;
use tidemill_sql_core::value::Value;

use super::text::slice;
use crate::call::{Call, count_value};
use crate::signature::{Definition, Outcome, strict};

/// The length of a line of Base64.
const LINE_CHARS: usize = 76;

pub(super) const FUNCTIONS: &[Definition] = &[
    strict("||(bytea, bytea) bytea", |call| bytea(&[call.bytes(0), call.bytes(1)].concat())),
    strict("length(bytea) int4", |call| count_value(call.bytes(0).len())),
    strict("substr or substring(bytea, int4) bytea", substring),
    strict("substr or substring(bytea, int4, int4) bytea", substring),
    strict("get_byte(bytea, int4) int4", |call| {
        let byte = usize::try_from(call.integer(1)).ok().and_then(|index| call.bytes(0).get(index));
        byte.map(|byte| Value::Integer((*byte).into())).ok_or(ValueError::OutOfRange("index"))
    }),
    strict("md5(T) text; T = text bytea", |call| Ok(Value::text(hex::encode(Md5::digest(call.bytes(0)))))),
    strict("sha224(bytea) bytea", |call| bytea(&Sha224::digest(call.bytes(0)))),
    strict("sha256(bytea) bytea", |call| bytea(&Sha256::digest(call.bytes(0)))),
    strict("sha384(bytea) bytea", |call| bytea(&Sha384::digest(call.bytes(0)))),
    strict("sha512(bytea) bytea", |call| bytea(&Sha512::digest(call.bytes(0)))),
    strict("encode(bytea, text) text", encode),
    strict("decode(text, text) bytea", decode),
    strict("convert_to(text, text) bytea", |call| check_utf8(call).and_then(|()| bytea(call.bytes(0)))),
    strict("convert_from(bytea, text) text", |call| {
        check_utf8(call)?;
        let text = std::str::from_utf8(call.bytes(0)).ok().filter(|text| !text.contains('\0'));
        text.map(Value::text)
            .ok_or_else(|| ValueError::undefined("invalid byte sequence for encoding \"UTF8\""))
    }),
];

fn bytea(bytes: &[u8]) -> Outcome {
    Ok(Value::Bytes(bytes.into()))
}

fn substring(call: &Call<'_>) -> Outcome {
    Ok(Value::Bytes(
        slice(call.bytes(0).iter().copied(), call.integer(1), call.value(2).as_bigint())?.collect(),
    ))
}

fn check_utf8(call: &Call<'_>) -> Outcome<()> {
    if call.text(1).replace('-', "").eq_ignore_ascii_case("utf8") {
        Ok(())
    } else {
        Err(ValueError::argument(1, "the only supported encoding is UTF8"))
    }
}

fn unknown_encoding(call: &Call<'_>) -> ValueError {
    ValueError::argument(1, format!("unrecognized encoding: \"{}\"", call.text(1)))
}

fn encode(call: &Call<'_>) -> Outcome {
    let escaped = |byte: &u8| match byte {
        0 | 0x80.. => format!("\\{byte:03o}"),
        b'\\' => "\\\\".to_owned(),
        _ => char::from(*byte).to_string(),
    };
    let line = |bytes: &[u8]| {
        BASE64_STANDARD.encode(bytes) + if bytes.len() * 4 == LINE_CHARS * 3 { "\n" } else { "" }
    };
    Ok(Value::text(match call.text(1).to_ascii_lowercase().as_str() {
        "hex" => hex::encode(call.bytes(0)),
        "base64" => call.bytes(0).chunks(LINE_CHARS * 3 / 4).map(line).collect(),
        "escape" => call.bytes(0).iter().map(escaped).collect(),
        _ => return Err(unknown_encoding(call)),
    }))
}

fn decode(call: &Call<'_>) -> Outcome {
    let compact: String = call.text(0).split_ascii_whitespace().collect();
    let invalid = || ValueError::syntax(call.text(1), call.text(0));
    match call.text(1).to_ascii_lowercase().as_str() {
        "hex" if call.text(0).split_ascii_whitespace().any(|digits| digits.len() % 2 == 1) => Err(invalid()),
        "hex" => bytea(&hex::decode(compact).map_err(|_| invalid())?),
        "base64" => bytea(&BASE64_STANDARD.decode(compact).map_err(|_| invalid())?),
        "escape" if call.text(0).starts_with("\\x") => Err(invalid()),
        "escape" => tidemill_sql_core::exact::parse_text(call.text(0), call.result(), call.zone()),
        _ => Err(unknown_encoding(call)),
    }
}
