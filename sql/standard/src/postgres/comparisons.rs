//! Binds comparisons of values and of rows: the operators, `BETWEEN`, `IN`, `ANY` and `ALL`.

use datafusion::logical_expr::{Expr, Operator, binary_expr, lit};
use datafusion::sql::sqlparser::ast;
use tidemill_sql_core::schema::{ROWTIME, SqlType, is_window_bound};
use tidemill_sql_core::value::{Value, parse_time_text};
use tidemill_sql_postgres::{KeyNeed, comparison_type, internal, widened};

use super::binder::{Binder, Bound, Positioned, error, unsupported};
use super::calls::plain_arguments;
use super::expressions::unnested;
use super::extension_types::pattern_operator;
use super::typed::{Typed, array_of};

/// Returns the comparison that an operator such as `<=` stands for.
pub(super) fn comparison_of(symbol: &str) -> Option<Operator> {
    Some(match symbol {
        "=" => Operator::Eq,
        "<>" => Operator::NotEq,
        "<" => Operator::Lt,
        "<=" => Operator::LtEq,
        ">" => Operator::Gt,
        ">=" => Operator::GtEq,
        _ => return None,
    })
}

/// Returns the strict form of a comparison of order.
fn strict(comparison: Operator) -> Option<Operator> {
    match comparison {
        Operator::Lt | Operator::LtEq => Some(Operator::Lt),
        Operator::Gt | Operator::GtEq => Some(Operator::Gt),
        _ => None,
    }
}

/// Returns the items of `(a, b)` or `ROW(a, b)`.
pub(super) fn row_items(expression: &ast::Expr) -> Option<Vec<&ast::Expr>> {
    match unnested(expression) {
        ast::Expr::Tuple(items) => Some(items.iter().collect()),
        ast::Expr::Function(call) if call.name.to_string() == "ROW" => plain_arguments(call).ok(),
        _ => None,
    }
}

/// Joins conditions in a balanced tree, so that a long list needs little stack.
fn balanced(mut conditions: Vec<Expr>, join: fn(Expr, Expr) -> Expr) -> Expr {
    match conditions.len() {
        0 | 1 => conditions.pop().unwrap_or(lit(true)),
        count => {
            let second = conditions.split_off(count / 2);
            join(balanced(conditions, join), balanced(second, join))
        }
    }
}

/// ksqlDB's times in milliseconds can be compared with the text of a timestamp.
fn as_millis(column: &Typed, other: Typed) -> Typed {
    let name = if let Expr::Column(column) = &column.expr {
        column.name.split('#').next().unwrap_or_default()
    } else {
        ""
    };
    let text = other
        .untyped_text()
        .filter(|text| (name == ROWTIME || is_window_bound(name)) && text.parse::<i64>().is_err());
    match text.map(|text| parse_time_text(text.trim(), &SqlType::Timestamp)) {
        Some(Ok(Value::Timestamp(millis))) => Typed::new(lit(millis), SqlType::Bigint),
        _ => other,
    }
}

impl<'a> Binder<'a> {
    /// Returns the items of a row constructor, or else the one value.
    pub(super) fn operands(&mut self, expression: &'a ast::Expr) -> Bound<Vec<Typed>> {
        let Some(items) = row_items(expression) else { return self.expressions([expression]) };
        let mut values = Vec::new();
        for item in items {
            match item {
                ast::Expr::QualifiedWildcard(name, _) => values.extend(
                    self.columns_of(&super::from::last_name(name))?.into_iter().map(|(_, value)| value),
                ),
                _ => values.push(self.expression(item)?),
            }
        }
        Ok(values)
    }

    /// Converts two values to the type in which they are compared.
    fn comparable(&self, left: Typed, operator: &str, right: Typed) -> Bound<[Typed; 2]> {
        let [left, right] = <[Typed; 2]>::try_from(self.as_oids(vec![left, right])?).expect("two operands");
        let right = as_millis(&left, right);
        let left = as_millis(&right, left);
        let left_kind = left.kind.clone().or(right.kind.clone()).unwrap_or(SqlType::String);
        let right = self.narrowed(self.typed_like(right, &left_kind)?, &left_kind)?;
        let left = self.narrowed(self.typed_like(left, &right.settled_kind())?, &right.settled_kind())?;
        let Some(kind) = comparison_type(&left.settled_kind(), &right.settled_kind()) else {
            return error(format!(
                "operator does not exist: {} {operator} {}",
                left.type_name(),
                right.type_name()
            ));
        };
        Ok([self.convert(left, &kind)?, self.convert(right, &kind)?])
    }

    /// Returns two expressions whose stored values compare as the operands do.
    pub(super) fn keys(&self, left: Typed, comparison: Operator, right: Typed) -> Bound<[Expr; 2]> {
        let [left, right] = self.comparable(left, &comparison.to_string(), right)?;
        // DataFusion does not treat the NULL elements of containers as equal everywhere.
        let is_container =
            matches!(left.kind, Some(SqlType::Array(_) | SqlType::Struct(_) | SqlType::Map(..)));
        let need = if strict(comparison).is_some() || is_container {
            KeyNeed::Order
        } else {
            KeyNeed::OrderAndEquality
        };
        Ok([self.key(left, need)?, self.key(right, need)?])
    }

    pub(super) fn compare(&self, left: Typed, comparison: Operator, right: Typed) -> Bound<Expr> {
        let [left, right] = self.keys(left, comparison, right)?;
        Ok(binary_expr(left, comparison, right))
    }

    /// Rows are equal if all their items are. Their order is that of the first items that differ.
    pub(super) fn compare_rows(
        &mut self,
        mut left: Vec<Typed>,
        comparison: Operator,
        mut right: Vec<Typed>,
    ) -> Bound<Expr> {
        if left.len() != right.len() {
            return error("unequal number of entries in row expressions");
        }
        let (Some(last_left), Some(last_right)) = (left.pop(), right.pop()) else {
            return error("cannot compare rows of zero length");
        };
        let mut result = self.compare(last_left, comparison, last_right)?;
        for (left, right) in left.into_iter().zip(right).rev() {
            result = match (comparison, strict(comparison)) {
                (_, Some(strict)) => {
                    let [same_left, same_right] = [self.copy(&left)?, self.copy(&right)?];
                    self.compare(left, strict, right)?
                        .or(self.compare(same_left, Operator::Eq, same_right)?.and(result))
                }
                (Operator::Eq | Operator::IsNotDistinctFrom, _) => {
                    self.compare(left, comparison, right)?.and(result)
                }
                _ => self.compare(left, comparison, right)?.or(result),
            };
        }
        Ok(result)
    }

    /// Binds the other side of a comparison with `count` items, which may be a subquery with as many columns.
    fn counterpart(&mut self, expression: &'a ast::Expr, count: usize) -> Bound<Vec<Typed>> {
        match unnested(expression) {
            ast::Expr::Subquery(query) if count > 1 => self.row_subquery(query),
            _ => self.operands(expression),
        }
    }

    /// Compares items with an expression. If only one side is a row constructor, both are compared as values.
    fn compare_with(
        &mut self,
        mut left: Vec<Typed>,
        comparison: Operator,
        right: &'a ast::Expr,
    ) -> Bound<Expr> {
        let mut right = self.counterpart(right, left.len())?;
        let is_row = |side: &[Typed]| matches!(side, [Typed { kind: Some(SqlType::Struct(_)), .. }]);
        if is_row(&left) && !is_row(&right) && right.iter().any(|item| item.kind.is_some()) {
            right = vec![self.anonymous_row(right)?];
        } else if is_row(&right) && !is_row(&left) && left.iter().any(|item| item.kind.is_some()) {
            left = vec![self.anonymous_row(left)?];
        }
        self.compare_rows(left, comparison, right)
    }

    pub(super) fn comparison(
        &mut self,
        left: &'a ast::Expr,
        comparison: Operator,
        right: &'a ast::Expr,
    ) -> Bound<Typed> {
        let left = self.operands(left)?;
        self.compare_with(left, comparison, right).map(Typed::boolean)
    }

    fn copies(&mut self, items: &[Typed]) -> Bound<Vec<Typed>> {
        items.iter().map(|item| self.copy(item)).collect()
    }

    pub(super) fn between(
        &mut self,
        value: &'a ast::Expr,
        low: &'a ast::Expr,
        high: &'a ast::Expr,
    ) -> Bound<Expr> {
        let value = self.operands(value)?;
        let copy = self.copies(&value)?;
        Ok(self.compare_with(copy, Operator::GtEq, low)?.and(self.compare_with(
            value,
            Operator::LtEq,
            high,
        )?))
    }

    pub(super) fn in_list(&mut self, value: &'a ast::Expr, list: &'a [ast::Expr]) -> Bound<Expr> {
        let value = self.operands(value)?;
        if value.len() > 1 || list.iter().any(|item| row_items(item).is_some()) {
            let test = |item: &'a ast::Expr| {
                self.copies(&value).and_then(|copy| self.compare_with(copy, Operator::Eq, item)).at(item)
            };
            return Ok(balanced(list.iter().map(test).collect::<Bound<_>>()?, Expr::or));
        }
        let items = self.expressions(list)?;
        let (constants, others): (Vec<Typed>, Vec<Typed>) =
            items.into_iter().partition(|item| item.constant().is_some());
        let mut tests = Vec::new();
        if let [only] = &constants[..] {
            tests.push(self.compare(value[0].clone(), Operator::Eq, only.clone())?);
        } else if !constants.is_empty() {
            let constants = constants.into_iter().map(|constant| as_millis(&value[0], constant));
            let (all, _) =
                self.unify(self.as_oids(value.iter().cloned().chain(constants).collect())?, "IN")?;
            let mut keys = all.into_iter().map(|item| self.equality_key(item)).collect::<Bound<Vec<_>>>()?;
            tests.push(keys.remove(0).in_list(keys, false));
        }
        for other in others {
            let copy = self.copy(&value[0])?;
            tests.push(self.compare(copy, Operator::Eq, other)?);
        }
        Ok(balanced(tests, Expr::or))
    }

    /// Binds `value operator ANY (..)` or `ALL (..)`, of an array or a subquery.
    pub(super) fn quantified(
        &mut self,
        value: &'a ast::Expr,
        operator: &str,
        source: &'a ast::Expr,
        is_all: bool,
    ) -> Bound<Typed> {
        let comparison = comparison_of(operator);
        if let (ast::Expr::Subquery(query), Some(comparison)) = (unnested(source), comparison) {
            return Ok(Typed::boolean(if is_all {
                !self.any_row(value, comparison.negate().expect("a comparison has a negation"), query)?
            } else {
                self.any_row(value, comparison, query)?
            }));
        }
        let value = self.expression(value)?;
        let value = self.as_oid(value)?;
        let array = self.expression(source)?;
        let array = self.as_array(array)?;
        let element = match &array.kind {
            Some(SqlType::Array(element)) => SqlType::clone(element),
            None => widened(&value.settled_kind()),
            Some(_) => return error("ANY and ALL need an array or a subquery on the right side"),
        };
        let array = self.convert(array, &array_of(element.clone()))?;
        let value = self.typed_like(value, &element)?;
        let operator = pattern_operator(operator, std::slice::from_ref(&value));
        let kind = comparison_type(&value.settled_kind(), &element);
        let is_pattern =
            operator.trim_start_matches('!').trim_end_matches('*').bytes().all(|symbol| symbol == b'~');
        let Some(kind) = kind.filter(|kind| comparison.is_some() || (is_pattern && *kind == SqlType::String))
        else {
            return unsupported(format_args!(
                "{} {operator} ANY or ALL of {}",
                value.type_name(),
                array.type_name()
            ));
        };
        self.order_key(value.clone())?;
        let arguments = vec![
            self.convert(value, &kind)?,
            self.convert(array, &array_of(kind))?,
            Typed::text(operator),
            Typed::flag(is_all),
        ];
        self.call(internal::QUANTIFIED, arguments, SqlType::Boolean)
    }
}
