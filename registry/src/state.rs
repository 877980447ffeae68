//! The subjects, schemas and settings that result from replaying the topic.
//!
//! An id identifies one schema text, which any number of versions can share. A record that assigns an
//! existing id to another text is ignored. A soft-deleted version keeps its id in use; the id is removed with
//! its last version. `max_id` never decreases.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use serde_json::{Map, Value as Json};
use tidemill_schemas::{Guid, InvalidSchema, ParsedSchema, Reference, SchemaDefinition};

use crate::error::ApiError;
use crate::records::{RegistryChange, SchemaContent, SettingKind, SubjectVersion};

/// The number that stands for the latest version.
pub(crate) const LATEST: i32 = -1;
const MAX_SUBJECT_BYTES: usize = 1_000;
/// The estimated memory of a version or a setting, without its content.
const ENTRY_BYTES: usize = 400;

/// Rejects a subject name that is empty or too long, has control characters, or names a context.
pub(crate) fn check_subject(name: &str) -> Result<(), ApiError> {
    let is_valid = (1..=MAX_SUBJECT_BYTES).contains(&name.len())
        && !name.starts_with(":.")
        && !name.contains(char::is_control);
    if is_valid { Ok(()) } else { Err(ApiError::InvalidSubject(name.chars().take(100).collect())) }
}

/// The outcome of a request: the changes to write, and the response once they are durable.
pub(crate) struct Decision<T> {
    pub(crate) changes: Vec<RegistryChange>,
    pub(crate) response: T,
}

struct IdentifiedSchema {
    content: Arc<SchemaContent>,
    /// The subjects and versions that have the id.
    uses: BTreeSet<(String, i32)>,
    /// The GUIDs that its versions have had. They differ only after imports of several texts.
    guids: Vec<Guid>,
}

#[derive(Default)]
pub(crate) struct RegistryState {
    subjects: BTreeMap<String, BTreeMap<i32, SubjectVersion>>,
    by_id: HashMap<i32, IdentifiedSchema>,
    ids: HashMap<Arc<SchemaContent>, i32>,
    ids_by_guid: HashMap<Guid, BTreeSet<i32>>,
    settings: BTreeMap<(SettingKind, Option<String>), Map<String, Json>>,
    max_id: i32,
    schema_bytes: usize,
}

impl RegistryState {
    pub(crate) fn apply(&mut self, change: RegistryChange) {
        match change {
            RegistryChange::Put(entry) => self.put(entry),
            RegistryChange::Remove { subject, version } => self.remove(&subject, version),
            RegistryChange::SoftDelete { subject, last_version } => {
                let versions = self.subjects.get_mut(&subject).into_iter().flatten();
                versions
                    .filter(|(version, _)| **version <= last_version)
                    .for_each(|(_, entry)| entry.deleted = true);
            }
            RegistryChange::ClearDeleted { subject } => {
                let cleared = self.in_scope(subject.as_deref()).filter(|entry| entry.deleted);
                let cleared: Vec<_> = cleared.map(|entry| (entry.subject.clone(), entry.version)).collect();
                cleared.iter().for_each(|(subject, version)| self.remove(subject, *version));
            }
            RegistryChange::Set { kind, subject, value: Some(value) } => {
                drop(self.settings.insert((kind, subject), value))
            }
            RegistryChange::Set { kind, subject, value: None } => {
                drop(self.settings.remove(&(kind, subject)))
            }
            RegistryChange::MaxId(id) => self.max_id = self.max_id.max(id),
        }
    }

    fn put(&mut self, mut entry: SubjectVersion) {
        let id = entry.id;
        if self.content(id).is_some_and(|known| known.definition.schema != entry.content.definition.schema) {
            tracing::error!(id, subject = ?entry.subject, "ignored a record that gives an existing id to another schema");
            return;
        }
        self.remove(&entry.subject, entry.version);
        let identified = self.by_id.entry(id).or_insert_with(|| {
            self.schema_bytes += entry.content.size_bytes();
            IdentifiedSchema { content: Arc::clone(&entry.content), uses: BTreeSet::new(), guids: Vec::new() }
        });
        identified.uses.insert((entry.subject.clone(), entry.version));
        entry.content = Arc::clone(&identified.content);
        let guid = entry.guid();
        if self.ids_by_guid.entry(guid).or_default().insert(id) {
            identified.guids.push(guid);
        }
        self.schema_bytes += ENTRY_BYTES + 3 * entry.subject.len();
        self.ids.entry(Arc::clone(&entry.content)).or_insert(id);
        self.max_id = self.max_id.max(id);
        self.subjects.entry(entry.subject.clone()).or_default().insert(entry.version, entry);
    }

    fn remove(&mut self, subject: &str, version: i32) {
        let Some(entry) = self.subjects.get_mut(subject).and_then(|versions| versions.remove(&version))
        else {
            return;
        };
        if self.versions(subject).next().is_none() {
            self.subjects.remove(subject);
        }
        self.schema_bytes -= ENTRY_BYTES + 3 * subject.len();
        let Some(IdentifiedSchema { uses, .. }) = self.by_id.get_mut(&entry.id) else { return };
        uses.remove(&(entry.subject, version));
        if uses.is_empty() {
            for guid in self.by_id.remove(&entry.id).into_iter().flat_map(|removed| removed.guids) {
                let ids = self.ids_by_guid.entry(guid).or_default();
                ids.remove(&entry.id);
                if ids.is_empty() {
                    self.ids_by_guid.remove(&guid);
                }
            }
            self.schema_bytes -= entry.content.size_bytes();
            if self.ids.get(&entry.content) == Some(&entry.id) {
                self.ids.remove(&entry.content);
            }
        }
    }

    /// Returns the versions of a subject in ascending order, including soft-deleted ones.
    pub(crate) fn versions(
        &self,
        subject: &str,
    ) -> impl DoubleEndedIterator<Item = &SubjectVersion> + use<'_> {
        self.subjects.get(subject).into_iter().flat_map(BTreeMap::values)
    }

    /// Returns the versions that are not deleted, in ascending order.
    pub(crate) fn live(&self, subject: &str) -> impl DoubleEndedIterator<Item = &SubjectVersion> + use<'_> {
        self.versions(subject).filter(|entry| !entry.deleted)
    }

    /// Returns the versions of one subject, or of all, including soft-deleted ones.
    pub(crate) fn in_scope<'a>(
        &'a self,
        subject: Option<&'a str>,
    ) -> impl Iterator<Item = &'a SubjectVersion> {
        let subjects =
            self.subjects.iter().filter(move |(name, _)| subject.is_none_or(|subject| subject == *name));
        subjects.flat_map(|(_, versions)| versions.values())
    }

    /// Finds a version, or [`LATEST`], which is never a deleted one.
    pub(crate) fn version(
        &self,
        subject: &str,
        version: i32,
        with_deleted: bool,
    ) -> Result<&SubjectVersion, ApiError> {
        let is_visible = |entry: &&SubjectVersion| with_deleted || !entry.deleted;
        let found = match version {
            LATEST => self.live(subject).next_back(),
            _ => self.subjects.get(subject).and_then(|versions| versions.get(&version)).filter(is_visible),
        };
        found.ok_or_else(|| match self.versions(subject).find(is_visible) {
            Some(_) => ApiError::NoVersion(version),
            None => ApiError::NoSubject(subject.to_owned()),
        })
    }

    pub(crate) fn content(&self, id: i32) -> Option<&Arc<SchemaContent>> {
        self.by_id.get(&id).map(|identified| &identified.content)
    }

    /// Returns the versions that have an id, including soft-deleted ones.
    pub(crate) fn uses(&self, id: i32) -> impl Iterator<Item = &SubjectVersion> {
        let uses = self.by_id.get(&id).into_iter().flat_map(|identified| &identified.uses);
        uses.filter_map(|(subject, version)| self.subjects.get(subject)?.get(version))
    }

    pub(crate) fn id_of(&self, content: &SchemaContent) -> Option<i32> {
        self.ids.get(content).copied()
    }

    /// Returns the lowest id of the schema with this GUID.
    pub(crate) fn id_with_guid(&self, guid: Guid) -> Option<i32> {
        self.ids_by_guid.get(&guid)?.first().copied()
    }

    pub(crate) fn guid_of(&self, id: i32) -> Option<Guid> {
        self.by_id.get(&id)?.guids.first().copied()
    }

    /// Returns the highest id that was ever given out.
    pub(crate) fn max_id(&self) -> i32 {
        self.max_id
    }

    /// Estimates the memory of the state.
    pub(crate) fn size_bytes(&self) -> usize {
        self.schema_bytes + self.settings.len() * ENTRY_BYTES
    }

    /// Returns the versions that reference `target` directly, including soft-deleted ones.
    pub(crate) fn referrers<'a>(
        &'a self,
        target: &'a SubjectVersion,
    ) -> impl Iterator<Item = &'a SubjectVersion> {
        let is_target = |reference: &Reference| {
            reference.subject == target.subject && reference.version == target.version
        };
        self.in_scope(None).filter(move |entry| entry.content.definition.references.iter().any(is_target))
    }

    /// Returns the settings that are stored for a subject, or globally.
    pub(crate) fn setting(&self, kind: SettingKind, subject: Option<&str>) -> Option<&Map<String, Json>> {
        self.settings.get(&(kind, subject.map(str::to_owned)))
    }

    /// Parses a schema with the schemas that it references.
    pub(crate) fn parse(&self, definition: &SchemaDefinition) -> Result<ParsedSchema, ApiError> {
        let mut find = |reference: &Reference| {
            self.referenced(reference, true).map(|entry| entry.content.definition.clone())
        };
        let dependencies = definition.dependencies(&mut find)?;
        Ok(ParsedSchema::parse_stored(definition.schema_type, &definition.schema, &dependencies)?)
    }

    pub(crate) fn referenced(
        &self,
        reference: &Reference,
        with_deleted: bool,
    ) -> Result<&SubjectVersion, InvalidSchema> {
        let Reference { subject, version, .. } = reference;
        self.version(subject, *version, with_deleted).map_err(|_| {
            InvalidSchema::new(format!(
                "No schema reference found for subject \"{subject}\" and version {version}"
            ))
        })
    }
}
