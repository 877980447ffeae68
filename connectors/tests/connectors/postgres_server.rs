//! A per-test Postgres server with logical replication, in a temporary directory and on a free port.
//!
//! Postgres cannot run as root, so under root it runs as the user `postgres`, which Debian's package creates.
//! `TIDEMILL_TEST_POSTGRES_VERSION` selects the version, as for `scripts/postgres`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use tempfile::TempDir;
use tidemill_testkit::{Process, Signal, eventually, free_port};

static DEFAULT_INSTALLATION: LazyLock<Installation> = LazyLock::new(|| Installation::find(None));
static PGVECTOR_INSTALLATION: LazyLock<Installation> = LazyLock::new(|| Installation::find(Some("18")));

/// A running Postgres server. It stops on drop.
pub(crate) struct PostgresServer {
    installation: &'static Installation,
    dir: TempDir,
    port: u16,
    process: Option<Process>,
    /// Extra `name=value` settings, applied at the next start.
    pub(crate) settings: Vec<String>,
}

impl PostgresServer {
    /// Creates an empty cluster and starts it.
    pub(crate) fn start() -> Self {
        Self::start_from(&DEFAULT_INSTALLATION)
    }

    /// Starts Postgres 18 with pgvector, which `scripts/postgres` installs with conda on first use.
    pub(crate) fn start_with_pgvector() -> Self {
        Self::start_from(&PGVECTOR_INSTALLATION)
    }

    /// Like [`Self::start`], with a cluster that has a system identifier of its own.
    pub(crate) fn start_unrelated() -> Self {
        Self::start_in(&DEFAULT_INSTALLATION, DEFAULT_INSTALLATION.initdb())
    }

    fn start_from(installation: &'static Installation) -> Self {
        let dir = server_dir();
        copy(&installation.empty_cluster, &dir.path().join("data"));
        Self::start_in(installation, dir)
    }

    fn start_in(installation: &'static Installation, dir: TempDir) -> Self {
        let mut server = Self { installation, dir, port: free_port(), process: None, settings: Vec::new() };
        server.restart();
        server
    }

    /// Stops the server without a checkpoint, if it is running, and starts it on the same port.
    pub(crate) fn restart(&mut self) {
        self.stop();
        let settings = [
            format!("port={}", self.port),
            "listen_addresses=127.0.0.1".to_owned(),
            format!("unix_socket_directories={}", self.dir.path().display()),
            "wal_level=logical".to_owned(),
            "fsync=off".to_owned(),
            "shared_buffers=16MB".to_owned(),
            "max_connections=50".to_owned(),
        ];
        let mut command = program(&self.installation.bindir.join("postgres"));
        command.arg("-D").arg(self.dir.path().join("data"));
        for setting in settings.iter().chain(&self.settings) {
            command.args(["-c", setting]);
        }
        let process = Process::spawn(&mut command, &self.dir.path().join("postgres.log"));
        eventually(|| self.psql("SELECT 1").map_err(|error| format!("{error}\n{}", process.log())));
        self.process = Some(process);
    }

    /// Stops the server in immediate mode, like a crash.
    pub(crate) fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            // On SIGQUIT the server terminates its child processes; SIGKILL would orphan them.
            process.stop(Signal::QUIT);
        }
    }

    /// Restarts the server, and keeps a copy of its files and slots: a standby that receives nothing more.
    pub(crate) fn detach_standby(&mut self) {
        self.query("CHECKPOINT");
        self.stop();
        copy(&self.dir.path().join("data"), &self.dir.path().join("standby"));
        self.restart();
    }

    /// Replaces the server by the detached standby, and promotes that.
    pub(crate) fn promote_standby(&mut self) {
        self.replace_files();
        self.restart_on_new_timeline();
    }

    /// Starts the server from the files of the detached standby, as after the restore of a disk snapshot.
    pub(crate) fn restore_files(&mut self) {
        self.replace_files();
        self.restart();
    }

    fn replace_files(&mut self) {
        self.stop();
        let data = self.dir.path().join("data");
        std::fs::remove_dir_all(&data).unwrap();
        std::fs::rename(self.dir.path().join("standby"), &data).unwrap();
    }

    /// Restarts the server as a standby and promotes it: a failover that loses nothing.
    pub(crate) fn restart_on_new_timeline(&mut self) {
        std::fs::write(self.dir.path().join("data/standby.signal"), "").unwrap();
        self.restart();
        self.query("SELECT pg_promote()");
    }

    /// Returns the port on 127.0.0.1. User and database are `postgres`, without a password.
    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Requires SCRAM password authentication for a user.
    pub(crate) fn demand_passwords(&self, user: &str) {
        let path = self.dir.path().join("data/pg_hba.conf");
        let rules = std::fs::read_to_string(&path).unwrap();
        self.admit(&format!("host all {user} all scram-sha-256\n{rules}"));
    }

    /// Replaces `pg_hba.conf` with `rules`.
    pub(crate) fn admit(&self, rules: &str) {
        std::fs::write(self.dir.path().join("data/pg_hba.conf"), rules).unwrap();
        self.query("SELECT pg_reload_conf()");
    }

    /// Enables TLS with a PEM certificate and key.
    pub(crate) fn encrypt(&self, certificate: &Path, key: &Path) {
        for (file, name) in [(certificate, "server.crt"), (key, "server.key")] {
            let mut install = Command::new("install");
            install.args(["-m", "600"]);
            if is_root() {
                install.args(["-o", "postgres"]);
            }
            succeed(install.arg(file).arg(self.dir.path().join("data").join(name)));
        }
        self.query("ALTER SYSTEM SET ssl = on");
        self.query("SELECT pg_reload_conf()");
        eventually(|| match self.query("SHOW ssl").trim() {
            "on" => Ok(()),
            ssl => Err(format!("ssl={ssl}")),
        });
    }

    /// Runs SQL and returns one line per row, with columns separated by `|`.
    pub(crate) fn query(&self, sql: &str) -> String {
        self.psql(sql).unwrap()
    }

    /// Like [`query`](Self::query), but returns the error instead of panicking.
    pub(crate) fn psql(&self, sql: &str) -> Result<String, String> {
        psql(self.port, "postgres", sql)
    }

    /// Runs SQL in the given database.
    pub(crate) fn psql_in(&self, database: &str, sql: &str) -> Result<String, String> {
        psql(self.port, database, sql)
    }
}

/// Runs SQL on the server at `port`, which may be stopping or starting. Returns the rows or the error.
pub(crate) fn psql(port: u16, database: &str, sql: &str) -> Result<String, String> {
    // The `psql` in Debian's PATH is a Perl wrapper, which takes several times as much CPU time.
    let mut command = Command::new(DEFAULT_INSTALLATION.bindir.join("psql"));
    command.args(["-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-U", "postgres", "-h", "127.0.0.1"]);
    let output = command.args(["-p", &port.to_string(), "-d", database, "-c", sql]).output().unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

impl Drop for PostgresServer {
    fn drop(&mut self) {
        self.stop();
    }
}

/// The programs of one Postgres version.
struct Installation {
    bindir: PathBuf,
    /// Each server starts from a copy of this data directory, which takes a tenth of the time of `initdb`.
    empty_cluster: PathBuf,
}

impl Installation {
    /// Finds a major version, or the default version.
    fn find(version: Option<&str>) -> Self {
        let mut script = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/postgres"));
        if let Some(version) = version {
            script.env("TIDEMILL_TEST_POSTGRES_VERSION", version);
        }
        let bindir = PathBuf::from(succeed(script.arg("bindir")).trim_end());
        let full_version = succeed(Command::new(bindir.join("postgres")).arg("--version"));
        let name: String = full_version.matches(char::is_alphanumeric).collect();
        let installation = Self { bindir, empty_cluster: Path::new(env!("CARGO_TARGET_TMPDIR")).join(name) };
        if !installation.empty_cluster.exists() {
            installation.create_empty_cluster();
        }
        installation
    }

    /// Creates a cluster in `data` of a temporary directory. The user `postgres` may not reach the target directory.
    fn initdb(&self) -> TempDir {
        let dir = server_dir();
        let options = ["--no-sync", "--auth=trust", "--username=postgres", "--encoding=UTF8", "--locale=C"];
        succeed(program(&self.bindir.join("initdb")).args(options).arg(dir.path().join("data")));
        dir
    }

    fn create_empty_cluster(&self) {
        let dir = self.initdb();
        let staging = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        copy(&dir.path().join("data"), &staging.path().join("data"));
        // The rename fails if another process has stored its cluster first.
        drop(std::fs::rename(staging.path().join("data"), &self.empty_cluster));
    }
}

/// Creates a temporary directory that belongs to the server's user.
fn server_dir() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    if is_root() {
        succeed(Command::new("chown").arg("postgres").arg(dir.path()));
    }
    dir
}

fn copy(from: &Path, to: &Path) {
    succeed(Command::new("cp").arg("--archive").args([from, to]));
}

fn is_root() -> bool {
    std::fs::metadata("/proc/self").is_ok_and(|process| std::os::unix::fs::MetadataExt::uid(&process) == 0)
}

/// Returns a command for a Postgres program. The process exits when the thread that spawned it does.
fn program(path: &Path) -> Command {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "QUIT"]);
    if is_root() {
        command.args(["--reuid=postgres", "--regid=postgres", "--clear-groups"]);
    }
    command.arg(path).current_dir("/");
    command
}

/// Runs a command that must not fail, and returns its stdout.
pub(crate) fn succeed(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}
