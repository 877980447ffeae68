//! A schema as the registry's REST API carries it: its type, text and references.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::InvalidSchema;

/// The language of a schema.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
#[non_exhaustive]
pub enum SchemaType {
    /// Apache Avro.
    #[default]
    Avro,
    /// JSON Schema.
    Json,
    /// Protocol Buffers.
    Protobuf,
}

impl SchemaType {
    /// All types.
    pub const ALL: [Self; 3] = [Self::Json, Self::Protobuf, Self::Avro];

    /// Returns the value of `schemaType`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Avro => "AVRO",
            Self::Json => "JSON",
            Self::Protobuf => "PROTOBUF",
        }
    }

    /// Returns the error for a program that was built without this format.
    #[must_use]
    pub fn missing_feature(self) -> InvalidSchema {
        let feature = match self {
            Self::Avro => "avro",
            Self::Json => "json-schema",
            Self::Protobuf => "protobuf",
        };
        let mut error =
            InvalidSchema::new(format!("a schema of type {self} needs the Cargo feature `{feature}`"));
        error.is_unsupported = true;
        error
    }

    /// Returns whether this is the type that an absent `schemaType` implies.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::Avro
    }
}

impl fmt::Display for SchemaType {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

impl FromStr for SchemaType {
    type Err = InvalidSchema;

    fn from_str(text: &str) -> Result<Self, InvalidSchema> {
        let found = Self::ALL.into_iter().find(|known| known.name().eq_ignore_ascii_case(text));
        found.ok_or_else(|| {
            InvalidSchema::new(format!("unknown schema type {text}; use AVRO, JSON or PROTOBUF"))
        })
    }
}

/// Points to a registered schema that another schema uses.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Reference {
    /// The full name of an Avro type, the path of a Protobuf import, or the URL of a JSON `$ref`.
    pub name: String,
    /// The subject of the referenced schema.
    pub subject: String,
    /// Its version.
    pub version: i32,
}

/// The unparsed form of a schema.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct SchemaDefinition {
    /// The language of `schema`.
    #[serde(default, skip_serializing_if = "SchemaType::is_default")]
    pub schema_type: SchemaType,
    /// The registered schemas that `schema` uses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Reference>,
    /// The text.
    pub schema: String,
}

impl SchemaDefinition {
    /// Creates a definition without references.
    pub fn new(schema_type: SchemaType, schema: impl Into<String>) -> Self {
        Self { schema_type, references: Vec::new(), schema: schema.into() }
    }

    /// Sets the references.
    #[must_use]
    pub fn with_references(self, references: Vec<Reference>) -> Self {
        Self { references, ..self }
    }

    /// Collects the schemas that this one references, directly or indirectly. Each precedes its users.
    ///
    /// # Errors
    /// The error of `find`, or [`InvalidSchema`] if the references form a cycle or exceed a limit.
    pub fn dependencies<E: From<InvalidSchema>>(
        &self,
        find: &mut dyn FnMut(&Reference) -> Result<Self, E>,
    ) -> Result<Vec<Dependency>, E> {
        let mut search = DependencySearch { find, open: Vec::new(), found: Vec::new(), bytes: 0 };
        search.visit(&self.references)?;
        Ok(search.found)
    }
}

/// The text of a referenced schema.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Dependency {
    /// The name under which it is referenced.
    pub name: String,
    /// The text.
    pub schema: String,
}

struct DependencySearch<'a, E> {
    find: &'a mut dyn FnMut(&Reference) -> Result<SchemaDefinition, E>,
    open: Vec<Reference>,
    found: Vec<Dependency>,
    bytes: usize,
}

impl<E: From<InvalidSchema>> DependencySearch<'_, E> {
    fn visit(&mut self, references: &[Reference]) -> Result<(), E> {
        use crate::limits::{MAX_DEPENDENCIES, MAX_DEPENDENCY_BYTES};
        for reference in references {
            let Reference { name, subject, version } = reference;
            if self.open.iter().any(|open| open.subject == *subject && open.version == *version) {
                let reason =
                    format!("the references form a cycle through version {version} of subject {subject}");
                return Err(InvalidSchema::new(reason).into());
            }
            if self.found.iter().any(|found| found.name == *name) {
                continue;
            }
            let definition = (self.find)(reference)?;
            self.bytes += definition.schema.len();
            if self.found.len() + self.open.len() >= MAX_DEPENDENCIES || self.bytes > MAX_DEPENDENCY_BYTES {
                let reason = format!(
                    "the references exceed {MAX_DEPENDENCIES} schemas or {MAX_DEPENDENCY_BYTES} bytes"
                );
                return Err(InvalidSchema::new(reason).into());
            }
            self.open.push(reference.clone());
            self.visit(&definition.references)?;
            self.open.pop();
            self.found.push(Dependency { name: name.clone(), schema: definition.schema });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn referencing(version: i32) -> SchemaDefinition {
        let reference = Reference { name: format!("n{version}"), subject: "s".to_owned(), version };
        SchemaDefinition::new(SchemaType::Avro, "").with_references(vec![reference])
    }

    #[test]
    fn cycles_and_endless_chains_of_references_are_rejected() {
        let error = |next: fn(i32) -> i32| {
            let mut find =
                |reference: &Reference| Ok::<_, InvalidSchema>(referencing(next(reference.version)));
            referencing(1).dependencies(&mut find).unwrap_err().to_string()
        };
        assert_eq!(
            error(|version| 3 - version),
            "the references form a cycle through version 1 of subject s"
        );
        assert!(error(|version| version + 1).starts_with("the references exceed 100 schemas"));
    }
}
