//! Executes the analyzer's plans. A query becomes a Tidemill Streams topology whose keys and values are rows.
//!
//! ```text
//! plan -> lowering (the only builder of topologies) -> Topology
//! ```
//!
//! * Topologies: `lowering` walks the plan and delegates to `source`, `selection`, `aggregate` and `join`.
//!   `partial_aggregator` pre-aggregates rows before the repartition topic, and `unchanged_columns` restores
//!   TOASTed values in change events.
//! * Serialization: `key` and `value_serde` encode rows for topics, and `schema_check` authorizes their schemas.
//!   `shared_rows` caches decoded values across queries, and `codec` converts values to and from JSON.
//! * Statements: `insert` builds the records of `INSERT INTO .. VALUES`.
//! * Results (`answer`): `pull` reads a `materialized_table` by key (`lookup`) or by key range (`ranges`, `ordered_rows`),
//!   and `scan` reads a topic. Both evaluate the plan without a topology (`row_steps`). A stateful push query
//!   runs a temporary topology.
//! * Errors: `error` has those that fail a query. Per-record errors go to the processing log (`problems`) and
//!   are summarized for the client (`tally`). `key_placement` warns about keys in unexpected partitions,
//!   and `key_partitions` finds keys that are in several during a scan.

mod aggregate;
mod answer;
mod codec;
mod error;
mod insert;
mod join;
mod key;
mod key_partitions;
mod key_placement;
mod key_schemas;
mod lookup;
mod lowering;
mod materialized_table;
mod ordered_rows;
mod partial_aggregator;
mod problems;
mod pull;
mod ranges;
mod record_encoder;
mod row_steps;
mod scan;
mod schema_check;
mod selection;
mod shared_rows;
mod source;
mod tally;
mod unchanged_columns;
mod value_serde;

pub use aggregate::closes_at_ms;
pub use answer::{AnswerRow, Pages, ResultFailure, push_topology};
pub use codec::ValueCodec;
pub use error::SqlError;
pub use error::{LoweringError, QueryError};
pub use insert::{InsertedRecord, Insertion};
pub use insert::{insert, insert_object, is_key};
pub use key::{Key, KeySerde};
pub use key_partitions::KeyPartitions;
pub use key_schemas::is_compared_key;
pub use lowering::{Flow, Lowering, queryable_topology, topology};
pub use materialized_table::{MaterializedTable, STORE, TableState};
pub use ordered_rows::{OrderedRows, StoredRows, WantedRows};
pub use problems::{PartitionedTopic, PartitionedTopics, Problem, ProblemKind, Problems, QueryLog};
pub use pull::{LocalTable, PullRules, check_pull, pull};
pub use record_encoder::RecordEncoder;
pub use scan::{ScanCounts, TopicScan};
pub use shared_rows::SharedRows;
pub use source::{ReadOptions, RecordTime, columns as stored_columns, put_behind_value, read as read_source};
pub use tally::{CurrentFailures, OperatorInstance, Tally, TallyKind, TallySummary};
pub use unchanged_columns::{LOST_VALUE, restore as restore_unchanged_columns};
