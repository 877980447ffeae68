//! Corrects or rejects Postgres syntax that DataFusion accepts with another meaning.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    DataType, ExactNumberInfo, Expr, FunctionArguments, JoinConstraint, JoinOperator, Select, SelectItem,
    Spanned as _,
};

use super::foreign_syntax::at;
use super::syntax_pass::{SyntaxPass, has_expression};

/// Breaks with the message for a rejected query.
pub(super) struct Pitfalls;

/// Returns whether a join has merged columns that its left input may pad with nulls, and `name` is one of them.
fn merges(operator: &JoinOperator, name: Option<&str>) -> bool {
    let (JoinOperator::Right(constraint)
    | JoinOperator::RightOuter(constraint)
    | JoinOperator::FullOuter(constraint)) = operator
    else {
        return false;
    };
    match constraint {
        JoinConstraint::Using(columns) => name.is_none_or(|name| {
            columns.iter().any(|column| column.to_string().trim_matches(['"', '`']) == name)
        }),
        JoinConstraint::Natural => true,
        JoinConstraint::On(_) | JoinConstraint::None => false,
    }
}

impl SyntaxPass for Pitfalls {
    /// DataFusion takes a merged column from one input, even where that input has no row.
    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<String> {
        let is_merged = |name: &str| {
            select
                .from
                .iter()
                .flat_map(|from| &from.joins)
                .any(|join| merges(&join.join_operator, Some(name)))
        };
        let mut joins = select.from.iter().flat_map(|from| &from.joins);
        let Some(join) = joins.find(|join| merges(&join.join_operator, None)) else {
            return ControlFlow::Continue(());
        };
        let reads_merged =
            |expression: &Expr| matches!(expression, Expr::Identifier(name) if is_merged(&name.value));
        if select.projection.iter().any(|item| matches!(item, SelectItem::Wildcard(_)))
            || has_expression(&*select, &reads_merged)
        {
            let advice = "join with ON, and select COALESCE(a.column, b.column)";
            return ControlFlow::Break(at(
                join.relation.span(),
                &format!(
                    "the merged columns of a RIGHT or FULL JOIN with USING or NATURAL are not supported; {advice}"
                ),
            ));
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<String> {
        match expression {
            // DataFusion's FLOAT has 32 bits.
            Expr::Cast { data_type: kind @ DataType::Float(ExactNumberInfo::None), .. } => {
                *kind = DataType::DoublePrecision
            }
            Expr::Function(call) if ["TO_CHAR", "DATE_FORMAT"].contains(&call.name.to_string().as_str()) => {
                let FunctionArguments::List(arguments) = &call.args else { return ControlFlow::Continue(()) };
                let pattern = arguments.args.get(1).map(ToString::to_string).unwrap_or_default();
                if pattern.starts_with('\'') && !pattern.contains('%') {
                    let advice = "such as '%Y-%m-%d'; FORMAT_TIMESTAMP takes one such as 'yyyy-MM-dd'";
                    return ControlFlow::Break(at(
                        call.name.span(),
                        &format!(
                            "{} would return {pattern} itself, because it takes a pattern {advice}",
                            call.name
                        ),
                    ));
                }
            }
            Expr::Substring { substring_from: Some(start), special: false, .. }
                if start.to_string().starts_with('\'') =>
            {
                let message =
                    "SUBSTRING with a pattern is not supported; use REGEXP_EXTRACT(pattern, text, group)";
                return ControlFlow::Break(at(start.span(), message));
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }
}
