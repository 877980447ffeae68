//! Tests stores whose stream time is behind the clock by which the broker removes the records of their changelogs.

use std::fs::File;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use tidemill_client::{OffsetSpec, Producer, ProducerConfig, ProducerRecord, TopicPartition};
use tidemill_environment::{Clock, SystemClock};
use tidemill_streams::serde::string;
use tidemill_streams::{
    Application, ApplicationState, Consumed, Grouped, Materialized, PositionResponse, StreamsBuilder,
    StreamsConfig, TimeWindows, TopicGuard, Topology,
};
use tidemill_testkit::{TIMEOUT, end_offsets, wait_until};

use crate::cluster::Cluster;

const HOUR: Duration = Duration::from_secs(3600);
const CHANGELOG: &str = "app-store-changelog";
const UNLIMITED: [(&str, &str); 1] = [("retention.ms", "-1")];

fn hourly_counts(changelog_configs: &[(&str, &str)]) -> Topology {
    let builder = StreamsBuilder::new();
    builder
        .stream("events", Consumed::with(string(), string()))
        .group_by_key(Grouped::inherited())
        .windowed_by(TimeWindows::of_size(HOUR))
        .count(Materialized::named("store").logging_enabled(changelog_configs));
    builder.build().unwrap()
}

fn versions() -> Topology {
    versions_of(StreamsBuilder::new())
}

fn versions_of(builder: StreamsBuilder) -> Topology {
    let stored = Materialized::named("store").versioned(10 * HOUR);
    drop(builder.table("events", Consumed::with(string(), string()), stored));
    builder.build().unwrap()
}

fn start_cluster() -> Cluster {
    let cluster = Cluster::start();
    cluster.create_topic("events", 1);
    cluster
}

fn config(cluster: &Cluster, instance: &str) -> StreamsConfig {
    StreamsConfig { static_membership: false, ..cluster.config("app", &cluster.state_dir(instance)) }
}

fn with_purge(mut config: StreamsConfig) -> StreamsConfig {
    config.client_properties.insert("tidemill.changelog.purge".to_owned(), "true".to_owned());
    StreamsConfig { purge_interval: Duration::ZERO, ..config }
}

/// Commits one event for each of `hours_ago`, with that number as its value.
fn process(cluster: &Cluster, topology: &Topology, config: &StreamsConfig, hours_ago: &[i64]) {
    process_keyed(cluster, topology, config, &Vec::from_iter(hours_ago.iter().map(|hours| ("k", *hours))));
}

fn process_keyed(cluster: &Cluster, topology: &Topology, config: &StreamsConfig, events: &[(&str, i64)]) {
    start_and_process(cluster, topology, config, events).close(TIMEOUT);
}

/// Like [`process`], but the application runs until its purge has moved the start of the changelog to `start`.
fn process_and_purge(
    cluster: &Cluster,
    topology: &Topology,
    config: &StreamsConfig,
    hours_ago: &[i64],
    start: i64,
) {
    let events = Vec::from_iter(hours_ago.iter().map(|hours| ("k", *hours)));
    let application = start_and_process(cluster, topology, config, &events);
    wait_until("the changelog is purged", || changelog_start(cluster) >= start);
    application.close(TIMEOUT);
    assert_eq!(changelog_start(cluster), start);
}

fn start_and_process(
    cluster: &Cluster,
    topology: &Topology,
    config: &StreamsConfig,
    events: &[(&str, i64)],
) -> Application {
    let application = cluster.start_application(topology, config);
    let now_ms = SystemClock::new().now().wall_ms;
    for (key, hours) in events {
        cluster.produce_keyed("events", [(Some(*key), &*hours.to_string(), now_ms - hours * 3_600_000)]);
        let ends = end_offsets(&cluster.admin(), "events").unwrap();
        wait_until("the event is committed", || {
            let committed = cluster.admin().list_group_offsets("app", None).unwrap();
            ends.iter().all(|(events, end)| committed.get(events).is_some_and(|next| next.offset == *end))
        });
    }
    application
}

fn delete_changelog_before(cluster: &Cluster, offset: i64) {
    let offsets = [(TopicPartition::new(CHANGELOG, 0), offset)].into();
    cluster.admin().delete_records(&offsets).unwrap().remove(0).1.unwrap();
}

fn changelog_start(cluster: &Cluster) -> i64 {
    cluster.admin().topic_offsets(&[CHANGELOG], OffsetSpec::Earliest).unwrap().into_values().sum()
}

/// Starts an instance that collects the prevention of each changelog that it reports.
fn start_reporting(topology: &Topology, config: &StreamsConfig) -> (Application, Arc<Mutex<String>>) {
    let reports = Arc::new(Mutex::new(String::new()));
    let listener = Arc::clone(&reports);
    let guard = TopicGuard::new(|_| PositionResponse::Continue)
        .on_expired_changelog(move |expired| listener.lock().unwrap().push_str(&expired.prevention));
    let application = Application::start_guarded(topology, config, guard).unwrap();
    assert_eq!(application.wait_until_running(TIMEOUT), ApplicationState::Running);
    (application, reports)
}

fn reports_of_restore(topology: &Topology, config: &StreamsConfig) -> String {
    let (application, reports) = start_reporting(topology, config);
    application.close(TIMEOUT);
    reports.lock().unwrap().clone()
}

#[test]
fn restore_reports_deleted_records_only_if_windows_may_be_open() {
    let cases: [(&[i64], i64, bool); 4] = [
        (&[96, 96], 1, true),
        (&[96, 96], 2, true),
        // The oldest remaining record shows that the deleted one had expired.
        (&[99, 98, 95], 1, false),
        // Stream time has caught up with the clock.
        (&[96, 0], 1, false),
    ];
    for (hours_ago, deleted, is_reported) in cases {
        let cluster = start_cluster();
        let topology = hourly_counts(&[]);
        process(&cluster, &topology, &config(&cluster, "one"), hours_ago);
        delete_changelog_before(&cluster, deleted);
        assert_eq!(
            reports_of_restore(&topology, &config(&cluster, "one")),
            "",
            "the local state is complete"
        );
        let reports = reports_of_restore(&topology, &config(&cluster, "two"));
        assert_eq!(
            reports.contains("tidemill.changelog.purge=true"),
            is_reported,
            "{hours_ago:?}: {reports}"
        );
    }
}

#[test]
fn transaction_markers_neither_hide_a_loss_nor_count_as_one() {
    let cluster = start_cluster();
    let topology = hourly_counts(&[]);
    let config = |instance| config(&cluster, instance).exactly_once();
    process(&cluster, &topology, &config("one"), &[96, 96]);
    delete_changelog_before(&cluster, 2);
    assert_ne!(reports_of_restore(&topology, &config("two")), "");
    delete_changelog_before(&cluster, 4);
    assert_eq!(reports_of_restore(&topology, &config("one")), "");
}

#[test]
fn a_purge_keeps_the_retention_and_a_day_of_stream_time() {
    let cluster = start_cluster();
    let topology = hourly_counts(&[]);
    // Two expired records stay.
    process_and_purge(
        &cluster,
        &topology,
        &with_purge(config(&cluster, "one")),
        &[170, 160, 150, 140, 119, 96],
        2,
    );
    assert_eq!(cluster.topic_config(CHANGELOG, "retention.ms"), "-1");
    assert_eq!(reports_of_restore(&topology, &with_purge(config(&cluster, "two"))), "");
}

#[test]
fn a_purge_of_sparse_events_is_not_reported() {
    for exactly_once in [false, true] {
        let cluster = start_cluster();
        let topology = hourly_counts(&[]);
        let config = |instance| with_purge(config(&cluster, instance));
        let one = if exactly_once { config("one").exactly_once() } else { config("one") };
        // A marker has the time of the broker, so it has not expired.
        process_and_purge(&cluster, &topology, &one, &[400, 300, 200, 96], i64::from(!exactly_once));
        assert_eq!(reports_of_restore(&topology, &config("two")), "");
    }
}

#[test]
fn a_loss_is_still_reported_after_the_retention_is_removed() {
    let cluster = start_cluster();
    let topology = hourly_counts(&[]);
    process(&cluster, &topology, &config(&cluster, "one"), &[96, 96]);
    delete_changelog_before(&cluster, 2);
    cluster.alter_topic(CHANGELOG, &UNLIMITED);
    process(&cluster, &topology, &with_purge(config(&cluster, "one")), &[96]);
    assert!(
        reports_of_restore(&topology, &with_purge(config(&cluster, "two"))).contains("tidemill topic alter")
    );
}

#[test]
fn a_restore_that_was_interrupted_after_the_gap_reports_it() {
    let cluster = start_cluster();
    let topology = hourly_counts(&[]);
    let config = |instance| config(&cluster, instance).exactly_once();
    process(&cluster, &topology, &config("one"), &[96, 96]);
    delete_changelog_before(&cluster, 2);
    // An open transaction keeps the restore from its end.
    let mut producer = ProducerConfig::new(&cluster.bootstrap_servers());
    producer.transactional_id = Some("open".to_owned());
    let producer = Producer::connect(producer).unwrap().blocking();
    producer.init_transactions().unwrap();
    producer.begin_transaction().unwrap();
    producer.send(ProducerRecord::new(CHANGELOG).key("k").value("v")).unwrap().wait().unwrap();
    let application = Application::start(&topology, &config("two")).unwrap();
    wait_until("a record is restored", || application.restore_progress().restored_records > 0);
    application.close(TIMEOUT);
    producer.abort_transaction().unwrap();
    assert_ne!(reports_of_restore(&topology, &config("two")), "");
    assert_eq!(reports_of_restore(&topology, &config("two")), "", "the gap is reported once");
}

#[test]
fn a_standby_reports_a_loss() {
    let cluster = start_cluster();
    let topology = hourly_counts(&[]);
    let config = |instance| StreamsConfig { standby_replicas: 1, ..config(&cluster, instance) };
    process(&cluster, &topology, &config("one"), &[96, 96]);
    delete_changelog_before(&cluster, 1);
    let (_active, active_reports) = start_reporting(&topology, &config("one"));
    let (_standby, reports) = start_reporting(&topology, &config("two"));
    wait_until("the standby reports the loss", || !reports.lock().unwrap().is_empty());
    assert_eq!(*active_reports.lock().unwrap(), "");
}

#[test]
fn a_changelog_with_a_configured_retention_is_not_purged() {
    let cluster = start_cluster();
    process(&cluster, &hourly_counts(&UNLIMITED), &with_purge(config(&cluster, "one")), &[170, 160, 150, 96]);
    assert_eq!(changelog_start(&cluster), 0);
}

#[test]
fn a_versioned_changelog_ends_with_the_latest_version_of_a_key() {
    let cluster = start_cluster();
    process(&cluster, &versions(), &config(&cluster, "one"), &[1, 2]);
    let values = cluster.read_all(CHANGELOG).into_iter().map(|(_, value, _)| value.unwrap());
    assert_eq!(values.collect::<Vec<_>>(), [b"1", b"2", b"1"]);
    assert_eq!(reports_of_restore(&versions(), &config(&cluster, "two")), "");
}

/// Leaves the records that compaction would, if the first record is the only one with a later version.
fn compact_first_record(cluster: &Cluster, topic: &str) {
    cluster.alter_topic(topic, &[("cleanup.policy", "compact,delete"), ("retention.ms", "-1")]);
    let offsets = [(TopicPartition::new(topic, 0), 1)].into();
    cluster.admin().delete_records(&offsets).unwrap().remove(0).1.unwrap();
    cluster.alter_topic(topic, &[("cleanup.policy", "compact")]);
}

#[test]
fn a_restore_is_reported_if_the_version_at_the_start_of_the_history_is_missing() {
    // In the second case, the successor of the missing version is older than the history.
    for (last_hours_ago, is_reported) in [(96, true), (0, false)] {
        let cluster = start_cluster();
        let events = [("k", 120), ("other", 119), ("k", 97), ("last", last_hours_ago)];
        process_keyed(&cluster, &versions(), &config(&cluster, "one"), &events);
        compact_first_record(&cluster, CHANGELOG);
        let reports = reports_of_restore(&versions(), &config(&cluster, "two"));
        assert_eq!(reports.contains("min.compaction.lag.ms"), is_reported, "{reports}");
    }
}

#[test]
fn a_restore_from_a_source_topic_is_reported_if_its_compaction_lag_is_below_the_history() {
    let topology = versions_of(StreamsBuilder::optimized());
    for (lag, is_reported) in [(Duration::ZERO, true), (20 * HOUR, false)] {
        let cluster = start_cluster();
        let lag_ms = lag.as_millis().to_string();
        cluster.alter_topic("events", &[("retention.ms", "-1"), ("min.compaction.lag.ms", &lag_ms)]);
        let events = [("k", 50), ("k", 30), ("other", 1)];
        process_keyed(&cluster, &topology, &config(&cluster, "one"), &events);
        assert_eq!(reports_of_restore(&topology, &config(&cluster, "two")), "");
        compact_first_record(&cluster, "events");
        let reports = reports_of_restore(&topology, &config(&cluster, "three"));
        assert_eq!(reports.contains("min.compaction.lag.ms"), is_reported, "{reports}");
    }
}

#[test]
fn the_markers_in_a_versioned_changelog_are_not_reported() {
    let cluster = start_cluster();
    process(&cluster, &versions(), &config(&cluster, "one").exactly_once(), &[98, 97, 96]);
    assert_eq!(reports_of_restore(&versions(), &config(&cluster, "two")), "");
}

#[test]
fn a_restore_is_reported_if_versions_of_the_history_are_missing() {
    let cluster = start_cluster();
    process(&cluster, &versions(), &config(&cluster, "one"), &[97, 96]);
    assert_eq!(reports_of_restore(&versions(), &config(&cluster, "two")), "");
    compact_first_record(&cluster, CHANGELOG);
    assert_eq!(reports_of_restore(&versions(), &config(&cluster, "one")), "");
    assert!(reports_of_restore(&versions(), &config(&cluster, "three")).contains("min.compaction.lag.ms"));
}

/// Makes the local state of an instance look as it does after a long stop.
pub(crate) fn age_state(config: &StreamsConfig) {
    let task = config.state_dir.join(&config.application_id).join("0_0");
    let position = File::options().write(true).open(task.join("position")).unwrap();
    position.set_modified(SystemTime::UNIX_EPOCH).unwrap();
}

#[test]
fn old_local_state_is_kept_unless_it_lacks_changes() {
    for exactly_once in [false, true] {
        let cluster = start_cluster();
        let topology = hourly_counts(&[]);
        let [one, two] = ["one", "two"].map(|instance| config(&cluster, instance));
        let one = if exactly_once { one.exactly_once() } else { one };
        process(&cluster, &topology, &one, &[96, 96]);
        delete_changelog_before(&cluster, 1);
        age_state(&one);
        assert_eq!(reports_of_restore(&topology, &one), "");
        process(&cluster, &topology, &two, &[96]);
        age_state(&one);
        assert_ne!(reports_of_restore(&topology, &one), "", "the state is restored from the beginning");
    }
}

#[test]
fn a_store_without_a_changelog_survives_a_long_stop() {
    let cluster = start_cluster();
    let builder = StreamsBuilder::new();
    let events = builder.stream("events", Consumed::with(string(), string()));
    events.group_by_key(Grouped::inherited()).count(Materialized::named("store").logging_disabled());
    let topology = builder.build().unwrap();
    let config = config(&cluster, "one");
    process(&cluster, &topology, &config, &[96, 96]);
    age_state(&config);
    let application = cluster.start_application(&topology, &config);
    let counts = application.key_value_store::<String, i64>("store").unwrap();
    assert_eq!(counts.get(&"k".to_owned()).unwrap().map(|entry| entry.value), Some(2));
}
