//! The stream plan of a view. It is stored as JSON in the command topic, so that a new planner cannot change the meaning of
//! existing state. Within a version, fields and variants are only added.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_standard::{INTERVAL_LENGTH, QuerySettings};

use super::earlier_plans;
use super::scalar::{Function, Literal, Scalar};

/// The position of a node in its plan. It names the node's store or repartition topic.
pub(crate) type NodeId = usize;

/// A directed acyclic graph of operators.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ViewPlan {
    pub version: u32,
    /// A refresh plans the query with the same settings.
    #[serde(flatten)]
    pub settings: QuerySettings,
    #[serde(default, skip_serializing_if = "Execution::is_partitioned")]
    pub execution: Execution,
    /// The partition count of every repartition topic, and by default that of the view's topic.
    pub partitions: i32,
    /// Inputs come before their readers. The last node computes the result.
    pub nodes: Vec<Node>,
    pub fields: Vec<Field>,
    /// Columns that identify a row of the result, if there are any. The last node is partitioned by them.
    pub key: Option<Vec<usize>>,
    /// The text that was inlined for each plain view. The plan is outdated if one of them changes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub plain_views: BTreeMap<Arc<str>, Arc<str>>,
}

/// How the operators of a view are spread over tasks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Execution {
    /// Each partition has a task, and repartition topics connect the tasks. Plans before version 8 have only this.
    #[default]
    Partitioned,
    /// One task reads all partitions, and commits at the cuts of its input.
    Epochs,
}

impl Execution {
    pub fn is_partitioned(&self) -> bool {
        *self == Self::Partitioned
    }

    /// Returns the value of the property `EXECUTION`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Partitioned => "PARTITIONED",
            Self::Epochs => "EPOCHS",
        }
    }
}

impl ViewPlan {
    /// Version 4 has the fields of version 3, and the corrected results that `earlier_plans` lists. Its `Latest` also
    /// stores tombstones.
    pub const KSQLDB_VERSION: u32 = 4;
    /// Version 5 adds the `postgres` dialect (`settings`, exact types and `Function::Postgres`), and the function that
    /// compares the intervals of the other dialect. Version 6 adds temporal joins and `plain_views`, and version 7 the
    /// type `varchar`.
    pub const PARTITIONED_VERSION: u32 = 7;
    /// Version 8 adds the execution in epochs, and `TimeFilter`.
    pub const EPOCH_VERSION: u32 = 8;
    /// Version 9 keeps all state in one changelog, and has the `row_keys` of joins.
    pub const VERSION: u32 = 9;

    /// Returns the version of a new plan: the first of 4, 7, 8 and 9 that has its features, so that older servers can run it.
    pub(crate) fn required_version(&self) -> u32 {
        let interval_length = Function::Named(INTERVAL_LENGTH.to_owned());
        let mut expressions = self.nodes.iter().flat_map(|node| node.operator.expressions());
        let has_later_features = !self.settings.dialect.is_ksqldb()
            || self.has_temporal_join()
            || !self.plain_views.is_empty()
            || expressions.any(|scalar| scalar.calls(&interval_length) || scalar.calls_postgres());
        match self.execution {
            Execution::Epochs => Self::VERSION,
            Execution::Partitioned
                if self.nodes.iter().any(|node| matches!(node.operator, Operator::TimeFilter(_))) =>
            {
                Self::EPOCH_VERSION
            }
            Execution::Partitioned if has_later_features => Self::PARTITIONED_VERSION,
            Execution::Partitioned => Self::KSQLDB_VERSION,
        }
    }

    /// Returns whether all state is in one store, in which `Latest` has the only copy of the rows of a captured table.
    pub(crate) fn has_one_changelog(&self) -> bool {
        !self.execution.is_partitioned() && self.version > Self::EPOCH_VERSION
    }

    /// Returns whether the result depends on when its input was read, so that it cannot be computed again.
    pub fn has_temporal_join(&self) -> bool {
        self.nodes.iter().any(|node| matches!(node.operator, Operator::TemporalJoin(_)))
    }

    /// Returns whether a `Latest` node stores tombstones because of the exchange before it. The release of an earlier plan
    /// would read a stored tombstone as a row.
    pub(super) fn keeps_tombstones(&self, latest: &Node) -> bool {
        let has_exchange = matches!(self.nodes[latest.inputs[0]].operator, Operator::Exchange { .. });
        has_exchange && self.version > earlier_plans::LAST_VERSION
    }

    /// Returns whether the rows of the result are only in its topic. Without a key and without retractions, a store would serve
    /// neither lookups nor updates. Plans of version 1 always have one.
    pub(crate) fn only_appends(&self) -> bool {
        self.version > 1 && self.key.is_none() && self.nodes.last().is_some_and(|root| root.is_append_only)
    }

    /// Returns the same plan, with its rows in a store. The topic of a replaced view has updates and deletes, so it
    /// cannot serve as the list of rows.
    pub fn with_stored_rows(&self) -> Self {
        let mut plan = self.clone();
        if let Some(root) = plan.nodes.last_mut().filter(|_| self.only_appends()) {
            root.is_append_only = false;
        }
        plan
    }

    /// Returns the columns of all inputs of a node.
    pub(crate) fn input_fields(&self, id: NodeId) -> Vec<Field> {
        self.nodes[id].inputs.iter().flat_map(|input| self.nodes[*input].fields.clone()).collect()
    }

    /// Returns the scans.
    pub fn scans(&self) -> impl Iterator<Item = (&Arc<str>, &Scan)> {
        self.nodes.iter().filter_map(|node| match &node.operator {
            Operator::Scan(scan) => Some((&scan.source, scan)),
            _ => None,
        })
    }
}

/// An operator, its inputs and its output columns.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Node {
    pub operator: Operator,
    pub inputs: Vec<NodeId>,
    pub fields: Vec<Field>,
    /// Whether the output has no retractions.
    pub(crate) is_append_only: bool,
}

/// A column. Operators refer to it by position.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Field {
    pub name: Arc<str>,
    pub kind: SqlType,
}

/// The kinds of operator.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Operator {
    Scan(Scan),
    /// Drops late rows, and starts the watermark of a source partition.
    Watermark {
        time: usize,
        delay_ms: i64,
        idle_timeout_ms: i64,
    },
    /// Retracts each row when the wall clock passes its time plus the TTL.
    Expire {
        time: usize,
        ttl_ms: i64,
    },
    TimeFilter(TimeFilter),
    /// Turns the upserts of a table scan into changes. The key is the first columns.
    Latest {
        key_count: usize,
    },
    /// Emits constant rows once. Its input only gives it a task.
    Values {
        rows: Vec<Vec<Scalar>>,
    },
    Filter {
        condition: Scalar,
    },
    Project {
        values: Vec<Scalar>,
    },
    /// Replaces arrays by their elements, pairwise.
    Unnest {
        columns: Vec<usize>,
        keeps_null: bool,
        keeps_empty: bool,
    },
    Union,
    /// A repartition topic. Without `keys`, a row keeps its partition number. `senders` is the number of upstream tasks if
    /// watermarks must cross.
    Exchange {
        keys: Option<Vec<usize>>,
        senders: Option<i32>,
    },
    /// Emits the keys, then the results of the calls.
    Aggregate {
        keys: Vec<usize>,
        calls: Vec<AggregateCall>,
        deadline: Option<Deadline>,
    },
    /// An aggregation that emits each group once, at the earliest of its deadlines.
    FinalAggregate {
        keys: Vec<usize>,
        calls: Vec<AggregateCall>,
        deadlines: Vec<Deadline>,
    },
    Join(Join),
    /// Passes on the upserts of a table scan. Its watermark is a wall-clock time up to which the scan has read its partition.
    ReadProgress,
    /// Joins each row of a stream once, with the current rows of a table that has a `ReadProgress`. Inner or left.
    TemporalJoin(Join),
    /// Emits the rows up to a rank, followed by that rank.
    TopN {
        ordering: Ordering,
        ranking: Ranking,
        limit: u64,
    },
    /// A Top-N by `ROW_NUMBER` over an append-only input. The few rows of a partition are one entry of the state.
    SmallTopN {
        ordering: Ordering,
        limit: u64,
    },
    Sessions(Sessions),
    /// Emits each row, followed by the results of the calls.
    Over {
        ordering: Ordering,
        calls: Vec<WindowCall>,
        reach: Reach,
    },
    /// Holds rows back until they cannot change.
    Finalize {
        deadline: Deadline,
    },
}

impl Operator {
    /// Returns the conditions and computed values of the operator. The arguments of aggregate and window calls are not among
    /// them.
    pub(crate) fn expressions(&self) -> Vec<&Scalar> {
        match self {
            Self::Values { rows } => rows.iter().flatten().collect(),
            Self::Filter { condition } => vec![condition],
            Self::Project { values } => values.iter().collect(),
            Self::Join(join) | Self::TemporalJoin(join) => join.condition.iter().collect(),
            _ => Vec::new(),
        }
    }
}

/// Keeps the rows whose value is on one side of a bound that depends on the current time.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct TimeFilter {
    pub value: usize,
    /// If not, it keeps the smaller values.
    pub(crate) keeps_greater: bool,
    pub(crate) keeps_equal: bool,
    /// An expression over `clock_fields`, with the type of the value.
    pub bound: Scalar,
    /// A row that is true in this column always passes.
    pub exemption: Option<usize>,
}

impl TimeFilter {
    pub(crate) fn clock_fields() -> [Field; 1] {
        [Field { name: "now()".into(), kind: SqlType::TIMESTAMPTZ }]
    }
}

/// Reads columns of a stream or table. For a table they start with its key, and are followed by `UPSERT_COLUMNS`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Scan {
    pub source: Arc<str>,
    pub columns: Vec<Field>,
}

/// Whether the record has a value (NULL for a `TRUNCATE`), and its partition, sequence number and time. The sequence number keeps the equal
/// upserts of a batch apart; stored plans call it `offset`.
pub(crate) const UPSERT_COLUMNS: [(&str, SqlType); 4] = [
    ("is_present", SqlType::Boolean),
    ("partition", SqlType::Integer),
    ("offset", SqlType::Bigint),
    ("time", SqlType::Bigint),
];

/// A row is no longer needed once its time in `column` is below the watermark plus `offset_ms`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deadline {
    pub column: usize,
    pub(crate) offset_ms: i64,
}

/// A call of an aggregate function.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AggregateCall {
    pub function: AggregateFunction,
    /// Columns, possibly cast, and literals.
    pub arguments: Vec<Scalar>,
    pub filter: Option<usize>,
    pub(crate) is_distinct: bool,
    pub order: Vec<SortKey>,
    pub result: Field,
}

/// The aggregates that have an incremental implementation, and the others.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AggregateFunction {
    Count,
    Sum,
    Avg,
    Min,
    Max,
    /// The value of the only row, for a scalar subquery.
    Single,
    /// Computed again from the group's stored arguments after each change.
    Other(String),
}

/// An aggregation of an append-only input by session windows. It emits the keys, the bounds of the session, then the results.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Sessions {
    pub keys: Vec<usize>,
    pub time: usize,
    pub(crate) gap_ms: i64,
    /// None of them stores its arguments.
    pub(crate) calls: Vec<AggregateCall>,
    /// On the end of the session in the output.
    pub deadline: Option<Deadline>,
}

/// A join of two inputs that are partitioned by their keys.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Join {
    pub kind: JoinKind,
    pub keys: Vec<JoinKey>,
    /// The non-equi condition, over the left columns followed by the right columns.
    pub condition: Option<Scalar>,
    /// When the stored rows of the left and of the right input expire; `None` keeps them.
    pub(crate) deadlines: [Option<Deadline>; 2],
    /// For each input, the columns that identify one of the rows with a join key, if any are known.
    #[serde(default, skip_serializing_if = "are_unknown")]
    pub(crate) row_keys: [Option<Vec<usize>>; 2],
}

fn are_unknown(row_keys: &[Option<Vec<usize>>; 2]) -> bool {
    row_keys.iter().all(Option::is_none)
}

/// A pair of columns that must be equal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinKey {
    /// The column of the left input, and that of the right input.
    pub columns: [usize; 2],
    /// Whether NULL equals NULL, as in `IS NOT DISTINCT FROM`.
    pub(crate) matches_null: bool,
}

/// The last three kinds emit only the left columns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum JoinKind {
    Inner,
    Left,
    Right,
    Full,
    Semi,
    Anti,
    /// Adds a column that tells whether the row has a match.
    Mark,
}

impl JoinKind {
    pub(crate) fn emits_pairs(self) -> bool {
        matches!(self, Self::Inner | Self::Left | Self::Right | Self::Full)
    }

    /// Returns whether the output depends on the degree of the rows of `side`: their number of matches.
    pub(crate) fn needs_degree(self, side: Side) -> bool {
        match self {
            Self::Inner => false,
            Self::Full => true,
            Self::Right => side == Side::Right,
            Self::Left | Self::Semi | Self::Anti | Self::Mark => side == Side::Left,
        }
    }

    /// Returns whether the columns of `side` are null in the output for an unmatched row of the other side.
    pub(crate) fn pads_with_nulls(self, side: Side) -> bool {
        self.emits_pairs() && self.needs_degree(side.other())
    }
}

/// An input of a join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    Left,
    Right,
}

impl Side {
    pub(crate) fn other(self) -> Self {
        match self {
            Self::Left => Self::Right,
            Self::Right => Self::Left,
        }
    }

    /// Returns the position of the side in [`Node::inputs`], and in arrays that have an element per side.
    pub(crate) fn index(self) -> usize {
        match self {
            Self::Left => 0,
            Self::Right => 1,
        }
    }
}

/// `PARTITION BY` and `ORDER BY`. Rows that tie are ordered by their other columns.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Ordering {
    pub partition: Vec<usize>,
    pub order: Vec<SortKey>,
    pub deadline: Option<Deadline>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SortKey {
    pub column: usize,
    pub(crate) is_descending: bool,
    pub(crate) nulls_first: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ranking {
    RowNumber,
    Rank,
    DenseRank,
}

/// The neighbours of a row that its window functions depend on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reach {
    Rows(usize),
    /// Up to a gap in the first sort key.
    Session {
        gap_ms: i64,
    },
    Partition,
}

/// A call of a window function.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct WindowCall {
    pub function: String,
    pub(crate) is_aggregate: bool,
    /// Columns, possibly cast, and literals.
    pub arguments: Vec<Scalar>,
    /// The sort keys, with the types that the frame expects.
    pub order: Vec<Scalar>,
    pub filter: Option<usize>,
    pub(crate) is_distinct: bool,
    pub(crate) ignores_nulls: bool,
    pub(crate) units: FrameUnits,
    pub bounds: [FrameBound; 2],
    pub result: Field,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FrameUnits {
    Rows,
    Range,
    Groups,
}

/// A null distance is unbounded.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FrameBound {
    Preceding(Literal),
    CurrentRow,
    Following(Literal),
}
