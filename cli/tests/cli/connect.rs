//! Tests `tidemill connect` and `tidemill connector`: worker startup and shutdown, and the connector
//! lifecycle.

use std::path::Path;
use std::process::Command;

use tidemill_testkit::{Process, Signal, wait_for};

use crate::postgres::Postgres;
use crate::process::{Broker, TIDEMILL};

/// A worker of a test's own, whose connectors may use the files of a folder.
pub(crate) struct Worker {
    process: Process,
    pub(crate) url: String,
}

impl Worker {
    pub(crate) fn start(broker: &Broker, files: &Path) -> Self {
        Self::start_with(broker, files, &[])
    }

    fn start_with(broker: &Broker, files: &Path, arguments: &[&str]) -> Self {
        let mut command = Command::new(TIDEMILL);
        command.args(["connect", "--listen", "127.0.0.1:0", "--bootstrap-server", broker.address()]);
        command.arg("--files").arg(files).args(arguments).env_remove("RUST_LOG");
        let process = Process::start(&mut command, &files.join("worker.log"));
        Self { url: format!("http://{}", process.address("connect")), process }
    }

    /// Runs `tidemill connector`; returns whether it succeeded, and what it said.
    fn connector(&self, arguments: &[&str]) -> (bool, String) {
        let mut command = Command::new(TIDEMILL);
        command.arg("connector").args(arguments).env("TIDEMILL_CONNECT_URL", &self.url);
        let output = command.output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.success(), text)
    }
}

#[test]
fn a_worker_prints_its_address_and_stops_on_sigterm() {
    let broker = Broker::start();
    let files = tempfile::tempdir().unwrap();
    let mut worker = Worker::start(&broker, files.path());
    assert_eq!(worker.connector(&["list", "-o", "json"]), (true, "[]\n".to_owned()));
    assert!(worker.process.stop(Signal::TERM).success());
}

#[test]
fn connectors_are_validated_applied_compared_shown_and_deleted() {
    let broker = Broker::start();
    let files = tempfile::tempdir().unwrap();
    let worker = Worker::start(&broker, files.path());
    let file = files.path().join("read.json");
    let write = |topic: &str| {
        let config = format!(
            r#"{{ "name": "read", "config": {{ "connector.class": "FileStreamSource", "file": "in.txt", {topic} }} }}"#
        );
        std::fs::write(&file, config).unwrap();
    };
    let path = file.to_str().unwrap();
    write(r#""batch.size": "7""#);
    let (succeeded, text) = worker.connector(&["validate", path]);
    assert!(!succeeded && text.contains("read: topic: "), "{text}");
    write(r#""topic": "lines""#);
    assert_eq!(worker.connector(&["validate", path]), (true, "read: valid\n".to_owned()));
    assert_eq!(worker.connector(&["diff", path]), (true, "read: would be created\n".to_owned()));
    assert_eq!(worker.connector(&["apply", path]), (true, "created read\n".to_owned()));
    assert_eq!(worker.connector(&["apply", path]), (true, "unchanged read\n".to_owned()));
    write(r#""topic": "rows""#);
    let difference = "read: would be changed\n  - topic = lines\n  + topic = rows\n";
    assert_eq!(worker.connector(&["diff", path]), (true, difference.to_owned()));
    assert_eq!(worker.connector(&["apply", path]), (true, "changed read\n".to_owned()));
    assert_eq!(worker.connector(&["pause", "read"]), (true, "paused read\n".to_owned()));
    let (_, text) = worker.connector(&["status", "read"]);
    assert!(text.contains("PAUSED"), "{text}");
    assert_eq!(worker.connector(&["delete", "read"]), (true, "deleted read\n".to_owned()));
    let (succeeded, text) = worker.connector(&["delete", "read"]);
    assert!(!succeeded && text.contains("Connector read not found"), "{text}");
}

#[test]
fn verify_lists_the_differing_keys_and_fails_until_they_are_repaired() {
    let broker = Broker::start();
    let files = tempfile::tempdir().unwrap();
    let server = Postgres::start(files.path());
    let worker = Worker::start(&broker, files.path());
    server.run("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)");
    let apply = |name: &str, keys: &str| {
        let file = files.path().join(format!("{name}.properties"));
        let url = format!("postgres://postgres@127.0.0.1:{}/postgres", server.port());
        std::fs::write(&file, format!("name={name}\nurl={url}\n{}", keys.replace(' ', "\n"))).unwrap();
        assert_eq!(worker.connector(&["apply", file.to_str().unwrap()]), (true, format!("created {name}\n")));
    };
    let wait_until_equal = |name: &str| {
        wait_for(
            name,
            || worker.connector(&["verify", name]),
            |result| result.0 && result.1.contains("equal"),
        );
    };
    apply("db", "connector.class=tidemill.PostgresSource table.include.list=public.t");
    wait_until_equal("db");
    apply("copy", "connector.class=tidemill.PostgresSink topics=db.public.t table.name.format=copy");
    wait_until_equal("copy");

    server.run("UPDATE copy SET v = 0 WHERE id = 1; UPDATE copy SET id = 4 WHERE id = 2");
    let (succeeded, text) = worker.connector(&["verify", "copy"]);
    assert!(!succeeded && text.contains("found differences in 1 table; add --repair"), "{text}");
    for (key, difference) in [('1', "values differ"), ('2', "only in the topic"), ('4', "only in the table")]
    {
        assert!(text.lines().any(|line| line.contains(key) && line.ends_with(difference)), "{text}");
    }
    let (succeeded, text) = worker.connector(&["verify", "copy", "--repair"]);
    assert!(succeeded && text.contains("repaired"), "{text}");
    assert!(worker.connector(&["verify", "copy"]).0);
}

#[test]
fn preview_prints_records_without_creating_the_connector() {
    let broker = Broker::start();
    let files = tempfile::tempdir().unwrap();
    let worker = Worker::start(&broker, files.path());
    std::fs::write(files.path().join("in.txt"), "1\ntwo\n3\n").unwrap();
    let file = files.path().join("read.properties");
    let config = "name=read\nconnector.class=FileStreamSource\nfile=in.txt\ntopic=numbers\n\
                  value.converter=StringConverter\ntransforms=cast\ntransforms.cast.type=Cast$Value\n\
                  transforms.cast.spec=int32\n";
    std::fs::write(&file, config).unwrap();
    let (succeeded, text) = worker.connector(&["preview", file.to_str().unwrap(), "--limit", "2"]);
    assert!(succeeded, "{text}");
    let expected =
        "TOPIC    KEY   VALUE\nnumbers  null  1\nnumbers  null  TRANSFORMATION: two is not a valid int32\n";
    assert_eq!(text, expected);
    assert_eq!(worker.connector(&["list", "-o", "json"]), (true, "[]\n".to_owned()));
}

#[test]
fn a_standalone_worker_runs_connectors_from_files_and_resumes_after_a_restart() {
    let broker = Broker::start();
    let files = tempfile::tempdir().unwrap();
    let path = |name: &str| files.path().join(name).to_str().unwrap().to_owned();
    let write = |name: &str, text: &str| std::fs::write(path(name), text).unwrap();
    let offsets = path("offsets");
    write(
        "worker.properties",
        &format!("offset.storage.file.filename={offsets}\noffset.flush.interval.ms=50\n"),
    );
    write("read.properties", "name=read\nconnector.class=FileStreamSource\nfile=in.txt\ntopic=lines\n");
    write(
        "write.json",
        r#"{ "name": "write", "config": { "connector.class": "FileStreamSink", "file": "out.txt", "topics": "lines" } }"#,
    );
    let arguments =
        ["--standalone", &path("worker.properties"), &path("read.properties"), &path("write.json")];
    for (input, output) in [("one\n", "one\n"), ("one\ntwo\n", "one\ntwo\n")] {
        write("in.txt", input);
        let mut worker = Worker::start_with(&broker, files.path(), &arguments);
        let copy = || std::fs::read_to_string(path("out.txt")).unwrap_or_default();
        wait_for("the copy", copy, |text| text == output);
        assert!(worker.process.stop(Signal::TERM).success());
    }
}
