//! Sends the rows of a file in order, one request at a time. The next request is converted meanwhile.

use std::collections::BTreeSet;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use anyhow::Context;
use tidemill_sql::responses::LoadRequest;
use tidemill_sql_files::load::{LoadError, LoadPlan, RejectedRow};

use super::source::Source;
use crate::output::{self, counted, printable};
use crate::sql::SqlClient;

#[derive(Debug, Default)]
pub(super) struct RowCounts {
    pub(super) written: u64,
    pub(super) rejected: u64,
}

#[derive(Default)]
struct Part {
    rows: Vec<u8>,
    /// The rows of the same lines that could not be converted.
    rejected: Vec<RejectedRow>,
}

fn convert(plan: &LoadPlan, source: &Source, parts: SyncSender<Part>) -> Result<(), LoadError> {
    let open = || source.pass("loading");
    let mut converter = plan.converter(&open)?;
    loop {
        let mut part = Part::default();
        let has_more = converter.fill(&mut part.rows, &mut part.rejected)?;
        // The receiver ends after a failure of its own.
        if parts.send(part).is_err() || !has_more {
            return Ok(());
        }
    }
}

fn write(
    server: &SqlClient,
    head: &LoadRequest,
    parts: Receiver<Part>,
    source: &Source,
    counts: &mut RowCounts,
) -> anyhow::Result<()> {
    let mut warnings = BTreeSet::new();
    for Part { rows, mut rejected } in parts {
        let first_line =
            String::from_utf8_lossy(rows.split(|byte| *byte == b'\t').next().unwrap_or_default());
        let response = server
            .load(head, &rows)
            .with_context(|| format!("cannot write the rows from line {first_line}"))?;
        counts.written += response.written;
        rejected.extend(response.rejected);
        rejected.sort_by_key(|row| row.place.line);
        counts.rejected += rejected.len() as u64;
        source.progress.suspend(|| {
            rejected.iter().for_each(|row| {
                eprintln!("{}", printable(&format!("rejected {}: {}", row.place, row.reason)))
            });
            response
                .warnings
                .into_iter()
                .filter(|warning| warnings.insert(warning.clone()))
                .for_each(|warning| output::warn(&warning));
        });
    }
    Ok(())
}

pub(super) fn send(
    server: &SqlClient,
    head: &LoadRequest,
    plan: &LoadPlan,
    source: &Source,
) -> anyhow::Result<RowCounts> {
    let (sender, parts) = sync_channel(1);
    let mut counts = RowCounts::default();
    let outcome = std::thread::scope(|scope| {
        let converting = scope.spawn(|| convert(plan, source, sender));
        let written = write(server, head, parts, source, &mut counts);
        let converted = converting.join().expect("the conversion does not panic");
        written.and(converted.with_context(|| format!("cannot load {source}")))
    });
    source.hide_progress();
    outcome.with_context(|| {
        format!("the load has stopped after {}, which stay written", counted(counts.written, "row"))
    })?;
    Ok(counts)
}
