//! Applications inside a tokio program: their life cycle, async queries and a router in the program's own server.

use std::collections::BTreeMap;
use std::future::{IntoFuture, pending, ready};

use axum::Router;
use axum::routing::get;
use tidemill_streams::prelude::*;
use tidemill_streams::{QueryError, RunError, StoreEntry, serde::i64};
use tidemill_testkit::{HttpClient, wait_for};
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;

use crate::cluster::Cluster;

/// More than one page in each partition.
const KEYS: usize = 2_500;

/// With one worker, a call that blocked it would keep the servers from responding.
fn runtime() -> Runtime {
    Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap()
}

fn tables() -> Topology {
    let builder = StreamsBuilder::new();
    drop(builder.table("prices", Consumed::with(string(), string()), Materialized::named("prices")));
    drop(builder.global_table("rates", Consumed::with(string(), string()), Materialized::named("rates")));
    builder.build().unwrap()
}

struct Instance {
    application: Application,
    server: JoinHandle<std::io::Result<()>>,
    http: HttpClient,
}

async fn start(config: StreamsConfig) -> Instance {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let config = StreamsConfig { application_server: Some(format!("{address}/streams")), ..config };
    let application = Application::start_async(&tables(), &config).await.unwrap();
    let queries = application.query_router(address).await.unwrap();
    let routes = Router::new().route("/metrics", get(async || "own")).nest("/streams", queries);
    let server = tokio::spawn(axum::serve(listener, routes).into_future());
    assert_eq!(application.running().await, ApplicationState::Running);
    Instance { application, server, http: HttpClient::new(address) }
}

fn pairs(entries: Vec<StoreEntry<String, String>>) -> Vec<(String, String)> {
    entries.into_iter().map(|entry| (entry.key, entry.value)).collect()
}

#[test]
fn ranges_cover_all_instances_through_mounted_routers() {
    let cluster = Cluster::start();
    cluster.create_topic("prices", 2);
    cluster.create_topic("rates", 2);
    cluster.produce_keyed("rates", [(Some("EUR"), "1", 1), (Some("CHF"), "2", 1)]);
    let runtime = runtime();
    let instances =
        ["one", "two"].map(|name| runtime.block_on(start(cluster.config("shop", &cluster.state_dir(name)))));
    let application = &instances[0].application;
    let tasks = || Vec::from_iter(application.hosts().iter().map(|host| host.active.len()));
    wait_for("both instances have a task", tasks, |tasks| *tasks == [1, 1]);
    let model: BTreeMap<String, String> =
        (0..KEYS).map(|key| (key.to_string(), format!("price {key}"))).collect();
    cluster.produce_keyed("prices", model.iter().map(|(key, price)| (Some(key.as_str()), price.as_str(), 1)));
    let prices = application.shared_key_value_store::<String, String>("prices").unwrap();
    let all = || runtime.block_on(runtime.spawn(prices.all_async(usize::MAX))).unwrap().map(pairs).ok();
    wait_for("all rows", || all() == Some(Vec::from_iter(model.clone())), |is_equal| *is_equal);

    for (min, last, limit) in
        [("", "~", 0), ("", "~", 1_001), ("1", "2", 5_000), ("17", "17", 9), ("20", "3", 7), ("5", "4", 9)]
    {
        let expected = model.iter().filter(|(key, _)| (min..=last).contains(&key.as_str())).take(limit);
        let expected = Vec::from_iter(expected.map(|(key, price)| (key.clone(), price.clone())));
        let found =
            runtime.block_on(runtime.spawn(prices.range_async(&min.to_owned(), &last.to_owned(), limit)));
        assert_eq!(pairs(found.unwrap().unwrap()), expected, "{min}..={last}, at most {limit}");
    }
    for key in model.keys().take(8) {
        assert_eq!(runtime.block_on(prices.get_async(key)).unwrap().unwrap().value, model[key]);
    }
    let rates = application.shared_key_value_store::<String, String>("rates").unwrap();
    assert_eq!(Vec::from_iter(rates.all(9).unwrap().into_iter().map(|entry| entry.key)), ["CHF", "EUR"]);
    assert_eq!(instances[0].http.get("/metrics").body, "own");
    assert_eq!(instances[0].http.get("/streams/stores/prices/range?min=zz").status, 400);

    instances[1].server.abort();
    runtime.block_on(instances[1].application.run(ready(()))).unwrap();
    assert!(
        matches!(prices.all(usize::MAX), Err(QueryError::Remote { .. })),
        "a part of the rows is no result"
    );
}

#[test]
fn run_returns_the_failure_and_metrics_show_it() {
    let cluster = Cluster::start();
    cluster.create_topic("numbers", 1);
    let builder = StreamsBuilder::new();
    builder.stream("numbers", Consumed::with(string(), i64())).for_each(|_, _| {});
    let application =
        cluster.start_application(&builder.build().unwrap(), &cluster.config("sum", &cluster.state_dir("a")));
    let metric = |name: &str, labels: &str| {
        let series = format!("kafka_streams_{name}{{application_id=\"sum\"{labels}}} ");
        let text = application.prometheus_metrics().unwrap();
        text.lines()
            .find_map(|line| line.strip_prefix(&series)?.parse::<u64>().ok())
            .unwrap_or_else(|| panic!("{text}"))
    };
    cluster.produce_keyed("numbers", [(Some("k"), "8 bytes!", 1)]);
    wait_for("a commit", || metric("commit_latency_seconds_count", ""), |count| *count == 1);
    assert_eq!(metric("process_latency_seconds_count", ""), 1);
    assert_eq!(metric("client_state", ",state=\"running\""), 1);
    assert_eq!(metric("alive_stream_threads", ""), 1);
    assert_eq!(metric("failed_stream_threads_total", ""), 0);

    cluster.produce_keyed("numbers", [(Some("k"), "short", 2)]);
    let error = runtime().block_on(application.run(pending::<()>())).unwrap_err();
    assert!(
        matches!(error, RunError::Failed(_)) && error.to_string().contains("5 bytes instead of 8"),
        "{error}"
    );
    assert_eq!(metric("client_state", ",state=\"running\""), 0);
    assert_eq!(metric("client_state", ",state=\"failed\""), 1);
    assert_eq!(metric("alive_stream_threads", ""), 0);
    assert_eq!(metric("failed_stream_threads_total", ""), 1);
}

#[test]
fn a_range_that_the_serialized_order_would_distort_is_rejected() {
    use tidemill_streams::serde::{Serde, f64, i64};

    fn problem<K: tidemill_streams::Data>(keys: impl Serde<K>, min: &K, last: &K) -> String {
        let cluster = Cluster::start();
        cluster.create_topic("rows", 1);
        let builder = StreamsBuilder::new();
        let _rows = builder.table("rows", Consumed::with(keys, string()), Materialized::named("rows"));
        let config = cluster.config("ranges", &cluster.state_dir("one"));
        let application = cluster.start_application(&builder.build().unwrap(), &config);
        let range = application.shared_key_value_store::<K, String>("rows").unwrap().range(min, last, 9);
        range.err().map(|error| error.to_string()).unwrap_or_default()
    }
    assert!(problem(json(), &5, &20).contains("do not sort like their values"));
    assert!(problem(json(), &(2, 0), &(10, 0)).contains("do not sort like their values"));
    assert!(problem(json(), &"Ann".to_owned(), &"Bob".to_owned()).contains("do not sort like their values"));
    assert!(problem(i64(), &-5, &5).contains("query each sign separately"));
    assert!(problem(f64(), &-5.0, &-1.0).contains("sort in reverse"));
    assert_eq!(problem(i64(), &-5, &-1), "");
}
