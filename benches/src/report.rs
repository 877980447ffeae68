//! Writes `benches/RESULTS.md`: the results, the targets and the text of `benches/EXPLANATION.md`.
//!
//! The report has one part each for the broker, the cluster, Streams, Connect and SQL. A run replaces only the parts that
//! it measured.

use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use anyhow::Context;

use crate::bench::{Bench, Fact};
use crate::clients::Ran;
use crate::measure::{Bound, Medians, Row, median};
use crate::peers::Side;
use crate::targets::{Direction, Target};

/// Explains where each row spends its time, under the headings of the parts. Runs do not change it.
const EXPLANATION: &str = "benches/EXPLANATION.md";

/// A part of the report, by its heading.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Broker,
    Cluster,
    Streams,
    Connect,
    Sql,
}

impl Part {
    const ALL: [Self; 5] = [Self::Broker, Self::Cluster, Self::Streams, Self::Connect, Self::Sql];

    /// Returns the part that a row is in, by `group` or `group/name`.
    fn of(row: &str) -> Self {
        match row.split('/').next() {
            Some("cluster") => Self::Cluster,
            Some("streams") => Self::Streams,
            Some("connect") => Self::Connect,
            Some("sql") => Self::Sql,
            _ => Self::Broker,
        }
    }

    fn heading(self) -> &'static str {
        match self {
            Self::Broker => "## Broker",
            Self::Cluster => "## Cluster",
            Self::Streams => "## Streams",
            Self::Connect => "## Connect",
            Self::Sql => "## SQL",
        }
    }

    /// Returns this part's section of `text`.
    fn find(self, text: &str) -> Option<&str> {
        let (_, rest) = text.split_once(&format!("\n{}\n", self.heading()))?;
        Some(rest.split("\n## ").next().unwrap_or(rest).trim())
    }
}

/// The medians of an application or connector, for Tidemill and for the peer (0 if there is none).
#[derive(Debug)]
pub(crate) struct ApplicationRow {
    group: &'static str,
    name: String,
    pub(crate) per_cpu_second: [f64; 2],
    per_second: [f64; 2],
    /// Peak resident memory in MB.
    peak: [f64; 2],
}

impl ApplicationRow {
    pub(crate) fn new(group: &'static str, name: &str, runs: &[Vec<Ran>; 2]) -> Self {
        let medians = |of: fn(&Ran) -> f64| runs.each_ref().map(|runs| median(runs.iter().map(of).collect()));
        Self {
            group,
            name: name.to_owned(),
            per_cpu_second: medians(|ran| ran.records as f64 / (ran.user_seconds + ran.system_seconds)),
            per_second: medians(|ran| ran.records as f64 / ran.seconds),
            peak: medians(|ran| ran.peak_bytes as f64 / 1e6),
        }
    }
}

/// Summarises a run: first the informational goals, then the targets that decide success.
pub(crate) fn verdict<'a>(targets: impl Iterator<Item = &'a Target> + Clone) -> String {
    let count = |decides: bool| {
        let targets = targets.clone().filter(|target| target.limit.decides == decides);
        (targets.clone().filter(|target| target.is_met()).count(), targets.count())
    };
    let ((reached, goals), (met, all)) = (count(false), count(true));
    format!("throughput and latency goals reached {reached} of {goals}\ntargets met {met} of {all}")
}

/// Writes the parts that were measured; the others stay as they are.
pub(crate) fn write(bench: &Bench, path: &Path) -> anyhow::Result<()> {
    let explanation = std::fs::read_to_string(EXPLANATION).context(EXPLANATION)?;
    let before = std::fs::read_to_string(path).unwrap_or_default();
    let mut text = String::from(
        "# Results\n\nWritten by `make bench`: Tidemill beside Apache Kafka 4.3.1 (KRaft, its default settings and \
         heap), Kafka Streams, Kafka Connect and Flink SQL on the same machine in the same run, with the same clients. Compare columns, not runs.\n",
    );
    for part in Part::ALL {
        let is_measured = bench.targets.iter().any(|target| Part::of(&target.row) == part);
        let explanation = part.find(&explanation).with_context(|| format!("{EXPLANATION}: {part:?}"))?;
        let body = if is_measured {
            measured(bench, part, explanation).context("a string takes all that is written")?
        } else {
            part.find(&before).unwrap_or("Not measured.").to_owned()
        };
        write!(text, "\n{}\n\n{}\n", part.heading(), body.trim())?;
    }
    std::fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}

fn measured(bench: &Bench, part: Part, explanation: &str) -> Result<String, std::fmt::Error> {
    let mut text = String::new();
    let targets = bench.targets.iter().filter(|target| Part::of(&target.row) == part);
    let (runs, application_runs) = (bench.settings.runs, bench.settings.application_runs());
    let method = match part {
        Part::Broker => format!("Medians of {runs} interleaved runs after an untimed one."),
        Part::Cluster => format!(
            "Medians of {runs} interleaved runs, after three untimed ones for throughput and CPU; one run under CPU load."
        ),
        Part::Streams => format!(
            "Medians of {application_runs} interleaved runs, of each the part after the first quarter; of one run are the rows on \
             Kafka's broker, what happens while a second process joins, and the memory under a budget."
        ),
        Part::Connect => format!(
            "Medians of {application_runs} interleaved runs, of each the part after the first quarter; start and memory at rest of \
             {runs}."
        ),
        Part::Sql => format!(
            "Medians of {application_runs} interleaved runs of the queries, and of {runs} starts in an empty folder. What our queries \
             write is compared with a batch computation, row by row; of the peer's, how many rows there are."
        ),
    };
    writeln!(text, "{}\n{method}{}\n", machine(), bench.settings)?;
    writeln!(text, "{}.\n", verdict(targets.clone()).replace('\n', "; "))?;
    for Target { row, limit, measured } in &bench.missed_first {
        if Part::of(row) == part {
            let (what, measured) = (limit.what, measured.unwrap_or(f64::NAN));
            writeln!(
                text,
                "Measured again, since it missed a target at first: {row}, {measured:.3} {what}.\n"
            )?;
        }
    }
    match part {
        Part::Broker => {
            throughput(&mut text, &bench.rows)?;
            latency(&mut text, &bench.rows)?;
        }
        Part::Cluster => {}
        Part::Streams | Part::Connect | Part::Sql => applications(&mut text, part, &bench.applications)?,
    }
    facts(&mut text, bench.facts.iter().filter(|fact| Part::of(fact.group) == part))?;
    targets_of(&mut text, targets)?;
    writeln!(text, "\n### Where the time goes\n\n{explanation}")?;
    Ok(text)
}

fn throughput(text: &mut String, rows: &[Row]) -> std::fmt::Result {
    writeln!(
        text,
        "### Throughput and broker CPU\n\nMB/s of records' values. CPU: seconds of the broker for each GB. Cores: what the \
         clients kept busy. Memory: resident, of a broker that has run all rows before. Bound: what the row is limited by.\n\n\
         | row | client | MB/s | Kafka | ratio | CPU | Kafka | ratio | cores | Kafka | MB | Kafka | bound |\n\
         |---|---|---|---|---|---|---|---|---|---|---|---|---|"
    )?;
    for row in rows {
        let (ours, theirs) = (row.medians(Side::Tidemill), row.medians(Side::Kafka));
        writeln!(
            text,
            "| {}: {} | {} | {:.0} | {:.0} | {:.2} | {:.3} | {:.3} | {:.2} | {:.2} | {:.2} | {:.0} | {:.0} | {} |",
            row.group,
            row.name,
            row.client,
            ours.megabytes_per_second,
            theirs.megabytes_per_second,
            ours.records_per_second / theirs.records_per_second,
            ours.cpu_per_gigabyte,
            theirs.cpu_per_gigabyte,
            ours.cpu_per_gigabyte / theirs.cpu_per_gigabyte,
            ours.client_cores,
            theirs.client_cores,
            ours.resident_bytes / 1e6,
            theirs.resident_bytes / 1e6,
            match row.bound() {
                Bound::Client => "client",
                Bound::Kernel => "sendfile",
                Bound::Broker => "broker",
                Bound::Pace => "rate",
            }
        )?;
    }
    Ok(())
}

fn latency(text: &mut String, rows: &[Row]) -> std::fmt::Result {
    writeln!(
        text,
        "\n### Latency\n\nMilliseconds. A client that sends as fast as it can (`produce`) measures its own queue: those have \
         no target.\n\n| row | p50 | p99 | p99.9 | Kafka p50 | p99 | p99.9 | p99 ratio |\n|---|---|---|---|---|---|---|---|"
    )?;
    for row in rows {
        let (ours, theirs) = (row.medians(Side::Tidemill), row.medians(Side::Kafka));
        let (Some(p99), Some(their_p99)) = (ours.p99_ms, theirs.p99_ms) else { continue };
        let columns = |medians: Medians| {
            let value = |value: Option<f64>| value.map_or("-".to_owned(), |value| format!("{value:.2}"));
            format!("{} | {} | {}", value(medians.p50_ms), value(medians.p99_ms), value(medians.p999_ms))
        };
        let ratio = p99 / their_p99;
        writeln!(
            text,
            "| {}: {} | {} | {} | {ratio:.2} |",
            row.group,
            row.name,
            columns(ours),
            columns(theirs)
        )?;
    }
    Ok(())
}

fn facts<'a>(text: &mut String, facts: impl Iterator<Item = &'a Fact>) -> std::fmt::Result {
    writeln!(
        text,
        "\n### Times, memory and other figures\n\nThe peer of `native` is librdkafka, of `sql` Flink, of all others Kafka.\n\n\
         | figure | Tidemill | peer | ratio |\n|---|---|---|---|"
    )?;
    for fact in facts {
        let Fact { group, name, tidemill, kafka } = fact;
        let peer = kafka.map_or("-".to_owned(), |kafka| format!("{kafka:.3}"));
        let ratio = kafka.map_or("-".to_owned(), |kafka| format!("{:.3}", tidemill / kafka));
        writeln!(text, "| {group}: {name} | {tidemill:.3} | {peer} | {ratio} |")?;
    }
    Ok(())
}

fn applications(text: &mut String, part: Part, rows: &[ApplicationRow]) -> std::fmt::Result {
    let (title, what, row, peer) = match part {
        Part::Connect => (
            "Connectors",
            "The same work of a Tidemill worker, and of Kafka Connect 4.3.1 with Debezium's connectors, and Apache Camel's for \
             documents, on the same broker: one partition, one task",
            "connector",
            "Kafka Connect",
        ),
        Part::Sql => (
            "Queries",
            "Nexmark's queries, and two shapes of ksqlDB's documentation that Flink does not run, in a Tidemill SQL server and in Flink \
             SQL 2.2.1 with its state in RocksDB, on the same events and the same broker: one partition, one task",
            "query",
            "Flink",
        ),
        _ => (
            "Applications",
            "The same applications in Tidemill Streams and Kafka Streams 4.3.1 on the same broker: one partition, one thread, \
             128 MiB of cache",
            "application",
            "Kafka Streams",
        ),
    };
    writeln!(
        text,
        "### {title}\n\n{what}, thousands of records for each CPU second of the {row}'s process and each second, and the most \
         memory it held in MB.\n\n| {row} | /CPU s | {peer} | ratio | /s | {peer} | MB | {peer} |\n|---|---|---|---|---|---|---|---|"
    )?;
    for ApplicationRow { name, per_cpu_second, per_second, peak, .. } in
        rows.iter().filter(|row| Part::of(row.group) == part)
    {
        let cell = |value: f64, digits: usize| {
            if value.is_normal() { format!("{value:.digits$}") } else { "-".to_owned() }
        };
        let pair = |values: &[f64; 2], unit: f64| {
            values.map(|value| cell(value / unit, usize::from(value < 10.0 * unit))).join(" | ")
        };
        let ratio = cell(per_cpu_second[0] / per_cpu_second[1], 1);
        let (cpu, rate, peak) = (pair(per_cpu_second, 1e3), pair(per_second, 1e3), pair(peak, 1.0));
        writeln!(text, "| {name} | {cpu} | {ratio} | {rate} | {peak} |")?;
    }
    Ok(())
}

fn targets_of<'a>(text: &mut String, targets: impl Iterator<Item = &'a Target> + Clone) -> std::fmt::Result {
    let that_decide = |decides| targets.clone().filter(move |target| target.limit.decides == decides);
    targets_that(text, "Targets", that_decide(true))?;
    if that_decide(false).next().is_none() {
        return Ok(());
    }
    targets_that(text, "Goals for throughput and latency", that_decide(false))?;
    writeln!(text, "\nThese move with what else the machine does: a run that misses them does not fail.")
}

fn targets_that<'a>(
    text: &mut String,
    title: &str,
    targets: impl Iterator<Item = &'a Target>,
) -> std::fmt::Result {
    writeln!(text, "\n### {title}\n\n| row | what | bound | measured | met |\n|---|---|---|---|---|")?;
    for target in targets {
        let sign = match target.limit.direction {
            Direction::AtMost => "<=",
            Direction::AtLeast => ">=",
        };
        let measured = target.measured.map_or("failed".to_owned(), |measured| format!("{measured:.3}"));
        let met = if target.is_met() { "yes" } else { "**no**" };
        let Target { row, limit, .. } = target;
        writeln!(text, "| {row} | {} | {sign} {:.3} | {measured} | {met} |", limit.what, limit.value)?;
    }
    Ok(())
}

/// Describes the commit and the machine.
fn machine() -> String {
    let commit = Command::new("git").args(["describe", "--always", "--dirty"]).output();
    let commit = commit.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned());
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let read = |path: &str, key: &str| {
        let text = std::fs::read_to_string(path).unwrap_or_default();
        let line = text.lines().find(|line| line.starts_with(key)).unwrap_or_default();
        line.split_once(':').map_or(String::new(), |(_, value)| value.trim().to_owned())
    };
    let kernel = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    format!(
        "Commit {}; {cores} cores ({}), {} of memory, Linux {}.",
        commit.unwrap_or_default(),
        read("/proc/cpuinfo", "model name"),
        read("/proc/meminfo", "MemTotal"),
        kernel.trim()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_is_what_stands_between_its_heading_and_the_next() {
        let text = "# Results\n\n## Broker\n\nfast\n\n### Latency\n\nlow\n\n## Streams\n\nfaster\n";
        assert_eq!(Part::Broker.find(text), Some("fast\n\n### Latency\n\nlow"));
        assert_eq!(Part::Streams.find(text), Some("faster"));
        assert_eq!(Part::Streams.find("# Results\n"), None);
    }
}
