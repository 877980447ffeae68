//! Evaluates a template row by row. A row that fails yields null and is reported.

use std::sync::Arc;

use datafusion::common::DFSchema;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryPool};
use datafusion::logical_expr::ExprSchemable;
use datafusion::logical_expr::expr::ScalarFunction;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{MAX_ROW_BYTES, Value};
use tidemill_sql_ksql::engine::{Tally, TallyKind};
use tidemill_sql_ksql::functions::EvaluationError;

use super::function::TemplateFunction;
use super::template::CompiledTemplate;

/// The resources of the query that a function runs in.
#[derive(Debug, Clone)]
pub struct QueryResources {
    pub pool: Arc<dyn MemoryPool>,
    pub tally: Arc<Tally>,
}

/// A template that is compiled for the types of its arguments.
#[derive(Clone)]
pub struct RowFunction {
    pub(super) template: Arc<CompiledTemplate>,
    /// Whether the result is null if any argument is null.
    pub(super) is_strict: bool,
    pub(super) resources: QueryResources,
}

impl RowFunction {
    /// Returns whether a call is that of a template.
    pub fn is_called_by(call: &ScalarFunction) -> bool {
        call.func.inner().downcast_ref::<TemplateFunction>().is_some()
    }

    /// Compiles the template of a call. Returns `None` for any other function.
    pub fn of(call: &ScalarFunction, schema: &DFSchema) -> Result<Option<Self>> {
        let Some(function) = call.func.inner().downcast_ref::<TemplateFunction>() else { return Ok(None) };
        let types = call.args.iter().map(|argument| argument.get_type(schema));
        function.on_rows(&types.collect::<Result<Vec<_>>>()?).map(Some)
    }

    pub fn argument_types(&self) -> &[SqlType] {
        &self.template.arguments
    }

    /// Returns the result for each row. An argument has a value for each row, or one for all of them.
    ///
    /// # Errors
    /// [`DataFusionError`] if a result is too large, or all of them exceed the memory pool.
    pub fn evaluate(&self, arguments: &[Vec<Value>], row_count: usize) -> Result<Vec<Value>> {
        let reservation = MemoryConsumer::new("computed values").register(&self.resources.pool);
        let mut row = Vec::with_capacity(arguments.len());
        let mut results = Vec::with_capacity(row_count);
        let mut bytes = 0;
        for index in 0..row_count {
            row.clear();
            row.extend(arguments.iter().map(|values| values[index.min(values.len() - 1)].clone()));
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
        if self.is_strict && row.iter().any(Value::is_null) {
            return Ok(Value::Null);
        }
        let report =
            |error: &EvaluationError| self.resources.tally.add(TallyKind::Failed, || error.to_string());
        match self.template.compiled.evaluate_watched(row, &report) {
            Err(error) if error.is_too_large() => Err(DataFusionError::Execution(error.to_string())),
            outcome => Ok(outcome.inspect_err(report).unwrap_or(Value::Null)),
        }
    }
}
