//! A view without a stored result. A query that reads it computes it.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidemill_sql_core::Dialect;
use tidemill_sql_core::schema::{StructField, quoted};

use crate::parser::token_texts;

/// The result of `CREATE VIEW`. It is stored with its command, so that a replay need not plan it again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlainView {
    pub name: Arc<str>,
    pub dialect: Dialect,
    /// The zone of its literals, unless that is UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// The statement that created it.
    pub statement: Arc<str>,
    /// The entry of a `WITH` clause that computes it, with the columns that it had when it was created.
    pub common_table: Arc<str>,
    pub columns: Vec<StructField>,
    /// The streams, tables and views that its own text names.
    pub reads: Vec<Arc<str>>,
}

impl PlainView {
    #[must_use]
    pub fn renamed(&self, name: &Arc<str>) -> Self {
        let with_name = |text: &str, position: usize| match token_texts(text).get(position) {
            Some((start, old)) => {
                [&text[..*start], &quoted(name), &text[start + old.len()..]].concat().into()
            }
            None => text.into(),
        };
        let tokens = token_texts(&self.statement);
        let ends_name = |(_, token): &(usize, &str)| *token == "(" || token.eq_ignore_ascii_case("AS");
        let in_statement = tokens.iter().position(ends_name).map_or(0, |end| end.saturating_sub(1));
        Self {
            name: Arc::clone(name),
            statement: with_name(&self.statement, in_statement),
            common_table: with_name(&self.common_table, 0),
            ..self.clone()
        }
    }
}
