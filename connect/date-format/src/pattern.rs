//! Patterns, as they are compiled.

use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::fields::Fields;
use crate::{read, write};

/// The class of Java that a pattern is for. Most letters mean the same to both, but they read texts differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// Numbers have any number of digits, and what follows behind the pattern does not count.
    SimpleDateFormat,
    /// Two letters or more stand for as many digits, and nothing may follow.
    DateTimeFormatter,
}

/// A pattern that cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{pattern} is no pattern of {dialect:?} that can be used: {reason}")]
pub struct PatternError {
    pattern: String,
    dialect: Dialect,
    reason: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Element {
    Text(String),
    /// A letter, and how often it stands.
    Field(char, usize),
    Optional(Vec<Element>),
}

/// A compiled pattern.
#[derive(Debug, Clone)]
pub struct DateFormat {
    pattern: String,
    dialect: Dialect,
    elements: Vec<Element>,
}

impl DateFormat {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// [`PatternError`] if it has letters that mean nothing, or a quote or bracket without its end.
    pub fn new(pattern: &str, dialect: Dialect) -> Result<Self, PatternError> {
        let error = |reason| PatternError { pattern: pattern.to_owned(), dialect, reason };
        let (elements, rest) = compile(pattern, dialect).map_err(error)?;
        if !rest.is_empty() {
            return Err(error("a bracket has no beginning".to_owned()));
        }
        Ok(Self { pattern: pattern.to_owned(), dialect, elements })
    }

    /// Returns the text of the pattern.
    #[must_use]
    pub fn pattern(&self) -> &str {
        &self.pattern
    }

    /// Says whether the pattern has one of these letters, outside of quotes.
    #[must_use]
    pub fn uses_any(&self, letters: &str) -> bool {
        uses_any(&self.elements, letters)
    }

    /// Writes a time, given in milliseconds since the Unix epoch, as it is in a zone; nothing if it is outside of the years -9999 to
    /// 9999.
    #[must_use]
    pub fn format(&self, milliseconds: i64, zone: &TimeZone) -> Option<String> {
        let time = Timestamp::from_millisecond(milliseconds).ok()?.to_zoned(zone.clone());
        let mut text = String::new();
        write::write(&self.elements, self.dialect, &time, &mut text);
        Some(text)
    }

    /// Reads a text; nothing if it is not of the pattern.
    #[must_use]
    pub fn parse(&self, text: &str) -> Option<Fields> {
        let mut fields = Fields::default();
        let rest = read::read(&self.elements, self.dialect, text, &mut fields)?;
        (rest.is_empty() || self.dialect == Dialect::SimpleDateFormat).then_some(fields)
    }
}

fn uses_any(elements: &[Element], letters: &str) -> bool {
    elements.iter().any(|element| match element {
        Element::Text(_) => false,
        Element::Field(letter, _) => letters.contains(*letter),
        Element::Optional(elements) => uses_any(elements, letters),
    })
}

/// Reads up to the end or up to a bracket that closes, and returns what is left.
fn compile(pattern: &str, dialect: Dialect) -> Result<(Vec<Element>, &str), String> {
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
                let (text, after) = quoted(after).ok_or("a quote has no end")?;
                elements.push(Element::Text(text));
                after
            }
            '[' if has_parts => {
                let (part, after) = compile(after, dialect)?;
                elements.push(Element::Optional(part));
                after.strip_prefix(']').ok_or("a bracket has no end")?
            }
            ']' if has_parts => break,
            _ if letters.contains(letter) => {
                let width = rest.chars().take_while(|next| *next == letter).count();
                elements.push(Element::Field(letter, width));
                &rest[width..]
            }
            _ if letter.is_ascii_alphabetic() => return Err(format!("{letter} has no meaning here")),
            _ => {
                elements.push(Element::Text(letter.to_string()));
                after
            }
        };
    }
    Ok((elements, rest))
}

/// Reads up to the quote that ends a text; two of them are one of the text, and a quote alone.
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
