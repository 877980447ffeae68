//! Replaces one of DataFusion's scalar functions with a wrapper that has the same name and signature.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::error::Result;
use datafusion::execution::FunctionRegistry;
use datafusion::logical_expr::{
    ColumnarValue, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
};
use datafusion::prelude::SessionContext;

/// Computes a call, given the original function.
type Invoke = dyn Fn(&ScalarUDF, ScalarFunctionArgs) -> Result<ColumnarValue> + Send + Sync;
/// Returns the result type for some argument types, or `None` for the original function's.
type ResultType = fn(&[FieldRef]) -> Option<DataType>;

/// A function whose calls go through a closure.
pub struct WrappedFunction {
    original: Arc<ScalarUDF>,
    invoke: Box<Invoke>,
    result_type: ResultType,
}

impl WrappedFunction {
    /// Wraps the function that `context` has under `name`.
    pub fn new(
        context: &SessionContext,
        name: &str,
        invoke: impl Fn(&ScalarUDF, ScalarFunctionArgs) -> Result<ColumnarValue> + Send + Sync + 'static,
    ) -> Result<Self> {
        Ok(Self { original: context.udf(name)?, invoke: Box::new(invoke), result_type: |_| None })
    }

    pub(super) fn with_result_type(self, result_type: ResultType) -> Self {
        Self { result_type, ..self }
    }

    /// Replaces the original, also under its aliases.
    pub fn register(self, context: &SessionContext) {
        context.register_udf(ScalarUDF::new_from_impl(self));
    }
}

impl ScalarUDFImpl for WrappedFunction {
    fn name(&self) -> &str {
        self.original.name()
    }

    fn aliases(&self) -> &[String] {
        self.original.aliases()
    }

    fn signature(&self) -> &Signature {
        self.original.signature()
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        self.original.coerce_types(types)
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.original.return_type(types)
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        let replacement = (self.result_type)(arguments.arg_fields);
        let field = self.original.return_field_from_args(arguments)?;
        Ok(match replacement {
            Some(data_type) => Arc::new(field.as_ref().clone().with_data_type(data_type)),
            None => field,
        })
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        (self.invoke)(&self.original, arguments)
    }
}

impl fmt::Debug for WrappedFunction {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.original.fmt(formatter)
    }
}

impl PartialEq for WrappedFunction {
    fn eq(&self, other: &Self) -> bool {
        self.original == other.original
    }
}

impl Eq for WrappedFunction {}

impl Hash for WrappedFunction {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.original.hash(state);
    }
}
