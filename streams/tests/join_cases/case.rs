//! Parses the JSON file of join cases.

use std::collections::BTreeMap;
use std::fs;

use serde_json::Value;

use super::Error;
use super::joins::{Key, Text};

/// A record: key, value, timestamp.
pub(crate) type Row = (Key, Text, i64);

/// A record and the topic that it is sent to.
#[derive(Debug, Clone)]
pub(crate) struct Input {
    pub(crate) topic: String,
    pub(crate) row: Row,
}

/// One of Kafka's join tests: its inputs and expected outputs.
pub(crate) struct Case {
    pub(crate) name: String,
    pub(crate) input: Vec<Input>,
    /// The expected output after each input.
    pub(crate) expected: Vec<Vec<Row>>,
}

/// Reads all cases of a file.
pub(crate) fn read(path: &str) -> Result<Vec<Case>, Error> {
    let text = fs::read_to_string(path).map_err(|error| format!("cannot read {path}: {error}"))?;
    let file: Value = serde_json::from_str(&text)?;
    let mut inputs = BTreeMap::new();
    for (name, records) in file["inputs"].as_object().ok_or("no inputs")? {
        let records = records.as_array().ok_or("an input is not a list")?;
        inputs.insert(name.as_str(), records.iter().map(input).collect::<Result<Vec<Input>, Error>>()?);
    }
    let case = |case: &Value| -> Result<Case, Error> {
        let name = case["case"].as_str().ok_or("a case has no name")?.to_owned();
        let input = case["input"].as_str().and_then(|name| inputs.get(name)).ok_or("a case has no input")?;
        let expected = case["expected_per_input"].as_array().ok_or("a case has no expected output")?;
        let expected = expected.iter().map(rows).collect::<Result<Vec<Vec<Row>>, Error>>()?;
        if input.len() != expected.len() {
            return Err(format!("{name}: {} inputs, {} expectations", input.len(), expected.len()).into());
        }
        Ok(Case { name, input: input.clone(), expected })
    };
    let mut cases =
        file["cases"].as_array().ok_or("no cases")?.iter().map(case).collect::<Result<Vec<_>, _>>()?;
    let with_grace = inputs.get("input").into_iter().flat_map(|input| with_grace(input));
    let added: Vec<Case> =
        with_grace.filter(|added| cases.iter().all(|case| case.name != added.name)).collect();
    cases.extend(added);
    Ok(cases)
}

/// Returns the results that Kafka's stream-table joins with a grace period have for its standard input: the position of the input
/// that releases a row, its value and its timestamp.
fn with_grace(input: &[Input]) -> [Case; 2] {
    let results = [(4, "A-null", 3), (8, "B-a", 5), (14, "D-b", 6), (18, "C-null", 9), (21, "F-a", 4)];
    ["Inner", "Left"].map(|kind| {
        let mut expected = vec![Vec::new(); input.len()];
        for (position, value, timestamp) in
            results.into_iter().filter(|(_, value, _)| kind == "Left" || !value.ends_with("null"))
        {
            expected[position].push((Some(0), Some(value.to_owned()), timestamp));
        }
        Case {
            name: format!("StreamTableJoinWithGraceIntegrationTest.test{kind}WithVersionedStore"),
            input: input.to_vec(),
            expected,
        }
    })
}

fn input(record: &Value) -> Result<Input, Error> {
    let topic = record["topic"].as_str().ok_or("an input has no topic")?.to_owned();
    Ok(Input { topic, row: row(record)? })
}

/// Null means no records.
fn rows(records: &Value) -> Result<Vec<Row>, Error> {
    records.as_array().into_iter().flatten().map(row).collect()
}

fn row(record: &Value) -> Result<Row, Error> {
    let timestamp = record["ts"].as_i64().ok_or_else(|| format!("no timestamp: {record}"))?;
    Ok((record["key"].as_i64(), record["value"].as_str().map(str::to_owned), timestamp))
}
