//! The Kafka Streams DSL and Processor API.
//!
//! * `builder` starts a topology. `kstream`, `ktable`, `global_ktable` and `grouped` define the types that
//!   the `operators` apply to, and `options` their serdes, stores and names.
//! * `processor` and `state_store` are the Processor API.
//! * `roles` turns operators into nodes, `repartition` adds repartition topics, and `aggregation` holds the
//!   functions of an aggregation.
//! * `table_view` and `window_storage` provide table lookups, `source_changelog` restores tables from their
//!   source topics, and `buffered` is the format of buffered records.

mod aggregation;
mod buffered;
mod builder;
mod global_ktable;
mod grouped;
mod kstream;
mod ktable;
mod operators;
mod options;
mod processor;
mod repartition;
mod roles;
mod source_changelog;
mod state_store;
mod table_view;
mod window_storage;

pub use builder::StreamsBuilder;
pub use global_ktable::GlobalKTable;
pub use grouped::{EmitStrategy, KGroupedStream, SessionWindowedKStream, TimeWindowedKStream};
pub use kstream::KStream;
pub use ktable::KTable;
pub use operators::{
    BranchedKStream, BufferConfig, CogroupedKStream, KGroupedTable, SessionWindowedCogroupedKStream,
    TimeWindowedCogroupedKStream,
};
pub use options::{Consumed, Grouped, Joined, Materialized, Produced, Repartitioned, StreamJoined};
pub use processor::{Processor, ProcessorContext, RecordMetadata};
pub use state_store::StoreBuilder;
