//! Compiles a date pattern into a [`DateFormat`], which formats and parses with it.

use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::fields::Fields;
use crate::{read, write};

/// Bounds the recursion over optional sections.
const MAX_DEPTH: usize = 500;
/// The greatest width that Rust's formatting accepts.
const MAX_WIDTH: usize = u16::MAX as usize;
/// An error quotes this many characters of the pattern.
const QUOTED_CHARS: usize = 200;

/// The Java class whose rules a pattern follows. Most letters have the same meaning in both, but parsing
/// differs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// Lenient parsing: numbers may have any number of digits, and trailing input is ignored.
    SimpleDateFormat,
    /// Strict parsing: a field of two or more letters requires that many digits, and trailing input is an
    /// error.
    DateTimeFormatter,
}

/// An invalid or unsupported pattern.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid {dialect:?} pattern {pattern}: {reason}")]
pub struct PatternError {
    pattern: String,
    dialect: Dialect,
    reason: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PatternElement {
    Text(String),
    /// A pattern letter and its repeat count.
    Field(char, usize),
    Optional(Vec<PatternElement>),
}

/// A compiled pattern.
#[derive(Debug, Clone)]
pub struct DateFormat {
    pattern: String,
    dialect: Dialect,
    elements: Vec<PatternElement>,
}

impl DateFormat {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// [`PatternError`] if the pattern has an unsupported letter, an unclosed quote, an unmatched bracket, more
    /// than 500 nested brackets or a field of more than 65,535 letters.
    pub fn new(pattern: &str, dialect: Dialect) -> Result<Self, PatternError> {
        let error =
            |reason| PatternError { pattern: pattern.chars().take(QUOTED_CHARS).collect(), dialect, reason };
        let (elements, rest) = compile(pattern, dialect, 0).map_err(error)?;
        if !rest.is_empty() {
            return Err(error("unmatched closing bracket".to_owned()));
        }
        Ok(Self { pattern: pattern.to_owned(), dialect, elements })
    }

    /// Returns the pattern string.
    #[must_use]
    pub fn pattern(&self) -> &str {
        &self.pattern
    }

    /// Returns whether the pattern uses any of `letters` outside quotes.
    #[must_use]
    pub fn uses_any(&self, letters: &str) -> bool {
        uses_any(&self.elements, letters)
    }

    /// Formats milliseconds since the Unix epoch in `zone`. Returns `None` outside the years -9999 to 9999.
    #[must_use]
    pub fn format(&self, milliseconds: i64, zone: &TimeZone) -> Option<String> {
        let time = Timestamp::from_millisecond(milliseconds).ok()?.to_zoned(zone.clone());
        let mut text = String::new();
        write::write(&self.elements, self.dialect, &time, &mut text);
        Some(text)
    }

    /// Parses a string; returns `None` if it does not match the pattern.
    #[must_use]
    pub fn parse(&self, text: &str) -> Option<Fields> {
        let mut fields = Fields::default();
        let rest = read::read(&self.elements, self.dialect, text, &mut fields)?;
        (rest.is_empty() || self.dialect == Dialect::SimpleDateFormat).then_some(fields)
    }
}

fn uses_any(elements: &[PatternElement], letters: &str) -> bool {
    elements.iter().any(|element| match element {
        PatternElement::Text(_) => false,
        PatternElement::Field(letter, _) => letters.contains(*letter),
        PatternElement::Optional(elements) => uses_any(elements, letters),
    })
}

/// Compiles up to the end or a closing bracket, and returns the elements with the remaining pattern.
fn compile(pattern: &str, dialect: Dialect, depth: usize) -> Result<(Vec<PatternElement>, &str), String> {
    let (letters, has_parts) = match dialect {
        Dialect::SimpleDateFormat => ("yYMLdHhKkmsSaDEzZX", false),
        Dialect::DateTimeFormatter => ("yYuMLdHhKkmsSaDEzVZXx", true),
    };
    let mut elements = Vec::new();
    let mut rest = pattern;
    while let Some(letter) = rest.chars().next() {
        let after = &rest[letter.len_utf8()..];
        rest = match letter {
            '\'' => {
                let (text, after) = quoted(after).ok_or("unclosed quote")?;
                elements.push(PatternElement::Text(text));
                after
            }
            '[' if has_parts && depth == MAX_DEPTH => {
                return Err(format!("the limit is {MAX_DEPTH} nested brackets"));
            }
            '[' if has_parts => {
                let (part, after) = compile(after, dialect, depth + 1)?;
                elements.push(PatternElement::Optional(part));
                after.strip_prefix(']').ok_or("unclosed bracket")?
            }
            ']' if has_parts => break,
            _ if letters.contains(letter) => {
                let width = rest.chars().take_while(|next| *next == letter).count();
                if width > MAX_WIDTH {
                    return Err(format!("the limit is {MAX_WIDTH} letters in a field"));
                }
                elements.push(PatternElement::Field(letter, width));
                &rest[width..]
            }
            _ if letter.is_ascii_alphabetic() => return Err(format!("unsupported pattern letter {letter}")),
            _ => {
                elements.push(PatternElement::Text(letter.to_string()));
                after
            }
        };
    }
    Ok((elements, rest))
}

/// Reads a quoted literal up to its closing quote. Two consecutive quotes are one literal quote, inside or
/// outside a literal.
fn quoted(text: &str) -> Option<(String, &str)> {
    if let Some(after) = text.strip_prefix('\'') {
        return Some(("'".to_owned(), after));
    }
    let mut quoted = String::new();
    let mut rest = text;
    loop {
        let (part, after) = rest.split_once('\'')?;
        quoted.push_str(part);
        match after.strip_prefix('\'') {
            Some(next) => {
                quoted.push('\'');
                rest = next;
            }
            None => return Some((quoted, after)),
        }
    }
}
