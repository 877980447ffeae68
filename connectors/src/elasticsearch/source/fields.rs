//! Filters and renames the fields of a document (`filters.*`, `fieldname_converter`).

use serde_json::{Map, Value as Json};

/// Field filters, given as dot-separated paths.
#[derive(Debug, Default)]
pub(super) struct FieldRules {
    /// Fields to include. Empty means all.
    pub(super) kept: Vec<String>,
    pub(super) dropped: Vec<String>,
    /// Fields to serialize as JSON strings.
    pub(super) as_text: Vec<String>,
    /// Whether names are made valid for Avro: letters and digits, starting with a letter.
    pub(super) has_avro_names: bool,
}

impl FieldRules {
    /// Applies the filters and renames to a document.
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

    /// Converts the name of a field or an index.
    pub(super) fn name(&self, name: &str) -> String {
        if !self.has_avro_names {
            return name.to_owned();
        }
        let start = if name.starts_with(char::is_alphabetic) { "" } else { "avro" };
        let rest = name.chars().filter(char::is_ascii_alphanumeric);
        start.chars().chain(rest).collect()
    }
}

/// Returns whether `path` is the field `kept`, or its descendant or ancestor.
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
    fn fields_are_included_excluded_and_cast_by_path() {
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
