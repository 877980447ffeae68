//! Tests `tidemill dev`: sample data, restarts, and errors for a locked directory or a port in use.

use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use tempfile::NamedTempFile;
use tidemill_testkit::{Process, Signal};

use super::process::{TIDEMILL, run, tidemill};

/// A `tidemill dev` process with its data in a folder. Dropping it kills it.
pub(crate) struct Dev {
    process: Process,
    _log: NamedTempFile,
    pub(crate) kafka: String,
    pub(crate) connect: String,
    pub(crate) sql: String,
}

impl Dev {
    /// Starts it on free ports and waits until it is ready.
    pub(crate) fn start(folder: &Path) -> Self {
        Self::start_with(folder, &[])
    }

    pub(crate) fn start_with(folder: &Path, arguments: &[&str]) -> Self {
        let mut command = Command::new(TIDEMILL);
        command.arg("dev").args(arguments).current_dir(folder).env_remove("RUST_LOG");
        for option in ["--kafka-listen", "--connect-listen", "--sql-listen"] {
            command.args([option, "127.0.0.1:0"]);
        }
        let log = NamedTempFile::new().unwrap();
        let process = Process::start(&mut command, log.path());
        let roles: Vec<&str> = process.roles().take(3).collect();
        assert_eq!(roles, ["kafka", "connect", "sql"]);
        let address = |role: &str| process.address(role).to_owned();
        Self { kafka: address("kafka"), connect: address("connect"), sql: address("sql"), process, _log: log }
    }

    /// Executes a script on the SQL server and returns its output as JSON lines.
    pub(crate) fn ask(&self, script: &str) -> String {
        run(&mut tidemill(&["sql", "--server", &self.sql, "-o", "jsonl", "-e", script]), b"").succeeded()
    }

    /// Returns the number of datagen connectors.
    fn generators(&self) -> usize {
        let url = format!("http://{}", self.connect);
        let connectors = run(&mut tidemill(&["connector", "list", "--connect-url", &url]), b"");
        connectors.succeeded().matches("datagen-").count()
    }

    pub(crate) fn stop(mut self) {
        assert!(self.process.stop(Signal::TERM).success(), "{}", self.process.log());
    }
}

#[test]
fn sample_data_is_available_at_startup_and_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::start(folder.path());
    let orders = dev.ask("SELECT orderid, address->city FROM orders EMIT CHANGES LIMIT 3;");
    assert_eq!(orders.matches("City_").count(), 3, "{orders}");
    let joined = "SELECT v.userid, u.regionid FROM pageviews v JOIN users u ON v.userid = u.userid EMIT CHANGES LIMIT 1;";
    assert!(dev.ask(joined).contains("Region_"));
    assert_eq!(dev.generators(), 3);
    dev.ask("DROP STREAM pageviews;");
    dev.stop();
    let dev = Dev::start(folder.path());
    let streams = dev.ask("SHOW STREAMS;");
    assert!(streams.contains("ORDERS") && !streams.contains("PAGEVIEWS"), "{streams}");
    assert!(dev.ask("SELECT itemid FROM orders EMIT CHANGES LIMIT 1;").contains("Item_"));
}

#[test]
fn interrupted_sample_setup_resumes_but_user_streams_suppress_samples() {
    let folder = tempfile::tempdir().unwrap();
    let orders = "CREATE STREAM orders (orderid INT KEY) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON', PARTITIONS=1);";
    let mut shell = tidemill(&["sql", "-e", orders]);
    run(shell.current_dir(folder.path()).env_remove("TIDEMILL_SQL_URL"), b"").succeeded();
    let dev = Dev::start(folder.path());
    assert_eq!(dev.generators(), 0);
    dev.stop();
    let begun = folder.path().join(".tidemill/begun");
    std::fs::write(&begun, "").unwrap();
    let dev = Dev::start(folder.path());
    assert_eq!(dev.generators(), 3);
    assert!(dev.ask("SHOW STREAMS;").contains("PAGEVIEWS") && !begun.exists());
}

#[test]
fn locked_data_dir_error_suggests_running_server_or_other_dir() {
    let folder = tempfile::tempdir().unwrap();
    let _dev = Dev::start(folder.path());
    let anywhere = "127.0.0.1:0";
    let dev = ["dev", "--kafka-listen", anywhere, "--connect-listen", anywhere, "--sql-listen", anywhere];
    for second in [&["sql", "-e", "SHOW STREAMS;"][..], &dev] {
        let mut command = tidemill(second);
        run(command.current_dir(folder.path()).env_remove("TIDEMILL_SQL_URL"), b"")
            .failed(1, &[".tidemill is in use", "--server URL", "another directory"]);
    }
}

#[test]
fn dev_port_conflict_error_includes_the_address_and_option() {
    let folder = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    for option in ["--kafka-listen", "--connect-listen", "--sql-listen"] {
        let mut arguments = vec!["dev"];
        for other in ["--kafka-listen", "--connect-listen", "--sql-listen"] {
            arguments.extend([other, if other == option { &*address } else { "127.0.0.1:0" }]);
        }
        run(tidemill(&arguments).current_dir(folder.path()), b"").failed(1, &[&address, option, "in use"]);
    }
}

#[test]
fn create_connector_shows_the_workers_warnings() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::start_with(folder.path(), &["--no-samples"]);
    let statement = "CREATE SOURCE CONNECTOR c WITH ('connector.class'='io.confluent.kafka.connect.datagen.DatagenConnector', \
        'kafka.topic'='t', 'quickstart'='users', 'interations'='1');";
    let outcome = run(&mut tidemill(&["sql", "--server", &dev.sql, "-e", statement]), b"");
    assert!(outcome.stderr.contains("did you mean iterations?"), "{outcome:?}");
}
