//! A written value is read back equal, and means the same to the JSON conversion; any other value is rejected.

use std::collections::{BTreeMap, HashSet};
use std::fmt::Debug;

use apache_avro::Uuid;
use proptest::prelude::*;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::avro::AvroSchema;

const DECIMAL: &str = r#"{"type":"bytes","logicalType":"decimal","precision":10,"scale":2}"#;
const OPENED: &str = r#"{"type":"record","name":"Opened","fields":[{"name":"id","type":"long"}]}"#;
const CLOSED: &str = r#"{"type":"record","name":"Closed","fields":[{"name":"id","type":"long"},{"name":"why","type":"string"}]}"#;
const COLOUR: &str = r#"{"type":"enum","name":"Colour","symbols":["Green","RED"],"default":"Green"}"#;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Holder<T> {
    field: T,
    last: bool,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Colour {
    Green,
    Red,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Event {
    Opened { id: i64 },
    Closed { id: i64, why: String },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
enum Scalar {
    Number(i64),
    Text(String),
}

fn schema(field_type: &str) -> AvroSchema {
    let fields = format!(r#"[{{"name":"field","type":{field_type}}},{{"name":"last","type":"boolean"}}]"#);
    AvroSchema::parse(&format!(r#"{{"type":"record","name":"Holder","fields":{fields}}}"#), &[]).unwrap()
}

/// Returns the JSON of the written field, or the error.
fn written<T: Serialize + DeserializeOwned + PartialEq + Debug>(
    field_type: &str,
    field: T,
) -> Result<String, String> {
    let schema = schema(field_type);
    let value = Holder { field, last: true };
    let mut payload = Vec::new();
    schema.serialize(&value, &mut payload).map_err(|error| error.to_string())?;
    assert_eq!(schema.deserialize::<Holder<T>>(&schema, &payload).unwrap(), value, "{field_type}");
    Ok(schema.payload_to_json(&payload).unwrap().get("field").unwrap().to_string())
}

#[test]
fn decimals_are_numbers() {
    let fixed = r#"{"type":"fixed","name":"F","size":8,"logicalType":"decimal","precision":10,"scale":2}"#;
    for decimal in [DECIMAL, fixed, &format!(r#"["null",{DECIMAL}]"#)] {
        assert_eq!(written(decimal, "12.34".to_owned()).unwrap(), "12.34");
        assert_eq!(written(decimal, json!("12.34")).unwrap(), "12.34");
        assert_eq!(written(decimal, Some(-12.34)).unwrap(), "-12.34");
        assert_eq!(written(decimal, 12_u64).unwrap(), "12.00");
        for inexact in ["12.345", "123456789.00", "twelve"] {
            assert!(
                written(decimal, inexact.to_owned())
                    .unwrap_err()
                    .starts_with(&format!("field field: {inexact}"))
            );
        }
    }
    assert_eq!(written(DECIMAL, vec![4_u8, 210]).unwrap(), "12.34");
    written(r#"{"type":"bytes","logicalType":"big-decimal"}"#, "-1.250".to_owned()).unwrap();
    let error = schema(DECIMAL).deserialize::<Holder<i64>>(&schema(DECIMAL), &[4, 4, 210, 1]).unwrap_err();
    assert!(error.to_string().contains("12.34 does not fit"), "{error}");
}

#[test]
fn a_buffered_decimal_has_the_form_that_its_field_expects() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Buffered<T> {
        Only(T),
    }
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Unscaled(#[serde(with = "apache_avro::serde::bytes")] Vec<u8>);
    // The bytes of this number are valid UTF-8.
    assert_eq!(written(DECIMAL, Buffered::Only(Unscaled(vec![65]))).unwrap(), "0.65");
    assert_eq!(written(DECIMAL, Buffered::Only("0.65".to_owned())).unwrap(), "0.65");
    assert_eq!(written(DECIMAL, Buffered::Only(0.65)).unwrap(), "0.65");
}

#[test]
fn a_field_that_the_schema_lacks_may_have_its_default() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Noted {
        id: i64,
        #[serde(default)]
        note: String,
    }
    assert_eq!(written(OPENED, Noted { id: 1, note: String::new() }).unwrap(), r#"{"id":1}"#);
    assert!(written(OPENED, Noted { id: 1, note: "gift".to_owned() }).unwrap_err().contains("no such field"));
}

#[test]
fn enums_match_branches_by_name_or_position() {
    let closed = || Event::Closed { id: 1, why: "fraud".to_owned() };
    for union in [format!("[{OPENED},{CLOSED}]"), format!(r#"["null",{CLOSED},{OPENED}]"#)] {
        assert_eq!(written(&union, closed()).unwrap(), r#"{"id":1,"why":"fraud"}"#);
        assert_eq!(written(&union, Some(Event::Opened { id: 2 })).unwrap(), r#"{"id":2}"#);
    }
    assert_eq!(written(r#"["long","string"]"#, Scalar::Number(3)).unwrap(), "3");
    assert_eq!(written(r#"["null","long","string"]"#, Some(Scalar::Text("a".to_owned()))).unwrap(), r#""a""#);
    let tagged = r#"{"type":"record","name":"Scalar","fields":[
        {"name":"type","type":{"type":"enum","name":"Tag","symbols":["Number","Text"]}},{"name":"value","type":["long","string"]}]}"#;
    for field_type in [tagged, &format!(r#"["null",{tagged}]"#)] {
        assert_eq!(written(field_type, Some(Scalar::Number(3))).unwrap(), r#"{"type":"Number","value":3}"#);
    }
}

#[test]
fn an_untagged_enum_keeps_its_variant_or_is_rejected() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Distinct {
        Closed { id: i64, why: String },
        Opened { id: i64 },
    }
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Ambiguous {
        Opened { id: i64 },
        Closed { id: i64, why: String },
    }
    let union = format!("[{OPENED},{CLOSED}]");
    assert_eq!(
        written(&union, Distinct::Closed { id: 1, why: "x".to_owned() }).unwrap(),
        r#"{"id":1,"why":"x"}"#
    );
    assert!(
        written(&union, Ambiguous::Closed { id: 1, why: "x".to_owned() }).unwrap_err().contains("untagged")
    );
}

#[test]
fn defaults_do_not_replace_values() {
    assert_eq!(written(&format!(r#"["null",{COLOUR}]"#), Colour::Green).unwrap(), r#""Green""#);
    assert!(written(COLOUR, Colour::Red).unwrap_err().contains("one of Green, RED"));
    let contact = r#"{"type":"record","name":"Contact","fields":[{"name":"email","type":["null","string"],"default":null}]}"#;
    assert_eq!(
        written(contact, json!({ "emial": "a" })).unwrap_err(),
        "field field.emial: the schema has no such field"
    );
}

#[test]
fn bytes_uuids_and_collections_round_trip() {
    written(r#""bytes""#, vec![0_u8, 255]).unwrap();
    written(r#""bytes""#, json!([0, 255])).unwrap();
    written(r#"{"type":"fixed","name":"F","size":2}"#, [0_u8, 255]).unwrap();
    written(r#"{"type":"fixed","name":"F","size":8}"#, u64::MAX).unwrap();
    written(r#"{"type":"array","items":["null","int"]}"#, HashSet::from([None, Some(1), Some(2)])).unwrap();
    written(r#"{"type":"map","values":"int"}"#, BTreeMap::from([("a".to_owned(), 1)])).unwrap();
    let uuid = Uuid::from_u128(7);
    assert_eq!(written(r#"{"type":"string","logicalType":"uuid"}"#, uuid).unwrap(), format!("\"{uuid}\""));
    written(r#"{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}"#, uuid.to_string()).unwrap();
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn any_value_is_read_back_equal_or_rejected(number: i64, shift in 0..64_u32, text in "[a-z]{0,3}", option: Option<Option<bool>>) {
        let number: i64 = number >> shift;
        let mut accepted = 0;
        for field_type in [
            r#""int""#, r#""long""#, r#""float""#, r#""double""#, r#""string""#, r#""bytes""#, DECIMAL, COLOUR,
            r#"["null","boolean"]"#, r#"["float","long"]"#, r#"["string","int"]"#, r#"["null","string","double"]"#,
        ] {
            let outcomes = [
                written(field_type, number),
                written(field_type, number.unsigned_abs()),
                written(field_type, number as f64 / 10.0),
                written(field_type, Some(number as f32)),
                written(field_type, text.clone()),
                written(field_type, option),
                written(field_type, Colour::Red),
                written(field_type, Scalar::Number(number)),
                written(field_type, Some(Scalar::Text(text.clone()))),
            ];
            accepted += outcomes.iter().flatten().count();
        }
        prop_assert!(accepted >= 10, "{accepted} values are accepted");
    }
}
