//! Converters between Connect values and the bytes of record keys and values. A new converter only needs an
//! entry in `ALL`.
//!
//! `json`, `string`, `byte_array` and `number` implement the converters, and `kind` describes them.
//! `header_text` converts headers like Kafka Connect's `SimpleHeaderConverter`.

mod byte_array;
pub(crate) mod header_text;
mod json;
mod kind;
mod number;
mod string;

pub(crate) use kind::{ConverterKind, build, find};

/// All converters.
pub(crate) const ALL: &[ConverterKind] = &[
    json::KIND,
    string::KIND,
    byte_array::KIND,
    number::BOOLEAN,
    number::SHORT,
    number::INTEGER,
    number::LONG,
    number::FLOAT,
    number::DOUBLE,
];
