//! Whole clusters in a seeded simulation. The brokers are the real ones, on a simulated clock, disk and network (`turmoil`).
//!
//! `nodes` runs them, `faults` breaks them, and `workload` uses them through `client`. A run passes if the history checker
//! finds no anomaly, the cluster recovers in time, and all replicas end with the same log. `backups` has the
//! faults that take a node back in time, and `table` checks a compacted topic. TLS, the scrub and the threads of the write
//! path are not simulated.
//!
//! `make simulate` runs many seeds, and `SEED=n make simulate` replays one. Seeding Tokio's scheduler needs
//! `--cfg tokio_unstable`, which `.cargo/config.toml` sets. Without it, a run is valid but not repeatable.

mod backups;
mod client;
mod faults;
mod nodes;
mod table;
mod workload;

use std::cell::Cell;
use std::process::Command;
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemill_environment::{Random, SeededRandom};

use self::faults::Faults;
use self::nodes::Nodes;
use self::workload::{Phase, Workload};

/// The simulated time in which faults occur.
const FAULT_TIME: Duration = Duration::from_secs(15);
/// The simulated time that the cluster gets to start, and to recover.
const RECOVERY_TIME: Duration = Duration::from_secs(40);

/// The variable that names the bug for a child process, and the prefix of that process's result.
const BUG: &str = "SIMULATION_BUG";
const OUTCOME: &str = "outcome: ";

/// A defect that a test switches on, to show that the simulation finds it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Bug {
    /// A leader commits records without waiting for its followers.
    EarlyHighWatermark,
    /// A follower keeps records that the new leader does not have.
    MissingTruncation,
    /// A coordinator acknowledges its pending writes although another broker has taken over.
    UnfencedCoordinator,
    /// A directory from a backup passes for the current one.
    TrustedBackup,
    /// A recovered quorum continues with the producer ids, epochs and ISRs that it finds.
    ReissuedIds,
    /// A replica stays in the ISR although it cannot write.
    IgnoredStorageFailure,
}

thread_local! {
    static PLANTED: Cell<Option<Bug>> = const { Cell::new(None) };
}

impl Bug {
    /// Returns `wrong` if this bug is planted.
    pub(crate) fn instead<T>(self, right: T, wrong: T) -> T {
        if PLANTED.get() == Some(self) { wrong } else { right }
    }
}

/// A run without findings.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Run {
    acknowledged: u64,
    faults: usize,
    history_checksum: u32,
}

fn run(seed: u64) -> Result<Run, String> {
    let mut random = SeededRandom::new(seed);
    let mut sim = turmoil::Builder::new()
        .rng_seed(random.next_u64())
        .enable_random_order()
        .simulation_duration(Duration::MAX)
        .tick_duration(Duration::from_millis(5))
        .max_message_latency(Duration::from_millis(5 + random.below(40)))
        .tcp_capacity(1024)
        .build();
    let nodes = Nodes::start(&mut sim, &mut random);
    let workload = Rc::new(Workload::new(nodes.count()));
    sim.client("clients", Rc::clone(&workload).run(random.next_u64()));
    let mut faults = Faults::new(&nodes, random);

    let wait_until = |sim: &mut turmoil::Sim<'_>, goal: &str, is_reached: &dyn Fn() -> Result<(), String>| {
        let deadline = sim.elapsed() + RECOVERY_TIME;
        while let Err(obstacle) = is_reached() {
            if sim.elapsed() > deadline {
                return Err(format!("{goal} within {RECOVERY_TIME:?}: {obstacle}"));
            }
            nodes.advance(sim, Duration::from_millis(100))?;
        }
        Ok(())
    };
    wait_until(&mut sim, "the cluster did not start", &|| {
        workload.is_in(Phase::Working).and(nodes.are_in_sync())
    })?;
    let end = sim.elapsed() + FAULT_TIME;
    while sim.elapsed() < end {
        faults.step(&mut sim)?;
        nodes.advance(&mut sim, Duration::from_millis(25))?;
    }
    faults.end_all(&mut sim);
    wait_until(&mut sim, "the cluster did not recover", &|| nodes.are_in_sync())?;
    workload.enter(Phase::Finishing);
    wait_until(&mut sim, "the clients did not finish", &|| workload.is_in(Phase::Done))?;
    let (statistics, history) = workload.check()?;
    wait_until(&mut sim, "the replicas did not converge", &|| nodes.have_equal_logs())?;
    Ok(Run {
        acknowledged: statistics.acknowledged,
        faults: faults.count(),
        history_checksum: crc32c::crc32c(history.as_bytes()),
    })
}

/// Runs a seed in a new process, as `SEED=` does. Tokio drops the tasks of a crashed node in the order of their ids, which
/// count up for the whole process, so only a process's first run is repeatable.
fn run_apart(seed: u64, bug: Option<Bug>) -> Result<Run, String> {
    let mut child = Command::new(std::env::current_exe().unwrap());
    child.args(["--exact", "simulation::seeds_are_clean", "--nocapture"]).env("SEED", seed.to_string());
    let output = child.env(BUG, serde_json::to_string(&bug).unwrap()).output().unwrap();
    match String::from_utf8_lossy(&output.stdout).lines().find_map(|line| line.split_once(OUTCOME)) {
        Some((_, outcome)) => serde_json::from_str(outcome).unwrap(),
        None => Err(String::from_utf8_lossy(&output.stderr).into_owned()),
    }
}

fn run_here(seed: u64) {
    PLANTED.set(std::env::var(BUG).ok().and_then(|bug| serde_json::from_str(&bug).unwrap()));
    let _logging = nodes::log_with_simulated_time();
    let outcome = run(seed);
    println!("{OUTCOME}{}", serde_json::to_string(&outcome).unwrap());
    assert!(outcome.is_ok(), "SEED={seed}: {}", outcome.unwrap_err());
}

fn variable(name: &str) -> Option<u64> {
    std::env::var(name).ok().filter(|text| !text.is_empty()).map(|text| text.parse().expect("a number"))
}

/// Returns the number of seeds for a simulation: `full` in `make simulate`, which sets `SEEDS`, and otherwise a tenth.
pub(crate) fn scaled_seeds(full: u64) -> u64 {
    if variable("SEEDS").is_some() { full } else { full / 10 }
}

#[test]
fn seeds_are_clean() {
    if let Some(seed) = variable("SEED") {
        return run_here(seed);
    }
    let first = variable("FIRST_SEED").unwrap_or(0);
    let end = first + variable("SEEDS").unwrap_or(2);
    let next = AtomicU64::new(first);
    let runs = Mutex::new(Vec::new());
    let findings = Mutex::new(Vec::new());
    let work = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= end || findings.lock().len() >= 10 {
                return;
            }
            match run_apart(seed, None) {
                Ok(run) => runs.lock().push((run.acknowledged, run.faults)),
                Err(finding) => findings.lock().push(format!("SEED={seed}: {finding}")),
            }
        }
    };
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| (0..threads).for_each(|_| drop(scope.spawn(work))));
    let runs = runs.into_inner();
    let findings = findings.into_inner();
    let (acknowledged, faults) = runs.iter().fold((0, 0), |sum, run| (sum.0 + run.0, sum.1 + run.1));
    println!(
        "simulation: {} clean seeds from {first}, {faults} faults, {acknowledged} acknowledged records",
        runs.len()
    );
    assert!(findings.is_empty(), "{}", findings.join("\n\n"));
    assert!(acknowledged > 20 * (end - first), "the clients made too little progress");
}

#[cfg(tokio_unstable)]
#[test]
fn a_seed_repeats_exactly() {
    for seed in 0..scaled_seeds(20) {
        assert_eq!(run_apart(seed, None).unwrap(), run_apart(seed, None).unwrap(), "seed {seed}");
    }
}

#[cfg(tokio_unstable)]
#[test]
fn planted_bugs_are_found() {
    // Each search starts at a seed that is known to find the bug. A change to the broker may need later seeds.
    let searches = [
        (Bug::EarlyHighWatermark, 1),
        (Bug::MissingTruncation, 2),
        (Bug::UnfencedCoordinator, 37),
        (Bug::ReissuedIds, 40),
        (Bug::TrustedBackup, 1),
        (Bug::IgnoredStorageFailure, 8),
    ];
    for (bug, first_seed) in searches {
        let finding_of = |seed| Some((seed, run_apart(seed, Some(bug)).err()?));
        let (seed, finding) = (first_seed..first_seed + 500).find_map(finding_of).expect("a finding");
        assert!(run_apart(seed, None).is_ok(), "seed {seed} fails without {bug:?} too");
        let summary = finding.lines().find(|line| line.starts_with("FOUND")).or(finding.lines().next());
        println!("simulation: {bug:?} is found by seed {seed}: {}", summary.unwrap_or_default());
    }
}
