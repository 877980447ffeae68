//! The records of the `_schemas` topic, in the format of Confluent's registry.
//!
//! ```text
//! {"keytype":"SCHEMA","subject":"s","version":1,"magic":1}   {"subject":"s","version":1,"id":7,"schema":"..","deleted":false}
//! {"keytype":"DELETE_SUBJECT","subject":"s","magic":0}       {"subject":"s","version":1}      soft-deletes versions up to 1
//! {"keytype":"CLEAR_SUBJECT","subject":"s","magic":0}        {"subject":"s"}                  drops soft-deleted versions
//! {"keytype":"CONFIG","subject":"s","magic":0}               {"compatibilityLevel":"FULL"}    global without a subject
//! {"keytype":"MODE","subject":"s","magic":0}                 {"mode":"IMPORT"}
//! {"keytype":"NOOP","magic":0}                               {"maxId":7}
//! ```
//!
//! A tombstone removes its key. Confluent's registry ignores the value of `NOOP`; here it keeps the highest id
//! in use after compaction has removed that schema.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use tidemill_schemas::SchemaDefinition;

/// The content that an id stands for.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SchemaContent {
    #[serde(flatten)]
    pub(crate) definition: SchemaDefinition,
    /// Stored for clients, like `rule_set`, and not interpreted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) metadata: Option<Json>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rule_set: Option<Json>,
}

/// One version of a subject.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SubjectVersion {
    pub(crate) subject: String,
    pub(crate) version: i32,
    pub(crate) id: i32,
    #[serde(flatten)]
    pub(crate) content: Arc<SchemaContent>,
    #[serde(default)]
    pub(crate) deleted: bool,
    /// The GUID in Base64, if it was computed from another text than the stored one or by Confluent's registry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) md5: Option<String>,
}

/// The two kinds of settings, each of which exists globally and for each subject.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SettingKind {
    Config,
    Mode,
}

/// The meaning of one record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RegistryChange {
    Put(SubjectVersion),
    Remove { subject: String, version: i32 },
    SoftDelete { subject: String, last_version: i32 },
    ClearDeleted { subject: Option<String> },
    Set { kind: SettingKind, subject: Option<String>, value: Option<Map<String, Json>> },
    MaxId(i32),
}

#[derive(Serialize, Deserialize)]
struct RecordKey {
    keytype: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    #[serde(default)]
    magic: i32,
}

/// A record's key and value.
pub(crate) struct StoredRecord {
    pub(crate) key: String,
    pub(crate) value: Option<String>,
}

fn record(
    keytype: &str,
    subject: Option<&String>,
    version: Option<i32>,
    value: Option<Json>,
) -> StoredRecord {
    let key = RecordKey {
        keytype: keytype.to_owned(),
        subject: subject.cloned(),
        version,
        magic: version.is_some().into(),
    };
    // The order of the fields matters, because compaction compares the bytes of keys.
    let key = serde_json::to_string(&key).expect("a key has only strings and numbers");
    StoredRecord { key, value: value.map(|value| value.to_string()) }
}

impl SchemaContent {
    /// Estimates the memory that it occupies.
    pub(crate) fn size_bytes(&self) -> usize {
        json!(self).to_string().len()
    }
}

impl RegistryChange {
    pub(crate) fn records(&self) -> Vec<StoredRecord> {
        vec![match self {
            Self::Put(entry) => {
                record("SCHEMA", Some(&entry.subject), Some(entry.version), Some(json!(entry)))
            }
            Self::Remove { subject, version } => record("SCHEMA", Some(subject), Some(*version), None),
            Self::SoftDelete { subject, last_version } => record(
                "DELETE_SUBJECT",
                Some(subject),
                None,
                Some(json!({ "subject": subject, "version": last_version })),
            ),
            Self::ClearDeleted { subject } => {
                record("CLEAR_SUBJECT", subject.as_ref(), None, Some(json!({ "subject": subject })))
            }
            Self::MaxId(id) => record("NOOP", None, None, Some(json!({ "maxId": id }))),
            Self::Set { kind, subject, value } => {
                let keytype = if *kind == SettingKind::Config { "CONFIG" } else { "MODE" };
                let own = record(keytype, subject.as_ref(), None, value.clone().map(Json::Object));
                if subject.is_some() || value.is_some() {
                    return vec![own];
                }
                // Older releases of Confluent's registry spell the global key with a null subject.
                let key = format!(r#"{{"keytype":"{keytype}","subject":null,"magic":0}}"#);
                return vec![own, StoredRecord { key, value: None }];
            }
        }]
    }

    /// Parses a record. Returns `None` for a record that does not affect the default context.
    pub(crate) fn parse(key: &[u8], value: Option<&[u8]>) -> Result<Option<Self>, serde_json::Error> {
        let RecordKey { keytype, subject, version, .. } = serde_json::from_slice(key)?;
        let value: Option<Map<String, Json>> = value.map(serde_json::from_slice).transpose()?;
        if subject.as_ref().is_some_and(|subject| subject.starts_with(":.")) {
            return Err(serde::de::Error::custom("schema contexts are not supported"));
        }
        let number = |name: &str| i32::try_from(value.as_ref()?.get(name)?.as_i64()?).ok();
        Ok(match keytype.as_str() {
            "SCHEMA" => match value {
                Some(mut value) => {
                    value.retain(|_, field| !field.is_null());
                    Some(Self::Put(serde_json::from_value(Json::Object(value))?))
                }
                None => subject.zip(version).map(|(subject, version)| Self::Remove { subject, version }),
            },
            "DELETE_SUBJECT" => subject
                .zip(number("version"))
                .map(|(subject, last_version)| Self::SoftDelete { subject, last_version }),
            "CLEAR_SUBJECT" => value.map(|_| Self::ClearDeleted { subject }),
            "CONFIG" => Some(Self::Set { kind: SettingKind::Config, subject, value }),
            "MODE" => Some(Self::Set { kind: SettingKind::Mode, subject, value }),
            "NOOP" => number("maxId").map(Self::MaxId),
            _ => None,
        })
    }
}
