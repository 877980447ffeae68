//! Tests that a query gives the same rows and warnings, whichever server holds a partition.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};

use serde_json::{Value as Json, json};
use tidemill_client::ProducerRecord;
use tidemill_testkit::wait_until;

use crate::cluster::{Cluster, Server};

const KEYS: i64 = 8;

/// Columns whose values differ only in details that a display format omits, or lie outside its range.
const COLUMNS: [(&str, &str); 9] = [
    ("T", "TIME"),
    ("TIMES", "ARRAY<TIME>"),
    ("NAMED", "MAP<STRING, TIME>"),
    ("NESTED", "STRUCT<T TIME>"),
    ("TS", "TIMESTAMP"),
    ("D", "DATE"),
    ("X", "DOUBLE"),
    ("AMOUNT", "DECIMAL(38, 30)"),
    ("NOTE", "STRING"),
];

fn lap(id: i64) -> Json {
    let time = 1000 + 100 * id;
    json!({
        "t": time, "times": [time], "named": { "a": time }, "nested": { "t": time },
        "ts": -70_000_000_000_000 + id, "d": 3_000_000 + id, "x": 1.0 + f64::EPSILON * id as f64,
        "amount": format!("1.{id:030}"), "note": format!("lap\n{id}"),
    })
}

/// Creates `V` as a `TABLE` or a `MATERIALIZED VIEW`, and waits until each server holds some of its rows.
fn share_laps(cluster: &Cluster, kind: &str, servers: [&Server; 2]) {
    let columns = COLUMNS.map(|(name, sql_type)| format!("{name} {sql_type}")).join(", ");
    let execution = if kind == "TABLE" { "" } else { ", EXECUTION='PARTITIONED'" };
    servers[0].execute(&format!(
        "CREATE TABLE LAPS (ID INT PRIMARY KEY, {columns}) WITH (KAFKA_TOPIC='laps', FORMAT='JSON', PARTITIONS=4);
         CREATE {kind} V WITH (KAFKA_TOPIC='V'{execution}) AS SELECT * FROM LAPS;"
    ));
    cluster.write_all(
        (1..=KEYS).map(|id| ProducerRecord::new("laps").key(id.to_string()).value(lap(id).to_string())),
    );
    wait_until("each server holds rows", || {
        let counts = servers.map(|server| server.local_rows("V").len());
        counts.iter().sum::<usize>() == KEYS as usize && !counts.contains(&0)
    });
}

#[test]
fn values_of_every_type_arrive_unchanged_from_another_server() {
    let cluster = Cluster::start();
    let one = cluster.server("one");
    let two = cluster.server("two");
    share_laps(&cluster, "MATERIALIZED VIEW", [&one, &two]);
    for server in [&one, &two] {
        for (column, _) in COLUMNS {
            let query = |source| format!("SELECT ID, CAST({column} AS VARCHAR) FROM {source} ORDER BY ID;");
            assert_eq!(server.rows_when_available(&query("V")), server.rows(&query("LAPS")), "{column}");
        }
        for time in ["T", "TIMES[1]", "NESTED->T"] {
            let query = format!("SELECT COUNT(DISTINCT {time}) FROM V;");
            assert_eq!(server.rows_when_available(&query), [json!([KEYS])], "{time}");
        }
        let later = server.rows_when_available("SELECT COUNT(*) FROM V WHERE T > '00:00:01.050';");
        assert_eq!(later, [json!([KEYS])]);
    }
}

#[test]
fn warnings_count_the_rows_of_all_servers() {
    let cluster = Cluster::start();
    let one = cluster.server("one");
    let two = cluster.server("two");
    // The server that holds a row of a table evaluates its expressions.
    share_laps(&cluster, "TABLE", [&one, &two]);
    for server in [&one, &two] {
        let warnings = server.warnings("SELECT ID, CAST(NOTE AS INT) FROM V;");
        assert!(warnings.contains(&format!("failed expressions, returned as null: {KEYS}.")), "{warnings}");
    }
}

/// Passes requests on to `server` without the binary format in their `Accept` header. The server then responds as one
/// of release 0.2 does.
fn hide_binary_format(listener: TcpListener, server: SocketAddr) {
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let Ok(mut upstream) = TcpStream::connect(server) else { return };
            let mut responses = upstream.try_clone().unwrap();
            let mut receiver = client.try_clone().unwrap();
            std::thread::spawn(move || {
                let _ = std::io::copy(&mut responses, &mut receiver);
                receiver.shutdown(Shutdown::Both)
            });
            std::thread::spawn(move || {
                let mut buffer = [0; 1 << 16];
                while let Ok(length @ 1..) = client.read(&mut buffer) {
                    let request = String::from_utf8_lossy(&buffer[..length]);
                    upstream.write_all(request.replace("tidemill.rows", "unknown").as_bytes())?;
                }
                upstream.shutdown(Shutdown::Both)
            });
        }
    });
}

#[test]
fn times_from_a_server_of_an_earlier_release_have_a_warning() {
    let cluster = Cluster::start();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let advertised = format!("http://{}", listener.local_addr().unwrap());
    let upgraded = cluster.server("upgraded");
    let earlier = cluster.server_with("earlier", &[("ksql.advertised.listener", &advertised)]);
    hide_binary_format(listener, earlier.address());
    share_laps(&cluster, "MATERIALIZED VIEW", [&upgraded, &earlier]);
    assert_eq!(upgraded.rows_when_available("SELECT COUNT(DISTINCT AMOUNT) FROM V;"), [json!([KEYS])]);
    assert_eq!(upgraded.warnings("SELECT COUNT(DISTINCT AMOUNT) FROM V;"), "");
    for column in ["T", "TIMES"] {
        let warnings = upgraded.warnings(&format!("SELECT ID, {column} FROM V ORDER BY ID;"));
        assert!(warnings.contains("TIME values without their milliseconds; upgrade it"), "{warnings}");
    }
}
