//! Tests that the `JSON` format reads and writes rows as ksqlDB does.

use proptest::prelude::*;

use super::*;
use crate::formats::{FormatOptions, create};
use crate::schema::{Column, StructField};

fn rows(columns: &[(&str, SqlType)], is_unwrapped: bool) -> Box<dyn RowFormat> {
    let columns: Vec<Column> =
        columns.iter().map(|(name, kind)| Column::value(*name, kind.clone())).collect();
    create(&FORMAT, &columns, &FormatOptions { is_unwrapped, ..FormatOptions::default() }).unwrap()
}

fn read(columns: &[(&str, SqlType)], json: &str) -> Result<Vec<Value>, String> {
    let values = rows(columns, false).read(Some(json.as_bytes())).map_err(|error| error.to_string())?;
    Ok(values.expect("there are bytes"))
}

/// Reads the JSON of a single value.
fn value(kind: SqlType, json: &str) -> Result<Value, String> {
    read(&[("V", kind)], &format!("{{\"v\": {json}}}")).map(|mut values| values.remove(0))
}

fn decimal(text: &str) -> Value {
    Value::Decimal(text.parse().unwrap())
}

#[test]
fn fields_are_found_by_their_exact_name_first() {
    let kind = SqlType::Integer;
    let columns = [("A", kind.clone()), ("b", kind.clone()), ("B", kind.clone()), ("É", kind)];
    let format = rows(&columns, false);
    let integers = |json: &str| {
        let value = |value| if let Value::Integer(value) = value { Some(value) } else { None };
        let values = format.read(Some(json.as_bytes())).unwrap().unwrap();
        values.into_iter().map(value).collect::<Vec<_>>()
    };
    assert_eq!(
        integers(r#"{"a": 1, "x": {"a": [9]}, "b": 2, "B": 3, "é": 4}"#),
        [Some(1), Some(2), Some(3), Some(4)]
    );
    assert_eq!(integers(r#"{"A": 1, "a": 5, "B": 3, "b": 2}"#), [Some(1), Some(2), Some(3), None]);
    assert_eq!(integers(r#"{"b": 2}"#), [None, Some(2), Some(2), None], "it is the field B, too");
    assert_eq!(integers("{}"), [None; 4]);
}

#[test]
fn numbers_and_strings_are_coerced_to_the_column_type() {
    let money = SqlType::Decimal { precision: 30, scale: 2 };
    let values = [
        (SqlType::Integer, "1.9", Value::Integer(1)),
        (SqlType::Integer, "\"-7\"", Value::Integer(-7)),
        (SqlType::Bigint, "1e3", Value::Bigint(1000)),
        (SqlType::Bigint, "0", Value::Bigint(0)),
        (SqlType::Bigint, "123456789012345678", Value::Bigint(123_456_789_012_345_678)),
        (SqlType::Bigint, "9223372036854775807", Value::Bigint(i64::MAX)),
        (SqlType::Double, "\"1.5\"", Value::Double(1.5)),
        (SqlType::Double, "1", Value::Double(1.0)),
        (money.clone(), "1234567890123456789012345678.1", decimal("1234567890123456789012345678.10")),
        (money, "\"0.10\"", decimal("0.10")),
        (SqlType::Date, "-10", Value::Date(-10)),
        (SqlType::Time, "1000", Value::Time(1000)),
        (SqlType::Timestamp, "\"12\"", Value::Timestamp(12)),
        (SqlType::Bytes, "\"AP8=\"", Value::Bytes([0, 255].into())),
        (SqlType::String, "1.10", Value::text("1.10")),
        (SqlType::String, "true", Value::text("true")),
        (SqlType::String, r#"[ 1, "a", null, [2] ]"#, Value::text("[1, a, null, [2]]")),
        (
            SqlType::String,
            r#"{ "a": [1, { }, "\n" ], "b": null }"#,
            Value::text(r#"{"a":[1,{},"\n"],"b":null}"#),
        ),
        (SqlType::Boolean, "null", Value::Null),
    ];
    for (kind, json, expected) in values {
        let read = value(kind, json).unwrap();
        assert_eq!(format!("{read:?}"), format!("{expected:?}"), "{json}");
    }
}

#[test]
fn type_errors_include_the_path() {
    let field = |name: &str, kind| StructField { name: name.into(), kind };
    let nested = SqlType::Struct(vec![field("A", SqlType::Array(Box::new(SqlType::Boolean)))]);
    let problems = [
        (
            nested,
            r#"{"a": [true, 1]}"#,
            "Can't convert type. sourceType: NUMBER, requiredType: BOOLEAN, path: $.V.A[1]",
        ),
        (SqlType::Integer, "\"x\"", "Can't coerce string to type. targetType: INTEGER, path: $.V"),
        (
            SqlType::Boolean,
            "\"maybe\"",
            "Can't convert type. sourceType: STRING, requiredType: BOOLEAN, path: $.V",
        ),
        (
            SqlType::Time,
            "86400001",
            "Time values must use number of milliseconds greater than 0 and less than 86400000., path: $.V",
        ),
        (
            SqlType::Integer,
            "tru",
            "Can't convert type. sourceType: BOOLEAN, requiredType: INTEGER, path: $.V",
        ),
        (SqlType::Integer, "", "invalid JSON at byte 6, path: $.V"),
        (SqlType::Integer, "01", "invalid JSON at byte 8, path: $.V"),
    ];
    for (kind, json, expected) in problems {
        assert_eq!(value(kind, json).unwrap_err(), expected);
    }
    assert!(read(&[("V", SqlType::Integer)], "7").is_err(), "a row is an object");
    assert_eq!(rows(&[("V", SqlType::Integer)], false).read(Some(b"null")), Ok(None), "null is a tombstone");
}

#[test]
fn rows_are_written_and_read_again() {
    let point = SqlType::Struct(vec![StructField { name: "x".into(), kind: SqlType::Double }]);
    let columns = [
        ("S", SqlType::String),
        ("D", SqlType::Decimal { precision: 5, scale: 3 }),
        ("M", SqlType::Map(Box::new(SqlType::String), Box::new(point))),
        ("B", SqlType::Bytes),
        ("T", SqlType::Timestamp),
        ("N", SqlType::Array(Box::new(SqlType::Date))),
    ];
    let entry = (Value::text("k"), Value::Struct(vec![Value::Double(0.5)].into()));
    let values = vec![
        Value::text("a\"\u{1}é"),
        decimal("1.500"),
        Value::Map(vec![entry].into()),
        Value::Bytes([1].into()),
        Value::Timestamp(5),
        Value::Array(vec![Value::Date(1), Value::Null].into()),
    ];
    let format = rows(&columns, false);
    let mut output = Vec::new();
    assert!(format.write(&values, &mut output).unwrap());
    let expected = r#"{"S":"a\"\u0001é","D":1.500,"M":{"k":{"x":0.5}},"B":"AQ==","T":5,"N":[1,null]}"#;
    assert_eq!(String::from_utf8(output.clone()).unwrap(), expected);
    assert_eq!(format.read(Some(&output)).unwrap(), Some(values));
    assert_eq!(format.read(None).unwrap(), None);
}

#[test]
fn a_single_column_can_be_unwrapped() {
    let format = rows(&[("V", SqlType::String)], true);
    let mut output = Vec::new();
    assert!(format.write(&[Value::text("a")], &mut output).unwrap());
    assert_eq!(output, b"\"a\"");
    assert!(!format.write(&[Value::Null], &mut output).unwrap(), "a null has no bytes");
    assert_eq!(format.read(Some(b"\"a\"")).unwrap(), Some(vec![Value::text("a")]));
    assert_eq!(format.read(Some(b"null")).unwrap(), Some(vec![Value::Null]));
}

/// JSON fragments for columns of every type, some of them invalid.
const VALUES: &[&str] = &[
    "null",
    "1",
    "\"2\"",
    "1e400",
    "true",
    "tru",
    "\"a\\u00e9\"",
    "\"\\u12\"",
    "[true, null]",
    "[true, 1]",
    "[",
    "{}",
    "{\"k\": 1.5, \"l\": \"z\"}",
    "{\"x\": 1, \"y\": [2]}",
    "{\"X\": {}, \"x\": 1}",
];

/// JSON names that match one field, two or none.
const NAMES: &[&str] = &["a", "A", r"\u0061", "b", "B", "é", "É", "x"];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4000))]

    #[test]
    fn unneeded_fields_are_still_validated(
        fields in prop::collection::vec((prop::char::range('a', 'f'), prop::sample::select(VALUES)), 0..5)
    ) {
        let field = |name: &str, kind| StructField { name: name.into(), kind };
        let columns = [
            ("A", SqlType::Integer),
            ("b", SqlType::String),
            ("C", SqlType::Array(Box::new(SqlType::Boolean))),
            ("D", SqlType::Map(Box::new(SqlType::String), Box::new(SqlType::Double))),
            ("E", SqlType::Struct(vec![field("X", SqlType::Time), field("Y", SqlType::String)])),
        ];
        let field = |(name, value): &(char, &str)| format!("\"{name}\": {value}");
        let json = format!("{{{}}}", fields.iter().map(field).collect::<Vec<_>>().join(", "));
        let mut unneeded = rows(&columns, false);
        unneeded.need_only(&Needed::default());
        let problem = |format: &dyn RowFormat| format.read(Some(json.as_bytes())).err();
        prop_assert_eq!(problem(&*unneeded), problem(&*rows(&columns, false)), "{}", json);
    }

    #[test]
    fn cached_spellings_do_not_affect_field_matching(
        objects in prop::collection::vec(prop::collection::vec(prop::sample::select(NAMES), 0..6), 1..6)
    ) {
        let columns = ["A", "b", "B", "É", "C"].map(|name| (name, SqlType::Integer));
        let format = rows(&columns, false);
        for names in objects {
            let field = |(value, name): (usize, &&str)| format!("\"{name}\":{value}");
            let fields: Vec<String> = names.iter().enumerate().map(field).collect();
            let json = format!("{{{}}}", fields.join(","));
            let read = |format: &dyn RowFormat| format.read(Some(json.as_bytes()));
            prop_assert_eq!(read(&*format), read(&*rows(&columns, false)), "{}", json);
        }
    }
}

#[test]
fn unneeded_struct_fields_are_null() {
    let field = |name: &str| StructField { name: name.into(), kind: SqlType::String };
    let columns = [("A", SqlType::Struct(vec![field("X"), field("Y")])), ("B", SqlType::String)];
    let mut needed = Needed::default();
    needed.add(&[&"A".into(), &"X".into()], &Needed::Whole);
    let mut format = rows(&columns, false);
    format.need_only(&needed);
    let read = |json: &str| format.read(Some(json.as_bytes())).unwrap().unwrap();
    let a = Value::structure(vec![Value::text("1"), Value::Null]);
    assert_eq!(read(r#"{"a": {"x": "1", "y": "2"}, "b": "3"}"#), [a, Value::Null]);
    assert_eq!(read(r#"{"a": null, "b": "3"}"#), [Value::Null, Value::Null]);
}
