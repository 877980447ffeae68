//! Tests of aggregate functions. An array argument stands for a column: `SUM(ARRAY[1, 2])` aggregates two
//! rows.

use std::collections::BTreeMap;

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::{ALL, Aggregate, find};
use crate::functions::Argument;
use crate::functions::testing::{arguments, literal};

const CASES: &[(&str, &str)] = &[
    ("ATTR(ARRAY['a', 'a'])", "'a'"),
    ("ATTR(ARRAY['a', NULL])", "NULL"),
    ("ATTR(ARRAY[1, 2, 1])", "NULL"),
    ("AVG(ARRAY[1, 2, 2, NULL])", "1.6666666666666667E0"),
    ("AVG(ARRAY[1E0, 2E0])", "1.5E0"),
    ("AVG(ARRAY[CAST(NULL AS BIGINT)])", "0E0"),
    ("COLLECT_LIST(ARRAY[2, NULL, 1, 2])", "ARRAY[2, NULL, 1, 2]"),
    ("COLLECT_SET(ARRAY[2, NULL, 1, 2, NULL])", "ARRAY[2, NULL, 1]"),
    (
        "COLLECT_SET(ARRAY[MAP('a' := 1, 'b' := 2), MAP('b' := 2, 'a' := 1)])",
        "ARRAY[MAP('a' := 1, 'b' := 2)]",
    ),
    ("CORRELATION(ARRAY[1, -1, -4, NULL], ARRAY[8, -2, -1, -6])", "7.455284088780169E-1"),
    ("CORRELATION(ARRAY[1E0], ARRAY[2E0])", "NaN"),
    ("COUNT(ARRAY['a', NULL, 'b'])", "2L"),
    ("COUNT_DISTINCT(ARRAY['a', NULL, 'b', 'a'])", "2L"),
    ("COUNT_DISTINCT(ARRAY[MAP('a' := 1, 'b' := 2), MAP('b' := 2, 'a' := 1), MAP('a' := 1)])", "2L"),
    ("EARLIEST_BY_OFFSET(ARRAY[NULL, 1, 2])", "1"),
    ("EARLIEST_BY_OFFSET(ARRAY[NULL, 1, 2], FALSE)", "NULL"),
    ("EARLIEST_BY_OFFSET(ARRAY[NULL, 1, 2, 3], 2)", "ARRAY[1, 2]"),
    ("EARLIEST_BY_OFFSET(ARRAY[NULL, 1, 2, 3], 2, FALSE)", "ARRAY[NULL, 1]"),
    ("HISTOGRAM(ARRAY['a', 'b', NULL, 'a'])", "MAP('a' := 2L, 'b' := 1L)"),
    ("LATEST_BY_OFFSET(ARRAY[1, 2, NULL])", "2"),
    ("LATEST_BY_OFFSET(ARRAY[CAST(NULL AS INTEGER)])", "NULL"),
    ("LATEST_BY_OFFSET(ARRAY[1, 2, NULL], FALSE)", "NULL"),
    ("LATEST_BY_OFFSET(ARRAY[1, 2, 3, NULL], 2)", "ARRAY[2, 3]"),
    ("LATEST_BY_OFFSET(ARRAY[1, 2, 3, NULL], 2, FALSE)", "ARRAY[3, NULL]"),
    ("MAX(ARRAY[NULL, -10.12, 5.10, 0.00])", "5.10"),
    ("MAX(ARRAY['b', 'a'])", "'b'"),
    ("MIN(ARRAY[3, NULL, -2, 5])", "-2"),
    ("MIN(ARRAY[CAST(NULL AS BYTES)])", "NULL"),
    ("STDDEV_SAMP(ARRAY[10, 12, 14])", "4E0"),
    ("STDDEV_SAMPLE(ARRAY[1L, 3L, 5L])", "2E0"),
    ("STDDEV_SAMPLE(ARRAY[1E0])", "0E0"),
    ("SUM(ARRAY[2147483647, 1, NULL])", "-2147483648"),
    ("SUM(ARRAY[2147483647L, 1L])", "2147483648L"),
    ("SUM(ARRAY[1.5E0, 1E0])", "2.5E0"),
    ("SUM(ARRAY[1.50, 2.25])", "3.75"),
    ("SUM_LIST(ARRAY[ARRAY[1, 2], NULL, ARRAY[NULL, 3]])", "6"),
    ("TOPK(ARRAY[5, 9, NULL, 7, 9], 3)", "ARRAY[9, 9, 7]"),
    (
        "TOPK(ARRAY[5, 9, 9], ARRAY['a', 'b', 'c'], ARRAY[1, 2, 3], 2)",
        "ARRAY[STRUCT(9, 'b', 2), STRUCT(9, 'c', 3)]",
    ),
    ("TOPKDISTINCT(ARRAY[5, 9, NULL, 7, 9, 3], 3)", "ARRAY[9, 7, 5]"),
];

struct Call {
    aggregate: Box<dyn Aggregate>,
    rows: Vec<Vec<Value>>,
}

fn prepare(call: &str, properties: &BTreeMap<String, String>) -> Result<Call, String> {
    let (name, arguments) = arguments(call);
    let function = find(name).unwrap_or_else(|| panic!("unknown function {name}"));
    let (types, values): (Vec<SqlType>, Vec<Value>) = arguments
        .into_iter()
        .map(|(kind, value)| match kind.expect("arguments have types") {
            SqlType::Array(element) => (*element, value),
            constant => (constant, value),
        })
        .unzip();
    let arguments: Vec<Argument<'_>> = types.iter().cloned().map(Argument::Type).collect();
    let overload = function.resolve(&arguments).map_err(|error| error.to_string())?;
    let (columns, constants) = values.split_at(values.len() - overload.constants);
    let aggregate = (overload.make)(&types[..columns.len()], constants, properties);
    let row = |index: usize| columns.iter().map(|column| column.elements()[index].clone()).collect();
    Ok(Call {
        aggregate: aggregate.map_err(|error| error.to_string())?,
        rows: (0..columns[0].elements().len()).map(row).collect(),
    })
}

impl Call {
    fn add(&self, mut state: Value, rows: &[Vec<Value>]) -> Result<Value, String> {
        let added = rows.iter().try_for_each(|row| self.aggregate.add(&mut state, row));
        added.map(|()| state).map_err(|error| error.to_string())
    }

    fn result(&self, state: &Value) -> String {
        literal(&self.aggregate.result(state).unwrap())
    }
}

fn evaluate(call: &str, properties: &BTreeMap<String, String>) -> Result<String, String> {
    let call = prepare(call, properties)?;
    let state = call.add(call.aggregate.initial(), &call.rows)?;
    call.aggregate.result(&state).map(|result| literal(&result)).map_err(|error| error.to_string())
}

#[test]
fn results_match_ksqldb() {
    for (call, expected) in CASES {
        assert_eq!(evaluate(call, &BTreeMap::new()).as_deref(), Ok(*expected), "{call}");
    }
    for function in &ALL {
        assert!(
            CASES.iter().any(|(call, _)| call.starts_with(&format!("{}(", function.name))),
            "{}",
            function.name
        );
    }
}

#[test]
fn merging_sessions_equals_aggregating_all_rows() {
    for (text, expected) in CASES {
        let call = prepare(text, &BTreeMap::new()).unwrap();
        for split in 0..=call.rows.len() {
            let (left, right) = call.rows.split_at(split);
            let half = |rows| call.add(call.aggregate.initial(), rows).unwrap();
            let merged = call.aggregate.merge(half(left), half(right)).unwrap();
            assert_eq!(call.result(&merged), *expected, "{text} after {split}");
        }
    }
}

#[test]
fn exact_merge_gives_the_same_state_as_sequential_adds() {
    let mut exact = Vec::new();
    // These results depend on the order of additions.
    let rounded = ["AVG(ARRAY[1E-1, 2E-1, 3E-1])", "SUM(ARRAY[1E-1, 2E-1, 3E-1])"];
    for text in CASES.iter().map(|(text, _)| *text).chain(rounded) {
        let call = prepare(text, &BTreeMap::new()).unwrap();
        if !call.aggregate.merges_exactly() {
            continue;
        }
        exact.extend(text.split('(').next());
        let state = |rows: &[Vec<Value>]| call.add(call.aggregate.initial(), rows).unwrap();
        for split in 0..=call.rows.len() {
            let (left, right) = call.rows.split_at(split);
            let merged = call.aggregate.merge(state(left), state(right)).unwrap();
            assert_eq!(merged, state(&call.rows), "{text} after {split}");
        }
    }
    exact.dedup();
    let expected = "AVG COUNT COUNT_DISTINCT EARLIEST_BY_OFFSET LATEST_BY_OFFSET MAX MIN SUM SUM_LIST";
    assert_eq!(exact.join(" "), expected);
}

#[test]
fn retracting_a_row_restores_the_result() {
    let mut undone = Vec::new();
    for (text, expected) in CASES {
        let call = prepare(text, &BTreeMap::new()).unwrap();
        let Some(undo) = call.aggregate.undo() else { continue };
        undone.extend(text.split('(').next());
        let all = call.add(call.aggregate.initial(), &call.rows).unwrap();
        for row in &call.rows {
            let mut state = call.add(all.clone(), std::slice::from_ref(row)).unwrap();
            undo.undo(&mut state, row).unwrap();
            assert_eq!(call.result(&state), *expected, "{text}");
        }
    }
    undone.dedup();
    let expected = "ATTR AVG COLLECT_LIST CORRELATION COUNT HISTOGRAM STDDEV_SAMP STDDEV_SAMPLE SUM SUM_LIST";
    assert_eq!(undone.join(" "), expected);
}

#[test]
fn invalid_calls_report_the_reason() {
    let cases = [
        ("AVG(ARRAY['a'])", "Function 'AVG' does not accept parameters (STRING)."),
        (
            "SUM(ARRAY[9.9, 0.1])",
            "Numeric field overflow: A field with precision 2 and scale 1 must round to an absolute value less than 10^1. Got 10.0. Cast the argument of SUM to a wider DECIMAL",
        ),
        ("LATEST_BY_OFFSET(ARRAY[1], 0)", "latestN must be 1 or greater"),
        ("TOPK(ARRAY[1], ARRAY['a'])", "Function 'TOPK' does not accept parameters (INTEGER, STRING)."),
    ];
    for (call, expected) in cases {
        let error = evaluate(call, &BTreeMap::new()).unwrap_err();
        assert_eq!(error.lines().next(), Some(expected), "{call}");
    }
}

#[test]
fn collect_functions_respect_their_limits() {
    let properties = BTreeMap::from([
        ("ksql.functions.collect_list.limit".to_owned(), "2".to_owned()),
        ("ksql.functions.collect_set.limit".to_owned(), "1".to_owned()),
    ]);
    assert_eq!(evaluate("COLLECT_LIST(ARRAY[1, 1, 1])", &properties).as_deref(), Ok("ARRAY[1, 1]"));
    assert_eq!(evaluate("COLLECT_SET(ARRAY[1, 2])", &properties).as_deref(), Ok("ARRAY[1]"));
}

#[test]
fn count_distinct_is_within_three_percent() {
    let count = 100_000;
    let call = prepare("COUNT_DISTINCT(ARRAY[0])", &BTreeMap::new()).unwrap();
    let rows: Vec<Vec<Value>> = (0..count).map(|number| vec![Value::Integer(number)]).collect();
    let state = call.add(call.aggregate.initial(), &rows).unwrap();
    let estimate = call.aggregate.result(&state).unwrap().as_double().unwrap();
    assert!((estimate / f64::from(count) - 1.0).abs() < 0.03, "{estimate}");
}

#[test]
fn state_is_updated_in_place() {
    let call = prepare("COLLECT_LIST(ARRAY[1, 2])", &BTreeMap::new()).unwrap();
    let mut state = call.aggregate.initial();
    state.elements_mut().reserve(2);
    let before = state.elements().as_ptr();
    let state = call.add(state, &call.rows).unwrap();
    assert_eq!(state.elements().as_ptr(), before);
}
