//! Computes the GUID of a schema as Confluent's registry does, so that records keep their schema after a migration.
//!
//! The GUID is the MD5 hash of these parts, without separators. Maps and sets are sorted, and absent parts are omitted:
//!
//! ```text
//! text
//! for each reference:  name | subject | version, 32 bits
//! metadata:            1 | each path and its tags | each property and its value | sensitive names
//! rule set:            1 | migration, domain and encoding rules | enableAt
//! ```

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest as _, Md5};
use serde_json::Value as Json;
use tidemill_schemas::Guid;

use crate::records::{SchemaContent, SubjectVersion};

/// The fields of a rule, in the order of the hash.
const RULE_FIELDS: [&str; 10] =
    ["name", "doc", "kind", "mode", "type", "tags", "params", "expr", "onSuccess", "onFailure"];

/// Returns the GUID of `content`, if its schema had this `text`.
pub(crate) fn guid_with_text(content: &SchemaContent, text: &str) -> Guid {
    let mut hash = Md5::new_with_prefix(text);
    for reference in &content.definition.references {
        hash.update(&reference.name);
        hash.update(&reference.subject);
        hash.update(reference.version.to_be_bytes());
    }
    if let Some(metadata) = &content.metadata {
        hash.update([1]);
        for part in ["tags", "properties", "sensitive"] {
            add_strings(&mut hash, &metadata[part]);
        }
    }
    if let Some(rule_set) = &content.rule_set {
        hash.update([1]);
        let lists = ["migrationRules", "domainRules", "encodingRules"].map(|kind| rule_set[kind].as_array());
        for rule in lists.into_iter().flatten().flatten() {
            RULE_FIELDS.iter().for_each(|field| add_strings(&mut hash, &rule[field]));
            if rule["disabled"] == true {
                hash.update([1]);
            }
        }
        add_strings(&mut hash, &rule_set["enableAt"]);
    }
    Guid(hash.finalize().into())
}

/// Adds a string, the sorted strings of a set, or the sorted keys of a map with their values.
fn add_strings(hash: &mut Md5, json: &Json) {
    match json {
        Json::String(text) => hash.update(text),
        Json::Array(elements) => {
            let sorted = std::collections::BTreeSet::from_iter(elements.iter().filter_map(Json::as_str));
            sorted.into_iter().for_each(|text| hash.update(text));
        }
        Json::Object(members) => {
            for (key, value) in std::collections::BTreeMap::from_iter(members) {
                hash.update(key);
                add_strings(hash, value);
            }
        }
        _ => {}
    }
}

/// Returns the value of [`SubjectVersion::md5`] for a GUID.
pub(crate) fn stored_form(guid: Guid) -> String {
    STANDARD.encode(guid.0)
}

impl SubjectVersion {
    /// Returns the stored GUID, or else that of the content.
    pub(crate) fn guid(&self) -> Guid {
        let stored = self.md5.as_ref().and_then(|text| STANDARD.decode(text).ok()?.try_into().ok());
        stored.map_or_else(|| guid_with_text(&self.content, &self.content.definition.schema), Guid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_md5_is_optional_and_overrides_the_guid_of_the_text() {
        let guid = |more: &str| {
            let stored = format!(r#"{{"subject":"s","version":1,"id":1,"schema":"\"int\""{more}}}"#);
            serde_json::from_str::<SubjectVersion>(&stored).unwrap().guid()
        };
        assert_eq!(guid(""), Guid(Md5::digest("\"int\"").into()));
        assert_eq!(guid(r#","md5":"BwcHBwcHBwcHBwcHBwcHBw==""#), Guid([7; 16]));
    }
}
