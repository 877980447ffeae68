//! A pull parser for JSON. It borrows from the input, skips unneeded values and keeps the digits of long
//! numbers.

use std::borrow::Cow;

use tidemill_text::plain_json_length;

use super::problem::Problem;

/// Maximum nesting depth of arrays and objects.
const MAX_DEPTH: u32 = 500;
/// Any number with this many digits fits in an `i64`.
const SHORT_DIGITS: usize = 18;

pub(in crate::formats) struct JsonCursor<'a> {
    text: &'a str,
    position: usize,
    depth: u32,
}

impl<'a> JsonCursor<'a> {
    pub(in crate::formats) fn new(text: &'a str) -> Self {
        Self { text, position: 0, depth: 0 }
    }

    /// Skips whitespace and returns the next byte.
    pub(in crate::formats) fn peek(&mut self) -> Option<u8> {
        loop {
            match self.text.as_bytes().get(self.position).copied() {
                Some(b' ' | b'\t' | b'\r' | b'\n') => self.position += 1,
                next => return next,
            }
        }
    }

    pub(in crate::formats) fn position(&self) -> usize {
        self.position
    }

    /// Rewinds to the start of a value to read it again.
    pub(super) fn return_to(&mut self, position: usize) {
        self.position = position;
    }

    /// Returns the text consumed since `position`.
    pub(in crate::formats) fn since(&self, position: usize) -> &'a str {
        &self.text[position..self.position]
    }

    fn take(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        self.position += usize::from(is_next);
        is_next
    }

    fn expect(&mut self, byte: u8) -> Result<(), Problem> {
        if self.take(byte) { Ok(()) } else { Err(self.unexpected()) }
    }

    pub(super) fn unexpected(&self) -> Problem {
        Problem::new(format!("invalid JSON at byte {}", self.position))
    }

    /// Reads an object: `field` reads a name and its value.
    pub(super) fn object(
        &mut self,
        field: impl FnMut(&mut Self) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        self.container(b'{', b'}', field)
    }

    /// Reads a name in an object, with its colon.
    pub(super) fn name(&mut self) -> Result<Cow<'a, str>, Problem> {
        self.peek();
        let name = self.string()?;
        self.expect(b':')?;
        Ok(name)
    }

    /// Reads an array: `element` reads a value.
    pub(super) fn array(
        &mut self,
        element: impl FnMut(&mut Self) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        self.container(b'[', b']', element)
    }

    fn container(
        &mut self,
        start: u8,
        end: u8,
        mut item: impl FnMut(&mut Self) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        self.expect(start)?;
        if self.take(end) {
            return Ok(());
        }
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(Problem::new(format!("JSON is nested more than {MAX_DEPTH} levels deep")));
        }
        item(self)?;
        while self.take(b',') {
            item(self)?;
        }
        self.depth -= 1;
        self.expect(end)
    }

    /// Reads a string, which must start at the current position.
    pub(super) fn string(&mut self) -> Result<Cow<'a, str>, Problem> {
        let text = self.text;
        let rest = text[self.position..].strip_prefix('"').ok_or_else(|| self.unexpected())?;
        let plain = plain_json_length(rest).ok_or_else(|| self.unexpected())?;
        if rest.as_bytes()[plain] == b'"' {
            self.position += plain + 2;
            return Ok(Cow::Borrowed(&rest[..plain]));
        }
        let mut unescaped = rest[..plain].to_owned();
        self.position += plain + 1;
        loop {
            let rest = &text[self.position..];
            let plain = plain_json_length(rest).ok_or_else(|| self.unexpected())?;
            unescaped.push_str(&rest[..plain]);
            self.position += plain + 1;
            match rest.as_bytes()[plain] {
                b'"' => return Ok(Cow::Owned(unescaped)),
                b'\\' => unescaped.push(self.escaped()?),
                _ => return Err(self.unexpected()),
            }
        }
    }

    /// Reads what follows a backslash.
    fn escaped(&mut self) -> Result<char, Problem> {
        let escape = self.text.as_bytes().get(self.position).copied();
        self.position += 1;
        Ok(match escape {
            Some(escape @ (b'"' | b'\\' | b'/')) => char::from(escape),
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(b'n') => '\n',
            Some(b'r') => '\r',
            Some(b't') => '\t',
            Some(b'u') => {
                let first = self.code_unit()?;
                let second = if matches!(first, 0xD800..0xDC00) { self.low_surrogate() } else { None };
                // An unpaired surrogate becomes U+FFFD.
                let mut characters = char::decode_utf16(std::iter::once(first).chain(second));
                characters.next().and_then(Result::ok).unwrap_or(char::REPLACEMENT_CHARACTER)
            }
            _ => {
                self.position -= 1;
                return Err(self.unexpected());
            }
        })
    }

    /// Consumes the next escape only if it is the second half of a surrogate pair.
    fn low_surrogate(&mut self) -> Option<u16> {
        let start = self.position;
        if self.take_text("\\u")
            && let Ok(unit @ 0xDC00..0xE000) = self.code_unit()
        {
            return Some(unit);
        }
        self.return_to(start);
        None
    }

    fn code_unit(&mut self) -> Result<u16, Problem> {
        let digits = self.text.get(self.position..self.position + 4);
        let digits = digits.filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()));
        let unit = digits.and_then(|digits| u16::from_str_radix(digits, 16).ok());
        self.position += if unit.is_some() { 4 } else { 0 };
        unit.ok_or_else(|| self.unexpected())
    }

    /// Fast path for short positive integers. Other numbers are left to [`number`](Self::number).
    pub(super) fn short_whole(&mut self) -> Option<i64> {
        let rest = &self.text.as_bytes()[self.position..];
        let mut number = 0;
        let mut count = 0;
        while let Some(digit @ b'0'..=b'9') = rest.get(count).copied()
            && count < SHORT_DIGITS
        {
            number = number * 10 + i64::from(digit - b'0');
            count += 1;
        }
        let goes_on = matches!(rest.get(count), Some(b'0'..=b'9' | b'.' | b'e' | b'E'));
        if goes_on || !matches!(rest.first(), Some(b'1'..=b'9')) {
            return None;
        }
        self.position += count;
        Some(number)
    }

    /// Reads a number as it was written.
    pub(super) fn number(&mut self) -> Result<&'a str, Problem> {
        let start = self.position;
        let digits = |reader: &mut Self| {
            let rest = &reader.text.as_bytes()[reader.position..];
            let count = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
            reader.position += count;
            if count > 0 { Ok(count) } else { Err(reader.unexpected()) }
        };
        self.skip_one_of(b"-");
        let begins_with_zero = self.text.as_bytes().get(self.position) == Some(&b'0');
        if digits(self)? > 1 && begins_with_zero {
            return Err(self.unexpected());
        }
        if self.skip_one_of(b".") {
            digits(self)?;
        }
        if self.skip_one_of(b"eE") {
            self.skip_one_of(b"+-");
            digits(self)?;
        }
        Ok(self.since(start))
    }

    fn skip_one_of(&mut self, bytes: &[u8]) -> bool {
        let is_next = self.text.as_bytes().get(self.position).is_some_and(|byte| bytes.contains(byte));
        self.position += usize::from(is_next);
        is_next
    }

    /// Consumes `text` if it comes next, byte for byte.
    pub(in crate::formats) fn take_text(&mut self, text: &str) -> bool {
        let is_next = self.text.as_bytes()[self.position..].starts_with(text.as_bytes());
        self.position += if is_next { text.len() } else { 0 };
        is_next
    }

    /// Consumes a required keyword, such as `null`.
    pub(super) fn word(&mut self, word: &str) -> Result<(), Problem> {
        if self.take_text(word) { Ok(()) } else { Err(self.unexpected()) }
    }

    /// Reads a boolean.
    pub(super) fn boolean(&mut self) -> Result<bool, Problem> {
        let value = self.text[self.position..].starts_with('t');
        self.word(if value { "true" } else { "false" })?;
        Ok(value)
    }

    /// Validates and skips any value.
    pub(in crate::formats) fn skip(&mut self) -> Result<(), Problem> {
        match self.peek() {
            Some(b'{') => self.object(|reader| {
                reader.name()?;
                reader.skip()
            }),
            Some(b'[') => self.array(Self::skip),
            Some(b'"') => self.string().map(drop),
            Some(b't' | b'f') => self.boolean().map(drop),
            Some(b'n') => self.word("null"),
            _ => self.number().map(drop),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const PARTS: &[&str] = &[
        "{", "}", "[", "]", "{}", "[]", "{\"a\":", ":", ",", "\"", "\"é\"", "\\n", "\\", "\u{1}", " ", "0",
        "-", ".5", "12", "e+3", "true", "null", "nul",
    ];

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(4000))]

        #[test]
        fn accepts_the_same_input_as_serde_json(parts in prop::collection::vec(prop::sample::select(PARTS), 0..12)) {
            let text = parts.concat();
            let mut reader = JsonCursor::new(&text);
            let is_json = reader.skip().is_ok() && reader.peek().is_none();
            prop_assert_eq!(is_json, serde_json::from_str::<serde::de::IgnoredAny>(&text).is_ok(), "{}", text);
        }

        #[test]
        fn strings_round_trip(text in any::<String>()) {
            let json = serde_json::to_string(&text).unwrap();
            prop_assert_eq!(JsonCursor::new(&json).string().unwrap(), text);
        }
    }

    #[test]
    fn escapes_become_characters() {
        let text = r#""\u00e9\ud83d\ude00\ud83d\n\/""#;
        assert_eq!(JsonCursor::new(text).string().unwrap(), "é😀\u{fffd}\n/");
    }

    #[test]
    fn deep_nesting_is_an_error() {
        assert!(JsonCursor::new(&"[".repeat(100_000)).skip().is_err());
        assert!(JsonCursor::new(&"{\"a\":".repeat(100_000)).skip().is_err());
    }

    #[test]
    fn the_escape_after_an_unpaired_surrogate_is_kept() {
        let text = r#""\ud83d\u0041\ud83d\ud83d\ude00""#;
        assert_eq!(JsonCursor::new(text).string().unwrap(), "\u{fffd}A\u{fffd}😀");
    }
}
