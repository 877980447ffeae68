//! `produce --key-field`: takes the key of a record from its JSON value.

use std::collections::HashMap;

use anyhow::Context;
use bytes::Bytes;
use serde_json::value::RawValue;

/// A name with a dot is first looked up as it is.
fn member<'a>(json: &'a RawValue, name: &str) -> Option<&'a RawValue> {
    let members: HashMap<String, &RawValue> = serde_json::from_str(json.get()).ok()?;
    let nested = || name.split_once('.').and_then(|(outer, inner)| member(members.get(outer)?, inner));
    members.get(name).copied().or_else(nested)
}

/// Returns the member as it is written. A string loses its quotes, unless `keeps_json`.
pub(super) fn key_of(value: &[u8], name: &str, keeps_json: bool) -> anyhow::Result<Bytes> {
    let value = value.strip_prefix("\u{feff}".as_bytes()).unwrap_or(value);
    let json: &RawValue = serde_json::from_slice(value).context("the value is not JSON")?;
    let key = member(json, name).map(RawValue::get).filter(|key| *key != "null");
    let key = key.with_context(|| format!("the member {name:?} of the value is missing or null"))?;
    let text = serde_json::from_str::<String>(key).ok().filter(|_| !keeps_json);
    Ok(text.unwrap_or_else(|| key.to_owned()).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_is_the_text_of_a_member() {
        let value = br#"{"id": 12345678901234567890123, "user": {"name": "Zo\u00eb"}, "none": null}"#;
        assert_eq!(key_of(value, "id", false).unwrap(), "12345678901234567890123");
        assert_eq!(key_of(value, "user.name", false).unwrap(), "Zoë");
        assert_eq!(key_of(value, "user.name", true).unwrap(), r#""Zo\u00eb""#);
        assert!(key_of(value, "none", false).is_err() && key_of(b"a,b", "id", false).is_err());
    }
}
