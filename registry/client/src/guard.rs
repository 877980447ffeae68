//! Checks the schemas that records name. A producer can name any schema, and a decoded record reveals its fields.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::error::Error;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use crate::wire::{self, SchemaIdentifier};
use crate::{RecordError, RegistryClient, Side};

type PermissionResult = Result<bool, Box<dyn Error>>;
type SubjectCheck = dyn Fn(&BTreeSet<String>) -> PermissionResult + Send + Sync;

/// Limits the schemas that a server decodes for a user who has fewer permissions than the server.
///
/// A schema is permitted if it belongs to a subject of the record's topic, or if the user may read one of its subjects.
pub struct SchemaGuard {
    principal: String,
    may_read_any: Box<SubjectCheck>,
    /// By topic.
    permitted: Mutex<HashMap<String, HashSet<SchemaUse>>>,
    has_denied: AtomicBool,
}

/// In a registry with contexts, the same id can name one schema in a key and another in a value.
#[derive(PartialEq, Eq, Hash)]
struct SchemaUse {
    identifier: SchemaIdentifier,
    side: Side,
}

impl SchemaGuard {
    /// Creates a guard. `may_read_any` tells whether the user may read one of the subjects of another topic's schema.
    pub fn new(
        principal: &str,
        may_read_any: impl Fn(&BTreeSet<String>) -> PermissionResult + Send + Sync + 'static,
    ) -> Self {
        Self {
            principal: principal.to_owned(),
            may_read_any: Box::new(may_read_any),
            permitted: Mutex::default(),
            has_denied: AtomicBool::new(false),
        }
    }

    /// Returns whether [`check`](Self::check) would pass without a request.
    #[must_use]
    pub fn has_permitted(&self, topic: &str, side: Side, bytes: &[u8]) -> bool {
        // Bytes without an identifier fail in the decoder.
        let Ok((identifier, _)) = wire::split_identifier(bytes) else { return true };
        let schema_use = SchemaUse { identifier, side };
        self.permitted.lock().get(topic).is_some_and(|permitted| permitted.contains(&schema_use))
    }

    /// Returns whether a schema has been denied.
    #[must_use]
    pub fn has_denied(&self) -> bool {
        self.has_denied.load(Ordering::Relaxed)
    }

    /// Checks the schema of a key or value in the wire format. After an error, the bytes must not be decoded.
    ///
    /// # Errors
    /// [`RecordError::ForbiddenSchema`], or the reason why the schema cannot be checked.
    pub fn check(
        &self,
        registry: &RegistryClient,
        topic: &str,
        side: Side,
        bytes: &[u8],
    ) -> Result<(), RecordError> {
        if self.has_permitted(topic, side, bytes) {
            return Ok(());
        }
        let (identifier, _) = wire::split_identifier(bytes)?;
        if let Some(subjects) = registry.foreign_subjects(topic, side, bytes)? {
            let unchecked = |error: Box<dyn Error>| RecordError::UncheckedSchema {
                identifier,
                reason: error.to_string(),
            };
            if !(self.may_read_any)(&subjects).map_err(unchecked)? {
                self.has_denied.store(true, Ordering::Relaxed);
                return Err(RecordError::ForbiddenSchema {
                    topic: topic.to_owned(),
                    identifier,
                    principal: self.principal.clone(),
                });
            }
        }
        let schema_use = SchemaUse { identifier, side };
        self.permitted.lock().entry(topic.to_owned()).or_default().insert(schema_use);
        Ok(())
    }
}

#[cfg(all(test, feature = "avro"))]
mod tests {
    use super::*;
    use crate::{SchemaDefinition, SchemaType};

    #[test]
    fn only_the_subjects_of_the_exact_topic_need_no_permission() {
        let url = [("schema.registry.url".to_owned(), "mock://guard".to_owned())];
        let registry = RegistryClient::from_properties(&url.into()).unwrap();
        let record = |subject: &str, kind: &str| {
            let schema = SchemaDefinition::new(SchemaType::Avro, format!("\"{kind}\""));
            wire::header(registry.register(subject, &schema, false).unwrap())
        };
        let guard = SchemaGuard::new("User:ann", |subjects| match subjects.first().unwrap().as_str() {
            "outage" => Err("no ACLs".into()),
            subject => Ok(subject == "granted"),
        });
        let check = |bytes: [u8; 5]| guard.check(&registry, "hr", Side::Value, &bytes);
        assert_eq!(check(record("hr-value", "int")), Ok(()));
        assert_eq!(check(record("hr-key", "long")), Ok(()));
        assert_eq!(check(record("granted", "float")), Ok(()));
        assert_eq!(check(wire::header(99)), Err(RecordError::UnknownId { id: 99 }));
        assert!(check(record("outage", "double")).unwrap_err().is_outage());
        assert!(!guard.has_denied());
        for (subject, kind) in [("hr-pay-value", "string"), ("old-hr-value", "bytes"), ("hr", "boolean")] {
            let error = check(record(subject, kind)).unwrap_err();
            assert!(
                matches!(error, RecordError::ForbiddenSchema { .. }) && error.is_unavailable(),
                "{error}"
            );
        }
        let own = record("hr-value", "int");
        assert!(guard.check(&registry, "other", Side::Value, &own).is_err());
    }
}
