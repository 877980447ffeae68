//! A call from the allow list as a scalar function of DataFusion.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use datafusion::arrow::datatypes::DataType;
use datafusion::common::{Result, plan_datafusion_err};
use datafusion::logical_expr::{
    ColumnarValue, Expr, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use tidemill_sql_postgres::{CompiledCall, ResolvedCall};

use crate::columns::arrow_type;
use crate::shared::{QueryResources, RowFunction};

pub struct PostgresFunction {
    pub(crate) compiled: Arc<CompiledCall>,
    pub(crate) resources: QueryResources,
    signature: Signature,
}

impl PostgresFunction {
    /// Returns the call of a function whose arguments have the types of `resolved`.
    pub fn call(resolved: ResolvedCall, arguments: Vec<Expr>, resources: &QueryResources) -> Result<Expr> {
        let compiled = resolved.compile().map_err(|error| plan_datafusion_err!("{error}"))?;
        Ok(Self::call_compiled(compiled, arguments, resources))
    }

    pub(super) fn call_compiled(
        compiled: CompiledCall,
        arguments: Vec<Expr>,
        resources: &QueryResources,
    ) -> Expr {
        let signature = match arguments.len() {
            0 => Signature::nullary(Volatility::Immutable),
            count => Signature::any(count, Volatility::Immutable),
        };
        ScalarUDF::new_from_impl(Self {
            compiled: Arc::new(compiled),
            resources: resources.clone(),
            signature,
        })
        .call(arguments)
    }

    /// Returns the stored form of a function, if it is from the allow list.
    pub fn resolved(function: &ScalarUDF) -> Option<&ResolvedCall> {
        function.inner().downcast_ref::<Self>().map(|function| &function.compiled.resolved)
    }
}

impl ScalarUDFImpl for PostgresFunction {
    fn name(&self) -> &str {
        // DataFusion's optimizer recognizes some of its own functions by name.
        &self.compiled.resolved.function
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(arrow_type(&self.compiled.resolved.result))
    }

    fn invoke_with_args(&self, given: ScalarFunctionArgs) -> Result<ColumnarValue> {
        RowFunction::of_postgres(self).invoke(&given)
    }
}

impl fmt::Debug for PostgresFunction {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

impl PartialEq for PostgresFunction {
    fn eq(&self, other: &Self) -> bool {
        self.compiled.resolved == other.compiled.resolved
    }
}

impl Eq for PostgresFunction {}

impl Hash for PostgresFunction {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.name().hash(state);
    }
}
