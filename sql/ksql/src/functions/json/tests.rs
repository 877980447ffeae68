//! Tests of the JSON functions.

use super::super::testing::check;

#[test]
fn fields_are_extracted_by_their_paths() {
    let document = r#"{"a": {"b": [1.10, "x\u0041", {"c d": null}]}, "@t": 1e3, "a": {"b": [2.50, "xA", {"c d": [ 1 , "\/" ]}]}} rest"#;
    for (path, expected) in [
        ("$.a.b[0]", "'2.50'"),
        ("$.a.b[1]", "'xA'"),
        (r#"$.a.b[2]["c d"]"#, r#"'[1,"/"]'"#),
        ("$.a.b.1", "'xA'"),
        ("$.@t", "'1000'"),
        ("$.a.b[3]", "NULL"),
        ("$.@t.x", "NULL"),
        ("a", "error: Invalid JSON path: 'a'"),
        ("$.a.", "error: Invalid JSON path: '$.a.'"),
    ] {
        check(&[(&format!("EXTRACTJSONFIELD('{document}', '{path}')"), expected)]);
    }
    check(&[
        ("EXTRACTJSONFIELD('', '$.a')", "NULL"),
        ("EXTRACTJSONFIELD('{', '$.a')", "error: Invalid JSON format:{"),
        ("EXTRACTJSONFIELD(NULL, '$.a')", "NULL"),
    ]);
}

#[test]
fn documents_are_inspected() {
    check(&[
        ("IS_JSON_STRING('[1, 2]')", "TRUE"),
        ("IS_JSON_STRING('abc')", "FALSE"),
        ("IS_JSON_STRING('')", "FALSE"),
        ("IS_JSON_STRING(NULL)", "FALSE"),
        ("JSON_ARRAY_CONTAINS('[1, \"a\", true]', 1)", "TRUE"),
        ("JSON_ARRAY_CONTAINS('[1.0]', 1)", "FALSE"),
        ("JSON_ARRAY_CONTAINS('[1.50]', 1.5E0)", "TRUE"),
        ("JSON_ARRAY_CONTAINS('[\"a\", null]', 'a')", "TRUE"),
        ("JSON_ARRAY_CONTAINS('[\"a\", null]', NULL)", "TRUE"),
        ("JSON_ARRAY_CONTAINS('[false]', TRUE)", "FALSE"),
        ("JSON_ARRAY_CONTAINS('{}', 1)", "FALSE"),
        ("JSON_ARRAY_LENGTH('[1, [2, 3]]')", "2"),
        ("JSON_ARRAY_LENGTH('{}')", "NULL"),
        ("JSON_ITEMS('[{\"a\": 1}, \"b\"]')", "ARRAY['{\"a\":1}', '\"b\"']"),
        ("JSON_KEYS('{\"b\": 1, \"a\": 2, \"b\": 3}')", "ARRAY['b', 'a']"),
        ("JSON_KEYS('[]')", "NULL"),
        ("JSON_RECORDS('{\"b\": \"x\", \"a\": [1, 2]}')", "MAP('b' := 'x', 'a' := '[1,2]')"),
        ("JSON_RECORDS('')", "NULL"),
    ]);
}

#[test]
fn documents_are_composed() {
    check(&[
        ("JSON_CONCAT('{\"a\": 1, \"b\": 1}', '{\"a\": 2}')", "'{\"a\":2,\"b\":1}'"),
        ("JSON_CONCAT('[1, 2]', '{}', '3')", "'[1,2,{},3]'"),
        ("JSON_CONCAT('3')", "'3'"),
        ("JSON_CONCAT('[1]', CAST(NULL AS STRING))", "NULL"),
        ("TO_JSON_STRING(1.50)", "'1.50'"),
        ("TO_JSON_STRING(1E10)", "'1.0E10'"),
        ("TO_JSON_STRING('a\"b')", "'\"a\\\"b\"'"),
        ("TO_JSON_STRING(X'21')", "'\"IQ==\"'"),
        ("TO_JSON_STRING(CAST(NULL AS STRING))", "'null'"),
        ("TO_JSON_STRING(CAST(18408 AS DATE))", "'\"2020-05-26\"'"),
        ("TO_JSON_STRING(CAST(3660000 AS TIME))", "'\"01:01\"'"),
        ("TO_JSON_STRING(CAST(60220000000L AS TIMESTAMP))", "'\"1971-11-28T23:46:40.000\"'"),
        (
            "TO_JSON_STRING(STRUCT('b' := ARRAY[1, 2], 'a' := MAP('y' := TRUE, 'x' := NULL)))",
            "'{\"a\":{\"x\":null,\"y\":true},\"b\":[1,2]}'",
        ),
    ]);
}
