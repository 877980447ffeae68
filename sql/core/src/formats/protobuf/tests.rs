//! Tests the `PROTOBUF_NOSR` format against literal bytes that follow the Protocol Buffers specification.

use proptest::prelude::*;

use super::*;
use crate::formats::create;

const NULL: Value = Value::Null;

fn array(element: SqlType) -> SqlType {
    SqlType::Array(Box::new(element))
}

fn map(value: SqlType) -> SqlType {
    SqlType::Map(Box::new(SqlType::String), Box::new(value))
}

fn structure(kinds: &[SqlType]) -> SqlType {
    let field = |kind: &SqlType| StructField { name: "F".into(), kind: kind.clone() };
    SqlType::Struct(kinds.iter().map(field).collect())
}

fn created(kinds: &[SqlType], nulls: &str, is_unwrapped: bool) -> Result<Box<dyn RowFormat>, String> {
    let columns: Vec<Column> = kinds.iter().map(|kind| Column::value("V", kind.clone())).collect();
    let properties = [("nullableRepresentation".to_owned(), nulls.to_owned())].into();
    create(&FORMAT, &columns, &FormatOptions { properties, is_unwrapped, ..FormatOptions::default() })
        .map_err(|error| error.to_string())
}

fn rows(kinds: &[SqlType], nulls: &str) -> Box<dyn RowFormat> {
    created(kinds, nulls, false).unwrap()
}

fn written(format: &dyn RowFormat, values: &[Value]) -> Vec<u8> {
    let mut output = Vec::new();
    assert!(format.write(values, &mut output).unwrap());
    output
}

fn read(kinds: &[SqlType], bytes: &[u8]) -> Vec<Value> {
    rows(kinds, "").read(Some(bytes)).unwrap().unwrap()
}

#[test]
fn values_have_the_bytes_of_the_specification() {
    let integers = |numbers: &[i32]| Value::array(numbers.iter().copied().map(Value::Integer).collect());
    let values: [(SqlType, Value, &[u8]); 13] = [
        (SqlType::Integer, Value::Integer(150), b"\x08\x96\x01"),
        (SqlType::Bigint, Value::Bigint(-2), b"\x08\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
        (SqlType::Integer, Value::Integer(-2), b"\x08\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
        (SqlType::Double, Value::Double(1.0), b"\x09\0\0\0\0\0\0\xf0\x3f"),
        (SqlType::Double, Value::Double(-0.0), b"\x09\0\0\0\0\0\0\0\x80"),
        (SqlType::Boolean, Value::Boolean(true), b"\x08\x01"),
        (SqlType::String, Value::text("testing"), b"\x0a\x07testing"),
        (SqlType::Bytes, Value::Bytes([0, 255].into()), b"\x0a\x02\0\xff"),
        (
            structure(&[SqlType::Integer]),
            Value::structure(vec![Value::Integer(150)]),
            b"\x0a\x03\x08\x96\x01",
        ),
        (array(SqlType::Integer), integers(&[3, 270, 86942]), b"\x0a\x06\x03\x8e\x02\x9e\xa7\x05"),
        (array(SqlType::String), Value::array(vec![Value::text(""), Value::text("a")]), b"\x0a\0\x0a\x01a"),
        (array(structure(&[])), Value::array(vec![Value::structure(vec![]); 2]), b"\x0a\0\x0a\0"),
        (
            map(SqlType::Integer),
            Value::map(vec![(Value::text("a"), Value::Integer(1)), (Value::text("b"), Value::Integer(0))]),
            b"\x0a\x05\x0a\x01a\x10\x01\x0a\x03\x0a\x01b",
        ),
    ];
    for (kind, value, bytes) in values {
        let format = rows(std::slice::from_ref(&kind), "");
        assert_eq!(written(&*format, std::slice::from_ref(&value)), bytes, "{kind}");
        assert_eq!(format.read(Some(bytes)).unwrap(), Some(vec![value]), "{kind}");
    }
}

#[test]
fn times_and_decimals_use_google_and_confluent_message_types() {
    let money = SqlType::Decimal { precision: 4, scale: 2 };
    let decimal = |text: &str| Value::Decimal(text.parse().unwrap());
    let values: [(SqlType, Value, &[u8]); 8] = [
        (SqlType::Timestamp, Value::Timestamp(1_500), b"\x08\x01\x10\x80\xca\xb5\xee\x01"),
        (SqlType::Timestamp, Value::Timestamp(-1_000), b"\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
        (SqlType::Timestamp, Value::Timestamp(0), b""),
        (SqlType::Date, Value::Date(18_408), b"\x08\xe4\x0f\x10\x05\x18\x1a"),
        (SqlType::Time, Value::Time(3_661_001), b"\x08\x01\x10\x01\x18\x01\x20\xc0\x84\x3d"),
        (money.clone(), decimal("12.34"), b"\x0a\x02\x04\xd2\x10\x04\x18\x02"),
        (money.clone(), decimal("-1.28"), b"\x0a\x01\x80\x10\x03\x18\x02"),
        (money, decimal("1.28"), b"\x0a\x02\0\x80\x10\x03\x18\x02"),
    ];
    for (kind, value, message) in values {
        let format = rows(std::slice::from_ref(&kind), "");
        let bytes = [&[0x0a, message.len() as u8], message].concat();
        assert_eq!(written(&*format, std::slice::from_ref(&value)), bytes, "{value:?}");
        assert_eq!(format.read(Some(&bytes)).unwrap(), Some(vec![value]));
    }
}

#[test]
fn null_encoding_follows_the_nullable_representation() {
    let kinds =
        [SqlType::Integer, SqlType::String, SqlType::Timestamp, array(SqlType::Double), map(SqlType::Date)];
    let zeros = [Value::Integer(0), Value::text(""), NULL, NULL, NULL];
    let empty = [Value::array(vec![]), Value::map(vec![])];
    for (nulls, bytes) in [("", b"".as_slice()), ("optional", b"\x08\0\x12\0"), ("wrapper", b"\x0a\0\x12\0")]
    {
        let format = rows(&kinds, nulls);
        assert_eq!(written(&*format, &zeros), bytes, "{nulls}");
        assert_eq!(written(&*format, &[NULL; 5]), b"", "{nulls}");
        let first = if nulls.is_empty() { &zeros[..2] } else { &[NULL, NULL] };
        let expected = [first, &[NULL], &empty].concat();
        assert_eq!(format.read(Some(b"")).unwrap(), Some(expected), "{nulls}");
        let expected = [&zeros[..3], &empty].concat();
        assert_eq!(format.read(Some(bytes)).unwrap(), Some(expected), "{nulls}");
        assert_eq!(format.read(None).unwrap(), None);
    }
    let format = rows(&[array(SqlType::Integer)], "wrapper");
    let numbers = [Value::array(vec![Value::Integer(0), Value::Integer(5)])];
    assert_eq!(written(&*format, &numbers), b"\x0a\0\x0a\x02\x08\x05");
}

#[test]
fn a_single_column_can_be_unwrapped() {
    let point = Value::structure(vec![Value::Integer(150)]);
    let values: [(SqlType, Value, &[u8]); 4] = [
        (SqlType::Integer, Value::Integer(5), b"\x08\x05"),
        (SqlType::Integer, Value::Integer(0), b""),
        (SqlType::String, Value::text("a"), b"\x0a\x01a"),
        (structure(&[SqlType::Integer]), point, b"\x08\x96\x01"),
    ];
    for (kind, value, bytes) in values {
        let format = created(&[kind], "", true).unwrap();
        assert_eq!(written(&*format, std::slice::from_ref(&value)), bytes);
        assert_eq!(format.read(Some(bytes)).unwrap(), Some(vec![value]));
        assert!(!format.write(&[NULL], &mut Vec::new()).unwrap(), "a null has no bytes");
    }
    assert!(created(&[array(SqlType::Integer)], "", true).is_err());
}

#[test]
fn non_canonical_encodings_are_accepted() {
    let integer = SqlType::Integer;
    // Fields out of order, a repeated scalar whose last value wins, and unknown fields 3 to 6.
    let bytes = b"\x10\x02\x08\x01\x08\x07\x18\x01\x21\0\0\0\0\0\0\0\0\x2a\x01a\x35\0\0\0\0";
    assert_eq!(read(&[integer.clone(), integer.clone()], bytes), [Value::Integer(7), Value::Integer(2)]);
    // A field with the wrong wire type.
    assert_eq!(read(std::slice::from_ref(&integer), b"\x0a\x01a"), [Value::Integer(0)]);
    // Mixed packed and unpacked numbers.
    let numbers = vec![Value::Integer(1), Value::Integer(2), Value::Integer(3)];
    assert_eq!(read(&[array(integer.clone())], b"\x08\x01\x0a\x02\x02\x03"), [Value::array(numbers)]);
    // A message in two parts.
    let pair = structure(&[integer.clone(), integer.clone()]);
    let both = Value::structure(vec![Value::Integer(1), Value::Integer(2)]);
    assert_eq!(read(&[pair], b"\x0a\x02\x08\x01\x0a\x02\x10\x02"), [both]);
    // The same key twice, and an entry without a value.
    let entry = Value::map(vec![(Value::text("a"), Value::Integer(0))]);
    assert_eq!(read(&[map(integer)], b"\x0a\x05\x0a\x01a\x10\x01\x0a\x03\x0a\x01a"), [entry]);
}

#[test]
fn unrepresentable_types_and_values_are_rejected() {
    let problem = |kind: SqlType| created(&[kind], "", false).err().unwrap_or_default();
    let by_number = SqlType::Map(Box::new(SqlType::Integer), Box::new(SqlType::Integer));
    assert!(problem(by_number).contains("PROTOBUF format only supports MAP types with STRING keys."));
    assert!(problem(array(array(SqlType::Integer))).contains("in a STRUCT: ARRAY<ARRAY<INTEGER>>"));
    let format = rows(&[array(SqlType::String)], "");
    assert!(format.write(&[Value::array(vec![NULL])], &mut Vec::new()).is_err());
}

#[test]
fn corrupt_bytes_are_rejected() {
    let kinds =
        [SqlType::String, SqlType::Date, SqlType::Decimal { precision: 2, scale: 1 }, SqlType::Timestamp];
    let format = rows(&kinds, "");
    let damaged: [&[u8]; 10] = [
        b"\x0a",                                             // no length
        b"\x0a\x02a",                                        // too short
        b"\x0a\xff\xff\xff\xff\xff\xff\xff\xff\x7fa",        // oversized length
        b"\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", // overlong varint
        b"\0\x01",                                           // field number 0
        b"\x0b\x0c",                                         // a group
        b"\x0a\x01\xff",                                     // invalid UTF-8
        b"\x12\x07\x08\xe4\x0f\x10\x02\x18\x1e",             // 30 February
        b"\x1a\x07\x0a\x01\x7f\x10\x03\x18\x01",             // 12.7 has three digits
        b"\x22\x0a\x08\xff\xff\xff\xff\xff\xff\xff\xff\x7f", // overflows as milliseconds
    ];
    for bytes in damaged {
        assert!(format.read(Some(bytes)).is_err(), "{bytes:x?}");
    }
}

#[test]
fn messages_are_declared_as_ksqldb_declares_them() {
    let field = |name: &str, kind: SqlType| StructField { name: name.into(), kind };
    let strings = SqlType::Array(Box::new(SqlType::String));
    let entries = SqlType::Map(
        Box::new(SqlType::String),
        Box::new(SqlType::Struct(vec![field("F1", SqlType::Bigint)])),
    );
    let columns = [
        Column::key("K", SqlType::Struct(vec![field("F1", strings)])),
        Column::value("DEC", SqlType::Decimal { precision: 4, scale: 2 }),
        Column::value("COMPLEX", SqlType::Struct(vec![field("ENTRIES", entries)])),
        Column::value("DATE", SqlType::Date),
    ];
    let expected = r#"syntax = "proto3";

import "confluent/type/decimal.proto";
import "google/type/date.proto";

message ConnectDefault1 {
  ConnectDefault2 K = 1;
  confluent.type.Decimal DEC = 2 [(confluent.field_meta) = {
    params: [
      {
        value: "4",
        key: "precision"
      },
      {
        value: "2",
        key: "scale"
      }
    ]
  }];
  ConnectDefault3 COMPLEX = 3;
  google.type.Date DATE = 4;

  message ConnectDefault2 {
    repeated string F1 = 1;
  }
  message ConnectDefault3 {
    repeated ConnectDefault4Entry ENTRIES = 1;
__
    message ConnectDefault4Entry {
      string key = 1;
      ConnectDefault5 value = 2;
____
      message ConnectDefault5 {
        int64 F1 = 1;
      }
    }
  }
}
"#;
    // Blank lines between nested messages are indented too.
    let expected = expected.replace("____", "    ").replace("__", "  ");
    assert_eq!(messages(&columns).unwrap().0, expected);
}

proptest! {
    #[test]
    fn reader_does_not_panic_on_arbitrary_bytes(bytes in prop::collection::vec(prop_oneof![0..32_u8, any::<u8>()], 0..40)) {
        let kinds = [
            SqlType::Date,
            SqlType::Time,
            SqlType::Decimal { precision: 38, scale: 10 },
            array(structure(&[SqlType::Timestamp, array(SqlType::Double)])),
            map(SqlType::Timestamp),
        ];
        for nulls in ["", "optional", "wrapper"] {
            let _ = rows(&kinds, nulls).read(Some(&bytes));
        }
    }
}
