//! Masks, hashes or truncates string columns: `column.mask.with.N.chars`,
//! `column.mask.hash.ALGORITHM.with.salt.SALT`, `column.mask.hash.v2.…` and `column.truncate.to.N.chars`.

use regex::RegexSet;
use sha2::{Digest, Sha256, Sha512};
use tidemill_connect_api::{ConfigProblem, Schema, SchemaKind, Value};

use super::selection::patterns;

/// A mask and the columns that it applies to.
#[derive(Debug, Clone)]
pub(crate) struct MaskRule {
    pub(crate) key: String,
    pub(crate) columns: RegexSet,
    mask: Mask,
}

/// A transformation of a string value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Mask {
    /// Replaces the value, even a null, with this many asterisks.
    Asterisks(usize),
    /// Keeps this many characters.
    Truncate(usize),
    /// Replaces the value with its salted hash, as at most `max_length` hex digits.
    Hash { is_sha512: bool, salt: String, is_serialized: bool, max_length: usize },
}

impl MaskRule {
    /// Parses a rule from its key and its comma-separated column patterns.
    pub(crate) fn new(key: &str, columns: &str) -> Result<Self, ConfigProblem> {
        let columns: Vec<&str> = columns.split(',').collect();
        let mask = mask(key).ok_or_else(|| {
            let known = "column.mask.with.N.chars, column.truncate.to.N.chars, column.mask.hash.SHA-256.with.salt.SALT \
                         (also SHA-512, also column.mask.hash.v2)";
            ConfigProblem::new(key, format!("invalid mask {key}: expected one of {known}"))
        })?;
        Ok(Self { key: key.to_owned(), columns: patterns(key, &columns)?, mask })
    }

    /// Returns the mask of a fully qualified column, if any.
    pub(crate) fn mask_of<'a>(rules: &'a [Self], column: &str) -> Option<&'a Mask> {
        rules.iter().find(|rule| rule.columns.is_match(column)).map(|rule| &rule.mask)
    }
}

fn mask(key: &str) -> Option<Mask> {
    let count = |key: &str| key.strip_suffix(".chars")?.parse().ok();
    if let Some(rest) = key.strip_prefix("column.truncate.to.") {
        return count(rest).map(Mask::Truncate);
    }
    let rest = key.strip_prefix("column.mask.")?;
    if let Some(rest) = rest.strip_prefix("with.") {
        return count(rest).map(Mask::Asterisks);
    }
    let rest = rest.strip_prefix("hash.")?;
    let (rest, is_serialized) = rest.strip_prefix("v2.").map_or((rest, true), |rest| (rest, false));
    let (algorithm, salt) = rest.split_once(".with.salt.")?;
    let is_sha512 = match algorithm.to_ascii_uppercase().as_str() {
        "SHA-256" => false,
        "SHA-512" => true,
        _ => return None,
    };
    Some(Mask::Hash { is_sha512, salt: salt.to_owned(), is_serialized, max_length: usize::MAX })
}

impl Mask {
    /// Limits a hash to the column's length.
    pub(crate) fn within(mut self, letters: i32) -> Self {
        if let Self::Hash { max_length, .. } = &mut self {
            *max_length = usize::try_from(letters).unwrap_or(usize::MAX);
        }
        self
    }

    /// Adds the schema parameter that marks a column as masked or truncated.
    pub(crate) fn mark(&self, schema: Schema) -> Schema {
        match self {
            Self::Truncate(length) => schema.parameter("truncateLength", length),
            Self::Asterisks(_) | Self::Hash { .. } => schema.parameter("masked", "true"),
        }
    }

    /// Masks a value. Only strings are affected.
    pub(crate) fn apply(&self, value: Value, schema: &SchemaKind) -> Value {
        match (self, value) {
            (Self::Asterisks(count), _) if *schema == SchemaKind::String => Value::from("*".repeat(*count)),
            (Self::Truncate(length), Value::String(text)) => match text.char_indices().nth(*length) {
                Some((end, _)) => Value::from(&text[..end]),
                None => Value::String(text),
            },
            (Self::Hash { is_sha512, salt, is_serialized, max_length }, Value::String(text)) => {
                let text = if *is_serialized { serialized(&text) } else { text.as_bytes().to_vec() };
                let salted = [salt.as_bytes(), &text].concat();
                let hash = if *is_sha512 {
                    Sha512::digest(&salted).to_vec()
                } else {
                    Sha256::digest(&salted).to_vec()
                };
                let mut digits: String = hex::encode(hash);
                digits.truncate(*max_length);
                Value::from(digits)
            }
            (_, value) => value,
        }
    }
}

/// Returns the Java `ObjectOutputStream` serialization of a string, which version 1 hashes take as input.
fn serialized(text: &str) -> Vec<u8> {
    let mut bytes = vec![0xac, 0xed, 0, 5];
    match u16::try_from(text.len()) {
        Ok(length) => {
            bytes.push(0x74);
            bytes.extend(length.to_be_bytes());
        }
        Err(_) => {
            bytes.push(0x7c);
            bytes.extend((text.len() as u64).to_be_bytes());
        }
    }
    bytes.extend(text.as_bytes());
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn masked(key: &str, text: &str) -> String {
        let rules = [MaskRule::new(key, "public.people.name, .*mail").unwrap()];
        let mask = MaskRule::mask_of(&rules, "public.people.name").unwrap();
        match mask.apply(Value::from(text), &SchemaKind::String) {
            Value::String(text) => text.to_string(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn strings_are_masked_truncated_and_hashed() {
        assert_eq!(masked("column.mask.with.3.chars", "Žofie"), "***");
        assert_eq!(masked("column.truncate.to.2.chars", "Žofie"), "Žo");
        let hash = masked("column.mask.hash.v2.SHA-256.with.salt.pepper", "abc");
        assert_eq!(hash.len(), 64);
        assert_ne!(hash, masked("column.mask.hash.SHA-256.with.salt.pepper", "abc"));
        let short = mask("column.mask.hash.v2.SHA-256.with.salt.pepper").unwrap().within(40);
        let short = short.apply(Value::from("abc"), &SchemaKind::String);
        assert_eq!(short, Value::from(&hash[..40]));
    }

    #[test]
    fn invalid_mask_rules_are_rejected() {
        for key in ["column.mask.with.x.chars", "column.mask.hash.CRC.with.salt.x", "column.truncate.to.9"] {
            assert_eq!(MaskRule::new(key, ".*").unwrap_err().key, key);
        }
    }
}
