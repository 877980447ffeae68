//! Tests that invalid input and configuration produce errors that name the cause and the fix.
//!
//! `applications` covers missing topics, mismatched internal topics and panicking closures.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::time::Duration;

use tidemill_client::NewTopic;
use tidemill_streams::serde::{i64, nullable, string};
use tidemill_streams::{
    Application, ApplicationState, Consumed, Grouped, Joined, Materialized, ProcessError, Processor,
    ProcessorContext, Produced, Record, SessionWindows, StartError, StateError, StoreBuilder, StreamsBuilder,
    TaskError, TestDriverError, TimeWindows, Topology, TopologyTestDriver,
};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::Cluster;

const MINUTE: Duration = Duration::from_secs(60);

/// Counts visits by minute or by session, in a store that has the same name either way.
fn visits(by_session: bool) -> Topology {
    let builder = StreamsBuilder::new();
    let visits = builder.stream("visits", Consumed::with(string(), string()));
    let by_visitor = visits.group_by_key(Grouped::inherited());
    if by_session {
        by_visitor
            .windowed_by_session(SessionWindows::with_gap(MINUTE))
            .count(Materialized::named("visit-counts"));
    } else {
        by_visitor.windowed_by(TimeWindows::of_size(MINUTE)).count(Materialized::named("visit-counts"));
    }
    builder.build().unwrap()
}

/// Adds the numbers of each key.
fn sums() -> TopologyTestDriver {
    let builder = StreamsBuilder::new();
    let numbers = builder.stream("numbers", Consumed::with(string(), i64()));
    numbers
        .group_by_key(Grouped::inherited())
        .reduce(|sum, number| sum + number, Materialized::named("sums"));
    TopologyTestDriver::new(&builder.build().unwrap()).unwrap()
}

#[test]
fn joined_topics_must_be_copartitioned() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 3);
    cluster.create_topic("customers", 2);
    let builder = StreamsBuilder::new();
    let orders = builder.stream("orders", Consumed::with(string(), string()));
    let customers = builder.table("customers", Consumed::with(string(), string()), Materialized::default());
    orders
        .join_table(&customers, |_, place| place.clone(), Joined::inherited())
        .to("addressed", Produced::with(string(), string()));
    let config = cluster.config("addressing", &cluster.state_dir("one"));
    let refused = Application::start(&builder.build().unwrap(), &config).err().unwrap();
    assert!(matches!(refused, StartError::NotCopartitioned { .. }), "{refused}");
    let message = refused.to_string();
    for part in ["orders has 3", "customers has 2", "repartition one of them"] {
        assert!(message.contains(part), "{message}");
    }
}

#[test]
fn state_of_a_different_store_kind_is_rejected() {
    let cluster = Cluster::start();
    cluster.create_topic("visits", 1);
    let config = cluster.config("visits", &cluster.state_dir("one"));
    cluster.start_application(&visits(false), &config).close(TIMEOUT);
    let refused = Application::start(&visits(true), &config).err().unwrap();
    assert!(matches!(refused, StartError::State(StateError::ChangedStore { .. })), "{refused}");
    assert!(refused.to_string().ends_with("reset the application and delete that directory"), "{refused}");
}

#[test]
fn a_changelog_must_keep_windows_as_long_as_their_store() {
    let cluster = Cluster::start();
    cluster.create_topic("visits", 1);
    let changelog = NewTopic::new("visits-visit-counts-changelog", 1)
        .config("cleanup.policy", "compact,delete")
        .config("retention.ms", "59999");
    for (_, created) in cluster.admin().create_topics(vec![changelog]).unwrap() {
        created.unwrap();
    }
    let config = cluster.config("visits", &cluster.state_dir("one"));
    let refused = Application::start(&visits(false), &config).err().unwrap();
    assert!(matches!(refused, StartError::ShortRetention { .. }), "{refused}");
    let message = refused.to_string();
    for part in ["visits-visit-counts-changelog", "59999 ms", "60000 ms", "raise the topic's retention.ms"] {
        assert!(message.contains(part), "{message}");
    }
}

#[test]
fn undecodable_record_fails_its_task() {
    let texts = sums().input_topic("numbers", string(), string());
    let refused = texts.pipe("a".to_owned(), "four".to_owned(), 0).unwrap_err();
    assert!(matches!(refused, TestDriverError::Task(TaskError::Deserialize { offset: 0, .. })), "{refused}");
    assert!(refused.to_string().contains("deserialization.exception.handler"), "{refused}");
}

#[test]
fn negative_timestamp_fails_its_task() {
    let numbers = sums().input_topic("numbers", string(), i64());
    let refused = numbers.pipe("a".to_owned(), 4, -1).unwrap_err();
    assert!(matches!(refused, TestDriverError::Task(TaskError::InvalidTimestamp { .. })), "{refused}");
    assert!(refused.to_string().ends_with("give the source a timestamp extractor"), "{refused}");
}

/// Stores every number, whatever its key.
struct Keep;

impl Processor<Option<String>, i64, (), ()> for Keep {
    fn process(
        &mut self,
        number: Record<Option<String>, i64>,
        context: &mut ProcessorContext<'_, '_, (), ()>,
    ) -> Result<(), ProcessError> {
        let kept = context.key_value_store::<Option<String>, i64>("kept")?;
        Ok(kept.put(&number.key, number.value, number.timestamp)?)
    }
}

#[test]
fn nothing_is_stored_under_a_null_key() {
    let builder = StreamsBuilder::new();
    builder.add_state_store(StoreBuilder::key_value("kept", nullable(string()), i64()));
    let numbers = builder.stream("numbers", Consumed::with(nullable(string()), i64()));
    numbers.process(|| Keep, &["kept"]).for_each(|_, _| {});
    let driver = TopologyTestDriver::new(&builder.build().unwrap()).unwrap();
    let numbers = driver.input_topic("numbers", nullable(string()), i64());
    numbers.pipe(Some("a".to_owned()), 4, 0).unwrap();
    let refused = numbers.pipe(None, 4, 0).unwrap_err();
    let TestDriverError::Task(TaskError::Process { source, .. }) = &refused else { panic!("{refused}") };
    assert!(matches!(source, ProcessError::State(StateError::NullKey { .. })), "{refused}");
    assert!(refused.to_string().contains("select a key, or filter out such records"), "{refused}");
}

#[test]
fn store_lookup_rejects_wrong_types_and_kind() {
    let driver = sums();
    let refused = driver.key_value_store::<String, String>("sums").err().unwrap();
    assert!(matches!(refused, TestDriverError::State(StateError::WrongType { .. })), "{refused}");
    assert!(
        refused.to_string().ends_with("use the key and value types declared in the topology"),
        "{refused}"
    );
    let refused = driver.window_store::<String, i64>("sums").err().unwrap();
    assert_eq!(refused.to_string(), "no window store named sums in this topology");
}

/// Simulates a full disk by linking the database's future SST files to `/dev/full`.
fn fill_disk(database: &Path) {
    for number in 0..500 {
        let file = database.join(format!("{number:06}.sst"));
        if !file.exists() {
            symlink("/dev/full", file).unwrap();
        }
    }
}

/// Undoes [`fill_disk`].
fn make_room(database: &Path) {
    for file in fs::read_dir(database).unwrap().map(Result::unwrap) {
        if file.file_type().unwrap().is_symlink() {
            fs::remove_file(file.path()).unwrap();
        }
    }
}

#[test]
fn full_disk_fails_the_application_and_restart_recovers() {
    let cluster = Cluster::start();
    cluster.create_topic("visits", 1);
    let config = cluster.config("visits", &cluster.state_dir("one"));
    let application = cluster.start_application(&visits(false), &config);
    let counts = |application: &Application| {
        let store = application.window_store::<String, i64>("visit-counts").unwrap();
        let windows = store.all(usize::MAX).unwrap_or_default();
        windows.iter().map(|window| window.value).collect::<Vec<i64>>()
    };
    cluster.produce_keyed("visits", [(Some("ann"), "/", 1)]);
    wait_for("the first visit, which makes the database", || counts(&application), |counts| *counts == [1]);
    let database = cluster.state_dir("one").join("visits/0_0/rocksdb");
    fill_disk(&database);
    cluster.produce_keyed("visits", [(Some("ann"), "/", 2)]);
    wait_for("another visit", || counts(&application), |counts| *counts == [2]);
    // Committed state is only in the memtable and the changelog until the close flushes it.
    assert_eq!(application.close(TIMEOUT), ApplicationState::Failed);
    let failure = application.failure().unwrap().to_string();
    assert!(failure.contains("the disk is full") && failure.contains("free up space"), "{failure}");
    drop(application);

    make_room(&database);
    let application = cluster.start_application(&visits(false), &config);
    assert_eq!(counts(&application), [2]);
}
