//! Supplies the values of the columns that a new row does not have.
//!
//! A default such as `now()` has one value for a whole statement. One such as `random()` has a value for each row, and those
//! are computed in blocks.

use tidemill_sql_core::schema::Column;
use tidemill_sql_core::value::{Row, Value, nulls};
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::parser::token_texts;
use tidemill_sql_standard::{AssignedColumn, default_values};

use super::TableChanges;
use super::statements::assign;
use crate::server::request::{Request, RequestError};

const VOLATILE_FUNCTIONS: [&str; 3] = ["random", "uuid", "gen_random_uuid"];
const BLOCK_ROWS: usize = 1_024;

pub(crate) struct Defaults<'a> {
    changes: &'a TableChanges,
    table: &'a Source,
    request: &'a Request,
    /// Those of a written row.
    columns: Vec<Column>,
    /// A row with the values that all rows share.
    shared: Vec<Value>,
    volatile: Vec<&'a Column>,
    /// The values of the volatile columns for the next rows.
    block: Vec<Row>,
}

fn is_volatile(default: &str) -> bool {
    let is_call = |name: &str, next: &str| {
        next == "(" && VOLATILE_FUNCTIONS.iter().any(|known| known.eq_ignore_ascii_case(name))
    };
    token_texts(default).array_windows().any(|[(_, name), (_, next)]| is_call(name, next))
}

fn targets(columns: &[&Column]) -> Vec<AssignedColumn> {
    columns
        .iter()
        .map(|column| AssignedColumn { name: column.name.clone(), kind: column.kind.clone() })
        .collect()
}

impl<'a> Defaults<'a> {
    /// Computes the shared values, and so checks their expressions.
    pub(crate) fn new(
        changes: &'a TableChanges,
        table: &'a Source,
        columns: &[Column],
        request: &'a Request,
    ) -> Result<Self, RequestError> {
        let with_default =
            table.schema.columns.iter().filter(|column| table.default_of(&column.name).is_some());
        let (volatile, stable): (Vec<&Column>, Vec<&Column>) =
            with_default.partition(|column| table.default_of(&column.name).is_some_and(is_volatile));
        let shared = nulls(columns.len());
        let mut defaults =
            Self { changes, table, request, columns: columns.to_vec(), shared, volatile, block: Vec::new() };
        for values in defaults.computed(&stable, 1)? {
            assign(&mut defaults.shared, columns, &targets(&stable), &values)?;
        }
        Ok(defaults)
    }

    fn computed(&self, columns: &[&Column], count: usize) -> Result<Vec<Row>, RequestError> {
        let mut rows = Vec::new();
        if columns.is_empty() {
            return Ok(rows);
        }
        let batch = &self.changes.batch;
        let settings = batch.commands.session(self.request).query_settings_for_postgres();
        let query = default_values(self.table, columns, count, settings);
        let not_one_value =
            || RequestError::BadRequest("a DEFAULT must have one value for each row".to_owned());
        batch.for_each_row(
            query.map_err(|error| RequestError::BadRequest(error.to_string()))?,
            self.request,
            &mut |row| {
                rows.push(row);
                if rows.len() > count { Err(not_one_value()) } else { Ok(()) }
            },
        )?;
        if rows.len() == count { Ok(rows) } else { Err(not_one_value()) }
    }

    /// Replaces all values of `row` by their defaults, or by NULL.
    pub(crate) fn fill(&mut self, row: &mut Vec<Value>) -> Result<(), RequestError> {
        row.clone_from(&self.shared);
        if self.block.is_empty() {
            self.block = self.computed(&self.volatile, BLOCK_ROWS)?;
        }
        self.block
            .pop()
            .map_or(Ok(()), |values| assign(row, &self.columns, &targets(&self.volatile), &values))
    }
}
