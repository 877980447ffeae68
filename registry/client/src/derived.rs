//! Chooses the schema for data that a stream processor derives from a topic, such as its state.
//!
//! A reader's schema must not become the latest version of the producer's subject. A key must also keep the producer's schema
//! id, because its bytes determine its partition.

use tidemill_client::murmur2_partition;
use tidemill_schemas::{ParsedSchema, SchemaDefinition};

use crate::{RegisteredSchema, RegistryError, SerdeConfig, Side, Version, found};

/// The destination of serialized data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Destination {
    /// The topic of the subject, so a new schema becomes a version of that subject.
    Topic,
    /// A store or another topic. A new schema gets a subject of its own, unless the topic's subject does not exist.
    Elsewhere,
}

impl SerdeConfig {
    pub(crate) fn processor_schema(
        &self,
        subject: &str,
        own: &SchemaDefinition,
        side: Side,
        destination: Destination,
    ) -> Result<RegisteredSchema, RegistryError> {
        if !self.auto_register || (side == Side::Value && destination == Destination::Topic) {
            return self.writer_schema(subject, own);
        }
        if let Some(version) = found(self.client.lookup(subject, own, self.normalize))? {
            return self.client.schema(version.id)?.for_writing();
        }
        let versions = found(self.client.versions(subject, false))?.unwrap_or_default();
        if side == Side::Key
            && let Some(equivalent) = self.oldest_equivalent(subject, &versions, own)?
        {
            return equivalent.for_writing();
        }
        if versions.is_empty() || destination == Destination::Topic {
            return self.writer_schema(subject, own);
        }
        // The schemas of different readers need not be compatible with each other.
        let hash = murmur2_partition(own.schema.as_bytes(), i32::MAX);
        match self.writer_schema(&format!("{subject}-reader-{hash:08x}"), own) {
            Err(error @ RegistryError::Rejected { status: 403, .. }) => {
                tidemill_config::warn(&format_args!(
                    "{error}; the reader's schema becomes a version of {subject} instead"
                ));
                self.writer_schema(subject, own)
            }
            registered => registered,
        }
    }

    /// Finds an Avro schema with the encoding of `own`. The oldest one stays the same, and so do the keys of stored state.
    fn oldest_equivalent(
        &self,
        subject: &str,
        versions: &[i32],
        own: &SchemaDefinition,
    ) -> Result<Option<RegisteredSchema>, RegistryError> {
        let ParsedSchema::Avro(own) = self.client.parse(own)? else { return Ok(None) };
        let own_form = own.native().canonical_form();
        for number in versions {
            let candidate =
                self.client.schema(self.client.version(subject, Version::Number(*number), false)?.id)?;
            if matches!(&candidate.schema, ParsedSchema::Avro(schema) if schema.native().canonical_form() == own_form)
            {
                return Ok(Some(candidate));
            }
        }
        Ok(None)
    }
}
