//! Tests of DEBEZIUM_JSON without a database; `tests/system/cdc` uses the real source.

use super::*;
use crate::formats::FormatOptions;
use crate::schema::SqlType;

fn format(columns: &[Column]) -> Box<dyn RowFormat> {
    (FORMAT.make)(columns, &FormatOptions::default()).unwrap()
}

fn read_without_schema(kind: SqlType, json: &str) -> Result<Value, String> {
    let event = format!(r#"{{"before":null,"after":{{"v":{json}}},"op":"c"}}"#);
    let row = format(&[Column::value("V", kind)]).read(Some(event.as_bytes()));
    row.map(|row| row.unwrap().remove(0)).map_err(|error| error.to_string())
}

#[test]
fn written_rows_are_read_back_and_their_columns_inferred() {
    let price = SqlType::Decimal { precision: 8, scale: 2 };
    let columns = [
        Column::value("PRICE", price),
        Column::value("Seen", SqlType::Timestamp),
        Column::value("DAYS", SqlType::Array(Box::new(SqlType::Date))),
    ];
    let row = vec![
        Value::Decimal("-19.90".parse().unwrap()),
        Value::Timestamp(-1),
        Value::array(vec![Value::Date(3)]),
    ];
    let mut bytes = Vec::new();
    format(&columns).write(&row, &mut bytes).unwrap();
    assert_eq!(format(&columns).read(Some(&bytes)), Ok(Some(row)));
    assert_eq!(infer_columns(None, &bytes).unwrap().0, columns);
}

#[test]
fn without_a_schema_only_unambiguous_values_are_read() {
    let decimal = |scale| SqlType::Decimal { precision: 8, scale };
    for (kind, json, expected) in [
        (decimal(2), r#""BBo=""#, Value::Decimal("10.50".parse().unwrap())),
        (decimal(2), r#""10.50""#, Value::Decimal("10.50".parse().unwrap())),
        (decimal(2), r#"{"scale":1,"value":"aQ=="}"#, Value::Decimal("10.50".parse().unwrap())),
        (SqlType::Timestamp, "1700000000000123", Value::Timestamp(1_700_000_000_000)),
        (SqlType::Timestamp, "1700000000000", Value::Timestamp(1_700_000_000_000)),
        (SqlType::Timestamp, r#""1970-01-01T00:00:01.000999Z""#, Value::Timestamp(1_000)),
    ] {
        assert_eq!(read_without_schema(kind, json), Ok(expected), "{json}");
    }
    for (kind, json) in
        [(decimal(0), r#""1234""#), (SqlType::Timestamp, "100000000000000"), (SqlType::Time, "5")]
    {
        assert!(read_without_schema(kind, json).unwrap_err().contains("schemas.enable=true"), "{json}");
    }
    assert!(read_without_schema(SqlType::Integer, "3000000000").is_err());
}

#[test]
fn a_partly_declared_key_is_rejected() {
    let key = br#"{"order":1,"line":2}"#;
    let order = Column::key("ORDER", SqlType::Integer);
    let error = format(std::slice::from_ref(&order)).read(Some(key)).unwrap_err().to_string();
    assert!(error.contains("declare all of them as key columns"), "{error}");
    let whole = format(&[order, Column::key("LINE", SqlType::Integer)]).read(Some(key));
    assert_eq!(whole, Ok(Some(vec![Value::Integer(1), Value::Integer(2)])));
}

const ORDER_SCHEMA: &str = concat!(
    r#"{"type":"struct","name":"orders.Envelope","fields":[{"type":"struct","field":"before"},{"type":"struct","field":"after","fields":["#,
    r#"{"type":"int32","field":"id"},{"type":"string","field":"Note"},"#,
    r#"{"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"},"field":"price"}]},"#,
    r#"{"type":"struct","field":"source"},{"type":"string","field":"op"}]}"#
);

fn order_columns(price: SqlType) -> [Column; 4] {
    [
        Column::value("PRICE", price),
        Column::value("NOTE", SqlType::String),
        Column::value("ID", SqlType::Integer),
        Column::value("ABSENT", SqlType::Integer),
    ]
}

fn order_event(after: &str, rest: &str) -> Vec<u8> {
    format!(r#"{{"schema":{ORDER_SCHEMA},"payload":{{"before":null,"after":{after},"source":{{"op":"d"}},{rest}}}}}"#).into_bytes()
}

#[test]
fn a_record_of_a_known_schema_is_read_like_the_first_one() {
    let columns = order_columns(SqlType::Decimal { precision: 4, scale: 2 });
    let usual = r#"{"id":1,"Note":"a\"}","price":"BBo="}"#;
    let mut later = format(&columns);
    let row = later.read(Some(&order_event(usual, r#""op":"c""#))).unwrap().unwrap();
    assert_eq!(
        row,
        [Value::Decimal("10.50".parse().unwrap()), Value::text("a\"}"), Value::Integer(1), Value::Null]
    );
    let event = order_event(usual, r#""op":"c""#);
    let wrapped = Payload::of(&event).unwrap();
    let schema = ConnectSchema::parse(wrapped.schema.unwrap()).unwrap();
    let layout = EventLayout::of(&schema, &columns, &Needed::Whole).unwrap();
    assert_eq!(layout.read(wrapped.value.get(), &schema, &columns), Some(row));
    for needed in [Needed::Whole, Needed::Whole.among([&columns[1].name].into_iter())] {
        later.need_only(&needed);
        for after in [
            usual,
            "null",
            r#"{"id": 1 ,"Note": null,"price":null}"#,
            r#"{"Note":"b","id":2,"price":"/w=="}"#,
            r#"{"id":3,"Note":"c"}"#,
            r#"{"id":4,"Note":"d","price":"AA==","id":5}"#,
            r#"{"id":3000000000,"Note":"e","price":"AA=="}"#,
            r#"{"id":6,"Note":"f","price":"f/8="}"#,
            r#"{"id":07,"Note":"g","price":"AA=="}"#,
            r#"{"id":8,"Note":"__debezium_unavailable_value","price":"AA=="}"#,
        ] {
            for rest in [r#""op":"u""#, r#""op":"d""#, r#""op":"t""#, r#""op":"r","op":"d""#, r#""op":"c"}"#]
            {
                let event = order_event(after, rest);
                let mut first = format(&columns);
                first.need_only(&needed);
                assert_eq!(later.read(Some(&event)), first.read(Some(&event)), "{after} {rest}");
            }
        }
    }
}

#[test]
fn a_binary_decimal_equals_its_text() {
    let decimals = format(&order_columns(SqlType::Decimal { precision: 38, scale: 2 }));
    let texts = format(&order_columns(SqlType::String));
    for encoded in [
        "AA==",
        "fw==",
        "gA==",
        "AIA=",
        "/wA=",
        "f/////////8=",
        "gAAAAAAAAAA=",
        "AIAAAAAAAAAA",
        "/3//////////",
    ] {
        let event = order_event(&format!(r#"{{"id":1,"Note":null,"price":"{encoded}"}}"#), r#""op":"c""#);
        let Value::String(text) = texts.read(Some(&event)).unwrap().unwrap().remove(0) else {
            panic!("expected text")
        };
        assert_eq!(
            decimals.read(Some(&event)).unwrap().unwrap()[0],
            Value::Decimal(text.parse().unwrap()),
            "{text}"
        );
    }
}
