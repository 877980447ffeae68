//! Syntax tree of `SELECT` queries: projections, joins, windows and `EMIT`.

use std::sync::Arc;
use std::time::Duration;

use super::expression::{Expression, Span};

#[derive(Debug, Clone, PartialEq)]
pub struct Query {
    pub select: Vec<SelectItem>,
    pub from: AliasedSource,
    pub joins: Vec<JoinedSource>,
    pub window: Option<WindowClause>,
    /// Position of `WINDOW`, or where it would be if absent.
    pub(crate) window_span: Span,
    pub filter: Option<Expression>,
    pub group_by: Vec<Expression>,
    pub partition_by: Vec<Expression>,
    pub having: Option<Expression>,
    /// `None` without an `EMIT` clause: a pull or batch query, unless it writes to a stream or table.
    pub emit: Option<Emit>,
    /// Position of `EMIT`, or where it would be if absent.
    pub(crate) emit_span: Span,
    pub limit: Option<u32>,
}

impl Query {
    /// Creates a pull query for some columns of all rows.
    pub fn pull(source: &Arc<str>, columns: impl IntoIterator<Item = Arc<str>>) -> Self {
        let item = |name| SelectItem::Expression { expression: Expression::column(name), alias: None };
        Self {
            select: columns.into_iter().map(item).collect(),
            from: AliasedSource {
                name: Arc::clone(source),
                alias: Arc::clone(source),
                span: Span::default(),
            },
            joins: Vec::new(),
            window: None,
            window_span: Span::default(),
            filter: None,
            group_by: Vec::new(),
            partition_by: Vec::new(),
            having: None,
            emit: None,
            emit_span: Span::default(),
            limit: None,
        }
    }

    /// Returns the streams and tables in `FROM` and `JOIN`.
    pub fn sources(&self) -> impl Iterator<Item = &AliasedSource> {
        std::iter::once(&self.from).chain(self.joins.iter().map(|joined| &joined.source))
    }

    /// Returns the span of the first select item.
    pub(crate) fn selection_span(&self) -> Span {
        self.select.first().map(SelectItem::span).unwrap_or_default()
    }
}

#[derive(Debug, Clone, PartialEq)]
pub enum SelectItem {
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
    pub fn span(&self) -> Span {
        match self {
            Self::All { span, .. } => *span,
            Self::AllFields(expression) | Self::Expression { expression, .. } => expression.span,
        }
    }
}

/// A stream or table; without `AS`, its alias is its name.
#[derive(Debug, Clone, PartialEq)]
pub struct AliasedSource {
    pub name: Arc<str>,
    pub alias: Arc<str>,
    pub span: Span,
}

#[derive(Debug, Clone, PartialEq)]
pub struct JoinedSource {
    pub kind: JoinKind,
    pub source: AliasedSource,
    pub within: Option<JoinWithin>,
    pub on: Expression,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinKind {
    Inner,
    Left,
    Right,
    Full,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct JoinWithin {
    pub before: Duration,
    pub after: Duration,
    pub(crate) grace: Option<Duration>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WindowClause {
    pub kind: WindowKind,
    pub retention: Option<Duration>,
    pub(crate) grace: Option<Duration>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WindowKind {
    Tumbling { size: Duration },
    Hopping { size: Duration, advance: Duration },
    Session { gap: Duration },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Emit {
    Changes,
    Final,
}
