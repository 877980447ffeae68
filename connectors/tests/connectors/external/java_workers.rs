//! Apache Kafka Connect workers and Tidemill workers take turns on the same internal topics of a Tidemill
//! broker.

use std::process::Command;

use serde_json::{Value as Json, json};
use tidemill_testkit::{HttpClient, Process, Signal, eventually, free_address, properties};

use crate::postgres_server::succeed;
use crate::topics::consume;
use crate::worker::Connect;

/// Configuration shared by both kinds of worker.
const SHARED: [(&str, &str); 8] = [
    ("group.id", "connect-cluster"),
    ("config.storage.topic", "java-configs"),
    ("offset.storage.topic", "java-offsets"),
    ("status.storage.topic", "java-status"),
    ("config.storage.replication.factor", "1"),
    ("offset.storage.replication.factor", "1"),
    ("status.storage.replication.factor", "1"),
    ("offset.flush.interval.ms", "50"),
];

/// An Apache Kafka Connect worker.
struct JavaWorker {
    process: Process,
    http: HttpClient,
}

impl JavaWorker {
    /// Starts a worker through `scripts/kafka` and waits until its REST API responds.
    fn start(script: &str, connect: &Connect) -> Self {
        let http = HttpClient::new(free_address()).with_header("Content-Type", "application/json");
        let bootstrap = connect.bootstrap();
        let own = [
            ("bootstrap.servers", &*bootstrap),
            ("listeners", http.url()),
            ("key.converter", "org.apache.kafka.connect.storage.StringConverter"),
            ("value.converter", "org.apache.kafka.connect.storage.StringConverter"),
            ("plugin.discovery", "service_load"),
        ];
        let text: String = SHARED.iter().chain(&own).map(|(key, value)| format!("{key}={value}\n")).collect();
        let path = |name: &str| connect.dir.path().join(name);
        std::fs::write(path("java.properties"), text).unwrap();
        let mut command = Command::new(script);
        command
            .args(["tool", "org.apache.kafka.connect.cli.ConnectDistributed"])
            .arg(path("java.properties"));
        let mut worker = Self { process: Process::spawn(&mut command, &path("java.log")), http };
        eventually(|| {
            assert_eq!(worker.process.exit_status(), None, "{}", worker.process.log());
            worker.ask("GET", "/connectors", None).map(drop)
        });
        worker
    }

    /// Sends a request and returns the body of a successful response.
    fn ask(&self, method: &str, path: &str, body: Option<&Json>) -> Result<Json, String> {
        let response = self.http.try_send(method, path, &body.map(Json::to_string).unwrap_or_default())?;
        if (200..300).contains(&response.status) { Ok(response.json()) } else { Err(response.body) }
    }
}

/// Succeeds if the source's committed offset is `bytes`.
fn is_read(offsets: &Json, bytes: usize) -> Result<(), String> {
    let position = &offsets["offsets"][0]["offset"]["position"];
    if *position == json!(bytes) { Ok(()) } else { Err(offsets.to_string()) }
}

#[test]
fn java_and_tidemill_workers_resume_from_each_others_offsets() {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/kafka");
    // The download must not count against the timeout of the first start.
    succeed(Command::new(script).arg("libs"));
    let mut connect = Connect::start();
    connect.stop();
    connect.properties.extend(properties(&SHARED));
    let input = connect.dir.path().join("in.txt");
    let config = json!({
        "connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector", "tasks.max": "1",
        "file": input, "topic": "lines",
    });
    let mut text = String::new();
    for round in 0..2 {
        text.push_str(&format!("java {round}\n"));
        std::fs::write(&input, &text).unwrap();
        let mut java = JavaWorker::start(script, &connect);
        if round == 0 {
            eventually(|| java.ask("PUT", "/connectors/read/config", Some(&config)));
        }
        eventually(|| is_read(&java.ask("GET", "/connectors/read/offsets", None)?, text.len()));
        // On SIGTERM the worker leaves its group.
        java.process.stop(Signal::TERM);

        text.push_str(&format!("tidemill {round}\n"));
        std::fs::write(&input, &text).unwrap();
        connect.restart();
        eventually(|| is_read(&connect.get("/connectors/read/offsets"), text.len()));
        connect.stop();
    }
    let lines: Vec<String> = consume(&connect, "lines", 4).into_iter().map(|read| read.value).collect();
    assert_eq!(lines, text.lines().collect::<Vec<_>>());
    println!("connect: 2 workers of Kafka Connect and 2 of ours in turn; {} lines, each once", lines.len());
}
