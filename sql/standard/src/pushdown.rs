//! Filter pushdown: comparisons of columns with constants are added to the pull query that reads a source.
//! They may be weaker than the original condition, which DataFusion applies again.
//!
//! ```text
//! id IN ('a', 'b') AND amount > 5 AND length(note) = 3   ->   SELECT `ID` FROM `ORDERS` WHERE `ID` IN ('a', 'b') AND `AMOUNT` > 5;
//! ```

use std::ops::Range;
use std::sync::Arc;

use datafusion::logical_expr::expr::InList;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator};
use datafusion::scalar::ScalarValue;
use tidemill_sql_core::schema::Column;
use tidemill_sql_ksql::ast::{ComparisonOperator, Expression, ExpressionKind, Query};

/// The longest `IN` list that is pushed down. For longer ones the table is scanned.
pub(super) const MAX_VALUES: usize = 1_000;
/// The maximum number of pushed conditions, because the parser of a server that receives the query limits expression size.
const MAX_BOUNDS: usize = 100;

#[derive(Debug, Clone, PartialEq, Eq)]
enum Constant {
    Number(i64),
    Text(String),
}

impl Constant {
    fn literal(&self) -> Expression {
        match self {
            Self::Number(number) => Expression::integer(*number),
            Self::Text(text) => Expression::new(ExpressionKind::String(text.as_str().into())),
        }
    }
}

/// A condition on one column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ColumnPredicate {
    column: String,
    test: ValueTest,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum ValueTest {
    OneOf(Vec<Constant>),
    /// The operator is `<`, `<=`, `>` or `>=`.
    Bound(ComparisonOperator, Constant),
    /// The prefix has no wildcard and no backslash.
    Prefix(String),
}

fn constant(expression: &Expr) -> Option<Constant> {
    let Expr::Literal(value, _) = expression else { return None };
    match value {
        ScalarValue::Int32(Some(number)) => Some(Constant::Number(i64::from(*number))),
        ScalarValue::Int64(Some(number)) => Some(Constant::Number(*number)),
        _ => value.try_as_str()?.map(|text| Constant::Text(text.to_owned())),
    }
}

impl ValueTest {
    fn comparison(operator: Operator, value: Constant) -> Option<Self> {
        let operator = match operator {
            Operator::Eq => return Some(Self::OneOf(vec![value])),
            Operator::Lt => ComparisonOperator::Less,
            Operator::LtEq => ComparisonOperator::LessOrEqual,
            Operator::Gt => ComparisonOperator::Greater,
            Operator::GtEq => ComparisonOperator::GreaterOrEqual,
            _ => return None,
        };
        Some(Self::Bound(operator, value))
    }
}

impl ColumnPredicate {
    /// Converts a filter, or returns `None` if it cannot be pushed down.
    pub(super) fn of(condition: &Expr) -> Option<Self> {
        match condition {
            Expr::BinaryExpr(BinaryExpr { left, op: Operator::Or, right }) => {
                Self::of(left)?.or(Self::of(right)?)
            }
            Expr::BinaryExpr(BinaryExpr { left, op, right }) => {
                let (column, operator, value) = match (&**left, &**right) {
                    (Expr::Column(column), value) => (column, *op, value),
                    (value, Expr::Column(column)) => (column, op.swap()?, value),
                    _ => return None,
                };
                let test = ValueTest::comparison(operator, constant(value)?)?;
                Some(Self { column: column.name.clone(), test })
            }
            Expr::InList(InList { expr, list, negated: false }) if list.len() <= MAX_VALUES => {
                let Expr::Column(column) = &**expr else { return None };
                let values = list.iter().map(constant).collect::<Option<Vec<_>>>()?;
                Some(Self { column: column.name.clone(), test: ValueTest::OneOf(values) })
            }
            Expr::Like(like) if !(like.negated || like.case_insensitive) && like.escape_char.is_none() => {
                let Expr::Column(column) = &*like.expr else { return None };
                let Constant::Text(pattern) = constant(&like.pattern)? else { return None };
                // Only the literal prefix is used, because the two engines treat wildcards and escapes
                // differently.
                let prefix = pattern.split(['%', '_', '\\']).next().filter(|text| !text.is_empty())?;
                Some(Self { column: column.name.clone(), test: ValueTest::Prefix(prefix.to_owned()) })
            }
            _ => None,
        }
    }

    /// Returns whether the condition lists the values of a column.
    pub(super) fn lists_values_of(&self, column: &str) -> bool {
        self.column == column && matches!(self.test, ValueTest::OneOf(_))
    }

    /// Merges two lists of values of one column.
    fn or(mut self, other: Self) -> Option<Self> {
        let ValueTest::OneOf(values) = &mut self.test else { return None };
        let ValueTest::OneOf(other_values) = other.test else { return None };
        values.extend(other_values);
        (values.len() <= MAX_VALUES && self.column == other.column).then_some(self)
    }

    /// Returns the condition for a pull query.
    fn expression(&self) -> Expression {
        let operand = Box::new(Expression::column(self.column.as_str()));
        Expression::new(match &self.test {
            ValueTest::OneOf(values) => {
                ExpressionKind::In { operand, list: values.iter().map(Constant::literal).collect() }
            }
            ValueTest::Bound(operator, value) => ExpressionKind::Comparison {
                operator: *operator,
                left: operand,
                right: Box::new(value.literal()),
            },
            ValueTest::Prefix(prefix) => {
                let pattern = Box::new(Constant::Text(format!("{prefix}%")).literal());
                ExpressionKind::Like { operand, pattern, escape: None }
            }
        })
    }

    /// Returns the smallest range that contains all matching integers, or `None` for strings.
    fn range(&self) -> Option<Range<i64>> {
        let number = |value: &Constant| match value {
            Constant::Number(number) => Some(*number),
            Constant::Text(_) => None,
        };
        match &self.test {
            ValueTest::OneOf(values) => {
                let numbers = values.iter().map(number).collect::<Option<Vec<i64>>>()?;
                Some(*numbers.iter().min()?..numbers.iter().max()?.saturating_add(1))
            }
            ValueTest::Bound(operator, value) => {
                let bound = number(value)?;
                match operator {
                    ComparisonOperator::Less => Some(i64::MIN..bound),
                    ComparisonOperator::LessOrEqual => Some(i64::MIN..bound.saturating_add(1)),
                    ComparisonOperator::Greater => Some(bound.saturating_add(1)..i64::MAX),
                    ComparisonOperator::GreaterOrEqual => Some(bound..i64::MAX),
                    _ => None,
                }
            }
            ValueTest::Prefix(_) => None,
        }
    }
}

/// Returns the range of an integer column that satisfies all bounds.
pub(super) fn range(bounds: &[ColumnPredicate], column: &str) -> Range<i64> {
    let ranges = bounds.iter().filter(|bound| bound.column == column).filter_map(ColumnPredicate::range);
    ranges.fold(i64::MIN..i64::MAX, |all, one| all.start.max(one.start)..all.end.min(one.end))
}

/// Builds the pull query that reads a source.
pub(super) fn pull_query(
    source: &Arc<str>,
    columns: &[Column],
    bounds: &[ColumnPredicate],
    limit: Option<usize>,
) -> Query {
    let mut query = Query::pull(source, columns.iter().map(|column| Arc::clone(&column.name)));
    query.filter = bounds.iter().take(MAX_BOUNDS).map(ColumnPredicate::expression).reduce(Expression::and);
    // ksqlDB's LIMIT is an INTEGER. DataFusion applies a larger one alone.
    query.limit = limit.and_then(|limit| i32::try_from(limit).ok()).map(i32::unsigned_abs);
    query
}

#[cfg(test)]
mod tests {
    use datafusion::prelude::lit;
    use tidemill_sql_core::schema::SqlType;
    use tidemill_sql_ksql::ast::Statement;
    use tidemill_sql_ksql::parser::parse;

    use super::*;

    fn parsed(text: &str) -> Query {
        let Statement::Query(query) = parse(text, &|_| None).unwrap().remove(0).statement else {
            panic!("expected a query")
        };
        query
    }

    /// Also checks the text that other servers receive.
    fn assert_is_query(query: &Query, expected: &str) {
        let expected = parsed(expected);
        for query in [query, &parsed(&format!("{query};"))] {
            assert_eq!(query.select, expected.select);
            assert_eq!(query.from.name, expected.from.name);
            assert_eq!(query.filter, expected.filter);
            assert_eq!(query.limit, expected.limit);
        }
    }

    fn column(name: &str) -> Expr {
        Expr::Column(datafusion::common::Column::new_unqualified(name))
    }

    #[test]
    fn supported_filters_are_pushed_into_the_pull_query() {
        let columns = [Column::key("ID", SqlType::String), Column::value("it`s", SqlType::Integer)];
        let conditions = [
            column("ID").eq(lit("a")).or(column("ID").eq(lit("it's"))),
            lit(5).lt(column("it`s")),
            column("it`s").in_list(vec![lit(7), lit(8)], false),
            column("ID").like(lit("i_'s%")),
        ];
        let bounds: Vec<ColumnPredicate> = conditions.iter().filter_map(ColumnPredicate::of).collect();
        assert_is_query(
            &pull_query(&"ORDERS".into(), &columns, &bounds, None),
            "SELECT `ID`, `it``s` FROM `ORDERS` WHERE `ID` IN ('a', 'it''s') AND `it``s` > 5 AND `it``s` IN (7, 8) AND `ID` LIKE 'i%';",
        );
        assert_is_query(
            &pull_query(&"T".into(), &columns[..1], &[], Some(3)),
            "SELECT `ID` FROM `T` LIMIT 3;",
        );
        for unclear in [
            column("ID").not_eq(lit("a")),
            column("ID").eq(column("OTHER")),
            column("ID").eq(lit("a")).or(column("OTHER").eq(lit("a"))),
            column("ID").in_list(vec![lit("a")], true),
            column("ID").eq(lit(1.5)),
            column("ID").like(lit("%a")),
            column("ID").ilike(lit("a%")),
            column("ID").is_null(),
        ] {
            assert_eq!(ColumnPredicate::of(&unclear), None, "{unclear}");
        }
    }

    #[test]
    fn another_server_can_parse_the_largest_pull_query() {
        let columns = [Column::key("FROM", SqlType::Bigint)];
        let bound = ColumnPredicate::of(&column("FROM").gt(lit(i64::MIN))).unwrap();
        let query = pull_query(&"t".into(), &columns, &vec![bound; 2 * MAX_BOUNDS], Some(1 << 31));
        let conditions = vec![format!("`FROM` > {}", i64::MIN); MAX_BOUNDS].join(" AND ");
        assert_is_query(&query, &format!("SELECT `FROM` FROM `t` WHERE {conditions};"));
    }

    #[test]
    fn comparisons_of_a_column_intersect_to_a_range() {
        let conditions = [
            column("N").gt_eq(lit(10_i64)),
            column("N").lt(lit(20_i64)),
            column("N").in_list(vec![lit(12_i64), lit(18_i64), lit(30_i64)], false),
            column("M").eq(lit(1_i64)),
        ];
        let bounds: Vec<ColumnPredicate> = conditions.iter().filter_map(ColumnPredicate::of).collect();
        assert_eq!(range(&bounds, "N"), 12..20);
        assert_eq!(range(&bounds, "M"), 1..2);
        assert_eq!(range(&bounds, "O"), i64::MIN..i64::MAX);
    }
}
