//! The mapping of `JsonSchemaConverter`.

mod decode;
mod encode;
mod export;
mod import;

pub(crate) use decode::decode;
pub(crate) use encode::encode;
pub(crate) use export::export;
pub(crate) use import::import;

/// The prefix of the parameters that describe JSON Schema's own constructs.
const NAMESPACE: &str = "io.confluent.connect.json";
/// The parameter that marks an enum, and the prefix of those with its values.
const ENUM: &str = "io.confluent.connect.json.Enum";
/// The parameter that marks a string whose text is the JSON of an untyped or recursive value.
const EMBEDDED: &str = "io.confluent.connect.json.embedded";

/// Returns whether a map is written as an object, and not as an array of entries.
fn is_object(key: &tidemill_connect_api::Schema) -> bool {
    key.kind == tidemill_connect_api::SchemaKind::String && !key.is_optional
}
