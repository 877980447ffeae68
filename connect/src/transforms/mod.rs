//! Single message transforms, with Kafka Connect's class names and keys. Each has its own file and an entry
//! in `ALL`.
//!
//! `kind` describes a transform class, and `chain` applies a connector's transforms in order. `routing` tells whether
//! they change topics. `part` has the
//! helpers for key and value transforms, and `field_path` addresses nested fields.
//! `extract_new_record_state`, `event_router`, `logical_table_router` and `timezone_converter` are Debezium's
//! transforms; they use `change_event` to read events and `json_payload` to expand outbox payloads.

mod cast;
mod chain;
mod change_event;
mod drop_headers;
mod event_router;
mod extract_field;
mod extract_new_record_state;
mod field_path;
mod filter;
#[cfg(test)]
mod fixtures;
mod flatten;
mod header_from;
mod hoist_field;
mod insert_field;
mod insert_header;
mod json_payload;
mod kind;
mod logical_table_router;
mod mask_field;
mod part;
mod regex_router;
mod replace_field;
mod routing;
mod set_schema_metadata;
mod timestamp_converter;
mod timestamp_router;
mod timezone_converter;
mod value_to_key;

pub(crate) use chain::{TransformChain, keys_with_prefix, names};
pub(crate) use kind::TransformKind;
pub(crate) use regex_router::full_match_regex;
pub(crate) use routing::{Routing, routed_topic};

/// All transforms.
pub(crate) const ALL: &[TransformKind] = &[
    cast::KIND,
    drop_headers::KIND,
    event_router::KIND,
    extract_field::KIND,
    extract_new_record_state::KIND,
    filter::KIND,
    flatten::KIND,
    header_from::KIND,
    hoist_field::KIND,
    insert_field::KIND,
    insert_header::KIND,
    logical_table_router::KIND,
    mask_field::KIND,
    regex_router::KIND,
    replace_field::KIND,
    set_schema_metadata::KIND,
    timestamp_converter::KIND,
    timestamp_router::KIND,
    timezone_converter::KIND,
    value_to_key::KIND,
];
