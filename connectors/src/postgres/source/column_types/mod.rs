//! Maps Postgres types to Connect schemas and values, following Debezium.
//!
//! `mapping` selects the schema and conversion of a type, and `conversion` parses Postgres' text format with the help
//! of one module per type family. `placeholders` represents missing values, and `source_type` adds the source column's
//! type as schema parameters.
//! `exact` has the departures of `tidemill.PostgresSource` from Debezium's mapping.

pub(super) mod calendar;
pub(super) mod conversion;
pub(super) mod decimal;
pub(super) mod exact;
mod geometry;
pub(super) mod interval;
pub(super) mod lists;
pub(super) mod mapping;
pub(super) mod placeholders;
pub(super) mod source_type;
pub(super) mod structured;
