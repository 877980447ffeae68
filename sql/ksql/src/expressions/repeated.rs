//! Common subexpression elimination for function calls within one plan step. A repeated call is evaluated
//! lazily at its first use in a row, and later uses read the cached result.

use std::cell::{Cell, OnceCell};

use smallvec::SmallVec;
use tidemill_sql_core::value::Value;

use super::scope::{Compiled, Frame};
use crate::ast::{Expression, ExpressionKind};
use crate::functions::EvaluationError;

/// The cached results of repeated calls for one row.
pub(crate) type CallCache = SmallVec<OnceCell<Value>, 4>;

/// Maximum number of distinct calls tracked. The search is quadratic, and a statement may have thousands.
const MAX_TRACKED_CALLS: usize = 100;

/// The calls that occur more than once. A call's index is its slot in the per-row cache.
#[derive(Debug)]
pub(crate) struct RepeatedCalls<'a>(Vec<&'a Expression>);

impl<'a> RepeatedCalls<'a> {
    /// Finds the calls that occur more than once in expressions over the same rows.
    pub(crate) fn of(expressions: impl IntoIterator<Item = &'a Expression>) -> Self {
        let mut calls = Vec::new();
        for expression in expressions {
            collect(expression, &mut calls);
        }
        Self(calls.into_iter().filter(|(_, is_repeated)| *is_repeated).map(|(call, _)| call).collect())
    }

    /// Returns the number of repeated calls.
    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    pub(super) fn place(&self, call: &Expression) -> Option<usize> {
        self.0.iter().position(|known| *known == call)
    }
}

/// Collects the calls in an expression and marks repeated ones. Returns whether the expression is
/// deterministic.
fn collect<'a>(expression: &'a Expression, calls: &mut Vec<(&'a Expression, bool)>) -> bool {
    let mut is_deterministic = true;
    for part in expression.parts() {
        is_deterministic &= collect(part, calls);
    }
    let ExpressionKind::Call { arguments, .. } = &expression.kind else { return is_deterministic };
    // Calls without arguments, such as the clock and random numbers, are treated as non-deterministic.
    if arguments.is_empty() || !is_deterministic {
        return false;
    }
    if let Some((_, is_repeated)) = calls.iter_mut().find(|(call, _)| *call == expression) {
        *is_repeated = true;
    } else if calls.len() < MAX_TRACKED_CALLS {
        calls.push((expression, false));
    }
    true
}

/// Returns an empty cache for a new row.
pub(crate) fn empty_call_cache(repeated: usize) -> CallCache {
    std::iter::repeat_n(OnceCell::new(), repeated).collect()
}

impl Compiled {
    /// Caches this call's result in the given slot.
    pub(super) fn repeated(self, place: usize) -> Self {
        let evaluate = self.evaluate;
        let value = move |frame: &Frame<'_>| {
            let Some(known) = frame.known.get(place) else { return evaluate(frame) };
            if let Some(value) = known.get() {
                return Ok(value.clone());
            }
            let has_failed = Cell::new(false);
            let failures = |error: &EvaluationError| {
                has_failed.set(true);
                (frame.failures)(error);
            };
            let value = evaluate(&Frame { failures: &failures, ..*frame })?;
            // Failures are not cached, so that every occurrence reports its own.
            Ok(if has_failed.get() { value } else { known.get_or_init(|| value).clone() })
        };
        Self { place: Some(place), evaluate: Box::new(value), ..self }
    }
}

#[cfg(test)]
mod tests {
    use tidemill_sql_core::schema::{Column, SqlType};

    use super::*;
    use crate::ast::{SelectItem, Statement};
    use crate::expressions::{Scope, compile};
    use crate::parser::parse;

    /// Evaluates expressions with one shared cache but a different value of A for each, which reveals cache
    /// hits. Returns the results and the number of failed calls.
    fn evaluated(expressions: &[(&str, &str)]) -> (Vec<Value>, usize) {
        let texts: Vec<&str> = expressions.iter().map(|(expression, _)| *expression).collect();
        let statement = parse(&format!("SELECT {} FROM S;", texts.join(", ")), &|_| None).unwrap().remove(0);
        let Statement::Query(query) = statement.statement else { panic!("it is a query") };
        let expression = |item: &SelectItem| match item {
            SelectItem::Expression { expression, .. } => expression.clone(),
            _ => panic!("it has a value"),
        };
        let parsed: Vec<Expression> = query.select.iter().map(expression).collect();
        let columns = [Column::value("A", SqlType::String)];
        let repeated = RepeatedCalls::of(&parsed);
        let scope = Scope::new(&columns).with_repeated(&repeated);
        let known = empty_call_cache(repeated.count());
        let failed = Cell::new(0);
        let value = |(expression, (_, text)): (&Expression, &(&str, &str))| {
            let row = [Value::text(*text)];
            let compiled = compile(expression, &scope).unwrap();
            compiled.evaluate_cached(&row, &known, &|_| failed.set(failed.get() + 1)).unwrap()
        };
        let values = parsed.iter().zip(expressions).map(value).collect();
        (values, failed.get())
    }

    #[test]
    fn a_repeated_call_is_evaluated_once_at_first_use() {
        let expressions = [
            ("CASE WHEN A = 'a' THEN LCASE(A) END", "A"),
            ("CASE WHEN LCASE(A) = 'b' THEN 1 END", "B"),
            ("LCASE(A)", "C"),
        ];
        assert_eq!(evaluated(&expressions), (vec![Value::Null, Value::Integer(1), Value::text("b")], 0));
    }

    #[test]
    fn each_occurrence_reports_its_failure() {
        let call = ("PARSE_DATE(A, 'yyyy-MM-dd')", "soon");
        assert_eq!(evaluated(&[call, call]), (vec![Value::Null, Value::Null], 2));
    }

    #[test]
    fn literals_with_different_scales_are_different_calls() {
        let calls = [("CONCAT(CAST(1.0 AS STRING), A)", ""), ("CONCAT(CAST(1.00 AS STRING), A)", "")];
        assert_eq!(evaluated(&calls), (vec![Value::text("1.0"), Value::text("1.00")], 0));
    }

    #[test]
    fn nondeterministic_and_lambda_calls_are_not_cached() {
        let (values, _) = evaluated(&[("CONCAT(UUID(), A)", ""), ("CONCAT(UUID(), A)", "")]);
        assert_ne!(values[0], values[1]);
        let call = "TRANSFORM(ARRAY['B', 'C'], x => LCASE(x))";
        let expected = Value::array(vec![Value::text("b"), Value::text("c")]);
        assert_eq!(evaluated(&[(call, ""), ("TRANSFORM(ARRAY[A], x => LCASE(x))", "B")]).0[0], expected);
    }
}
