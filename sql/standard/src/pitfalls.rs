//! Corrects or rejects Postgres syntax that DataFusion accepts with another meaning.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{DataType, ExactNumberInfo, Expr, FunctionArguments, Spanned as _};

use super::foreign_syntax::at;
use super::syntax_pass::SyntaxPass;

/// Breaks with the message for a rejected query.
pub(super) struct Pitfalls;

impl SyntaxPass for Pitfalls {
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
