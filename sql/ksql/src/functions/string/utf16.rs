//! String lengths and substrings in UTF-16 code units, as in Java.

use std::sync::Arc;

/// Returns the length in UTF-16 code units.
pub(super) fn length(text: &str) -> usize {
    if text.is_ascii() { text.len() } else { text.encode_utf16().count() }
}

/// Returns the code units from `start` up to `end`, clamped to the string. A split surrogate pair becomes
/// U+FFFD.
pub(super) fn part(text: &str, start: usize, end: usize) -> Arc<str> {
    if text.is_ascii() {
        let end = end.min(text.len());
        return text[start.min(end)..end].into();
    }
    let units: Vec<u16> = text.encode_utf16().take(end).skip(start).collect();
    String::from_utf16_lossy(&units).into()
}
