//! Tests migration in both directions: Kafka Streams and Tidemill Streams run the same application in turns,
//! each without local state, so that every store is restored from the other's changelogs.
//!
//! Requires Kafka's jars and a JDK: `make test-kafka` sets `TIDEMILL_KAFKA_CLASSPATH`.

#![expect(clippy::unwrap_used, reason = "a test must fail if its setup fails")]

#[expect(dead_code, reason = "other tests use the rest")]
#[path = "../streams/cluster.rs"]
mod cluster;

use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tidemill_streams::serde::string;
use tidemill_streams::{
    Application, Consumed, Grouped, Materialized, Produced, SessionWindows, StreamsBuilder, StreamsConfig,
    TimeWindows, Topology,
};
use tidemill_testkit::{TIMEOUT, wait_for};

use cluster::Cluster;

const ROUNDS: i64 = 4;
const PAGES: i64 = 5;
const OUTPUTS: [&str; 3] = ["all-visits", "visits-by-minute", "visits-by-session"];

/// The implementation that runs in a round.
enum Running {
    Java(Child),
    Tidemill(Application),
}

fn main() {
    let classpath =
        std::env::var("TIDEMILL_KAFKA_CLASSPATH").expect("make test-kafka sets TIDEMILL_KAFKA_CLASSPATH");
    let cluster = Cluster::start();
    cluster.create_topic("visits", 2);
    OUTPUTS.iter().for_each(|topic| cluster.create_topic(topic, 2));
    for round in 1..=ROUNDS {
        let folder = cluster.state_dir(&format!("round-{round}"));
        let mut running = if round % 2 == 1 {
            Running::Java(java(&cluster, &classpath, &folder))
        } else {
            Running::Tidemill(tidemill(&cluster, &folder))
        };
        visit(&cluster);
        let results = || OUTPUTS.map(|topic| latest(&cluster, topic));
        let is_failed = |running: &mut Running| match running {
            Running::Java(process) => process.try_wait().unwrap().is_some(),
            Running::Tidemill(application) => application.failure().is_some(),
        };
        let all = |results: &[BTreeMap<String, String>; 3]| *results == expected(round);
        wait_for(
            "the results of the round",
            || {
                assert!(!is_failed(&mut running), "round {round}: the application ended");
                results()
            },
            all,
        );
        match running {
            Running::Java(mut process) => {
                drop(process.stdin.take());
                assert!(process.wait().unwrap().success());
            }
            Running::Tidemill(application) => drop(application.close(TIMEOUT)),
        }
        let members =
            || cluster.admin().describe_groups(&["visits"]).unwrap().remove(0).1.unwrap().members.len();
        wait_for("an empty group", members, |members| *members == 0);
    }
    println!("takeover: {ROUNDS} rounds of Kafka Streams and Tidemill Streams in turns, every count goes on");
}

fn java(cluster: &Cluster, classpath: &str, folder: &Path) -> Child {
    let mut command = Command::new("java");
    command.args(["-Xmx512M", "-cp", classpath, "Visits", &cluster.bootstrap_servers()]).arg(folder);
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
}

fn tidemill(cluster: &Cluster, folder: &Path) -> Application {
    let config = cluster.config("visits", folder).exactly_once();
    let config = StreamsConfig { static_membership: false, ..config };
    cluster.start_application(&topology(), &config)
}

fn topology() -> Topology {
    let minutes = |minutes: u64| Duration::from_secs(60 * minutes);
    let builder = StreamsBuilder::new();
    let by_page = builder
        .stream("visits", Consumed::with(string(), string()))
        .group_by(|_, page| page.clone(), Grouped::with(string(), string()).named("by-page"));
    let text = |count: Option<i64>| count.unwrap_or_default().to_string();
    let produced = || Produced::with(string(), string());
    by_page.count(Materialized::named("all")).to_stream().map_values(text).to("all-visits", produced());
    by_page
        .windowed_by(TimeWindows::of_size(minutes(1)).grace(minutes(24 * 60)))
        .count(Materialized::named("by-minute"))
        .to_stream()
        .map(move |page, count| (page.to_string(), text(count)))
        .to("visits-by-minute", produced());
    by_page
        .windowed_by_session(SessionWindows::with_gap(minutes(60)).grace(minutes(24 * 60)))
        .count(Materialized::named("by-session"))
        .to_stream()
        .map(move |page, count| (page.to_string(), text(count)))
        .to("visits-by-session", produced());
    builder.build().unwrap()
}

/// Visits every page once, all within a minute.
fn visit(cluster: &Cluster) {
    let pages: Vec<String> = (0..PAGES).map(|page| format!("page-{page}")).collect();
    cluster.produce_keyed(
        "visits",
        pages.iter().zip(1_000..).map(|(page, time)| (Some("ann"), page.as_str(), time)),
    );
}

/// The last value of each key.
fn latest(cluster: &Cluster, topic: &str) -> BTreeMap<String, String> {
    let text = |bytes: Option<Vec<u8>>| String::from_utf8(bytes.unwrap()).unwrap();
    cluster.read_all(topic).into_iter().map(|(key, value, _)| (text(key), text(value))).collect()
}

fn expected(round: i64) -> [BTreeMap<String, String>; 3] {
    let of = |key: &dyn Fn(i64) -> String| (0..PAGES).map(|page| (key(page), round.to_string())).collect();
    [
        of(&|page| format!("page-{page}")),
        of(&|page| format!("[page-{page}@0/60000]")),
        // All visits of a page are at the same time.
        of(&|page| format!("[page-{page}@{}/{}]", 1_000 + page, 1_000 + page)),
    ]
}
