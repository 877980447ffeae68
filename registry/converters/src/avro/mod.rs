//! The mapping of `AvroConverter`.

mod decode;
mod encode;
mod export;
mod import;

pub(crate) use decode::{decode, decode_field};
pub(crate) use encode::AvroWriter;
pub(crate) use export::export;
pub(crate) use import::import;

/// The namespace of generated names and of parameters.
const NAMESPACE: &str = "io.confluent.connect.avro";
/// The parameter with an enum's name, and the prefix of those with its symbols.
const ENUM: &str = "io.confluent.connect.avro.Enum";
const MAP_ENTRY: &str = "io.confluent.connect.avro.MapEntry";
const FIXED_SIZE: &str = "connect.fixed.size";
/// The precision of a decimal that declares none.
const DEFAULT_PRECISION: u32 = 64;
/// Connect's logical types with their `logicalType`.
const LOGICAL_TYPES: [(&str, &str); 4] = [
    (tidemill_connect_api::DECIMAL, "decimal"),
    (tidemill_connect_api::DATE, "date"),
    (tidemill_connect_api::TIME, "time-millis"),
    (tidemill_connect_api::TIMESTAMP, "timestamp-millis"),
];
