//! Checks that externalised passwords do not leak into REST responses, logs or topics while servers crash or
//! reject them.

use std::path::Path;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value as Json, json};
use tidemill_testkit::eventually;

use super::worker_process::{WorkerProcess, WorkerProgram};
use crate::configs::sink;
use crate::faulty_search_server::{Behaviour, FaultySearchServer};
use crate::postgres_sink::confluent;
use crate::postgres_source::Source;
use crate::search_faults::SOUND;
use crate::topics::consume;

/// The correct database password, supplied in an environment variable.
const RIGHT: &str = "canary-4be1-right";
/// A password that every server rejects, supplied in a file.
const WRONG: &str = "canary-9d07-wrong";
const USER: &str = "reader";

/// Returns each connector's name and configuration, and whether it is expected to fail.
fn connectors(source: &Source, search: &FaultySearchServer, wrong: &str) -> [(&'static str, Json, bool); 4] {
    let right = "${env:CANARY}";
    let read = source.config(&json!({ "database.user": USER, "database.password": right }));
    let refused = source.config(&json!({
        "database.user": USER, "database.password": wrong, "topic.prefix": "refused", "slot.name": "refused",
    }));
    let url = format!("jdbc:postgresql://127.0.0.1:{}/postgres?password={wrong}", source.server.port());
    let rows = confluent(
        &source.server,
        &json!({ "topics": "rows", "connection.user": USER, "connection.url": url }),
    );
    let mut documents = sink(&search.url(), "db.public.items");
    documents["connection.username"] = USER.into();
    documents["connection.password"] = wrong.into();
    [("db", read, false), ("refused", refused, true), ("rows", rows, true), ("documents", documents, true)]
}

/// Returns the REST responses that describe the connectors.
fn answers(worker: &WorkerProcess, names: &[&str]) -> Vec<String> {
    let of_connector = |name: &&str| {
        let paths = ["", "/config", "/status", "/tasks", "/tasks/0/status", "/offsets", "/topics"];
        paths.map(|path| format!("/connectors/{name}{path}"))
    };
    let mut paths: Vec<String> = names.iter().flat_map(of_connector).collect();
    paths.extend(["/metrics", "/connectors?expand=info&expand=status"].map(str::to_owned));
    let answer = |path: &String| {
        let response = worker.http.get(path);
        assert_eq!(response.status, 200, "{path}: {response:?}");
        response.body
    };
    paths.iter().map(answer).collect()
}

/// Reads all files under a directory. The broker's files contain the raw data of every topic.
fn files(folder: &Path) -> Vec<Vec<u8>> {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    // The broker may have replaced a file meanwhile.
    let content = |path: &Path| vec![std::fs::read(path).unwrap_or_default()];
    entries.flat_map(|path| if path.is_dir() { files(&path) } else { content(&path) }).collect()
}

#[test]
fn connector_passwords_do_not_leak() {
    let program = WorkerProgram::new();
    let mut source =
        Source::start("CREATE TABLE items (id serial PRIMARY KEY); INSERT INTO items DEFAULT VALUES");
    source.server.query(&format!("CREATE ROLE {USER} SUPERUSER LOGIN PASSWORD '{RIGHT}'"));
    source.server.demand_passwords(USER);
    let search = FaultySearchServer::start(Behaviour { authorization: Some("Basic none"), ..SOUND }, 1);
    source.connect.stop();
    let secrets = tempfile::tempdir().unwrap();
    std::fs::write(secrets.path().join("passwords"), format!("wrong={WRONG}\n")).unwrap();
    let folder = secrets.path().to_str().unwrap();
    let allowed = [
        ("config.providers.env.param.allowlist.pattern", "CANARY"),
        ("config.providers.file.param.allowed.paths", folder),
    ];
    source.connect.properties.extend(allowed.map(|(key, value)| (key.to_owned(), value.to_owned())));
    let environment = [("CANARY", RIGHT), ("RUST_LOG", "debug")];
    let mut worker = program.start(&source.connect, None, &environment);
    let connectors = connectors(&source, &search, &format!("${{file:{folder}/passwords:wrong}}"));
    for (name, config, _) in &connectors {
        worker.create(name, config);
    }
    let wait_for_states = || {
        for (name, _, fails) in &connectors {
            eventually(|| {
                let status = worker.http.get(&format!("/connectors/{name}/tasks/0/status")).body;
                let state = if *fails { "FAILED" } else { "RUNNING" };
                if status.contains(state) { Ok(()) } else { Err(status) }
            });
        }
    };
    wait_for_states();
    consume(&source.connect, "db.public.items", 1);
    source.server.restart();
    source.server.query("INSERT INTO items DEFAULT VALUES");
    consume(&source.connect, "db.public.items", 2);
    wait_for_states();

    let mut texts: Vec<Vec<u8>> =
        answers(&worker, &connectors.map(|(name, ..)| name)).into_iter().map(String::into_bytes).collect();
    worker.process.kill();
    let log = worker.process.log();
    assert!(log.contains("password authentication failed"), "the log has the errors");
    texts.push(log.into_bytes());
    texts.extend(files(&source.connect.broker.data_dir()));
    let basic = BASE64_STANDARD.encode(format!("{USER}:{WRONG}"));
    for text in &texts {
        for secret in [RIGHT, WRONG, &basic] {
            let found = text.windows(secret.len()).position(|window| window == secret.as_bytes());
            let around =
                found.map(|at| String::from_utf8_lossy(&text[at.saturating_sub(200)..at]).into_owned());
            assert_eq!(around, None, "{secret} appears after this text");
        }
    }
    let size: usize = texts.iter().map(Vec::len).sum();
    println!(
        "connect: 2 passwords of servers; 0 found in {} answers, logs and topics of {size} bytes",
        texts.len()
    );
}
