//! Parses JAAS files, and the value of `sasl.jaas.config`: one login module with its options.
//!
//! ```text
//! org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password='a "b"';
//! ```
//!
//! The module name only documents the mechanism; no class is loaded. Quoting and comments follow Java's
//! `StreamTokenizer`, which Kafka uses.

use std::collections::BTreeMap;
use std::fmt;

/// A login module entry.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct JaasEntry {
    /// The class name of the login module.
    pub module: String,
    /// The options by name.
    pub options: BTreeMap<String, String>,
}

/// A syntax error. It gives a position and never quotes the input, which contains secrets.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("expected {expected} at character {position} of line {line}")]
pub struct JaasError {
    expected: &'static str,
    line: usize,
    position: usize,
}

struct Parser<'a> {
    text: &'a str,
    rest: &'a str,
}

impl JaasEntry {
    /// Parses an entry.
    ///
    /// # Errors
    /// [`JaasError`] unless the text is exactly one entry that ends with a semicolon.
    pub fn parse(text: &str) -> Result<Self, JaasError> {
        let mut parser = Parser { text, rest: text };
        let entry = parser.entry()?;
        parser.skip_space();
        if !parser.rest.is_empty() {
            return Err(parser.error("the end, after a single login module"));
        }
        Ok(entry)
    }

    /// Parses a JAAS file, a sequence of `Name { entries };`, and returns the entries of each section.
    ///
    /// # Errors
    /// [`JaasError`] if the file is malformed.
    pub fn parse_file(text: &str) -> Result<BTreeMap<String, Vec<Self>>, JaasError> {
        let mut parser = Parser { text, rest: text };
        let mut sections: BTreeMap<String, Vec<Self>> = BTreeMap::new();
        parser.skip_space();
        while !parser.rest.is_empty() {
            let entries = sections.entry(parser.value()?).or_default();
            if !parser.take('{') {
                return Err(parser.error("{ after the name of a section"));
            }
            while !parser.take('}') {
                entries.push(parser.entry()?);
            }
            parser.take(';');
            parser.skip_space();
        }
        Ok(sections)
    }
}

impl fmt::Debug for JaasEntry {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("JaasEntry").field("module", &self.module).finish_non_exhaustive()
    }
}

impl Parser<'_> {
    fn entry(&mut self) -> Result<JaasEntry, JaasError> {
        const FLAG: &str = "required, requisite, sufficient or optional";
        let module = self.word("the name of a login module")?;
        let flag = self.word(FLAG)?.to_ascii_lowercase();
        if !["required", "requisite", "sufficient", "optional"].contains(&flag.as_str()) {
            return Err(self.error(FLAG));
        }
        let mut options = BTreeMap::new();
        while !self.take(';') {
            let name = self.word("an option or a semicolon")?;
            if !self.take('=') {
                return Err(self.error("= (quote values that contain special characters)"));
            }
            options.insert(name, self.value()?);
        }
        Ok(JaasEntry { module, options })
    }

    fn error(&self, expected: &'static str) -> JaasError {
        let parsed = self.text[..self.text.len() - self.rest.len()].split('\n');
        let position = parsed.clone().next_back().unwrap_or_default().chars().count() + 1;
        JaasError { expected, line: parsed.count(), position }
    }

    fn skip_space(&mut self) {
        loop {
            self.rest = self.rest.trim_start();
            let Some(end) = [("//", "\n"), ("/*", "*/")]
                .into_iter()
                .find_map(|(start, end)| self.rest.starts_with(start).then_some(end))
            else {
                return;
            };
            self.rest = self.rest[2..].split_once(end).map_or("", |(_, rest)| rest);
        }
    }

    fn take(&mut self, symbol: char) -> bool {
        self.skip_space();
        self.rest.strip_prefix(symbol).inspect(|rest| self.rest = rest).is_some()
    }

    fn word(&mut self, expected: &'static str) -> Result<String, JaasError> {
        self.skip_space();
        let is_part = |character: char| character.is_alphanumeric() || "._-$*".contains(character);
        let (word, rest) =
            self.rest.split_at(self.rest.find(|next| !is_part(next)).unwrap_or(self.rest.len()));
        if word.is_empty() {
            return Err(self.error(expected));
        }
        self.rest = rest;
        Ok(word.to_owned())
    }

    fn value(&mut self) -> Result<String, JaasError> {
        let Some(quote) = ['"', '\''].into_iter().find(|quote| self.take(*quote)) else {
            return self.word("a value");
        };
        let mut value = String::new();
        let mut characters = self.rest.chars();
        while let Some(character) = characters.next() {
            if character == quote {
                self.rest = characters.as_str();
                return Ok(value);
            }
            value.extend(if character == '\\' { unescape(&mut characters) } else { Some(character) });
        }
        Err(self.error("a closing quote for the value that starts"))
    }
}

/// Reads the escape sequence after a backslash.
fn unescape(characters: &mut std::str::Chars<'_>) -> Option<char> {
    Some(match characters.next()? {
        first @ '0'..='7' => {
            let mut code = first.to_digit(8)?;
            for _ in 0..if first <= '3' { 2 } else { 1 } {
                let Some(digit) = characters.clone().next().and_then(|next| next.to_digit(8)) else { break };
                code = code * 8 + digit;
                characters.next();
            }
            char::from_u32(code)?
        }
        'a' => '\x07',
        'b' => '\x08',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        other => other,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_escapes_and_comments_are_read_as_in_java() {
        let text =
            "a.b.Module REQUIRED /* x */ username = alice // y\n password='a \"b\";//\\'\\\\\\101' e=\"\";";
        let entry = JaasEntry::parse(text).unwrap();
        assert_eq!(entry.module, "a.b.Module");
        assert_eq!(Vec::from_iter(entry.options.values()), ["", "a \"b\";//'\\A", "alice"]);
    }

    #[test]
    fn a_file_has_sections_with_several_modules() {
        let text =
            "// users\nsasl_ssl.KafkaServer {\n A required user_a=\"};\";\n B required;\n};\nClient {};";
        let sections = JaasEntry::parse_file(text).unwrap();
        assert_eq!(sections["sasl_ssl.KafkaServer"][0].options["user_a"], "};");
        assert_eq!((sections["sasl_ssl.KafkaServer"].len(), sections["Client"].len()), (2, 0));
        let error = JaasEntry::parse_file("KafkaServer {\n A required;").unwrap_err().to_string();
        assert!(error.ends_with("character 13 of line 2"), "{error}");
    }

    #[test]
    fn errors_give_a_position_and_no_input() {
        for (text, expected) in [
            ("", "login module at character 1"),
            ("M password=\"canary\";", "required"),
            ("M required password=\"canary\"", "semicolon at character 29"),
            ("M required password=\"canary;", "closing quote"),
            ("M required password=x canary;", "quote values"),
            ("M required; N required password=canary;", "single login module"),
            ("M required password=\"canary\\", "closing quote"),
        ] {
            let error = JaasEntry::parse(text).unwrap_err().to_string();
            assert!(error.contains(expected) && !error.contains("canary"), "{text}: {error}");
        }
    }
}
