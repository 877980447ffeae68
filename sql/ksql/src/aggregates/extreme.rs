//! `MIN` and `MAX`. Their state is the current result, which is null until the first non-null value.

use std::cmp::Ordering;

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::signature::{
    Aggregate, AggregateFunction, BIGINT, BYTES, DATE, DECIMAL, DOUBLE, INTEGER, STRING, TIME, TIMESTAMP,
    Undo, UpdateResult, each,
};
use crate::functions::{Outcome, Parameter};

pub(super) const MIN: AggregateFunction = AggregateFunction {
    name: "MIN",
    description: "Returns the smallest value of a column",
    overloads: &each(ORDERED, 0, |columns, _, _| {
        Ok(Box::new(Extreme { kind: columns[0].clone(), wins: Ordering::Less }))
    }),
};

pub(super) const MAX: AggregateFunction = AggregateFunction {
    name: "MAX",
    description: "Returns the largest value of a column",
    overloads: &each(ORDERED, 0, |columns, _, _| {
        Ok(Box::new(Extreme { kind: columns[0].clone(), wins: Ordering::Greater }))
    }),
};

const ORDERED: [&[Parameter]; 9] =
    [&[INTEGER], &[BIGINT], &[DOUBLE], &[DECIMAL], &[STRING], &[DATE], &[TIME], &[TIMESTAMP], &[BYTES]];

struct Extreme {
    kind: SqlType,
    /// A value replaces the state if it compares to it in this way.
    wins: Ordering,
}

impl Aggregate for Extreme {
    fn state_type(&self) -> SqlType {
        self.kind.clone()
    }

    fn result_type(&self) -> SqlType {
        self.kind.clone()
    }

    fn initial(&self) -> Value {
        Value::Null
    }

    fn add(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        let value = &columns[0];
        if state.is_null() || value.compare(state) == Some(self.wins) {
            *state = value.clone();
        }
        Ok(())
    }

    fn undo(&self) -> Option<&dyn Undo> {
        None
    }

    fn merge(&self, mut left: Value, right: Value) -> Outcome {
        self.add(&mut left, &[right])?;
        Ok(left)
    }

    fn merges_exactly(&self) -> bool {
        // NaN is unordered, so the result for doubles depends on the order of the rows.
        self.kind != SqlType::Double
    }

    fn result(&self, state: &Value) -> Outcome {
        Ok(state.clone())
    }
}
