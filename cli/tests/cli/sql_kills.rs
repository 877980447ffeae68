//! Runs five exactly-once persistent queries over a month of flights while their SQL server is killed. Every
//! output must equal the reference computation in `batch`. With two servers in one service, either may be
//! killed.
//!
//! `ROUNDS` sets the number of kills, each at a random time while records are being processed; `make faults`
//! runs 200.

mod batch;
mod outputs;
mod server;

use std::time::Duration;

use tidemill_client::{Producer, ProducerConfig, ProducerRecord};
use tidemill_environment::{Random, SeededRandom};
use tidemill_examples::flights::Flight;
use tidemill_testkit::{eventually_within, rounds, seed};

use super::process::Broker;
use outputs::Outputs;
use server::Server;

const INPUT: &str = "flights";
const PARTITIONS: i32 = 4;
/// A server is killed at the latest so long after flights were sent.
const MAX_WORK_MS: u64 = 2_000;
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(180);
/// Sessions may be short, and flights of 2013 are not too old to be kept.
const BROKER: [&str; 4] =
    ["-X", "group.min.session.timeout.ms=500", "-X", "log.retention.check.interval.ms=86400000"];

/// The file has its columns in this order. `NA` is no number.
const STATEMENTS: &str = "
    CREATE STREAM flights (year INT, month INT, day INT, dep_time STRING, sched_dep_time INT, dep_delay STRING, arr_time STRING,
        sched_arr_time INT, arr_delay STRING, carrier STRING, flight INT, tailnum STRING, origin STRING, dest STRING, air_time STRING,
        distance INT, hour INT, minute INT, time_hour STRING) WITH (kafka_topic='flights', value_format='DELIMITED');
    CREATE TABLE airlines (carrier STRING PRIMARY KEY, name STRING) WITH (kafka_topic='airlines', value_format='JSON', partitions=4);
    CREATE STREAM late WITH (value_format='JSON') AS SELECT flight, tailnum, CAST(dep_delay AS INT) AS delay, time_hour FROM flights
        WHERE dep_delay <> 'NA' AND CAST(dep_delay AS INT) > 60;
    CREATE TABLE carriers WITH (value_format='JSON') AS SELECT carrier, COUNT(*) AS flights, SUM(CAST(distance AS BIGINT)) AS miles
        FROM flights GROUP BY carrier;
    CREATE TABLE busy WITH (value_format='JSON') AS SELECT origin, COUNT(*) AS flights FROM flights
        WINDOW HOPPING (SIZE 2 HOURS, ADVANCE BY 1 HOUR, RETENTION 60 DAYS, GRACE PERIOD 50 DAYS) GROUP BY origin;
    CREATE STREAM named WITH (value_format='JSON') AS SELECT f.carrier AS carrier, f.flight AS flight, f.time_hour AS time_hour,
        a.name AS name FROM flights f LEFT JOIN airlines a ON f.carrier = a.carrier;
    CREATE TABLE totals WITH (value_format='JSON') AS SELECT c.carrier AS carrier, c.flights AS flights, a.name AS name
        FROM carriers c JOIN airlines a ON c.carrier = a.carrier;";

#[test]
fn queries_are_exact_whenever_their_server_is_killed() {
    kill_servers(1, rounds(4, 200), seed(131));
}

#[test]
fn two_servers_of_a_service_survive_the_death_of_either() {
    kill_servers(2, rounds(4, 100), seed(137));
}

fn kill_servers(count: usize, rounds: u64, seed: u64) {
    let mut random = SeededRandom::new(seed);
    let dir = tempfile::tempdir().unwrap();
    let broker = Broker::start_with(dir.path(), "127.0.0.1:0", &BROKER);
    broker.run(&["topic", "create", INPUT, "-p", &PARTITIONS.to_string()]).succeeded();
    let start = |number: usize| Server::start(&dir.path().join(format!("server-{number}")), broker.address());
    let mut servers: Vec<Server> = (0..count).map(start).collect();
    let lines = batch::january();
    // What joins with a table meets all of it: these rows are older than any flight.
    servers[0].execute(STATEMENTS);
    servers[0].execute(&batch::airlines(&lines));
    let mut outputs = Outputs::read(broker.address());
    let share = lines.len().div_ceil(usize::try_from(rounds).unwrap());
    let mut kills = 0;
    for part in lines.chunks(share) {
        produce(broker.address(), part);
        outputs.follow(Duration::from_millis(random.below(MAX_WORK_MS)));
        let number = usize::try_from(random.below(count as u64)).unwrap();
        servers[number].process.kill();
        servers[number] = start(number);
        kills += 1;
    }
    let expected = batch::outputs(&lines);
    eventually_within(RECOVERY_TIMEOUT, || {
        outputs.follow(Duration::from_millis(200));
        let Some(difference) = outputs.difference(&expected) else { return Ok(()) };
        let logs: String = servers.iter().map(|server| server.process.log()).collect();
        Err(format!("seed {seed}: {difference}\n{logs}"))
    });
    // Nothing comes twice.
    outputs.follow(Duration::from_secs(1));
    assert_eq!(outputs.difference(&expected), None, "seed {seed}");
    println!(
        "sql kills: {} flights, {kills} kills of {count} server(s): the outputs of 5 queries equal the batch computation",
        lines.len()
    );
}

/// Sends flights with the time of their hour, one after the other to each partition.
fn produce(bootstrap: &str, lines: &[String]) {
    let producer = Producer::connect(ProducerConfig::new(bootstrap)).unwrap().blocking();
    for (line, partition) in lines.iter().zip((0..PARTITIONS).cycle()) {
        let hour = Flight::from_csv(line).unwrap().scheduled_hour_ms;
        let record = ProducerRecord::new(INPUT).partition(partition).value(line.clone()).timestamp(hour);
        producer.send_with(record, |result| assert!(result.is_ok(), "{result:?}")).unwrap();
    }
    producer.flush().unwrap();
}
