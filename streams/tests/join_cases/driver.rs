//! Runs the join cases on the test driver.

use std::time::Duration;

use tidemill_streams::serde::{i64, nullable, string};
use tidemill_streams::{
    CommitRule, Emission, Record, RunSize, TestDriverOptions, TestOutputTopic, Topology, TopologyTestDriver,
};

use super::Error;
use super::case::{Case, Input, Row};
use super::joins::{Key, Text};

fn emitted(output: &TestOutputTopic<Key, Text>) -> Result<Vec<Row>, Error> {
    let records = output.read_records()?.into_iter();
    Ok(records.map(|record| (record.key, record.value, record.timestamp)).collect())
}

/// Returns the output after each input.
pub(crate) fn one_by_one(
    topology: &Topology,
    case: &Case,
    emission: Emission,
) -> Result<Vec<Vec<Row>>, Error> {
    let options = TestDriverOptions { emission, ..TestDriverOptions::default() };
    let driver = TopologyTestDriver::with_options(topology, options)?;
    let output = driver.output_topic("output", nullable(i64()), nullable(string()));
    let after = |input: &Input| -> Result<Vec<Row>, Error> {
        let (key, value, timestamp) = input.row.clone();
        let topic = driver.input_topic(&input.topic, nullable(i64()), nullable(string()));
        topic.pipe(key, value, timestamp)?;
        emitted(&output)
    };
    case.input.iter().map(after).collect()
}

/// Queues all inputs of one topic, then those of the other, and returns all output records.
pub(crate) fn queued(
    topology: &Topology,
    case: &Case,
    emission: Emission,
    run_size: RunSize,
) -> Result<Vec<Row>, Error> {
    let commit = CommitRule::Interval(Duration::MAX);
    let options = TestDriverOptions { emission, run_size, commit, ..TestDriverOptions::default() };
    let driver = TopologyTestDriver::with_options(topology, options)?;
    for topic in ["right", "left"] {
        let input = case.input.iter().filter(|input| input.topic == topic).map(|input| input.row.clone());
        let records: Vec<Record<Key, Text>> =
            input.map(|(key, value, timestamp)| Record::new(key, value, timestamp)).collect();
        if !records.is_empty() {
            driver.input_topic(topic, nullable(i64()), nullable(string())).pipe_queued(records)?;
        }
    }
    driver.commit()?;
    emitted(&driver.output_topic("output", nullable(i64()), nullable(string())))
}
