//! Parses JSON lazily, one level at a time, so that unused parts are skipped and numbers keep their digits.

use std::collections::HashMap;
use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use tidemill_sql_core::value::Decimal;

use super::super::signature::EvaluationError;

/// The source text of a JSON value. As in ksqlDB, input after the first value is ignored.
#[derive(Clone, Copy)]
pub(super) struct Json<'a>(&'a str);

impl<'a> Json<'a> {
    /// Reads the first JSON value; `None` if the input is empty.
    pub(super) fn read(text: &'a str) -> Result<Option<Self>, EvaluationError> {
        let first = serde_json::Deserializer::from_str(text).into_iter::<&RawValue>().next().transpose();
        let error = |_| EvaluationError(format!("Invalid JSON format:{text}"));
        Ok(first.map_err(error)?.map(|value| Self(value.get())))
    }

    /// Returns the elements of an array.
    pub(super) fn elements(self) -> Option<Vec<Self>> {
        let elements = self.0.starts_with('[').then(|| serde_json::from_str::<Vec<&RawValue>>(self.0));
        Some(elements?.ok()?.into_iter().map(|value| Self(value.get())).collect())
    }

    /// Returns the fields of an object.
    pub(super) fn fields(self) -> Option<Vec<(String, Self)>> {
        Some(unique(self.written_fields()?.into_iter().map(|(name, value)| (name.text(), value)).collect()))
    }

    /// Returns a field of an object.
    pub(super) fn field(self, name: &str) -> Option<Self> {
        self.written_fields()?
            .into_iter()
            .rev()
            .find(|(written, _)| written.is_text(name))
            .map(|(_, value)| value)
    }

    fn written_fields(self) -> Option<Vec<(Self, Self)>> {
        let fields = self.0.starts_with('{').then(|| serde_json::from_str::<Fields<'_>>(self.0));
        Some(fields?.ok()?.0)
    }

    /// Returns whether this is a JSON string equal to `text`.
    pub(super) fn is_text(self, text: &str) -> bool {
        let quoted = self.0.strip_prefix('"').and_then(|quoted| quoted.strip_suffix('"'));
        quoted.is_some_and(|quoted| if quoted.contains('\\') { self.text() == text } else { quoted == text })
    }

    /// Returns the JSON as it was written.
    pub(super) fn source(self) -> &'a str {
        self.0
    }

    /// Returns a string's content, or compact JSON for other values.
    pub(super) fn text(self) -> String {
        serde_json::from_str(self.0).unwrap_or_else(|_| self.compact())
    }

    /// Returns the JSON without whitespace and with exponents expanded to plain notation.
    pub(super) fn compact(self) -> String {
        let mut result = String::with_capacity(self.0.len());
        let mut rest = self.0;
        while let Some(first) = rest.chars().next() {
            let length = match first {
                '"' => string_length(rest),
                '-' | '0'..='9' => rest
                    .find(|character: char| !character.is_ascii_alphanumeric() && !"+-.".contains(character))
                    .unwrap_or(rest.len()),
                _ => first.len_utf8(),
            };
            let (token, after) = rest.split_at(length);
            match first {
                '"' if token.contains('\\') => result.push_str(&normal_string(token)),
                '-' | '0'..='9' if token.contains(['e', 'E']) => result.push_str(&plain_number(token)),
                _ if first.is_ascii_whitespace() => {}
                _ => result.push_str(token),
            }
            rest = after;
        }
        result
    }
}

/// Returns the length of the string literal at the start of valid JSON, including the quotes.
fn string_length(text: &str) -> usize {
    let mut is_escaped = false;
    let end = text.bytes().skip(1).position(|byte| {
        let is_end = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    });
    end.map_or(text.len(), |end| end + 2)
}

fn normal_string(token: &str) -> String {
    let string = serde_json::from_str::<String>(token);
    string.and_then(|string| serde_json::to_string(&string)).unwrap_or_else(|_| token.to_owned())
}

fn plain_number(token: &str) -> String {
    token.parse::<Decimal>().map_or_else(|_| token.to_owned(), |number| number.to_string())
}

/// Deduplicates fields, keeping each name's first position and last value.
pub(super) fn unique<T>(fields: Vec<(String, T)>) -> Vec<(String, T)> {
    let mut positions: HashMap<String, usize> = HashMap::with_capacity(fields.len());
    let mut unique: Vec<(String, T)> = Vec::with_capacity(fields.len());
    for (name, value) in fields {
        match positions.get(&name) {
            Some(position) => unique[*position].1 = value,
            None => {
                positions.insert(name.clone(), unique.len());
                unique.push((name, value));
            }
        }
    }
    unique
}

/// The fields of an object in order, with names still JSON-encoded.
struct Fields<'a>(Vec<(Json<'a>, Json<'a>)>);

impl<'de> Deserialize<'de> for Fields<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct InOrder;

        impl<'de> Visitor<'de> for InOrder {
            type Value = Fields<'de>;

            fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Fields<'de>, A::Error> {
                let mut fields = Vec::new();
                while let Some((name, value)) = entries.next_entry::<&'de RawValue, &'de RawValue>()? {
                    fields.push((Json(name.get()), Json(value.get())));
                }
                Ok(Fields(fields))
            }
        }

        deserializer.deserialize_map(InOrder)
    }
}
