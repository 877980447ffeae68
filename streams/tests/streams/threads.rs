//! Tests replacing, adding and removing stream threads, application shutdown, and standby and warm-up
//! replicas.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, sync_channel};
use std::sync::{Arc, Mutex};

use tidemill_streams::serde::{i64, nullable, string};
use tidemill_streams::{
    Application, ApplicationState, Consumed, Grouped, Materialized, Produced, StreamsBuilder, StreamsConfig,
    ThreadError, ThreadFailureHandler, ThreadFailureResponse, Topology,
};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::{Cluster, with_long_session};

const PARTITIONS: i32 = 4;
const KEYS: usize = 40;

/// Counts records by key. `meets` is called for each record and may panic.
fn counting(meets: impl Fn() + Send + Sync + 'static) -> Topology {
    let builder = StreamsBuilder::new();
    builder
        .stream("visits", Consumed::with(string(), string()))
        .peek(move |_, _| meets())
        .group_by_key(Grouped::inherited())
        .count(Materialized::named("counts"))
        .to_stream()
        .to("visit-counts", Produced::with(string(), nullable(i64())));
    builder.build().unwrap()
}

fn cluster() -> Cluster {
    let cluster = Cluster::start();
    cluster.create_topic("visits", PARTITIONS);
    cluster.create_topic("visit-counts", PARTITIONS);
    cluster
}

fn produce(cluster: &Cluster) {
    let keys: Vec<String> = (0..KEYS).map(|key| format!("key-{key}")).collect();
    cluster.produce_keyed("visits", keys.iter().map(|key| (Some(key.as_str()), "x", 1)));
}

/// The counts of these applications together.
fn counts(applications: &[&Application]) -> BTreeMap<String, i64> {
    let counts = applications.iter().flat_map(|application| {
        assert!(application.failure().is_none(), "{:?}", application.failure());
        let store = application.key_value_store::<String, i64>("counts").unwrap();
        store.all(usize::MAX).unwrap_or_default().into_iter().map(|entry| (entry.key, entry.value))
    });
    counts.collect()
}

fn wait_for_counts(applications: &[&Application], rounds: i64) {
    let is_reached = |counts: &BTreeMap<String, i64>| {
        counts.len() == KEYS && counts.values().all(|count| *count == rounds)
    };
    wait_for("the counts of all keys", || counts(applications), is_reached);
}

/// The partitions of the store that are open in an application.
fn open_partitions(application: &Application) -> usize {
    let store = application.key_value_store::<String, i64>("counts").unwrap();
    let keys = store.all(usize::MAX).unwrap_or_default();
    let partition = |key: &String| tidemill_client::murmur2_partition(key.as_bytes(), PARTITIONS);
    keys.iter().map(|entry| partition(&entry.key)).collect::<std::collections::BTreeSet<_>>().len()
}

fn responding(config: StreamsConfig, response: ThreadFailureResponse) -> StreamsConfig {
    StreamsConfig { thread_failures: ThreadFailureHandler::new(move |_| response), ..config }
}

#[test]
fn failed_thread_is_replaced() {
    let cluster = cluster();
    let met = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&met);
    let topology =
        counting(move || assert!(counter.fetch_add(1, Ordering::Relaxed) != KEYS / 2, "a bad day"));
    let config = cluster.config("visits", &cluster.state_dir("one"));
    let config = responding(config.exactly_once(), ThreadFailureResponse::ReplaceThread);
    let application = cluster.start_application(&topology, &config);
    produce(&cluster);
    wait_for_counts(&[&application], 1);
    assert!(met.load(Ordering::Relaxed) > KEYS, "nothing was processed again");
}

#[test]
fn failed_threads_leave_the_group_on_request() {
    for response in [ThreadFailureResponse::ReplaceThread, ThreadFailureResponse::ShutDownClient] {
        let cluster = cluster();
        let failures = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&failures);
        let thread_failures = ThreadFailureHandler::new(move |_| {
            counter.fetch_add(1, Ordering::Relaxed);
            response
        });
        let config = with_long_session(cluster.config("visits", &cluster.state_dir("one")));
        let config = StreamsConfig { thread_failures, ..config };
        let application = cluster.start_application(&counting(|| panic!("a bad day")), &config);
        produce(&cluster);
        wait_for("a failure", || failures.load(Ordering::Relaxed), |count| *count > 0);
        let members = || cluster.admin().describe_groups(&["visits"]).unwrap().remove(0).1.unwrap().members;
        assert_eq!(members().len(), 1, "{response:?}");
        if response == ThreadFailureResponse::ReplaceThread {
            // The sixth backoff is long enough for the request to arrive within it.
            wait_for("six failures", || failures.load(Ordering::Relaxed), |count| *count >= 6);
        } else {
            assert_eq!(application.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
        }
        application.close_and_leave(TIMEOUT);
        assert_eq!(members(), [], "{response:?}");
    }
}

#[test]
fn fenced_thread_does_not_remove_its_successor() {
    let cluster = cluster();
    let start = |instance: &str| {
        let mut config = cluster.config("visits", &cluster.state_dir(instance));
        config.client_properties.insert("group.instance.id".to_owned(), "same".to_owned());
        cluster.start_application(&counting(|| {}), &config)
    };
    let fenced = start("one");
    let _successor = start("two");
    assert_eq!(fenced.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
    let members = || cluster.admin().describe_groups(&["visits"]).unwrap().remove(0).1.unwrap().members;
    let successor = members().remove(0).member_id;
    fenced.close_and_leave(TIMEOUT);
    assert_eq!(members().iter().map(|member| &member.member_id).collect::<Vec<_>>(), [&successor]);
}

#[test]
fn threads_can_be_added_and_removed() {
    let cluster = cluster();
    let application =
        cluster.start_application(&counting(|| {}), &cluster.config("visits", &cluster.state_dir("one")));
    produce(&cluster);
    wait_for_counts(&[&application], 1);
    application.add_stream_thread().unwrap();
    produce(&cluster);
    wait_for_counts(&[&application], 2);
    // The member is static, so unless it leaves the group its session outlasts the test's timeout.
    assert!(application.remove_stream_thread());
    produce(&cluster);
    wait_for_counts(&[&application], 3);
    assert!(!application.remove_stream_thread(), "the last thread stays");
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
    assert!(application.add_stream_thread().is_err());
}

#[test]
fn shut_down_application_response_stops_every_instance() {
    let cluster = cluster();
    let other =
        cluster.start_application(&counting(|| {}), &cluster.config("visits", &cluster.state_dir("one")));
    let config = cluster.config("visits", &cluster.state_dir("two"));
    let config = responding(config, ThreadFailureResponse::ShutDownApplication);
    let failing = cluster.start_application(&counting(|| panic!("a bad day")), &config);
    wait_for(
        "records for both",
        || {
            produce(&cluster);
            failing.state()
        },
        |state| *state == ApplicationState::Failed,
    );
    assert_eq!(other.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
    assert!(matches!(other.failure().as_deref(), Some(ThreadError::StoppedByGroup)), "{:?}", other.failure());
}

#[test]
fn standby_takes_over_when_the_active_instance_leaves() {
    let cluster = cluster();
    let config = |instance: &str| StreamsConfig {
        standby_replicas: 1,
        static_membership: false,
        ..cluster.config("visits", &cluster.state_dir(instance))
    };
    let one = cluster.start_application(&counting(|| {}), &config("one"));
    let two = cluster.start_application(&counting(|| {}), &config("two"));
    produce(&cluster);
    wait_for_counts(&[&one, &two], 1);
    let folders = |instance: &str| {
        let tasks = std::fs::read_dir(cluster.state_dir(instance).join("visits")).unwrap();
        tasks.filter(|task| task.as_ref().unwrap().path().join("rocksdb").exists()).count()
    };
    let both = || [folders("one"), folders("two")];
    wait_for("copies", both, |folders| *folders == [PARTITIONS.unsigned_abs() as usize; 2]);
    let lags = |application: &Application| -> Vec<i64> {
        application.changelog_lags().unwrap().into_values().collect()
    };
    let caught_up = vec![0; PARTITIONS.unsigned_abs() as usize];
    let both = || [lags(&one), lags(&two)];
    wait_for("nothing to catch up", both, |lags| lags.iter().all(|lags| *lags == caught_up));
    one.close(TIMEOUT);
    wait_for_counts(&[&two], 1);
    produce(&cluster);
    wait_for_counts(&[&two], 2);
}

#[test]
fn tasks_move_to_a_new_instance_once_it_has_caught_up() {
    let cluster = cluster();
    let config = |instance: &str| StreamsConfig {
        acceptable_recovery_lag: 0,
        static_membership: false,
        ..cluster.config("visits", &cluster.state_dir(instance))
    };
    let one = cluster.start_application(&counting(|| {}), &config("one"));
    produce(&cluster);
    wait_for_counts(&[&one], 1);
    let two = cluster.start_application(&counting(|| {}), &config("two"));
    let open = || [open_partitions(&one), open_partitions(&two)];
    wait_for("an even distribution", open, |open| *open == [2, 2]);
    produce(&cluster);
    wait_for_counts(&[&one, &two], 2);
}

#[test]
fn task_is_reassigned_if_its_owner_fails_before_revoking_it() {
    let cluster = Cluster::start();
    cluster.create_topic("visits", 6);
    cluster.create_topic("visit-counts", 1);
    let config = |instance: &str| {
        let config = cluster.config("visits", &cluster.state_dir(instance));
        responding(config.exactly_once(), ThreadFailureResponse::ReplaceThread)
    };
    let gate = Arc::new(Mutex::new(None::<Receiver<()>>));
    let gated = {
        let gate = Arc::clone(&gate);
        counting(move || {
            let closed = gate.lock().unwrap().take();
            if let Some(closed) = closed {
                closed.recv().unwrap();
                panic!("a bad day");
            }
        })
    };
    // The first member becomes the group leader.
    let first = cluster.start_application(&counting(|| {}), &config("one"));
    let second = cluster.start_application(&gated, &config("two"));
    produce(&cluster);
    wait_for_counts(&[&first, &second], 1);
    // A thread that blocks during an earlier rebalance could not rejoin for the next one.
    wait_for("half of the tasks", || second.open_partitions("counts").len(), |count| *count == 3);
    let state = || cluster.admin().describe_groups(&["visits"]).unwrap().remove(0).1.unwrap().state;
    wait_for("a stable group", state, |state| state == "Stable");
    let (open, closed) = sync_channel(0);
    *gate.lock().unwrap() = Some(closed);
    produce(&cluster);
    wait_for("a record at the gate", || gate.lock().unwrap().is_none(), |is_there| *is_there);
    let third = Application::start(&counting(|| {}), &config("three")).unwrap();
    // The group is stable only briefly: this revocation starts another rebalance, which waits for the blocked thread.
    wait_for("an assignment for three", || first.open_partitions("counts").len(), |count| *count == 2);
    open.send(()).unwrap();
    wait_for_counts(&[&first, &second, &third], 2);
    produce(&cluster);
    wait_for_counts(&[&first, &second, &third], 3);
}
