//! Rewrites ksqlDB-specific syntax to standard SQL:
//!
//! ```text
//! ROWTIME > '2026-01-31T12:00'   ->   ROWTIME > 1769860800000     likewise WINDOWSTART and WINDOWEND
//! DATEADD(DAYS, 3, due)          ->   DATEADD('DAYS', 3, due)
//! SELECT EXPLODE(tags)           ->   SELECT UNNEST(EXPLODE(tags))
//! ```

use std::mem;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    BinaryOperator, Expr, Function, FunctionArg, FunctionArgExpr, FunctionArgumentList, FunctionArguments,
    Ident, ObjectName, Value as Written,
};
use tidemill_sql_core::schema::{ROWTIME, SqlType, WINDOW_END, WINDOW_START};
use tidemill_sql_core::value::{Value, parse_time_text};
use tidemill_sql_ksql::functions::{self, Overload, ParameterKind};
use tidemill_sql_ksql::parser::interval_unit;

use super::syntax_pass::SyntaxPass;

/// The pass that applies [`standardize`], innermost expressions first.
pub(super) struct KsqlSyntax;

impl SyntaxPass for KsqlSyntax {
    fn post_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<String> {
        standardize(expression)
    }
}

/// Rewrites an expression whose operands have already been rewritten. Breaks with the error of an invalid
/// time literal.
fn standardize(expression: &mut Expr) -> ControlFlow<String> {
    match expression {
        Expr::BinaryOp { left, op, right } if compares(op) => {
            if is_time_column(left) {
                number(right)?;
            } else if is_time_column(right) {
                number(left)?;
            }
        }
        Expr::Between { expr, low, high, .. } if is_time_column(expr) => {
            number(low)?;
            number(high)?;
        }
        Expr::Function(written) => {
            let name = written.name.to_string();
            if let Some(function) = functions::find(&name) {
                quote_units(written, function);
            }
            if functions::find_table(&name).is_some() {
                let array = mem::replace(expression, Expr::value(Written::Null));
                *expression = call("UNNEST", [array]);
            }
        }
        // Without ESCAPE, a backslash is an ordinary character.
        Expr::Like { pattern, escape_char: None, .. } => {
            if let Expr::Value(pattern) = &mut **pattern
                && let Written::SingleQuotedString(text) = &mut pattern.value
            {
                *text = text.replace('\\', "\\\\");
            }
        }
        _ => {}
    }
    ControlFlow::Continue(())
}

/// Returns whether a function takes a unit such as `DAYS` at an argument position.
pub(super) fn takes_unit(function: &functions::Function, position: usize) -> bool {
    let is_unit = |overload: &Overload| {
        overload
            .parameters
            .get(position)
            .is_some_and(|parameter| parameter.kind == ParameterKind::IntervalUnit)
    };
    function.overloads.iter().any(is_unit)
}

fn compares(operator: &BinaryOperator) -> bool {
    matches!(
        operator,
        BinaryOperator::Eq
            | BinaryOperator::NotEq
            | BinaryOperator::Lt
            | BinaryOperator::LtEq
            | BinaryOperator::Gt
            | BinaryOperator::GtEq
    )
}

/// Returns whether an expression is `ROWTIME`, `WINDOWSTART` or `WINDOWEND`.
fn is_time_column(side: &Expr) -> bool {
    let name = match side {
        Expr::Identifier(name) => Some(name),
        Expr::CompoundIdentifier(names) => names.last(),
        _ => None,
    };
    name.is_some_and(|name| [ROWTIME, WINDOW_START, WINDOW_END].contains(&&*name.value))
}

/// Converts a timestamp string to epoch milliseconds.
fn number(side: &mut Expr) -> ControlFlow<String> {
    let Expr::Value(written) = &*side else { return ControlFlow::Continue(()) };
    let Written::SingleQuotedString(text) = &written.value else { return ControlFlow::Continue(()) };
    match parse_time_text(text.trim(), &SqlType::Timestamp) {
        Ok(Value::Timestamp(ms)) => *side = Expr::value(Written::Number(ms.to_string(), false)),
        Ok(_) => {}
        Err(error) => return ControlFlow::Break(error.to_string()),
    }
    ControlFlow::Continue(())
}

/// Quotes the unit arguments of a call, which would otherwise be read as column names.
fn quote_units(call: &mut Function, function: &functions::Function) {
    let FunctionArguments::List(arguments) = &mut call.args else { return };
    for (position, argument) in arguments.args.iter_mut().enumerate() {
        if let FunctionArg::Unnamed(FunctionArgExpr::Expr(argument)) = argument
            && let Expr::Identifier(unit) = &*argument
            && takes_unit(function, position)
            && interval_unit(&unit.value).is_some()
        {
            *argument = Expr::value(Written::SingleQuotedString(unit.value.clone()));
        }
    }
}

/// Builds a call.
pub(super) fn call(name: &str, arguments: impl IntoIterator<Item = Expr>) -> Expr {
    let args =
        arguments.into_iter().map(|argument| FunctionArg::Unnamed(FunctionArgExpr::Expr(argument))).collect();
    let arguments = FunctionArgumentList { duplicate_treatment: None, args, clauses: Vec::new() };
    Expr::Function(Function {
        name: ObjectName::from(Ident::new(name)),
        uses_odbc_syntax: false,
        parameters: FunctionArguments::None,
        args: FunctionArguments::List(arguments),
        filter: None,
        null_treatment: None,
        over: None,
        within_group: Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    use crate::StandardQuery;

    #[test]
    fn ksqldb_syntax_is_rewritten_to_standard_sql() {
        for (text, expected) in [
            (
                "SELECT a FROM s WHERE rowtime >= '2026-01-31' AND '1970-01-01T00:00:01' > s.rowtime ORDER BY a;",
                "SELECT A FROM S WHERE ROWTIME >= 1769817600000 AND 1000 > S.ROWTIME ORDER BY A",
            ),
            (
                "SELECT a FROM s WHERE windowstart BETWEEN '1970-01-01' AND 5 AND due = '1970-01-01';",
                "SELECT A FROM S WHERE WINDOWSTART BETWEEN 0 AND 5 AND DUE = '1970-01-01'",
            ),
        ] {
            assert_eq!(
                StandardQuery::read(text, crate::QuerySettings::default()).unwrap().statement.to_string(),
                expected
            );
        }
        let error =
            StandardQuery::read("SELECT a FROM s WHERE rowtime > 'noon';", crate::QuerySettings::default())
                .unwrap_err()
                .to_string();
        assert!(error.contains("noon"), "{error}");
    }
}
