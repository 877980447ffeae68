//! What a connector is made of. It knows neither Kafka nor the worker that runs it.
//!
//! In reading order: `schema` and `value` are the data, in the types of Kafka Connect; `record` is what flows; `config` is how a
//! plugin says what can be configured, `nearest` helps with misspelt names; `connector`, `source` and `sink` have the traits to
//! implement for a connector, `data` those for what stands between it and the topics. `json` helps to write values
//! as JSON. `logical`, `calendar` and `placeholder` give the meaning of Kafka Connect's and Debezium's logical types.

mod calendar;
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
mod source;
mod value;

pub use calendar::{CalendarTime, Moment, date_of_days, days_of_date};
pub use config::{Config, ConfigKey, ConfigProblem, ConfigType, DefaultValue, Importance, Settings};
pub use connector::{BoxFuture, Connector, ConnectorError, Gauges, Task, TaskContext};
pub use data::{Converter, DataError, Predicate, Transform};
pub use decimal::{decimal_bytes, decimal_from_text, decimal_from_unscaled, decimal_scale, decimal_text};
pub use logical::{LogicalType, TimeUnit};
pub use placeholder::Placeholder;
pub use record::{Header, Origin, Record, TopicPartition};
pub use schema::{DATE, DECIMAL, Field, Schema, SchemaKind, TIME, TIMESTAMP};
pub use sink::{ErrantRecords, SafeOffsets, SinkTask};
pub use source::{OffsetMap, SourceBatch, SourceOffset, SourceTask, StoredOffsets};
pub use tidemill_text::nearest;
pub use value::{Datum, SchemaMismatch, Value};
