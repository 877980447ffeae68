//! Converters between values and the bytes of records: one file each; `ALL` is their only registration.
//!
//! `header_text` is how headers become bytes: Kafka Connect's `SimpleHeaderConverter`.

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
