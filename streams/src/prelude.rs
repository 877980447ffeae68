//! The names that most applications need: `use tidemill_streams::prelude::*;`.
//!
//! It omits the module [`serde`](crate::serde), which would hide the crate of that name, and the serdes `i32`, `i64`, `f64`
//! and `bytes`. Import those from the module.

#[cfg(feature = "cdc")]
pub use crate::CdcFormat;
#[cfg(feature = "query-server")]
pub use crate::SharedKeyValueStore;
pub use crate::serde::{Serde, json, nullable, string};
pub use crate::{
    Application, ApplicationState, BufferConfig, Consumed, EmitStrategy, GlobalKTable, Grouped, JoinWindows,
    Joined, KStream, KTable, Materialized, ProcessError, Processor, ProcessorContext, Produced, Record,
    Repartitioned, SessionWindows, SlidingWindows, StoreBuilder, StreamJoined, StreamsBuilder, StreamsConfig,
    TimeWindows, Topology, TopologyError, TopologyTestDriver, Windowed,
};
