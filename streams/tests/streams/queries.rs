//! Tests interactive queries across two instances, through store handles and over HTTP.

use std::time::Duration;

use tidemill_streams::serde::string;
use tidemill_streams::{
    Application, Consumed, Grouped, Materialized, QueryError, QueryServer, SessionWindows, StateError,
    StreamsBuilder, StreamsConfig, TimeWindows, Topology,
};
use tidemill_testkit::{HttpClient, eventually, free_address, wait_for};

use crate::cluster::Cluster;

const KEYS: usize = 30;
const MINUTE: Duration = Duration::from_secs(60);

fn counting() -> Topology {
    let builder = StreamsBuilder::new();
    let visits = builder.stream("visits", Consumed::with(string(), string()));
    let by_key = visits.group_by_key(Grouped::inherited());
    by_key.count(Materialized::named("counts"));
    by_key.windowed_by(TimeWindows::of_size(MINUTE)).count(Materialized::named("by-minute"));
    by_key.windowed_by_session(SessionWindows::with_gap(MINUTE)).count(Materialized::named("by-session"));
    builder.build().unwrap()
}

/// Starts an instance with its own query server.
fn start(cluster: &Cluster, instance: &str) -> (Application, QueryServer) {
    let address = free_address().to_string();
    let config = StreamsConfig {
        application_server: Some(address.clone()),
        ..cluster.config("visits", &cluster.state_dir(instance))
    };
    let application = cluster.start_application(&counting(), &config);
    let server = QueryServer::start(&application, &address).unwrap();
    (application, server)
}

/// Waits for the stores, because `hosts` shows an assignment before its tasks have moved.
fn wait_for_two_tasks_each(applications: [&Application; 2]) {
    let open = || applications.map(|application| application.open_partitions("counts").len());
    wait_for("both processes have opened their tasks", open, |open| *open == [2, 2]);
}

/// Returns the processed record count from the Prometheus metrics.
fn processed(application: &Application) -> u64 {
    let text = application.prometheus_metrics().unwrap();
    let name = "kafka_streams_thread_process_total{application_id=\"visits\",thread_id=\"1\"} ";
    assert!(text.contains("kafka_streams_state_estimate_num_keys{"), "{text}");
    text.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_else(|| panic!("{text}")).parse().unwrap()
}

#[test]
fn any_instance_finds_any_key() {
    let cluster = Cluster::start();
    cluster.create_topic("visits", 4);
    let processes = [start(&cluster, "one"), start(&cluster, "two")];
    let applications = processes.each_ref().map(|(application, _)| application);
    wait_for_two_tasks_each(applications);
    let keys: Vec<String> = (0..KEYS).map(|key| format!("key-{key}")).collect();
    cluster.produce_keyed("visits", keys.iter().map(|key| (Some(key.as_str()), "x", 1)));
    for application in applications {
        let store = application.shared_key_value_store::<String, i64>("counts").unwrap();
        let count = |key: &String| store.get(key).ok().flatten().map(|entry| (entry.value, entry.timestamp));
        let counts = || keys.iter().map(count).collect::<Vec<_>>();
        wait_for("every key", counts, |counts| counts.iter().all(|count| *count == Some((1, 1))));
        assert!(store.get(&"nobody".to_owned()).unwrap().is_none());
        let locations = application.store_locations("counts").unwrap();
        let windows = application.shared_window_store::<String, i64>("by-minute").unwrap();
        let sessions = application.shared_session_store::<String, i64>("by-session").unwrap();
        for key in &keys {
            let found =
                [windows.fetch(key, 0, 59_999, 9).unwrap(), sessions.fetch(key, 0, i64::MAX, 9).unwrap()];
            let found =
                found.map(|found| found.iter().map(|entry| entry.key.to_string()).collect::<String>());
            assert_eq!(found, [format!("[{key}@0/60000]"), format!("[{key}@1/1]")]);
            assert!(windows.fetch(key, 1, 60_000, 9).unwrap().is_empty());
            assert!(locations.contains(&store.locate(key).unwrap()));
        }
        let mut hosts: Vec<_> = keys.iter().filter_map(|key| store.locate(key).unwrap().host).collect();
        hosts.sort_unstable();
        hosts.dedup();
        assert_eq!(hosts.len(), 2, "keys are in both processes");
    }
    // Any HTTP client can query any instance.
    for (_, server) in &processes {
        let http = HttpClient::new(server.address());
        let get = |path: &str| {
            let response = http.get(path);
            assert_eq!(response.status, 200, "{response:?}");
            response.body
        };
        let text = get("/stores/counts/text/key-7");
        assert!(text.contains(r#""timestamp":1,"value":"0000000000000001""#), "{text}");
        let text = get("/stores/by-minute/text/key-7?to=5");
        assert!(text.contains(r#"{"end":60000,"start":0,"timestamp":1,"#), "{text}");
        assert_eq!(http.get("/stores/sums/text/key-7").status, 404);
        assert!(get("/hosts").contains("active"));
    }
    let processed: u64 = processes.iter().map(|(application, _)| processed(application)).sum();
    assert_eq!(processed, KEYS as u64);
    let unknown = applications[0].shared_key_value_store::<String, String>("counts").err();
    assert!(matches!(unknown, Some(StateError::WrongType { .. })), "{unknown:?}");
}

#[test]
fn each_partition_is_read_alone_and_by_ranges_of_keys() {
    let cluster = Cluster::start();
    cluster.create_topic("visits", 2);
    let (application, _server) = start(&cluster, "one");
    let mut keys: Vec<String> = (0..KEYS).map(|key| format!("key-{key}")).collect();
    keys.sort_unstable();
    cluster.produce_keyed("visits", keys.iter().map(|key| (Some(key.as_str()), "x", 1)));
    let counts = || application.key_value_store::<String, i64>("counts").unwrap();
    let count = || counts().all(KEYS + 1).map_or(0, |entries| entries.len());
    wait_for("every key", count, |count| *count == KEYS);
    let windows = || application.window_store::<String, i64>("by-minute").unwrap();
    let sessions = || application.session_store::<String, i64>("by-session").unwrap();
    let shared = application.shared_key_value_store::<String, i64>("counts").unwrap();
    assert_eq!(application.open_partitions("counts"), [0, 1]);
    for partition in 0..2 {
        let is_there = |key: &&String| shared.locate(key).unwrap().partition == partition;
        let own: Vec<String> = keys.iter().filter(is_there).cloned().collect();
        let all = counts().with_partition(partition).all(KEYS).unwrap();
        assert_eq!(all.into_iter().map(|entry| entry.key).collect::<Vec<_>>(), own);
        let some: Vec<String> = own.into_iter().filter(|key| key.starts_with("key-2")).collect();
        let min = b"key-2".as_slice();
        let end = Some(b"key-3".as_slice());
        let found = counts().with_partition(partition).scan(min, end).unwrap();
        assert_eq!(found.map(|entry| entry.unwrap().key).collect::<Vec<_>>(), some);
        for found in [
            windows().with_partition(partition).scan(min, end).unwrap(),
            sessions().with_partition(partition).scan(min, end).unwrap(),
        ] {
            assert_eq!(found.map(|entry| entry.unwrap().key.key).collect::<Vec<_>>(), some);
        }
    }
    let gone = counts().with_partition(2).all(KEYS);
    assert!(matches!(gone, Err(StateError::NotOpen { .. })), "{gone:?}");
}

#[test]
fn error_names_the_unreachable_instance() {
    let cluster = Cluster::start();
    cluster.create_topic("visits", 4);
    let (one, _one_server) = start(&cluster, "one");
    let (two, two_server) = start(&cluster, "two");
    wait_for_two_tasks_each([&one, &two]);
    let address = two_server.address().to_string();
    let store = one.shared_key_value_store::<String, i64>("counts").unwrap();
    let far = (0..KEYS)
        .map(|key| format!("key-{key}"))
        .find(|key| store.locate(key).unwrap().host.as_deref() == Some(address.as_str()));
    drop(two_server);
    let far = far.unwrap();
    let refused = || {
        store.get(&far).err().map(|error| matches!(error, QueryError::Remote { host, .. } if host == address))
    };
    wait_for("the error that names it", refused, |refused| *refused == Some(true));

    // Another server on that address responds with 404, which does not mean that the key is absent.
    let builder = StreamsBuilder::new();
    builder.stream("visits", Consumed::with(string(), string())).for_each(|_, _| {});
    let other = cluster
        .start_application(&builder.build().unwrap(), &cluster.config("other", &cluster.state_dir("other")));
    let _server = eventually(|| QueryServer::start(&other, &address).map_err(|error| error.to_string()));
    let error = || store.get(&far).unwrap_err().to_string();
    wait_for("the advice", error, |error| error.contains("404") && error.contains("QueryServer"));
    drop(two);
}
