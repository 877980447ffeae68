//! `CUBE_EXPLODE`: emits one row per subset of an array's elements.

use tidemill_sql_core::value::Value;

use super::{ARRAY, ARRAYS};
use crate::functions::check_size;
use crate::functions::overload::failure;
use crate::functions::signature::{Function, Outcome, Overload, Parameter};

pub(super) const CUBE_EXPLODE: Function = Function {
    name: "CUBE_EXPLODE",
    description: "Emits one row for each subset of an array's elements: a copy of the array with the other \
                  elements set to NULL.",
    overloads: &[Overload::plain(&[Parameter { name: "columns", kind: ARRAY }], ARRAYS, cube)],
};

const MAX_COLUMNS: usize = 20;

fn cube(arguments: &[Value]) -> Outcome {
    let columns = arguments[0].elements();
    if columns.len() > MAX_COLUMNS {
        return failure(format!("cube_explode: too many columns ({}); max is {MAX_COLUMNS}", columns.len()));
    }
    if arguments[0].is_null() {
        return Ok(Value::array(Vec::new()));
    }
    let doublings = columns.iter().filter(|column| !column.is_null()).count();
    check_size(1 << doublings, size_of_val(columns))?;
    // Each element that is not null doubles the rows: first without it, then with it.
    let mut rows = vec![Vec::new()];
    for column in columns {
        let choices = if column.is_null() { &[Value::Null][..] } else { &[Value::Null, column.clone()] };
        let with = |row: &Vec<Value>, choice: &Value| row.iter().chain([choice]).cloned().collect();
        rows = rows.iter().flat_map(|row| choices.iter().map(move |choice| with(row, choice))).collect();
    }
    Ok(Value::array(rows.into_iter().map(Value::array).collect()))
}
