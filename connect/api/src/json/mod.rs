//! Connect values as JSON.
//!
//! `schema` and `payload` read the two parts of `JsonConverter`'s envelope. `writer` writes values, optionally with a
//! `plan`, through the low-level functions of this file.

mod payload;
mod plan;
mod schema;
mod writer;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tidemill_text::plain_json_length;

pub use payload::Payload;
#[doc(hidden)]
pub use plan::SerializationPlan;
pub use schema::read_schema;
#[doc(hidden)]
pub use writer::{FloatNotation, JsonWriter, LogicalTypeWriter, MapNotation};

/// Writes a JSON string, with a fast path for strings that need no escaping.
#[inline]
pub fn write_text(json: &mut Vec<u8>, text: &str) {
    if plain_json_length(text).is_some() {
        serde_json::to_writer(json, text).expect("a string serializes to JSON in memory");
        return;
    }
    json.push(b'"');
    json.extend_from_slice(text.as_bytes());
    json.push(b'"');
}

/// Writes bytes as a base64 JSON string.
pub fn write_bytes(json: &mut Vec<u8>, bytes: &[u8]) {
    json.push(b'"');
    let begin = json.len();
    json.resize(begin + bytes.len().div_ceil(3) * 4, 0);
    STANDARD
        .encode_slice(bytes, &mut json[begin..])
        .expect("the buffer has four bytes per three input bytes");
    json.push(b'"');
}

/// Writes comma-separated items between a pair of brackets, `[]` or `{}`.
pub fn write_list<T>(
    json: &mut Vec<u8>,
    [open, close]: &[u8; 2],
    items: impl IntoIterator<Item = T>,
    mut write: impl FnMut(&mut Vec<u8>, T),
) {
    json.push(*open);
    for (index, item) in items.into_iter().enumerate() {
        if index > 0 {
            json.push(b',');
        }
        write(json, item);
    }
    json.push(*close);
}

/// Truncates a value for an error message.
#[must_use]
pub fn shortened(text: &str) -> String {
    const MAX_CHARS: usize = 100;
    let mut short: String = text.chars().take(MAX_CHARS).collect();
    if short.len() < text.len() {
        short.push('…');
    }
    short
}
