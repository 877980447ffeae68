//! Tests applications that share threads, connections, fetched records and memory through a `SharedRuntime`.

use tidemill_streams::serde::{nullable, string};
use tidemill_streams::{
    Application, ApplicationState, Consumed, Produced, SharedRuntime, StreamsBuilder, StreamsConfig, Topology,
};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::Cluster;

const APPLICATIONS: usize = 50;
const THREADS: usize = 4;
const STATE_BYTES: usize = 64 * 1024 * 1024;

/// Forwards the numbers that equal `rest` modulo the number of applications.
fn matching(rest: usize) -> Topology {
    let builder = StreamsBuilder::new();
    builder
        .stream("numbers", Consumed::with(nullable(string()), string()))
        .filter(move |_, number| number.parse::<usize>().unwrap() % APPLICATIONS == rest)
        .to("matches", Produced::inherited());
    builder.build().unwrap()
}

fn cluster() -> Cluster {
    let cluster = Cluster::start();
    cluster.create_topic("numbers", 1);
    cluster.create_topic("matches", 1);
    cluster
}

fn produce(cluster: &Cluster, count: usize) {
    let numbers: Vec<String> = (0..count).map(|number| number.to_string()).collect();
    cluster.produce("numbers", numbers.iter().map(|number| (number.as_str(), 1)));
}

fn wait_for_matches(cluster: &Cluster, count: usize) {
    wait_for("all matches", || cluster.read_all("matches").len(), |found| *found == count);
}

/// Keeps the default intervals. All tests of this process share one network thread, which the short heartbeat interval of
/// `Cluster::config` would saturate on a busy machine.
fn start(cluster: &Cluster, runtime: &SharedRuntime, name: &str, topology: &Topology) -> Application {
    let mut config = StreamsConfig::new(name, &cluster.bootstrap_servers());
    config.state_dir = cluster.state_dir("one");
    config.runtime = Some(runtime.clone());
    Application::start(topology, &config).unwrap()
}

/// Counts the threads of this process whose names start with `name`.
fn threads(name: &str) -> usize {
    let tasks = std::fs::read_dir("/proc/self/task").unwrap();
    // A thread may exit in the meantime.
    let names = tasks.filter_map(|task| std::fs::read_to_string(task.ok()?.path().join("comm")).ok());
    names.filter(|found| found.starts_with(name)).count()
}

#[test]
fn many_applications_share_a_few_threads_and_keep_offsets_of_their_own() {
    let cluster = cluster();
    let runtime = SharedRuntime::new(THREADS, STATE_BYTES);
    let start = |rest: usize| start(&cluster, &runtime, &format!("matching-{rest}"), &matching(rest));
    let mut applications: Vec<Application> = (0..APPLICATIONS).map(start).collect();
    for application in &applications {
        assert_eq!(application.wait_until_running(TIMEOUT), ApplicationState::Running);
    }
    produce(&cluster, 4 * APPLICATIONS);
    wait_for_matches(&cluster, 4 * APPLICATIONS);
    // The pool exceeds four threads while one is blocked, as can happen on a busy machine.
    assert!(threads("tidemill-stream") < APPLICATIONS / 2);
    assert_eq!(threads("matching-"), 0);

    assert_eq!(applications.remove(7).close(TIMEOUT), ApplicationState::Stopped);
    produce(&cluster, APPLICATIONS);
    wait_for_matches(&cluster, 5 * APPLICATIONS - 1);
    applications.push(start(7));
    wait_for_matches(&cluster, 5 * APPLICATIONS);
}

#[test]
fn failed_application_does_not_stop_others_on_a_shared_thread() {
    let cluster = cluster();
    let runtime = SharedRuntime::new(1, STATE_BYTES);
    let builder = StreamsBuilder::new();
    builder
        .stream("numbers", Consumed::with(nullable(string()), string()))
        .for_each(|_, _| panic!("a bad day"));
    let failing = start(&cluster, &runtime, "failing", &builder.build().unwrap());
    let other = start(&cluster, &runtime, "other", &matching(0));
    produce(&cluster, 1);
    assert_eq!(failing.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
    wait_for_matches(&cluster, 1);
    produce(&cluster, 1);
    wait_for_matches(&cluster, 2);
    assert_eq!(other.close(TIMEOUT), ApplicationState::Stopped);
}
