//! What all who write values as JSON have in common, whatever they make of them.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tidemill_text::plain_json_length;

/// Writes a text. Most have nothing to escape.
#[inline]
pub fn write_text(json: &mut Vec<u8>, text: &str) {
    if plain_json_length(text).is_some() {
        serde_json::to_writer(json, text).expect("a text becomes JSON in memory");
        return;
    }
    json.push(b'"');
    json.extend_from_slice(text.as_bytes());
    json.push(b'"');
}

/// Writes bytes as base64, which has nothing to escape.
pub fn write_bytes(json: &mut Vec<u8>, bytes: &[u8]) {
    json.push(b'"');
    let begin = json.len();
    json.resize(begin + bytes.len().div_ceil(3) * 4, 0);
    STANDARD.encode_slice(bytes, &mut json[begin..]).expect("three bytes become four letters");
    json.push(b'"');
}

/// Writes items with commas between them, in brackets: `[]` or `{}`.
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
