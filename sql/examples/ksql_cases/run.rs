//! Runs a case on the engine: executes its statements, then runs each query in turn in the topology test
//! driver.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tidemill_sql::{ExecutedStatement, Query, SourceDescription};
use tidemill_streams::serde::{bytes, nullable};
use tidemill_streams::{Emission, Header, Headers, Record, RunSize, TestDriverOptions, TopologyTestDriver};

use crate::bytes::{encode, from_base64, kinds, with_window};
use crate::case::{Case, CaseRecord};
use crate::check;
use crate::rest;
use crate::setup::{Direction, Setup};

/// A record of a topic.
pub(crate) type TopicRecord = Record<Option<Bytes>, Option<Bytes>>;

/// The records of topics, by name.
pub(crate) type Topics = BTreeMap<String, Vec<TopicRecord>>;

/// Runs a case, one record at a time.
pub(crate) fn run(case: &Case) -> Result<(), String> {
    if case.suite != "qtt" {
        return rest::run(case);
    }
    let result = executed(case).and_then(|(setup, topics)| {
        let topics = fed(case, &setup, topics, Feeding::Single)?;
        Ok((setup, topics))
    });
    match (&case.expected_exception, result) {
        (None, Err(problem)) => Err(format!("failed: {problem}")),
        (None, Ok((setup, mut topics))) => {
            let session = &setup.session;
            for (topic, records) in &mut topics {
                records
                    .iter_mut()
                    .try_for_each(|record| setup.translate(topic, record, Direction::ToJson))?;
            }
            check::outputs(case, &topics, &session.sources())?;
            if case.outputs.is_empty() && !case.inputs.is_empty() {
                let queries = session.queries().map_err(|error| error.to_string())?;
                if let Some(query) = queries
                    .iter()
                    .find(|query| topics.get(&query.output).is_some_and(|records| !records.is_empty()))
                {
                    return Err(format!("{} has records, expected none", query.output));
                }
            }
            setup.check_schemas()?;
            check::sources(case, session)
        }
        (Some(_), Ok(_)) => Err("expected an error, but the case succeeded".to_owned()),
        (Some(expected), Err(problem)) => match &expected.message {
            Some(message) if !problem.contains(&**message) => {
                Err(format!("failed with a different message: {problem}\nexpected: {message}"))
            }
            _ => Ok(()),
        },
    }
}

/// Runs a case with queued inputs, once in batches of random size and once record by record. The outputs must
/// be equal.
pub(crate) fn queued(case: &Case, seed: u64) -> Result<(), String> {
    if case.suite != "qtt" {
        return rest::run(case);
    }
    if case.expected_exception.is_some() {
        return run(case);
    }
    let (setup, topics) = executed(case)?;
    let singles = fed(case, &setup, topics.clone(), Feeding::Queued(seed, RunSize::AtMost(1)))?;
    let runs = fed(case, &setup, topics, Feeding::Queued(seed, RunSize::Random(seed)))?;
    let differing = singles.iter().find(|(name, records)| runs.get(*name) != Some(*records));
    match differing {
        Some((name, records)) => {
            Err(format!("{name} differs: {records:?} in single records, {:?} in runs", runs.get(name)))
        }
        None => Ok(()),
    }
}

#[derive(Clone, Copy)]
enum Feeding {
    Single,
    /// Queues a random number of consecutive records of one topic together.
    Queued(u64, RunSize),
}

/// Executes the statements; only the last one may fail.
fn executed(case: &Case) -> Result<(Setup<'_>, Topics), String> {
    let mut setup = Setup::new(case)?;
    let mut topics = Topics::new();
    for (index, statement) in case.statements.iter().enumerate() {
        // Line numbers in errors count the preceding statements.
        let statement = "\n".repeat(index) + statement;
        let executed = setup.session.execute(&statement).map_err(|error| {
            let is_last = index + 1 == case.statements.len();
            if is_last { error.to_string() } else { format!("(statement {index}) {error}") }
        })?;
        for statement in executed {
            if let ExecutedStatement::Inserted(record) = statement {
                let bytes = |bytes: Option<Vec<u8>>| bytes.map(Bytes::from);
                let time = record.timestamp.unwrap_or_default();
                let written = Record::new(bytes(record.key), bytes(record.value), time);
                topics.entry(record.topic).or_default().push(written);
            }
        }
    }
    Ok((setup, topics))
}

/// Encodes an input in the formats of the stream or table over its topic.
pub(crate) fn input(record: &CaseRecord, sources: &[SourceDescription]) -> Result<TopicRecord, String> {
    let source = sources.iter().find(|source| source.topic == record.topic);
    let (key, value) = match source {
        None => (
            encode(record.key.as_ref(), "", &Vec::new())?,
            encode(record.value.as_ref(), "JSON", &Vec::new())?,
        ),
        Some(source) => {
            let keys = kinds(source, true);
            // A source without key columns has string keys.
            let format = if keys.is_empty() { "KAFKA" } else { &source.key_format };
            let value = encode(record.value.as_ref(), &source.value_format, &kinds(source, false))?;
            (encode(record.key.as_ref(), format, &keys)?, value)
        }
    };
    let key = if record.window.is_some() { with_window(key, record.window.as_ref()) } else { key };
    let mut headers = Vec::new();
    for header in record.headers.iter().flatten() {
        let value = header.value.as_deref().map(from_base64).transpose()?;
        headers.push(Header { key: header.key.clone(), value: value.map(Bytes::from) });
    }
    let time = record.timestamp.unwrap_or_default();
    Ok(Record::new(key.map(Bytes::from), value.map(Bytes::from), time)
        .with_headers(Headers::from_list(headers)))
}

/// Feeds each query its inputs, and returns the resulting contents of all topics.
fn fed(case: &Case, setup: &Setup<'_>, mut topics: Topics, feeding: Feeding) -> Result<Topics, String> {
    let session = &setup.session;
    let sources = setup.session.sources();
    let mut inputs: Vec<(String, TopicRecord)> = Vec::new();
    for record in &case.inputs {
        let mut written = input(record, &sources)?;
        setup.translate(&record.topic, &mut written, Direction::FromJson)?;
        inputs.push((record.topic.clone(), written));
    }
    for (topic, record) in &inputs {
        topics.entry(topic.clone()).or_default().push(record.clone());
    }
    for query in session.queries().map_err(|error| error.to_string())? {
        let written = one(&query, &inputs, &topics, feeding)?;
        topics.entry(query.output).or_default().extend(written);
    }
    Ok(topics)
}

fn one(
    query: &Query,
    inputs: &[(String, TopicRecord)],
    topics: &Topics,
    feeding: Feeding,
) -> Result<Vec<TopicRecord>, String> {
    let run_size = if let Feeding::Queued(_, size) = feeding { size } else { RunSize::AtMost(1) };
    let options =
        TestDriverOptions { emission: Emission::EveryUpdate, run_size, ..TestDriverOptions::default() };
    let driver =
        TopologyTestDriver::with_options(&query.topology, options).map_err(|error| error.to_string())?;
    let given: BTreeSet<&str> = inputs.iter().map(|(topic, _)| &**topic).collect();
    let mut records: Vec<(&str, &TopicRecord)> = inputs
        .iter()
        .filter(|(topic, _)| query.inputs.contains(topic))
        .map(|(topic, record)| (&**topic, record))
        .collect();
    for topic in query.inputs.iter().filter(|topic| !given.contains(&***topic)) {
        records.extend(topics.get(topic).into_iter().flatten().map(|record| (&**topic, record)));
    }
    let limit = |index: usize| match feeding {
        Feeding::Single => 1,
        Feeding::Queued(seed, _) => 1 + (seed.wrapping_mul(31).wrapping_add(index as u64) % 7) as usize,
    };
    let mut index = 0;
    while index < records.len() {
        let topic = records[index].0;
        let batch = records[index..].iter().take(limit(index)).take_while(|(other, _)| *other == topic);
        let batch: Vec<TopicRecord> = batch.map(|(_, record)| (*record).clone()).collect();
        index += batch.len();
        let input = driver.input_topic(topic, nullable(bytes()), nullable(bytes()));
        input.pipe_queued(batch).map_err(|error| error.to_string())?;
    }
    let output = driver.output_topic(&query.output, nullable(bytes()), nullable(bytes()));
    output.read_records().map_err(|error| error.to_string())
}
