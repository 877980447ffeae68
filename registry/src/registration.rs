//! Looks up, checks and registers schemas.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::Value as Json;
use tidemill_schemas::limits::MAX_SCHEMA_BYTES;
use tidemill_schemas::{InvalidSchema, ParsedSchema, Reference, SchemaDefinition, SchemaType};

use crate::config::RegistryRules;
use crate::error::ApiError;
use crate::guids::{guid_with_text, stored_form};
use crate::records::{RegistryChange, SchemaContent, SubjectVersion};
use crate::settings::{self, Mode};
use crate::state::{Decision, RegistryState};

/// The body of a request that carries a schema. Clients send null for an absent field.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Submission {
    schema: Option<String>,
    schema_type: Option<String>,
    pub(crate) references: Option<Vec<Reference>>,
    metadata: Option<Json>,
    rule_set: Option<Json>,
    id: Option<i32>,
    version: Option<i32>,
}

/// A submitted schema in canonical form, for one subject.
pub(crate) struct CandidateSchema<'a> {
    state: &'a RegistryState,
    subject: &'a str,
    content: SchemaContent,
    parsed: ParsedSchema,
    is_normalized: bool,
}

/// Decides the registration of a schema. The response is its version.
pub(crate) fn register(
    state: &RegistryState,
    rules: RegistryRules,
    subject: &str,
    submission: &Submission,
    normalize: bool,
) -> Result<Decision<SubjectVersion>, ApiError> {
    let mode = settings::mode(state, Some(subject));
    let candidate = CandidateSchema::new(state, subject, submission, normalize && mode != Mode::Import)?;
    let id = submission.id.filter(|id| *id >= 0);
    let version = submission.version.filter(|version| *version > 0);
    let is_requested = |entry: &&SubjectVersion| {
        id.is_none_or(|id| id == entry.id) && version.is_none_or(|version| version == entry.version)
    };
    if let Some(entry) = candidate.find(state.live(subject).filter(is_requested)) {
        return Ok(Decision { changes: Vec::new(), response: entry.clone() });
    }
    settings::check_writable(state, Some(subject))?;
    let last = state.versions(subject).next_back().map_or(0, |entry| entry.version);
    let exhausted = || ApiError::NotPermitted("The highest possible id or version is in use".to_owned());
    let version = version.or(last.checked_add(1)).ok_or_else(exhausted)?;
    let not_permitted = |reason: &str| Err(ApiError::NotPermitted(format!("Subject {subject} {reason}")));
    match (mode, id) {
        (Mode::Import, Some(id)) => candidate.check_import(id, version)?,
        (Mode::Import, None) => return not_permitted("is in import mode, which requires an id"),
        (_, Some(_)) => return not_permitted("is not in import mode"),
        _ if version - 1 != last => {
            return Err(InvalidSchema::new("Version is not one more than previous version").into());
        }
        _ => {
            let reasons = candidate.violations(rules, state.live(subject))?;
            if !reasons.is_empty() {
                return Err(ApiError::Incompatible { subject: subject.to_owned(), reasons });
            }
        }
    }
    let content = id
        .and_then(|id| state.content(id))
        .map_or_else(|| candidate.into_content(mode), |known| SchemaContent::clone(known));
    if state.size_bytes() + content.size_bytes() > rules.max_bytes {
        return Err(ApiError::TooLarge(format!(
            "all schemas would exceed tidemill.registry.max.bytes={}",
            rules.max_bytes
        )));
    }
    let id = id.or_else(|| state.id_of(&content)).or(state.max_id().checked_add(1)).ok_or_else(exhausted)?;
    // The records of an imported schema have the GUID of its text in the other registry.
    let imported_text = submission.schema.as_deref().filter(|_| mode == Mode::Import);
    let md5 = imported_text
        .filter(|text| *text != content.definition.schema)
        .map(|text| stored_form(guid_with_text(&content, text)));
    let content = Arc::new(content);
    let entry = SubjectVersion { subject: subject.to_owned(), version, id, content, deleted: false, md5 };
    let is_superseded = |old: &&SubjectVersion| {
        old.deleted && old.id == id && old.version < version && state.referrers(old).next().is_none()
    };
    let superseded = state.versions(subject).filter(is_superseded);
    let removals =
        superseded.map(|old| RegistryChange::Remove { subject: subject.to_owned(), version: old.version });
    Ok(Decision {
        changes: [RegistryChange::Put(entry.clone())].into_iter().chain(removals).collect(),
        response: entry,
    })
}

impl<'a> CandidateSchema<'a> {
    pub(crate) fn new(
        state: &'a RegistryState,
        subject: &'a str,
        submission: &Submission,
        normalize: bool,
    ) -> Result<Self, ApiError> {
        let is_normalized = normalize || settings::normalizes(state, subject);
        let schema_type = submission
            .schema_type
            .as_deref()
            .filter(|name| !name.is_empty())
            .map_or(Ok(SchemaType::Avro), str::parse)?;
        let mut references = submission.references.clone().unwrap_or_default();
        for reference in &mut references {
            reference.version = state.referenced(reference, true)?.version;
        }
        if is_normalized {
            references.sort();
            references.dedup();
        }
        let text = submission.schema.as_deref().unwrap_or_default();
        if text.len() > MAX_SCHEMA_BYTES {
            return Err(ApiError::TooLarge(format!(
                "it has {} bytes, and the limit is {MAX_SCHEMA_BYTES}",
                text.len()
            )));
        }
        let mut definition = SchemaDefinition::new(schema_type, text).with_references(references);
        definition.schema = state.parse(&definition)?.canonical_text(is_normalized);
        // Parsing the canonical text proves that clients and later checks can read it.
        let parsed = state.parse(&definition)?;
        let content = SchemaContent {
            definition,
            metadata: submission.metadata.clone(),
            rule_set: submission.rule_set.clone(),
        };
        Ok(Self { state, subject, content, parsed, is_normalized })
    }

    /// Finds the latest of `entries` that has this schema.
    pub(crate) fn find(
        &self,
        entries: impl DoubleEndedIterator<Item = &'a SubjectVersion>,
    ) -> Option<&'a SubjectVersion> {
        let entries: Vec<&SubjectVersion> = entries.rev().collect();
        let is_identical = |entry: &&&SubjectVersion| *entry.content == self.content;
        entries
            .iter()
            .find(is_identical)
            .or_else(|| entries.iter().find(|entry| self.is_equivalent(&entry.content)))
            .copied()
    }

    /// Also matches text in another layout, such as the canonical text of Confluent's registry.
    fn is_equivalent(&self, other: &SchemaContent) -> bool {
        let SchemaContent { definition, metadata, rule_set } = &self.content;
        let references = |definition: &SchemaDefinition| {
            std::collections::BTreeSet::from_iter(definition.references.clone())
        };
        let has_same_text = || {
            self.state
                .parse(&other.definition)
                .is_ok_and(|parsed| parsed.canonical_text(self.is_normalized) == definition.schema)
        };
        definition.schema_type == other.definition.schema_type
            && references(definition) == references(&other.definition)
            && (metadata.is_none() || *metadata == other.metadata)
            && (rule_set.is_none() || *rule_set == other.rule_set)
            && has_same_text()
    }

    /// Applies the rule for the names of a schema that is neither stored nor imported.
    pub(crate) fn check_names(&self) -> Result<(), InvalidSchema> {
        if let ParsedSchema::Avro(schema) = &self.parsed { schema.check_names() } else { Ok(()) }
    }

    /// Checks the schema against `entries` at the subject's level, and describes the latest version that it violates.
    pub(crate) fn violations(
        &self,
        rules: RegistryRules,
        entries: impl DoubleEndedIterator<Item = &'a SubjectVersion>,
    ) -> Result<Vec<String>, ApiError> {
        self.check_names()?;
        if let ParsedSchema::Avro(schema) = &self.parsed {
            schema.check_defaults()?;
        }
        let level = settings::level(self.state, rules, self.subject);
        for entry in entries.rev().take(level.checked_versions()) {
            let mut reasons = level.violations(&self.parsed, &self.state.parse(&entry.content.definition)?);
            if !reasons.is_empty() {
                reasons.push(format!(
                    "the old schema is version {}, and the compatibility level is {}",
                    entry.version,
                    level.name()
                ));
                return Ok(reasons);
            }
        }
        Ok(Vec::new())
    }

    fn check_import(&self, id: i32, version: i32) -> Result<(), ApiError> {
        if self.state.content(id).is_some_and(|known| **known != self.content && !self.is_equivalent(known)) {
            return Err(ApiError::NotPermitted(format!(
                "Overwrite new schema with id {id} is not permitted."
            )));
        }
        match self.state.version(self.subject, version, true) {
            Ok(entry) if entry.id != id => Err(ApiError::NotPermitted(format!(
                "Version {version} of subject {} already has the schema with id {}; delete it permanently first",
                self.subject, entry.id
            ))),
            _ => Ok(()),
        }
    }

    /// Returns the content to store. As in Confluent's registry, metadata and rules carry over from the latest version.
    fn into_content(self, mode: Mode) -> SchemaContent {
        let latest = self.state.live(self.subject).next_back().filter(|_| mode != Mode::Import);
        let Some(SubjectVersion { content: latest, .. }) = latest else { return self.content };
        let SchemaContent { definition, metadata, rule_set } = self.content;
        SchemaContent {
            definition,
            metadata: metadata.or_else(|| latest.metadata.clone()),
            rule_set: rule_set.or_else(|| latest.rule_set.clone()),
        }
    }
}
