//! Runs Kafka's `StreamsEosTest`, which expects every update of a minimum, maximum, sum and count exactly
//! once and in order.

use std::fs;
use std::process::{Child, Command, Stdio};

use tidemill_streams::serde::{i32, i64, nullable, string};
use tidemill_streams::{Consumed, Data, Emission, Grouped, Materialized, Produced, StreamsBuilder, Topology};

use super::cluster::Cluster;
use super::{INSTANCES, KILLS, PARTITIONS, kill, kill_in_turns, start_instance};

/// The consumer group whose offsets the driver checks.
const APPLICATION: &str = "EosTest";
const TOPICS: [&str; 7] = ["data", "echo", "min", "sum", "repartition", "max", "cnt"];

fn every_update<V: Data>() -> Materialized<V> {
    Materialized::default().emission(Emission::EveryUpdate)
}

pub(crate) fn topology() -> Topology {
    let builder = StreamsBuilder::new();
    let numbers = |topic: &str| builder.stream(topic, Consumed::with(string(), i32()));
    let data = numbers("data");
    data.to("echo", Produced::inherited());
    data.to("repartition", Produced::inherited());
    let by_key = data.group_by_key(Grouped::inherited());
    let least = by_key.reduce(|least, number| least.min(*number), every_update());
    least.to_stream().to("min", Produced::with(string(), nullable(i32())));
    let sum = |_: &String, number: &i32, sum: i64| sum + i64::from(*number);
    let sums = by_key.aggregate(|| 0, sum, every_update().value_serde(i64()));
    sums.to_stream().to("sum", Produced::with(string(), nullable(i64())));

    let by_key = numbers("repartition").group_by_key(Grouped::inherited());
    let greatest = by_key.reduce(|greatest, number| greatest.max(*number), every_update());
    greatest.to_stream().to("max", Produced::with(string(), nullable(i32())));
    by_key.count(every_update()).to_stream().to("cnt", Produced::with(string(), nullable(i64())));
    builder.build().unwrap()
}

/// Lets the driver produce while instances are killed, and then verify all output against its input.
pub(crate) fn smoke(classpath: &str) {
    let cluster = Cluster::start();
    TOPICS.iter().for_each(|topic| cluster.create_topic(topic, PARTITIONS));
    let start = |number: usize| start_instance(&cluster, APPLICATION, "exactly_once_v2", number);
    let mut instances: Vec<Child> = (0..INSTANCES).map(start).collect();
    let properties = cluster.state_dir("driver.properties");
    fs::write(&properties, format!("bootstrap.servers={}\n", cluster.bootstrap_servers())).unwrap();
    let driver = |command: &str| {
        let mut driver = Command::new("java");
        driver.args(["-Xmx512M", "-cp", classpath, "org.apache.kafka.streams.tests.StreamsEosTest"]);
        driver.arg(&properties).arg(command);
        driver
    };
    let mut sender = driver("run").stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let kills = kill_in_turns(&mut instances, start, |kills| kills == KILLS);
    // The driver produces until it is terminated.
    assert!(Command::new("kill").arg(sender.id().to_string()).status().unwrap().success());
    sender.wait().unwrap();
    instances.iter_mut().for_each(kill);
    let verified = driver("verify-complex").output().unwrap();
    let [text, errors] = [verified.stdout, verified.stderr].map(|text| String::from_utf8(text).unwrap());
    assert!(text.lines().any(|line| line == "ALL-RECORDS-DELIVERED"), "{text}\n{errors}");
    println!(
        "smoke: updates, exactly_once_v2: {kills} processes killed, Kafka's driver verified every update"
    );
}
