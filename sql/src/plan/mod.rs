//! What a query does with rows, step by step: what the analyser makes of a statement, and what a topology is made of.
//!
//! Expressions name columns of the input's value; each step says which schema its rows have. `explain` is how a plan is shown, `needed` what it looks at,
//! `execution` how it must be run, and `lineage` where its columns come from.

mod execution;
mod explain;
mod lineage;
mod needed;

use std::sync::Arc;

pub(crate) use explain::{explain, logger};

use crate::ast::{Expression, JoinKind, JoinWithin, SourceKind, WindowClause};
use crate::catalog::{KeyFormat, Source};
use crate::schema::Schema;

/// A step and what comes out of it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Node {
    pub(crate) step: Step,
    pub(crate) schema: Schema,
    /// Whether rows are events, or the latest of their keys.
    pub(crate) kind: SourceKind,
    /// How keys would be written between steps, and whether they have windows.
    pub(crate) key_format: KeyFormat,
}

impl Node {
    /// Returns the steps whose rows it takes.
    pub(crate) fn inputs(&self) -> Vec<&Self> {
        match &self.step {
            Step::Source(_) => Vec::new(),
            Step::Filter { input, .. }
            | Step::Select { input, .. }
            | Step::SelectKey { input, .. }
            | Step::FlatMap { input, .. }
            | Step::Aggregate(Aggregation { input, .. }) => vec![&**input],
            Step::Join(Join { left, right, .. }) => vec![&**left, &**right],
        }
    }

    /// Returns the streams and tables that are read.
    pub(crate) fn sources(&self) -> Vec<&Arc<Source>> {
        match &self.step {
            Step::Source(source) => vec![source],
            _ => self.inputs().into_iter().flat_map(Self::sources).collect(),
        }
    }

    /// Returns the topics that are read.
    pub(crate) fn topics(&self) -> Vec<&str> {
        self.sources().into_iter().map(|source| &*source.topic.name).collect()
    }

    /// Returns the step up to here that makes groups, if there is one.
    pub(crate) fn aggregation(&self) -> Option<&Aggregation> {
        match &self.step {
            Step::Aggregate(step) => Some(step),
            _ => self.inputs().into_iter().find_map(Self::aggregation),
        }
    }

    /// Returns the clause that a filter is made of.
    pub(crate) fn clause(&self) -> &'static str {
        if self.aggregation().is_some() { "HAVING" } else { "WHERE" }
    }
}

/// What is done with the rows of the steps before.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Step {
    /// Reads a stream or table.
    Source(Arc<Source>),
    /// Keeps the rows for which the condition holds.
    Filter {
        input: Box<Node>,
        condition: Expression,
    },
    /// Makes the values of the schema, in order. Keys stay as they are.
    Select {
        input: Box<Node>,
        values: Vec<Expression>,
    },
    /// Gives rows other keys; those of `appended` become columns of the value, too. Without keys, rows have none.
    SelectKey {
        input: Box<Node>,
        keys: Vec<Expression>,
        appended: Vec<usize>,
    },
    /// Makes a row for each element that table functions return, the longest of them.
    FlatMap {
        input: Box<Node>,
        functions: Vec<Expression>,
    },
    Aggregate(Aggregation),
    Join(Join),
}

/// Makes one row of all that have the same key, and are in the same window.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Aggregation {
    pub(crate) input: Box<Node>,
    /// The key of the groups.
    pub(crate) group_by: Vec<Expression>,
    /// Whether rows have this key already.
    pub(crate) is_keyed: bool,
    /// Columns of the value that go along, from the last row. Then come the results of the functions.
    pub(crate) columns: Vec<Arc<str>>,
    /// Calls of aggregate functions.
    pub(crate) functions: Vec<Expression>,
    pub(crate) window: Option<WindowClause>,
    /// Whether only the last result of each window is seen.
    pub(crate) is_final: bool,
}

/// Makes one row of two.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Join {
    pub(crate) left: Box<Node>,
    pub(crate) right: Box<Node>,
    pub(crate) kind: JoinKind,
    pub(crate) method: JoinMethod,
    /// Whether the key is a column of the value that neither side has.
    pub(crate) appends_key: bool,
}

/// What rows of two steps have in common.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum JoinMethod {
    /// Two streams: the key, within some time.
    Streams(JoinWithin),
    /// A stream and a table: the key.
    StreamTable,
    /// Two tables: the key.
    Tables,
    /// Two tables: rows of the left one name a key of the right one.
    ForeignKey(Expression),
}

#[cfg(test)]
mod tests;
