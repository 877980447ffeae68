//! The mapping of `JsonSchemaConverter`.
//!
//! A JSON schema constrains values, and several of its parts can describe one value. `import` finds them with
//! `applicators` and combines them with `merging`. `branches` chooses the member of a union, and `nulls`
//! the nulls that a record omits.

mod applicators;
mod branches;
mod decode;
mod encode;
mod export;
mod import;
mod merging;
mod nulls;

pub use branches::{is_inapplicable, ranked_branches};
pub use decode::decode;
pub(crate) use encode::encode;
pub use encode::path_of_parsed_text;
pub(crate) use export::export;
pub(crate) use import::import;
pub use merging::has_json_type;
pub(crate) use nulls::encode_valid;
pub use nulls::path_of_replaced_null;

/// The expansion of a JSON schema, whose parts are identified by their address.
type JsonExpansion = crate::mapping::Expansion<*const tidemill_schemas::Json>;

/// The prefix of the parameters that describe JSON Schema's own constructs.
const NAMESPACE: &str = "io.confluent.connect.json";
/// The parameter that marks an enum, and the prefix of those with its values.
const ENUM: &str = "io.confluent.connect.json.Enum";
/// The parameter that marks a property that only some of the valid objects have with this type.
pub const CONDITIONAL: &str = "io.confluent.connect.json.conditional";
/// The parameter that marks a string whose text is the JSON of an untyped or recursive value.
const EMBEDDED: &str = "io.confluent.connect.json.embedded";

/// The field with the JSON of what an object's other fields do not hold; see [`Options::keeps_other_properties`].
///
/// [`Options::keeps_other_properties`]: crate::Options::keeps_other_properties
pub const ADDITIONAL_PROPERTIES: &str = "_ADDITIONAL_PROPERTIES";

/// The parameter with the JSON of a default; see [`Options::lists_defaults`].
///
/// [`Options::lists_defaults`]: crate::Options::lists_defaults
pub const JSON_DEFAULT: &str = "tidemill.json.default";

/// Returns the schema of a value without a type.
fn embedded() -> tidemill_connect_api::Schema {
    crate::mapping::json_text().parameter(EMBEDDED, true)
}

/// Returns whether a map is written as an object, and not as an array of entries.
fn is_object(key: &tidemill_connect_api::Schema) -> bool {
    key.kind == tidemill_connect_api::SchemaKind::String && !key.is_optional
}
