//! Follows a guide from top to bottom in a temporary directory, with free ports in place of the documented ones.
//!
//! * An `sh` block runs as one bash script, and an `sql` block as one script of the SQL shell. Both must succeed.
//! * An `sh` block that starts a server must hold only that command. The server runs until the comment
//!   `<!-- test: stop the servers -->` or the end of the page, and must then exit cleanly.
//! * A `text` block directly after a block is its expected stdout; spacing within a line is ignored. Such a block is
//!   repeated until its output matches, because queries and connectors are asynchronous, so it must only read.

use std::fs::{self, OpenOptions};
use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use super::page::{self, Example, Step};
use crate::process::{Outcome, TIDEMILL, run};

const KAFKA: &str = "127.0.0.1:9092";
const CONNECT: &str = "127.0.0.1:8083";
const SQL: &str = "127.0.0.1:8088";
const REGISTRY: &str = "127.0.0.1:8081";
const BROKER_HTTP: &str = "127.0.0.1:9404";
/// The beginnings of the commands that start a server.
const SERVERS: [&str; 4] = ["tidemill dev", "tidemill broker", "tidemill connect ", "tidemill sql --config"];
/// How often a block with expected output is tried, and the pause between attempts.
const ATTEMPTS: usize = 200;
const PAUSE: Duration = Duration::from_millis(300);

/// A reader's working directory and servers. Dropping it kills the servers.
pub(super) struct Session {
    /// Each documented address with its replacement.
    addresses: [(&'static str, String); 5],
    servers: Vec<Child>,
    dir: TempDir,
}

impl Session {
    pub(super) fn new() -> Self {
        // All stay bound until each has been chosen, so the ports differ.
        let listeners = [KAFKA, CONNECT, SQL, REGISTRY, BROKER_HTTP]
            .map(|documented| (documented, TcpListener::bind("127.0.0.1:0").unwrap()));
        let addresses =
            listeners.map(|(documented, listener)| (documented, listener.local_addr().unwrap().to_string()));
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
        let log = OpenOptions::new().create(true).append(true).open(self.dir.path().join("servers.log"));
        let mut command = self.command(TIDEMILL);
        command.args(self.with_free_ports(&line).split_whitespace().skip(1));
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(log.unwrap());
        self.servers.push(command.spawn().unwrap());
        let stdout = self.servers.last_mut().unwrap().stdout.as_mut().unwrap();
        let mut ready = String::new();
        BufReader::new(stdout).read_line(&mut ready).unwrap();
        assert!(ready.starts_with("READY "), "`{line}` did not start:\n{}", self.log());
    }

    /// Stops the servers in reverse order, so that the broker outlives its clients.
    fn stop_servers(&mut self) {
        while let Some(mut server) = self.servers.pop() {
            kill_process(Pid::from_child(&server), Signal::TERM).unwrap();
            assert!(server.wait().unwrap().success(), "a server did not exit cleanly:\n{}", self.log());
        }
    }

    /// Asserts that an example succeeds and, if it has expected output, that it prints this eventually.
    fn check(&self, example: &Example, execute: impl Fn() -> Outcome) {
        let is_expected = |outcome: &Outcome| {
            let output = example.output.as_deref();
            outcome.code == Some(0) && output.is_none_or(|output| words(output) == words(&outcome.stdout))
        };
        let mut outcome = execute();
        for _ in 1..ATTEMPTS {
            // Exit code 124 means that `timeout` ended a hanging command.
            if example.output.is_none() || is_expected(&outcome) || outcome.code == Some(124) {
                break;
            }
            std::thread::sleep(PAUSE);
            outcome = execute();
        }
        assert!(is_expected(&outcome), "{example:#?}\n{outcome:#?}\n{}", self.log());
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
        fs::read_to_string(self.dir.path().join("servers.log")).unwrap_or_default()
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        for server in &mut self.servers {
            drop(server.kill());
            drop(server.wait());
        }
    }
}

/// Splits output into lines of words, so that column widths do not matter.
fn words(output: &str) -> Vec<Vec<&str>> {
    output.lines().map(|line| line.split_whitespace().collect()).collect()
}
