//! Tests that columns keep their values when a schema changes, and that an unreadable schema loses no record.

use serde_json::{Value as Json, json};
use tidemill_client::ProducerRecord;
use tidemill_registry_client::{SchemaDefinition, SchemaType, SerdeConfig, wire};
use tidemill_testkit::HttpClient;

use crate::schemas::{Fixture, start};

/// A version of a schema with one record.
struct Version {
    definition: SchemaDefinition,
    payload: &'static [u8],
}

/// Returns a record type whose only field `v` has this type.
fn avro(field_type: Json, payload: &'static [u8]) -> Version {
    let schema = json!({ "type": "record", "name": "R", "fields": [{ "name": "v", "type": field_type }] });
    Version { definition: SchemaDefinition::new(SchemaType::Avro, schema.to_string()), payload }
}

/// Returns a message with these fields. The first byte of `payload` is its index.
fn protobuf(fields: &str, payload: &'static [u8]) -> Version {
    let schema = format!("syntax = 'proto3'; message M {{ {fields} }}");
    Version { definition: SchemaDefinition::new(SchemaType::Protobuf, schema), payload }
}

fn named(name: &str, field: &str) -> Json {
    json!({ "type": "record", "name": name, "fields": [{ "name": field, "type": "int" }] })
}

fn write(fixture: &Fixture, topic: &str, id: i32, payload: &[u8]) {
    let value = [&wire::header(id), payload].concat();
    fixture.cluster.write_all([ProducerRecord::new(topic).key("k").value(value)]);
}

/// Registers the versions at the default level, writes their records, and infers the stream `<topic>_<n>` from the
/// n-th version.
fn evolve(fixture: &Fixture, topic: &str, versions: [Version; 2]) {
    let client = SerdeConfig::for_url(fixture.registry.url()).unwrap().client;
    for (number, version) in (1..).zip(versions) {
        let id = client.register(&format!("{topic}-value"), &version.definition, false).unwrap();
        let format = version.definition.schema_type;
        fixture.server.execute(&format!(
            "CREATE STREAM {topic}_{number} WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='{format}', PARTITIONS=3);"
        ));
        write(fixture, topic, id, version.payload);
    }
}

/// Checks the first column of both records, in the stream of each version.
fn assert_values(fixture: &Fixture, topic: &str, expected: [Json; 2]) {
    for (number, expected) in (1..).zip(expected) {
        let query = format!("SELECT * FROM {topic}_{number};");
        let values: Json = fixture.server.rows(&query).iter().map(|row| row[0].clone()).collect();
        assert_eq!(values, expected, "{query} {}", fixture.server.warnings(&query));
    }
}

#[test]
fn an_avro_type_and_a_union_that_contains_it_read_each_other() {
    let fixture = start();
    evolve(
        &fixture,
        "scalars",
        [avro(json!("string"), b"\x02a"), avro(json!(["string", "long"]), b"\0\x02b")],
    );
    let in_union = |text| json!({ "STRING": text, "LONG": null });
    assert_values(&fixture, "scalars", [json!(["a", "b"]), json!([in_union("a"), in_union("b")])]);

    evolve(&fixture, "promoted", [avro(json!("int"), b"\x02"), avro(json!(["string", "long"]), b"\x02\x04")]);
    let in_union = |number| json!({ "STRING": null, "LONG": number });
    assert_values(&fixture, "promoted", [json!([1, 2]), json!([in_union(1), in_union(2)])]);

    // A field may have the name of its record.
    for (topic, field) in [("records", "N"), ("namesakes", "A")] {
        let one = avro(json!(["null", named("A", field)]), b"\x02\x0e");
        let two = avro(json!(["null", named("A", field), named("B", "m")]), b"\x02\x10");
        evolve(&fixture, topic, [one, two]);
        let plain = |number| json!({ field: number });
        let in_union = |number| json!({ "A": plain(number), "B": null });
        assert_values(&fixture, topic, [json!([plain(7), plain(8)]), json!([in_union(7), in_union(8)])]);
    }
}

#[test]
fn a_branch_whose_only_field_becomes_a_union_is_resolved() {
    let fixture = start();
    let with_field =
        |kind| json!({ "type": "record", "name": "A", "fields": [{ "name": "n", "type": kind }] });
    let one = avro(json!(["string", with_field(json!("int"))]), b"\x02\x0e");
    let two = avro(json!(["string", with_field(json!(["int", "string"]))]), b"\x02\0\x10");
    evolve(&fixture, "events", [one, two]);
    let plain = |value| json!({ "STRING": null, "A": { "N": value } });
    let in_union = |number| plain(json!({ "INT": number, "STRING": null }));
    let of_one = json!([plain(json!(7)), plain(json!(8))]);
    assert_values(&fixture, "events", [of_one, json!([in_union(7), in_union(8)])]);
}

#[test]
fn a_union_is_resolved_inside_arrays() {
    let fixture = start();
    let array = |items| json!({ "type": "array", "items": items });
    let one = avro(array(json!(["int", "boolean"])), b"\x02\0\x02\0");
    let two = avro(array(json!(["boolean", "long"])), b"\x02\0\x01\0");
    evolve(&fixture, "lists", [one, two]);
    let of_one = json!([[{ "INT": 1, "BOOLEAN": null }], [{ "INT": null, "BOOLEAN": true }]]);
    let of_two = json!([[{ "BOOLEAN": null, "LONG": 1 }], [{ "BOOLEAN": true, "LONG": null }]]);
    assert_values(&fixture, "lists", [of_one, of_two]);
}

#[test]
fn a_branch_that_the_column_cannot_hold_is_reported() {
    let fixture = start();
    let one = avro(json!(["null", named("A", "n")]), b"\x02\x0e");
    let two = avro(json!(["null", named("A", "n"), named("B", "m")]), b"\x04\x10");
    evolve(&fixture, "events", [one, two]);
    let warnings = fixture.server.warnings("SELECT * FROM events_1;");
    assert!(warnings.contains("skipped records: 1") && warnings.contains("union branch B"), "{warnings}");
}

#[test]
fn branches_with_one_simple_name_have_their_full_names() {
    let fixture = start();
    let one = avro(named("v1.E", "n"), b"\x0e");
    let two = avro(json!([named("v1.E", "n"), named("v2.E", "n")]), b"\x02\x10");
    evolve(&fixture, "events", [one, two]);
    let of_two = json!([{ "V1.E": { "N": 7 }, "V2.E": null }, { "V1.E": null, "V2.E": { "N": 8 } }]);
    assert_values(&fixture, "events", [json!([{ "N": 7 }, { "N": 8 }]), of_two]);
}

#[test]
fn an_alternative_keeps_its_values_when_the_union_changes() {
    let fixture = start();
    let one = avro(json!(["string", named("v1.E", "n")]), b"\x02\x0e");
    let two = avro(json!(["string", named("v1.E", "n"), named("v2.E", "n")]), b"\x02\x10");
    evolve(&fixture, "namesake", [one, two]);
    let expected = [7, 8].map(|n| json!([n]));
    assert_eq!(fixture.server.rows("SELECT v->e->n FROM namesake_1;"), expected);

    let one = avro(json!(["string", "long"]), b"\x02\x0e");
    let two = avro(json!(["string", "long", "int"]), b"\x04\x10");
    evolve(&fixture, "narrower", [one, two]);
    assert_eq!(fixture.server.rows("SELECT v->`LONG` FROM narrower_1;"), expected);

    fixture.server.execute(
        "CREATE STREAM removed (v STRUCT<e STRUCT<gone INT>>) WITH (KAFKA_TOPIC='namesake', VALUE_FORMAT='AVRO');",
    );
    assert_eq!(fixture.server.rows("SELECT * FROM removed;"), vec![json!([{ "E": { "GONE": null } }]); 2]);
}

#[test]
fn a_record_and_a_union_of_event_types_read_each_other() {
    let fixture = start();
    let root = |schema: Json, payload| Version {
        definition: SchemaDefinition::new(SchemaType::Avro, schema.to_string()),
        payload,
    };
    evolve(
        &fixture,
        "events",
        [root(named("R", "a"), b"\x0e"), root(json!([named("R", "a"), named("S", "b")]), b"\0\x10")],
    );
    assert_values(&fixture, "events", [json!([7, 8]), json!([{ "A": 7 }, { "A": 8 }])]);
}

#[test]
fn a_oneof_column_is_null_only_if_the_oneof_is_unset() {
    let fixture = start();
    let one = protobuf("oneof pay { string card = 1; }", b"\0");
    let two = protobuf("oneof pay { string card = 1; string iban = 2; }", b"\0\x12\x01y");
    evolve(&fixture, "pay", [one, two]);
    assert_eq!(fixture.server.rows("SELECT * FROM pay_1;"), [json!([null]), json!([{ "CARD": null }])]);
}

#[test]
fn a_removed_message_with_a_numbered_name_is_not_a_oneof() {
    let fixture = start();
    let one = protobuf("message A { string city = 1; } A address_1 = 1;", b"\0");
    let two = protobuf("message A { string city = 1; } string city = 2;", b"\0\x12\x01y");
    evolve(&fixture, "homes", [one, two]);
    assert_eq!(fixture.server.rows("SELECT * FROM homes_1;"), [json!([null]), json!([null])]);
}

#[test]
fn strings_and_bytes_read_each_other_as_utf8() {
    let fixture = start();
    evolve(&fixture, "a", [avro(json!("string"), b"\x08test"), avro(json!("bytes"), b"\x04ab")]);
    evolve(
        &fixture,
        "p",
        [protobuf("string v = 1;", b"\0\x0a\x04test"), protobuf("bytes v = 1;", b"\0\x0a\x02ab")],
    );
    for topic in ["a", "p"] {
        assert_values(&fixture, topic, [json!(["test", "ab"]), json!(["dGVzdA==", "YWI="])]);
        assert!(!fixture.server.warnings(&format!("SELECT * FROM {topic}_1;")).contains("Base64"));
        assert!(fixture.server.warnings(&format!("SELECT * FROM {topic}_2;")).contains("Base64"));
    }
    evolve(&fixture, "binary", [avro(json!("string"), b"\0"), avro(json!("bytes"), b"\x02\xff")]);
    assert!(fixture.server.warnings("SELECT * FROM binary_1;").contains("not UTF-8"));
}

#[test]
fn a_string_in_a_bytes_key_has_a_warning() {
    let fixture = start();
    let options = "KAFKA_TOPIC='keyed', PARTITIONS=1, KEY_FORMAT='AVRO', VALUE_FORMAT='JSON'";
    fixture.server.execute(&format!(
        "CREATE STREAM written (k STRING KEY, v INT) WITH ({options});
         INSERT INTO written VALUES ('test', 1);
         CREATE SOURCE STREAM keyed (k BYTES KEY, v INT) WITH ({options});"
    ));
    let warnings = fixture.server.warnings("SELECT * FROM keyed;");
    assert!(warnings.contains("record key: ") && warnings.contains("Base64"), "{warnings}");
}

#[test]
fn a_protobuf_field_keeps_its_value_when_its_oneof_changes() {
    let fixture = start();
    let one = protobuf("string a = 2;", b"\0\x12\x01x");
    let two = protobuf("oneof k { string a = 2; int32 b = 3; }", b"\0\x12\x01y");
    evolve(&fixture, "moved", [one, two]);
    let in_oneof = |text| json!({ "A": text, "B": null });
    assert_values(&fixture, "moved", [json!(["x", "y"]), json!([in_oneof("x"), in_oneof("y")])]);

    let one = protobuf("message N { oneof pay { string card = 1; } } N n = 1;", b"\0\x0a\x03\x0a\x01x");
    let two = protobuf(
        "message N { oneof ship { string post = 2; } oneof pay { string card = 1; } } N n = 1;",
        b"\0\x0a\x03\x0a\x01y",
    );
    evolve(&fixture, "shifted", [one, two]);
    let first = |card| json!({ "PAY_0": { "CARD": card } });
    let second = |card| json!({ "SHIP_0": null, "PAY_1": { "CARD": card } });
    assert_values(&fixture, "shifted", [json!([first("x"), first("y")]), json!([second("x"), second("y")])]);
}

#[test]
fn a_record_that_joins_a_union_and_loses_its_fields_keeps_its_row() {
    let fixture = start();
    let fields = json!([{ "name": "added", "type": "int", "default": 0 }]);
    let union = json!(["int", { "type": "record", "name": "A", "fields": fields }]);
    evolve(&fixture, "emptied", [avro(named("A", "removed"), b"\x02"), avro(union, b"\x02\x04")]);
    let rows = fixture.server.rows("SELECT v FROM emptied_1;");
    assert_eq!(rows, [json!([{ "REMOVED": 1 }]), json!([{ "REMOVED": null }])]);
}

#[test]
fn a_branch_without_a_field_has_a_warning() {
    let fixture = start();
    let one = avro(json!(["string", "long"]), b"\0\x02a");
    evolve(&fixture, "grown", [one, avro(json!(["string", "long", "boolean"]), b"\x04\x01")]);
    assert!(fixture.server.warnings("SELECT * FROM grown_1;").contains("the branch boolean"));
    assert!(!fixture.server.warnings("SELECT * FROM grown_2;").contains("branch"));

    let one = protobuf("oneof k { int32 a = 1; }", b"\0\x08\x01");
    evolve(&fixture, "members", [one, protobuf("oneof k { int32 a = 1; int32 b = 2; }", b"\0\x10\x02")]);
    assert!(fixture.server.warnings("SELECT * FROM members_1;").contains("the branch b,"));
    assert!(!fixture.server.warnings("SELECT * FROM members_2;").contains("branch"));
}

#[test]
fn a_renamed_field_keeps_its_column() {
    let fixture = start();
    let renamed = |field: Json| json!({ "type": "record", "name": "A", "fields": [field] });
    let one = avro(renamed(json!({ "name": "old", "type": "int" })), b"\x02");
    let two = avro(renamed(json!({ "name": "new", "type": "int", "aliases": ["old"] })), b"\x04");
    evolve(&fixture, "aliased", [one, two]);
    let both = |name: &str| json!([{ name: 1 }, { name: 2 }]);
    assert_values(&fixture, "aliased", [both("OLD"), both("NEW")]);

    evolve(
        &fixture,
        "numbered",
        [protobuf("int32 old = 1;", b"\0\x08\x01"), protobuf("int32 new = 1;", b"\0\x08\x02")],
    );
    assert_values(&fixture, "numbered", [json!([1, 2]), json!([1, 2])]);

    // The number of a removed field can return with another type.
    evolve(
        &fixture,
        "reused",
        [protobuf("int32 old = 1;", b"\0\x08\x01"), protobuf("int32 other = 2;", b"\0\x10\x02")],
    );
    let third = protobuf("string new = 1; int32 other = 2;", b"\0\x0a\x017");
    let client = SerdeConfig::for_url(fixture.registry.url()).unwrap().client;
    write(
        &fixture,
        "reused",
        client.register("reused-value", &third.definition, false).unwrap(),
        third.payload,
    );
    assert_eq!(fixture.server.rows("SELECT * FROM reused_1;"), [json!([1]), json!([null]), json!([null])]);

    // Another number is another field.
    evolve(
        &fixture,
        "replaced",
        [protobuf("int32 old = 1;", b"\0\x08\x01"), protobuf("int32 new = 2;", b"\0\x10\x02")],
    );
    assert_values(&fixture, "replaced", [json!([1, null]), json!([null, 2])]);
}

#[test]
fn equal_records_of_two_topics_are_each_read_with_the_versions_of_their_subject() {
    let fixture = start();
    let server = &fixture.server;
    let client = SerdeConfig::for_url(fixture.registry.url()).unwrap().client;
    let [earlier, later] =
        ["string old = 1;", "string new = 1;"].map(|field| protobuf(field, b"\0\x0a\x01a"));
    client.register("renamed-value", &earlier.definition, false).unwrap();
    let id = client.register("renamed-value", &later.definition, false).unwrap();
    assert_eq!(client.register("plain-value", &later.definition, false).unwrap(), id);
    for (topic, expected) in [("plain", json!([[null]])), ("renamed", json!([["a"]]))] {
        server.execute(&format!(
            "CREATE STREAM {topic} (old STRING) WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='PROTOBUF', PARTITIONS=1);"
        ));
        write(&fixture, topic, id, later.payload);
        // Decoded rows are cached once two queries read them.
        for number in 0..2 {
            server.execute(&format!(
                "CREATE STREAM {topic}{number} WITH (VALUE_FORMAT='JSON') AS SELECT * FROM {topic};"
            ));
            server.expect(&format!("SELECT * FROM {topic}{number};"), &expected);
        }
    }
}

#[test]
fn unusual_protobuf_files_are_read() {
    let fixture = start();
    let client = SerdeConfig::for_url(fixture.registry.url()).unwrap().client;
    let any = r#"{"next":null,"detail":{"@type":"x/y.Z","value":"CAE="}}"#;
    let cases: [(&str, &[u8], Json); 4] = [
        (
            "syntax = 'proto3'; import 'google/protobuf/empty.proto'; message M { google.protobuf.Empty done = 1; int32 n = 2; }",
            b"\0\x0a\0\x10\x07",
            json!([{}, 7]),
        ),
        (
            "syntax = 'proto3'; import 'google/protobuf/any.proto'; message M { M next = 1; google.protobuf.Any detail = 2; }",
            b"\0\x0a\x0d\x12\x0b\x0a\x05x/y.Z\x12\x02\x08\x01",
            json!([any.replace(r#""next":null,"#, ""), null]),
        ),
        (
            "syntax = 'proto3'; message M { int32 n = 1 [(validate.rules).int32.gt = 0]; }",
            b"\0\x08\x07",
            json!([7]),
        ),
        (
            "syntax = 'proto2'; message M { optional string s = 1; optional int32 n = 2; }",
            b"\0\x0a\x02a\xe9\x10\x07",
            json!(["a\u{fffd}", 7]),
        ),
    ];
    for (number, (text, payload, expected)) in cases.into_iter().enumerate() {
        let topic = format!("t{number}");
        let definition = SchemaDefinition::new(SchemaType::Protobuf, text);
        let id = client.register(&format!("{topic}-value"), &definition, false).unwrap();
        fixture.server.execute(&format!(
            "CREATE STREAM {topic} WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='PROTOBUF', PARTITIONS=1);
             CREATE STREAM {topic}_copy WITH (VALUE_FORMAT='AVRO') AS SELECT * FROM {topic};"
        ));
        write(&fixture, &topic, id, payload);
        for query in [
            format!("SELECT * FROM {topic}_copy;"),
            format!("WITH q AS (SELECT * FROM {topic}) SELECT * FROM q;"),
        ] {
            fixture.server.expect(&query, &json!([expected]));
        }
    }
}

/// Stores a schema with an id, as a migration from another registry does.
fn import(fixture: &Fixture, id: i32, schema: &Json) {
    let http = HttpClient::new(fixture.registry.address());
    let send = |method, path, body: Json| {
        let response = http.send_json(method, path, Some(&body));
        assert_eq!(response.status, 200, "{}", response.body);
    };
    send("PUT", "/mode/orders-value?force=true", json!({ "mode": "IMPORT" }));
    send("POST", "/subjects/orders-value/versions", json!({ "id": id, "schema": schema.to_string() }));
    send("PUT", "/mode/orders-value", json!({ "mode": "READWRITE" }));
}

#[test]
fn a_stored_schema_with_invalid_names_is_read_and_can_be_corrected() {
    let fixture = start();
    import(&fixture, 7, &named("my-shop.public.R", "größe"));
    write(&fixture, "orders", 7, b"\x0e");
    fixture.server.execute("CREATE STREAM orders WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='AVRO');");
    fixture.server.execute("INSERT INTO orders VALUES (8);");
    fixture.server.expect("SELECT * FROM orders;", &json!([[7], [8]]));

    let client = SerdeConfig::for_url(fixture.registry.url()).unwrap().client;
    let register = |name: &str| {
        let field = json!({ "name": "size", "aliases": ["größe"], "type": "int" });
        let schema = json!({ "type": "record", "name": name, "fields": [field] });
        client.register("orders-value", &SchemaDefinition::new(SchemaType::Avro, schema.to_string()), false)
    };
    assert!(register("my-shop.public.R").unwrap_err().to_string().contains("invalid name `my-shop`"));
    assert_eq!(register("my_shop.public.R"), Ok(8));
}

#[test]
fn a_schema_that_cannot_be_converted_stops_the_query() {
    let fixture = start();
    // Each level uses the one below twice, so the schema expands to a million types.
    let doubled = (1..20).fold(named("L0", "n"), |inner, level| {
        let fields = json!([{ "name": "a", "type": ["null", inner] }, { "name": "b", "type": ["null", format!("L{}", level - 1)] }]);
        json!({ "type": "record", "name": format!("L{level}"), "fields": fields })
    });
    import(&fixture, 7, &doubled);
    write(&fixture, "orders", 7, b"\0\0");
    let created = fixture.server.execute(
        "CREATE STREAM orders (id INT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='AVRO');
         CREATE STREAM copied AS SELECT * FROM orders;",
    );
    let explain = format!("EXPLAIN {};", created[1]["commandStatus"]["queryId"].as_str().unwrap());
    fixture.server.wait_for(&explain, |answer| {
        let description = &answer[0]["queryDescription"];
        description["state"] == "ERROR" && description.to_string().contains("schema 7 cannot be read")
    });
}
