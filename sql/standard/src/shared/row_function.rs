//! Evaluates a function row by row. If a template fails, it yields null and is reported. If a function of the `postgres`
//! dialect fails, so does the whole expression.

use std::cell::Cell;
use std::sync::Arc;

use datafusion::common::DFSchema;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryPool};
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::{ColumnarValue, ExprSchemable, ScalarFunctionArgs};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{MAX_ROW_BYTES, Value};
use tidemill_sql_ksql::engine::Tally;
use tidemill_sql_ksql::functions::EvaluationError;
use tidemill_sql_postgres::CompiledCall;

use super::failure_scope::report_failure;
use super::function::TemplateFunction;
use super::template::CompiledTemplate;
use crate::columns::{array, values_as};
use crate::postgres::PostgresFunction;

/// The resources of the query that a function runs in.
#[derive(Debug, Clone)]
pub struct QueryResources {
    pub pool: Arc<dyn MemoryPool>,
    pub tally: Arc<Tally>,
    /// Set for a stored plan in which `BIGINT` arithmetic and sums wrap around: the warning for a value that does.
    pub wrap_warning: Option<Arc<str>>,
}

impl QueryResources {
    pub fn new(pool: Arc<dyn MemoryPool>, tally: Arc<Tally>) -> Self {
        Self { pool, tally, wrap_warning: None }
    }
}

/// A function that is compiled for the types of its arguments.
#[derive(Clone)]
pub struct RowFunction {
    body: Body,
    argument_types: Arc<[SqlType]>,
    resources: QueryResources,
}

#[derive(Clone)]
enum Body {
    Template {
        template: Arc<CompiledTemplate>,
        /// Whether the result is null if any argument is null.
        is_strict: bool,
    },
    Postgres(Arc<CompiledCall>),
}

impl RowFunction {
    pub(super) fn of_template(
        template: Arc<CompiledTemplate>,
        is_strict: bool,
        resources: &QueryResources,
    ) -> Self {
        let argument_types = template.arguments.as_slice().into();
        Self { body: Body::Template { template, is_strict }, argument_types, resources: resources.clone() }
    }

    pub(crate) fn of_postgres(function: &PostgresFunction) -> Self {
        Self {
            body: Body::Postgres(Arc::clone(&function.compiled)),
            argument_types: function.compiled.resolved.arguments.iter().map(SqlType::stored).collect(),
            resources: function.resources.clone(),
        }
    }

    /// Returns whether a call is that of a template, or from the allow list.
    pub fn is_called_by(call: &ScalarFunction) -> bool {
        call.func.inner().downcast_ref::<TemplateFunction>().is_some()
            || PostgresFunction::resolved(&call.func).is_some()
    }

    /// Compiles the function of a call. Returns `None` for one of DataFusion's.
    pub fn of(call: &ScalarFunction, schema: &DFSchema) -> Result<Option<Self>> {
        let Some(function) = call.func.inner().downcast_ref::<TemplateFunction>() else {
            return Ok(call.func.inner().downcast_ref().map(Self::of_postgres));
        };
        let types = call.args.iter().map(|argument| argument.get_type(schema));
        function.on_rows(&types.collect::<Result<Vec<_>>>()?).map(Some)
    }

    pub fn argument_types(&self) -> &[SqlType] {
        &self.argument_types
    }

    /// Evaluates a call of DataFusion.
    pub(crate) fn invoke(&self, given: &ScalarFunctionArgs) -> Result<ColumnarValue> {
        let mut columns = Vec::with_capacity(given.args.len());
        for (argument, kind) in given.args.iter().zip(self.argument_types()) {
            let rows = if matches!(argument, ColumnarValue::Scalar(_)) { 1 } else { given.number_rows };
            columns.push(values_as(&argument.to_array(rows)?, kind)?);
        }
        let results = self.evaluate(columns, given.number_rows)?;
        let returned = match &self.body {
            Body::Template { template, .. } => &template.returned,
            Body::Postgres(call) => &call.resolved.result,
        };
        Ok(ColumnarValue::Array(array(&results.iter().collect::<Vec<_>>(), returned)?))
    }

    /// Returns the result for each row. An argument has a value for each row, or one for all of them.
    ///
    /// # Errors
    /// [`DataFusionError`] if a function of the `postgres` dialect fails, a result is too large, or all of them exceed the memory pool.
    pub fn evaluate(&self, mut arguments: Vec<Vec<Value>>, row_count: usize) -> Result<Vec<Value>> {
        let reservation = MemoryConsumer::new("computed values").register(&self.resources.pool);
        let mut row = Vec::with_capacity(arguments.len());
        let mut results = Vec::with_capacity(row_count);
        let mut bytes = 0;
        for index in 0..row_count {
            row.clear();
            row.extend(arguments.iter_mut().map(|values| match values.as_mut_slice() {
                [constant] => constant.clone(),
                values => std::mem::replace(&mut values[index], Value::Null),
            }));
            let result = self.evaluate_row(&row)?;
            // As a value, then in an array that grows by doubling.
            bytes += 3 * result.size_up_to(MAX_ROW_BYTES);
            if bytes > reservation.size() {
                reservation.try_resize(bytes + bytes / 8)?;
            }
            results.push(result);
        }
        Ok(results)
    }

    fn evaluate_row(&self, row: &[Value]) -> Result<Value> {
        let (template, is_strict) = match &self.body {
            Body::Template { template, is_strict } => (template, *is_strict),
            Body::Postgres(call) => {
                return call.evaluate(row).map_err(|error| DataFusionError::Execution(error.to_string()));
            }
        };
        if is_strict && row.iter().any(Value::is_null) {
            return Ok(Value::Null);
        }
        let has_overflowed = Cell::new(false);
        let tally = &self.resources.tally;
        let report = |error: &EvaluationError| match &self.resources.wrap_warning {
            Some(warning) if error.is_overflow() => drop(tally.note(warning)),
            _ => {
                has_overflowed.set(has_overflowed.get() || error.is_overflow());
                report_failure(tally, || error.to_string());
            }
        };
        match template.compiled.evaluate_watched(row, &report) {
            Err(error) if error.is_too_large() => Err(DataFusionError::Execution(error.to_string())),
            Ok(_) if has_overflowed.get() => Ok(Value::Null),
            // Arrow cannot hold such a map.
            Ok(Value::Map(entries)) if entries.iter().any(|(key, _)| key.is_null()) => {
                report_failure(tally, || "the key of a map is NULL".to_owned());
                Ok(Value::Null)
            }
            outcome => Ok(outcome.inspect_err(report).unwrap_or(Value::Null)),
        }
    }
}
