//! The state of a benchmark run (settings, programs and results), and the loop that measures a row on both
//! brokers.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use regex::Regex;
use tidemill_client::{Admin, AdminConfig, BlockingAdmin, NewTopic};

use crate::clients::{Load, Programs, Ran};
use crate::clock;
use crate::measure::{Kind, Medians, Row, Sample};
use crate::peers::{Durability, Pair, Peer, Side};
use crate::report::ApplicationRow;
use crate::targets::{Limit, Target, of_row};

/// Free disk space that a full run needs: several gigabyte-sized rounds on both brokers.
const DISK_BYTES: u64 = 15_000_000_000;
/// Time limit for the removal of a deleted topic's segments.
const DELETED: Duration = Duration::from_secs(30);

/// The scope of a run, read from environment variables.
#[derive(Debug)]
pub(crate) struct Settings {
    /// `BENCH_ROWS`: rows whose `group/name` matches; all by default.
    rows: Regex,
    /// `BENCH_RUNS`: timed runs of each side in each row; 5 by default.
    pub(crate) runs: usize,
    /// `BENCH_SCALE`: shorter runs for development; 1 by default.
    scale: f64,
}

impl Settings {
    pub(crate) fn from_environment() -> anyhow::Result<Self> {
        let value = |name: &str| std::env::var(name).ok();
        Ok(Self {
            rows: Regex::new(&value("BENCH_ROWS").unwrap_or_default()).context("BENCH_ROWS")?,
            runs: value("BENCH_RUNS").map_or(Ok(5), |text| text.parse()).context("BENCH_RUNS")?,
            scale: value("BENCH_SCALE").map_or(Ok(1.0), |text| text.parse()).context("BENCH_SCALE")?,
        })
    }

    /// Timed runs per side in application rows, which take longer.
    pub(crate) fn application_runs(&self) -> usize {
        self.runs.div_ceil(2)
    }

    /// Scales a record count, to a minimum of 1,000.
    pub(crate) fn records(&self, full: u64) -> u64 {
        ((full as f64 * self.scale) as u64).max(1_000)
    }
}

/// Describes the row filter and scale of a partial run.
impl fmt::Display for Settings {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.rows.as_str().is_empty() {
            write!(formatter, " Only rows that match `{}`.", self.rows)?;
        }
        if self.scale < 1.0 {
            write!(formatter, " **Not a full run**: {} of the records.", self.scale)?;
        }
        Ok(())
    }
}

/// A standalone metric, for both sides or for Tidemill only.
#[derive(Debug, Clone)]
pub(crate) struct Fact {
    pub(crate) group: &'static str,
    pub(crate) name: String,
    pub(crate) tidemill: f64,
    pub(crate) kafka: Option<f64>,
}

/// A run of the benchmark.
pub(crate) struct Bench {
    pub(crate) settings: Settings,
    pub(crate) programs: Programs,
    scratch: PathBuf,
    pub(crate) rows: Vec<Row>,
    pub(crate) facts: Vec<Fact>,
    pub(crate) applications: Vec<ApplicationRow>,
    pub(crate) targets: Vec<Target>,
    /// Targets missed on the first attempt by rows that were then measured again.
    pub(crate) missed_first: Vec<Target>,
}

/// The description of one comparison row.
#[derive(Debug, Clone)]
pub(crate) struct Plan {
    pub(crate) group: &'static str,
    pub(crate) name: String,
    pub(crate) client: &'static str,
    pub(crate) kind: Kind,
    pub(crate) record_bytes: usize,
}

impl Bench {
    pub(crate) fn new(settings: Settings, programs: Programs) -> anyhow::Result<Self> {
        let scratch = programs.scratch.clone();
        let free = rustix::fs::statvfs(&scratch)?;
        let free = free.f_bavail * free.f_frsize;
        let needed = (DISK_BYTES as f64 * settings.scale) as u64;
        ensure!(free >= needed, "{} has {free} bytes free, {needed} are needed", scratch.display());
        Ok(Self {
            settings,
            programs,
            scratch,
            rows: Vec::new(),
            facts: Vec::new(),
            applications: Vec::new(),
            targets: Vec::new(),
            missed_first: Vec::new(),
        })
    }

    /// Returns whether `BENCH_ROWS` selects a row.
    pub(crate) fn wants(&self, group: &str, name: &str) -> bool {
        self.settings.rows.is_match(&format!("{group}/{name}"))
    }

    /// Measures the cases of each durability level on a separate pair of brokers, started only if a case is
    /// selected.
    pub(crate) fn at_each_durability<C>(
        &mut self,
        durabilities: [(Durability, &[C]); 2],
        is_wanted: impl Fn(&Self, &C) -> bool,
        measure: impl Fn(&mut Self, &Pair, &C),
    ) -> anyhow::Result<()> {
        for (durability, cases) in durabilities {
            if cases.iter().any(|case| is_wanted(self, case)) {
                let pair = self.warm_pair(durability)?;
                cases.iter().for_each(|case| measure(self, &pair, case));
                pair.discard()?;
            }
        }
        Ok(())
    }

    /// Starts both brokers and runs each kind of workload on them, to warm up the JVM's JIT compiler.
    pub(crate) fn warm_pair(&self, durability: Durability) -> anyhow::Result<Pair> {
        progress("starting both brokers");
        let pair = Pair::start(&self.scratch, durability)?;
        for side in Side::BOTH {
            let peer = pair.get(side);
            let address = peer.address();
            for (topic, record_bytes, records) in [("warm-1", 1_024, 400_000), ("warm-2", 100, 2_000_000)] {
                let records = self.settings.records(records);
                let load = Load { record_bytes, records, ..Load::new(&address, topic) };
                create_topic(peer, topic, 1)?;
                self.programs.produce(load)?;
                self.programs.consume(load, 1)?;
                delete_topic(peer, topic)?;
            }
        }
        Ok(pair)
    }

    /// Returns a scratch directory for a group's own broker.
    pub(crate) fn folder(&self, name: &str) -> PathBuf {
        self.scratch.join(name)
    }

    /// Measures a row in interleaved runs, discarding the first round of each side.
    ///
    /// A failed row counts as a missed target and does not stop the other rows. A row that misses a target is
    /// measured once more, in case of other load on the machine, and the report notes the retry.
    pub(crate) fn compare(
        &mut self,
        pair: &Pair,
        plan: Plan,
        mut run: impl FnMut(&Programs, &Peer) -> anyhow::Result<Sample>,
    ) {
        if !self.wants(plan.group, &plan.name) {
            return;
        }
        let missed = |target: &Target| target.limit.decides && !target.is_met();
        let measured = self.measure(pair, &plan, &mut run).and_then(|row| {
            let Some(missed) = of_row(&row).into_iter().find(missed) else { return Ok(row) };
            progress(&format!("{} missed a target: it is measured again", missed.row));
            self.missed_first.push(missed);
            self.measure(pair, &plan, &mut run)
        });
        match measured {
            Ok(row) => {
                self.targets.extend(of_row(&row));
                self.rows.push(row);
            }
            Err(error) => self.failed(&format!("{}/{}", plan.group, plan.name), &error),
        }
    }

    fn measure(
        &self,
        pair: &Pair,
        plan: &Plan,
        run: &mut impl FnMut(&Programs, &Peer) -> anyhow::Result<Sample>,
    ) -> anyhow::Result<Row> {
        let Plan { group, name, client, kind, record_bytes } = plan.clone();
        let (tidemill, kafka) = (Vec::new(), Vec::new());
        let mut row = Row { group, name, client, kind, record_bytes, tidemill, kafka };
        for round in 0..=self.settings.runs {
            for side in Side::BOTH {
                // Flush dirty pages now, so that writeback does not disturb the next run.
                rustix::fs::sync();
                let sample = run(&self.programs, pair.get(side)).with_context(|| side.name())?;
                match side {
                    _ if round == 0 => {}
                    Side::Tidemill => row.tidemill.push(sample),
                    Side::Kafka => row.kafka.push(sample),
                }
            }
        }
        let line = |medians: Medians| {
            let p99 = medians.p99_ms.map_or(String::new(), |p99| format!(", p99 {p99:.1} ms"));
            format!(
                "{:.0} MB/s, {:.2} CPU s/GB, clients {:.2} cores{p99}",
                medians.megabytes_per_second, medians.cpu_per_gigabyte, medians.client_cores
            )
        };
        let (ours, theirs) = (line(row.medians(Side::Tidemill)), line(row.medians(Side::Kafka)));
        progress(&format!("{group}/{}: tidemill {ours}; kafka {theirs}", row.name));
        Ok(row)
    }

    /// Records a metric of both sides, with an optional target for their ratio.
    pub(crate) fn fact(&mut self, group: &'static str, name: &str, values: [f64; 2], limit: Option<Limit>) {
        let [tidemill, kafka] = values;
        progress(&format!("{group}/{name}: tidemill {tidemill:.3}, kafka {kafka:.3}"));
        self.facts.push(Fact { group, name: name.to_owned(), tidemill, kafka: Some(kafka) });
        self.targets
            .extend(limit.map(|limit| Target::new(format!("{group}/{name}"), limit, tidemill / kafka)));
    }

    /// Records a metric of Tidemill alone, or of the machine.
    pub(crate) fn alone(&mut self, group: &'static str, name: &str, value: f64) {
        progress(&format!("{group}/{name}: {value:.3}"));
        self.facts.push(Fact { group, name: name.to_owned(), tidemill: value, kafka: None });
    }

    /// Records both sides' runs of an application or connector, with an optional target for the ratio of
    /// records per CPU second.
    pub(crate) fn application(
        &mut self,
        group: &'static str,
        name: &str,
        runs: &[Vec<Ran>; 2],
        limit: Option<Limit>,
    ) {
        let row = ApplicationRow::new(group, name, runs);
        progress(&format!("{group}/{name}: {row:.0?}"));
        if let Some(limit) = limit {
            self.hold(group, name, row.per_cpu_second[0] / row.per_cpu_second[1], limit);
        }
        self.applications.push(row);
    }

    /// Records a target for a measured value.
    pub(crate) fn hold(&mut self, group: &'static str, name: &str, value: f64, limit: Limit) {
        self.targets.push(Target::new(format!("{group}/{name}"), limit, value));
    }

    /// Records a failed measurement as a missed target.
    pub(crate) fn failed(&mut self, row: &str, error: &anyhow::Error) {
        progress(&format!("{row}: FAILED: {error:#}"));
        let limit = Limit {
            what: "measured at all",
            direction: crate::targets::Direction::AtLeast,
            value: 1.0,
            decides: true,
        };
        self.targets.push(Target { row: row.to_owned(), limit, measured: None });
    }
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

/// Prints a progress line to standard error.
pub(crate) fn progress(line: &str) {
    eprintln!("bench: {line}");
}

pub(crate) fn admin(peer: &Peer) -> anyhow::Result<BlockingAdmin> {
    Ok(Admin::connect(AdminConfig::new(&peer.address()))?.blocking())
}

pub(crate) fn create_topic(peer: &Peer, topic: &str, partitions: u32) -> anyhow::Result<()> {
    create(peer, NewTopic::new(topic, i32::try_from(partitions)?))
}

/// Creates a topic with custom configuration.
pub(crate) fn create(peer: &Peer, topic: NewTopic) -> anyhow::Result<()> {
    for (name, result) in admin(peer)?.create_topics(vec![topic])? {
        result.with_context(|| format!("cannot create topic {name}"))?;
    }
    Ok(())
}

/// Deletes a topic and waits until its segments are removed, freeing disk and page cache for the next run.
pub(crate) fn delete_topic(peer: &Peer, topic: &str) -> anyhow::Result<()> {
    delete_topic_from(std::slice::from_ref(peer), topic)
}

/// As [`delete_topic`], for the nodes of a cluster.
pub(crate) fn delete_topic_from(nodes: &[Peer], topic: &str) -> anyhow::Result<()> {
    for (name, result) in admin(nodes.first().context("a cluster has nodes")?)?.delete_topics(&[topic])? {
        result.with_context(|| format!("cannot delete topic {name}"))?;
    }
    for dir in nodes.iter().map(Peer::data_dir) {
        clock::until(DELETED, Duration::from_millis(10), || {
            let left = folders(&dir)?.into_iter().any(|name| name.starts_with(&format!("{topic}-")));
            Ok((!left).then_some(()))
        })
        .with_context(|| format!("segments of {topic} stay in {}", dir.display()))?;
    }
    Ok(())
}

fn folders(dir: &Path) -> anyhow::Result<BTreeSet<String>> {
    let entries = std::fs::read_dir(dir)?;
    Ok(entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok()).collect())
}
