//! Builds templates for calls and literals, and names unnamed columns as continuous queries do.

use std::mem;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    AccessExpr, BinaryOperator, CastKind, CeilFloorKind, DateTimeField, Expr, Function, FunctionArg,
    FunctionArgExpr, FunctionArguments, Ident, Select, SelectItem, Subscript, UnaryOperator, Value,
};
use tidemill_sql_ksql::ast::{Expression, ExpressionKind, WhenClause};
use tidemill_sql_ksql::functions;
use tidemill_sql_ksql::parser::{parse_expression, parse_type};

use super::template::placeholder;
use super::{CARRIER, TemplateTable};
use crate::ksql_syntax::call;
use crate::syntax_pass::SyntaxPass;

/// The pass that replaces expressions by carriers, innermost expressions first.
pub(crate) struct Templates<'a>(pub(crate) &'a mut TemplateTable);

struct TemplateCall<'a> {
    template: Expression,
    arguments: Vec<&'a mut Expr>,
}

impl Templates<'_> {
    fn carrier(&mut self, call_of_template: TemplateCall<'_>) -> Expr {
        let TemplateCall { template, arguments } = call_of_template;
        let number = Expr::value(Value::Number(self.0.add(template).to_string(), false));
        with_operator(call(CARRIER, std::iter::once(number).chain(arguments.into_iter().map(take))))
    }

    /// Gives a numeric literal in a result position the type that it has in continuous queries.
    fn type_literal(&mut self, expression: &mut Expr) {
        if let Some(template) = number(expression).and_then(|number| parse_expression(&number).ok()) {
            *expression = self.carrier(TemplateCall { template, arguments: Vec::new() });
        }
    }
}

impl SyntaxPass for Templates<'_> {
    fn post_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<String> {
        match expression {
            Expr::Case { conditions, else_result, .. } => conditions
                .iter_mut()
                .map(|when| &mut when.result)
                .chain(else_result.as_deref_mut())
                .for_each(|result| self.type_literal(result)),
            // A carrier from `tokens`.
            Expr::Function(function) if function.name.to_string() == CARRIER => {
                *expression = with_operator(take(expression));
            }
            _ => match template_call(expression) {
                Ok(Some(found)) => *expression = self.carrier(found),
                Ok(None) => {}
                Err(message) => return ControlFlow::Break(message),
            },
        }
        ControlFlow::Continue(())
    }

    fn post_visit_select(&mut self, select: &mut Select) -> ControlFlow<String> {
        let mut names: Vec<String> = select.projection.iter().filter_map(given_name).collect();
        for item in &mut select.projection {
            if let SelectItem::UnnamedExpr(expression) = item
                && !keeps_name(expression)
            {
                let alias = Ident::with_quote('`', unused_name(expression, &names));
                names.push(alias.value.clone());
                *item = SelectItem::ExprWithAlias { expr: take(expression), alias };
            }
            if let SelectItem::ExprWithAlias { expr, .. } = item {
                self.type_literal(expr);
            }
        }
        ControlFlow::Continue(())
    }
}

fn take(expression: &mut Expr) -> Expr {
    mem::replace(expression, Expr::value(Value::Null))
}

/// Wraps a carrier in a custom operator, the only planning hook that receives the types of its operands.
fn with_operator(carrier: Expr) -> Expr {
    let op = BinaryOperator::Custom(CARRIER.to_owned());
    Expr::Nested(Box::new(Expr::BinaryOp {
        left: Box::new(carrier),
        op,
        right: Box::new(Expr::value(Value::Null)),
    }))
}

fn number(expression: &Expr) -> Option<String> {
    match expression {
        Expr::Value(value) => {
            if let Value::Number(digits, _) = &value.value {
                Some(digits.clone())
            } else {
                None
            }
        }
        Expr::UnaryOp { op: UnaryOperator::Minus, expr } if matches!(**expr, Expr::Value(_)) => {
            Some(format!("-{}", number(expr)?))
        }
        _ => None,
    }
}

fn placeholders(count: usize) -> Vec<Expression> {
    (0..count).map(placeholder).collect()
}

/// Returns the template of an expression and its arguments, if it has one.
fn template_call(expression: &mut Expr) -> Result<Option<TemplateCall<'_>>, String> {
    if let Some(double) = number(expression).filter(|number| number.contains(['e', 'E'])) {
        let template = parse_expression(&double).map_err(|error| error.to_string())?;
        return Ok(Some(TemplateCall { template, arguments: Vec::new() }));
    }
    Ok(match expression {
        Expr::Like { expr, pattern, escape_char: Some(escape), negated, .. } => {
            let template = like_template(escape_character(escape)?, *negated);
            Some(TemplateCall { template, arguments: vec![expr, pattern] })
        }
        Expr::Array(array) => (!array.elem.is_empty()).then(|| TemplateCall {
            template: Expression::new(ExpressionKind::Array(placeholders(array.elem.len()))),
            arguments: array.elem.iter_mut().collect(),
        }),
        Expr::Cast { kind: CastKind::DoubleColon, expr, data_type, .. } => {
            let target = parse_type(&data_type.to_string()).ok();
            target.map(|target| TemplateCall { template: placeholder(0).cast(target), arguments: vec![expr] })
        }
        _ => function_call(expression),
    })
}

fn escape_character(escape: &Expr) -> Result<char, String> {
    let Expr::Value(escape) = escape else {
        return Err(format!("ESCAPE takes a string literal, such as '!', not {escape}"));
    };
    let text = escape.value.clone().into_string().unwrap_or_default();
    text.parse().map_err(|_| format!("Expected single character escape but got: {text}"))
}

/// Returns ksqlDB's `LIKE`, which accepts any escape character. Unlike ksqlDB's, it is null if an operand is null.
fn like_template(escape: char, is_negated: bool) -> Expression {
    let operand = || Box::new(placeholder(0));
    let pattern = || Box::new(placeholder(1));
    let is_not_null = |operand| Expression::new(ExpressionKind::IsNull { operand, is_negated: true });
    let mut result = Expression::new(ExpressionKind::Like {
        operand: operand(),
        pattern: pattern(),
        escape: Some(escape),
    });
    if is_negated {
        result = Expression::new(ExpressionKind::Not(Box::new(result)));
    }
    let condition = is_not_null(operand()).and(is_not_null(pattern()));
    let whens = vec![WhenClause { condition, result }];
    Expression::new(ExpressionKind::Case { operand: None, whens, default: None })
}

/// Returns the template of a call of one of ksqlDB's scalar functions.
fn function_call(expression: &mut Expr) -> Option<TemplateCall<'_>> {
    let (name, arguments): (String, Vec<&mut Expr>) = match expression {
        Expr::Function(function) => (function.name.to_string(), plain_arguments(function)?),
        Expr::Substring { expr, substring_from, substring_for, special: true, shorthand: false } => (
            "SUBSTRING".to_owned(),
            [Some(expr), substring_from.as_mut(), substring_for.as_mut()]
                .into_iter()
                .flatten()
                .map(|part| &mut **part)
                .collect(),
        ),
        Expr::Trim { expr, trim_where: None, trim_what: None, trim_characters: None } => {
            ("TRIM".to_owned(), vec![expr])
        }
        Expr::Ceil { expr, field: CeilFloorKind::DateTimeField(DateTimeField::NoDateTime) } => {
            ("CEIL".to_owned(), vec![expr])
        }
        Expr::Floor { expr, field: CeilFloorKind::DateTimeField(DateTimeField::NoDateTime) } => {
            ("FLOOR".to_owned(), vec![expr])
        }
        _ => return None,
    };
    let function = functions::find(&name)?.name.into();
    let template =
        Expression::new(ExpressionKind::Call { function, arguments: placeholders(arguments.len()) });
    Some(TemplateCall { template, arguments })
}

/// Returns the arguments of a call that has neither names nor clauses.
fn plain_arguments(function: &mut Function) -> Option<Vec<&mut Expr>> {
    let is_plain = function.over.is_none() && function.filter.is_none() && function.within_group.is_empty();
    let FunctionArguments::List(list) = &mut function.args else { return None };
    if !is_plain || list.duplicate_treatment.is_some() || !list.clauses.is_empty() {
        return None;
    }
    let arguments = list.args.iter_mut().map(|argument| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(argument)) => Some(argument),
        _ => None,
    });
    arguments.collect()
}

fn given_name(item: &SelectItem) -> Option<String> {
    match item {
        SelectItem::ExprWithAlias { alias: name, .. } | SelectItem::UnnamedExpr(Expr::Identifier(name)) => {
            Some(name.value.clone())
        }
        _ => None,
    }
}

/// Columns keep their names, and so do aggregates and DataFusion's own functions, which a pull query cannot have.
fn keeps_name(expression: &Expr) -> bool {
    match expression {
        Expr::Identifier(_) | Expr::CompoundIdentifier(_) => true,
        Expr::Nested(inner) => keeps_name(inner),
        Expr::Function(function) => !function.to_string().contains(CARRIER),
        _ => false,
    }
}

fn unused_name(expression: &Expr, used: &[String]) -> String {
    let mut field = None;
    if let Expr::CompoundFieldAccess { access_chain, .. } = expression
        && let Some(AccessExpr::Subscript(Subscript::Index { index: Expr::Value(index) })) =
            access_chain.last()
        && let Value::DoubleQuotedString(name) = &index.value
    {
        field = Some(name.clone());
    }
    let (base, first) = field.as_deref().map_or(("KSQL_COL", 0), |field| (field, 1));
    let numbered = (first..).map(|number: u32| format!("{base}_{number}"));
    field.clone().into_iter().chain(numbered).find(|name| !used.contains(name)).unwrap_or_default()
}
