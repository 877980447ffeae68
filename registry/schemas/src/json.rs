//! A JSON value that keeps the order of members and the digits of numbers, which `serde_json::Value` does not.

use std::fmt::{self, Write as _};

use serde::de::{Deserializer as _, MapAccess, Visitor};
use serde_json::value::RawValue;

use crate::limits::{MAX_DEPTH, too_deep};

/// A JSON value. `Display` writes compact JSON, or indented JSON with `{:#}`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub enum Json {
    /// `null`.
    #[default]
    Null,
    /// `true` or `false`.
    Boolean(bool),
    /// A number as it was written.
    Number(String),
    /// A string.
    String(String),
    /// An array.
    Array(Vec<Json>),
    /// The members of an object, in order.
    Object(Vec<(String, Json)>),
}

struct MembersVisitor;

impl<'a> Visitor<'a> for MembersVisitor {
    type Value = Vec<(String, &'a RawValue)>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect()
    }
}

impl Json {
    /// Parses JSON text.
    ///
    /// # Errors
    /// The text is malformed or nested too deeply.
    pub fn parse(text: &[u8]) -> Result<Self, serde_json::Error> {
        Self::from_raw(serde_json::from_slice(text)?, MAX_DEPTH)
    }

    fn from_raw(raw: &RawValue, depth: usize) -> Result<Self, serde_json::Error> {
        let depth = depth.checked_sub(1).ok_or_else(|| serde::de::Error::custom(too_deep("JSON")))?;
        let text = raw.get();
        Ok(match text.bytes().next() {
            Some(b'{') => {
                let members = serde_json::Deserializer::from_str(text).deserialize_map(MembersVisitor)?;
                let member = |(name, raw)| Ok((name, Self::from_raw(raw, depth)?));
                Self::Object(members.into_iter().map(member).collect::<Result<_, serde_json::Error>>()?)
            }
            Some(b'[') => {
                let elements: Vec<&RawValue> = serde_json::from_str(text)?;
                Self::Array(
                    elements.into_iter().map(|raw| Self::from_raw(raw, depth)).collect::<Result<_, _>>()?,
                )
            }
            Some(b'"') => Self::String(serde_json::from_str(text)?),
            Some(b'n') => Self::Null,
            Some(first @ (b't' | b'f')) => Self::Boolean(first == b't'),
            _ => Self::Number(text.to_owned()),
        })
    }

    /// Creates an object.
    pub fn object<'a>(members: impl IntoIterator<Item = (&'a str, Self)>) -> Self {
        Self::Object(members.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
    }

    /// Creates a number from an integer or from valid JSON digits.
    pub fn number(number: impl ToString) -> Self {
        Self::Number(number.to_string())
    }

    /// Creates a number, or one of the strings `NaN`, `Infinity` and `-Infinity`.
    pub fn float(number: impl fmt::Debug) -> Self {
        match format!("{number:?}") {
            text if text.ends_with(['N', 'f']) => Self::String(text.replace("inf", "Infinity")),
            text => Self::Number(text),
        }
    }

    /// Returns the last member of this name.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Self> {
        self.members().iter().rev().find(|(known, _)| known == name).map(|(_, value)| value)
    }

    /// Returns a member that is a string.
    #[must_use]
    pub fn text(&self, name: &str) -> Option<&str> {
        self.get(name)?.as_str()
    }

    /// Replaces a member of an object, or appends it.
    pub fn set(&mut self, name: &str, value: impl Into<Self>) {
        let Self::Object(members) = self else { return };
        match members.iter_mut().rev().find(|(known, _)| known == name) {
            Some((_, place)) => *place = value.into(),
            None => members.push((name.to_owned(), value.into())),
        }
    }

    /// Removes the member of an object that a JSON pointer (RFC 6901) denotes, if it exists.
    pub fn remove(&mut self, pointer: &str) {
        let Some(tokens) = pointer.strip_prefix('/') else { return };
        let (token, rest) = tokens.split_at(tokens.find('/').unwrap_or(tokens.len()));
        let name = token.replace("~1", "/").replace("~0", "~");
        let child = match self {
            Self::Object(members) if rest.is_empty() => return members.retain(|member| member.0 != name),
            Self::Object(members) => members.iter_mut().find(|member| member.0 == name).map(|(_, json)| json),
            Self::Array(elements) => name.parse().ok().and_then(|index: usize| elements.get_mut(index)),
            _ => None,
        };
        if let Some(child) = child {
            child.remove(rest);
        }
    }

    /// Returns the members of an object; none for other values.
    #[must_use]
    pub fn members(&self) -> &[(String, Self)] {
        if let Self::Object(members) = self { members } else { &[] }
    }

    /// Returns the elements of an array; none for other values.
    #[must_use]
    pub fn elements(&self) -> &[Self] {
        if let Self::Array(elements) = self { elements } else { &[] }
    }

    /// Returns the string.
    #[must_use]
    pub fn as_str(&self) -> Option<&str> {
        if let Self::String(text) = self { Some(text) } else { None }
    }

    /// Returns the number, if `T` can represent it.
    #[must_use]
    pub fn as_number<T: std::str::FromStr>(&self) -> Option<T> {
        if let Self::Number(text) = self { text.parse().ok() } else { None }
    }

    /// Returns the number, also from the strings that [`float`](Self::float) creates.
    #[must_use]
    pub fn as_float<T: std::str::FromStr>(&self) -> Option<T> {
        let special = self.as_str().filter(|text| ["NaN", "Infinity", "-Infinity"].contains(text));
        self.as_number().or_else(|| special?.parse().ok())
    }

    /// Returns the number of scalars in this value, apart from nulls.
    #[must_use]
    pub fn scalar_count(&self) -> usize {
        match self {
            Self::Null => 0,
            Self::Array(elements) => elements.iter().map(Self::scalar_count).sum(),
            Self::Object(members) => members.iter().map(|(_, value)| value.scalar_count()).sum(),
            _ => 1,
        }
    }

    /// Returns the name of the value's JSON type.
    #[must_use]
    pub fn type_name(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean(_) => "boolean",
            Self::Number(_) => "number",
            Self::String(_) => "string",
            Self::Array(_) => "array",
            Self::Object(_) => "object",
        }
    }

    /// Returns a copy with the members of all objects sorted by name.
    #[must_use]
    pub fn sorted(&self) -> Self {
        match self {
            Self::Array(elements) => Self::Array(elements.iter().map(Self::sorted).collect()),
            Self::Object(members) => {
                let mut members: Vec<_> =
                    members.iter().map(|(name, value)| (name.clone(), value.sorted())).collect();
                members.sort_by(|left, right| left.0.cmp(&right.0));
                Self::Object(members)
            }
            scalar => scalar.clone(),
        }
    }

    /// Converts the value for libraries. A number beyond the range of `f64` becomes null.
    #[must_use]
    pub fn to_serde(&self) -> serde_json::Value {
        match self {
            Self::Null => serde_json::Value::Null,
            Self::Boolean(value) => (*value).into(),
            Self::Number(text) => text.parse().unwrap_or_default(),
            Self::String(text) => text.as_str().into(),
            Self::Array(elements) => elements.iter().map(Self::to_serde).collect(),
            Self::Object(members) => members.iter().map(|(name, value)| (name, value.to_serde())).collect(),
        }
    }

    fn write(&self, output: &mut fmt::Formatter<'_>, level: usize) -> fmt::Result {
        let quoted = |text: &str| serde_json::to_string(text).map_err(|_| fmt::Error);
        let (brackets, items): (_, Vec<(Option<&String>, &Self)>) = match self {
            Self::Null => return output.write_str("null"),
            Self::Boolean(value) => return write!(output, "{value}"),
            Self::Number(text) => return output.write_str(text),
            Self::String(text) => return output.write_str(&quoted(text)?),
            Self::Array(elements) => (['[', ']'], elements.iter().map(|value| (None, value)).collect()),
            Self::Object(members) => {
                (['{', '}'], members.iter().map(|(name, value)| (Some(name), value)).collect())
            }
        };
        let is_indented = output.alternate() && !items.is_empty();
        let line = |level| if is_indented { format!("\n{}", "  ".repeat(level)) } else { String::new() };
        output.write_char(brackets[0])?;
        for (index, (name, value)) in items.into_iter().enumerate() {
            write!(output, "{}{}", if index > 0 { "," } else { "" }, line(level + 1))?;
            if let Some(name) = name {
                write!(output, "{}{}", quoted(name)?, if is_indented { ": " } else { ":" })?;
            }
            value.write(output, level + 1)?;
        }
        write!(output, "{}{}", line(level), brackets[1])
    }
}

impl fmt::Display for Json {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(formatter, 0)
    }
}

impl From<&str> for Json {
    fn from(text: &str) -> Self {
        Self::String(text.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_and_digits_survive_a_round_trip() {
        let text = r#"{"z":[1.10,123456789012345678901234567890,null],"a":{"\"":true},"e":{}}"#;
        assert_eq!(Json::parse(text.replace(',', " , ").as_bytes()).unwrap().to_string(), text);
        assert_eq!(
            format!("{:#}", Json::parse(br#"{"a":[1],"b":[]}"#).unwrap()),
            "{\n  \"a\": [\n    1\n  ],\n  \"b\": []\n}"
        );
    }

    #[test]
    fn deep_nesting_is_an_error() {
        let text = "[".repeat(5_000) + &"]".repeat(5_000);
        assert!(Json::parse(text.as_bytes()).unwrap_err().to_string().contains("128 levels"));
    }
}
