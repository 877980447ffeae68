//! Converters between Connect values and the bytes of record keys and values. A new converter only needs an
//! entry in `ALL`.
//!
//! `json`, `string`, `byte_array`, `number` and `registered` implement the converters, and `kind` describes them.
//! `header_text` converts headers like Kafka Connect's `SimpleHeaderConverter`.

mod byte_array;
pub(crate) mod header_text;
mod json;
mod kind;
mod number;
mod registered;
mod string;

pub(crate) use kind::{ConverterKind, build, find, of_connector};
pub(crate) use registered::is_outage;

/// All converters.
pub(crate) const ALL: &[ConverterKind] = &[
    json::KIND,
    registered::AVRO,
    registered::PROTOBUF,
    registered::JSON_SCHEMA,
    string::KIND,
    byte_array::KIND,
    number::BOOLEAN,
    number::SHORT,
    number::INTEGER,
    number::LONG,
    number::FLOAT,
    number::DOUBLE,
];
