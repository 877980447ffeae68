//! Converts DataFusion's expressions to their stored form.

use datafusion::arrow::datatypes::DataType;
use datafusion::common::{Column, DFSchema, Result, ScalarValue};
use datafusion::logical_expr::expr::Like;
use datafusion::logical_expr::{Expr, ExprSchemable};
use tidemill_sql_standard::{PostgresFunction, Template, arrow_type, clock_function};

use super::hidden_subquery::HiddenSubquery;
use super::time_conditions::misplaced_clock;
use super::unsupported;
use crate::plan::Field;
use crate::scalar::{Function, Literal, Scalar};

/// The columns that an expression may read.
pub(super) struct ColumnScope<'a> {
    pub(super) schema: &'a DFSchema,
    /// The stored columns of `schema`.
    pub(super) fields: &'a [Field],
    /// The columns of the enclosing query, and their stored forms.
    pub(super) outer: &'a [(Column, Field)],
    /// The subqueries that are already planned, and their results.
    pub(super) subqueries: &'a [(Expr, Scalar)],
}

/// Gives a stored value the type that DataFusion expects. Rows have only the types of SQL columns.
pub(super) fn as_type(value: Scalar, stored: &Field, expected: &DataType) -> Result<Scalar> {
    match expected {
        DataType::Null => Scalar::literal(ScalarValue::Null),
        _ if arrow_type(&stored.kind) == *expected => Ok(value),
        _ => Ok(value.passed_to(Function::Cast(expected.to_string()))),
    }
}

fn negated_if(is_negated: bool, test: Scalar) -> Scalar {
    if is_negated { test.passed_to(Function::Not) } else { test }
}

impl ColumnScope<'_> {
    /// Converts an expression whose result is stored, so that a column needs no cast.
    pub(super) fn stored(&self, expression: &Expr) -> Result<Scalar> {
        match expression {
            Expr::Alias(alias) => self.stored(&alias.expr),
            Expr::Column(column) => self.schema.index_of_column(column).map(Scalar::Column),
            Expr::OuterReferenceColumn(_, column) => self.outer_position(column).map(Scalar::Outer),
            // A rank is unsigned in DataFusion, but already stored as a `BIGINT`.
            Expr::Cast(cast)
                if let Expr::Column(column) = &*cast.expr
                    && cast.expr.get_type(self.schema)? == DataType::UInt64
                    && *cast.field.data_type() == DataType::Int64 =>
            {
                self.schema.index_of_column(column).map(Scalar::Column)
            }
            other => self.scalar(other),
        }
    }

    fn outer_position(&self, column: &Column) -> Result<usize> {
        let found = self.outer.iter().position(|(known, _)| known == column);
        found.map_or_else(
            || unsupported(format!("the reference to {column} from this subquery"), &column.name),
            Ok,
        )
    }

    fn call<'e>(&self, function: Function, arguments: impl IntoIterator<Item = &'e Expr>) -> Result<Scalar> {
        Ok(Scalar::Call(
            function,
            arguments.into_iter().map(|argument| self.scalar(argument)).collect::<Result<_>>()?,
        ))
    }

    fn like(&self, like: &Like, is_similar: bool) -> Result<Scalar> {
        let function =
            Function::Like { is_similar, ignores_case: like.case_insensitive, escape: like.escape_char };
        Ok(negated_if(like.negated, self.call(function, [&*like.expr, &like.pattern])?))
    }

    fn case(&self, case: &datafusion::logical_expr::Case) -> Result<Scalar> {
        let mut parts = Vec::new();
        for (when, then) in &case.when_then_expr {
            let when = Expr::clone(when);
            parts.push(if let Some(operand) = &case.expr { Expr::clone(operand).eq(when) } else { when });
            parts.push(Expr::clone(then));
        }
        self.call(Function::Case, parts.iter().chain(case.else_expr.as_deref()))
    }

    pub(super) fn scalar(&self, expression: &Expr) -> Result<Scalar> {
        let test = |function, operand: &Expr, is_negated| {
            Ok(negated_if(is_negated, self.call(function, [operand])?))
        };
        match expression {
            Expr::Alias(alias) => self.scalar(&alias.expr),
            Expr::Column(column) => {
                let position = self.schema.index_of_column(column)?;
                as_type(Scalar::Column(position), &self.fields[position], &expression.get_type(self.schema)?)
            }
            Expr::OuterReferenceColumn(field, column) => {
                let position = self.outer_position(column)?;
                as_type(Scalar::Outer(position), &self.outer[position].1, field.data_type())
            }
            Expr::Literal(value, _) => Literal::of(value).map(Scalar::Literal),
            Expr::BinaryExpr(binary) => {
                self.call(Function::Binary(binary.op.to_string()), [&*binary.left, &binary.right])
            }
            Expr::Like(like) => self.like(like, false),
            Expr::SimilarTo(like) => self.like(like, true),
            Expr::Not(operand) => test(Function::Not, operand, false),
            Expr::Negative(operand) => test(Function::Negative, operand, false),
            Expr::IsNull(operand) | Expr::IsUnknown(operand) => test(Function::IsNull, operand, false),
            Expr::IsNotNull(operand) | Expr::IsNotUnknown(operand) => test(Function::IsNull, operand, true),
            Expr::IsTrue(operand) => test(Function::IsTrue, operand, false),
            Expr::IsNotTrue(operand) => test(Function::IsTrue, operand, true),
            Expr::IsFalse(operand) => test(Function::IsFalse, operand, false),
            Expr::IsNotFalse(operand) => test(Function::IsFalse, operand, true),
            Expr::Between(range) => {
                let value = self.scalar(&range.expr)?;
                let low = self.scalar(&range.low)?;
                let high = self.scalar(&range.high)?;
                Ok(negated_if(
                    range.negated,
                    value.clone().binary(">=", low).binary(Scalar::AND, value.binary("<=", high)),
                ))
            }
            Expr::Case(case) => self.case(case),
            Expr::Cast(cast) => test(Function::Cast(cast.field.data_type().to_string()), &cast.expr, false),
            Expr::TryCast(cast) => {
                test(Function::TryCast(cast.field.data_type().to_string()), &cast.expr, false)
            }
            Expr::InList(list) => Ok(negated_if(
                list.negated,
                self.call(Function::In, [&*list.expr].into_iter().chain(&list.list))?,
            )),
            Expr::ScalarFunction(_) if let Some(function) = clock_function(expression) => {
                misplaced_clock(function)
            }
            Expr::ScalarFunction(_) if HiddenSubquery::of(expression).is_some() => {
                let planned = self.subqueries.iter().find(|(known, _)| known == expression);
                planned.map_or_else(
                    || unsupported("a subquery in this position", "SELECT"),
                    |(_, result)| Ok(result.clone()),
                )
            }
            Expr::ScalarFunction(call) if let Some(resolved) = PostgresFunction::resolved(&call.func) => {
                self.call(Function::Postgres(resolved.clone()), &call.args)
            }
            Expr::ScalarFunction(call) => {
                let function = Template::of(&call.func)
                    .map_or_else(|| Function::Named(call.name().to_owned()), Function::Template);
                self.call(function, &call.args)
            }
            Expr::GroupingSet(_) => {
                let text = expression.to_string();
                let word = text.split([' ', '(']).next().unwrap_or_default();
                unsupported("GROUPING SETS, ROLLUP and CUBE; write a UNION ALL of the groupings", word)
            }
            other => unsupported(format!("the expression {other}"), "SELECT"),
        }
    }
}
