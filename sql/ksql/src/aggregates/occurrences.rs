//! `HISTOGRAM` and `ATTR`. Their state is an array of the distinct values and their counts.

use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_core::value::Value;

use super::signature::{ANY, Aggregate, AggregateFunction, STRING, Undo, UpdateResult, each};
use crate::functions::Outcome;

pub(super) const HISTOGRAM: AggregateFunction = AggregateFunction {
    name: "HISTOGRAM",
    description: "Returns a map from each distinct string in a column to its count, for the first 1000 distinct strings",
    overloads: &each([&[STRING]], 0, |columns, _, _| {
        Ok(Box::new(Occurrences { kind: columns[0].clone(), is_histogram: true }))
    }),
};

pub(super) const ATTR: AggregateFunction = AggregateFunction {
    name: "ATTR",
    description: "Returns the value of a column if it is the same in all rows, and null otherwise",
    overloads: &each([&[ANY]], 0, |columns, _, _| {
        Ok(Box::new(Occurrences { kind: columns[0].clone(), is_histogram: false }))
    }),
};

/// The maximum number of distinct strings in a histogram.
const MAX_HISTOGRAM_ENTRIES: usize = 1_000;

struct Occurrences {
    kind: SqlType,
    is_histogram: bool,
}

impl Occurrences {
    /// Adds `change` to the count of a value.
    fn count(&self, state: &mut Value, value: &Value, change: i64) {
        let entries = state.elements();
        let Some(index) = entries.iter().position(|entry| &entry.elements()[0] == value) else {
            let is_ignored = self.is_histogram && (value.is_null() || entries.len() == MAX_HISTOGRAM_ENTRIES);
            if change > 0 && !is_ignored {
                state.elements_mut().push(Value::structure(vec![value.clone(), Value::Bigint(change)]));
            }
            return;
        };
        let count = count_of(&entries[index]) + change;
        if count > 0 {
            state.elements_mut()[index].fields_mut()[1] = Value::Bigint(count);
        } else {
            state.elements_mut().remove(index);
        }
    }
}

fn count_of(entry: &Value) -> i64 {
    entry.elements()[1].as_bigint().unwrap_or(0)
}

impl Aggregate for Occurrences {
    fn state_type(&self) -> SqlType {
        SqlType::Array(Box::new(SqlType::Struct(vec![
            StructField { name: "VALUE".into(), kind: self.kind.clone() },
            StructField { name: "COUNT".into(), kind: SqlType::Bigint },
        ])))
    }

    fn result_type(&self) -> SqlType {
        let kind = self.kind.clone();
        if self.is_histogram { SqlType::Map(Box::new(kind), Box::new(SqlType::Bigint)) } else { kind }
    }

    fn initial(&self) -> Value {
        Value::array(Vec::new())
    }

    fn add(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        self.count(state, &columns[0], 1);
        Ok(())
    }

    fn undo(&self) -> Option<&dyn Undo> {
        Some(self)
    }

    fn merge(&self, mut left: Value, right: Value) -> Outcome {
        for entry in right.elements() {
            self.count(&mut left, &entry.elements()[0], count_of(entry));
        }
        Ok(left)
    }

    fn result(&self, state: &Value) -> Outcome {
        let entries = state.elements();
        Ok(match entries {
            _ if self.is_histogram => {
                let pair = |entry: &Value| (entry.elements()[0].clone(), entry.elements()[1].clone());
                Value::map(entries.iter().map(pair).collect())
            }
            [only] => only.elements()[0].clone(),
            _ => Value::Null,
        })
    }
}

impl Undo for Occurrences {
    fn undo(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        self.count(state, &columns[0], -1);
        Ok(())
    }
}
