//! Binds the parameters of a prepared statement, and converts the results of `INSERT` and `UPDATE` for their columns.
//!
//! A parameter with a type is a constant. One without is a placeholder, which gets the type of its first conversion, as a
//! string literal does.

use datafusion::logical_expr::Expr;
use datafusion::logical_expr::expr::Placeholder;
use tidemill_sql_core::exact::type_name;
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;
use tidemill_sql_postgres::{is_assignable, widened};

use super::binder::{Binder, Bound, error, extend};
use super::query::Rows;
use super::scope::NamedColumn;
use super::typed::Typed;
use crate::bindings::AssignedColumn;

fn index_of(placeholder: &str) -> Option<usize> {
    placeholder.strip_prefix('$')?.parse::<usize>().ok()?.checked_sub(1)
}

impl Binder<'_> {
    pub(super) fn parameter(&self, placeholder: &str) -> Bound<Typed> {
        let parameters = &self.environment.query.bindings.parameters;
        let Some(index) = index_of(placeholder).filter(|index| *index < parameters.len()) else {
            return error(format!("there is no parameter {placeholder}"));
        };
        match (&parameters[index].value, self.parameter_types.borrow()[index].clone()) {
            (Value::String(digits), Some(SqlType::NUMERIC)) => Typed::number(digits),
            (value, Some(kind)) => Typed::literal(value, kind),
            (_, None) => Ok(Typed {
                expr: Expr::Placeholder(Placeholder::new_with_field(placeholder.to_owned(), None)),
                kind: None,
            }),
        }
    }

    /// Records the type of a parameter that has none yet. Other values are ignored.
    pub(super) fn infer_parameter(&self, value: &Typed, kind: &SqlType) {
        if let Expr::Placeholder(placeholder) = &value.expr
            && let Some(index) = index_of(&placeholder.id)
        {
            self.parameter_types.borrow_mut()[index].get_or_insert_with(|| widened(kind));
        }
    }

    pub(super) fn assigned_value(&self, value: Typed, column: &AssignedColumn) -> Bound<Typed> {
        let kind = widened(&column.kind);
        if value.kind.as_ref().is_some_and(|own| !is_assignable(own, &kind)) {
            return error(format!(
                "column \"{}\" is of type {} but expression is of type {}; add a cast",
                field_name(&column.name),
                type_name(&kind),
                value.type_name()
            ));
        }
        self.convert(value, &kind)
    }

    /// Converts the result of the whole query.
    pub(super) fn assigned_rows(&mut self, mut rows: Rows) -> Bound<Rows> {
        let mut values = Vec::new();
        for (named, target) in rows.columns.iter_mut().zip(&self.environment.query.bindings.assigned) {
            let value = named.literal.take().unwrap_or_else(|| named.column.typed());
            let value = self.assigned_value(value, target)?;
            let column = self.new_column(&target.name, value.settled_kind());
            values.push(value.expr.alias(&column.id));
            *named = NamedColumn::new(&named.name, column);
        }
        Ok(Rows { plan: extend(rows.plan, values)?, ..rows })
    }
}
