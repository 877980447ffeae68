//! Reads a schema from a file.

use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use tidemill_registry_client::{Reference, SchemaDefinition, SchemaType};
use tidemill_schemas::Json;

/// A schema file with its type and references.
#[derive(Debug, Args)]
pub(super) struct SchemaFile {
    /// Schema file, or - for stdin
    file: PathBuf,
    /// AVRO, PROTOBUF or JSON [default: by the file's extension and contents]
    #[arg(long = "type", value_name = "TYPE")]
    schema_type: Option<SchemaType>,
    /// A registered schema that the file uses under NAME: an Avro type, an import or a $ref; repeatable
    #[arg(long = "reference", value_name = "NAME=SUBJECT[:VERSION]", value_parser = reference)]
    references: Vec<Reference>,
}

impl SchemaFile {
    pub(super) fn read(&self) -> anyhow::Result<SchemaDefinition> {
        let mut definition = read(&self.file)?.with_references(self.references.clone());
        definition.schema_type = self.schema_type.unwrap_or(definition.schema_type);
        Ok(definition)
    }
}

fn reference(argument: &str) -> Result<Reference, &'static str> {
    let (name, target) = argument.split_once('=').ok_or("expected NAME=SUBJECT or NAME=SUBJECT:VERSION")?;
    let numbered =
        target.rsplit_once(':').and_then(|(subject, version)| Some((subject, version.parse().ok()?)));
    // The registry replaces -1 by the latest version.
    let (subject, version) = numbered.unwrap_or((target, -1));
    Ok(Reference { name: name.to_owned(), subject: subject.to_owned(), version })
}

/// Reads a schema without references, and detects its type.
pub(crate) fn read(path: &Path) -> anyhow::Result<SchemaDefinition> {
    let text = match path.to_str() {
        Some("-") => std::io::read_to_string(std::io::stdin()).context("cannot read stdin")?,
        _ => tidemill_config::read_text(path)?,
    };
    let extension = path.extension().map(|extension| extension.to_string_lossy().to_lowercase());
    Ok(SchemaDefinition::new(detect_type(extension.as_deref(), &text), text))
}

fn detect_type(extension: Option<&str>, text: &str) -> SchemaType {
    let json = Json::parse(text.as_bytes()).ok();
    let is_avro = |json: &Json| match json {
        Json::Object(_) => ["record", "enum", "fixed", "map"].map(Some).contains(&json.text("type")),
        json => !matches!(json, Json::Boolean(_)),
    };
    match (extension, json) {
        (Some("avsc" | "avro"), _) => SchemaType::Avro,
        (Some("proto"), _) => SchemaType::Protobuf,
        (_, Some(json)) if is_avro(&json) => SchemaType::Avro,
        (_, None) if extension != Some("json") && !text.trim_start().starts_with(['{', '[']) => {
            SchemaType::Protobuf
        }
        _ => SchemaType::Json,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_type_is_detected_from_the_extension_and_the_contents() {
        for (extension, text, expected) in [
            (Some("avsc"), r#"{"type":"string"}"#, SchemaType::Avro),
            (Some("json"), r#"{"type":"record"}"#, SchemaType::Avro),
            (Some("json"), r#"{"type":"object"}"#, SchemaType::Json),
            (None, "syntax = 'proto3';", SchemaType::Protobuf),
        ] {
            assert_eq!(detect_type(extension, text), expected, "{text}");
        }
    }
}
