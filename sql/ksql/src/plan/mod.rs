//! The logical plan of a query: the tree of steps that the analyzer builds and the engine lowers to a
//! topology.
//!
//! Expressions refer to the value columns of a step's input, and each node has its output schema. `explain`
//! formats a plan, `needed` finds the columns that it reads, `execution` derives its runtime constraints, and
//! `lineage` traces output columns to their sources. `view_step` is the interface of a materialized view.

mod execution;
mod explain;
mod lineage;
mod needed;
mod view_step;

use std::sync::Arc;

pub use explain::{explain, logger};
pub use view_step::ViewStep;

use tidemill_sql_core::schema::Schema;

use crate::ast::{Expression, JoinKind, JoinWithin, SourceKind, WindowClause};
use crate::catalog::{KeyFormat, Source};

/// A plan step and the description of its output.
#[derive(Debug, Clone, PartialEq)]
pub struct Node {
    pub step: Step,
    pub schema: Schema,
    /// Whether the output is a stream or a table.
    pub kind: SourceKind,
    /// The key format for internal topics and stores, including the window.
    pub key_format: KeyFormat,
}

impl Node {
    /// Returns the direct inputs of this step.
    pub fn inputs(&self) -> Vec<&Self> {
        match &self.step {
            Step::Source(_) | Step::View(_) => Vec::new(),
            Step::Filter { input, .. }
            | Step::Select { input, .. }
            | Step::SelectKey { input, .. }
            | Step::FlatMap { input, .. }
            | Step::Aggregate(Aggregation { input, .. }) => vec![&**input],
            Step::Join(Join { left, right, .. }) => vec![&**left, &**right],
        }
    }

    /// Returns the source streams and tables.
    pub fn sources(&self) -> Vec<&Arc<Source>> {
        match &self.step {
            Step::Source(source) => vec![source],
            Step::View(view) => view.sources(),
            _ => self.inputs().into_iter().flat_map(Self::sources).collect(),
        }
    }

    /// Returns the source topics.
    pub fn topics(&self) -> Vec<&str> {
        self.sources().into_iter().map(|source| &*source.topic.name).collect()
    }

    /// Returns the aggregation at or below this step, if any.
    pub fn aggregation(&self) -> Option<&Aggregation> {
        match &self.step {
            Step::Aggregate(step) => Some(step),
            _ => self.inputs().into_iter().find_map(Self::aggregation),
        }
    }

    /// Returns the clause that a filter step comes from: `WHERE` or `HAVING`.
    pub fn clause(&self) -> &'static str {
        if self.aggregation().is_some() { "HAVING" } else { "WHERE" }
    }
}

/// An operator of a plan.
#[derive(Debug, Clone, PartialEq)]
pub enum Step {
    /// Reads a stream or table.
    Source(Arc<Source>),
    /// Keeps the rows for which the condition holds.
    Filter {
        input: Box<Node>,
        condition: Expression,
    },
    /// Computes the value columns of the schema, in order. Keys are unchanged.
    Select {
        input: Box<Node>,
        values: Vec<Expression>,
    },
    /// Rekeys rows. The keys at the indexes in `appended` are also added to the value. Empty `keys` remove
    /// the key.
    SelectKey {
        input: Box<Node>,
        keys: Vec<Expression>,
        appended: Vec<usize>,
    },
    /// Emits one row per element of the longest table function result.
    FlatMap {
        input: Box<Node>,
        functions: Vec<Expression>,
    },
    Aggregate(Aggregation),
    Join(Join),
    /// The whole plan of a materialized view.
    View(Arc<dyn ViewStep>),
}

/// Aggregates the rows with the same key and window.
#[derive(Debug, Clone, PartialEq)]
pub struct Aggregation {
    pub input: Box<Node>,
    /// The grouping expressions.
    pub group_by: Vec<Expression>,
    /// Whether the input already has this key, and so needs no repartitioning.
    pub is_keyed: bool,
    /// The non-aggregate columns, taken from the last row of a group. The function results follow them in the
    /// output.
    pub columns: Vec<Arc<str>>,
    /// Calls of aggregate functions.
    pub functions: Vec<Expression>,
    pub window: Option<WindowClause>,
    /// `EMIT FINAL`: whether only the final result of each window is emitted.
    pub is_final: bool,
}

/// Joins two inputs.
#[derive(Debug, Clone, PartialEq)]
pub struct Join {
    pub left: Box<Node>,
    pub right: Box<Node>,
    pub kind: JoinKind,
    pub method: JoinMethod,
    /// Whether the key is not a column of either side, and is appended to the value.
    pub(crate) appends_key: bool,
}

/// How a join matches rows.
#[derive(Debug, Clone, PartialEq)]
pub enum JoinMethod {
    /// A windowed stream-stream join on the key.
    Streams(JoinWithin),
    /// A stream-table join on the key.
    StreamTable,
    /// A table-table join on the primary key.
    Tables,
    /// A table-table join in which this expression over the left row is a key of the right table.
    ForeignKey(Expression),
}
