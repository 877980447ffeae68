//! The SQL syntax tree, as parsed and before names are resolved against the catalog. Unquoted identifiers are
//! already in upper case.
//!
//! `statement`, `query` and `expression` define the nodes, `text` and `query_text` print them as SQL,
//! `rewrite` traverses expressions, and `names` handles reserved words and quoting.

mod expression;
mod names;
mod query;
mod query_text;
mod rewrite;
mod statement;
mod text;

pub use expression::{
    ArithmeticOperator, ComparisonOperator, Expression, ExpressionKind, IntervalUnit, LogicalOperator, Span,
    WhenClause,
};
pub(crate) use names::is_reserved;
pub use names::name_suggestion;
pub(crate) use query::{AliasedSource, JoinWithin, JoinedSource, WindowClause, WindowKind};
pub use query::{Emit, JoinKind, Query, SelectItem};
pub use statement::{
    AssertSchema, AssertTopic, ColumnConstraint, ColumnDefinition, CreateIndex, CreateSource, CreateSourceAs,
    CreateView, InsertValues, Pause, PrintTopic, Properties, Shown, SourceKind, Statement, TableOrigin,
    TableRules,
};
