//! Scalar and aggregate functions that a program registers when it embeds the server. Their API has no types of DataFusion,
//! so that it survives upgrades of that library.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use datafusion::arrow::array::ArrayRef;
use datafusion::arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::{DataFusionError, Result, ScalarValue};
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl,
    Signature, Volatility,
};
use datafusion::prelude::SessionContext;
use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_core::value::{SqlValue, Value, memory_bytes};
use tidemill_sql_ksql::engine::{SqlError, Tally};

use super::columns::{array, arrow_type, values_as};
use super::system_functions::SystemFunction;

type Body = dyn Fn(&[Vec<SqlValue>]) -> Result<SqlValue, String> + Send + Sync;

/// A function for materialized views and batch queries. It must be deterministic, because a view calls it again to retract a
/// row. If it returns an error or panics, the result is null and the failure is counted.
#[derive(Clone)]
pub struct UserFunction {
    /// In lower case.
    name: String,
    parameters: Vec<SqlType>,
    returned: SqlType,
    is_aggregate: bool,
    body: Arc<Body>,
}

impl UserFunction {
    /// Defines a function of one row's arguments. Types are written as in SQL.
    ///
    /// # Errors
    /// [`SqlError`] if a type is invalid, or the name belongs to a built-in function.
    pub fn scalar(
        name: &str,
        parameters: &[&str],
        returned: &str,
        body: impl Fn(&[SqlValue]) -> Result<SqlValue, String> + Send + Sync + 'static,
    ) -> Result<Self, SqlError> {
        Ok(Self {
            is_aggregate: false,
            ..Self::aggregate(name, parameters, returned, move |rows| body(&rows[0]))?
        })
    }

    /// Defines a function of the arguments of all rows of a group, in any order. A view stores those, and calls `body` after
    /// each change of the group.
    ///
    /// # Errors
    /// As [`Self::scalar`].
    pub fn aggregate(
        name: &str,
        parameters: &[&str],
        returned: &str,
        body: impl Fn(&[Vec<SqlValue>]) -> Result<SqlValue, String> + Send + Sync + 'static,
    ) -> Result<Self, SqlError> {
        let refused =
            |reason: &dyn fmt::Display| SqlError(format!("cannot define the function {name}: {reason}"));
        let upper = name.to_uppercase();
        let lower = name.to_lowercase();
        let known = SessionContext::new().state();
        if tidemill_sql_ksql::functions::find(&upper).is_some()
            || tidemill_sql_ksql::aggregates::find(&upper).is_some()
            || known.scalar_functions().contains_key(&lower)
            || known.aggregate_functions().contains_key(&lower)
            || known.window_functions().contains_key(&lower)
        {
            return Err(refused(&"a built-in function has that name"));
        }
        if parameters.is_empty() {
            return Err(refused(&"it needs at least one parameter"));
        }
        let kind = |text: &&str| tidemill_sql_ksql::parser::parse_type(text).map_err(|error| refused(&error));
        Ok(Self {
            name: lower,
            parameters: parameters.iter().map(kind).collect::<Result<_, _>>()?,
            returned: kind(&returned)?,
            is_aggregate: true,
            body: Arc::new(body),
        })
    }
}

impl fmt::Debug for UserFunction {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.name)
    }
}

impl PartialEq for UserFunction {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

/// The functions of a server.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct UserFunctions {
    registered: Arc<Vec<UserFunction>>,
    /// Those of the request that is being planned.
    system: Arc<[SystemFunction]>,
}

impl UserFunctions {
    pub fn add(&mut self, function: UserFunction) {
        Arc::make_mut(&mut self.registered).push(function);
    }

    #[must_use]
    pub fn with_system(&self, system: Arc<[SystemFunction]>) -> Self {
        Self { registered: Arc::clone(&self.registered), system }
    }

    pub(super) fn system(&self, name: &str) -> Option<&SystemFunction> {
        self.system.iter().find(|function| function.name == name)
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.registered.iter().any(|function| function.name == name)
    }

    pub(super) fn register(&self, context: &SessionContext, tally: &Arc<Tally>) {
        self.system.iter().for_each(|function| context.register_udf(function.to_udf()));
        for function in self.registered.iter() {
            let signature =
                Signature::exact(function.parameters.iter().map(arrow_type).collect(), Volatility::Immutable);
            let adapter =
                UserFunctionAdapter { function: function.clone(), signature, tally: Arc::clone(tally) };
            match function.is_aggregate {
                true => context.register_udaf(AggregateUDF::new_from_impl(adapter)),
                false => context.register_udf(ScalarUDF::new_from_impl(adapter)),
            }
        }
    }
}

/// A user's function as one of DataFusion.
#[derive(Debug, Clone)]
struct UserFunctionAdapter {
    function: UserFunction,
    signature: Signature,
    tally: Arc<Tally>,
}

impl PartialEq for UserFunctionAdapter {
    fn eq(&self, other: &Self) -> bool {
        self.function == other.function
    }
}

impl Eq for UserFunctionAdapter {}

impl Hash for UserFunctionAdapter {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.function.name.hash(state);
    }
}

impl UserFunctionAdapter {
    /// Returns each row of the arguments as a struct.
    fn rows(&self, arguments: &[ArrayRef]) -> Result<Vec<Value>> {
        let columns =
            arguments.iter().zip(&self.function.parameters).map(|(array, kind)| values_as(array, kind));
        let columns = columns.collect::<Result<Vec<_>, _>>()?;
        Ok((0..columns[0].len())
            .map(|index| Value::Struct(columns.iter().map(|column| column[index].clone()).collect()))
            .collect())
    }

    fn call(&self, rows: &[Value]) -> Value {
        let rows: Vec<Vec<SqlValue>> =
            rows.iter().map(|row| row.elements().iter().map(SqlValue::of).collect()).collect();
        let result = catch_unwind(AssertUnwindSafe(|| (self.function.body)(&rows)))
            .unwrap_or_else(|_| Err("it panicked".to_owned()));
        let returned = &self.function.returned;
        let value = result.and_then(|value| {
            value.into_value(returned).ok_or_else(|| format!("its result is not of type {returned}"))
        });
        value.unwrap_or_else(|reason| {
            crate::shared::report_failure(&self.tally, || {
                format!("{}: {reason}", self.function.name.to_uppercase())
            });
            Value::Null
        })
    }

    /// The state of an aggregate is the list of its rows.
    fn state_type(&self) -> SqlType {
        let field = |(position, kind): (usize, &SqlType)| StructField {
            name: position.to_string().into(),
            kind: kind.clone(),
        };
        SqlType::Array(Box::new(SqlType::Struct(
            self.function.parameters.iter().enumerate().map(field).collect(),
        )))
    }
}

impl ScalarUDFImpl for UserFunctionAdapter {
    fn name(&self) -> &str {
        &self.function.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(arrow_type(&self.function.returned))
    }

    fn invoke_with_args(&self, given: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let arguments: Vec<ArrayRef> =
            given.args.iter().map(|argument| argument.to_array(given.number_rows)).collect::<Result<_>>()?;
        let results: Vec<Value> = self.rows(&arguments)?.chunks(1).map(|row| self.call(row)).collect();
        Ok(ColumnarValue::Array(array(&results.iter().collect::<Vec<_>>(), &self.function.returned)?))
    }
}

impl AggregateUDFImpl for UserFunctionAdapter {
    fn name(&self) -> &str {
        &self.function.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(arrow_type(&self.function.returned))
    }

    fn state_fields(&self, call: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        Ok(vec![Arc::new(Field::new(format!("{}[rows]", call.name), arrow_type(&self.state_type()), true))])
    }

    fn accumulator(&self, given: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        if given.is_distinct {
            return Err(DataFusionError::Plan(format!(
                "{} does not support DISTINCT",
                self.function.name.to_uppercase()
            )));
        }
        Ok(Box::new(UserAccumulator { adapter: self.clone(), rows: Vec::new(), size_bytes: 0 }))
    }
}

#[derive(Debug)]
struct UserAccumulator {
    adapter: UserFunctionAdapter,
    rows: Vec<Value>,
    size_bytes: usize,
}

impl UserAccumulator {
    fn extend(&mut self, rows: &[Value]) {
        self.size_bytes += memory_bytes(rows);
        self.rows.extend_from_slice(rows);
    }
}

impl Accumulator for UserAccumulator {
    fn update_batch(&mut self, arguments: &[ArrayRef]) -> Result<()> {
        self.adapter.rows(arguments).map(|rows| self.extend(&rows))
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        values_as(&states[0], &self.adapter.state_type())?
            .iter()
            .for_each(|rows| self.extend(rows.elements()));
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![ScalarValue::try_from_array(
            &array(&[&Value::array(self.rows.clone())], &self.adapter.state_type())?,
            0,
        )?])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        ScalarValue::try_from_array(
            &array(&[&self.adapter.call(&self.rows)], &self.adapter.function.returned)?,
            0,
        )
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.size_bytes
    }
}
