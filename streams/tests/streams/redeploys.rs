//! A restart within the session timeout, with another topology, address or standby setting, equals a cold start.

use tidemill_streams::serde::string;
use tidemill_streams::{
    Application, ApplicationState, Consumed, Grouped, Joined, Materialized, Produced, StreamsBuilder,
    StreamsConfig, Topology,
};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::{Cluster, with_long_session};

const KEYS: usize = 20;

/// Writes `unjoined` for each order, or the name of its customer.
fn topology(has_join: bool) -> Topology {
    let builder = StreamsBuilder::new();
    let orders = builder.stream("orders", Consumed::with(string(), string()));
    orders.group_by_key(Grouped::inherited()).count(Materialized::named("counts"));
    let names = if has_join {
        let customers =
            builder.table("customers", Consumed::with(string(), string()), Materialized::named("customers"));
        orders.left_join_table(
            &customers,
            |_, name| name.cloned().unwrap_or("missing".to_owned()),
            Joined::inherited(),
        )
    } else {
        orders.map_values(|_| "unjoined".to_owned())
    };
    names.to("names", Produced::with(string(), string()));
    builder.build().unwrap()
}

/// Two instances, of which the first leads the group.
struct Deployment {
    instances: Vec<Application>,
    configs: [StreamsConfig; 2],
    cluster: Cluster,
}

impl Deployment {
    fn start(has_join: bool) -> Self {
        let cluster = Cluster::start();
        for (topic, partitions) in [("orders", 4), ("customers", 4), ("names", 1)] {
            cluster.create_topic(topic, partitions);
        }
        let configs = ["one", "two"].map(|name| StreamsConfig {
            application_server: Some(format!("{name}:1")),
            ..with_long_session(cluster.config("shop", &cluster.state_dir(name)))
        });
        let instances =
            configs.iter().map(|config| cluster.start_application(&topology(has_join), config)).collect();
        let deployment = Self { instances, configs, cluster };
        deployment.produce("customers", "Ada", 1);
        deployment.wait_for_hosts(["one:1 2 0", "two:1 2 0"]);
        deployment
    }

    fn produce(&self, topic: &str, value: &str, timestamp: i64) {
        let keys: Vec<String> = (0..KEYS).map(|key| key.to_string()).collect();
        self.cluster.produce_keyed(topic, keys.iter().map(|key| (Some(key.as_str()), value, timestamp)));
    }

    /// Waits until all instances know each endpoint with its numbers of active and standby tasks.
    fn wait_for_hosts(&self, expected: [&str; 2]) {
        for instance in &self.instances {
            let hosts =
                || {
                    let hosts = instance.hosts().into_iter();
                    Vec::from_iter(hosts.map(|host| {
                        format!("{} {} {}", host.endpoint, host.active.len(), host.standby.len())
                    }))
                };
            wait_for("the hosts", hosts, |hosts| *hosts == expected);
            assert_eq!(instance.wait_until_running(TIMEOUT), ApplicationState::Running);
        }
    }

    fn stop(&self, instance: usize) {
        assert_eq!(self.instances[instance].close(TIMEOUT), ApplicationState::Stopped);
    }

    fn resume(&mut self, instance: usize, has_join: bool) {
        self.instances[instance] =
            self.cluster.start_application(&topology(has_join), &self.configs[instance]);
    }

    /// Returns the output for the orders of one round, which starts at 0.
    fn names_of_round(&self, round: usize) -> Vec<String> {
        wait_for("the output", || self.cluster.read_all("names").len(), |count| *count == (round + 1) * KEYS);
        let rows = self.cluster.read_all("names").into_iter().skip(round * KEYS);
        rows.map(|(_, name, _)| String::from_utf8(name.unwrap()).unwrap()).collect()
    }
}

#[test]
fn a_rolling_change_of_a_join_never_reads_an_empty_table() {
    for (order, has_join) in [([0, 1], true), ([1, 0], true), ([0, 1], false), ([1, 0], false)] {
        let mut deployment = Deployment::start(!has_join);
        for (round, instance) in order.into_iter().enumerate() {
            deployment.stop(instance);
            deployment.produce("orders", "tea", 2);
            deployment.resume(instance, has_join);
            let names = deployment.names_of_round(round);
            assert!(!names.contains(&"missing".to_owned()), "{order:?}: {names:?}");
        }
        deployment.wait_for_hosts(["one:1 2 0", "two:1 2 0"]);
        deployment.produce("orders", "tea", 3);
        assert_eq!(deployment.names_of_round(2), [if has_join { "Ada" } else { "unjoined" }; KEYS]);
    }
}

#[test]
fn a_new_address_and_new_standbys_take_effect() {
    let mut deployment = Deployment::start(false);
    deployment.stop(1);
    deployment.configs[1].application_server = Some("two:2".to_owned());
    deployment.resume(1, false);
    deployment.wait_for_hosts(["one:1 2 0", "two:2 2 0"]);
    for instance in [1, 0] {
        deployment.stop(instance);
        deployment.configs[instance].standby_replicas = 1;
        deployment.resume(instance, false);
    }
    deployment.wait_for_hosts(["one:1 2 2", "two:2 2 2"]);
}

#[test]
fn an_unchanged_instance_resumes_without_a_rebalance() {
    let mut deployment = Deployment::start(true);
    deployment.produce("orders", "tea", 2);
    assert_eq!(deployment.names_of_round(0), ["Ada"; KEYS]);
    deployment.stop(0);
    deployment.stop(1);
    // A rebalance would wait for the other member's session to expire, and then move its tasks.
    deployment.resume(1, true);
    assert_eq!(deployment.instances[1].open_partitions("counts").len(), 2);
}

#[test]
fn a_start_does_not_wait_for_the_sessions_of_its_closed_threads() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 4);
    // The second start has fewer threads, and the third has lost the directory with its id.
    for (directory, threads) in [("one", 2), ("one", 1), ("new", 1)] {
        let config = with_long_session(cluster.config("shop", &cluster.state_dir(directory)));
        let application = cluster.start_application(&topology(false), &StreamsConfig { threads, ..config });
        wait_for("all tasks", || application.open_partitions("counts").len(), |count| *count == 4);
        assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
    }
}
