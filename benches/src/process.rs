//! Reads a process's CPU time, memory and file descriptors from `/proc`.

use std::path::Path;
use std::time::Instant;

use anyhow::Context;

use crate::clients::Ran;
use crate::clock;

/// The kernel's unit of CPU time in `/proc/PID/stat` (`getconf CLK_TCK`): fixed at 100 on Linux.
const TICKS_PER_SECOND: f64 = 100.0;

/// CPU seconds.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Cpu {
    pub(crate) user: f64,
    pub(crate) system: f64,
}

impl Cpu {
    /// Returns the CPU time of a running process; `self` is this one.
    pub(crate) fn of(process: &str) -> anyhow::Result<Self> {
        Self::read(process, 11)
    }

    /// Returns the CPU time of the children of a process that have ended.
    pub(crate) fn of_ended_children(process: &str) -> anyhow::Result<Self> {
        Self::read(process, 13)
    }

    /// Reads the user time at a position in `stat`, and the system time after it.
    fn read(process: &str, position: usize) -> anyhow::Result<Self> {
        let text = std::fs::read_to_string(format!("/proc/{process}/stat"))?;
        // The name in parentheses may contain spaces, so count fields after it.
        let rest = text.rsplit_once(')').context("stat has no name")?.1;
        let field = |index: usize| -> anyhow::Result<f64> {
            let ticks: f64 = rest.split_whitespace().nth(index).context("stat is short")?.parse()?;
            Ok(ticks / TICKS_PER_SECOND)
        };
        Ok(Self { user: field(position)?, system: field(position + 1)? })
    }

    pub(crate) fn total(self) -> f64 {
        self.user + self.system
    }
}

/// A point in time, and the CPU time of a process up to it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Mark {
    pub(crate) time: Instant,
    cpu: Cpu,
}

impl Mark {
    /// Samples a process now; `self` is this one.
    pub(crate) fn of(process: &str) -> anyhow::Result<Self> {
        Ok(Self { time: clock::now(), cpu: Cpu::of(process)? })
    }
}

/// Returns the elapsed and CPU time that a process spent on `records` over the given intervals.
pub(crate) fn spent(process: &str, records: u64, spans: &[(Mark, Mark)]) -> anyhow::Result<Ran> {
    let sum = |of: fn(Mark, Mark) -> f64| spans.iter().map(|(from, to)| of(*from, *to)).sum();
    Ok(Ran {
        records,
        seconds: sum(|from, to| (to.time - from.time).as_secs_f64()),
        user_seconds: sum(|from, to| to.cpu.user - from.cpu.user),
        system_seconds: sum(|from, to| to.cpu.system - from.cpu.system),
        peak_bytes: peak_resident_bytes(process)?,
        ..Ran::default()
    })
}

/// Resident memory of a process in bytes.
pub(crate) fn resident_bytes(process: &str) -> anyhow::Result<u64> {
    memory(process, "VmRSS:")
}

/// Peak resident memory of a process in bytes.
pub(crate) fn peak_resident_bytes(process: &str) -> anyhow::Result<u64> {
    memory(process, "VmHWM:")
}

fn memory(process: &str, field: &str) -> anyhow::Result<u64> {
    let text = std::fs::read_to_string(format!("/proc/{process}/status"))?;
    let line = text.lines().find(|line| line.starts_with(field)).with_context(|| format!("no {field}"))?;
    let kib: u64 = line.split_whitespace().nth(1).with_context(|| line.to_owned())?.parse()?;
    Ok(kib * 1024)
}

/// Returns the total size of the files in a directory tree, tolerating concurrent changes.
pub(crate) fn folder_bytes(folder: &Path) -> anyhow::Result<u64> {
    let mut bytes = 0;
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        bytes += match entry.metadata() {
            Ok(metadata) if metadata.is_dir() => folder_bytes(&entry.path())?,
            Ok(metadata) => metadata.len(),
            // The file was deleted after the listing.
            Err(_) => 0,
        };
    }
    Ok(bytes)
}

/// Open descriptors of a process.
pub(crate) fn descriptors(process: &str) -> anyhow::Result<usize> {
    Ok(std::fs::read_dir(format!("/proc/{process}/fd"))?.count())
}
