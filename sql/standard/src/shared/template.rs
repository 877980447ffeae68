//! Compiles a template for the types of its arguments.

use datafusion::arrow::datatypes::DataType;
use tidemill_sql_core::schema::{Column, SqlType};
use tidemill_sql_ksql::ast::{ArithmeticOperator, Expression, ExpressionKind};
use tidemill_sql_ksql::expressions::{AnalysisError, Compiled, Scope, compile};

use crate::columns::sql_type;

/// A template that can be evaluated.
pub(super) struct CompiledTemplate {
    /// The template, with the casts that its arguments need.
    pub(super) expression: Expression,
    pub(super) compiled: Compiled,
    pub(super) arguments: Vec<SqlType>,
    pub(super) returned: SqlType,
}

pub(super) fn placeholder(position: usize) -> Expression {
    Expression::column(position.to_string())
}

/// Replaces each placeholder by the result of `replace` for its position.
pub(super) fn substituted(
    template: &Expression,
    mut replace: impl FnMut(usize) -> Option<Expression>,
) -> Expression {
    let replaced = template.rewritten(&mut |part| match &part.kind {
        ExpressionKind::Column { name, .. } => {
            Ok::<_, std::convert::Infallible>(name.parse().ok().and_then(&mut replace))
        }
        _ => Ok(None),
    });
    replaced.unwrap_or_else(|never| match never {})
}

/// Compiles a template. Unless it `is_final`, integer arithmetic is widened and `BIGINT` arguments may be narrowed.
///
/// # Errors
/// Why continuous queries do not accept these types.
pub(super) fn typed(
    template: &Expression,
    types: &[DataType],
    is_final: bool,
) -> Result<CompiledTemplate, AnalysisError> {
    let kind = |data_type: &DataType| {
        let is_interval = matches!(data_type, DataType::Interval(_) | DataType::Duration(_));
        sql_type(data_type)
            .filter(|_| !is_interval)
            .ok_or_else(|| AnalysisError::new(format!("{template} does not accept {data_type}")))
    };
    let arguments: Vec<SqlType> = types.iter().map(kind).collect::<Result<_, _>>()?;
    let typed = |expression: Expression, arguments: &[SqlType]| {
        let columns: Vec<Column> = arguments
            .iter()
            .enumerate()
            .map(|(position, kind)| Column::value(position.to_string(), kind.clone()))
            .collect();
        let compiled = compile(&expression, &Scope::new(&columns).with_overflow_reports())?;
        let returned = compiled.kind.clone().unwrap_or(SqlType::String);
        Ok::<_, AnalysisError>(CompiledTemplate {
            expression,
            compiled,
            arguments: arguments.to_vec(),
            returned,
        })
    };
    let given = typed(template.clone(), &arguments);
    if is_final {
        return given;
    }
    match (given, &template.kind) {
        // In a continuous query the result would wrap around.
        (
            Ok(CompiledTemplate { returned: SqlType::Integer, .. }),
            ExpressionKind::Arithmetic { operator, left, right },
        ) if !matches!(operator, ArithmeticOperator::Divide | ArithmeticOperator::Modulus) => {
            let left = Box::new(Expression::clone(left).cast(SqlType::Bigint));
            typed(
                Expression::new(ExpressionKind::Arithmetic {
                    operator: *operator,
                    left,
                    right: right.clone(),
                }),
                &arguments,
            )
        }
        (Ok(given), _) => Ok(given),
        (Err(refusal), _) => adapted(template, &arguments)
            .into_iter()
            .find_map(|adapted| typed(adapted, &arguments).ok())
            .ok_or(refusal),
    }
}

/// Returns variants for calls that mix `INTEGER` with `BIGINT`, the type of counts and of widened arithmetic: with every integer
/// widened, then with the `BIGINT` positions and lengths narrowed.
fn adapted(template: &Expression, arguments: &[SqlType]) -> Vec<Expression> {
    if !arguments.contains(&SqlType::Bigint) {
        return Vec::new();
    }
    let widened = template.rewritten(&mut |part| {
        let is_integer = match &part.kind {
            ExpressionKind::Column { name, .. } => {
                name.parse().is_ok_and(|position: usize| arguments.get(position) == Some(&SqlType::Integer))
            }
            kind => matches!(kind, ExpressionKind::Integer(_)),
        };
        Ok::<_, ()>(is_integer.then(|| part.clone().cast(SqlType::Bigint)))
    });
    // Through DOUBLE, which saturates where a direct cast would wrap around.
    let narrowed = substituted(template, |position| {
        (arguments.get(position) == Some(&SqlType::Bigint))
            .then(|| placeholder(position).cast(SqlType::Double).cast(SqlType::Integer))
    });
    let takes_positions = !matches!(&template.kind, ExpressionKind::Call { function, .. } if ["COALESCE", "IFNULL", "NULLIF"].contains(&&**function));
    widened.into_iter().chain(takes_positions.then_some(narrowed)).collect()
}
