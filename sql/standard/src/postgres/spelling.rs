//! Relates the names of columns in a query to their names in the catalog.
//!
//! ```text
//! in Postgres    in the catalog    in the binder
//! total          TOTAL             TOTAL
//! Total          Total             Total
//! TOTAL          TOTAL             "TOTAL"
//! ```
//!
//! The catalog cannot tell the first and the last apart. The binder keeps the quotes, so that a result column and a key in
//! JSON have the case that the query wrote.

use datafusion::sql::sqlparser::ast::Ident;
use tidemill_sql_core::formats::debezium::{field_name, is_upper_case, unquoted_name};

/// Returns the name that an identifier gives a column.
pub(crate) fn spelled(name: &Ident) -> String {
    if name.quote_style == Some('"') && is_upper_case(&name.value) {
        format!("\"{}\"", name.value)
    } else {
        name.value.clone()
    }
}

pub(crate) fn catalog_name(name: &str) -> &str {
    unquoted_name(name).unwrap_or(name)
}

/// Returns whether a name in a query means a column. Beside the same name, it means one that Postgres spells alike, such
/// as `` `total` ``, and one that ksqlDB's grammar has folded, which also changes letters outside ASCII. A column that has
/// kept its quotes has only that name.
pub(crate) fn means(written: &str, column: &str) -> bool {
    if unquoted_name(column).is_some() {
        return written == column;
    }
    let written = catalog_name(written);
    field_name(written) == field_name(column) || (is_upper_case(written) && written.to_uppercase() == column)
}
