//! Writes templates for calls and literals, and names unnamed columns as continuous queries do.

use std::mem;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    AccessExpr, BinaryOperator, CastKind, CeilFloorKind, DateTimeField, Expr, Function, FunctionArg,
    FunctionArgExpr, FunctionArguments, Ident, Select, SelectItem, Subscript, UnaryOperator, Value,
};
use tidemill_sql_ksql::functions;
use tidemill_sql_ksql::parser::parse_expression;

use super::CARRIER;
use crate::ksql_syntax::call;
use crate::syntax_pass::SyntaxPass;

/// The visitor that writes templates, innermost expressions first.
pub(crate) struct Templates;

impl SyntaxPass for Templates {
    fn post_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<String> {
        if let Expr::Case { conditions, else_result, .. } = expression {
            conditions
                .iter_mut()
                .map(|when| &mut when.result)
                .chain(else_result.as_deref_mut())
                .for_each(type_literal);
        }
        if let Some((template, arguments)) = template(expression) {
            let arguments = arguments
                .into_iter()
                .map(|argument| mem::replace(argument, Expr::value(Value::Null)))
                .collect();
            *expression = carried(template, arguments);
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
                *item = SelectItem::ExprWithAlias {
                    expr: mem::replace(expression, Expr::value(Value::Null)),
                    alias,
                };
            }
            if let SelectItem::ExprWithAlias { expr, .. } = item {
                type_literal(expr);
            }
        }
        ControlFlow::Continue(())
    }
}

/// Wraps a template in a custom operator, the only planning hook that receives the types of its operands.
fn carried(template: String, arguments: Vec<Expr>) -> Expr {
    let left =
        call(CARRIER, std::iter::once(Expr::value(Value::SingleQuotedString(template))).chain(arguments));
    let op = BinaryOperator::Custom(CARRIER.to_owned());
    Expr::Nested(Box::new(Expr::BinaryOp {
        left: Box::new(left),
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

/// Gives a numeric literal in a result position the type that it has in continuous queries.
fn type_literal(expression: &mut Expr) {
    if let Some(number) = number(expression).filter(|number| parse_expression(number).is_ok()) {
        *expression = carried(number, Vec::new());
    }
}

fn placeholders(count: usize) -> String {
    (0..count).map(|position| format!("`{position}`")).collect::<Vec<_>>().join(", ")
}

/// Returns the template of an expression and its arguments, if it has one.
fn template(expression: &mut Expr) -> Option<(String, Vec<&mut Expr>)> {
    if let Some(double) = number(expression).filter(|number| number.contains(['e', 'E'])) {
        return Some((double, Vec::new()));
    }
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
        Expr::Array(array) if !array.elem.is_empty() => {
            return Some((
                format!("ARRAY[{}]", placeholders(array.elem.len())),
                array.elem.iter_mut().collect(),
            ));
        }
        Expr::Cast { kind: CastKind::DoubleColon, expr, data_type, .. } => {
            let template = format!("CAST(`0` AS {data_type})");
            return parse_expression(&template).is_ok().then(|| (template, vec![&mut **expr]));
        }
        _ => return None,
    };
    if name == CARRIER {
        let mut arguments = arguments.into_iter();
        let Expr::Value(first) = arguments.next()? else { return None };
        return Some((first.value.clone().into_string()?, arguments.collect()));
    }
    functions::find(&name)
        .map(|function| (format!("{}({})", function.name, placeholders(arguments.len())), arguments))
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
