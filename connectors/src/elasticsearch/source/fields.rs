//! Which fields of a document a record gets, and how they are called.

use serde_json::{Map, Value as Json};

/// See the module. Paths have points between the names of fields.
#[derive(Debug, Default)]
pub(super) struct FieldRules {
    /// If there are any, others are left out.
    pub(super) kept: Vec<String>,
    pub(super) dropped: Vec<String>,
    /// These become JSON texts.
    pub(super) as_text: Vec<String>,
    /// Whether names are as Avro allows them: letters and digits, a letter first.
    pub(super) has_avro_names: bool,
}

impl FieldRules {
    /// Returns the document as a record has it.
    pub(super) fn apply(&self, document: Map<String, Json>) -> Map<String, Json> {
        self.apply_below("", document)
    }

    fn apply_below(&self, above: &str, object: Map<String, Json>) -> Map<String, Json> {
        let field = |(name, value): (String, Json)| {
            let path = format!("{above}{name}");
            let is_kept = self.kept.is_empty() || self.kept.iter().any(|kept| touches(kept, &path));
            if !is_kept || self.dropped.contains(&path) {
                return None;
            }
            let value = if self.as_text.contains(&path) {
                Json::String(value.to_string())
            } else {
                self.inside(&path, value)
            };
            Some((self.name(&name), value))
        };
        object.into_iter().filter_map(field).collect()
    }

    fn inside(&self, path: &str, value: Json) -> Json {
        match value {
            Json::Object(object) => Json::Object(self.apply_below(&format!("{path}."), object)),
            Json::Array(elements) => {
                Json::Array(elements.into_iter().map(|element| self.inside(path, element)).collect())
            }
            value => value,
        }
    }

    /// Returns the name that a record has for a field or an index.
    pub(super) fn name(&self, name: &str) -> String {
        if !self.has_avro_names {
            return name.to_owned();
        }
        let start = if name.starts_with(char::is_alphabetic) { "" } else { "avro" };
        let rest = name.chars().filter(char::is_ascii_alphanumeric);
        start.chars().chain(rest).collect()
    }
}

/// Says whether a field is the one that is kept, lies in it, or leads to it.
fn touches(kept: &str, path: &str) -> bool {
    let lies_in =
        |inner: &str, outer: &str| inner.strip_prefix(outer).is_some_and(|rest| rest.starts_with('.'));
    kept == path || lies_in(path, kept) || lies_in(kept, path)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn apply(rules: &FieldRules) -> Json {
        let document = json!({ "id": 1, "order": { "qty": 2, "price": 3 }, "orders": [{ "qty": 4, "x": 5 }], "2nd_name": "n" });
        let Json::Object(document) = document else { unreachable!() };
        Json::Object(rules.apply(document))
    }

    #[test]
    fn fields_are_kept_dropped_and_made_texts_by_their_paths() {
        let paths = |paths: &[&str]| paths.iter().map(|path| (*path).to_owned()).collect::<Vec<_>>();
        let kept = FieldRules { kept: paths(&["order.qty", "orders"]), ..FieldRules::default() };
        assert_eq!(apply(&kept), json!({ "order": { "qty": 2 }, "orders": [{ "qty": 4, "x": 5 }] }));
        let rest = FieldRules {
            dropped: paths(&["id", "orders.x"]),
            as_text: paths(&["order"]),
            has_avro_names: true,
            ..FieldRules::default()
        };
        let expected =
            json!({ "order": "{\"price\":3,\"qty\":2}", "orders": [{ "qty": 4 }], "avro2ndname": "n" });
        assert_eq!(apply(&rest), expected);
    }
}
