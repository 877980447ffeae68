//! Runs a case over the REST API, with its own broker and server.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, sync_channel};
use std::thread;

use tidemill_sql::{Session, SourceDescription};

use crate::answers;
use crate::case::Case;
use crate::check;
use crate::cluster::{Cluster, PAUSE};
use crate::json::Json;
use crate::run::{TopicRecord, Topics, input};
use crate::setup::{Direction, Setup};

/// The maximum number of attempts of a query whose result differs. `drain` waits for source topics only, so
/// repartitioned rows may arrive later.
const MAX_ATTEMPTS: u32 = 250;
/// The settings that the cases assume.
const SETTINGS: [(&str, &str); 4] = [
    ("ksql.streams.auto.offset.reset", "earliest"),
    ("ksql.streams.cache.max.bytes.buffering", "0"),
    ("ksql.query.push.v2.enabled", "true"),
    // The cases expect ksqlDB's errors for some queries that would succeed as batch queries.
    ("tidemill.history.enabled", "false"),
];

/// Runs a case.
pub(crate) fn run(case: &Case) -> Result<(), String> {
    let mut setup = Setup::new(case)?;
    let cluster = Cluster::start(&[&SETTINGS, setup.setting().as_slice()].concat())?;
    cluster.create_topics(case)?;
    let is_query = |statement: &&String| statement.trim_start().to_uppercase().starts_with("SELECT");
    let first =
        case.statements.iter().position(|statement| is_query(&statement)).unwrap_or(case.statements.len());
    let (statements, queries) = case.statements.split_at(first);
    // A local session provides the schemas and formats of the streams and tables.
    let _ = setup.session.execute(&statements.join("\n"));
    let sources = setup.session.sources();
    let mut inputs: Vec<(String, TopicRecord)> = Vec::new();
    for record in &case.inputs {
        let mut written = input(record, &sources)?;
        setup.translate(&record.topic, &mut written, Direction::FromJson)?;
        inputs.push((record.topic.clone(), written));
    }
    let waits = case
        .input_conditions
        .as_ref()
        .is_some_and(|conditions| conditions.contains_key("waitForActivePushQuery"));
    if !waits {
        // Produce before any query starts. A running query does not wait for idle topics
        // (max.task.idle.ms=0), so the results of a join would depend on which topic receives its records
        // first.
        cluster.produce(&inputs)?;
    }
    let response = cluster.ask("/ksql", &statements.join("\n"), case, || ())?;
    if response.status != 200 {
        return answers::error(case, response.status, &response.body);
    }
    let mut expected = case.responses.iter();
    let admins = case.responses.iter().take_while(|response| response.contains_key("admin")).count();
    answers::admin(&case.responses[..admins], &response.body)?;
    expected.by_ref().take(admins).for_each(drop);
    if !waits {
        drain(&cluster, &setup.session, &sources)?;
    }
    let mut is_refused = false;
    for query in queries {
        let expected = expected.next();
        let produce = || if waits { cluster.produce(&inputs) } else { Ok(()) };
        is_refused = asked(&cluster, case, query, expected, &produce)?;
    }
    // The remaining responses are to the same queries, in Protobuf.
    for (query, expected) in queries.iter().zip(expected) {
        asked(&cluster, case, query, Some(expected), &|| Ok(()))?;
    }
    if case.expected_error.is_some() && !is_refused {
        return Err("expected an error, but the case succeeded".to_owned());
    }
    outputs(&cluster, case, &setup)
}

/// Writes the inputs of a case.
type Produce<'a> = &'a dyn Fn() -> Result<(), String>;

/// Retries a query until its result matches. Returns whether it was rejected with the expected error.
fn asked(
    cluster: &Cluster,
    case: &Case,
    query: &str,
    expected: Option<&BTreeMap<String, Json>>,
    produce: Produce<'_>,
) -> Result<bool, String> {
    let mut problem = String::new();
    let is_protobuf = expected.is_some_and(|expected| expected.contains_key("queryProto"));
    let path = if is_protobuf { "/query-stream" } else { "/query" };
    for _ in 0..MAX_ATTEMPTS {
        let (begun, begins): (_, Receiver<()>) = sync_channel(1);
        let response = thread::scope(|scope| {
            let asking = scope.spawn(|| cluster.ask(path, query, case, move || begun.send(()).unwrap_or(())));
            // The channel closes without a message if the request fails.
            if begins.recv().is_ok() {
                produce()?;
            }
            asking.join().unwrap_or_else(|_| Err("the request thread panicked".to_owned()))
        })?;
        if response.status != 200 {
            return answers::error(case, response.status, &response.body).map(|()| true);
        }
        let Some(expected) = expected else { return Ok(false) };
        match answers::query(case, expected, &response.body) {
            Ok(()) => return Ok(false),
            Err(error) => problem = error,
        }
        thread::sleep(PAUSE);
    }
    Err(format!("{query} {problem}"))
}

/// Waits for all queries to catch up, upstream queries first.
fn drain(cluster: &Cluster, session: &Session, sources: &[SourceDescription]) -> Result<(), String> {
    for source in sources.iter().filter(|source| source.is_table && source.is_read_only) {
        cluster.wait_for(&format!("CST_{}_", source.name), std::slice::from_ref(&source.topic))?;
    }
    for query in session.queries().map_err(|error| error.to_string())? {
        cluster.wait_for(&query.id, &query.inputs)?;
    }
    Ok(())
}

fn outputs(cluster: &Cluster, case: &Case, setup: &Setup<'_>) -> Result<(), String> {
    let mut topics = Topics::new();
    for output in &case.outputs {
        if !topics.contains_key(&output.topic) {
            let mut records = cluster.read(&output.topic)?;
            records
                .iter_mut()
                .try_for_each(|record| setup.translate(&output.topic, record, Direction::ToJson))?;
            topics.insert(output.topic.clone(), records);
        }
    }
    check::outputs(case, &topics, &setup.session.sources())
}
