//! Runs what the analyser planned: each query is a topology of Tidemill Streams whose keys and values are rows.
//!
//! ```text
//! plan -> lowering (the only builder of topologies) -> Topology
//! ```
//!
//! `key` and `row_serde` are how rows lie in topics and stores, `lowering` goes through the steps of a plan, `aggregate`, `join`,
//! `selection` and `source` have the larger ones, `early_fold` folds rows before they go through a topic, and `shared_rows` has what
//! queries of one server read together. `session` executes statements one by one, `insert` makes records of values, `codec` shows what
//! is in topics. What goes wrong with single rows ends no query: `problems` takes it.
//!
//! Who asks gets rows (`answer`): of a table that a query keeps (`pull`, by `kept_table`, `lookup` and `ranges`), of a topic (`scan`), or of a
//! topology that runs as long as somebody listens. Both of the first do the steps of a plan by themselves (`row_steps`).

mod aggregate;
mod answer;
mod codec;
mod early_fold;
mod error;
mod insert;
mod join;
mod kept_table;
mod key;
mod key_placement;
mod lookup;
mod lowering;
mod problems;
mod pull;
mod ranges;
mod row_serde;
mod row_steps;
mod scan;
mod selection;
mod session;
mod shared_rows;
mod source;
mod tally;
mod unchanged_columns;

pub(crate) use aggregate::closes_at_ms;
pub(crate) use answer::{AnswerRow, Pages, push_topology};
pub use codec::ValueCodec;
pub(crate) use error::{LoweringError, QueryError};
pub use insert::InsertedRecord;
pub(crate) use insert::insert_object;
pub(crate) use kept_table::{KeptTable, STORE};
pub(crate) use lowering::asked_topology;
pub(crate) use problems::{Problem, ProblemKind, Problems, QueryLog};
pub(crate) use pull::{PullRules, check_pull, pull};
pub(crate) use scan::{ScanCounts, TopicScan};
pub use session::{ColumnDescription, ExecutedStatement, Query, Session, SourceDescription, SqlError};
pub(crate) use session::{StartedQuery, describe};
pub(crate) use shared_rows::SharedRows;
pub(crate) use tally::{Kind as TallyKind, Tally};
