//! The values and settings that a client gives a batch query beside its text.

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

/// `$1` and the other placeholders of a prepared statement.
#[derive(Debug, Clone, PartialEq)]
pub struct Parameter {
    /// `None` until the query has decided it.
    pub kind: Option<SqlType>,
    pub value: Value,
}

/// The column to which a result column of `INSERT` or `UPDATE` is assigned.
#[derive(Debug, Clone, PartialEq)]
pub struct AssignedColumn {
    pub name: std::sync::Arc<str>,
    pub kind: SqlType,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Bindings {
    pub parameters: Vec<Parameter>,
    /// The first result columns are converted to these types, without their lengths and precisions.
    pub assigned: Vec<AssignedColumn>,
    /// Whether `search_path` lacks the schema `public`, so that a table must be named with it.
    pub needs_schemas: bool,
    /// Whether only the types are wanted, so that no function is called and no source is read.
    pub is_description: bool,
}
