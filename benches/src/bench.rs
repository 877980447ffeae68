//! One run of the benchmark: its settings, the loop that measures a row, and the results so far.

use std::cell::{Ref, RefCell};
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use regex::Regex;

use crate::clients::Programs;
use crate::clock;
use crate::figures::{Figure, Sample};
use crate::peers::{Durability, Peer, Side, own_binary};
use crate::tuning::HEAP_FACTOR;
use crate::{report, rows};

/// Free disk space that a full run needs: several gigabyte-sized rounds on both brokers.
const DISK_BYTES: u64 = 15_000_000_000;
const RUNS: usize = 3;
/// The peer of the rows that compare with [`released_binary`](crate::peers::released_binary).
pub(crate) const LAST_RELEASE: &str = "release 0.2";

/// The scope of a run, read from environment variables.
#[derive(Debug)]
pub(crate) struct Settings {
    /// `BENCH_ROWS`: the rows whose names match, in place of the standard ones.
    rows: Option<Regex>,
    /// `BENCH_RUNS`: the timed runs of each side in each row.
    pub(crate) runs: usize,
    /// `BENCH_SCALE`: shorter runs for development; 1 by default.
    scale: f64,
    /// `BENCH_PEERS=0` measures Tidemill alone, for profiling.
    pub(crate) has_peers: bool,
    /// `BENCH_PARTITIONED=1` runs the Nexmark views with partitioned execution.
    pub(crate) is_partitioned: bool,
}

impl Settings {
    pub(crate) fn from_environment() -> anyhow::Result<Self> {
        let value = |name: &str| std::env::var(name).ok().filter(|text| !text.is_empty());
        if let Some(text) = value("BENCH_HEAP_FACTOR") {
            let factor = text.parse().context("BENCH_HEAP_FACTOR")?;
            HEAP_FACTOR.get_or_init(|| factor);
        }
        Ok(Self {
            rows: value("BENCH_ROWS").map(|text| Regex::new(&text)).transpose().context("BENCH_ROWS")?,
            runs: value("BENCH_RUNS").map_or(Ok(RUNS), |text| text.parse()).context("BENCH_RUNS")?,
            scale: value("BENCH_SCALE").map_or(Ok(1.0), |text| text.parse()).context("BENCH_SCALE")?,
            has_peers: value("BENCH_PEERS").is_none_or(|text| text != "0"),
            is_partitioned: value("BENCH_PARTITIONED").is_some_and(|text| text != "0"),
        })
    }

    /// Returns whether this is the run whose figures are published.
    pub(crate) fn is_standard(&self) -> bool {
        self.rows.is_none()
            && self.has_peers
            && !self.is_partitioned
            && self.runs == RUNS
            && self.scale == 1.0
            && HEAP_FACTOR.get().is_none()
    }

    /// Scales a record count, to a minimum of 1,000.
    pub(crate) fn records(&self, full: u64) -> u64 {
        ((full as f64 * self.scale) as u64).max(1_000)
    }
}

/// The name of a row, its peer and its warm-up.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Plan<'a> {
    /// `group/name`.
    pub(crate) name: &'a str,
    pub(crate) peer: Option<&'static str>,
    /// The untimed rounds before the timed ones.
    pub(crate) warm_ups: usize,
}

impl<'a> Plan<'a> {
    pub(crate) fn new(name: &'a str, peer: &'static str) -> Self {
        Self { name, peer: Some(peer), warm_ups: 0 }
    }

    pub(crate) fn warm_ups(self, warm_ups: usize) -> Self {
        Self { warm_ups, ..self }
    }
}

/// A measured row.
#[derive(Debug, Clone)]
pub(crate) struct Row {
    pub(crate) name: String,
    pub(crate) peer: Option<&'static str>,
    pub(crate) figures: Vec<Figure>,
}

/// A run of the benchmark.
pub(crate) struct Bench {
    pub(crate) settings: Settings,
    pub(crate) programs: Programs,
    rows: RefCell<Vec<Row>>,
    failures: RefCell<Vec<String>>,
}

impl Bench {
    pub(crate) fn new(settings: Settings, programs: Programs) -> anyhow::Result<Self> {
        let free = rustix::fs::statvfs(&programs.scratch)?;
        let free = free.f_bavail * free.f_frsize;
        let needed = (DISK_BYTES as f64 * settings.scale) as u64;
        ensure!(free >= needed, "{} has {free} bytes free, {needed} are needed", programs.scratch.display());
        Ok(Self { settings, programs, rows: RefCell::default(), failures: RefCell::default() })
    }

    /// Returns whether this run has a row.
    pub(crate) fn wants(&self, name: &str) -> bool {
        self.settings.rows.as_ref().map_or_else(|| rows::is_standard(name), |rows| rows.is_match(name))
    }

    /// Returns a scratch directory.
    pub(crate) fn folder(&self, name: &str) -> PathBuf {
        self.programs.scratch.join(name)
    }

    /// Calls `act` with a new Tidemill broker, which does not sync, and a directory for application state.
    pub(crate) fn with_broker<T>(
        &self,
        act: impl FnOnce(&Peer, &Path) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        self.with_broker_of(&own_binary()?, act)
    }

    /// As [`Self::with_broker`], for any release.
    pub(crate) fn with_broker_of<T>(
        &self,
        binary: &Path,
        act: impl FnOnce(&Peer, &Path) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let dir = tempfile::tempdir_in(&self.programs.scratch)?;
        // The delay would count in the time of an application that joins a group, but not in that of Flink.
        let properties = |_: &str| vec!["group.initial.rebalance.delay.ms=0".to_owned()];
        let mut broker =
            Peer::create_with(Side::Tidemill, Durability::PageCache, dir.path().join("broker"), properties)?
                .with_binary(binary);
        broker.start()?;
        act(&broker, &dir.path().join("state"))
    }

    /// Measures a wanted row in interleaved runs. No run is repeated or discarded, and a failure does not stop other rows.
    pub(crate) fn compare(&self, plan: Plan<'_>, mut run: impl FnMut(Side) -> anyhow::Result<Sample>) {
        if !self.wants(plan.name) {
            return;
        }
        let begun = clock::now();
        let mut samples = [Vec::new(), Vec::new()];
        let peer = plan.peer.filter(|_| self.settings.has_peers);
        let sides = &Side::BOTH[..1 + usize::from(peer.is_some())];
        let measured = (0..plan.warm_ups + self.settings.runs).try_for_each(|round| {
            sides.iter().zip(&mut samples).try_for_each(|(side, samples)| {
                // Writeback of an earlier run must not disturb this one.
                rustix::fs::sync();
                let sample = run(*side).context(side.name())?;
                if round >= plan.warm_ups {
                    samples.push(sample);
                }
                Ok(())
            })
        });
        self.note(
            plan.name,
            measured.map(|()| {
                let row = Row { name: plan.name.to_owned(), peer, figures: Figure::all(&samples) };
                eprintln!("bench: {:.0} s {}", begun.elapsed().as_secs_f64(), report::line(&row));
                self.rows.borrow_mut().push(row);
            }),
        );
    }

    /// Measures a wanted row that has no peer.
    pub(crate) fn measure(&self, name: &str, mut run: impl FnMut() -> anyhow::Result<Sample>) {
        self.compare(Plan { name, peer: None, warm_ups: 0 }, |_| run());
    }

    /// Records the failure of a row or of its preparation.
    pub(crate) fn note(&self, name: &str, outcome: anyhow::Result<()>) {
        if let Err(error) = outcome {
            eprintln!("bench: {name} failed: {error:#}");
            self.failures.borrow_mut().push(name.to_owned());
        }
    }

    pub(crate) fn rows(&self) -> Ref<'_, Vec<Row>> {
        self.rows.borrow()
    }

    pub(crate) fn failures(&self) -> Ref<'_, Vec<String>> {
        self.failures.borrow()
    }
}
