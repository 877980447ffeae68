//! The functions that describe a client's connection or the catalog, such as `current_user` and `format_type`.
//!
//! Their results belong to one request, so only batch queries have them. The server supplies their bodies.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::RangeInclusive;
use std::sync::Arc;

use datafusion::arrow::datatypes::DataType;
use datafusion::common::{DataFusionError, Result, internal_datafusion_err};
use datafusion::logical_expr::{
    ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::columns::{array, arrow_type, sql_type, values_as};

/// Takes the stored values of the arguments, whose types are not checked. A `regclass` or `regtype` is passed as its id.
type SystemBody = dyn Fn(&[Value]) -> Result<Value, String> + Send + Sync;

#[derive(Clone)]
pub struct SystemFunction {
    pub name: &'static str,
    pub argument_count: RangeInclusive<usize>,
    /// The array of its rows, if it returns a set.
    pub result: SqlType,
    pub returns_set: bool,
    pub body: Arc<SystemBody>,
}

impl SystemFunction {
    /// The result is NULL if the first argument is.
    pub(crate) fn evaluate(&self, arguments: &[Value]) -> Result<Value, String> {
        if arguments.first().is_some_and(Value::is_null) { Ok(Value::Null) } else { (self.body)(arguments) }
    }

    pub(crate) fn to_udf(&self) -> ScalarUDF {
        ScalarUDF::new_from_impl(SystemFunctionAdapter {
            name: format!("$system_{}", self.name),
            function: self.clone(),
            signature: Signature::variadic_any(Volatility::Immutable),
        })
    }
}

impl fmt::Debug for SystemFunction {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name)
    }
}

impl PartialEq for SystemFunction {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for SystemFunction {}

impl Hash for SystemFunction {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.name.hash(state);
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct SystemFunctionAdapter {
    /// No function of DataFusion or of a user has it.
    name: String,
    function: SystemFunction,
    signature: Signature,
}

impl ScalarUDFImpl for SystemFunctionAdapter {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(arrow_type(&self.function.result))
    }

    fn invoke_with_args(&self, given: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let mut columns = Vec::new();
        for argument in &given.args {
            let kind = sql_type(&argument.data_type())
                .ok_or_else(|| internal_datafusion_err!("an argument of {} has no SQL type", self.name))?;
            columns.push(values_as(&argument.to_array(given.number_rows)?, &kind)?);
        }
        let result = |row: usize| {
            let arguments: Vec<Value> = columns.iter().map(|column| column[row].clone()).collect();
            self.function.evaluate(&arguments).map_err(DataFusionError::Execution)
        };
        let results = (0..given.number_rows).map(result).collect::<Result<Vec<_>>>()?;
        Ok(ColumnarValue::Array(array(&results.iter().collect::<Vec<_>>(), &self.function.result)?))
    }
}
