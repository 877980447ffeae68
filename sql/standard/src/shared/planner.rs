//! Plans templates and operators once the types of their arguments are known.

use std::collections::HashMap;
use std::sync::Arc;

use datafusion::arrow::datatypes::DataType;
use datafusion::common::DFSchema;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{FunctionRegistry, SessionState};
use datafusion::logical_expr::planner::{ExprPlanner, PlannerResult, RawBinaryExpr};
use datafusion::logical_expr::{Expr, ExprSchemable, ScalarUDF, Volatility, cast, create_udf};
use datafusion::scalar::ScalarValue;
use datafusion::sql::sqlparser::ast::BinaryOperator;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Decimal;
use tidemill_sql_ksql::analyzer::admit_expression;
use tidemill_sql_ksql::ast::{ArithmeticOperator, ComparisonOperator, Expression, ExpressionKind};
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::functions;
use tidemill_sql_ksql::parser::interval_unit;

use super::function::{Mode, TemplateFunction, shallow};
use super::template::{placeholder, substituted, typed};
use super::{CARRIER, QueryResources, TemplateTable};
use crate::columns::arrow_type;
use crate::intervals;
use crate::ksql_syntax::takes_unit;

/// Registers the planner for the templates of one query.
///
/// # Errors
/// [`DataFusionError`] if the session does not accept expression planners.
pub(crate) fn register(
    state: &mut SessionState,
    templates: TemplateTable,
    resources: QueryResources,
) -> Result<()> {
    let planner = TemplatePlanner::new(state, templates, resources);
    let unplanned =
        Arc::new(|_: &[_]| Err(DataFusionError::Internal("a template was not planned".to_owned())));
    let carrier =
        create_udf(&CARRIER.to_lowercase(), Vec::new(), DataType::Null, Volatility::Immutable, unplanned);
    state.register_udf(Arc::new(carrier))?;
    state.register_expr_planner(Arc::new(planner))
}

#[derive(Debug)]
pub(crate) struct TemplatePlanner {
    templates: TemplateTable,
    /// DataFusion's functions, by lower-case name.
    fallbacks: HashMap<String, Arc<ScalarUDF>>,
    resources: QueryResources,
}

impl ExprPlanner for TemplatePlanner {
    fn plan_binary_op(
        &self,
        mut raw: RawBinaryExpr,
        schema: &DFSchema,
    ) -> Result<PlannerResult<RawBinaryExpr>> {
        if let BinaryOperator::Custom(name) = &raw.op
            && name == CARRIER
            && let Expr::ScalarFunction(carrier) = &raw.left
        {
            return self.carried(&carrier.args, schema).map(PlannerResult::Planned);
        }
        intervals::keep_time_of_day(&mut raw, schema)?;
        let Some(template) = operator_template(&raw.op) else { return Ok(PlannerResult::Original(raw)) };
        let mode = match template.kind {
            ExpressionKind::Arithmetic { operator: ArithmeticOperator::Divide, .. }
                if is_wide_decimal(&raw.right, schema) =>
            {
                Mode::Quotient
            }
            ExpressionKind::Arithmetic { .. } => Mode::Plain,
            ExpressionKind::Comparison { .. } if !compares_differently(&raw, schema) => {
                return Ok(PlannerResult::Original(raw));
            }
            _ => Mode::Strict,
        };
        let planned = self.planned(&template, mode, &[raw.left.clone(), raw.right.clone()], schema)?;
        Ok(planned.map_or(PlannerResult::Original(raw), PlannerResult::Planned))
    }
}

/// Returns ksqlDB's form of an arithmetic operator, a comparison or `||`.
fn operator_template(operator: &BinaryOperator) -> Option<Expression> {
    let left = || Box::new(placeholder(0));
    let right = || Box::new(placeholder(1));
    let arithmetic = |operator| ExpressionKind::Arithmetic { operator, left: left(), right: right() };
    let comparison = |operator| ExpressionKind::Comparison { operator, left: left(), right: right() };
    Some(Expression::new(match operator {
        BinaryOperator::Plus => arithmetic(ArithmeticOperator::Add),
        BinaryOperator::Minus => arithmetic(ArithmeticOperator::Subtract),
        BinaryOperator::Multiply => arithmetic(ArithmeticOperator::Multiply),
        BinaryOperator::Divide => arithmetic(ArithmeticOperator::Divide),
        BinaryOperator::Modulo => arithmetic(ArithmeticOperator::Modulus),
        BinaryOperator::Eq => comparison(ComparisonOperator::Equal),
        BinaryOperator::NotEq => comparison(ComparisonOperator::NotEqual),
        BinaryOperator::Lt => comparison(ComparisonOperator::Less),
        BinaryOperator::LtEq => comparison(ComparisonOperator::LessOrEqual),
        BinaryOperator::Gt => comparison(ComparisonOperator::Greater),
        BinaryOperator::GtEq => comparison(ComparisonOperator::GreaterOrEqual),
        BinaryOperator::StringConcat => ExpressionKind::Call {
            function: "CONCAT".into(),
            arguments: vec![placeholder(0), placeholder(1)],
        },
        _ => return None,
    }))
}

impl TemplatePlanner {
    pub(crate) fn new(state: &SessionState, templates: TemplateTable, resources: QueryResources) -> Self {
        Self { templates, fallbacks: state.scalar_functions().clone(), resources }
    }

    /// Returns the call of a template, or why continuous queries do not accept its arguments.
    fn planned(
        &self,
        template: &Expression,
        mode: Mode,
        arguments: &[Expr],
        schema: &DFSchema,
    ) -> Result<Result<Expr, AnalysisError>> {
        let mut variables = Vec::new();
        let mut types = Vec::new();
        let mut parts = Vec::new();
        for argument in arguments {
            let data_type = argument.get_type(schema)?;
            let constant = if data_type == DataType::Null {
                Some(Expression::new(ExpressionKind::Null))
            } else {
                constant(argument)
            };
            match constant {
                Some(Expression { kind: ExpressionKind::Null, .. }) if mode == Mode::Strict => {
                    return Ok(Err(AnalysisError::new("")));
                }
                Some(constant) => parts.push(constant),
                None => {
                    parts.push(placeholder(variables.len()));
                    variables.push(argument.clone());
                    types.push(data_type);
                }
            }
        }
        let template = with_units(substituted(template, |position| parts.get(position).cloned()));
        admit_expression(&template).map_err(|error| DataFusionError::Plan(error.message))?;
        // A continuous query would wrap around; DataFusion's cast fails instead.
        let narrows = matches!(template.kind, ExpressionKind::Cast { target: SqlType::Integer, .. })
            && types == [DataType::Int64];
        let accepted =
            if narrows { Err(AnalysisError::new("")) } else { typed(&template, &types, false).map(drop) };
        if let Err(refusal) = accepted {
            return Ok(Err(refusal));
        }
        let call = TemplateFunction::call(template, mode, variables, &self.resources);
        shallow(call, schema, &self.resources).map(Ok)
    }

    pub(crate) fn carried(&self, arguments: &[Expr], schema: &DFSchema) -> Result<Expr> {
        let unknown = || DataFusionError::Internal("a carrier has no template".to_owned());
        let [Expr::Literal(ScalarValue::Int64(Some(number)), _), arguments @ ..] = arguments else {
            return Err(unknown());
        };
        self.with_fallback(self.templates.get(*number).ok_or_else(unknown)?, arguments, schema)
    }

    /// Plans the call of one of ksqlDB's functions.
    pub(crate) fn call(&self, name: &str, arguments: &[Expr], schema: &DFSchema) -> Result<Expr> {
        let placeholders = (0..arguments.len()).map(placeholder).collect();
        let template =
            Expression::new(ExpressionKind::Call { function: name.into(), arguments: placeholders });
        self.with_fallback(&template, arguments, schema)
    }

    fn with_fallback(&self, template: &Expression, arguments: &[Expr], schema: &DFSchema) -> Result<Expr> {
        let refusal = match self.planned(template, Mode::Plain, arguments, schema)? {
            Ok(planned) => return Ok(planned),
            Err(refusal) => refusal,
        };
        let native = |name: &str| {
            self.fallbacks.get(&name.to_lowercase()).map(|function| function.call(arguments.to_vec()))
        };
        let is_flat = template.parts().iter().all(|part| matches!(part.kind, ExpressionKind::Column { .. }));
        let fallback = match (&template.kind, arguments) {
            (ExpressionKind::Call { function, .. }, _) if is_flat => native(function),
            (ExpressionKind::Array(_), _) => native("make_array"),
            (ExpressionKind::Cast { target, .. }, [operand]) => {
                Some(cast(operand.clone(), arrow_type(target)))
            }
            _ => None,
        };
        fallback
            .filter(|fallback| fallback.get_type(schema).is_ok())
            .ok_or(DataFusionError::Plan(refusal.message))
    }
}

/// Says whether DataFusion would compare the operands in another way: it orders NaN and negative zero, and parses times differently.
/// An equality of two columns may be a join key, which it must recognise.
fn compares_differently(raw: &RawBinaryExpr, schema: &DFSchema) -> bool {
    let (Ok(left), Ok(right)) = (raw.left.get_type(schema), raw.right.get_type(schema)) else { return false };
    let has_columns = |operand: &Expr| operand.any_column_refs() || operand.contains_outer();
    let may_join = raw.op == BinaryOperator::Eq && has_columns(&raw.left) && has_columns(&raw.right);
    let is_special = |one: &DataType, other: &DataType| {
        one.is_floating() || (one.is_temporal() && *other == DataType::Utf8)
    };
    let has_subquery = [&raw.left, &raw.right]
        .iter()
        .any(|operand| matches!(operand, Expr::ScalarSubquery(_)) || operand.contains_outer());
    !may_join && !has_subquery && (is_special(&left, &right) || is_special(&right, &left))
}

fn is_wide_decimal(operand: &Expr, schema: &DFSchema) -> bool {
    constant(operand).is_none() && matches!(operand.get_type(schema), Ok(DataType::Decimal128(21.., _)))
}

/// Returns a literal as continuous queries type it.
fn constant(argument: &Expr) -> Option<Expression> {
    let Expr::Literal(value, _) = argument else { return None };
    Some(Expression::new(match value {
        ScalarValue::Boolean(Some(value)) => ExpressionKind::Boolean(*value),
        ScalarValue::Int64(Some(number)) => Expression::integer(*number).kind,
        ScalarValue::Decimal128(Some(unscaled), _, scale) => {
            ExpressionKind::Decimal(Decimal::new(*unscaled, u32::try_from(*scale).ok()?))
        }
        ScalarValue::Utf8(Some(text)) => ExpressionKind::String(text.as_str().into()),
        _ => return None,
    }))
}

/// Turns the quoted units of a call back into units.
fn with_units(mut template: Expression) -> Expression {
    if let ExpressionKind::Call { function, arguments } = &mut template.kind
        && let Some(function) = functions::find(function)
    {
        for (position, argument) in arguments.iter_mut().enumerate() {
            if let ExpressionKind::String(text) = &argument.kind
                && let Some(unit) = interval_unit(text).filter(|_| takes_unit(function, position))
            {
                argument.kind = ExpressionKind::IntervalUnit(unit);
            }
        }
    }
    template
}
