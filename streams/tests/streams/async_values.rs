//! Tests the concurrency, ordering and failure handling of `map_values_async`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_streams::serde::string;
use tidemill_streams::{
    Application, ApplicationState, Consumed, Produced, StreamsBuilder, StreamsConfig, TaskError, ThreadError,
    Topology,
};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::Cluster;

const RECORDS: usize = 200;
const KEYS: usize = 20;
const CALL: Duration = Duration::from_millis(20);

/// Tracks concurrent calls.
#[derive(Default)]
struct Calls {
    running: BTreeMap<String, usize>,
    most: usize,
    most_of_a_key: usize,
}

fn asking(calls: &Arc<Mutex<Calls>>) -> Topology {
    let calls = Arc::clone(calls);
    let builder = StreamsBuilder::new();
    builder
        .stream("questions", Consumed::with(string(), string()))
        .map_values_async(10, move |key, question| {
            let calls = Arc::clone(&calls);
            async move {
                {
                    let mut calls = calls.lock();
                    *calls.running.entry(key.clone()).or_default() += 1;
                    calls.most = calls.most.max(calls.running.values().sum());
                    calls.most_of_a_key = calls.most_of_a_key.max(calls.running[&key]);
                }
                // Some calls are slow, so that they finish out of order.
                let is_slow = question.ends_with(['0', '3', '7']);
                tokio::time::sleep(if is_slow { CALL } else { CALL / 10 }).await;
                *calls.lock().running.get_mut(&key).unwrap() -= 1;
                if question == "why" { Err("nobody knows".into()) } else { Ok(question + "!") }
            }
        })
        .to("answers", Produced::with(string(), string()));
    builder.build().unwrap()
}

fn cluster() -> Cluster {
    let cluster = Cluster::start();
    cluster.create_topic("questions", 1);
    cluster.create_topic("answers", 1);
    cluster
}

fn start(cluster: &Cluster, topology: &Topology) -> Application {
    let config = cluster.config("asking", &cluster.state_dir("one"));
    cluster.start_application(topology, &StreamsConfig { commit_interval: CALL * 5, ..config.exactly_once() })
}

fn ask(cluster: &Cluster) -> Vec<String> {
    let questions: Vec<(String, String)> =
        (0..RECORDS).map(|number| (format!("key-{}", number % KEYS), format!("question-{number}"))).collect();
    cluster.produce_keyed(
        "questions",
        questions.iter().map(|(key, text)| (Some(key.as_str()), text.as_str(), 1)),
    );
    questions.into_iter().map(|(_, question)| question + "!").collect()
}

fn answers(cluster: &Cluster) -> Vec<String> {
    let rows = cluster.read_all("answers").into_iter();
    rows.map(|(_, value, _)| String::from_utf8(value.unwrap()).unwrap()).collect()
}

#[test]
fn calls_overlap_but_those_of_a_key_do_not_and_results_keep_their_order() {
    let cluster = cluster();
    let calls = Arc::new(Mutex::new(Calls::default()));
    let application = start(&cluster, &asking(&calls));
    let expected = ask(&cluster);
    wait_for("all answers", || answers(&cluster).len(), |count| *count >= RECORDS);
    assert_eq!(answers(&cluster), expected);
    let calls = calls.lock();
    assert!(calls.most > 5 && calls.most <= 10, "{} calls at a time", calls.most);
    assert_eq!(calls.most_of_a_key, 1);
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
}

#[test]
fn failed_call_fails_the_task_and_uncommitted_calls_are_repeated() {
    let cluster = cluster();
    let calls = Arc::new(Mutex::new(Calls::default()));
    let application = start(&cluster, &asking(&calls));
    let mut expected = ask(&cluster);
    cluster.produce_keyed("questions", [(Some("key-1"), "why", 1)]);
    assert_eq!(application.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
    let failure = application.failure().unwrap();
    assert!(matches!(&*failure, ThreadError::Task(TaskError::Process { .. })), "{failure}");
    assert!(failure.to_string().contains("nobody knows"), "{failure}");
    drop(application);

    let builder = StreamsBuilder::new();
    let questions = builder.stream("questions", Consumed::with(string(), string()));
    questions
        .map_values_async(10, |_, question: String| async { Ok(question + "!") })
        .to("answers", Produced::with(string(), string()));
    let application = start(&cluster, &builder.build().unwrap());
    expected.push("why!".to_owned());
    wait_for("all answers", || answers(&cluster), |answers| *answers == expected);
    application.close(TIMEOUT);
}

#[tokio::test]
async fn the_test_driver_runs_calls_inside_a_tokio_test() {
    let driver = tidemill_streams::TopologyTestDriver::new(&asking(&Arc::default())).unwrap();
    let record = tidemill_streams::Record::new("key".to_owned(), "how".to_owned(), 1);
    driver.input_topic("questions", string(), string()).pipe_queued(vec![record]).unwrap();
    let answers = driver.output_topic("answers", string(), string()).read_records().unwrap();
    assert_eq!(answers[0].value, "how!");
}

#[test]
fn a_backlog_of_one_key_is_committed_in_small_transactions() {
    let cluster = cluster();
    cluster.produce_keyed("questions", (0..RECORDS).map(|_| (Some("key"), "slow-0", 1)));
    let builder = StreamsBuilder::new();
    builder
        .stream("questions", Consumed::with(string(), string()))
        .map_values_async(100, |_, question| {
            // The timer is created outside the future.
            let call = tokio::time::sleep(CALL);
            async move {
                call.await;
                Ok(question)
            }
        })
        .to("answers", Produced::with(string(), string()));
    let application = start(&cluster, &builder.build().unwrap());
    wait_for("all answers", || answers(&cluster).len(), |count| *count == RECORDS);
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
    // Each transaction adds a marker, and has at most the calls of one commit interval and the queue.
    let end_offset: i64 = tidemill_testkit::end_offsets(&cluster.admin(), "answers").unwrap().values().sum();
    assert!(end_offset as usize >= RECORDS + RECORDS / 50, "{end_offset}");
}

#[test]
fn calls_of_keyless_records_overlap() {
    let cluster = cluster();
    cluster.produce("questions", (0..10).map(|_| ("how", 1)));
    let all_started = Arc::new(tokio::sync::Barrier::new(10));
    let builder = StreamsBuilder::new();
    builder
        .stream("questions", Consumed::keyless(string()))
        .map_values_async(10, move |(), question| {
            let all_started = Arc::clone(&all_started);
            async move { Ok(tokio::time::timeout(TIMEOUT, all_started.wait()).await.map(|_| question)?) }
        })
        .select_key(|(), question| question.clone())
        .to("answers", Produced::with(string(), string()));
    let config =
        StreamsConfig { commit_interval: TIMEOUT * 2, ..cluster.config("asking", &cluster.state_dir("one")) };
    let _application = cluster.start_application(&builder.build().unwrap(), &config);
    wait_for("all answers", || answers(&cluster).len(), |count| *count == 10);
}
