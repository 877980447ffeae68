//! Columns and schemas of streams and tables.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::sql_type::{SqlType, quoted};

/// The only key column of a materialized view: a struct of the columns that identify a row. A pull query's `*` omits it.
pub const VIEW_KEY: &str = "_VIEW_KEY";
/// The generated key column of a captured table without a primary key.
pub const ROW_KEY: &str = "_ROW_ID";

/// The part of a record that stores a column.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Namespace {
    Key,
    Value,
    /// All headers, or the last header with this key.
    Headers(Option<String>),
}

/// A column.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Column {
    pub name: Arc<str>,
    pub kind: SqlType,
    pub namespace: Namespace,
}

impl Column {
    /// Creates a key column.
    pub fn key(name: impl Into<Arc<str>>, kind: SqlType) -> Self {
        Self { name: name.into(), kind, namespace: Namespace::Key }
    }

    /// Creates a value column.
    pub fn value(name: impl Into<Arc<str>>, kind: SqlType) -> Self {
        Self { name: name.into(), kind, namespace: Namespace::Value }
    }
}

/// The columns of a stream or table, key columns first. Displayed as in ksqlDB: `` `ID` STRING KEY, `V`
/// INTEGER ``.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Schema {
    pub columns: Vec<Column>,
}

impl Schema {
    /// Creates a schema, moving the key columns to the front.
    pub fn new(mut columns: Vec<Column>) -> Self {
        columns.sort_by_key(|column| column.namespace != Namespace::Key);
        Self { columns }
    }

    /// Returns the key columns, without visiting the others.
    pub fn key(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().take_while(|column| column.namespace == Namespace::Key)
    }

    /// Returns the fields of the key if this is the schema of a materialized view.
    pub fn view_key(&self) -> Option<&[super::StructField]> {
        match self.key().next() {
            Some(Column { name, kind: SqlType::Struct(fields), .. })
                if **name == *VIEW_KEY && self.key().count() == 1 =>
            {
                Some(fields)
            }
            _ => None,
        }
    }

    /// Returns the columns of a record key. Those of a view's key are not nested, so that sink connectors can use them.
    pub fn record_key(&self) -> Vec<Column> {
        match self.view_key() {
            Some(fields) => {
                fields.iter().map(|field| Column::key(Arc::clone(&field.name), field.kind.clone())).collect()
            }
            None => self.key().cloned().collect(),
        }
    }

    /// Returns the value and header columns.
    pub fn value(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| column.namespace != Namespace::Key)
    }

    /// Returns the columns of [`value`](Self::value) with the headers last, which is the order that queries
    /// see.
    pub(crate) fn value_then_headers(&self) -> impl Iterator<Item = &Column> {
        let is_value = |column: &&Column| column.namespace == Namespace::Value;
        self.value().filter(is_value).chain(self.value().filter(move |column| !is_value(column)))
    }

    /// Finds a column.
    pub fn find(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| &*column.name == name)
    }
}

impl fmt::Display for Schema {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let column = |Column { name, kind, namespace }: &Column| {
            let place = match namespace {
                Namespace::Key => " KEY".to_owned(),
                Namespace::Value => String::new(),
                Namespace::Headers(None) => " HEADERS".to_owned(),
                Namespace::Headers(Some(header)) => format!(" HEADER('{header}')"),
            };
            format!("{} {kind}{place}", quoted(name))
        };
        formatter.write_str(&self.columns.iter().map(column).collect::<Vec<_>>().join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::super::sql_type::StructField;
    use super::*;

    #[test]
    fn schema_is_displayed_as_in_ksqldb() {
        let point = SqlType::Struct(vec![StructField { name: "x".into(), kind: SqlType::Double }]);
        let schema = Schema::new(vec![
            Column::value("V", SqlType::Map(Box::new(SqlType::String), Box::new(point))),
            Column::key("ID", SqlType::Decimal { precision: 4, scale: 2 }),
        ]);
        assert_eq!(schema.to_string(), "`ID` DECIMAL(4, 2) KEY, `V` MAP<STRING, STRUCT<`x` DOUBLE>>");
    }
}
