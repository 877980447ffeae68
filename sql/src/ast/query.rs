//! Syntax tree of `SELECT` queries: projections, joins, windows and `EMIT`.

use std::sync::Arc;
use std::time::Duration;

use super::expression::{Expression, Span};

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Query {
    pub(crate) select: Vec<SelectItem>,
    pub(crate) from: AliasedSource,
    pub(crate) joins: Vec<JoinedSource>,
    pub(crate) window: Option<WindowClause>,
    /// Position of `WINDOW`, or where it would be if absent.
    pub(crate) window_span: Span,
    pub(crate) filter: Option<Expression>,
    pub(crate) group_by: Vec<Expression>,
    pub(crate) partition_by: Vec<Expression>,
    pub(crate) having: Option<Expression>,
    /// `None` without an `EMIT` clause: a pull or batch query, unless it writes to a stream or table.
    pub(crate) emit: Option<Emit>,
    /// Position of `EMIT`, or where it would be if absent.
    pub(crate) emit_span: Span,
    pub(crate) limit: Option<u32>,
}

impl Query {
    /// Returns the streams and tables in `FROM` and `JOIN`.
    pub(crate) fn sources(&self) -> impl Iterator<Item = &AliasedSource> {
        std::iter::once(&self.from).chain(self.joins.iter().map(|joined| &joined.source))
    }

    /// Returns the span of the first select item.
    pub(crate) fn selection_span(&self) -> Span {
        self.select.first().map(SelectItem::span).unwrap_or_default()
    }
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum SelectItem {
    /// `*` or `source.*`
    All {
        source: Option<Arc<str>>,
        span: Span,
    },
    /// `struct->*`
    AllFields(Expression),
    Expression {
        expression: Expression,
        alias: Option<Arc<str>>,
    },
}

impl SelectItem {
    /// Returns the item's span.
    pub(crate) fn span(&self) -> Span {
        match self {
            Self::All { span, .. } => *span,
            Self::AllFields(expression) | Self::Expression { expression, .. } => expression.span,
        }
    }
}

/// A stream or table; without `AS`, its alias is its name.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct AliasedSource {
    pub(crate) name: Arc<str>,
    pub(crate) alias: Arc<str>,
    pub(crate) span: Span,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct JoinedSource {
    pub(crate) kind: JoinKind,
    pub(crate) source: AliasedSource,
    pub(crate) within: Option<JoinWithin>,
    pub(crate) on: Expression,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum JoinKind {
    Inner,
    Left,
    Right,
    Full,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct JoinWithin {
    pub(crate) before: Duration,
    pub(crate) after: Duration,
    pub(crate) grace: Option<Duration>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WindowClause {
    pub(crate) kind: WindowKind,
    pub(crate) retention: Option<Duration>,
    pub(crate) grace: Option<Duration>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WindowKind {
    Tumbling { size: Duration },
    Hopping { size: Duration, advance: Duration },
    Session { gap: Duration },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Emit {
    Changes,
    Final,
}
