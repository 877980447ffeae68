//! Binds the functions and operators that have a syntax of their own, such as `LIKE` and `EXTRACT`.

use super::binder::{Binder, Bound, unsupported};
use super::typed::Typed;
use datafusion::sql::sqlparser::ast::{self, CeilFloorKind, DateTimeField, TrimWhereField};

impl<'a> Binder<'a> {
    pub(super) fn like(&mut self, expression: &'a ast::Expr) -> Bound<Typed> {
        let (operator, negated, is_any, text, pattern, escape) = match expression {
            ast::Expr::Like { negated, any, expr, pattern, escape_char } => {
                ("~~", negated, *any, expr, pattern, escape_char)
            }
            ast::Expr::ILike { negated, any, expr, pattern, escape_char } => {
                ("~~*", negated, *any, expr, pattern, escape_char)
            }
            ast::Expr::SimilarTo { negated, expr, pattern, escape_char } => {
                ("~", negated, false, expr, pattern, escape_char)
            }
            other => return unsupported(other),
        };
        let symbol = format!("{}{operator}", if *negated { "!" } else { "" });
        if is_any {
            return self.quantified(text, &symbol, pattern, false);
        }
        if let ast::Expr::Function(call) = &**pattern
            && call.name.to_string() == "ALL"
            && let [array] = super::calls::plain_arguments(call)?[..]
        {
            return self.quantified(text, &symbol, array, true);
        }
        let text = self.expression(text)?;
        let mut parts = self.expressions([pattern].into_iter().chain(escape).map(|part| &**part))?;
        let pattern = match operator {
            "~" => self.resolved("similar_to_escape", parts)?,
            _ if escape.is_some() => self.resolved("like_escape", parts)?,
            _ => parts.remove(0),
        };
        self.resolved(&symbol, vec![text, pattern])
    }

    /// Binds the standard's syntax for a function.
    pub(super) fn special_call(&mut self, expression: &'a ast::Expr) -> Bound<Typed> {
        use ast::Expr as Syntax;
        let mut arguments = Vec::new();
        let (name, operands): (&str, Vec<&ast::Expr>) = match expression {
            Syntax::AtTimeZone { timestamp, time_zone } => ("timezone", vec![time_zone, timestamp]),
            Syntax::Extract { field, expr, .. } => {
                arguments.push(Typed::text(&field.to_string().trim_matches(['\'', '"']).to_lowercase()));
                ("extract", vec![expr])
            }
            Syntax::Ceil { expr, field: CeilFloorKind::DateTimeField(DateTimeField::NoDateTime) } => {
                ("ceil", vec![expr])
            }
            Syntax::Floor { expr, field: CeilFloorKind::DateTimeField(DateTimeField::NoDateTime) } => {
                ("floor", vec![expr])
            }
            Syntax::Position { expr, r#in } => ("strpos", vec![r#in, expr]),
            Syntax::Substring { expr, substring_from, substring_for, shorthand, .. } => {
                arguments.push(self.expression(expr)?);
                if substring_from.is_none() {
                    arguments.push(Typed::integer(1));
                }
                (
                    if *shorthand { "substr" } else { "substring" },
                    substring_from.iter().chain(substring_for).map(|part| &**part).collect(),
                )
            }
            Syntax::Trim { trim_where, trim_what, expr, trim_characters } => {
                let name = match trim_where {
                    Some(TrimWhereField::Leading) => "ltrim",
                    Some(TrimWhereField::Trailing) => "rtrim",
                    _ => "btrim",
                };
                (
                    name,
                    [&**expr]
                        .into_iter()
                        .chain(trim_what.as_deref())
                        .chain(trim_characters.iter().flatten())
                        .collect(),
                )
            }
            Syntax::Overlay { expr, overlay_what, overlay_from, overlay_for } => (
                "overlay",
                [expr, overlay_what, overlay_from]
                    .into_iter()
                    .chain(overlay_for)
                    .map(|part| &**part)
                    .collect(),
            ),
            other => return unsupported(format_args!("the expression {other}")),
        };
        arguments.extend(self.expressions(operands)?);
        self.scalar_call(name, arguments)
    }
}
