//! Apache Kafka Connect workers and Tidemill workers take turns on the same internal topics of a Tidemill
//! broker.

use std::fs::OpenOptions;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use serde_json::{Value as Json, json};
use ureq::Agent;
use ureq::http::Request;

use crate::topics::consume;
use crate::worker::{Connect, eventually};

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

/// An Apache Kafka Connect worker. On drop it leaves its group and exits.
struct JavaWorker {
    process: Child,
    url: String,
    agent: Agent,
}

impl JavaWorker {
    /// Starts a worker through `scripts/kafka` and waits until its REST API responds.
    fn start(script: &str, connect: &Connect) -> Self {
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let url = format!("http://127.0.0.1:{port}");
        let bootstrap = connect.bootstrap();
        let own = [
            ("bootstrap.servers", &*bootstrap),
            ("listeners", &*url),
            ("key.converter", "org.apache.kafka.connect.storage.StringConverter"),
            ("value.converter", "org.apache.kafka.connect.storage.StringConverter"),
            ("plugin.discovery", "service_load"),
        ];
        let properties: String =
            SHARED.iter().chain(&own).map(|(key, value)| format!("{key}={value}\n")).collect();
        let path = |name: &str| connect.dir.path().join(name);
        std::fs::write(path("java.properties"), properties).unwrap();
        let log = OpenOptions::new().create(true).append(true).open(path("java.log")).unwrap();
        let mut command = Command::new(script);
        command
            .args(["tool", "org.apache.kafka.connect.cli.ConnectDistributed"])
            .arg(path("java.properties"));
        let process =
            command.stdout(log.try_clone().unwrap()).stderr(log).stdin(Stdio::null()).spawn().unwrap();
        let agent = Agent::config_builder().http_status_as_error(false).build().into();
        let mut worker = Self { process, url, agent };
        eventually(|| {
            assert_eq!(worker.process.try_wait().unwrap(), None, "{}", read(&path("java.log")));
            worker.ask("GET", "/connectors", None).map(drop)
        });
        worker
    }

    /// Sends a request and returns the body of a successful response.
    fn ask(&self, method: &str, path: &str, body: Option<&Json>) -> Result<Json, String> {
        let request = Request::builder().method(method).uri(format!("{}{path}", self.url));
        let request = request.header("content-type", "application/json");
        let text = body.map(ToString::to_string).unwrap_or_default();
        let answer = self.agent.run(request.body(text).unwrap());
        let mut answer = answer.map_err(|error| error.to_string())?;
        let text = answer.body_mut().read_to_string().map_err(|error| error.to_string())?;
        if answer.status().is_success() {
            Ok(serde_json::from_str(&text).unwrap_or_default())
        } else {
            Err(text)
        }
    }
}

impl Drop for JavaWorker {
    fn drop(&mut self) {
        drop(Command::new("kill").arg(self.process.id().to_string()).status());
        drop(self.process.wait());
    }
}

fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap()
}

/// Succeeds if the source's committed offset is `bytes`.
fn is_read(offsets: &Json, bytes: usize) -> Result<(), String> {
    let position = &offsets["offsets"][0]["offset"]["position"];
    if *position == json!(bytes) { Ok(()) } else { Err(offsets.to_string()) }
}

#[test]
#[ignore = "needs Apache Kafka; `make faults` runs it"]
fn java_and_tidemill_workers_resume_from_each_others_offsets() {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/kafka");
    let mut connect = Connect::start();
    connect.stop();
    connect.properties.extend(SHARED.map(|(key, value)| (key.to_owned(), value.to_owned())));
    let input = connect.dir.path().join("in.txt");
    let config = json!({
        "connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector", "tasks.max": "1",
        "file": input, "topic": "lines",
    });
    let mut text = String::new();
    for round in 0..2 {
        text.push_str(&format!("java {round}\n"));
        std::fs::write(&input, &text).unwrap();
        let java = JavaWorker::start(script, &connect);
        if round == 0 {
            eventually(|| java.ask("PUT", "/connectors/read/config", Some(&config)));
        }
        eventually(|| is_read(&java.ask("GET", "/connectors/read/offsets", None)?, text.len()));
        drop(java);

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
