//! Tests that `JSON_SR` reads an absent property as the default in the writer's schema.

use serde_json::{Value as Json, json};

use crate::json_schemas::{object, row, typed, write_record};
use crate::schemas::start;

#[test]
fn an_absent_property_gets_its_default_whatever_the_shape_of_its_schema() {
    let fixture = start();
    let nullable = json!({ "anyOf": [typed("integer"), typed("null")], "default": 7 });
    let point = json!({ "type": "object", "properties": { "x": nullable }, "default": {} });
    let cases = [
        (nullable.clone(), "INT", json!(7)),
        (json!({ "oneOf": [typed("integer"), typed("string")], "default": "auto" }), "STRING", json!("auto")),
        (json!({ "$ref": "#/definitions/color", "default": "red" }), "STRING", json!("red")),
        (json!({ "$ref": "#/definitions/color" }), "STRING", json!("blue")),
        (json!({ "allOf": [{ "default": 3 }, typed("integer")] }), "INT", json!(3)),
        (json!({ "default": ["x"] }), "ARRAY<STRING>", json!(["x"])),
        (point, "STRUCT<x INT>", json!({ "X": 7 })),
        (json!({ "type": "integer", "default": "many" }), "INT", json!(null)),
        (json!({ "type": "integer", "default": u64::MAX }), "STRING", json!(u64::MAX.to_string())),
        (json!({ "connect.type": "int8", "type": "integer", "default": 300 }), "INT", json!(300)),
        (json!({ "enum": ["x", "y"], "default": "z" }), "STRING", json!("z")),
        (
            json!({ "oneOf": [{ "enum": ["x", "y"] }, typed("integer")], "default": "z" }),
            "STRING",
            json!("z"),
        ),
        (
            json!({ "type": "integer", "connect.parameters": { "tidemill.json.default": "x" } }),
            "INT",
            json!(null),
        ),
    ];
    for (number, (property, kind, expected)) in cases.iter().enumerate() {
        let mut schema = object(json!({ "id": typed("integer"), "a": property }));
        schema["definitions"] = json!({ "color": { "enum": ["red", "blue"], "default": "blue" } });
        let columns = format!("(id INT, a {kind})");
        let found = row(&fixture, &format!("t{number}"), &schema, &json!({ "id": 1 }), &columns);
        assert_eq!(found, json!([1, expected]), "{property}");
    }
    let schema = object(json!({ "a": nullable, "b": { "default": 3 } }));
    let nulls = row(&fixture, "nulls", &schema, &json!({ "a": null, "b": null }), "(a INT, b INT)");
    assert_eq!(nulls, json!([null, null]));
}

#[test]
fn the_default_of_a_merged_property_comes_from_the_subschemas_that_always_apply() {
    let fixture = start();
    let with = |name: &str, default: i32| json!({ "properties": { name: { "type": "integer", "default": default } } });
    let schema = json!({
        "allOf": [with("a", 1), with("b", 1)],
        "properties": { "a": { "default": 2 }, "b": { "default": "many" } },
        "anyOf": [with("a", 3), with("c", 4)],
    });
    assert_eq!(row(&fixture, "merged", &schema, &json!({}), "(a INT, b INT, c INT)"), json!([2, 1, null]));
}

#[test]
fn a_default_is_read_like_the_same_value_in_a_record() {
    let fixture = start();
    let color = json!({ "enum": ["red", "blue"] });
    let entries = json!({
        "type": "array",
        "connect.type": "map",
        "items": { "properties": { "key": typed("string"), "value": color }, "required": ["key"] },
    });
    let cases = [
        (color.clone(), json!("green"), "STRING", json!("green")),
        (json!({ "type": "array", "items": color }), json!(["green"]), "ARRAY<STRING>", json!(["green"])),
        (object(json!({ "c": color })), json!({ "c": "green" }), "STRUCT<c STRING>", json!({ "C": "green" })),
        (entries, json!([{ "key": "k", "value": "red" }]), "MAP<STRING, STRING>", json!({ "k": "red" })),
    ];
    for (number, (mut property, default, kind, expected)) in cases.into_iter().enumerate() {
        property["default"] = default.clone();
        let plain = object(json!({ "a": property, "b": property }));
        let merged = json!({ "allOf": [plain], "properties": { "a": property } });
        let columns = format!("(a {kind}, b {kind})");
        for (name, schema) in [("plain", plain), ("merged", merged)] {
            let found =
                row(&fixture, &format!("{name}{number}"), &schema, &json!({ "b": default }), &columns);
            assert_eq!(found, json!([expected, expected]), "{schema}");
        }
    }
}

#[test]
fn the_default_of_one_alternative_does_not_apply_to_another() {
    let fixture = start();
    let with_default = json!({ "type": "integer", "default": 1 });
    let first = object(json!({ "a": with_default, "shared": with_default }));
    let second = object(json!({ "b": typed("integer"), "shared": with_default }));
    let kind = "STRUCT<a INT, b INT, shared INT>";
    let expected = json!({ "A": null, "B": 2, "SHARED": 1 });
    let values =
        json!({ "type": "object", "additionalProperties": first, "patternProperties": { "^x": second } });
    let record = json!({ "m": { "x": { "b": 2 } } });
    let found =
        row(&fixture, "map", &object(json!({ "m": values })), &record, &format!("(m MAP<STRING, {kind}>)"));
    assert_eq!(found, json!([{ "x": expected }]));
    let schema = json!({
        "properties": { "id": typed("integer") },
        "anyOf": [object(json!({ "p": first })), object(json!({ "p": second }))],
    });
    let found = row(&fixture, "choice", &schema, &json!({ "p": { "b": 2 } }), &format!("(p {kind})"));
    assert_eq!(found, json!([expected]));
}

#[test]
fn a_property_that_always_applies_overrides_a_conditional_one_of_another_subschema() {
    let fixture = start();
    let conditional = json!({
        "properties": { "id": typed("integer") },
        "if": { "required": ["id"] },
        "then": { "properties": { "c": typed("integer") } },
    });
    let schema =
        json!({ "allOf": [conditional], "properties": { "c": { "type": "string", "default": "green" } } });
    assert_eq!(row(&fixture, "absent", &schema, &json!({}), ""), json!([null, "green"]));
    assert_eq!(row(&fixture, "present", &schema, &json!({ "c": "red" }), ""), json!([null, "red"]));
}

#[test]
fn a_default_need_not_match_a_conditional_subschema() {
    let fixture = start();
    let property = json!({
        "type": "object",
        "properties": { "id": typed("integer") },
        "if": { "required": ["id"] },
        "then": { "properties": { "c": { "enum": ["red", "blue"] } } },
        "default": { "c": "green" },
    });
    let plain = object(json!({ "a": property }));
    let merged = json!({ "allOf": [plain], "properties": { "a": object(json!({ "n": typed("integer") })) } });
    for (name, schema) in [("plain", plain), ("merged", merged)] {
        let found = row(&fixture, name, &schema, &json!({}), "(a STRUCT<c STRING>)");
        assert_eq!(found, json!([{ "C": "green" }]), "{schema}");
    }
}

#[test]
fn a_default_that_does_not_fit_its_column_is_null_with_a_warning() {
    let fixture = start();
    let width = json!({ "oneOf": [typed("integer"), typed("string")], "default": "auto" });
    let schema = object(json!({ "id": typed("integer"), "width": width }));
    let record = json!({ "id": 1, "extra": 5 });
    assert_eq!(row(&fixture, "unfit", &schema, &record, "(id INT, width INT)"), json!([1, null]));
    let warnings = fixture.server.warnings("SELECT * FROM unfit;");
    assert!(
        warnings.contains(r#"WIDTH has NULL for an absent property, because the default "auto""#),
        "{warnings}"
    );
    assert!(warnings.contains("the property extra is ignored"), "{warnings}");
}

#[test]
fn an_undeclared_property_of_a_default_has_a_warning() {
    let fixture = start();
    let mut point = object(json!({ "x": typed("integer") }));
    point["default"] = json!({ "x": 1, "extra": 2 });
    assert_eq!(row(&fixture, "points", &object(json!({ "p": point })), &json!({}), ""), json!([{ "X": 1 }]));
    let warnings = fixture.server.warnings("SELECT * FROM points;");
    assert!(warnings.contains("the property extra is ignored"), "{warnings}");
}

#[test]
fn every_query_of_a_topic_has_the_warning_of_a_record() {
    let fixture = start();
    let schema = object(json!({ "a": { "type": "string", "default": "auto" } }));
    write_record(&fixture, "unfit", &schema, &json!({}), "(a INT)");
    // The third query could take the row that the second has decoded.
    for number in 0..3 {
        let created = fixture.server.execute(&format!("CREATE STREAM copy{number} AS SELECT * FROM unfit;"));
        let explain = format!("EXPLAIN {};", created[0]["commandStatus"]["queryId"].as_str().unwrap());
        fixture.server.wait_for(&explain, |entities| {
            entities[0]["warnings"].to_string().contains("A has NULL for an absent property")
        });
    }
}

#[test]
fn a_null_that_readers_replace_with_a_default_has_a_warning() {
    let fixture = start();
    let currency = json!({ "type": "string", "default": "EUR" });
    let schema = object(json!({
        "plain": typed("string"),
        "nullable": { "type": ["string", "null"], "default": "EUR" },
        "currency": currency,
        "price": object(json!({ "unit": currency })),
    }));
    let columns = "(plain STRING, nullable STRING, currency STRING, price STRUCT<unit STRING>)";
    write_record(&fixture, "prices", &schema, &json!({}), columns);
    // The response to an `INSERT` carries its warnings in the entity of the next statement.
    let warnings = |values: &str| {
        fixture.server.execute(&format!("INSERT INTO prices VALUES ({values}); SHOW TYPES;"))[0]["warnings"]
            .to_string()
    };
    assert_eq!(warnings("NULL, NULL, 'CHF', NULL"), "[]");
    assert!(warnings("'a', 'b', NULL, NULL").contains("property currency cannot be null"));
    let nested = warnings("'a', 'b', 'CHF', STRUCT(unit := CAST(NULL AS STRING))");
    assert!(nested.contains("property price.unit cannot be null"), "{nested}");
}

#[test]
fn a_union_column_prefers_the_field_that_holds_the_defaults() {
    let fixture = start();
    let size = object(json!({ "a": typed("integer"), "w": { "type": "string", "default": "auto" } }));
    let field = |position: usize| format!("IO.CONFLUENT.CONNECT.JSON.ONEOF.FIELD.{position}");
    let columns =
        format!("(s STRUCT<`{}` STRUCT<a INT, w INT>, `{}` STRUCT<a INT, w STRING>>)", field(0), field(1));
    let found = row(&fixture, "sizes", &object(json!({ "s": size })), &json!({ "s": { "a": 1 } }), &columns);
    assert_eq!(found, json!([{ field(0): null, field(1): { "A": 1, "W": "auto" } }]));
}

#[test]
fn a_union_column_prefers_the_field_that_holds_a_default_with_nested_defaults() {
    let fixture = start();
    let mut point = object(json!({ "d": { "type": "integer", "default": 1 }, "x": typed("string") }));
    point["default"] = json!({ "x": "abc" });
    let schema = object(json!({ "s": object(json!({ "p": point })) }));
    let field = |position: usize| format!("IO.CONFLUENT.CONNECT.JSON.ONEOF.FIELD.{position}");
    let unfit = "STRUCT<p STRUCT<d INT, x INT>>";
    let columns = format!("(s STRUCT<`{}` {unfit}, `{}` STRUCT<p STRUCT<x STRING>>>)", field(0), field(1));
    let found = row(&fixture, "points", &schema, &json!({ "s": {} }), &columns);
    assert_eq!(found, json!([{ field(0): null, field(1): { "P": { "X": "abc" } } }]));
}

#[test]
fn an_unfit_default_does_not_move_a_value_to_a_union_field_without_that_default() {
    let fixture = start();
    let size = object(json!({
        "a": typed("integer"),
        "w": { "type": "string", "default": "auto" },
        "h": { "type": "integer", "default": 5 },
    }));
    let schema = object(json!({ "s": { "oneOf": [size, typed("string")] } }));
    let field = |position: usize| format!("IO.CONFLUENT.CONNECT.JSON.ONEOF.FIELD.{position}");
    let others = ["STRING", "STRUCT<a INT>", "STRUCT<a STRING>", "STRUCT<a INT, h INT>"];
    for (number, other) in others.iter().enumerate() {
        let columns = format!("(s STRUCT<`{}` STRUCT<a INT, w INT>, `{}` {other}>)", field(0), field(1));
        let found = row(&fixture, &format!("t{number}"), &schema, &json!({ "s": { "a": 1 } }), &columns);
        assert_eq!(found, json!([{ field(0): { "A": 1, "W": null }, field(1): null }]), "{other}");
        let warnings = fixture.server.warnings(&format!("SELECT * FROM t{number};"));
        assert!(warnings.contains("W has NULL for an absent property"), "{warnings}");
    }
}

#[test]
fn a_default_does_not_change_the_type_of_a_merged_property() {
    let fixture = start();
    let decimal = json!({
        "type": "string",
        "title": "org.apache.kafka.connect.data.Decimal",
        "connect.type": "bytes",
        "connect.parameters": { "scale": "2" },
    });
    let flags = |flag| object(json!({ "flag": flag }));
    let branches = json!([decimal, typed("boolean"), flags(typed("boolean"))]);
    let set = json!({ "type": "boolean", "default": true });
    let with_defaults = [
        json!({ "oneOf": branches, "default": true }),
        json!({ "oneOf": [decimal, set, flags(typed("boolean"))] }),
        json!({ "oneOf": [decimal, typed("boolean"), flags(set.clone())] }),
    ];
    for (number, property) in with_defaults.iter().enumerate() {
        let schema = json!({
            "allOf": [object(json!({ "a": { "oneOf": branches } }))],
            "properties": { "a": property },
        });
        let found =
            row(&fixture, &format!("t{number}"), &schema, &json!({ "a": "MDk=" }), "(a DECIMAL(5, 2))");
        assert_eq!(found, json!([123.45]), "{property}");
    }
}

#[test]
fn a_record_that_defaults_expand_too_far_is_skipped_with_a_warning() {
    let fixture = start();
    let numbers = json!({ "type": "array", "items": typed("integer"), "default": vec![0; 2_000] });
    let schema = object(json!({ "a": { "type": "array", "items": object(json!({ "n": numbers })) } }));
    let record = json!({ "a": vec![json!({}); 1_000] });
    write_record(&fixture, "expanding", &schema, &record, "");
    let warnings = fixture.server.warnings("SELECT ARRAY_LENGTH(a) FROM expanding;");
    assert!(warnings.contains("the record decodes to more than 1000000 values"), "{warnings}");
}

#[test]
fn each_key_of_a_map_gets_the_defaults_of_the_subschemas_that_match_it() {
    let fixture = start();
    let with = |name: &str, default: i32| object(json!({ name: { "type": "integer", "default": default } }));
    let patterns = json!({ "^x": with("b", 2), "(?<!n)y$": with("a", 3) });
    let map =
        json!({ "type": "object", "additionalProperties": with("a", 1), "patternProperties": patterns });
    let record = json!({ "m": { "ny": {}, "x": {}, "xy": {} } });
    let columns = "(m MAP<STRING, STRUCT<a INT, b INT>>)";
    let expected =
        json!({ "ny": { "A": 1, "B": null }, "x": { "A": null, "B": 2 }, "xy": { "A": 3, "B": 2 } });
    assert_eq!(row(&fixture, "map", &object(json!({ "m": map })), &record, columns), json!([expected]));
    let warnings = |key: &str| {
        let values = format!("MAP('{key}' := STRUCT(a := CAST(NULL AS INT), b := 5))");
        fixture.server.execute(&format!("INSERT INTO map VALUES ({values}); SHOW TYPES;"))[0]["warnings"]
            .to_string()
    };
    assert_eq!(warnings("x"), "[]");
    assert!(warnings("k").contains("property m.a cannot be null"));
}

#[test]
fn defaults_apply_within_values_that_are_inferred_as_text() {
    let fixture = start();
    let node = json!({ "$ref": "#/definitions/node" });
    let tagged = |tag: &str, default: i32| {
        object(
            json!({ "tag": { "const": tag }, "n": { "type": "integer", "default": default }, "next": node }),
        )
    };
    let cases = [
        (node.clone(), json!({ "next": {} }), "STRUCT<next STRUCT<n INT>>", json!({ "NEXT": { "N": 1 } })),
        (
            json!({ "type": "array", "items": [node, tagged("a", 2)], "additionalItems": tagged("b", 3) }),
            json!([{}, {}, {}]),
            "ARRAY<STRUCT<n INT>>",
            json!([{ "N": 1 }, { "N": 2 }, { "N": 3 }]),
        ),
        (
            json!({ "type": "object", "patternProperties": { "^x": node } }),
            json!({ "x": {}, "y": {} }),
            "MAP<STRING, STRUCT<n INT, unfit STRING>>",
            json!({ "x": { "N": 1, "UNFIT": null }, "y": { "N": null, "UNFIT": null } }),
        ),
        (
            json!({ "type": "array", "items": [{ "oneOf": [tagged("a", 2), tagged("b", 3)] }] }),
            json!([{ "tag": "b" }]),
            "ARRAY<STRUCT<n INT>>",
            json!([{ "N": 3 }]),
        ),
    ];
    for (number, (property, value, kind, expected)) in cases.into_iter().enumerate() {
        let mut schema = object(json!({ "a": property }));
        schema["definitions"] = json!({ "node": object(json!({
            "n": { "type": "integer", "default": 1 },
            "unfit": { "type": "integer", "default": "many" },
            "next": { "anyOf": [node, typed("null")] },
        })) });
        let found =
            row(&fixture, &format!("t{number}"), &schema, &json!({ "a": value }), &format!("(a {kind})"));
        assert_eq!(found, json!([expected]), "{property}");
    }
}

#[test]
fn a_default_is_found_after_many_of_the_wrong_type() {
    let fixture = start();
    let mut parts = vec![json!({ "default": "many" }); 20];
    parts.push(json!({ "type": "integer", "default": 3 }));
    let schema = object(json!({ "a": { "type": "integer", "allOf": parts } }));
    assert_eq!(row(&fixture, "late", &schema, &json!({}), "(a INT)"), json!([3]));
}

#[test]
fn a_record_whose_defaults_meet_too_many_alternatives_is_skipped_with_a_warning() {
    let fixture = start();
    let list = json!({ "type": "array", "items": typed("integer") });
    let union = json!({ "anyOf": vec![list; 200], "default": vec![0; 1_000] });
    let schema = object(json!({ "a": { "type": "array", "items": object(json!({ "n": union })) } }));
    let record = json!({ "a": vec![json!({}); 100] });
    write_record(&fixture, "unions", &schema, &record, "(a ARRAY<STRUCT<n ARRAY<INT>>>)");
    let warnings = fixture.server.warnings("SELECT ARRAY_LENGTH(a) FROM unions;");
    assert!(warnings.contains("takes more than 16000000 comparisons"), "{warnings}");
}

#[test]
fn a_recursive_value_has_the_defaults_of_the_outermost_one() {
    let fixture = start();
    let node = json!({ "$ref": "#/definitions/node" });
    let number = |default: i32| json!({ "type": "integer", "default": default });
    let with = |n: Json, next: Json| object(json!({ "n": n, "next": next }));
    let or = |other: Json| json!({ "anyOf": [other, node] });
    let scalar = json!({ "anyOf": [typed("string"), typed("integer")] });
    let mut overriding = with(json!({ "$ref": "#/definitions/two" }), node.clone());
    overriding["allOf"] = json!([with(number(1), node.clone())]);
    let cases = [
        (json!({ "allOf": [with(number(1), node.clone()), object(json!({ "n": number(2) }))] }), json!("2")),
        (overriding, json!("2")),
        (with(json!({ "oneOf": [typed("null"), number(2)] }), node.clone()), json!("2")),
        (with(number(2), or(json!({ "enum": ["none"] }))), json!("2")),
        (with(number(2), or(scalar)), json!("2")),
        (with(number(2), or(object(json!({ "n": number(1) })))), json!("2")),
        (
            with(json!({ "anyOf": [typed("integer"), typed("null")], "default": "auto" }), node.clone()),
            json!(null),
        ),
    ];
    for (index, (definition, expected)) in cases.into_iter().enumerate() {
        let mut schema = object(json!({ "a": node }));
        schema["definitions"] = json!({ "node": definition, "two": number(2) });
        let record = json!({ "a": { "next": { "next": {} } } });
        let found = row(
            &fixture,
            &format!("t{index}"),
            &schema,
            &record,
            "(a STRUCT<n STRING, next STRUCT<n STRING>>)",
        );
        assert_eq!(found, json!([{ "N": expected, "NEXT": { "N": expected } }]), "{definition}");
    }
}

#[test]
fn the_search_for_defaults_visits_a_large_map_once() {
    let fixture = start();
    let map = |values: Json| json!({ "type": "object", "additionalProperties": values });
    let item = object(json!({ "qty": typed("integer"), "note": typed("string") }));
    let items = json!({ "anyOf": [map(item.clone()), map(item), typed("null")] });
    let schema = object(json!({ "id": { "type": "integer", "default": 1 }, "items": items }));
    let entries: serde_json::Map<_, _> =
        (0..5_000).map(|key| (format!("k{key}"), json!({ "qty": 1 }))).collect();
    let columns = "(id INT, items MAP<STRING, STRUCT<qty INT, note STRING>>)";
    let found = row(&fixture, "large", &schema, &json!({ "items": entries }), columns);
    assert_eq!(found[1].as_object().unwrap().len(), 5_000);
}
