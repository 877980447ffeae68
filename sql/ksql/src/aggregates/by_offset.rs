//! `EARLIEST_BY_OFFSET` and `LATEST_BY_OFFSET`. Their state is an array of the values that they return, the
//! earliest first.
//!
//! When sessions merge, the values of the earlier session count as earlier, regardless of their offsets.

use std::slice;

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::signature::{ANY, Aggregate, AggregateFunction, MakeAggregate, Undo, UpdateResult, overload};
use crate::functions::{EvaluationError, Outcome, Parameter, ParameterKind};

pub(super) const EARLIEST_BY_OFFSET: AggregateFunction = AggregateFunction {
    name: "EARLIEST_BY_OFFSET",
    description: "Returns the value of a column with the lowest offset, or an array of the earliest n values. Ignores nulls unless ignoreNulls is false",
    overloads: &[
        overload(&[ANY], 0, EARLIEST),
        overload(&[ANY, IGNORE_NULLS], 1, EARLIEST),
        overload(&[ANY, COUNT], 1, EARLIEST),
        overload(&[ANY, COUNT, IGNORE_NULLS], 2, EARLIEST),
    ],
};

pub(super) const LATEST_BY_OFFSET: AggregateFunction = AggregateFunction {
    name: "LATEST_BY_OFFSET",
    description: "Returns the value of a column with the highest offset, or an array of the latest n values. Ignores nulls unless ignoreNulls is false",
    overloads: &[
        overload(&[ANY], 0, LATEST),
        overload(&[ANY, IGNORE_NULLS], 1, LATEST),
        overload(&[ANY, COUNT], 1, LATEST),
        overload(&[ANY, COUNT, IGNORE_NULLS], 2, LATEST),
    ],
};

const IGNORE_NULLS: Parameter = Parameter { name: "ignoreNulls", kind: ParameterKind::Boolean };
const COUNT: Parameter = Parameter { name: "n", kind: ParameterKind::Integer };
const EARLIEST: MakeAggregate = |columns, constants, _| ByOffset::make(columns, constants, false);
const LATEST: MakeAggregate = |columns, constants, _| ByOffset::make(columns, constants, true);

struct ByOffset {
    kind: SqlType,
    /// The length of the result array, or `None` for a scalar result.
    count: Option<usize>,
    ignores_nulls: bool,
    is_latest: bool,
}

impl ByOffset {
    fn make(
        columns: &[SqlType],
        constants: &[Value],
        is_latest: bool,
    ) -> Result<Box<dyn Aggregate>, EvaluationError> {
        let count = constants.iter().find_map(Value::as_bigint);
        if count.is_some_and(|count| count <= 0) {
            let name = if is_latest { "latestN" } else { "earliestN" };
            return Err(EvaluationError(format!("{name} must be 1 or greater")));
        }
        Ok(Box::new(Self {
            kind: columns[0].clone(),
            count: count.and_then(|count| usize::try_from(count).ok()),
            ignores_nulls: !constants.contains(&Value::Boolean(false)),
            is_latest,
        }))
    }
}

impl Aggregate for ByOffset {
    fn state_type(&self) -> SqlType {
        SqlType::Array(Box::new(self.kind.clone()))
    }

    fn result_type(&self) -> SqlType {
        if self.count.is_some() { self.state_type() } else { self.kind.clone() }
    }

    fn initial(&self) -> Value {
        // Most calls keep one value, and the first push into an empty `Vec` would allocate room for four.
        Value::array(Vec::with_capacity(1))
    }

    fn add(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        let is_full = state.elements().len() == self.count.unwrap_or(1);
        if (is_full && !self.is_latest) || (columns[0].is_null() && self.ignores_nulls) {
            return Ok(());
        }
        let values = state.elements_mut();
        if is_full {
            values.remove(0);
        }
        values.push(columns[0].clone());
        Ok(())
    }

    fn undo(&self) -> Option<&dyn Undo> {
        None
    }

    fn merge(&self, mut left: Value, right: Value) -> Outcome {
        right.elements().iter().try_for_each(|value| self.add(&mut left, slice::from_ref(value)))?;
        Ok(left)
    }

    fn merges_exactly(&self) -> bool {
        // An array of values may exceed the record size limit.
        self.count.is_none()
    }

    fn result(&self, state: &Value) -> Outcome {
        Ok(match self.count {
            Some(_) => state.clone(),
            None => state.elements().first().cloned().unwrap_or(Value::Null),
        })
    }
}
