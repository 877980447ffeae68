//! `TOPK` and `TOPKDISTINCT`. Their state is the array that they return, in descending order.

use std::cmp::Ordering;

use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_core::value::Value;

use super::signature::{
    Aggregate, AggregateFunction, AggregateOverload, BIGINT, BYTES, DATE, DECIMAL, DOUBLE, INTEGER,
    MakeAggregate, STRING, TIME, TIMESTAMP, Undo, UpdateResult, each, overload,
};
use crate::functions::{Outcome, Parameter, ParameterKind};

pub(super) const TOPK: AggregateFunction = AggregateFunction {
    name: "TOPK",
    description: "Returns an array of the k largest values of a column. With additional columns, each element is a struct of all the columns",
    overloads: &[
        with_others(&[INTEGER, OTHERS, K]),
        with_others(&[BIGINT, OTHERS, K]),
        with_others(&[DOUBLE, OTHERS, K]),
        with_others(&[STRING, OTHERS, K]),
    ],
};

pub(super) const TOPKDISTINCT: AggregateFunction = AggregateFunction {
    name: "TOPKDISTINCT",
    description: "Returns an array of the k largest distinct values of a column",
    overloads: &each(DISTINCT, 1, |columns, constants, _| Ok(Top::make(columns, constants, true))),
};

const OTHERS: Parameter = Parameter { name: "val2", kind: ParameterKind::Any };
const K: Parameter = Parameter { name: "k", kind: ParameterKind::Integer };
const TOP: MakeAggregate = |columns, constants, _| Ok(Top::make(columns, constants, false));

const DISTINCT: [&[Parameter]; 9] = [
    &[INTEGER, K],
    &[BIGINT, K],
    &[DOUBLE, K],
    &[DECIMAL, K],
    &[STRING, K],
    &[DATE, K],
    &[TIME, K],
    &[TIMESTAMP, K],
    &[BYTES, K],
];

const fn with_others(parameters: &'static [Parameter]) -> AggregateOverload {
    AggregateOverload { is_variadic: true, ..overload(parameters, 1, TOP) }
}

struct Top {
    /// The element type: the value itself, or a struct whose first field is the value.
    element: SqlType,
    count: usize,
    is_distinct: bool,
}

/// Returns the value that an element is ordered by.
fn order_of(element: &Value) -> &Value {
    element.elements().first().unwrap_or(element)
}

impl Top {
    fn make(columns: &[SqlType], constants: &[Value], is_distinct: bool) -> Box<dyn Aggregate> {
        let field = |(index, kind): (usize, &SqlType)| StructField {
            name: if index == 0 { "sort_col".into() } else { format!("col{}", index - 1).into() },
            kind: kind.clone(),
        };
        let element = match columns {
            [only] => only.clone(),
            _ => SqlType::Struct(columns.iter().enumerate().map(field).collect()),
        };
        let count = constants[0].as_bigint().and_then(|count| usize::try_from(count).ok()).unwrap_or(0);
        Box::new(Self { element, count, is_distinct })
    }

    /// Inserts an element after all greater or equal ones, if it is among the top k.
    fn insert(&self, state: &mut Value, element: Value) {
        let elements = state.elements();
        let order = |other: &Value| order_of(other).compare(order_of(&element));
        let place = elements.partition_point(|other| order(other) != Some(Ordering::Less));
        let is_known = place > 0 && order(&elements[place - 1]) == Some(Ordering::Equal);
        if place < self.count && !(self.is_distinct && is_known) {
            let elements = state.elements_mut();
            elements.truncate(self.count - 1);
            elements.insert(place, element);
        }
    }
}

impl Aggregate for Top {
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
        match columns {
            [Value::Null, ..] => {}
            [only] => self.insert(state, only.clone()),
            _ => self.insert(state, Value::structure(columns.to_vec())),
        }
        Ok(())
    }

    fn undo(&self) -> Option<&dyn Undo> {
        None
    }

    fn merge(&self, mut left: Value, right: Value) -> Outcome {
        right.elements().iter().for_each(|element| self.insert(&mut left, element.clone()));
        Ok(left)
    }

    fn result(&self, state: &Value) -> Outcome {
        Ok(state.clone())
    }
}
