//! Reads text files in common encodings, and parses the `java.util.Properties` format.
//!
//! ```text
//! # comment            ! comment
//! key=value            key: value            key value            key
//! long.list = first,\
//!             second                        (leading blanks of a continued line are dropped)
//! escapes: \t \n \r \f \\ \= \: \# \! and \u0041
//! ```
//! A repeated key keeps its last value. Unlike in Java, trailing blanks are dropped; write `\u0020` to keep one.

use std::io;
use std::iter::Peekable;
use std::path::{Path, PathBuf};
use std::str::Chars;

use crate::Properties;

/// A `\u` escape that does not encode a character.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: invalid escape sequence {sequence}; write a backslash as \\\\")]
#[non_exhaustive]
pub struct InvalidEscape {
    /// The line number, from 1.
    pub line: usize,
    /// The sequence as written.
    pub sequence: String,
}

/// Why a properties file cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum FileError {
    /// The file cannot be read.
    #[error("cannot read {}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The file is malformed.
    #[error("cannot use {}", path.display())]
    Syntax {
        /// The file.
        path: PathBuf,
        /// The malformed escape.
        source: InvalidEscape,
    },
}

/// Decodes UTF-8 or UTF-16, with or without a byte order mark, or else Latin-1. All line ends become `\n`.
#[must_use]
pub fn decode(bytes: &[u8]) -> String {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&bytes.as_chunks().0.iter().copied().map(unit).collect::<Vec<_>>())
    };
    let text = match bytes {
        [0xFF, 0xFE, ..] | [1..=u8::MAX, 0, ..] => utf16(bytes, u16::from_le_bytes),
        [0xFE, 0xFF, ..] | [0, 1..=u8::MAX, ..] => utf16(bytes, u16::from_be_bytes),
        [0xEF, 0xBB, 0xBF, bytes @ ..] | bytes => match std::str::from_utf8(bytes) {
            Ok(text) => text.to_owned(),
            Err(_) => bytes.iter().copied().map(char::from).collect(),
        },
    };
    normalise(&text)
}

fn normalise(text: &str) -> String {
    text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n")
}

/// Reads a text file in any encoding that [`decode`] knows.
///
/// # Errors
/// [`FileError::Read`] if the file cannot be read.
pub fn read_text(path: &Path) -> Result<String, FileError> {
    let bytes = std::fs::read(path).map_err(|source| FileError::Read { path: path.to_owned(), source })?;
    Ok(decode(&bytes))
}

/// Reads a `.properties` file.
///
/// # Errors
/// [`FileError`] if the file cannot be read or has a malformed escape.
pub fn read_properties(path: impl AsRef<Path>) -> Result<Properties, FileError> {
    let path = path.as_ref();
    let text = read_text(path)?;
    parse_properties(&text).map_err(|source| FileError::Syntax { path: path.to_owned(), source })
}

/// Parses the text of a `.properties` file.
///
/// # Errors
/// [`InvalidEscape`] if `\u` is not followed by the four hexadecimal digits of a character.
pub fn parse_properties(text: &str) -> Result<Properties, InvalidEscape> {
    let text = normalise(text);
    let mut properties = Properties::new();
    let mut lines = text.lines().zip(1..).peekable();
    while let Some((first, number)) = lines.next() {
        let mut logical = first.trim().to_owned();
        if logical.is_empty() || logical.starts_with(['#', '!']) {
            continue;
        }
        // `delimiter=\ ` sets a blank, unless an indented line continues it.
        let is_continued = lines.peek().is_some_and(|(next, _)| next.starts_with([' ', '\t']));
        if logical.ends_with("=\\") && first.ends_with(' ') && !is_continued {
            logical.push(' ');
        }
        while logical.chars().rev().take_while(|character| *character == '\\').count() % 2 == 1 {
            logical.pop();
            let Some((next, _)) = lines.next() else { break };
            logical.push_str(next.trim());
        }
        let (key, value) = split(&logical).map_err(|sequence| InvalidEscape { line: number, sequence })?;
        properties.insert(key, value);
    }
    Ok(properties)
}

/// Splits a logical line into key and value; the error is a malformed escape.
fn split(logical: &str) -> Result<(String, String), String> {
    let mut characters = logical.chars().peekable();
    let key = unescape(&mut characters, |character| character.is_whitespace() || "=:".contains(character))?;
    skip_blanks(&mut characters);
    if characters.next_if(|character| "=:".contains(*character)).is_some() {
        skip_blanks(&mut characters);
    }
    Ok((key, unescape(&mut characters, |_| false)?))
}

fn skip_blanks(characters: &mut Peekable<Chars<'_>>) {
    while characters.next_if(|character| character.is_whitespace()).is_some() {}
}

/// Reads up to the first unescaped character that `is_end` accepts.
fn unescape(characters: &mut Peekable<Chars<'_>>, is_end: impl Fn(char) -> bool) -> Result<String, String> {
    // A character beyond U+FFFF is written as two escapes.
    let mut units: Vec<u16> = Vec::new();
    while let Some(character) = characters.next_if(|character| !is_end(*character)) {
        let character = match (character == '\\').then(|| characters.next()).flatten() {
            None => character,
            Some('t') => '\t',
            Some('n') => '\n',
            Some('r') => '\r',
            Some('f') => '\u{c}',
            Some('u') => {
                let digits: String = characters.by_ref().take(4).collect();
                let unit = u16::from_str_radix(&digits, 16).ok().filter(|_| digits.len() == 4);
                units.push(unit.ok_or_else(|| format!("\\u{digits}"))?);
                continue;
            }
            Some(other) => other,
        };
        units.extend_from_slice(character.encode_utf16(&mut [0; 2]));
    }
    let text: Result<String, _> = char::decode_utf16(units).collect();
    text.map_err(|error| format!("\\u{:04x}", error.unpaired_surrogate()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEAN: &str =
        "first=1\n# Müller\nuser: José\nkey value\nlist=one,\\\n   two\na\\=b=c \\\\ \\u00e4\nalone\n";

    #[test]
    fn lines_are_read_as_java_reads_them() {
        let expected = [
            ("a=b", "c \\ ä"),
            ("alone", ""),
            ("first", "1"),
            ("key", "value"),
            ("list", "one,two"),
            ("user", "José"),
        ];
        let expected = Properties::from(expected.map(|(key, value)| (key.to_owned(), value.to_owned())));
        assert_eq!(parse_properties(CLEAN).unwrap(), expected);
        let parsed = parse_properties("a=\\ \nb=\\ud83c\\udf0a\\u0020\na2=1\na2=2").unwrap();
        assert_eq!([&parsed["a"], &parsed["b"], &parsed["a2"]], [" ", "🌊 ", "2"]);
        assert_eq!(parse_properties("ok=1\npath=C:\\users").unwrap_err().line, 2);
    }

    #[test]
    fn encodings_line_ends_and_trailing_blanks_change_nothing() {
        for line_end in ["\n", "\r\n", "\r", " \t\n", "  \r\n"] {
            let text = CLEAN.replace('\n', line_end);
            let marked = format!("\u{feff}{text}");
            let mut variants: Vec<Vec<u8>> = vec![text.chars().map(|character| character as u8).collect()];
            for text in [&text, &marked] {
                variants.push(text.clone().into_bytes());
                variants.push(text.encode_utf16().flat_map(u16::to_le_bytes).collect());
                variants.push(text.encode_utf16().flat_map(u16::to_be_bytes).collect());
            }
            for bytes in variants {
                assert_eq!(parse_properties(&decode(&bytes)), parse_properties(CLEAN), "{bytes:?}");
            }
        }
    }
}
