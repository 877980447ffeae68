//! `COLLECT_LIST` and `COLLECT_SET`. Their state is the array that they return.

use std::collections::BTreeMap;
use std::slice;

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::signature::{ANY, Aggregate, AggregateFunction, Undo, UpdateResult, each};
use crate::functions::Outcome;

pub(super) const COLLECT_LIST: AggregateFunction = AggregateFunction {
    name: "COLLECT_LIST",
    description: "Returns an array of all values of a column, including nulls. \
                  ksql.functions.collect_list.limit caps its length",
    overloads: &each([&[ANY]], 0, |columns, _, properties| {
        let limit = limit(properties, "ksql.functions.collect_list.limit");
        Ok(Box::new(Collect { element: columns[0].clone(), limit, is_set: false }))
    }),
};

pub(super) const COLLECT_SET: AggregateFunction = AggregateFunction {
    name: "COLLECT_SET",
    description: "Returns an array of the distinct values of a column, including null. \
                  ksql.functions.collect_set.limit caps its length",
    overloads: &each([&[ANY]], 0, |columns, _, properties| {
        let limit = limit(properties, "ksql.functions.collect_set.limit");
        Ok(Box::new(Collect { element: columns[0].clone(), limit, is_set: true }))
    }),
};

/// Reads a length limit. A missing or negative value means no limit.
fn limit(properties: &BTreeMap<String, String>, key: &str) -> usize {
    properties.get(key).and_then(|limit| limit.parse().ok()).unwrap_or(usize::MAX)
}

struct Collect {
    element: SqlType,
    limit: usize,
    is_set: bool,
}

impl Aggregate for Collect {
    fn state_type(&self) -> SqlType {
        SqlType::Array(Box::new(self.element.clone()))
    }

    fn result_type(&self) -> SqlType {
        self.state_type()
    }

    fn initial(&self) -> Value {
        Value::array(Vec::new())
    }

    fn add(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        let values = state.elements();
        if values.len() < self.limit && !(self.is_set && values.contains(&columns[0])) {
            state.elements_mut().push(columns[0].clone());
        }
        Ok(())
    }

    fn undo(&self) -> Option<&dyn Undo> {
        if self.is_set { None } else { Some(self) }
    }

    fn merge(&self, mut left: Value, right: Value) -> Outcome {
        right.elements().iter().try_for_each(|value| self.add(&mut left, slice::from_ref(value)))?;
        Ok(left)
    }

    fn result(&self, state: &Value) -> Outcome {
        Ok(state.clone())
    }
}

impl Undo for Collect {
    fn undo(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        if let Some(index) = state.elements().iter().rposition(|value| value == &columns[0]) {
            state.elements_mut().remove(index);
        }
        Ok(())
    }
}
