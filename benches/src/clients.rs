//! Runs the broker-neutral clients: `rdkafka_performance`, Kafka's perf tools and a discarding reader.
//!
//! A run is one or more concurrent processes with a timeout. Results are parsed from the client's output, and
//! CPU time comes from the kernel.

use std::fs::OpenOptions;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use serde::{Deserialize, Serialize};

use crate::clock;
use crate::peers::Side;
use crate::process;
use crate::tuning::{KAFKA_STREAMS, KAFKA_STREAMS_JVM};

/// Timeout for one run; only a hung client reaches it.
const LIMIT: Duration = Duration::from_secs(300);

/// Paths of the client programs.
#[derive(Debug, Clone)]
pub(crate) struct Programs {
    /// `rdkafka_performance`, built from Debian's copy of the source.
    pub(crate) performance: PathBuf,
    /// `benches/librdkafka.c`.
    pub(crate) librdkafka: PathBuf,
    /// This program.
    pub(crate) native: PathBuf,
    /// The class path of `kafka-streams/Applications.java`.
    pub(crate) kafka_streams: String,
    /// Directory for the output of running clients.
    pub(crate) scratch: PathBuf,
}

/// The result of a client run. Our own clients print it as a JSON line.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Ran {
    pub(crate) records: u64,
    #[serde(default)]
    pub(crate) failed: u64,
    pub(crate) seconds: f64,
    #[serde(default)]
    pub(crate) user_seconds: f64,
    #[serde(default)]
    pub(crate) system_seconds: f64,
    #[serde(default)]
    pub(crate) peak_bytes: u64,
    /// On-disk state of SQL queries.
    #[serde(default)]
    pub(crate) state_bytes: u64,
    #[serde(default)]
    pub(crate) p50_ms: Option<f64>,
    #[serde(default)]
    pub(crate) p99_ms: Option<f64>,
    #[serde(default)]
    pub(crate) max_ms: Option<f64>,
}

/// The parameters of a produce or consume workload.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Load<'a> {
    pub(crate) address: &'a str,
    pub(crate) topic: &'a str,
    pub(crate) partitions: u32,
    pub(crate) records: u64,
    pub(crate) record_bytes: usize,
    pub(crate) acks: &'a str,
    pub(crate) codec: &'a str,
    /// Extra `KEY=VALUE` properties for `rdkafka_performance`.
    pub(crate) properties: &'a [&'a str],
}

impl<'a> Load<'a> {
    /// Creates a load with one partition, acks=all and no compression. The caller sets the sizes.
    pub(crate) fn new(address: &'a str, topic: &'a str) -> Self {
        Self {
            address,
            topic,
            partitions: 1,
            records: 0,
            record_bytes: 0,
            acks: "all",
            codec: "none",
            properties: &[],
        }
    }
}

/// An application run: the program's arguments, in order.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Job<'a> {
    pub(crate) name: &'a str,
    pub(crate) address: &'a str,
    pub(crate) id: &'a str,
    pub(crate) state: &'a Path,
    pub(crate) records: u64,
    pub(crate) guarantee: &'a str,
    /// Extra `KEY=VALUE` properties.
    pub(crate) settings: &'a [&'a str],
}

impl Programs {
    /// Produces with `rdkafka_performance` at full speed.
    pub(crate) fn produce(&self, load: Load<'_>) -> anyhow::Result<Ran> {
        let mut command = Command::new(&self.performance);
        command.args(["-P", "-q", "-t", load.topic, "-b", load.address, "-a", load.acks, "-z", load.codec]);
        // Use librdkafka's default; the tool's own default of one second would be added to each run.
        command.args(["-X", "linger.ms=5"]);
        command.args(load.properties.iter().flat_map(|property| ["-X", property]));
        command.args(["-c", &load.records.to_string(), "-s", &load.record_bytes.to_string()]);
        if load.partitions == 1 {
            command.args(["-p", "0"]);
        }
        // The tool may report an error because its queue briefly still counts the last record.
        let delivered = format!(" {} delivered ", load.records);
        summary(&self.run_until(vec![command], Some(&delivered))?.concat())
    }

    /// Consumes with `readers` processes of `rdkafka_performance`, each of which reads the first `records`.
    pub(crate) fn consume(&self, load: Load<'_>, readers: usize) -> anyhow::Result<Ran> {
        let command = || {
            let mut command = Command::new(&self.performance);
            command.args(["-C", "-q", "-t", load.topic, "-b", load.address, "-o", "beginning"]);
            command.args(["-c", &load.records.to_string()]);
            command.args(load.properties.iter().flat_map(|property| ["-X", property]));
            for partition in 0..load.partitions {
                command.args(["-p", &partition.to_string()]);
            }
            command
        };
        let outputs = self.run((0..readers).map(|_| command()).collect())?;
        together(outputs.iter().map(|output| summary(output)))
    }

    /// Reads partition 0 `passes` times with `readers` processes that throw the records away.
    pub(crate) fn drain(&self, load: Load<'_>, readers: usize, passes: u32) -> anyhow::Result<Ran> {
        let command = || {
            let mut command = Command::new(&self.native);
            command.args(["drain", load.address, load.topic, &load.records.to_string(), &passes.to_string()]);
            command
        };
        let outputs = self.run((0..readers).map(|_| command()).collect())?;
        together(outputs.iter().map(|output| json(output)))
    }

    /// Produces random letters with Kafka's `ProducerPerformance`.
    pub(crate) fn java_produce(&self, load: Load<'_>) -> anyhow::Result<Ran> {
        let mut command = tool("ProducerPerformance");
        command.args(["--topic", load.topic, "--bootstrap-server", load.address, "--throughput", "-1"]);
        command.args(["--num-records", &load.records.to_string()]);
        command.args(["--record-size", &load.record_bytes.to_string(), "--command-property"]);
        command.arg(format!("acks={}", load.acks)).arg(format!("compression.type={}", load.codec));
        let output = self.run_one(command)?;
        let line = output.lines().rfind(|line| line.contains("99.9th")).context("no last line")?;
        let number = |before: &str| -> anyhow::Result<f64> {
            let text = line.split(before).next().and_then(|head| head.split([' ', '(']).next_back());
            text.context("shorter than expected")?.parse().with_context(|| line.to_owned())
        };
        let records = number(" records sent")?;
        Ok(Ran {
            records: load.records,
            seconds: records / number(" records/sec")?,
            p50_ms: Some(number(" ms 50th")?),
            p99_ms: Some(number(" ms 99th")?),
            ..Ran::default()
        })
    }

    /// Consumes with Kafka's `ConsumerPerformance`, excluding the time to join the group.
    pub(crate) fn java_consume(&self, load: Load<'_>) -> anyhow::Result<Ran> {
        let mut command = tool("ConsumerPerformance");
        command.args(["--topic", load.topic, "--bootstrap-server", load.address, "--hide-header"]);
        command.args(["--num-records", &load.records.to_string(), "--timeout", "60000"]);
        let output = self.run_one(command)?;
        let columns: Vec<&str> = output.lines().last().unwrap_or_default().split(", ").collect();
        let [_, _, _, _, records, _, _, fetch_ms, ..] = columns.as_slice() else {
            bail!("ConsumerPerformance printed {output:?}");
        };
        let fetch_ms: f64 = fetch_ms.parse()?;
        Ok(Ran { records: records.parse()?, seconds: fetch_ms / 1e3, ..Ran::default() })
    }

    /// Runs a workload with `program`: either `benches/librdkafka.c` or the native client.
    pub(crate) fn work(&self, program: &Path, kind: &str, load: Load<'_>) -> anyhow::Result<Ran> {
        json(&self.run_one(workload(program, kind, load))?)
    }

    /// Produces 100 records a second, and calls `disturb` when the first ones are acknowledged. `work` is `steady` or
    /// `impatient`.
    pub(crate) fn steady(
        &self,
        work: &str,
        load: Load<'_>,
        disturb: impl FnOnce() -> anyhow::Result<()>,
    ) -> anyhow::Result<Ran> {
        let mut producer = self.spawn(workload(&self.librdkafka, work, load), "steady")?;
        producer.wait_for("steady", clock::now())?;
        disturb()?;
        json(&producer.output(LIMIT, None)?)
    }

    /// Produces records with `keys` distinct keys, or with unique keys if it is 0.
    pub(crate) fn generate(&self, load: Load<'_>, keys: u64) -> anyhow::Result<Ran> {
        let mut command = Command::new(&self.native);
        command.args(["generate", load.address, load.topic]);
        let numbers = [load.records, load.record_bytes as u64, keys, u64::from(load.partitions)];
        command.args(numbers.map(|number| number.to_string()));
        json(&self.run_one(command)?)
    }

    /// Runs a Tidemill Streams or Kafka Streams application to completion.
    pub(crate) fn application(&self, side: Side, job: Job<'_>) -> anyhow::Result<Ran> {
        json(&self.run_one(self.application_command(side, job))?)
    }

    /// Starts an application in the background. Dropping the handle kills it.
    pub(crate) fn start_application(&self, side: Side, job: Job<'_>) -> anyhow::Result<Running> {
        let output = job.state.file_name().context("an application has a folder of its own")?;
        self.spawn(self.application_command(side, job), &format!("application-{}", output.display()))
    }

    fn application_command(&self, side: Side, job: Job<'_>) -> Command {
        let mut command = match side {
            Side::Tidemill => Command::new(&self.native),
            Side::Peer => Command::new("java"),
        };
        match side {
            Side::Tidemill => command.arg("application"),
            Side::Peer => command.args([
                &KAFKA_STREAMS_JVM.heap(),
                KAFKA_STREAMS_JVM.collector,
                "-cp",
                &self.kafka_streams,
                "Applications",
            ]),
        };
        command.args([job.name, job.address, job.id]).arg(job.state);
        command.args([&job.records.to_string(), job.guarantee]).args(job.settings);
        command.args(if side == Side::Peer { KAFKA_STREAMS } else { &[] });
        command
    }

    fn run_one(&self, command: Command) -> anyhow::Result<String> {
        self.run(vec![command])?.pop().context("one output")
    }

    fn run(&self, commands: Vec<Command>) -> anyhow::Result<Vec<String>> {
        self.run_until(commands, None)
    }

    /// Runs processes concurrently and returns their outputs. A process that printed `done` counts as
    /// successful, whatever its exit status.
    fn run_until(&self, commands: Vec<Command>, done: Option<&str>) -> anyhow::Result<Vec<String>> {
        let mut running = Vec::new();
        for (index, command) in commands.into_iter().enumerate() {
            running.push(self.spawn(command, &format!("output-{index}"))?);
        }
        let deadline = clock::now() + LIMIT;
        let left = || deadline.saturating_duration_since(clock::now());
        running.iter_mut().map(|one| one.output(left(), done)).collect()
    }

    pub(crate) fn spawn(&self, mut command: Command, output: &str) -> anyhow::Result<Running> {
        let path = self.scratch.join(output);
        let file = OpenOptions::new().create(true).write(true).truncate(true).open(&path)?;
        command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file);
        let child = command.spawn().with_context(|| format!("cannot start {command:?}"))?;
        Ok(Running { child, path, what: format!("{command:?}") })
    }
}

/// A child process whose output goes to a file, so that it never blocks on a pipe.
pub(crate) struct Running {
    child: Child,
    path: PathBuf,
    what: String,
}

impl Running {
    /// Waits until the process has printed `text`, and returns the time since `started`.
    pub(crate) fn wait_for(&mut self, text: &str, started: Instant) -> anyhow::Result<Duration> {
        clock::until(LIMIT, Duration::from_millis(1), || {
            let has_ended = self.has_succeeded()?;
            let has_printed = std::fs::read_to_string(&self.path)?.contains(text);
            ensure!(has_printed || !has_ended, "{} ended without {text:?}", self.what);
            Ok(has_printed.then(|| started.elapsed()))
        })
    }

    /// Returns its resident memory in bytes.
    pub(crate) fn resident_bytes(&self) -> anyhow::Result<u64> {
        process::resident_bytes(&self.child.id().to_string())
    }

    /// Returns whether the process has exited successfully. A failure is an error.
    pub(crate) fn has_succeeded(&mut self) -> anyhow::Result<bool> {
        let status = self.child.try_wait()?;
        status.map(|status| self.checked(status, None)).transpose().map(|output| output.is_some())
    }

    fn output(&mut self, limit: Duration, done: Option<&str>) -> anyhow::Result<String> {
        let status = clock::until(limit, Duration::from_millis(3), || Ok(self.child.try_wait()?))
            .with_context(|| self.what.clone())?;
        self.checked(status, done)
    }

    fn checked(&self, status: ExitStatus, done: Option<&str>) -> anyhow::Result<String> {
        let text = std::fs::read_to_string(&self.path)?;
        if !status.success() && !done.is_some_and(|done| text.contains(done)) {
            let tail: Vec<&str> = text.lines().rev().take(5).collect();
            bail!("{} ended with {status}: {}", self.what, tail.join(" | "));
        }
        Ok(text)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // The process has already exited, unless an error interrupted the run.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

fn workload(program: &Path, kind: &str, load: Load<'_>) -> Command {
    let mut command = Command::new(program);
    command.args([kind, load.address, load.topic, &load.records.to_string()]);
    command.args([&load.record_bytes.to_string(), load.acks]);
    command
}

fn tool(class: &str) -> Command {
    let mut command = Command::new("scripts/kafka");
    command.arg("tool").arg(format!("org.apache.kafka.tools.{class}"));
    command
}

/// Parses the summary line of `rdkafka_performance`: `% N messages … in T ms: …`.
fn summary(output: &str) -> anyhow::Result<Ran> {
    let parsed = output.lines().rev().find_map(|line| {
        let (head, rest) = line.strip_prefix("% ")?.split_once(" messages ")?;
        let (before, _) = rest.split_once("ms: ")?;
        let milliseconds: f64 = before.rsplit_once(" in ")?.1.parse().ok()?;
        Some((head.parse().ok()?, milliseconds))
    });
    let (records, milliseconds): (u64, f64) =
        parsed.with_context(|| format!("rdkafka_performance printed {output:?}"))?;
    Ok(Ran { records, seconds: milliseconds / 1e3, ..Ran::default() })
}

/// Parses the final JSON line of our own programs.
fn json(output: &str) -> anyhow::Result<Ran> {
    let line = output.lines().last().unwrap_or_default();
    serde_json::from_str(line).with_context(|| format!("printed {output:?}"))
}

/// Combines concurrent runs: the total records and the longest duration.
fn together(runs: impl Iterator<Item = anyhow::Result<Ran>>) -> anyhow::Result<Ran> {
    let mut all = Ran::default();
    for run in runs {
        let run = run?;
        all.records += run.records;
        all.seconds = all.seconds.max(run.seconds);
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_of_the_performance_program_is_read() {
        let produced = "% Sending 5 messages of size 100 bytes\n% 5 messages produced (500 bytes), 5 delivered \
                        (offset 4, 0 failed) in 250ms: 20 msgs/s and 0.00 MB/s, 0 produce failures, 0 in queue, no compression\n";
        let ran = summary(produced).unwrap();
        assert_eq!((ran.records, ran.seconds), (5, 0.25));
        let consumed = "% 7 messages (700 bytes) consumed in 1500ms: 4 msgs/s (0.00 MB/s)\n\
                        % Average application fetch latency: 3us\n";
        let ran = summary(consumed).unwrap();
        assert_eq!((ran.records, ran.seconds), (7, 1.5));
        assert!(summary("% ERROR CALLBACK").is_err());
    }

    #[test]
    fn concurrent_runs_sum_records_and_take_the_longest_duration() {
        let run = |records, seconds| Ok(Ran { records, seconds, ..Ran::default() });
        let all = together([run(3, 1.0), run(4, 2.0)].into_iter()).unwrap();
        assert_eq!((all.records, all.seconds), (7, 2.0));
    }
}
