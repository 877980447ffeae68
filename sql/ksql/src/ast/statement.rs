//! Syntax tree of SQL statements.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tidemill_sql_core::Dialect;
use tidemill_sql_core::schema::SqlType;

use super::expression::{Expression, Span};
use super::query::Query;

/// The names and literals of a `WITH (..)` clause, in order. Names are in upper case, except for connector
/// properties. A literal's span starts at its property name.
pub type Properties = Vec<(Arc<str>, Expression)>;

#[derive(Debug, Clone, PartialEq)]
pub enum Statement {
    Query(Query),
    CreateSource(CreateSource),
    CreateSourceAs(CreateSourceAs),
    InsertInto {
        target: Arc<str>,
        target_span: Span,
        properties: Properties,
        query: Query,
    },
    CreateView(CreateView),
    /// `CREATE VIEW`, which has no properties.
    CreatePlainView(CreateView),
    CreateIndex(CreateIndex),
    DropIndex {
        name: Arc<str>,
        if_exists: bool,
    },
    RenamePlainView {
        name: Arc<str>,
        new_name: Arc<str>,
    },
    /// `DROP VIEW`
    DropPlainView {
        name: Arc<str>,
        if_exists: bool,
        cascades: bool,
    },
    /// One row. A statement with several rows is parsed as several of these.
    InsertValues(InsertValues),
    DropSource {
        /// `DROP MATERIALIZED VIEW`
        is_view: bool,
        kind: SourceKind,
        name: Arc<str>,
        span: Span,
        if_exists: bool,
        deletes_topic: bool,
        /// `CASCADE`
        cascades: bool,
    },
    /// `REFRESH MATERIALIZED VIEW`
    RefreshView(Arc<str>),
    /// `ALTER TABLE .. REFRESH`
    RefreshTable(Arc<str>),
    ShowCreate(Arc<str>),
    AlterSource {
        kind: SourceKind,
        name: Arc<str>,
        span: Span,
        /// Name, type and span of each added column.
        columns: Vec<(Arc<str>, SqlType, Span)>,
    },
    Show {
        what: Shown,
        is_extended: bool,
    },
    Describe {
        source: Arc<str>,
        is_extended: bool,
    },
    /// All streams or all tables.
    DescribeAll {
        kind: SourceKind,
        is_extended: bool,
    },
    DescribeFunction(Arc<str>),
    DescribeConnector(Arc<str>),
    Explain(Box<Statement>),
    ExplainQuery(Arc<str>),
    /// The query ID, or `None` for `TERMINATE ALL`.
    Terminate(Option<Arc<str>>),
    Pause(Pause),
    Print(PrintTopic),
    SetProperty {
        name: Arc<str>,
        value: Arc<str>,
    },
    UnsetProperty(Arc<str>),
    AlterSystem {
        name: Arc<str>,
        value: Arc<str>,
    },
    DefineVariable {
        name: Arc<str>,
        value: Arc<str>,
    },
    UndefineVariable(Arc<str>),
    CreateType {
        name: Arc<str>,
        if_not_exists: bool,
        kind: SqlType,
    },
    DropType {
        name: Arc<str>,
        if_exists: bool,
    },
    CreateConnector {
        is_source: bool,
        name: Arc<str>,
        if_not_exists: bool,
        properties: Properties,
    },
    DropConnector {
        name: Arc<str>,
        if_exists: bool,
    },
    AssertTopic(AssertTopic),
    AssertSchema(AssertSchema),
}

impl Statement {
    /// Returns the persistent query that the statement starts.
    pub fn persistent_query(&self) -> Option<&Query> {
        match self {
            Self::CreateSourceAs(CreateSourceAs { query, .. }) | Self::InsertInto { query, .. } => {
                Some(query)
            }
            _ => None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SourceKind {
    Stream,
    Table,
}

#[derive(Debug, Clone, PartialEq)]
pub struct CreateSource {
    pub kind: SourceKind,
    pub name: Arc<str>,
    /// Span of the name.
    pub span: Span,
    pub or_replace: bool,
    pub if_not_exists: bool,
    /// Set by `CREATE SOURCE ..`.
    pub is_read_only: bool,
    pub columns: Vec<ColumnDefinition>,
    pub properties: Properties,
    pub origin: TableOrigin,
    /// Present if the statement has no `WITH` clause, so that SQL owns the table and its topic.
    pub rules: Option<Arc<TableRules>>,
}

/// The constraints of a table that SQL owns, other than its primary key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TableRules {
    /// The columns with `NOT NULL`.
    pub required: BTreeSet<Arc<str>>,
    /// The text of each `DEFAULT`, by column.
    pub defaults: BTreeMap<Arc<str>, Arc<str>>,
}

/// The facts that the server has found about a table of change events. It is stored beside the statement.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TableOrigin {
    /// Whether the columns come from the topic, so that their types may follow it.
    pub is_inferred: bool,
    /// Whether a preset source writes the topic. It keeps each key in its partition, and sends all rows again when
    /// the table gains or loses its key.
    pub is_preset: bool,
    /// The dialect whose types are inferred.
    #[serde(skip_serializing_if = "Dialect::is_ksqldb")]
    pub dialect: Dialect,
}

#[derive(Debug, Clone, PartialEq)]
pub struct ColumnDefinition {
    pub name: Arc<str>,
    pub kind: SqlType,
    pub constraint: Option<ColumnConstraint>,
    pub span: Span,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ColumnConstraint {
    Key,
    PrimaryKey,
    Headers,
    Header(Arc<str>),
}

#[derive(Debug, Clone, PartialEq)]
pub struct CreateSourceAs {
    pub kind: SourceKind,
    pub name: Arc<str>,
    /// Span of the name.
    pub span: Span,
    pub or_replace: bool,
    pub if_not_exists: bool,
    pub properties: Properties,
    pub query: Query,
}

/// `CREATE INDEX`
#[derive(Debug, Clone, PartialEq)]
pub struct CreateIndex {
    pub name: Option<Arc<str>>,
    pub if_not_exists: bool,
    pub view: Arc<str>,
    /// The position of the name of the view.
    pub span: Span,
    pub columns: Vec<Arc<str>>,
}

/// `CREATE MATERIALIZED VIEW` or `CREATE VIEW`
#[derive(Debug, Clone, PartialEq)]
pub struct CreateView {
    pub name: Arc<str>,
    /// The span of the name.
    pub span: Span,
    pub or_replace: bool,
    pub if_not_exists: bool,
    /// New names for the first columns of the query.
    pub columns: Vec<Arc<str>>,
    pub properties: Properties,
    /// The text of the query, in standard SQL.
    pub query: Arc<str>,
    pub query_span: Span,
}

#[derive(Debug, Clone, PartialEq)]
pub struct InsertValues {
    pub target: Arc<str>,
    /// Column names and their spans. Empty means all columns of the schema.
    pub columns: Vec<(Arc<str>, Span)>,
    pub values: Vec<Expression>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pause {
    /// The query ID, or `None` for `ALL`.
    pub query: Option<Arc<str>>,
    /// True for `RESUME`, false for `PAUSE`.
    pub resumes: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrintTopic {
    pub topic: Arc<str>,
    pub from_beginning: bool,
    /// Prints every n-th record.
    pub interval: u32,
    pub limit: Option<u32>,
}

/// The kind of object that `SHOW` or `LIST` lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shown {
    Streams,
    Tables,
    Views,
    PlainViews,
    Topics,
    /// Includes internal topics.
    AllTopics,
    Queries,
    Functions,
    Properties,
    Types,
    Variables,
    Connectors,
    SourceConnectors,
    SinkConnectors,
    ConnectorPlugins,
}

#[derive(Debug, Clone, PartialEq)]
pub struct AssertTopic {
    pub topic: Arc<str>,
    pub exists: bool,
    pub properties: Properties,
    pub timeout: Option<Duration>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AssertSchema {
    pub subject: Option<Arc<str>>,
    pub id: Option<i32>,
    pub exists: bool,
    pub timeout: Option<Duration>,
}
