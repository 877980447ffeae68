//! Registers ksqlDB's aggregate functions with DataFusion, unless it has one of the same name. An aggregate's
//! state is a SQL value, so it passes from partial to final aggregation as a single column.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::{fmt, mem, slice};

use datafusion::arrow::array::ArrayRef;
use datafusion::arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::FunctionRegistry;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::utils::format_state_name;
use datafusion::logical_expr::{Accumulator, AggregateUDF, AggregateUDFImpl, Signature, Volatility};
use datafusion::physical_expr::expressions::Literal;
use datafusion::prelude::SessionContext;
use datafusion::scalar::ScalarValue;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Value, memory_bytes};
use tidemill_sql_ksql::aggregates::{self, Aggregate, AggregateOverload};
use tidemill_sql_ksql::expressions::unknown_function;
use tidemill_sql_ksql::functions::Argument;

use super::columns::{array, arrow_type, sql_type, values_as};

/// The functions whose result depends on the order of rows.
const ORDERED: [&str; 4] = ["COLLECT_LIST", "COLLECT_SET", "EARLIEST_BY_OFFSET", "LATEST_BY_OFFSET"];

/// Returns whether a function needs its rows in source order.
pub fn needs_order(name: &str) -> bool {
    ORDERED.contains(&name)
}

/// Adds the aggregate functions that DataFusion lacks to a session.
pub(super) fn register(context: &SessionContext) {
    for function in &aggregates::ALL {
        let own = KsqlAggregate::new(function.name);
        if context.udaf(&own.name).is_err() {
            context.register_udaf(AggregateUDF::new_from_impl(own));
        }
    }
}

fn kinds(types: &[DataType]) -> Result<Vec<SqlType>> {
    let kind = |data_type| {
        sql_type(data_type)
            .ok_or_else(|| DataFusionError::Plan(format!("this function does not accept {data_type}")))
    };
    types.iter().map(kind).collect()
}

/// A ksqlDB aggregate function, identified by its name.
#[derive(Debug, PartialEq, Eq, Hash)]
struct KsqlAggregate {
    name: String,
    signature: Signature,
}

/// A resolved call. Its arguments are columns followed by constants, such as the 3 of `TOPK(x, 3)`.
struct ResolvedCall {
    overload: &'static AggregateOverload,
    kinds: Vec<SqlType>,
}

impl ResolvedCall {
    fn columns(&self) -> &[SqlType] {
        &self.kinds[..self.kinds.len() - self.overload.constants]
    }

    fn make(&self, constants: &[Value]) -> Result<Box<dyn Aggregate>> {
        let made = (self.overload.make)(self.columns(), constants, &BTreeMap::new());
        made.map_err(|error| DataFusionError::Plan(error.to_string()))
    }

    /// Builds the aggregate with placeholder constants, on which its types do not depend.
    fn example(&self) -> Result<Box<dyn Aggregate>> {
        let constants = self.kinds.iter().skip(self.columns().len());
        let constant =
            |kind: &SqlType| if *kind == SqlType::Boolean { Value::Boolean(true) } else { Value::Integer(1) };
        self.make(&constants.map(constant).collect::<Vec<_>>())
    }
}

impl KsqlAggregate {
    fn new(name: &str) -> Self {
        Self { name: name.to_lowercase(), signature: Signature::user_defined(Volatility::Immutable) }
    }

    fn call(&self, types: &[DataType]) -> Result<ResolvedCall> {
        let unknown = || DataFusionError::Plan(unknown_function(&self.name));
        let function = aggregates::find(&self.name).ok_or_else(unknown)?;
        let call = |kinds: Vec<SqlType>| {
            let arguments: Vec<Argument<'_>> = kinds.iter().cloned().map(Argument::Type).collect();
            let overload = function.resolve(&arguments);
            let overload = overload.map_err(|error| DataFusionError::Plan(error.to_string()))?;
            Ok::<_, DataFusionError>(ResolvedCall { overload, kinds })
        };
        let kinds = kinds(types)?;
        // Integer literals are BIGINT in DataFusion, but INTEGER in ksqlDB.
        let mut narrowed = kinds.clone();
        if let Some(last) = narrowed.iter_mut().rfind(|kind| **kind == SqlType::Bigint) {
            *last = SqlType::Integer;
        }
        call(kinds).or_else(|refused| call(narrowed).map_err(|_| refused))
    }
}

fn types(fields: &[FieldRef]) -> Vec<DataType> {
    fields.iter().map(|field| field.data_type().clone()).collect()
}

impl AggregateUDFImpl for KsqlAggregate {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        // The arguments are converted when their values are read.
        Ok(types.to_vec())
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        Ok(arrow_type(&self.call(types)?.example()?.result_type()))
    }

    fn state_fields(&self, call: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        let state = self.call(&types(call.input_fields))?.example()?.state_type();
        Ok(vec![Arc::new(Field::new(format_state_name(call.name, "state"), arrow_type(&state), true))])
    }

    fn accumulator(&self, given: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        let refused = |reason: &str| DataFusionError::Plan(format!("{} {reason}", self.name.to_uppercase()));
        if given.is_distinct {
            return Err(refused("does not support DISTINCT"));
        }
        let call = self.call(&types(given.expr_fields))?;
        let columns = call.columns().to_vec();
        let mut constants = Vec::with_capacity(call.overload.constants);
        for (argument, kind) in given.exprs.iter().zip(&call.kinds).skip(columns.len()) {
            let literal = argument.downcast_ref::<Literal>();
            let literal =
                literal.ok_or_else(|| refused("requires literals for the arguments after its columns"))?;
            constants.extend(values_as(&literal.value().to_array()?, kind)?);
        }
        let aggregate = call.make(&constants)?;
        Ok(Box::new(GroupAccumulator { state: aggregate.initial(), aggregate, columns }))
    }
}

/// The accumulator of one group.
struct GroupAccumulator {
    aggregate: Box<dyn Aggregate>,
    columns: Vec<SqlType>,
    state: Value,
}

impl fmt::Debug for GroupAccumulator {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Group").field("state", &self.state).finish_non_exhaustive()
    }
}

fn scalar(value: &Value, kind: &SqlType) -> Result<ScalarValue> {
    ScalarValue::try_from_array(&array(&[value], kind)?, 0)
}

impl Accumulator for GroupAccumulator {
    fn update_batch(&mut self, arguments: &[ArrayRef]) -> Result<()> {
        let columns = arguments.iter().zip(&self.columns).map(|(array, kind)| values_as(array, kind));
        let columns = columns.collect::<Result<Vec<Vec<Value>>, _>>()?;
        for index in 0..columns.first().map_or(0, Vec::len) {
            let row: Vec<Value> = columns.iter().map(|column| column[index].clone()).collect();
            // A row that fails leaves the state unchanged.
            let _ = self.aggregate.add(&mut self.state, &row);
        }
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let kind = self.aggregate.state_type();
        for state in states {
            for other in values_as(state, &kind)? {
                let own = mem::replace(&mut self.state, Value::Null);
                let merged = self.aggregate.merge(own, other);
                self.state = merged.map_err(|error| DataFusionError::Execution(error.to_string()))?;
            }
        }
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![scalar(&self.state, &self.aggregate.state_type())?])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let result = self.aggregate.result(&self.state).unwrap_or(Value::Null);
        scalar(&result, &self.aggregate.result_type())
    }

    fn size(&self) -> usize {
        size_of_val(self) + memory_bytes(slice::from_ref(&self.state))
    }
}
