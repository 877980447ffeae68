//! `COUNT`. Its state is the count.

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::signature::{ANY, Aggregate, AggregateFunction, Undo, UpdateResult, each};
use crate::functions::Outcome;

pub(super) const COUNT: AggregateFunction = AggregateFunction {
    name: "COUNT",
    description: "Counts the rows in which the column is not null",
    overloads: &each([&[ANY]], 0, |_, _, _| Ok(Box::new(Count))),
};

struct Count;

fn plus(state: &Value, count: i64) -> Value {
    Value::Bigint(state.as_bigint().unwrap_or(0) + count)
}

impl Aggregate for Count {
    fn state_type(&self) -> SqlType {
        SqlType::Bigint
    }

    fn result_type(&self) -> SqlType {
        SqlType::Bigint
    }

    fn initial(&self) -> Value {
        Value::Bigint(0)
    }

    fn add(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        *state = plus(state, i64::from(!columns[0].is_null()));
        Ok(())
    }

    fn undo(&self) -> Option<&dyn Undo> {
        Some(self)
    }

    fn merge(&self, left: Value, right: Value) -> Outcome {
        Ok(plus(&left, right.as_bigint().unwrap_or(0)))
    }

    fn merges_exactly(&self) -> bool {
        true
    }

    fn result(&self, state: &Value) -> Outcome {
        Ok(state.clone())
    }
}

impl Undo for Count {
    fn undo(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        *state = plus(state, -i64::from(!columns[0].is_null()));
        Ok(())
    }
}
