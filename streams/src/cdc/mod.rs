//! Typed tables over the change events of Debezium and of Tidemill's database sources.
//!
//! `format` decodes a key or value to Connect's data model, `columns` converts that to the user's type, and `table` applies
//! the events.

mod columns;
mod format;
mod key_schemas;
#[cfg(feature = "registry")]
mod registered;
mod table;

pub use format::CdcFormat;
