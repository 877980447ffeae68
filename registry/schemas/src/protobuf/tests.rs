//! Tests of Protobuf schemas.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost::Message as _;

use super::ProtobufSchema;
use super::option_depth::MAX_OPTION_DEPTH;
use crate::{CompatibilityLevel, Dependency, Json, ParsedSchema, SchemaType};

fn parse(text: &str) -> ParsedSchema {
    ParsedSchema::parse(SchemaType::Protobuf, text, &[]).unwrap()
}

const CANONICAL: &str = r#"syntax = "proto3";
package shop;

import "google/protobuf/timestamp.proto";
import "confluent/meta.proto";

option java_package = "a.\"b";

message Order {
  reserved 9 to 11;
  reserved "old";

  string id = 2 [deprecated = true, json_name = "key"];
  optional int32 count = 1 [(confluent.field_meta) = { params: [{ key: "connect.type", value: "int8" }] }];
  map<string, Line> lines = 3;
  repeated google.protobuf.Timestamp times = 4;
  shop.Line other = 7;

  oneof payment {
    string card = 5;
    State state = 6;
  }

  message Line {}
}
message Line {
  sint64 n = 1;
}
enum State {
  NEW = 0;
  OLD = -1;
}

service Orders {
  rpc Place (Order) returns (stream Line);
}
"#;

#[test]
fn canonical_text_survives_text_and_serialized_forms() {
    let noisy = CANONICAL.replace("\n\n", " // note\n").replace("  ", "\t");
    assert_eq!(parse(&noisy).canonical_text(false), CANONICAL);
    let serialized = ProtobufSchema::parse(CANONICAL, &[]).unwrap().serialized();
    assert_eq!(parse(&serialized).canonical_text(false), CANONICAL);
    let normalized = parse(CANONICAL).canonical_text(true);
    assert!(
        normalized.find("count = 1") < normalized.find("id = 2")
            && normalized.contains(".shop.Order.Line> lines")
    );
    assert_eq!(parse(&normalized).canonical_text(true), normalized);
}

#[test]
fn proto2_defaults_extensions_and_groups_are_kept() {
    let text = "syntax = \"proto2\";\n\nmessage M {\n  required string s = 1 [default = \"a\\012\"];\n  \
                optional bytes b = 2 [default = \"\\377\"];\n\n  extensions 100 to max;\n}\n\nextend M {\n  optional int32 x_y = 100;\n}\n";
    assert_eq!(parse(text).canonical_text(false), text);
    let group = "message M { optional group G = 1 { optional int32 n = 2; } }";
    assert_eq!(parse(group).canonical_text(false), group);
}

#[test]
fn errors_name_the_line_or_the_missing_import() {
    let error = |text: &str| ParsedSchema::parse(SchemaType::Protobuf, text, &[]).unwrap_err().to_string();
    assert!(
        error("syntax = 'proto3';\nmessage M { Foo f = 1; }").starts_with("line 2:13"),
        "{}",
        error("message M { optional Foo f = 1; }")
    );
    assert!(error("import 'a.proto';").ends_with("add a reference with that name"));
    assert!(error(&"message M {".repeat(10_000)).contains("nest"));
}

/// Returns a file with this assignment to an option whose type contains itself.
fn with_recursive_option(assignment: &str) -> String {
    format!(
        "syntax = 'proto3'; import 'google/protobuf/descriptor.proto'; message N {{ N n = 1; string s = 2; }}
         extend google.protobuf.FileOptions {{ N o = 5000; }} option (o){assignment};"
    )
}

#[test]
fn deep_options_are_rejected_in_every_notation() {
    let nested = |open: &str, close: &str, levels: usize| {
        with_recursive_option(&format!(" = {{ {} {} }}", open.repeat(levels - 1), close.repeat(levels - 1)))
    };
    let notations = |levels: usize| {
        [
            nested("n{ // }\n", "}", levels),
            nested("n{ # }\n", "}", levels),
            nested("n{ /* } */", "}", levels),
            nested(r#"s:"\"}" n{"#, "}", levels),
            nested("n<", ">", levels),
            with_recursive_option(&format!("{}.s = 'x'", ".n".repeat(levels - 1))),
        ]
    };
    let serialized = |text: &str| {
        STANDARD.encode(
            protox::file::File::from_source("m", text).unwrap().file_descriptor_proto().encode_to_vec(),
        )
    };
    for text in notations(MAX_OPTION_DEPTH) {
        parse(&parse(&text).canonical_text(false));
    }
    for text in [MAX_OPTION_DEPTH + 1, 20_000].into_iter().flat_map(notations) {
        for form in [serialized(&text), text] {
            let error = ProtobufSchema::parse(&form, &[]).unwrap_err().to_string();
            assert!(error.contains("an option is nested more than 32 levels"), "{error:.200}");
        }
    }
}

#[test]
fn comments_in_the_option_of_a_descriptor_hide_no_nesting() {
    let file = protox::file::File::from_source("m", &with_recursive_option(" = {}")).unwrap();
    let mut file = file.file_descriptor_proto().clone();
    file.options.as_mut().unwrap().uninterpreted_option[0].aggregate_value =
        Some("n{ # }\n".repeat(20_000) + &"}".repeat(20_000));
    let error = ProtobufSchema::parse(&STANDARD.encode(file.encode_to_vec()), &[]).unwrap_err().to_string();
    assert!(error.contains("an option is nested"), "{error:.200}");
}

#[test]
fn brackets_in_comments_and_strings_are_not_nesting() {
    let fields = (1..=130).map(|number| format!("int32 f{number} = {number}; // must be < 10\n"));
    parse(&format!("syntax = 'proto3'; message M {{ {} }}", fields.collect::<String>()));
    parse(&with_recursive_option(&format!(" = {{ s: '{}' }}", "{".repeat(200))));
}

#[test]
fn a_change_in_an_imported_message_names_its_field() {
    let with = |kind: &str| {
        let dependency = Dependency {
            name: "a.proto".to_owned(),
            schema: format!("syntax='proto3'; message A {{ {kind} n = 1; }}"),
        };
        ParsedSchema::parse(
            SchemaType::Protobuf,
            "syntax='proto3'; import 'a.proto'; message M { A a = 1; }",
            &[dependency],
        )
        .unwrap()
    };
    assert!(CompatibilityLevel::Full.violations(&with("int64"), &with("int32")).is_empty());
    assert_eq!(
        CompatibilityLevel::Backward.violations(&with("string"), &with("int32")),
        [
            "field M.a.n: its type is string in the new schema, but int32 in the old schema (FIELD_SCALAR_KIND_CHANGED)"
        ]
    );
}

#[test]
fn a_map_entry_keeps_its_position_only_if_a_descriptor_gave_it_one() {
    let text = "syntax='proto3'; message M { map<string, string> m = 1; message A { int32 a = 1; } message B { int32 b = 1; } }";
    let of_protoc =
        protox::file::File::from_source("m", text).unwrap().file_descriptor_proto().encode_to_vec();
    for (source, expected) in [(text.to_owned(), r#"{"b":7}"#), (STANDARD.encode(of_protoc), r#"{"a":7}"#)] {
        let stored = parse(&parse(&source).canonical_text(false));
        assert_eq!(stored.payload_to_json(&[4, 0, 2, 8, 7]).unwrap().to_string(), expected);
        assert!(stored.incompatibilities(&parse(text)).is_empty());
    }
}

#[test]
fn a_payload_names_its_message_by_position() {
    let schema = parse(CANONICAL);
    for (message, json, expected) in
        [("Line", r#"{"n":-1}"#, &[2, 2, 8, 1][..]), ("shop.Order.Line", "{}", &[4, 0, 0])]
    {
        let mut payload = Vec::new();
        schema.json_to_payload(&Json::parse(json.as_bytes()).unwrap(), Some(message), &mut payload).unwrap();
        assert_eq!(
            (&payload[..], schema.payload_to_json(&payload).unwrap().to_string().as_str()),
            (expected, json)
        );
    }
    assert!(schema.payload_to_json(&[2, 8]).unwrap_err().to_string().contains("denote no message"));
}
