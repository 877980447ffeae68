//! Tests interactive queries on standby replicas: `num.standby.replicas` and `with_stale_stores`.

use std::collections::BTreeMap;
use std::time::Duration;

use tidemill_streams::serde::string;
use tidemill_streams::{
    Application, Consumed, Grouped, Materialized, StreamsBuilder, StreamsConfig, TimeWindows, Topology,
};
use tidemill_testkit::wait_for;

use crate::cluster::Cluster;

const PARTITIONS: usize = 4;
const KEYS: usize = 40;

fn counting() -> Topology {
    let builder = StreamsBuilder::new();
    let visits = builder.stream("visits", Consumed::with(string(), string()));
    let by_key = visits.group_by_key(Grouped::inherited());
    by_key.count(Materialized::named("counts"));
    let minutes = TimeWindows::of_size(Duration::from_secs(60));
    by_key.windowed_by(minutes).count(Materialized::named("by-minute"));
    builder.build().unwrap()
}

/// Counts the keys that an instance finds: in active stores, with stale stores, and in the window store with
/// stale stores.
fn found(application: &Application) -> [usize; 3] {
    let counts = || application.key_value_store::<String, i64>("counts").unwrap();
    let windows = application.window_store::<String, i64>("by-minute").unwrap().with_stale_stores();
    [
        counts().all(usize::MAX).unwrap_or_default().len(),
        counts().with_stale_stores().all(usize::MAX).unwrap_or_default().len(),
        windows.all(usize::MAX).unwrap_or_default().len(),
    ]
}

#[test]
fn standbys_are_queryable_with_stale_stores() {
    let cluster = Cluster::start();
    cluster.create_topic("visits", i32::try_from(PARTITIONS).unwrap());
    let applications = ["one", "two"].map(|instance| {
        let config = StreamsConfig {
            standby_replicas: 1,
            static_membership: false,
            // A thread with standby tasks must not block this long in a poll.
            poll: Duration::from_secs(3_600),
            ..cluster.config("visits", &cluster.state_dir(instance))
        };
        cluster.start_application(&counting(), &config)
    });
    let keys: Vec<String> = (0..KEYS).map(|key| format!("key-{key}")).collect();
    cluster.produce_keyed("visits", keys.iter().map(|key| (Some(key.as_str()), "x", 1)));

    let are_shared = |found: &[[usize; 3]; 2]| {
        let [one, two] = found;
        one[0] > 0
            && two[0] > 0
            && one[0] + two[0] == KEYS
            && [one, two].iter().all(|all| all[1..] == [KEYS; 2])
    };
    wait_for("all keys in both", || applications.each_ref().map(found), are_shared);
    let lags = || applications.each_ref().map(|application| application.standby_lags("counts"));
    let are_followed = |lags: &[BTreeMap<i32, i64>; 2]| {
        let lags: Vec<i64> = lags.iter().flat_map(BTreeMap::values).copied().collect();
        lags == [0; PARTITIONS]
    };
    wait_for("a copy of each partition without lag", lags, are_followed);
    assert_eq!(applications[0].standby_lags("nothing"), BTreeMap::new());
}
