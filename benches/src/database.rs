//! Starts the Postgres and OpenSearch servers for connector benchmarks, with the same scripts as the tests.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, ensure};

use crate::clients::Ran;
use crate::clock;
use crate::process::Cpu;

/// Time limit for Postgres to notice that a worker has disconnected.
const GONE: Duration = Duration::from_secs(60);

/// A server run by `scripts/NAME serve ARGUMENT..`. Dropping it stops the server.
pub(crate) struct Service {
    child: Child,
    /// `HOST:PORT`.
    pub(crate) address: String,
}

impl Service {
    pub(crate) fn start(name: &str, arguments: &[&str]) -> anyhow::Result<Self> {
        let mut command = Command::new(format!("scripts/{name}"));
        command.arg("serve").args(arguments);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let mut line = String::new();
        BufReader::new(child.stdout.take().context("it has an output")?).read_line(&mut line)?;
        let address = line.trim_end().rsplit_once('=').map(|(_, address)| address.to_owned());
        let service = Self { child, address: address.unwrap_or_default() };
        ensure!(!service.address.is_empty(), "scripts/{name} did not start a server");
        Ok(service)
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        // Closing standard input stops the server; the script then removes its directory.
        drop(self.child.stdin.take());
        drop(self.child.wait());
    }
}

/// A Postgres server with a `psql` session. `fsync` is off, so that the disk is not measured.
pub(crate) struct Database {
    session: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    service: Service,
}

impl Database {
    pub(crate) fn start() -> anyhow::Result<Self> {
        let service = Service::start("postgres", &[])?;
        let mut command = client("psql", port(&service));
        command.args(["--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--set=ON_ERROR_STOP=1"]);
        let mut session = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().context("psql")?;
        let input = session.stdin.take().context("psql has an input")?;
        let output = BufReader::new(session.stdout.take().context("psql has an output")?);
        let mut database = Self { session, input, output, service };
        database.run("SET client_min_messages = warning")?;
        database.run("ALTER SYSTEM SET fsync = off")?;
        database.run("SELECT pg_reload_conf()")?;
        Ok(database)
    }

    /// Runs statements and returns what they print.
    pub(crate) fn run(&mut self, statements: &str) -> anyhow::Result<String> {
        const END: &str = "-- end --";
        writeln!(self.input, "{statements};\n\\echo '{END}'")?;
        let mut printed = String::new();
        loop {
            let mut line = String::new();
            ensure!(self.output.read_line(&mut line)? > 0, "psql did not take {statements}");
            if line.trim_end() == END {
                return Ok(printed.trim_end().to_owned());
            }
            printed.push_str(&line);
        }
    }

    /// Runs a query that returns one number.
    pub(crate) fn number(&mut self, query: &str) -> anyhow::Result<u64> {
        let answer = self.run(query)?;
        answer.parse().with_context(|| format!("{query} printed {answer:?}"))
    }

    /// Recreates a ten-column table of orders, then vacuums and checkpoints so that no background work
    /// remains.
    pub(crate) fn make_orders(&mut self, table: &str, rows: u64) -> anyhow::Result<()> {
        let columns = "id bigint PRIMARY KEY, customer integer NOT NULL, product text NOT NULL, quantity integer NOT NULL, \
                       price numeric(10, 2) NOT NULL, weight double precision, is_paid boolean NOT NULL, \
                       placed_at timestamptz NOT NULL, note text, written_us bigint";
        self.run(&format!("DROP TABLE IF EXISTS {table}; CREATE TABLE {table} ({columns})"))?;
        self.run(&insert_orders(table, "1", &rows.to_string()))?;
        self.run(&format!("VACUUM ANALYZE {table}; CHECKPOINT"))?;
        Ok(())
    }

    /// Waits until no replication slot is active.
    pub(crate) fn wait_until_unread(&mut self) -> anyhow::Result<()> {
        clock::until(GONE, Duration::from_millis(10), || {
            let readers = self.number("SELECT count(*) FROM pg_replication_slots WHERE active")?;
            Ok((readers == 0).then_some(()))
        })
        .context("a replication slot stays in use")
    }

    /// Drops the replication slots and publications of stopped connectors.
    pub(crate) fn forget_readers(&mut self) -> anyhow::Result<()> {
        self.wait_until_unread()?;
        self.run("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")?;
        self.run("DROP PUBLICATION IF EXISTS tidemill, peer")?;
        Ok(())
    }

    /// Returns a `pgbench` command for this server.
    pub(crate) fn pgbench(&self) -> Command {
        client("pgbench", self.port())
    }

    /// Runs a pgbench script on one connection, and returns the time and the CPU time of its server process.
    pub(crate) fn run_script(&mut self, file: &Path, script: &str, transactions: u64) -> anyhow::Result<Ran> {
        let postmaster = self.run("SELECT split_part(pg_read_file('postmaster.pid'), E'\\n', 1)")?;
        let before = Cpu::of_ended_children(&postmaster)?;
        let started = clock::now();
        run_pgbench(self.port(), file, script, transactions)?;
        let seconds = started.elapsed().as_secs_f64();
        let has_ended = || {
            Ok(Some(Cpu::of_ended_children(&postmaster)?)
                .filter(|after| after.total() > before.total() + seconds / 10.0))
        };
        let after = clock::until(GONE, Duration::from_millis(10), has_ended)
            .context("the server process does not end")?;
        let user_seconds = after.user - before.user;
        Ok(Ran {
            records: transactions,
            seconds,
            user_seconds,
            system_seconds: after.system - before.system,
            ..Ran::default()
        })
    }

    pub(crate) fn port(&self) -> &str {
        port(&self.service)
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        drop(self.session.kill());
        drop(self.session.wait());
    }
}

/// Returns the statement that inserts the orders with IDs from `first` to `last`, both SQL expressions.
pub(crate) fn insert_orders(table: &str, first: &str, last: &str) -> String {
    format!(
        "INSERT INTO {table} SELECT id, id % 100000, 'product ' || id % 1000, id % 10 + 1, (id % 100000) / 100.0, id / 7.0, \
         id % 2 = 0, timestamptz '2026-01-01 00:00:00Z' + id * interval '1 second', 'left at the door of number ' || id, 0 \
         FROM generate_series({first}, {last}) AS id"
    )
}

/// Runs a script with prepared statements on one connection to a loopback port. `file` is where it is written.
pub(crate) fn run_pgbench(port: &str, file: &Path, script: &str, transactions: u64) -> anyhow::Result<()> {
    std::fs::write(file, script)?;
    let mut command = client("pgbench", port);
    command
        .args(["--no-vacuum", "--protocol=prepared", &format!("--transactions={transactions}"), "--file"])
        .arg(file);
    let output = command.output().context("pgbench")?;
    ensure!(output.status.success(), "pgbench has failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

fn client(program: &str, port: &str) -> Command {
    let mut command = Command::new(program);
    let server = [("PGHOST", "127.0.0.1"), ("PGPORT", port), ("PGUSER", "postgres")];
    command.envs(server).env("PGDATABASE", "postgres");
    command
}

fn port(service: &Service) -> &str {
    service.address.rsplit_once(':').map_or("", |(_, port)| port)
}
