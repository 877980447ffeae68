//! The DSL operators. Each file has an operator's public method, its processor, and an example that runs on
//! the test driver.
//!
//! To add an operator, create its file and declare the module here.

mod aggregate;
mod cogroup;
mod filter;
mod flat_map_values;
mod foreign_key_join;
mod group_by;
mod group_by_key;
mod join_buffer;
mod join_kind;
mod join_names;
mod join_spec;
mod map;
mod map_values;
mod map_values_async;
mod merge;
mod outer_join_store;
mod peek;
mod process;
mod repartition;
mod select_key;
mod self_join;
mod session_aggregate;
mod sliding_aggregate;
mod split;
mod stream_join;
mod stream_table_join;
mod suppress;
mod table_group_by;
mod table_join;
mod table_map;
mod to;
mod to_stream;
mod to_table;
mod windowed_aggregate;
mod windowed_by;

pub use cogroup::{CogroupedKStream, SessionWindowedCogroupedKStream, TimeWindowedCogroupedKStream};
pub use split::BranchedKStream;
pub use suppress::BufferConfig;
pub use table_group_by::KGroupedTable;

pub(super) use process::processor_role;
pub(super) use to::Sink;
pub(super) use to_table::{TableInput, add_table_source};
