//! Conversions between strings and bytes: `ENCODE`, `FROM_BYTES`, `TO_BYTES`, `MD5` and `UUID`.

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use md5::{Digest, Md5};
use tidemill_sql_core::value::Value;

use super::super::overload::{failure, mismatch};
use super::super::signature::{EvaluationError, Outcome};

/// Padding is optional when decoding, as in Java.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Hex,
    Utf8,
    Ascii,
    Base64,
}

impl Encoding {
    fn find(name: &str) -> Result<Self, EvaluationError> {
        match name.to_ascii_lowercase().as_str() {
            "hex" => Ok(Self::Hex),
            "utf8" => Ok(Self::Utf8),
            "ascii" => Ok(Self::Ascii),
            "base64" => Ok(Self::Base64),
            _ => Err(EvaluationError(format!(
                "Unknown encoding type '{name}'. Supported formats are 'hex', 'utf8', 'ascii', and 'base64'."
            ))),
        }
    }

    /// Converts bytes to a string in this encoding.
    fn write(self, bytes: &[u8]) -> String {
        match self {
            Self::Hex => hex::encode(bytes),
            Self::Utf8 => String::from_utf8_lossy(bytes).into_owned(),
            Self::Ascii => bytes
                .iter()
                .map(|byte| if byte.is_ascii() { char::from(*byte) } else { '\u{fffd}' })
                .collect(),
            Self::Base64 => BASE64.encode(bytes),
        }
    }

    /// Converts a string in this encoding to bytes.
    fn read(self, text: &str) -> Result<Vec<u8>, EvaluationError> {
        match self {
            Self::Hex => {
                hex::decode(text).map_err(|_| EvaluationError(format!("'{text}' is not hexadecimal")))
            }
            Self::Utf8 => Ok(text.as_bytes().to_vec()),
            Self::Ascii => Ok(text
                .chars()
                .map(|character| u8::try_from(character).ok().filter(u8::is_ascii).unwrap_or(b'?'))
                .collect()),
            Self::Base64 => BASE64
                .decode(text)
                .map_err(|error| EvaluationError(format!("'{text}' is not Base64: {error}"))),
        }
    }
}

pub(in crate::functions) fn check_encoding(name: &str) -> Result<(), EvaluationError> {
    Encoding::find(name).map(drop)
}

pub(super) fn from_bytes(values: &[Value]) -> Outcome {
    let [Value::Bytes(bytes), Value::String(encoding)] = values else { return mismatch(values) };
    let encoding = Encoding::find(encoding)?;
    let text = encoding.write(bytes);
    Ok(Value::text(if encoding == Encoding::Hex { text.to_uppercase() } else { text }))
}

pub(super) fn to_bytes(values: &[Value]) -> Outcome {
    let [Value::String(text), Value::String(encoding)] = values else { return mismatch(values) };
    Ok(Value::Bytes(Encoding::find(encoding)?.read(text)?.into()))
}

pub(super) fn encode(values: &[Value]) -> Outcome {
    let [Value::String(text), Value::String(from), Value::String(to)] = values else {
        return mismatch(values);
    };
    let (from, to) = match (Encoding::find(from), Encoding::find(to)) {
        (Ok(from), Ok(to)) if from != to => (from, to),
        _ => return failure("Supported input and output encodings are: hex, utf8, ascii and base64"),
    };
    let bytes = match from {
        Encoding::Hex => from.read(&hex_digits(text))?,
        // Accept the URL-safe alphabet too, and skip other characters.
        Encoding::Base64 => {
            let text = text.replace('-', "+").replace('_', "/");
            from.read(
                &text
                    .split('=')
                    .next()
                    .unwrap_or_default()
                    .replace(|character: char| !is_base64(character), ""),
            )?
        }
        _ => from.read(text)?,
    };
    Ok(Value::text(to.write(&bytes)))
}

fn is_base64(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '+' || character == '/'
}

/// Returns the digits of `0xAB`, `X'AB'` or `AB`.
fn hex_digits(text: &str) -> String {
    if let Some(digits) = text.strip_prefix("0x") {
        return if digits.len() % 2 == 0 { digits.to_owned() } else { format!("0{digits}") };
    }
    let quoted = text.strip_prefix(['x', 'X']).and_then(|text| text.strip_prefix('\'')?.strip_suffix('\''));
    quoted.unwrap_or(text).to_owned()
}

pub(super) fn md5(values: &[Value]) -> Outcome {
    let [Value::String(text)] = values else { return mismatch(values) };
    Ok(Value::text(hex::encode(Md5::digest(text.as_bytes()))))
}

pub(super) fn uuid(values: &[Value]) -> Outcome {
    let bytes = match values {
        // Version 4, variant 1 (RFC 9562).
        [] => (rand::random::<u128>() & !(0xF << 76 | 0x3 << 62) | 0x4 << 76 | 0x2 << 62).to_be_bytes(),
        [Value::Bytes(bytes)] => match <[u8; 16]>::try_from(&**bytes) {
            Ok(bytes) => bytes,
            Err(_) => return Ok(Value::Null),
        },
        _ => return mismatch(values),
    };
    let digits = hex::encode(bytes);
    let groups = [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]];
    Ok(Value::text(groups.join("-")))
}
