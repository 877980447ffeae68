//! Generates Rust source from schemas.
//!
//! Reading order: `lines` (the output buffer), `field` (types, defaults, docs), `structs` (a message module),
//! `decode` and `encode` (function bodies), `registry` (files that span all schemas).

mod decode;
mod encode;
mod field;
mod lines;
mod registry;
mod structs;

pub(crate) use registry::{api_keys, module_list, test_cases};
pub(crate) use structs::message_file;
