//! Names the result column of an expression, as Postgres does.

use datafusion::sql::sqlparser::ast::{
    AccessExpr, Expr, Query, SelectItem, SetExpr, Spanned, Subscript, TrimWhereField, Value,
};
use datafusion::sql::sqlparser::tokenizer::Span;

use super::from::last_name;
use super::spelling::spelled;

/// Returns the name in the catalog's upper case. `json_arrows` has the positions of the `->name` that select no field.
pub(super) fn column_name(expression: &Expr, json_arrows: &[Span]) -> String {
    let name = own_name(expression, json_arrows).or_else(|| weak_name(expression));
    name.unwrap_or_else(|| "?COLUMN?".to_owned())
}

/// Returns the name that an expression keeps under a cast.
fn own_name(expression: &Expr, json_arrows: &[Span]) -> Option<String> {
    let name = match expression {
        Expr::Identifier(name) => return Some(spelled(name)),
        Expr::CompoundIdentifier(names) => return names.last().map(spelled),
        Expr::QualifiedWildcard(table, _) => return Some(last_name(table)),
        Expr::Function(call) => {
            return Some(last_name(&call.name)).filter(|name| name != crate::shared::CARRIER);
        }
        Expr::Nested(inner) | Expr::Cast { expr: inner, .. } | Expr::Collate { expr: inner, .. } => {
            return own_name(inner, json_arrows);
        }
        Expr::Case { else_result, .. } => return own_name(else_result.as_ref()?, json_arrows),
        Expr::CompoundFieldAccess { access_chain, .. }
            if access_chain.iter().any(|step| json_arrows.contains(&step.span())) =>
        {
            return None;
        }
        Expr::CompoundFieldAccess { root, access_chain } => {
            return access_chain.iter().rev().find_map(field_name).or_else(|| own_name(root, json_arrows));
        }
        Expr::Subquery(query) => return first_column(query, json_arrows),
        Expr::Exists { negated: false, .. } => "EXISTS",
        Expr::Array(_) => "ARRAY",
        Expr::Tuple(_) => "ROW",
        Expr::AtTimeZone { .. } => "TIMEZONE",
        Expr::Extract { .. } => "EXTRACT",
        Expr::Ceil { .. } => "CEIL",
        Expr::Floor { .. } => "FLOOR",
        Expr::Position { .. } => "POSITION",
        Expr::Substring { shorthand: true, .. } => "SUBSTR",
        Expr::Substring { .. } => "SUBSTRING",
        Expr::Overlay { .. } => "OVERLAY",
        Expr::Trim { trim_where: Some(TrimWhereField::Leading), .. } => "LTRIM",
        Expr::Trim { trim_where: Some(TrimWhereField::Trailing), .. } => "RTRIM",
        Expr::Trim { .. } => "BTRIM",
        _ => return None,
    };
    Some(name.to_owned())
}

fn field_name(step: &AccessExpr) -> Option<String> {
    match step {
        AccessExpr::Dot(name) => own_name(name, &[]),
        AccessExpr::Subscript(Subscript::Index { index: Expr::Value(marker) }) => match &marker.value {
            Value::NationalStringLiteral(name) | Value::HexStringLiteral(name) => Some(name.clone()),
            _ => None,
        },
        AccessExpr::Subscript(_) => None,
    }
}

fn first_column(query: &Query, json_arrows: &[Span]) -> Option<String> {
    let mut body = &*query.body;
    loop {
        body = match body {
            SetExpr::Query(inner) => &inner.body,
            SetExpr::SetOperation { left, .. } => left,
            SetExpr::Select(select) => {
                return match select.projection.first()? {
                    SelectItem::ExprWithAlias { alias, .. } => Some(spelled(alias)),
                    SelectItem::UnnamedExpr(expression) => Some(column_name(expression, json_arrows)),
                    _ => None,
                };
            }
            _ => return Some("COLUMN1".to_owned()),
        };
    }
}

fn weak_name(expression: &Expr) -> Option<String> {
    let written = match expression {
        Expr::Nested(inner) | Expr::CompoundFieldAccess { root: inner, .. } => return weak_name(inner),
        Expr::Case { .. } => "CASE".to_owned(),
        Expr::Interval(_) => "INTERVAL".to_owned(),
        Expr::Cast { data_type, .. } => data_type.to_string(),
        Expr::TypedString(typed) => typed.data_type.to_string(),
        _ => return None,
    };
    let name = match written.trim_end_matches(" ARRAY").split(['(', '[']).next()? {
        _ if written.ends_with(" WITH TIME ZONE") => "TIMESTAMPTZ",
        "SMALLINT" => "INT2",
        "INT" | "INTEGER" => "INT4",
        "BIGINT" => "INT8",
        "REAL" => "FLOAT4",
        "FLOAT" | "DOUBLE PRECISION" => "FLOAT8",
        "DECIMAL" | "DEC" => "NUMERIC",
        "BOOLEAN" => "BOOL",
        "CHAR" | "CHARACTER" => "BPCHAR",
        "CHARACTER VARYING" => "VARCHAR",
        name => name.trim_end_matches(" WITHOUT TIME ZONE").rsplit('.').next()?.trim_matches(['"', '`']),
    };
    Some(name.to_owned())
}
