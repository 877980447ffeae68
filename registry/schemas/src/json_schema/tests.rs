//! Tests of JSON schemas.

use crate::{CompatibilityLevel, Dependency, Json, ParsedSchema, SchemaType};

fn parse(text: &str) -> ParsedSchema {
    ParsedSchema::parse(SchemaType::Json, text, &[]).unwrap()
}

/// Returns the path and code of each finding.
fn findings(old: &str, new: &str) -> String {
    let findings = parse(new).incompatibilities(&parse(old));
    Vec::from_iter(findings.iter().map(|found| format!("{} {}", found.path, found.code).trim().to_owned()))
        .join(", ")
}

#[test]
fn a_reader_may_relax_constraints_but_not_tighten_them() {
    for (loose, strict, expected) in [
        (r#"{"type":"number"}"#, r#"{"type":"integer"}"#, "TYPE_NARROWED"),
        (r#"{"maxLength":3}"#, r#"{"maxLength":2}"#, "MAX_LENGTH_DECREASED"),
        (r#"{"multipleOf":0.1}"#, r#"{"multipleOf":0.3}"#, "MULTIPLE_OF_CHANGED"),
        (r#"{"enum":[1,2]}"#, r#"{"enum":[1]}"#, "ENUM_ARRAY_NARROWED"),
        (r#"{"type":["string","null"]}"#, r#"{"type":"string"}"#, "TYPE_CHANGED"),
        (r#"{"not":{"type":"integer"}}"#, r#"{"not":{"type":"number"}}"#, "NOT_TYPE_EXTENDED"),
        (
            r#"{"type":"object"}"#,
            r#"{"properties":{"a":{"type":"string"}}}"#,
            "a PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
        ),
        (
            r#"{"properties":{"a":{}}}"#,
            r#"{"properties":{"a":{}},"required":["a"]}"#,
            "a REQUIRED_ATTRIBUTE_ADDED",
        ),
        (
            r#"{"properties":{"a":{}},"additionalProperties":false}"#,
            r#"{"additionalProperties":false}"#,
            "a PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
        ),
        (r#"{"items":[{}]}"#, r#"{"items":[{},{"type":"null"}]}"#, "1 ITEM_ADDED_TO_OPEN_CONTENT_MODEL"),
    ] {
        assert_eq!(
            (findings(strict, loose).as_str(), findings(loose, strict).as_str()),
            ("", expected),
            "{strict}"
        );
    }
}

#[test]
fn recursive_schemas_are_compared_to_the_end() {
    let tree =
        |kind: &str| format!(r##"{{"properties":{{"next":{{"$ref":"#"}},"v":{{"type":"{kind}"}}}}}}"##);
    assert_eq!(findings(&tree("integer"), &tree("number")), "");
    assert_eq!(findings(&tree("string"), &tree("number")), "v TYPE_CHANGED");
}

#[test]
fn referenced_schemas_may_have_the_same_id() {
    const ID: &str = "https://example.com/common.json";
    let text = format!(r#"{{"properties":{{"a":{{"$ref":"{ID}"}},"b":{{"$ref":"order.json"}}}}}}"#);
    let dependency = |name: &str, kind: &str| Dependency {
        name: name.to_owned(),
        schema: format!(r#"{{"$id":"{ID}","type":"{kind}"}}"#),
    };
    let dependencies = [dependency(ID, "string"), dependency("order.json", "integer")];
    assert_eq!(
        ParsedSchema::parse(SchemaType::Json, &text, &dependencies).err().map(|error| error.to_string()),
        None
    );
}

#[test]
fn references_are_compared_and_validated_but_never_fetched() {
    let text = r#"{"properties":{"id":{"$ref":"id.json#/definitions/id"}}}"#;
    let with = |kind: &str| {
        let schema = format!(r#"{{"definitions":{{"id":{{"type":"{kind}"}}}}}}"#);
        ParsedSchema::parse(SchemaType::Json, text, &[Dependency { name: "id.json".to_owned(), schema }])
            .unwrap()
    };
    assert_eq!(
        CompatibilityLevel::Backward.violations(&with("string"), &with("integer")),
        ["field id: the new schema has string, but the old schema has integer (TYPE_CHANGED)"]
    );
    let error = with("string").json_to_payload(&Json::parse(br#"{"id":1}"#).unwrap(), None, &mut Vec::new());
    assert_eq!(error.unwrap_err().to_string(), "at /id: 1 is not of type \"string\"");
    let error = ParsedSchema::parse(SchemaType::Json, text, &[]).unwrap_err().to_string();
    assert!(error.contains("id.json") && error.contains("not among the schema's references"), "{error}");
}

#[test]
fn a_schema_that_violates_the_meta_schema_is_rejected() {
    let error =
        ParsedSchema::parse(SchemaType::Json, r#"{"properties":{"a":{"type":"text"}}}"#, &[]).unwrap_err();
    assert!(error.to_string().starts_with("at /properties/a/type"), "{error}");
}
