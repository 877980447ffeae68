//! A temporary Postgres server.

use std::path::Path;
use std::process::Command;

use tidemill_testkit::Process;

/// The server stops when its stdin closes.
pub(crate) struct Postgres(Process);

impl Postgres {
    pub(crate) fn start(log_folder: &Path) -> Self {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/postgres");
        Self(Process::start(Command::new(script).arg("serve"), &log_folder.join("postgres.log")))
    }

    pub(crate) fn port(&self) -> &str {
        self.0.address("postgres").rsplit(':').next().unwrap()
    }

    pub(crate) fn run(&self, sql: &str) {
        let mut psql = Command::new("psql");
        psql.args(["-qX", "-h", "127.0.0.1", "-U", "postgres", "-p", self.port(), "-c", sql]);
        assert!(psql.status().unwrap().success());
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        self.0.close_stdin_and_wait();
    }
}
