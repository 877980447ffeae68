//! The two row encodings in a batch's buffer.
//!
//! ```text
//! a line, for COPY:                      7 TAB a\tb TAB \N LF
//! length-prefixed, for array parameters: 1 "7" 3 "a<tab>b" NULL     (8-byte lengths; all bits set for null)
//! ```

use std::str;

const NULL: [u8; 8] = [0xff; 8];

/// From `start` on, replaces each byte that `form` maps by a backslash and the mapped byte.
pub(super) fn escape(text: &mut Vec<u8>, start: usize, form: impl Fn(u8) -> Option<u8>) {
    let Some(first) = text[start..].iter().position(|byte| form(*byte).is_some()) else { return };
    for byte in text.split_off(start + first) {
        match form(byte) {
            Some(letter) => text.extend([b'\\', letter]),
            None => text.push(byte),
        }
    }
}

/// Appends a value to a `COPY` line. `write` encodes the value, or returns false for null.
pub(super) fn add_to_line<E>(
    text: &mut Vec<u8>,
    write: impl FnOnce(&mut Vec<u8>) -> Result<bool, E>,
) -> Result<(), E> {
    let start = text.len();
    if write(text)? {
        escape(text, start, |byte| match byte {
            b'\\' => Some(b'\\'),
            b'\t' => Some(b't'),
            b'\n' => Some(b'n'),
            b'\r' => Some(b'r'),
            _ => None,
        });
    } else {
        text.extend_from_slice(b"\\N");
    }
    text.push(b'\t');
    Ok(())
}

/// Terminates a line that has at least one value.
pub(super) fn end_line(text: &mut [u8]) {
    if let Some(last) = text.last_mut() {
        *last = b'\n';
    }
}

/// Appends a length-prefixed value. `write` encodes the value, or returns false for null.
pub(super) fn add_length_prefixed<E>(
    text: &mut Vec<u8>,
    write: impl FnOnce(&mut Vec<u8>) -> Result<bool, E>,
) -> Result<(), E> {
    let count = text.len();
    text.extend_from_slice(&NULL);
    let start = text.len();
    if write(text)? {
        let length = (text.len() - start).to_ne_bytes();
        text[count..start].copy_from_slice(&length);
    }
    Ok(())
}

/// Removes the next length-prefixed value from a row.
pub(super) fn take_length_prefixed<'a>(row: &mut &'a [u8]) -> Option<&'a str> {
    let (length, rest) = row.split_first_chunk().expect("a row has a value for each column");
    *row = rest;
    if *length == NULL {
        return None;
    }
    let value;
    (value, *row) = rest.split_at(usize::from_ne_bytes(*length));
    Some(str::from_utf8(value).expect("values are encoded as UTF-8"))
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::*;

    const VALUES: [Option<&str>; 4] = [Some("a\tb\\\n"), None, Some(""), Some("\\N")];

    fn row(add: impl Fn(&mut Vec<u8>, Option<&str>) -> Result<(), Infallible>) -> Vec<u8> {
        let mut text = Vec::new();
        VALUES.iter().try_for_each(|value| add(&mut text, *value)).unwrap();
        text
    }

    fn write(text: &mut Vec<u8>, value: Option<&str>) -> Result<bool, Infallible> {
        text.extend(value.unwrap_or_default().bytes());
        Ok(value.is_some())
    }

    #[test]
    fn copy_lines_escape_special_characters() {
        let mut text = row(|text, value| add_to_line(text, |text| write(text, value)));
        end_line(&mut text);
        assert_eq!(String::from_utf8(text).unwrap(), "a\\tb\\\\\\n\t\\N\t\t\\\\N\n");
    }

    #[test]
    fn length_prefixed_values_round_trip() {
        let text = row(|text, value| add_length_prefixed(text, |text| write(text, value)));
        let mut rest = text.as_slice();
        assert_eq!(VALUES.map(|_| take_length_prefixed(&mut rest)), VALUES);
        assert!(rest.is_empty());
    }
}
