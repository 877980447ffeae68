//! A start compares its topology with the deployed one, also in an instance without local state.

use std::cell::Cell;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tidemill_client::{ConsumerConfig, ProducerRecord};
use tidemill_recovery::{Recoverable, Recovery};
use tidemill_registry_client::{SchemaDefinition, SchemaSerde, SchemaType, SerdeConfig, Side};
use tidemill_streams::prelude::*;
use tidemill_streams::serde::registered;
use tidemill_streams::{
    Data, DeployedApplication, KGroupedStream, StartError, TOPOLOGY_CHECK_KEY, serde::i64, topology_topic,
};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::Cluster;

mod joins;
mod logging;
mod running_instances;

const MINUTE: Duration = Duration::from_secs(60);

type Define = fn(&StreamsBuilder);

fn grouped(builder: &StreamsBuilder, topic: &str) -> KGroupedStream<String, String> {
    builder.stream(topic, Consumed::with(string(), string())).group_by_key(Grouped::inherited())
}

fn count(builder: &StreamsBuilder) {
    grouped(builder, "orders").count(Materialized::named("state"));
}

fn unlogged(builder: &StreamsBuilder) {
    grouped(builder, "orders").count(Materialized::named("state").logging_disabled());
}

fn windows(builder: &StreamsBuilder, windows: TimeWindows) {
    grouped(builder, "orders").windowed_by(windows).count(Materialized::named("state"));
}

fn aggregate<A: Data + Default + Serialize + DeserializeOwned>(builder: &StreamsBuilder) {
    grouped(builder, "orders").aggregate(
        A::default,
        |_, _, old| old,
        Materialized::named("state").value_serde(json()),
    );
}

fn count_by<K: Data + Default + Serialize + DeserializeOwned>(builder: &StreamsBuilder) {
    let orders = builder.stream("orders", Consumed::with(string(), string()));
    orders
        .group_by(|_, _| K::default(), Grouped::with(json(), string()).named("by"))
        .count(Materialized::named("state"));
}

fn count_by_registered_key(builder: &StreamsBuilder, field_type: &str) {
    let schema = format!(
        r#"{{"type": "record", "name": "Key", "fields": [{{"name": "total", "type": ["null", "{field_type}"]}}]}}"#
    );
    let config = SerdeConfig::for_url("mock://topology-changes").unwrap();
    let serde = SchemaSerde::new(config, Side::Key, SchemaDefinition::new(SchemaType::Avro, schema)).unwrap();
    let orders = builder.stream("orders", Consumed::with(string(), string()));
    orders
        .group_by(|_, _| Total::default(), Grouped::with(registered(serde, "totals"), string()).named("by"))
        .count(Materialized::named("state"));
}

fn joined_counts(builder: &StreamsBuilder, topics: [&str; 2]) {
    let [left, right] = topics.map(|topic| grouped(builder, topic).count(Materialized::default()));
    left.join(&right, |left, right| left - right).to_stream().for_each(|_, _| {});
}

fn unnamed_counts(builder: &StreamsBuilder, outputs: &[&str]) {
    let orders = grouped(builder, "orders");
    for output in outputs {
        orders.count(Materialized::default()).to_stream().to(output, Produced::inherited());
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Total {
    total: Option<i64>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Renamed {
    sum: Option<i64>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Aliased {
    #[serde(alias = "total")]
    sum: Option<i64>,
    added: Option<i64>,
}

/// One application per case, on a shared broker.
struct Deployments {
    cluster: Cluster,
    starts: Cell<usize>,
}

impl Deployments {
    fn new() -> Self {
        let cluster = Cluster::start();
        for topic in ["orders", "returns", "first", "second"] {
            cluster.create_topic(topic, 2);
        }
        cluster.produce_keyed("orders", [(Some("a"), "tea", 1), (Some("b"), "rice", 2)]);
        Self { cluster, starts: Cell::new(0) }
    }

    fn start(&self, id: &str, define: Define, check: &str) -> Result<Application, StartError> {
        let builder = StreamsBuilder::new();
        define(&builder);
        let instance = self.starts.replace(self.starts.get() + 1).to_string();
        let mut config = self.cluster.config(id, &self.cluster.state_dir(&instance));
        config.static_membership = false;
        config.client_properties.insert(TOPOLOGY_CHECK_KEY.to_owned(), check.to_owned());
        Application::start(&builder.build().unwrap(), &config)
    }

    /// Runs a topology until it has committed all its input.
    fn deploy(&self, id: &str, define: Define) {
        let application = self.start(id, define, "fail").unwrap();
        assert_eq!(application.topology_warnings(), [""; 0]);
        let expected = if self.repartitions(id) { 4 } else { 2 };
        wait_for("the input", || application.metrics().processed_records, |count| *count >= expected);
        assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
    }

    fn repartitions(&self, id: &str) -> bool {
        let exists =
            |name| self.cluster.admin().has_had_records(&format!("{id}-by-{name}")).unwrap().is_some();
        exists("repartition") || exists("subscription-registration-topic")
    }

    fn delete_changelog(&self) {
        let admin = self.cluster.admin();
        admin.delete_topics(&["shop-state-changelog"]).unwrap();
        wait_for(
            "the deletion",
            || admin.has_had_records("shop-state-changelog").ok(),
            |found| *found == Some(None),
        );
    }

    fn warnings(&self, id: &str, define: Define) -> String {
        self.start(id, define, "fail").unwrap().topology_warnings().join("\n")
    }
}

#[test]
fn a_change_that_would_misread_state_is_rejected() {
    let minutes: Define = |builder| windows(builder, TimeWindows::of_size(MINUTE));
    let cases: [(Define, Define, &str); 11] = [
        (
            |builder| count_by_registered_key(builder, "int"),
            |builder| count_by_registered_key(builder, "long"),
            "keys changed from registered AVRO",
        ),
        (count, minutes, "kind changed from key-value to window"),
        (
            minutes,
            |builder| windows(builder, TimeWindows::of_size(2 * MINUTE)),
            "windows changed from 60000 ms every",
        ),
        (
            minutes,
            |builder| windows(builder, TimeWindows::of_size(MINUTE).advance_by(MINUTE / 2)),
            "every 30000 ms",
        ),
        (count_by::<i32>, count_by::<String>, "keys changed from JSON (integer) to JSON (string)"),
        (
            |builder| joined_counts(builder, ["orders", "returns"]),
            |builder| joined_counts(builder, ["returns", "orders"]),
            "has data from orders",
        ),
        (
            |builder| unnamed_counts(builder, &["first", "second"]),
            |builder| unnamed_counts(builder, &["second"]),
            "the one that writes second",
        ),
        (count, aggregate::<i64>, "values changed from i64 to JSON"),
        (count_by::<Total>, count_by::<Renamed>, "keys changed from JSON (total) to JSON (sum)"),
        (
            count,
            |builder| drop(grouped(builder, "returns").count(Materialized::named("state"))),
            "has data from orders, but now reads returns",
        ),
        (
            |builder| unnamed_counts(builder, &["first"]),
            |builder| unnamed_counts(builder, &["second", "first"]),
            "generated name has moved to another operator",
        ),
    ];
    assert_rejected(&cases);
}

#[test]
fn another_json_type_is_rejected() {
    assert_rejected(&[
        (aggregate::<i64>, aggregate::<Total>, "values changed from JSON (integer) to JSON (struct)"),
        (aggregate::<Total>, aggregate::<Vec<i64>>, "values changed from JSON (struct) to JSON (list)"),
        (aggregate::<Total>, aggregate::<Renamed>, "lose the fields total and gain sum"),
        (aggregate::<f64>, aggregate::<i64>, "values changed from JSON (float) to JSON (integer)"),
    ]);
}

#[test]
fn a_start_that_fails_is_not_recorded() {
    let deployments = Deployments::new();
    deployments.deploy("shop", count);
    // A file is in the way of the global tables' directory.
    let directory = deployments.cluster.state_dir("1").join("shop");
    std::fs::create_dir_all(&directory).unwrap();
    std::fs::write(directory.join("global"), "").unwrap();
    let with_global: Define = |builder| {
        aggregate::<i64>(builder);
        drop(builder.global_table("first", Consumed::with(string(), i64()), Materialized::named("numbers")));
    };
    assert!(matches!(deployments.start("shop", with_global, "warn"), Err(StartError::State(_))));
    assert_eq!(deployments.warnings("shop", count), "");
}

fn assert_rejected(cases: &[(Define, Define, &str)]) {
    let deployments = Deployments::new();
    for (number, &(old, new, expected)) in cases.iter().enumerate() {
        let id = format!("app{number}");
        deployments.deploy(&id, old);
        for _ in 0..2 {
            let error = deployments.start(&id, new, "fail").err().unwrap().to_string();
            assert!(
                error.contains(expected) && error.contains("store ") && error.contains("streams reset"),
                "{error}"
            );
        }
        assert_eq!(deployments.warnings(&id, old), "", "a rejected topology is not recorded");
    }
}

#[test]
fn safe_changes_start_without_a_warning() {
    let cases: [(Define, Define); 7] = [
        (count, |builder| {
            let counts = grouped(builder, "orders").count(Materialized::named("state"));
            let items = builder
                .stream("orders", Consumed::with(string(), string()))
                .select_key(|_, item| item.clone());
            items
                .join_table(&counts, |_, count| *count, Joined::with(string(), string()).named("item"))
                .for_each(|_, _| {});
        }),
        (aggregate::<i64>, aggregate::<f64>),
        (count, |builder| {
            grouped(builder, "returns").count(Materialized::named("returned"));
            let orders =
                builder.stream("orders", Consumed::with(string(), string())).filter(|_, item| item != "tea");
            orders.group_by_key(Grouped::inherited()).count(Materialized::named("state").in_memory());
        }),
        (count, |builder| {
            let both = builder.stream_of(&["orders", "returns"], Consumed::with(string(), string()));
            both.group_by_key(Grouped::inherited()).count(Materialized::named("state"));
        }),
        (
            |builder| windows(builder, TimeWindows::of_size(MINUTE)),
            |builder| windows(builder, TimeWindows::of_size(MINUTE).grace(MINUTE)),
        ),
        (aggregate::<Total>, aggregate::<Aliased>),
        (|builder| unnamed_counts(builder, &["first"]), |builder| unnamed_counts(builder, &["second"])),
    ];
    let deployments = Deployments::new();
    for (number, (old, new)) in cases.into_iter().enumerate() {
        let id = format!("app{number}");
        deployments.deploy(&id, old);
        assert_eq!(deployments.warnings(&id, new), "", "{id}");
    }
}

#[test]
fn orphaned_state_is_reported_until_its_changelog_is_deleted() {
    let renamed: Define = |builder| drop(grouped(builder, "orders").count(Materialized::named("counts")));
    let deployments = Deployments::new();
    deployments.deploy("shop", count);
    let warnings = deployments.warnings("shop", renamed);
    assert!(warnings.contains("store counts lacks the records of orders"), "{warnings}");
    let warnings = deployments.warnings("shop", renamed);
    assert!(warnings.ends_with("tidemill topic delete shop-state-changelog"), "{warnings}");
    assert!(deployments.start("shop", aggregate::<i64>, "fail").is_err(), "an orphan keeps its format");
    assert!(deployments.warnings("shop", count).contains("store state lacks the records of orders"));

    assert!(deployments.warnings("shop", renamed).contains("changelog of store state"));
    deployments.delete_changelog();
    assert_eq!(deployments.warnings("shop", renamed), "");
}

#[test]
fn readded_store_gets_a_warning_if_its_changelog_was_deleted() {
    let other: Define = |builder| drop(grouped(builder, "returns").count(Materialized::named("returned")));
    let deployments = Deployments::new();
    deployments.deploy("shop", count);
    deployments.warnings("shop", other);
    assert_eq!(deployments.warnings("shop", count), "");
    deployments.warnings("shop", other);
    deployments.delete_changelog();
    assert!(deployments.warnings("shop", count).contains("store state lacks the records of orders"));
}

#[test]
fn a_change_that_loses_data_gets_a_warning() {
    let renumbered: Define = |builder| {
        builder.stream("returns", Consumed::with(string(), i64())).for_each(|_, _| {});
        unlogged(builder);
    };
    let regrouped: Define = |builder| {
        let orders = builder.stream("orders", Consumed::with(string(), string()));
        orders
            .group_by(|_, item| item.clone(), Grouped::with(string(), string()).named("by"))
            .count(Materialized::named("state"));
    };
    let cases: [(Define, Define, &str); 4] = [
        (count, regrouped, "mixes old and new keys"),
        (
            aggregate::<Aliased>,
            aggregate::<Renamed>,
            "store state have fields that are no longer read: total, added",
        ),
        (unlogged, renumbered, "store state starts empty"),
        (count, unlogged, "store state has its logging turned off"),
    ];
    let deployments = Deployments::new();
    for (number, (old, new, expected)) in cases.into_iter().enumerate() {
        let id = format!("app{number}");
        deployments.deploy(&id, old);
        let warnings = deployments.warnings(&id, new);
        assert!(warnings.contains(expected), "{warnings}");
    }
}

#[test]
fn a_removed_repartition_topic_is_reported_only_with_unprocessed_records() {
    let stateless: Define =
        |builder| builder.stream("orders", Consumed::with(string(), string())).for_each(|_, _| {});
    let deployments = Deployments::new();
    for (id, has_backlog) in [("drained", false), ("behind", true)] {
        deployments.deploy(id, count_by::<Total>);
        if has_backlog {
            deployments.cluster.produce_keyed(&format!("{id}-by-repartition"), [(Some("{}"), "tea", 3)]);
        }
        let warnings = deployments.warnings(id, stateless);
        assert_eq!(warnings.contains("by-repartition has unprocessed records"), has_backlog, "{warnings}");
    }
}

#[test]
fn a_rejected_change_can_be_accepted_once() {
    let deployments = Deployments::new();
    deployments.deploy("shop", count);
    assert!(deployments.start("shop", aggregate::<i64>, "off").unwrap().topology_warnings().is_empty());
    let accepted = deployments.start("shop", aggregate::<i64>, "warn").unwrap();
    assert!(accepted.topology_warnings()[0].contains("store state would be misread"));
    drop(accepted);
    assert_eq!(deployments.warnings("shop", aggregate::<i64>), "");
}

#[test]
fn version_1_topology_record_is_read_without_optional_fields() {
    const STORED: &str = include_str!("../fixtures/topology-1.json");
    let deployments = Deployments::new();
    deployments.deploy("shop", count_by::<Total>);
    let cluster = &deployments.cluster;
    cluster.produce_all([ProducerRecord::new(topology_topic("shop")).key("topology").value(STORED)]);
    assert!(deployments.start("shop", count_by::<Renamed>, "fail").is_err());
    assert_eq!(deployments.warnings("shop", count_by::<Total>), "");

    let read = || {
        DeployedApplication::read(
            &cluster.admin(),
            &ConsumerConfig::new(&cluster.bootstrap_servers()),
            "shop",
        )
    };
    assert_eq!(read().unwrap().topology.unwrap().state[1].name, "state");
    cluster
        .produce_all([ProducerRecord::new(topology_topic("shop")).key("topology").value(r#"{"version":2}"#)]);
    assert!(read().unwrap_err().to_string().contains("has version 2"));
    assert!(deployments.warnings("shop", count_by::<Total>).contains("are not checked"));
}

#[test]
fn a_start_fails_while_its_topology_cannot_be_recorded() {
    let deployments = Deployments::new();
    deployments.deploy("shop", count);
    let cluster = &deployments.cluster;
    let builder = StreamsBuilder::new();
    count(&builder);
    grouped(&builder, "returns").count(Materialized::named("returned"));
    let mut config = cluster.config("shop", &cluster.state_dir("outage"));
    let silent_broker = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent_broker.local_addr().unwrap().to_string();
    let producer = [("producer.bootstrap.servers", &*address), ("producer.max.block.ms", "200")];
    config.client_properties.extend(tidemill_testkit::properties(&producer));
    let error = Application::start(&builder.build().unwrap(), &config).err().unwrap();
    assert!(error.to_string().starts_with("cannot record the topology"), "{error}");
    assert_eq!(error.recovery(), Recovery::Retry);
}
