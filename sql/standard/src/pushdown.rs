//! Filter pushdown: comparisons of columns with constants are added to the pull query that reads a source.
//! They may be weaker than the original condition, which DataFusion applies again.
//!
//! ```text
//! id IN ('a', 'b') AND amount > 5 AND length(note) = 3   ->   SELECT `ID` FROM `ORDERS` WHERE `ID` IN ('a', 'b') AND `AMOUNT` > 5;
//! ```

use std::ops::Range;

use datafusion::logical_expr::expr::InList;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator};
use datafusion::scalar::ScalarValue;
use tidemill_sql_core::schema::{Column, quoted};

/// The longest `IN` list that is pushed down. For longer ones the table is scanned.
const MAX_VALUES: usize = 1_000;
/// The maximum number of pushed conditions, because the ksqlDB parser limits expression size.
const MAX_BOUNDS: usize = 100;

#[derive(Debug, Clone, PartialEq, Eq)]
enum Constant {
    Number(i64),
    Text(String),
}

/// A comparison of a column with constants. `=` may have several values, the other operators one. A `LIKE`
/// pattern is a prefix followed by `%`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ColumnPredicate {
    column: String,
    operator: Operator,
    values: Vec<Constant>,
}

fn constant(expression: &Expr) -> Option<Constant> {
    let Expr::Literal(value, _) = expression else { return None };
    match value {
        ScalarValue::Int32(Some(number)) => Some(Constant::Number(i64::from(*number))),
        ScalarValue::Int64(Some(number)) => Some(Constant::Number(*number)),
        _ => value.try_as_str()?.map(|text| Constant::Text(text.to_owned())),
    }
}

impl ColumnPredicate {
    /// Converts a filter, or returns `None` if it cannot be pushed down.
    pub(super) fn of(condition: &Expr) -> Option<Self> {
        match condition {
            Expr::BinaryExpr(BinaryExpr { left, op: Operator::Or, right }) => {
                let mut one = Self::of(left)?;
                let other = Self::of(right)?;
                let is_list = one.column == other.column
                    && [one.operator, other.operator] == [Operator::Eq; 2]
                    && one.values.len() + other.values.len() <= MAX_VALUES;
                one.values.extend(other.values);
                is_list.then_some(one)
            }
            Expr::BinaryExpr(BinaryExpr { left, op, right }) => {
                let (column, operator, value) = match (&**left, &**right) {
                    (Expr::Column(column), value) => (column, *op, value),
                    (value, Expr::Column(column)) => (column, op.swap()?, value),
                    _ => return None,
                };
                let known = [Operator::Eq, Operator::Lt, Operator::LtEq, Operator::Gt, Operator::GtEq];
                let values = vec![constant(value)?];
                known.contains(&operator).then(|| Self { column: column.name.clone(), operator, values })
            }
            Expr::InList(InList { expr, list, negated: false }) if list.len() <= MAX_VALUES => {
                let Expr::Column(column) = &**expr else { return None };
                let values = list.iter().map(constant).collect::<Option<Vec<_>>>()?;
                Some(Self { column: column.name.clone(), operator: Operator::Eq, values })
            }
            Expr::Like(like) if !(like.negated || like.case_insensitive) && like.escape_char.is_none() => {
                let Expr::Column(column) = &*like.expr else { return None };
                let Constant::Text(pattern) = constant(&like.pattern)? else { return None };
                // Only the literal prefix is used, because the two engines treat wildcards and escapes
                // differently.
                let beginning = pattern.split(['%', '_', '\\']).next().filter(|text| !text.is_empty())?;
                let values = vec![Constant::Text(format!("{beginning}%"))];
                Some(Self { column: column.name.clone(), operator: Operator::LikeMatch, values })
            }
            _ => None,
        }
    }

    /// Formats the comparison in ksqlDB syntax.
    fn text(&self) -> String {
        let value = |value: &Constant| match value {
            Constant::Number(number) => number.to_string(),
            Constant::Text(text) => format!("'{}'", text.replace('\'', "''")),
        };
        let values = self.values.iter().map(value).collect::<Vec<_>>().join(", ");
        match self.operator {
            Operator::Eq => format!("{} IN ({values})", quoted(&self.column)),
            Operator::LikeMatch => format!("{} LIKE {values}", quoted(&self.column)),
            operator => format!("{} {operator} {values}", quoted(&self.column)),
        }
    }

    /// Returns the smallest range that contains all matching integers, or `None` for strings.
    fn range(&self) -> Option<Range<i64>> {
        let number = |value: &Constant| match value {
            Constant::Number(number) => Some(*number),
            Constant::Text(_) => None,
        };
        let numbers = self.values.iter().map(number).collect::<Option<Vec<i64>>>()?;
        let min = *numbers.iter().min()?;
        let max = *numbers.iter().max()?;
        Some(match self.operator {
            Operator::Lt => i64::MIN..min,
            Operator::LtEq => i64::MIN..min.saturating_add(1),
            Operator::Gt => min.saturating_add(1)..i64::MAX,
            Operator::GtEq => min..i64::MAX,
            _ => min..max.saturating_add(1),
        })
    }
}

/// Returns the range of an integer column that satisfies all bounds.
pub(super) fn range(bounds: &[ColumnPredicate], column: &str) -> Range<i64> {
    let ranges = bounds.iter().filter(|bound| bound.column == column).filter_map(ColumnPredicate::range);
    ranges.fold(i64::MIN..i64::MAX, |all, one| all.start.max(one.start)..all.end.min(one.end))
}

/// Builds the pull query that reads a source.
pub(super) fn pull_query(
    source: &str,
    columns: &[Column],
    bounds: &[ColumnPredicate],
    limit: Option<usize>,
) -> String {
    let columns = columns.iter().map(|column| quoted(&column.name)).collect::<Vec<_>>().join(", ");
    let conditions: Vec<String> = bounds.iter().take(MAX_BOUNDS).map(ColumnPredicate::text).collect();
    let filter =
        if conditions.is_empty() { String::new() } else { format!(" WHERE {}", conditions.join(" AND ")) };
    let limit = limit.map(|limit| format!(" LIMIT {limit}")).unwrap_or_default();
    format!("SELECT {columns} FROM {}{filter}{limit};", quoted(source))
}

#[cfg(test)]
mod tests {
    use datafusion::prelude::lit;
    use tidemill_sql_core::schema::SqlType;

    use super::*;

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
        assert_eq!(
            pull_query("ORDERS", &columns, &bounds, None),
            "SELECT `ID`, `it``s` FROM `ORDERS` WHERE `ID` IN ('a', 'it''s') AND `it``s` > 5 AND `it``s` IN (7, 8) AND `ID` LIKE 'i%';"
        );
        assert_eq!(pull_query("T", &columns[..1], &[], Some(3)), "SELECT `ID` FROM `T` LIMIT 3;");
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
