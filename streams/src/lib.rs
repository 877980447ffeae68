//! A stream-processing library with local state and the API of Kafka Streams.
//!
//! If you know Kafka Streams, start with the [`guide`].
//!
//! Build a topology with [`StreamsBuilder`], test it with [`TopologyTestDriver`] and run it with
//! [`Application`].
//!
//! ```
//! use std::time::Duration;
//! use tidemill_streams::serde::{i64, string, time_windowed};
//! use tidemill_streams::{
//!     Consumed, Grouped, Materialized, Produced, StreamsBuilder, TimeWindows, TopologyTestDriver,
//! };
//!
//! let hour = Duration::from_secs(3600);
//! let builder = StreamsBuilder::new();
//! builder
//!     .stream("departures", Consumed::with(string(), string()))
//!     .group_by(|_carrier, airport| airport.clone(), Grouped::with(string(), string()))
//!     .windowed_by(TimeWindows::of_size(hour))
//!     .count(Materialized::named("departures-an-hour"))
//!     .to_stream()
//!     .to("busy-hours", Produced::inherited());
//!
//! let driver = TopologyTestDriver::new(&builder.build()?)?;
//! driver.input_topic("departures", string(), string()).pipe("UA".to_owned(), "EWR".to_owned(), 0)?;
//! let busy = driver.output_topic("busy-hours", time_windowed(string(), hour), i64()).read_values()?;
//! assert_eq!(busy, [1]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Source layout, in reading order: `record` and [`serde`] define the data, `dsl` builds a `topology` from
//! `operator` implementations, `runtime` runs it, `state` holds its stores, `queries` reads them across
//! instances, `cdc` reads change events, and `testing` runs a topology without a broker.

#![cfg_attr(
    not(all(feature = "query-server", feature = "rocksdb", feature = "cdc")),
    allow(unused, reason = "the optional parts use helpers of the core")
)]

mod async_runtime;
#[cfg(feature = "cdc")]
mod cdc;
mod drop_reason;
mod dsl;
#[doc = include_str!("guide.md")]
pub mod guide {}
mod operator;
pub mod prelude;
mod queries;
mod record;
mod runtime;
pub mod serde;
mod state;
mod task_id;
mod testing;
mod topology;
mod windows;

#[cfg(feature = "cdc")]
pub use cdc::CdcFormat;
pub use dsl::{
    BranchedKStream, BufferConfig, CogroupedKStream, Consumed, EmitStrategy, GlobalKTable, Grouped, Joined,
    KGroupedStream, KGroupedTable, KStream, KTable, Materialized, Processor, ProcessorContext, Produced,
    RecordMetadata, Repartitioned, SessionWindowedCogroupedKStream, SessionWindowedKStream, StoreBuilder,
    StreamJoined, StreamsBuilder, TimeWindowedCogroupedKStream, TimeWindowedKStream,
};
pub use operator::{
    DroppedRecord, ProcessError, PunctuationId, PunctuationType, RecordFailureHandler, RecordFailureResponse,
    TaskError, TaskMetrics,
};
pub use queries::KeyLocation;
#[cfg(feature = "query-server")]
pub use queries::{QueryError, QueryServer, SharedKeyValueStore, SharedSessionStore, SharedWindowStore};
pub use record::{Data, Header, Headers, Record};
pub use runtime::THREAD_STACK_BYTES;
pub use runtime::{
    Application, ApplicationState, BackupMismatch, CHANGELOG_PURGE_KEY, CONFIG_KEYS, DeployedApplication,
    DeployedState, DeployedTopology, DeploymentReadError, DeserializationExceptionHandler, ExpiredChangelog,
    OFFSET_BACKUP_KEY, PositionResponse, ProcessingGuarantee, RestoreProgress, RestoringStore, RunError,
    SharedRuntime, SourcePosition, StartError, StateHost, StateStorage, StreamsConfig, TOPOLOGY_CHECK_KEY,
    ThreadError, ThreadFailureHandler, ThreadFailureResponse, TopicGuard, TopicRecords, check_offset_backup,
    offset_backup_topic, topology_topic,
};
#[doc(hidden)]
pub use state::PageRange;
pub use state::{
    CustomChange, CustomStore, Emission, EpochStatus, KeyValueScanner, KeyValueStore, ReadOnlyKeyValueStore,
    ReadOnlySessionStore, ReadOnlyVersionedStore, ReadOnlyWindowStore, SessionStore, StateError, StateMemory,
    StoreEntry, StoreScan, StoreSnapshot, VersionedKeyValueStore, WindowStore,
};
pub use task_id::TaskId;
pub use testing::{
    CommitRule, RunSize, TestDriverError, TestDriverOptions, TestInputTopic, TestOutputTopic, TestState,
    TopologyTestDriver,
};
pub use topology::{EpochOptions, EpochOutput, Optimization, Topology, TopologyError};
pub use windows::{JoinWindows, SessionWindows, SlidingWindows, TimeWindows, Window, Windowed};
