//! Binds an expression: literals, logic, `CASE`, arrays, and the syntax that stands for a function.

use datafusion::logical_expr::expr::Case;
use datafusion::logical_expr::{Expr, Operator, lit};
use datafusion::sql::sqlparser::ast::{self, AccessExpr, BinaryOperator, Spanned, Subscript, UnaryOperator};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_postgres::internal;

use super::binder::{Binder, Bound, Positioned, error, unsupported};
use super::comparisons::{comparison_of, row_items};
use super::scope::Clause;
use super::system_types::is_vector;
use super::typed::{Typed, array_of};

/// An unoptimized build needs large frames, and expressions nest deeply.
const MIN_STACK_BYTES: usize = 256 << 10;
const STACK_GROWTH_BYTES: usize = 2 << 20;

pub(super) fn unnested(mut expression: &ast::Expr) -> &ast::Expr {
    while let ast::Expr::Nested(inner) = expression {
        expression = inner;
    }
    expression
}

pub(super) fn negated_if(is_negated: bool, test: Expr) -> Typed {
    Typed::boolean(if is_negated { !test } else { test })
}

/// An integer is an `integer` or `bigint` if it fits, and otherwise a `numeric`.
fn number(digits: &str) -> Bound<Typed> {
    let digits = &digits.replace('_', "");
    match (digits.parse::<i32>(), digits.parse::<i64>()) {
        (Ok(number), _) => Ok(Typed::integer(number)),
        (_, Ok(number)) => Ok(Typed::new(lit(number), SqlType::Bigint)),
        _ => Typed::number(digits),
    }
}

pub(super) fn literal(value: &ast::Value) -> Bound<Typed> {
    use ast::Value::{
        Boolean, DollarQuotedString, EscapedStringLiteral, Null, Number, SingleQuotedString,
        UnicodeStringLiteral,
    };
    match value {
        Number(digits, false) => number(digits),
        SingleQuotedString(text) | EscapedStringLiteral(text) | UnicodeStringLiteral(text) => {
            Ok(Typed::untyped(Some(text.clone())))
        }
        DollarQuotedString(quoted) => Ok(Typed::untyped(Some(quoted.value.clone()))),
        Boolean(value) => Ok(Typed::flag(*value)),
        Null => Ok(Typed::untyped(None)),
        other => unsupported(format_args!("the literal {other}")),
    }
}

impl<'a> Binder<'a> {
    pub(super) fn expression(&mut self, expression: &'a ast::Expr) -> Bound<Typed> {
        stacker::maybe_grow(MIN_STACK_BYTES, STACK_GROWTH_BYTES, || self.dispatch(expression)).at(expression)
    }

    pub(super) fn expressions(
        &mut self,
        expressions: impl IntoIterator<Item = &'a ast::Expr>,
    ) -> Bound<Vec<Typed>> {
        expressions.into_iter().map(|expression| self.expression(expression)).collect()
    }

    pub(super) fn boolean(&mut self, expression: &'a ast::Expr, clause: &str) -> Bound<Expr> {
        let typed = self.expression(expression)?;
        Ok(self.coerce(typed, &SqlType::Boolean, clause).at(expression)?.expr)
    }

    /// Binds a condition for which NULL is as good as false.
    pub(super) fn condition(&mut self, expression: &'a ast::Expr, clause: &str) -> Bound<Expr> {
        match unnested(expression) {
            ast::Expr::BinaryOp { left, op: BinaryOperator::And, right } => {
                Ok(self.condition(left, "AND")?.and(self.condition(right, "AND")?))
            }
            ast::Expr::InSubquery { expr, subquery, negated: false } if row_items(expr).is_some() => {
                self.has_matching_row(expr, subquery).at(expression)
            }
            _ => self.boolean(expression, clause),
        }
    }

    fn dispatch(&mut self, expression: &'a ast::Expr) -> Bound<Typed> {
        use ast::Expr as Syntax;
        match expression {
            Syntax::Nested(inner) => self.expression(inner),
            Syntax::Identifier(name) => self.named(std::slice::from_ref(name)),
            Syntax::CompoundIdentifier(names) => self.named(names),
            Syntax::QualifiedWildcard(name, _) => self.whole_row(&super::from::last_name(name)),
            Syntax::Value(value) if let ast::Value::Placeholder(name) = &value.value => self.parameter(name),
            Syntax::Value(value) => literal(&value.value),
            Syntax::CompoundFieldAccess { root, access_chain } => self.access(root, access_chain),
            Syntax::UnaryOp { op, expr } => self.unary(*op, expr),
            Syntax::BinaryOp { left, op, right } => self.binary(left, op, right),
            Syntax::IsTrue(operand) => Ok(Typed::boolean(self.boolean(operand, "IS TRUE")?.is_true())),
            Syntax::IsNotTrue(operand) => {
                Ok(Typed::boolean(self.boolean(operand, "IS NOT TRUE")?.is_not_true()))
            }
            Syntax::IsFalse(operand) => Ok(Typed::boolean(self.boolean(operand, "IS FALSE")?.is_false())),
            Syntax::IsNotFalse(operand) => {
                Ok(Typed::boolean(self.boolean(operand, "IS NOT FALSE")?.is_not_false()))
            }
            Syntax::IsUnknown(operand) => Ok(Typed::boolean(self.boolean(operand, "IS UNKNOWN")?.is_null())),
            Syntax::IsNotUnknown(operand) => {
                Ok(Typed::boolean(self.boolean(operand, "IS NOT UNKNOWN")?.is_not_null()))
            }
            Syntax::IsNull(operand) => self.null_test(operand, Expr::is_null),
            Syntax::IsNotNull(operand) => self.null_test(operand, Expr::is_not_null),
            Syntax::IsDistinctFrom(left, right) => self.comparison(left, Operator::IsDistinctFrom, right),
            Syntax::IsNotDistinctFrom(left, right) => {
                self.comparison(left, Operator::IsNotDistinctFrom, right)
            }
            Syntax::Between { expr, negated, low, high } => {
                Ok(negated_if(*negated, self.between(expr, low, high)?))
            }
            Syntax::InList { expr, list, negated } => Ok(negated_if(*negated, self.in_list(expr, list)?)),
            Syntax::InSubquery { expr, subquery, negated } => {
                Ok(negated_if(*negated, self.any_row(expr, Operator::Eq, subquery)?))
            }
            Syntax::AnyOp { left, compare_op, right, .. } => {
                self.quantified(left, &compare_op.to_string(), right, false)
            }
            Syntax::AllOp { left, compare_op, right } => {
                self.quantified(left, &compare_op.to_string(), right, true)
            }
            Syntax::Exists { subquery, negated } => Ok(negated_if(*negated, self.exists(subquery)?)),
            Syntax::Subquery(subquery) => self.scalar_subquery(subquery),
            Syntax::Case { operand, conditions, else_result, .. } => self
                .limited_to(Clause::Window, |binder| {
                    binder.case(operand.as_deref(), conditions, else_result.as_deref())
                }),
            Syntax::Cast { kind, expr, data_type, format: None } => self.written_cast(expr, data_type, kind),
            Syntax::TypedString(typed) => self.cast(literal(&typed.value.value)?, &typed.data_type),
            Syntax::Interval(interval) => self.interval(interval),
            Syntax::Array(array) if array.named || !array.elem.is_empty() => {
                let elements = self.expressions(&array.elem)?;
                self.array(elements)
            }
            Syntax::Tuple(items) => {
                let values = self.expressions(items)?;
                self.anonymous_row(values)
            }
            Syntax::Collate { expr, collation } if super::from::last_name(collation) == "DEFAULT" => {
                self.expression(expr)
            }
            Syntax::Collate { expr, collation }
                if ["C", "POSIX", "UCS_BASIC"].contains(&&*super::from::last_name(collation)) =>
            {
                self.collations += 1;
                self.expression(expr)
            }
            Syntax::Collate { collation, .. } => error(format!(
                "the collation {collation} is not supported; text is compared by code point, as in \"C\""
            )),
            Syntax::Function(call) => self.function(call),
            Syntax::ILike { .. } => self.without_collation("ILIKE", |binder| binder.like(expression)),
            Syntax::Like { .. } | Syntax::SimilarTo { .. } => self.like(expression),
            _ => self.special_call(expression),
        }
    }

    /// Binds a call that ignores or changes case. With the collation `C`, Postgres would do so only for ASCII.
    pub(super) fn without_collation<T>(
        &mut self,
        name: &str,
        bind: impl FnOnce(&mut Self) -> Bound<T>,
    ) -> Bound<T> {
        let earlier = self.collations;
        let bound = bind(self)?;
        if self.collations > earlier { unsupported(format_args!("COLLATE within {name}")) } else { Ok(bound) }
    }

    fn unary(&mut self, operator: UnaryOperator, operand: &'a ast::Expr) -> Bound<Typed> {
        match (operator, operand) {
            (UnaryOperator::Not, _) => Ok(Typed::boolean(!self.boolean(operand, "NOT")?)),
            (UnaryOperator::Minus, ast::Expr::Value(value))
                if let ast::Value::Number(digits, false) = &value.value =>
            {
                number(&format!("-{digits}"))
            }
            // A sign binds more tightly than `^`, although sqlparser applies it to the power.
            (UnaryOperator::Minus, ast::Expr::BinaryOp { left, op: BinaryOperator::PGExp, right }) => {
                let operands = vec![self.unary(operator, left)?, self.expression(right)?];
                self.resolved("^", operands)
            }
            // The other prefix operators bind less tightly than arithmetic does, and sqlparser applies them too early.
            (UnaryOperator::Minus | UnaryOperator::Plus, _)
            | (
                _,
                ast::Expr::Nested(_)
                | ast::Expr::Identifier(_)
                | ast::Expr::CompoundIdentifier(_)
                | ast::Expr::Value(_)
                | ast::Expr::Cast { .. }
                | ast::Expr::UnaryOp { .. }
                | ast::Expr::Function(_),
            ) => {
                let operand = self.expression(operand)?;
                self.resolved(&operator.to_string(), vec![operand])
            }
            _ => error(format!("put the operand of {operator} in parentheses")),
        }
    }

    fn binary(
        &mut self,
        left: &'a ast::Expr,
        operator: &BinaryOperator,
        right: &'a ast::Expr,
    ) -> Bound<Typed> {
        let symbol = match operator {
            BinaryOperator::PGCustomBinaryOperator(name) if let [_, symbol] = &name[..] => symbol.clone(),
            _ => operator.to_string(),
        };
        if let Some(comparison) = comparison_of(&symbol) {
            return self.comparison(left, comparison, right);
        }
        if let ast::Expr::UnaryOp { op, .. } = left
            && !matches!(op, UnaryOperator::Minus | UnaryOperator::Plus | UnaryOperator::Not)
            && ["+", "-", "*", "/", "%", "^"].contains(&&*symbol)
        {
            return error(format!("put the operand of {op} in parentheses, or {op} with its operand"));
        }
        match operator {
            BinaryOperator::And => {
                Ok(Typed::boolean(self.boolean(left, "AND")?.and(self.boolean(right, "AND")?)))
            }
            BinaryOperator::Or => {
                Ok(Typed::boolean(self.boolean(left, "OR")?.or(self.boolean(right, "OR")?)))
            }
            _ => {
                let operands = |binder: &mut Self| binder.expressions([left, right]);
                let operands = if symbol.ends_with("~*") {
                    self.without_collation(&symbol, operands)
                } else {
                    operands(self)
                }?;
                self.operator(&symbol, operands)
            }
        }
    }

    /// A row is NULL if all its fields are, and not NULL if none is.
    fn null_test(&mut self, operand: &'a ast::Expr, test: fn(Expr) -> Expr) -> Bound<Typed> {
        let is_range = matches!(unnested(operand), ast::Expr::QualifiedWildcard(..))
            || matches!(unnested(operand), ast::Expr::Identifier(name) if self.range(&name.value).is_some());
        let mut fields = self.operands(operand)?;
        // A column of ksqlDB's type STRUCT keeps the test of the whole value.
        if let [Typed { kind: Some(SqlType::Struct(declared)), .. }] = &fields[..]
            && (is_range || declared.first().is_some_and(|first| &*first.name == "F1"))
        {
            let field = |position| self.copy(&fields[0]).and_then(|row| self.field_at(row, position));
            fields = (0..declared.len()).map(field).collect::<Bound<_>>()?;
        }
        Ok(Typed::boolean(
            fields.into_iter().map(|field| test(field.expr)).reduce(Expr::and).unwrap_or(lit(true)),
        ))
    }

    fn case(
        &mut self,
        operand: Option<&'a ast::Expr>,
        branches: &'a [ast::CaseWhen],
        default: Option<&'a ast::Expr>,
    ) -> Bound<Typed> {
        let operand = operand.map(|operand| self.expression(operand)).transpose()?;
        let mut conditions = Vec::new();
        for ast::CaseWhen { condition, .. } in branches {
            conditions.push(match &operand {
                Some(operand) => {
                    let operand = self.copy(operand)?;
                    let value = self.expression(condition)?;
                    self.compare(operand, Operator::Eq, value).at(condition)?
                }
                None => self.boolean(condition, "CASE/WHEN")?,
            });
        }
        // The default comes first in the choice of the type.
        let mut results = vec![default.map_or(Ok(Typed::untyped(None)), |default| self.expression(default))?];
        results.extend(self.expressions(branches.iter().map(|branch| &branch.result))?);
        let (results, kind) = self.unify(results, "CASE")?;
        let mut results = results.into_iter().map(|result| Box::new(result.expr));
        let default = results.next();
        Ok(Typed::new(
            Expr::Case(Case::new(None, conditions.into_iter().map(Box::new).zip(results).collect(), default)),
            kind,
        ))
    }

    pub(super) fn array(&self, elements: Vec<Typed>) -> Bound<Typed> {
        if elements.is_empty() {
            return error("cannot determine type of empty array; cast it, as in ARRAY[]::integer[]");
        }
        let (elements, kind) = self.unify(elements, "ARRAY")?;
        self.call(internal::ARRAY, elements, one_dimensional(kind)?)
    }

    pub(super) fn access(&mut self, root: &'a ast::Expr, chain: &'a [AccessExpr]) -> Bound<Typed> {
        let (mut value, chain) = match (root, chain) {
            (ast::Expr::Identifier(range), [AccessExpr::Dot(ast::Expr::Identifier(name)), rest @ ..])
                if self.range(&range.value).is_some() =>
            {
                (self.qualified(&range.value, name)?, rest)
            }
            _ => (self.expression(root)?, chain),
        };
        for step in chain {
            value = match step {
                AccessExpr::Dot(ast::Expr::Identifier(name)) => self.field(value, &name.value)?,
                AccessExpr::Subscript(Subscript::Index { index }) => self.subscript(value, index)?,
                AccessExpr::Subscript(Subscript::Slice { lower_bound, upper_bound, stride: None })
                    if chain.iter().filter(|step| matches!(step, AccessExpr::Subscript(_))).count() == 1
                        && matches!(value.kind, Some(SqlType::Array(_))) =>
                {
                    let kind = value.settled_kind();
                    let lower =
                        lower_bound.as_ref().map_or(Ok(Typed::integer(1)), |bound| self.index(bound))?;
                    let upper = upper_bound
                        .as_ref()
                        .map_or(Ok(Typed::integer(i32::MAX)), |bound| self.index(bound))?;
                    self.call(internal::SLICE, vec![value, lower, upper], kind)?
                }
                other => return unsupported(format_args!("{other} on the type {}", value.type_name())),
            };
        }
        Ok(value)
    }

    fn index(&mut self, index: &'a ast::Expr) -> Bound<Typed> {
        let index = self.expression(index)?;
        self.assigned_integer(index, &SqlType::Integer, "a subscript")
    }

    /// Converts any number, as a subscript or `LIMIT` does.
    pub(super) fn assigned_integer(&self, value: Typed, to: &SqlType, clause: &str) -> Bound<Typed> {
        let is_number =
            value.kind.as_ref().is_some_and(|kind| tidemill_sql_postgres::common_type(kind, to).is_some());
        if is_number { self.convert(value, to) } else { self.coerce(value, to, clause) }
    }

    /// Also binds `value->name`, which `tokens` has made a subscript.
    fn subscript(&mut self, value: Typed, index: &'a ast::Expr) -> Bound<Typed> {
        if is_vector(&value) {
            let array = self.as_array(value)?;
            let operands = vec![self.index(index)?, Typed::integer(1)];
            let Some(SqlType::Array(element)) = array.kind.clone() else {
                return error("a vector is no array");
            };
            return self.call(internal::SUBSCRIPT, vec![array, self.resolved("+", operands)?], *element);
        }
        let marker = if let ast::Expr::Value(marker) = index { Some(&marker.value) } else { None };
        let (index, result) = match (marker, value.settled_kind()) {
            (
                Some(ast::Value::NationalStringLiteral(name) | ast::Value::HexStringLiteral(name)),
                SqlType::Struct(_),
            ) => return self.field(value, name),
            (Some(ast::Value::HexStringLiteral(_)), _) => {
                return error("put the right operand of -> in parentheses, or -> with its operands");
            }
            (Some(ast::Value::NationalStringLiteral(name)), _) => {
                let key = self.unqualified(name)?;
                self.json_arrows.push(index.span());
                return self.operator("->", vec![value, key]);
            }
            (_, SqlType::Array(element)) => (self.index(index)?, *element),
            (_, SqlType::Map(key, element)) => {
                let index = self.expression(index)?;
                (self.coerce(index, &key, "a subscript")?, *element)
            }
            (_, SqlType::JSONB) => match self.expression(index)? {
                key @ Typed {
                    kind:
                        None | Some(SqlType::String | SqlType::VARCHAR | SqlType::Integer | SqlType::SMALLINT),
                    ..
                } => (key, SqlType::JSONB),
                key => return unsupported(format_args!("a subscript of type {}", key.type_name())),
            },
            _ => return error(format!("cannot subscript type {}", value.type_name())),
        };
        self.call(internal::SUBSCRIPT, vec![value, index], result)
    }
}

/// Returns the type of an array. Postgres would make an array of arrays one array with two dimensions.
pub(super) fn one_dimensional(element: SqlType) -> Bound<SqlType> {
    match element {
        SqlType::Array(_) => unsupported("an array with several dimensions"),
        element => Ok(array_of(element)),
    }
}
