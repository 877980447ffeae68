//! Runs Flink SQL jobs in a local session (`flink/session.py`).

use std::fs::OpenOptions;
use std::io::{BufRead, BufReader, Lines, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};

use anyhow::{Context, bail};
use rustix::process::{Pid, Signal, kill_process};
use serde::Serialize;
use serde_json::Map;

use crate::clients::Ran;
use crate::process::{Mark, spent};
use crate::tuning::{self, FLINK_JVM};

/// A query and the tables that it reads and writes.
#[derive(Serialize)]
pub(crate) struct Job {
    /// The statements that declare the input.
    pub(crate) sources: Vec<String>,
    pub(crate) query: String,
    /// The primary key of an updating result.
    pub(crate) key: Option<&'static str>,
    /// The `WITH` clause of the result's table.
    pub(crate) sink_options: String,
}

/// A running session. Dropping it kills its JVM.
pub(crate) struct Flink {
    child: Child,
    output: Lines<BufReader<ChildStdout>>,
    jvm: String,
    dir: PathBuf,
}

impl Flink {
    /// Starts a session, after installing Flink if it is missing. `dir` gets its state and its log.
    pub(crate) fn start(dir: &Path) -> anyhow::Result<Self> {
        std::fs::create_dir_all(dir)?;
        let log = OpenOptions::new().create(true).write(true).truncate(true).open(dir.join("flink.log"))?;
        let mut command = Command::new("scripts/flink");
        command.arg("run").env("JVM_ARGS", format!("{} {}", FLINK_JVM.heap(), FLINK_JVM.collector));
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log).spawn()?;
        let output = BufReader::new(child.stdout.take().context("it has an output")?).lines();
        let mut flink = Self { child, output, jvm: String::new(), dir: dir.to_owned() };
        flink.jvm = flink.wait_for("jvm ")?;
        Ok(flink)
    }

    /// Returns the rest of the next line that starts with `word`.
    fn wait_for(&mut self, word: &str) -> anyhow::Result<String> {
        for line in &mut self.output {
            if let Some(rest) = line?.strip_prefix(word) {
                return Ok(rest.to_owned());
            }
        }
        let log = std::fs::read_to_string(self.dir.join("flink.log"))?;
        let causes: Vec<&str> =
            log.lines().filter(|line| line.contains("Exception: ") || line.contains("Error")).collect();
        bail!("Flink has ended: {}", causes[causes.len().saturating_sub(3)..].join(" | "))
    }

    /// Starts a job, and returns when it runs. `more` overrides the tuning.
    pub(crate) fn submit(&mut self, job: &Job, more: &[&str]) -> anyhow::Result<()> {
        let dir = self.dir.display();
        let own = [
            format!("state.backend.rocksdb.localdir={dir}/local"),
            format!("execution.checkpointing.dir=file://{dir}/checkpoints"),
            "table.local-time-zone=UTC".to_owned(),
            "restart-strategy.type=none".to_owned(),
        ];
        let all: Vec<&str> =
            own.iter().map(String::as_str).chain(tuning::FLINK.iter().chain(more).copied()).collect();
        let settings: Map<_, _> =
            tuning::pairs(&all).map(|(key, value)| (key.to_owned(), value.into())).collect();
        let input = self.child.stdin.as_mut().context("it has an input")?;
        let mut job = serde_json::to_value(job)?;
        job["settings"] = settings.into();
        writeln!(input, "{job}")?;
        self.wait_for("running").map(drop)
    }

    /// Measures the job that was just submitted until it has read its `records`. Planning is not counted.
    pub(crate) fn finish(&mut self, records: u64) -> anyhow::Result<Ran> {
        let first = Mark::of(&self.jvm)?;
        self.wait_for("finished")?;
        spent(&self.jvm, records, &[(first, Mark::of(&self.jvm)?)])
    }
}

impl Drop for Flink {
    fn drop(&mut self) {
        if let Some(jvm) = self.jvm.parse().ok().and_then(Pid::from_raw) {
            // It has already exited if the session has failed.
            let _ = kill_process(jvm, Signal::KILL);
        }
        drop(self.child.kill());
        drop(self.child.wait());
    }
}
