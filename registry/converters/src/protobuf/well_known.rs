//! The messages that stand for Connect's logical types and for nullable scalars.

use jiff::SignedDuration;
use jiff::civil::Date;
use prost::encoding::{bytes, int32, int64};
use tidemill_connect_api::{DATE, DECIMAL, Schema, SchemaKind, TIME, TIMESTAMP, Value, decimal_text};
use tidemill_schemas::InvalidData;
use tidemill_schemas::protobuf::prost_reflect::{DynamicMessage, MessageDescriptor};

use crate::Options;
use crate::mapping::{decimal, digits, integer, mismatch, unscaled};

const EPOCH: Date = Date::constant(1970, 1, 1);
const NANOS_PER_MS: i64 = 1_000_000;
/// A longer decimal is rejected, because printing it takes quadratic time.
const MAX_DECIMAL_BYTES: usize = 10_000;

/// A logical type and its message.
pub(super) struct LogicalMessage {
    pub(super) name: &'static str,
    pub(super) message: &'static str,
    pub(super) import: &'static str,
    pub(super) fields: &'static str,
    pub(super) kind: SchemaKind,
}

pub(super) static LOGICAL_TYPES: [LogicalMessage; 4] = [
    LogicalMessage {
        name: DECIMAL,
        message: "confluent.type.Decimal",
        import: "confluent/type/decimal.proto",
        fields: "bytes value = 1; uint32 precision = 2; int32 scale = 3;",
        kind: SchemaKind::Bytes,
    },
    LogicalMessage {
        name: DATE,
        message: "google.type.Date",
        import: "google/type/date.proto",
        fields: "int32 year = 1; int32 month = 2; int32 day = 3;",
        kind: SchemaKind::Int32,
    },
    LogicalMessage {
        name: TIME,
        message: "google.type.TimeOfDay",
        import: "google/type/timeofday.proto",
        fields: "int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4;",
        kind: SchemaKind::Int32,
    },
    LogicalMessage {
        name: TIMESTAMP,
        message: "google.protobuf.Timestamp",
        import: "google/protobuf/timestamp.proto",
        fields: "int64 seconds = 1; int32 nanos = 2;",
        kind: SchemaKind::Int64,
    },
];

pub(super) fn logical(message: &MessageDescriptor) -> Option<&'static LogicalMessage> {
    LOGICAL_TYPES.iter().find(|logical| logical.message == message.full_name())
}

/// Returns the name of the wrapper message of a scalar type, without its package.
pub(super) fn wrapper_name(scalar: &str) -> String {
    let capitalized = match scalar.strip_prefix("ui") {
        Some(rest) => format!("UI{rest}"),
        None => scalar[..1].to_uppercase() + &scalar[1..],
    };
    capitalized + "Value"
}

pub(super) fn is_wrapper(message: &MessageDescriptor) -> bool {
    message.package_name() == "google.protobuf"
        && message.name().ends_with("Value")
        && message.fields().len() == 1
        && message
            .get_field(1)
            .is_some_and(|field| field.name() == "value" && field.kind().as_message().is_none())
}

/// Converts the message of a logical type. Times are truncated to milliseconds.
pub(super) fn decode(
    logical: &LogicalMessage,
    message: &DynamicMessage,
    schema: &Schema,
    options: &Options,
) -> Result<Value, InvalidData> {
    let field = |number| {
        let value = message.get_field_by_number(number);
        value.and_then(|value| value.as_i64().or(value.as_i32().map(i64::from))).unwrap_or_default()
    };
    let invalid = || InvalidData::new(format!("the message is not a valid {}", logical.message));
    let millis = |seconds: i64, nanos: i64| seconds.checked_mul(1_000)?.checked_add(nanos / NANOS_PER_MS);
    let days = || {
        let date = Date::new(field(1).try_into().ok()?, field(2).try_into().ok()?, field(3).try_into().ok()?)
            .ok()?;
        Some(date.duration_since(EPOCH).as_hours() / 24)
    };
    let number = match logical.name {
        TIMESTAMP => millis(field(1), field(2)),
        TIME => millis((field(1) * 60 + field(2)) * 60 + field(3), field(4)),
        // An empty message is the usual way to say that there is no date.
        DATE if (1..=3).all(|number| field(number) == 0) => return Ok(Value::Null),
        DATE => days(),
        _ => {
            let bytes = message.get_field_by_number(1).and_then(|value| value.as_bytes().cloned());
            let bytes = bytes.filter(|bytes| bytes.len() <= MAX_DECIMAL_BYTES).ok_or_else(invalid)?;
            return decimal(
                &decimal_text(&bytes, field(3).try_into().map_err(|_| invalid())?),
                schema,
                options,
            );
        }
    };
    integer(number.ok_or_else(invalid)?, &logical.kind)
}

/// Appends the fields of the message of a logical type.
pub(super) fn encode(
    logical: &LogicalMessage,
    schema: &Schema,
    value: &Value,
    output: &mut Vec<u8>,
) -> Result<(), InvalidData> {
    let invalid = || mismatch(value, logical.message);
    let number = || value.as_integer().ok_or_else(invalid);
    let numbers = match logical.name {
        TIMESTAMP => vec![number()?.div_euclid(1_000), number()?.rem_euclid(1_000) * NANOS_PER_MS],
        TIME => {
            let ms = number()?;
            // 24:00:00 wraps to midnight.
            vec![ms / 3_600_000 % 24, ms / 60_000 % 60, ms / 1_000 % 60, ms % 1_000 * NANOS_PER_MS]
        }
        DATE => {
            let days = i32::try_from(number()?).map_err(|_| invalid())?;
            let date = EPOCH
                .checked_add(SignedDuration::from_hours(24 * i64::from(days)))
                .map_err(InvalidData::new)?;
            vec![date.year().into(), date.month().into(), date.day().into()]
        }
        _ => {
            let text = digits(schema, value).ok_or_else(invalid)?;
            let scale = text.split_once('.').map_or(0, |(_, fraction)| fraction.len()) as i32;
            let precision = text.replace('.', "").trim_start_matches(['-', '0']).len().max(1);
            bytes::encode(1, &unscaled(&text, scale)?, output);
            int32::encode(2, &(precision as i32), output);
            vec![0, 0, scale.into()]
        }
    };
    (1..)
        .zip(numbers)
        .filter(|(_, number)| *number != 0)
        .for_each(|(tag, number)| int64::encode(tag, &number, output));
    Ok(())
}
