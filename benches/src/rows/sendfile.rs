//! Measures plain `sendfile` on a stored segment: the upper bound for any broker that serves fetches with it.

use std::path::{Path, PathBuf};

use crate::bench::{Bench, progress};
use crate::clients::Ran;
use crate::loopback::Reader;
use crate::measure::median;

/// Kafka's default send buffer size; Tidemill uses the system default.
const KAFKAS_SEND_BUFFER: u32 = 102_400;
/// Drops clean pages of the cache; root only.
const DROP_CACHES: &str = "/proc/sys/vm/drop_caches";

/// Throughput and CPU cost, in stored bytes.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Sendfile {
    /// The better result of Kafka's send buffer size and the system default.
    pub(super) megabytes_per_second: f64,
    /// CPU seconds of the sending thread, with the system default buffer and a reader paced like the row's.
    pub(super) cpu_per_gigabyte: f64,
}

/// Sends a partition's first segment over loopback once per run, from the page cache or from disk. `reader`
/// imitates the row's clients.
pub(super) fn measure(
    bench: &Bench,
    partition: &Path,
    is_cold: bool,
    reader: Reader,
) -> anyhow::Result<Sendfile> {
    let segment = partition.join("00000000000000000000.log");
    let run = |send_buffer, reader| {
        let mut runs = Vec::new();
        for _ in 0..bench.settings.runs {
            if is_cold {
                drop_caches()?;
            }
            runs.push(bench.programs.send_file(&segment, send_buffer, reader)?);
        }
        let of = |value: fn(&Ran) -> f64| median(runs.iter().map(value).collect());
        let found = Sendfile {
            megabytes_per_second: of(|ran| ran.records as f64 / 1e6 / ran.seconds),
            cpu_per_gigabyte: of(|ran| (ran.user_seconds + ran.system_seconds) / (ran.records as f64 / 1e9)),
        };
        progress(&format!("sendfile, buffer {send_buffer}, cold: {is_cold}, {reader:.0?}: {found:.3?}"));
        anyhow::Ok(found)
    };
    let (own, kafkas) = (run(0, Reader::default())?, run(KAFKAS_SEND_BUFFER, Reader::default())?);
    let paced = if reader.pace > 0.0 { run(0, reader)? } else { own };
    let megabytes_per_second = own.megabytes_per_second.max(kafkas.megabytes_per_second);
    Ok(Sendfile { megabytes_per_second, cpu_per_gigabyte: paced.cpu_per_gigabyte })
}

/// Bytes in the segments of a topic.
pub(super) fn stored_bytes(data_dir: &Path, topic: &str) -> anyhow::Result<u64> {
    let mut total = 0;
    for partition in paths(data_dir)? {
        let name = partition.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        if name.rsplit_once('-').is_none_or(|(of, _)| of != topic) {
            continue;
        }
        for file in paths(&partition)? {
            if file.extension().is_some_and(|extension| extension == "log") {
                total += file.metadata()?.len();
            }
        }
    }
    anyhow::ensure!(total > 0, "{} holds nothing of {topic}", data_dir.display());
    Ok(total)
}

fn paths(dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
    Ok(std::fs::read_dir(dir)?.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>()?)
}

/// Flushes dirty pages and drops the page cache. Requires root.
pub(super) fn drop_caches() -> anyhow::Result<()> {
    rustix::fs::sync();
    std::fs::write(DROP_CACHES, "3")
        .map_err(|source| anyhow::anyhow!("cannot write to {DROP_CACHES}: {source}; run as root"))
}
