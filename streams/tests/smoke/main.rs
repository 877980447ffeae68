//! Runs Kafka's smoke test drivers against Tidemill Streams applications. A driver produces for a minute or
//! more and verifies every result, while instances of the application are killed.
//!
//! Requires the Kafka Streams test jars and a Java runtime: `make test-kafka` sets
//! `TIDEMILL_KAFKA_CLASSPATH`.

#![expect(clippy::unwrap_used, reason = "a test must fail if its setup fails")]

#[expect(dead_code, reason = "other tests use the rest")]
#[path = "../streams/cluster.rs"]
mod cluster;
mod numbers;
mod relations;
mod updates;

use std::io::{Read, Seek};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tidemill_environment::{Clock, SystemClock};
use tidemill_streams::{Application, StreamsConfig, Topology};

use cluster::Cluster;

const PARTITIONS: i32 = 5;
const INSTANCES: usize = 3;
/// `APPLICATION BOOTSTRAP GUARANTEE STATE_DIR`, for the process of an instance.
const INSTANCE: &str = "TIDEMILL_SMOKE_INSTANCE";
/// How often an instance is killed while the driver sends.
const TIME_BETWEEN_KILLS: Duration = Duration::from_secs(10);
const KILLS: usize = 8;

/// A Kafka smoke test: its name, driver class, topics and topology.
struct Test(&'static str, &'static str, &'static [&'static str], fn() -> Topology);

const TESTS: [Test; 2] = [
    Test(
        "numbers",
        "org.apache.kafka.streams.tests.StreamsSmokeTest",
        &[
            "data",
            "echo",
            "max",
            "min",
            "min-suppressed",
            "min-raw",
            "dif",
            "sum",
            "sws-raw",
            "sws-suppressed",
            "cnt",
            "avg",
            "tagg",
            "fk",
        ],
        numbers::topology,
    ),
    Test(
        "relations",
        "Relations",
        &["in-article", "in-comment", "out-augmented-article", "out-augmented-comment"],
        relations::topology,
    ),
];

fn main() {
    if let Ok(instance) = std::env::var(INSTANCE) {
        return run_instance(&instance);
    }
    let classpath =
        std::env::var("TIDEMILL_KAFKA_CLASSPATH").expect("make test-kafka sets TIDEMILL_KAFKA_CLASSPATH");
    for test in TESTS {
        // The relational driver expects exact counts, which at-least-once processing can exceed after a kill.
        if test.0 != "relations" {
            smoke(&test, &classpath, "at_least_once");
        }
        smoke(&test, &classpath, "exactly_once_v2");
    }
    updates::smoke(&classpath);
}

/// Starts a process of an application, which runs until it is killed.
fn start_instance(cluster: &Cluster, application: &str, guarantee: &str, number: usize) -> Child {
    let folder = cluster.state_dir(&format!("instance-{number}"));
    let instance = format!("{application} {} {guarantee} {}", cluster.bootstrap_servers(), folder.display());
    let program = std::env::current_exe().unwrap();
    Command::new(program).env(INSTANCE, instance).stdout(Stdio::null()).spawn().unwrap()
}

/// Kills and restarts the instances in turn until `is_over`, given the number of kills, returns true. Returns
/// that number.
fn kill_in_turns(
    instances: &mut [Child],
    start: impl Fn(usize) -> Child,
    mut is_over: impl FnMut(usize) -> bool,
) -> usize {
    let clock = SystemClock::new();
    let mut next_kill = clock.now().monotonic + TIME_BETWEEN_KILLS;
    let mut kills = 0;
    while !is_over(kills) {
        if clock.now().monotonic > next_kill && kills < KILLS {
            let number = kills % INSTANCES;
            kill(&mut instances[number]);
            instances[number] = start(number);
            next_kill = clock.now().monotonic + TIME_BETWEEN_KILLS;
            kills += 1;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    kills
}

fn smoke(Test(name, driver, topics, _): &Test, classpath: &str, guarantee: &str) {
    let cluster = Cluster::start();
    topics.iter().for_each(|topic| cluster.create_topic(topic, PARTITIONS));
    let start = |number: usize| start_instance(&cluster, name, guarantee, number);
    let mut instances: Vec<Child> = (0..INSTANCES).map(start).collect();
    let mut log = tempfile::tempfile().unwrap();
    let mut command = Command::new("java");
    command.args(["-Xmx512M", "-cp", classpath, driver]);
    if *name == "numbers" {
        let properties = cluster.state_dir("driver.properties");
        std::fs::write(&properties, format!("bootstrap.servers={}\n", cluster.bootstrap_servers())).unwrap();
        command.arg(&properties).arg("run");
    } else {
        command.arg(cluster.bootstrap_servers());
    }
    command.stdout(log.try_clone().unwrap()).stderr(log.try_clone().unwrap());
    let mut driver = command.spawn().unwrap();
    let kills = kill_in_turns(&mut instances, start, |_| driver.try_wait().unwrap().is_some());
    let status = driver.wait().unwrap();
    instances.iter_mut().for_each(kill);
    let mut text = String::new();
    log.rewind().unwrap();
    log.read_to_string(&mut text).unwrap();
    // A failure is followed by thousands of input records, which would hide it.
    let lines: Vec<&str> =
        text.lines().filter(|line| !line.contains("ConsumerRecord(topic = data,")).collect();
    let verdict = if lines.contains(&"SUCCESS") && status.success() {
        "verified every result"
    } else if guarantee == "at_least_once" && kills > 0 && has_only_repeated_final_results(&lines) {
        "found only a repeated final result"
    } else {
        panic!("{name}, {guarantee}:\n{}", lines[lines.len().saturating_sub(60)..].join("\n"));
    };
    println!("smoke: {name}, {guarantee}: {kills} processes killed, Kafka's driver {verdict}");
}

/// Returns whether the driver has run all its checks, and has objected only to a second result of a suppressed window.
///
/// Without transactions, a kill between that output and its commit repeats it. The driver allows such duplicates in every
/// other topic.
fn has_only_repeated_final_results(lines: &[&str]) -> bool {
    let count = |text: &str| lines.iter().filter(|line| line.contains(text)).count();
    let repeats = count("non-unique result:");
    let has_lost_records = count("missedRecords") + count("PROCESSED-LESS-THAN-GENERATED") > 0;
    repeats > 0 && count("fail:") == repeats && !has_lost_records && count("verifying topic 'cnt'") > 0
}

fn kill(process: &mut Child) {
    process.kill().unwrap();
    process.wait().unwrap();
}

fn run_instance(instance: &str) {
    let words: Vec<&str> = instance.splitn(4, ' ').collect();
    let [name, bootstrap, guarantee, state_dir] = words[..] else { panic!("{INSTANCE}={instance}") };
    let mut config = StreamsConfig::new(name, bootstrap);
    if guarantee == "exactly_once_v2" {
        config = config.exactly_once();
    }
    config.state_dir = Path::new(state_dir).to_owned();
    config.commit_interval = Duration::from_millis(100);
    let test = TESTS.iter().find(|test| test.0 == name);
    let topology = test.map_or_else(updates::topology, |Test(.., topology)| topology());
    let application = Application::start(&topology, &config).unwrap();
    let state = application.wait_until_stopped(Duration::MAX);
    panic!("it stopped: {state:?} {:?}", application.failure());
}
