//! The API for writing connectors. It depends on neither the Kafka client nor the worker.
//!
//! In reading order: `schema` and `value` define Kafka Connect's data model, and `record` its records.
//! `config` declares and validates configuration keys, and [`nearest`] suggests corrections for misspelt
//! names. `connector`, `source` and `sink` have the traits that a connector implements; `capture`, `target`
//! and `verify` add those for connectors that copy tables. `data` has the traits for transforms, predicates and converters.
//! `json` helps to read and write values as JSON. `logical`, `decimal`,
//! `calendar` and `placeholder` implement the logical types of Kafka Connect and Debezium.

mod calendar;
mod capture;
mod config;
mod connector;
mod data;
mod decimal;
pub mod json;
mod logical;
mod placeholder;
mod record;
mod schema;
mod sink;
pub mod sort;
mod source;
mod target;
mod value;
mod verify;

pub use calendar::{CalendarTime, Moment, date_of_days, days_of_date};
pub use capture::{
    AS_TEXT_PARAMETER, CHANGE_POSITION_HEADER, COLUMN_NUMBER_PARAMETER, COMPOSITE_PARAMETER,
    DELETES_FOLLOW_HEADER, DROPPED_TABLE_HEADER, DeleteRecords, ENUM_LABELS_PARAMETER, ENUM_PARAMETER,
    GENERATED_PARAMETER, KEY_GAINED_HEADER, RepairEvent, RepairStep, SourceBoundary, TYPE_PARAMETER,
    TableSource, TableTopic, UNIQUE_PARAMETER,
};
pub use config::{Config, ConfigKey, ConfigProblem, ConfigType, DefaultValue, Importance, Settings};
pub use connector::{BoxFuture, Connector, ConnectorError, Gauges, Task, TaskContext};
pub use data::{Converter, DataError, Predicate, Transform};
pub use decimal::{decimal_bytes, decimal_from_text, decimal_from_unscaled, decimal_scale, decimal_text};
pub use logical::{LogicalType, TimeUnit};
pub use placeholder::Placeholder;
pub use record::{Header, Origin, Record, TopicPartition};
pub use schema::{DATE, DECIMAL, Field, Schema, SchemaKind, TIME, TIMESTAMP};
pub use sink::{ErrantRecords, SafeOffsets, SinkTask};
pub use source::{CHECKPOINT_FIELD, OffsetMap, SourceBatch, SourceOffset, SourceTask, StoredOffsets};
pub use target::{OrderWarning, SinkTarget, TargetKind, TargetName, TopicBinding};
pub use tidemill_text::nearest;
pub use value::{Datum, SchemaMismatch, Value};
pub use verify::{OpenTarget, RowChange, TableReader, TargetReader, TargetRow};
