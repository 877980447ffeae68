//! Fetches the other versions of a record's schema, which know the other names of its fields.

use std::sync::Arc;

use tidemill_connect_api::{Schema, SchemaKind};
use tidemill_converters::Decoder;
use tidemill_registry_client::{RegistryClient, RegistryError, SchemaType, Version, found};

use super::reading;

/// The latest versions of a subject are searched, up to this number and this total of types.
const MAX_VERSIONS: usize = 100;
const MAX_TYPES: usize = 100_000;

/// Imports the versions of a subject, including soft-deleted ones. `message` is the full name of a Protobuf message.
///
/// # Errors
/// [`RegistryError`] if the registry is unavailable or denies the subject. A version that cannot be read is omitted.
pub(super) fn imported_versions(
    registry: &RegistryClient,
    subject: &str,
    schema_type: SchemaType,
    message: Option<&str>,
) -> Result<Vec<Arc<Schema>>, RegistryError> {
    let numbers = found(registry.versions(subject, true))?.unwrap_or_default();
    let mut schemas = Vec::new();
    let mut types = 0;
    for number in numbers.into_iter().rev().take(MAX_VERSIONS) {
        let version = registry.version(subject, Version::Number(number), true);
        let schema = match version.and_then(|version| registry.schema_of(&version)) {
            Ok(registered) if registered.schema.schema_type() == schema_type => registered.schema,
            Err(error) if error.is_unavailable() => return Err(error),
            _ => continue,
        };
        let Ok(decoder) = Decoder::new(&schema, message, reading()) else { continue };
        types += type_count(decoder.schema());
        schemas.push(Arc::clone(decoder.schema()));
        if types >= MAX_TYPES {
            break;
        }
    }
    Ok(schemas)
}

fn type_count(schema: &Schema) -> usize {
    1 + match &schema.kind {
        SchemaKind::Array(inner) | SchemaKind::Map(_, inner) => type_count(inner),
        _ => schema.fields().iter().map(|field| type_count(&field.schema)).sum(),
    }
}
