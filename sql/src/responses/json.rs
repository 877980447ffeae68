//! Converts responses to and from JSON.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

/// Converts a response to JSON. The members of each object are sorted by name, whatever the order of the fields.
pub(crate) fn to_json(response: &impl Serialize) -> Json {
    serde_json::to_value(response).expect("the map keys of a response are strings or integers")
}

/// Returns the text of [`to_json`].
pub(crate) fn to_text(response: &impl Serialize) -> String {
    to_json(response).to_string()
}

/// Reads a response, or returns the default value if the JSON has another shape.
pub fn from_json<T: DeserializeOwned + Default>(json: &Json) -> T {
    try_from_json(json).unwrap_or_default()
}

/// Reads a response. A null body or member counts as missing, because ksqlDB and Connect write null for any value that is
/// not set.
///
/// # Errors
/// If the JSON has another shape.
pub(crate) fn try_from_json<T: DeserializeOwned + Default>(json: &Json) -> serde_json::Result<T> {
    serde_json::from_value::<Option<T>>(without_null_members(json)).map(Option::unwrap_or_default)
}

fn without_null_members(json: &Json) -> Json {
    match json {
        Json::Object(members) => members
            .iter()
            .filter(|(_, value)| !value.is_null())
            .map(|(name, value)| (name.clone(), without_null_members(value)))
            .collect(),
        Json::Array(elements) => elements.iter().map(without_null_members).collect(),
        scalar => scalar.clone(),
    }
}
