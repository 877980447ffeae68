//! Wraps a template as a DataFusion scalar function, and fuses nested ones.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use datafusion::arrow::datatypes::DataType;
use datafusion::common::DFSchema;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::{
    ColumnarValue, Expr, ExprSchemable, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemill_sql_ksql::ast::{Expression, ExpressionKind};
use tidemill_sql_ksql::parser::parse_expression;

use super::row_function::{QueryResources, RowFunction};
use super::template::{CompiledTemplate, placeholder, substituted, typed};
use crate::columns::arrow_type;

/// The most nodes of a fused template, which is compiled again for each part that joins it.
const MAX_FUSED_NODES: usize = 64;
/// The most levels of nested templates in a plan. DataFusion's planning time is cubic in the depth of nested calls.
const MAX_DEPTH: usize = 32;
/// The precision that the divisor of a [`Mode::Quotient`] counts as.
const DIVISOR_PRECISION: u8 = 11;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Mode {
    Plain,
    /// The result is null if any argument is null.
    Strict,
    /// Nested templates that have all their casts.
    Fused,
    /// A division whose last argument is a wide decimal, such as a sum. The scale of a quotient grows with the precision of its
    /// divisor, and would leave no digits before the point.
    Quotient,
}

impl Mode {
    fn is_fusable(self) -> bool {
        matches!(self, Self::Plain | Self::Fused)
    }
}

/// The stored form of a `TemplateFunction`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Template {
    text: String,
    mode: Mode,
}

impl Template {
    pub fn of(function: &ScalarUDF) -> Option<Self> {
        function
            .inner()
            .downcast_ref::<TemplateFunction>()
            .map(|known| Self { text: known.template.sql(), mode: known.mode })
    }

    pub fn call(&self, arguments: Vec<Expr>, resources: &QueryResources) -> Result<Expr> {
        let template =
            parse_expression(&self.text).map_err(|error| DataFusionError::Plan(error.to_string()))?;
        Ok(TemplateFunction::call(template, self.mode, arguments, resources))
    }

    /// Returns the expression with the text of its arguments.
    pub fn text_with(&self, arguments: &[String]) -> String {
        let parts = self.text.split('`').map(|part| {
            part.parse().ok().and_then(|position: usize| arguments.get(position)).map_or(part, |text| text)
        });
        parts.collect()
    }
}

/// A scalar function that evaluates one template.
pub(super) struct TemplateFunction {
    name: String,
    template: Expression,
    mode: Mode,
    signature: Signature,
    resources: QueryResources,
    last: Mutex<Option<(Vec<DataType>, Arc<CompiledTemplate>)>>,
}

impl TemplateFunction {
    /// Returns the call of a template.
    pub(super) fn call(
        template: Expression,
        mode: Mode,
        arguments: Vec<Expr>,
        resources: &QueryResources,
    ) -> Expr {
        // A call without arguments returns a random number or the time.
        let is_volatile = |part: &Expression| matches!(&part.kind, ExpressionKind::Call { arguments, .. } if arguments.is_empty());
        let is_volatile =
            template.visit(&mut |part| if is_volatile(part) { Err(()) } else { Ok(()) }).is_err();
        let volatility = if is_volatile { Volatility::Volatile } else { Volatility::Immutable };
        let signature = if arguments.is_empty() {
            Signature::nullary(volatility)
        } else {
            Signature::any(arguments.len(), volatility)
        };
        let name = template.to_string();
        let resources = resources.clone();
        ScalarUDF::new_from_impl(Self { name, template, mode, signature, resources, last: Mutex::default() })
            .call(arguments)
    }

    /// Compiles the template. Type coercion may still change the types of the arguments after planning.
    fn typed(&self, types: &[DataType]) -> Result<Arc<CompiledTemplate>> {
        let mut last = self.last.lock();
        if let Some((_, typed)) = last.as_ref().filter(|(known, _)| known == types) {
            return Ok(Arc::clone(typed));
        }
        let compile = |types: &[DataType]| {
            typed(&self.template, types, self.mode == Mode::Fused)
                .map_err(|error| DataFusionError::Plan(error.message))
        };
        let mut typed = compile(types)?;
        if let (Mode::Quotient, [dividend @ .., DataType::Decimal128(_, scale)]) = (self.mode, types) {
            let divisor = DataType::Decimal128(DIVISOR_PRECISION.max(scale.unsigned_abs()), *scale);
            typed =
                CompiledTemplate { arguments: typed.arguments, ..compile(&[dividend, &[divisor]].concat())? };
        }
        let typed = Arc::new(typed);
        *last = Some((types.to_vec(), Arc::clone(&typed)));
        Ok(typed)
    }

    pub(super) fn on_rows(&self, types: &[DataType]) -> Result<RowFunction> {
        Ok(RowFunction::of_template(self.typed(types)?, self.mode == Mode::Strict, &self.resources))
    }
}

/// Returns the template that an expression calls, with its arguments, if it can be fused with others.
fn fusable(expression: &Expr) -> Option<(&TemplateFunction, &[Expr])> {
    let Expr::ScalarFunction(call) = expression else { return None };
    let function = call.func.inner().downcast_ref::<TemplateFunction>()?;
    function.mode.is_fusable().then_some((function, &call.args))
}

fn depth(expression: &Expr) -> usize {
    fusable(expression).map_or(0, |(_, arguments)| 1 + arguments.iter().map(depth).max().unwrap_or(0))
}

/// Returns nested templates as one, and appends its arguments to `leaves`.
fn inlined(expression: &Expr, schema: &DFSchema, leaves: &mut Vec<Expr>) -> Result<Expression> {
    let Some((function, arguments)) = fusable(expression) else {
        leaves.push(expression.clone());
        return Ok(placeholder(leaves.len() - 1));
    };
    let types = arguments.iter().map(|argument| argument.get_type(schema)).collect::<Result<Vec<_>>>()?;
    let parts =
        arguments.iter().map(|argument| inlined(argument, schema, leaves)).collect::<Result<Vec<_>>>()?;
    Ok(substituted(&function.typed(&types)?.expression, |position| parts.get(position).cloned()))
}

/// Fuses a call during planning if its templates are nested deeper than [`MAX_DEPTH`].
pub(super) fn shallow(call: Expr, schema: &DFSchema, resources: &QueryResources) -> Result<Expr> {
    if depth(&call) <= MAX_DEPTH {
        return Ok(call);
    }
    let mut leaves = Vec::new();
    let template = inlined(&call, schema, &mut leaves)?;
    let fused = TemplateFunction::call(template, Mode::Fused, leaves, resources);
    let returned = call.get_type(schema)?;
    Ok(if fused.get_type(schema).is_ok_and(|kind| kind == returned) { fused } else { call })
}

fn types_of(arguments: &[Expr], context: &SimplifyContext) -> Result<Vec<DataType>> {
    arguments.iter().map(|argument| context.get_data_type(argument)).collect()
}

impl ScalarUDFImpl for TemplateFunction {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.typed(types).map(|typed| arrow_type(&typed.returned))
    }

    /// Fuses nested templates, so that an error makes the whole expression null, as in a continuous query. It runs after grouping is
    /// planned, which needs the parts.
    fn simplify(&self, arguments: Vec<Expr>, context: &SimplifyContext) -> Result<ExprSimplifyResult> {
        let own = self.typed(&types_of(&arguments, context)?)?;
        let mut fused = Vec::new();
        let mut parts = Vec::new();
        let mut is_changed = false;
        for argument in &arguments {
            let first = fused.len();
            if let Some((inner, nested)) = fusable(argument) {
                let inner = inner.typed(&types_of(nested, context)?)?;
                parts.push(substituted(&inner.expression, |position| Some(placeholder(first + position))));
                fused.extend(nested.iter().cloned());
                is_changed = true;
            } else {
                parts.push(placeholder(first));
                fused.push(argument.clone());
            }
        }
        let template = substituted(&own.expression, |position| parts.get(position).cloned());
        let mut nodes = 0;
        let is_small = template
            .visit(&mut |_| {
                nodes += 1;
                if nodes > MAX_FUSED_NODES { Err(()) } else { Ok(()) }
            })
            .is_ok();
        if is_changed
            && is_small
            && self.mode.is_fusable()
            && typed(&template, &types_of(&fused, context)?, true)
                .is_ok_and(|whole| arrow_type(&whole.returned) == arrow_type(&own.returned))
        {
            return Ok(ExprSimplifyResult::Simplified(Self::call(
                template,
                Mode::Fused,
                fused,
                &self.resources,
            )));
        }
        Ok(ExprSimplifyResult::Original(arguments))
    }

    fn invoke_with_args(&self, given: ScalarFunctionArgs) -> Result<ColumnarValue> {
        self.on_rows(&given.args.iter().map(ColumnarValue::data_type).collect::<Vec<_>>())?.invoke(&given)
    }
}

impl fmt::Debug for TemplateFunction {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.name)
    }
}

impl PartialEq for TemplateFunction {
    fn eq(&self, other: &Self) -> bool {
        (&self.template, self.mode) == (&other.template, other.mode)
    }
}

impl Eq for TemplateFunction {}

impl Hash for TemplateFunction {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.mode.hash(state);
        self.signature.hash(state);
    }
}
