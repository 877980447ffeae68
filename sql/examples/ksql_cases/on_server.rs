//! Runs an engine case on a server with default settings, so with caching, pre-aggregation and shared decoding. A stream must have the
//! expected records, and a table the expected final rows.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;
use std::time::Duration;

use crate::case::{Case, CaseRecord};
use crate::check;
use crate::cluster::Cluster;
use crate::json::Json;
use crate::run::{TopicRecord, input};
use crate::setup::{Direction, Setup};

const PAUSE: Duration = Duration::from_millis(100);
/// The maximum number of retries while the outputs differ. If the query repartitions, they arrive after the
/// inputs are committed.
const MAX_CHECKS: u32 = 50;

/// Returns whether a case has results to compare.
pub(crate) fn applies(case: &Case) -> bool {
    case.suite == "qtt" && case.expected_exception.is_none() && !case.outputs.is_empty()
}

pub(crate) fn run(case: &Case) -> Result<(), String> {
    let mut setup = Setup::new(case)?;
    let statements = case.statements.join("\n");
    setup.session.execute(&statements).map_err(|error| error.to_string())?;
    let sources = setup.session.sources();
    let queries = setup.session.queries().map_err(|error| error.to_string())?;
    let cluster = Cluster::start(setup.setting().as_slice())?;
    let is_input =
        |topic: &String| queries.iter().all(|query| query.output != *topic || query.id.starts_with("INSERT"));
    // A statement with a partition count creates its topic.
    let is_created = |topic: &String| {
        let names = |statement: &&String| statement.contains(&format!("'{topic}'"));
        case.statements
            .iter()
            .find(names)
            .is_some_and(|statement| statement.to_lowercase().contains("partitions"))
    };
    let topics = sources
        .iter()
        .map(|source| source.topic.clone())
        .filter(|topic| is_input(topic) && !is_created(topic));
    let partitions =
        |topic: &str| case.topics.iter().find(|known| known.name == topic).and_then(|known| known.partitions);
    cluster.create(topics.map(|topic| (topic.clone(), partitions(&topic).unwrap_or(1))).collect())?;
    let response = cluster.ask("/ksql", &statements, case, || ())?;
    if response.status != 200 {
        return Err(response.body);
    }
    // The order between topics is part of the case, so each is processed before the next is written.
    for records in case.inputs.chunk_by(|one, next| one.topic == next.topic) {
        let mut encoded = Vec::new();
        for record in records {
            let mut written = input(record, &sources)?;
            setup.translate(&record.topic, &mut written, Direction::FromJson)?;
            encoded.push((record.topic.clone(), written));
        }
        cluster.produce(&encoded)?;
        queries.iter().try_for_each(|query| cluster.wait_for(&query.id, &query.inputs))?;
    }
    let mut outcome = compare(&cluster, case, &setup);
    for _ in 0..MAX_CHECKS {
        if outcome.is_ok() {
            break;
        }
        thread::sleep(PAUSE);
        outcome = compare(&cluster, case, &setup);
    }
    outcome
}

fn compare(cluster: &Cluster, case: &Case, setup: &Setup<'_>) -> Result<(), String> {
    let sources = setup.session.sources();
    let topics: BTreeSet<&str> = case.outputs.iter().map(|output| &*output.topic).collect();
    // Skip internal topics, which have other names than in ksqlDB.
    for source in topics.into_iter().filter_map(|topic| sources.iter().rfind(|source| source.topic == topic))
    {
        let mut expected: Vec<CaseRecord> =
            case.outputs.iter().filter(|output| output.topic == source.topic).cloned().collect();
        let mut found = cluster.read(&source.topic)?;
        found.iter_mut().try_for_each(|record| setup.translate(&source.topic, record, Direction::ToJson))?;
        if source.is_table {
            expected = final_expected(expected);
            found = final_found(found);
        }
        let counts = format!("{}: {} records, expected {}", source.topic, found.len(), expected.len());
        for record in &expected {
            let differences: Vec<_> = found
                .iter()
                .map(|found| check::record(record, found, Some(source), !case.inputs.is_empty()))
                .collect();
            let position = differences
                .iter()
                .position(Result::is_ok)
                .ok_or_else(|| format!("{counts}: {differences:?}"))?;
            found.remove(position);
        }
        if !found.is_empty() {
            return Err(counts);
        }
    }
    Ok(())
}

fn final_expected(records: Vec<CaseRecord>) -> Vec<CaseRecord> {
    let last: BTreeMap<String, CaseRecord> =
        records.into_iter().map(|record| (format!("{:?}", (&record.key, &record.window)), record)).collect();
    let rows =
        last.into_values().filter(|record| record.value.as_ref().is_some_and(|value| *value != Json::Null));
    rows.map(|record| CaseRecord { timestamp: None, headers: None, ..record }).collect()
}

fn final_found(records: Vec<TopicRecord>) -> Vec<TopicRecord> {
    let last: BTreeMap<_, _> = records.into_iter().map(|record| (record.key, record.value)).collect();
    last.into_iter()
        .filter(|(_, value)| value.is_some())
        .map(|(key, value)| TopicRecord::new(key, value, 0))
        .collect()
}
