//! Extracts keys from the `WHERE` clause of a pull query, so that point lookups can replace a table scan.
//!
//! ```text
//! (ID = 1 OR ID IN (2, 3)) AND COUNT > 5   ->   [ID = 1, COUNT > 5] [ID IN (2, 3), COUNT > 5]   ->   keys 1, 2, 3
//! ```

use tidemill_sql_core::schema::{Column, Schema, SqlType, is_window_bound};
use tidemill_sql_core::value::Value;

use super::key::Key;
use crate::ast::{ComparisonOperator, Expression, ExpressionKind, LogicalOperator};
use crate::expressions::{AnalysisError, Scope, caster, compile};

/// Limit on the number of disjuncts, and of keys per disjunct. A larger condition yields no keys.
const MAX_ALTERNATIVES: usize = 1_000;

/// The constraint that one conjunct expresses.
enum KeyConstraint<'a> {
    /// The key column at this index equals one of these values.
    Values(usize, Vec<&'a Expression>),
    /// A key column is within a range.
    Range,
    NotEqual,
    Window,
    /// The conjunct constrains a non-key column.
    Other,
    /// Neither side of the comparison is a column.
    Indirect,
    /// The conjunct is not a comparison.
    Unclear,
}

/// Converts a condition to disjunctive normal form: a list of disjuncts, each a list of conjuncts.
fn alternatives(condition: &Expression) -> Vec<Vec<&Expression>> {
    let ExpressionKind::Logical { operator, left, right } = &condition.kind else {
        return vec![vec![condition]];
    };
    let left = alternatives(left);
    let right = alternatives(right);
    match operator {
        LogicalOperator::Or => [left, right].concat(),
        LogicalOperator::And if left.len() * right.len() > MAX_ALTERNATIVES => vec![vec![condition]],
        LogicalOperator::And => {
            let mut both = Vec::with_capacity(left.len() * right.len());
            for one in &left {
                both.extend(right.iter().map(|other| [one.as_slice(), other.as_slice()].concat()));
            }
            both
        }
    }
}

fn bound<'a>(part: &'a Expression, keys: &[Column]) -> KeyConstraint<'a> {
    let key = |side: &Expression| match &side.kind {
        ExpressionKind::Column { name, .. } => keys.iter().position(|key| key.name == *name),
        _ => None,
    };
    let column = |side: &Expression| match &side.kind {
        ExpressionKind::Column { name, .. } if is_window_bound(name) => Some(KeyConstraint::Window),
        ExpressionKind::Column { .. } => Some(KeyConstraint::Other),
        _ => None,
    };
    match &part.kind {
        ExpressionKind::In { operand, list } => match key(operand) {
            Some(index) => KeyConstraint::Values(index, list.iter().collect()),
            None => column(operand).unwrap_or(KeyConstraint::Indirect),
        },
        ExpressionKind::Comparison { operator, left, right } => {
            let found =
                key(left).map(|index| (index, &**right)).or_else(|| key(right).map(|index| (index, &**left)));
            match (found, operator) {
                (Some((index, value)), ComparisonOperator::Equal) => {
                    KeyConstraint::Values(index, vec![value])
                }
                (
                    Some(_),
                    ComparisonOperator::Less
                    | ComparisonOperator::LessOrEqual
                    | ComparisonOperator::Greater
                    | ComparisonOperator::GreaterOrEqual,
                ) => KeyConstraint::Range,
                (Some(_), _) => KeyConstraint::NotEqual,
                (None, _) => column(left).or_else(|| column(right)).unwrap_or(KeyConstraint::Indirect),
            }
        }
        _ => KeyConstraint::Unclear,
    }
}

/// Returns the keys of all rows that can match `condition`, or `None` if it does not enumerate them.
pub(super) fn keys(condition: &Expression, columns: &[Column]) -> Option<Vec<Key>> {
    let mut keys: Vec<Key> = Vec::new();
    for parts in alternatives(condition) {
        let mut found: Vec<Vec<Value>> = vec![Vec::new()];
        for (index, column) in columns.iter().enumerate() {
            let values = parts.iter().find_map(|part| match bound(part, columns) {
                KeyConstraint::Values(known, values) if known == index => Some(values),
                _ => None,
            })?;
            let values = values
                .into_iter()
                .map(|value| constant(value, &column.kind))
                .collect::<Option<Vec<Value>>>()?;
            if found.len() * values.len() > MAX_ALTERNATIVES {
                return None;
            }
            let with = |start: &Vec<Value>| -> Vec<Vec<Value>> {
                values.iter().map(|value| start.iter().chain([value]).cloned().collect()).collect()
            };
            found = found.iter().flat_map(with).collect();
        }
        for key in found.into_iter().map(Key::new) {
            if !keys.contains(&key) {
                keys.push(key);
            }
        }
    }
    Some(keys)
}

fn constant(expression: &Expression, kind: &SqlType) -> Option<Value> {
    let compiled = compile(expression, &Scope::new(&[])).ok()?;
    let value = compiled.evaluate(&[]).ok()?;
    caster(compiled.kind.as_ref()?, kind).ok()?(value).ok()
}

/// Rejects a condition that requires a table scan. Called if table scans are disabled.
///
/// # Errors
/// [`AnalysisError`] with ksqlDB's message.
pub(super) fn check(
    condition: Option<&Expression>,
    columns: &[Column],
    allows_ranges: bool,
) -> Result<(), AnalysisError> {
    const SCAN: &str = "Query requires table scan to be enabled. Table scans can be enabled by setting ksql.query.pull.table.scan.enabled=true";
    let condition = condition.ok_or_else(|| AnalysisError::new("Missing WHERE clause."))?;
    for parts in alternatives(condition) {
        let mut known = vec![false; columns.len()];
        let mut ranges = 0;
        let mut is_clear = true;
        for part in &parts {
            match bound(part, columns) {
                KeyConstraint::Values(index, _) => known[index] = true,
                KeyConstraint::Range => ranges += 1,
                KeyConstraint::NotEqual => {
                    let key = Schema { columns: columns.to_vec() };
                    return Err(AnalysisError::new(format!(
                        "Bound on key columns '[{key}]' must currently be '='. "
                    )));
                }
                KeyConstraint::Indirect => {
                    return Err(AnalysisError::new("A comparison must directly reference a key column."));
                }
                KeyConstraint::Unclear => is_clear = false,
                KeyConstraint::Window | KeyConstraint::Other => {}
            }
        }
        let equal = known.iter().filter(|is_known| **is_known).count();
        if equal + ranges == 0 && !is_clear {
            return Err(AnalysisError::new(SCAN));
        }
        if equal + ranges == 0 {
            let parts: Vec<String> = parts.iter().map(ToString::to_string).collect();
            return Err(AnalysisError::new(format!(
                "WHERE clause missing key column for disjunct: {}",
                parts.join(" AND ")
            )));
        }
        if equal + ranges < columns.len() {
            return Err(AnalysisError::new(
                "Multi-column sources must specify every key in the WHERE clause.",
            ));
        }
        if ranges > 0 && columns.len() == 1 && equal + ranges > 1 {
            let message = "A comparison condition on the key column cannot be combined with other comparisons such as an IN predicate";
            return Err(AnalysisError::new(message));
        }
        let is_text = columns.iter().all(|column| column.kind.is_text());
        if ranges > 0 && !(allows_ranges && columns.len() == 1 && is_text) {
            return Err(AnalysisError::new(SCAN));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ast::{Query, Statement};
    use crate::parser::parse;

    fn query(condition: &str) -> Query {
        let text = format!("SELECT * FROM T WHERE {condition};");
        match parse(&text, &|_| None).unwrap().remove(0).statement {
            Statement::Query(query) => query,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn keys_are_extracted_from_all_disjuncts() {
        let columns = [Column::key("A", SqlType::Integer), Column::key("B", SqlType::String)];
        let found = |condition: &str| {
            let keys = keys(query(condition).filter.as_ref().unwrap(), &columns)?;
            Some(keys.into_iter().map(|key| key.columns.unwrap().to_vec()).collect::<Vec<_>>())
        };
        let key = |a, b: &str| vec![Value::Integer(a), Value::text(b)];
        assert_eq!(found("A IN (1, 2) AND 'x' = B AND C > 3"), Some(vec![key(1, "x"), key(2, "x")]));
        assert_eq!(found("A = 1 AND B = 'x' OR B = 'y' AND A = 1 + 1"), Some(vec![key(1, "x"), key(2, "y")]));
        assert_eq!(found("A = 1 AND B = 'x' OR A = 2"), None);
        assert_eq!(found("A = 1 AND B > 'x'"), None);
    }

    #[test]
    fn without_scans_a_condition_must_name_keys() {
        let columns = [Column::key("ID", SqlType::String)];
        let check = |condition: &str| {
            check(query(condition).filter.as_ref(), &columns, true)
                .err()
                .map(|error| error.message)
                .unwrap_or_default()
        };
        for (condition, expected) in [
            ("ID = 'a' AND COUNT > 1", ""),
            ("ID > 'a' AND COUNT > 1", ""),
            ("'0' < ID AND ID < '100'", "cannot be combined"),
            ("ID != '100'", "Bound on key columns '[`ID` STRING KEY]' must currently be '='. "),
            ("COUNT = 100", "WHERE clause missing key column for disjunct: (COUNT = 100)"),
            ("ID + 'x' = 'ax'", "A comparison must directly reference a key column."),
        ] {
            assert!(
                check(condition).contains(expected) && check(condition).is_empty() == expected.is_empty(),
                "{condition}"
            );
        }
    }
}
