//! Follows a guide from top to bottom in a temporary directory, with free ports in place of the documented ones.
//!
//! * An `sh` block runs as one bash script, and an `sql` block as one script of the SQL shell. Both must succeed.
//! * An `sh` block that starts a server must hold only that command. The server runs until the comment
//!   `<!-- test: stop the servers -->` or the end of the page, and must then exit cleanly.
//! * A `text` block directly after a block is its expected stdout; spacing within a line is ignored. Such a block is
//!   repeated until its output matches, because queries and connectors are asynchronous, so it must only read.

use std::path::Path;
use std::process::Command;

use tempfile::TempDir;
use tidemill_testkit::{Process, Signal, eventually, free_address};

use super::page::{self, Example, Step};
use crate::process::{Outcome, TIDEMILL, run};

const KAFKA: &str = "127.0.0.1:9092";
const CONNECT: &str = "127.0.0.1:8083";
const SQL: &str = "127.0.0.1:8088";
const REGISTRY: &str = "127.0.0.1:8081";
const BROKER_HTTP: &str = "127.0.0.1:9404";
/// The beginnings of the commands that start a server.
const SERVERS: [&str; 4] = ["tidemill dev", "tidemill broker", "tidemill connect ", "tidemill sql --config"];

/// A reader's working directory and servers. Dropping it kills the servers.
pub(super) struct Session {
    /// Each documented address with its replacement.
    addresses: [(&'static str, String); 5],
    servers: Vec<Process>,
    dir: TempDir,
}

impl Session {
    pub(super) fn new() -> Self {
        let documented = [KAFKA, CONNECT, SQL, REGISTRY, BROKER_HTTP];
        let addresses = documented.map(|documented| (documented, free_address().to_string()));
        Self { addresses, servers: Vec::new(), dir: tempfile::tempdir().unwrap() }
    }

    /// Runs every step of a page, stops the servers, and returns the number of outputs that were compared.
    pub(super) fn follow(&mut self, path: &str) -> usize {
        let sql_server = self.with_free_ports(&format!("http://{SQL}"));
        let mut compared = 0;
        for step in page::steps(&page::read(path)) {
            match &step {
                Step::StopServers => self.stop_servers(),
                Step::Shell(example) if SERVERS.iter().any(|server| example.code.starts_with(server)) => {
                    self.start_server(&example.code);
                }
                Step::Shell(example) => {
                    let script = self.with_free_ports(&example.code);
                    self.check(example, || self.execute(&["bash", "-euo", "pipefail", "-c", &script], ""));
                    compared += usize::from(example.output.is_some());
                }
                Step::Sql(example) => {
                    let shell = [TIDEMILL, "sql", "--server", &sql_server];
                    self.check(example, || self.execute(&shell, &example.code));
                    compared += usize::from(example.output.is_some());
                }
            }
        }
        self.stop_servers();
        compared
    }

    /// Starts the server of a `tidemill` command line and waits for its READY line.
    pub(super) fn start_server(&mut self, line: &str) {
        let mut line = line.trim().to_owned();
        assert!(!line.contains('\n'), "a server needs a block of its own: {line}");
        if line.starts_with("tidemill dev") {
            line = format!("{line} --kafka-listen {KAFKA} --connect-listen {CONNECT} --sql-listen {SQL}");
            line = format!("{line} --registry-listen {REGISTRY}");
        }
        let mut command = self.command(TIDEMILL);
        command.args(self.with_free_ports(&line).split_whitespace().skip(1));
        self.servers.push(Process::start(&mut command, &self.dir.path().join("servers.log")));
    }

    /// Stops the servers in reverse order, so that the broker outlives its clients.
    fn stop_servers(&mut self) {
        while let Some(mut server) = self.servers.pop() {
            assert!(server.stop(Signal::TERM).success(), "a server did not exit cleanly:\n{}", self.log());
        }
    }

    /// Asserts that an example succeeds and, if it has expected output, that it prints this eventually.
    fn check(&self, example: &Example, execute: impl Fn() -> Outcome) {
        eventually(|| {
            let outcome = execute();
            let output = example.output.as_deref();
            if outcome.code == Some(0) && output.is_none_or(|output| words(output) == words(&outcome.stdout))
            {
                return Ok(());
            }
            let failure = format!("{example:#?}\n{outcome:#?}\n{}", self.log());
            // A block without expected output may write, so it must not be repeated.
            assert!(output.is_some(), "{failure}");
            Err(failure)
        });
    }

    fn execute(&self, arguments: &[&str], stdin: &str) -> Outcome {
        let mut command = self.command("timeout");
        command.arg("180").args(arguments);
        command.env("TIDEMILL_BOOTSTRAP_SERVER", self.with_free_ports(KAFKA));
        command.env("TIDEMILL_CONNECT_URL", self.with_free_ports(&format!("http://{CONNECT}")));
        command.env("TIDEMILL_REGISTRY_URL", self.with_free_ports(&format!("http://{REGISTRY}")));
        run(&mut command, stdin.as_bytes())
    }

    /// Returns a command that runs in the session's directory with the binary on its PATH.
    fn command(&self, program: &str) -> Command {
        let binaries = Path::new(TIDEMILL).parent().unwrap();
        let mut command = Command::new(program);
        command.current_dir(self.dir.path());
        command.env("PATH", format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap()));
        command.env("no_proxy", "127.0.0.1");
        for name in ["RUST_LOG", "TIDEMILL_BOOTSTRAP_SERVER", "TIDEMILL_PROFILE", "TIDEMILL_SQL_URL"] {
            command.env_remove(name);
        }
        command
    }

    fn with_free_ports(&self, text: &str) -> String {
        self.addresses.iter().fold(text.to_owned(), |text, (documented, free)| text.replace(documented, free))
    }

    /// Returns the stderr of all servers.
    fn log(&self) -> String {
        std::fs::read_to_string(self.dir.path().join("servers.log")).unwrap_or_default()
    }
}

/// Splits output into lines of words, so that column widths do not matter.
fn words(output: &str) -> Vec<Vec<&str>> {
    output.lines().map(|line| line.split_whitespace().collect()).collect()
}
