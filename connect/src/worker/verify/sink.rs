//! Compares the targets of a sink with its topics.
//!
//! ```text
//! note the end offsets -> read the topics up to them -> wait until the sink has written them -> read the target
//!                      -> compare -> excuse the keys written since
//! ```
//!
//! The sink's own tasks repair a target: they read its topics again, and then delete the extra rows.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::retention::TopicLog;
use tidemill_connect_api::{OpenTarget, Record, RowChange, TargetKind, TargetReader, TargetRow};

use super::comparison::TableComparison;
use super::job::VerificationContext;
use super::report::{RowDifference, SharedReport, TableResult};
use crate::converters::is_outage;
use crate::transforms::Routing;
use crate::worker::conversion::RecordConversion;
use crate::worker::sink::{RepairRequester, SinkCheckpoints, subscribed_topics};
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;
use crate::worker::task_thread::ConnectorCalls;

/// The limits of the records that a reader gets at once, and of the rows that it deletes.
const BATCH_RECORDS: usize = 2000;
const BATCH_BYTES: usize = 4 * 1024 * 1024;
/// A sink that has not advanced for this long is compared as it is.
const STALL_LIMIT: Duration = Duration::from_secs(30);

/// Compares every target, and repairs those that differ if asked to.
pub(super) fn verify(run: &VerificationContext<'_>, repair: bool) -> Result<(), TaskError> {
    let mut sink = SinkComparison::open(run)?;
    let targets = sink.targets()?;
    if targets.is_empty() {
        return Err(TaskError::Incomparable(
            "none of its topics exists; check topics or topics.regex".to_owned(),
        ));
    }
    run.progress.0.lock().total_tables = targets.len();
    for target in &targets {
        let result = sink.compare(target, ExtraRows::Keep)?;
        run.progress.0.lock().tables.push(result);
    }
    if !repair {
        return Ok(());
    }
    let checkpoints = SinkCheckpoints::new(run.job);
    let differing = run.progress.differing();
    let is_wrong = |index: &usize| {
        let target = &targets[*index];
        let is_reported = || target.topics.iter().any(|topic| checkpoints.is_reported(topic));
        // A second read would duplicate the rows of an appending sink.
        target.open.kind != TargetKind::Stream && (differing.contains(index) || is_reported())
    };
    let wrong: Vec<usize> = (0..targets.len()).filter(is_wrong).collect();
    for &index in &wrong {
        sink.request_repair(&targets[index])?;
    }
    for index in wrong {
        sink.wait_until_repaired(&targets[index])?;
        let remaining = sink.compare(&targets[index], ExtraRows::Keep)?.differing;
        run.progress.0.lock().tables[index].remaining = Some(remaining);
    }
    for target in targets.iter().filter(|target| target.open.kind == TargetKind::Table) {
        run.call(checkpoints.note_only_topics(&target.open.name, &target.topics))?;
    }
    Ok(())
}

/// The action of a comparison on target rows that are in none of the topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::worker) enum ExtraRows {
    Keep,
    Delete,
}

/// Compares the target of each topic with all of its topics, and returns the number of extra rows for each.
pub(in crate::worker) fn find_extra_rows(
    job: &TaskJob,
    calls: &Arc<ConnectorCalls>,
    topics: &[String],
    extra: ExtraRows,
) -> Result<Vec<Result<u64, TaskError>>, TaskError> {
    let run = VerificationContext::new(job, calls, SharedReport::default())?;
    let mut sink = SinkComparison::open(&run)?;
    let targets = sink.targets()?;
    let mut results = Vec::new();
    for topic in topics {
        let target = targets.iter().find(|target| target.topics.contains(topic));
        let result = target.map_or(Ok(0), |target| sink.count_extra_rows(target, extra));
        if result.is_err() {
            // The reader may be within a failed transaction.
            sink = SinkComparison::open(&run)?;
        }
        results.push(result);
    }
    Ok(results)
}

/// A table or index, with the topics that the sink writes to it.
struct VerifiedTarget {
    open: OpenTarget,
    topics: Vec<String>,
}

struct SinkComparison<'a> {
    run: &'a VerificationContext<'a>,
    reader: Box<dyn TargetReader>,
    conversion: RecordConversion,
}

impl<'a> SinkComparison<'a> {
    fn open(run: &'a VerificationContext<'a>) -> Result<Self, TaskError> {
        let job = run.job;
        let reader = run.call(job.plugin.target_reader(&job.context()?))?;
        let reader = reader.filter(|_| Routing::of(&job.connector_config) != Routing::ByRecord);
        let reason = "only a sink that writes each topic to one table or index can be verified";
        let reader = reader.ok_or_else(|| TaskError::Incomparable(reason.to_owned()))?;
        Ok(Self { run, reader, conversion: RecordConversion::new(job)? })
    }

    fn targets(&mut self) -> Result<Vec<VerifiedTarget>, TaskError> {
        let mut targets: BTreeMap<String, VerifiedTarget> = BTreeMap::new();
        self.run.progress.begin("finding the targets".to_owned());
        for name in self.run.call(subscribed_topics(self.run.job, &self.run.job.inspector()?))? {
            let Some(log) = self.run.scan.describe(&name)? else { continue };
            let newest = self.newest(&log)?;
            let last_target = SinkCheckpoints::new(self.run.job).last_target_name(&log);
            let open = self.run.call(self.reader.open(&newest, last_target.as_deref()))?;
            let target = targets
                .entry(open.name.clone())
                .or_insert_with(|| VerifiedTarget { open, topics: Vec::new() });
            target.topics.push(name);
        }
        Ok(targets.into_values().collect())
    }

    /// Returns the last record that has a row. For a topic without one, that is a tombstone.
    fn newest(&mut self, log: &TopicLog) -> Result<Record, TaskError> {
        let newest = self.run.scan.newest_row(log, &mut self.conversion, None, None)?;
        let topic = crate::transforms::routed_topic(&self.run.job.connector_config, &log.name);
        let tombstone = || Record::new(topic.into(), tidemill_connect_api::Datum::NULL);
        Ok(newest.unwrap_or_else(tombstone))
    }

    fn count_extra_rows(&mut self, target: &VerifiedTarget, extra: ExtraRows) -> Result<u64, TaskError> {
        self.check_complete(target)?;
        let result = self.compare(target, extra)?;
        tracing::info!(
            target = result.table,
            differing = result.differing,
            ?extra,
            "searched a target for extra rows"
        );
        Ok(result.extra)
    }

    fn compare(&mut self, target: &VerifiedTarget, extra_rows: ExtraRows) -> Result<TableResult, TaskError> {
        let names = target.topics.clone();
        let mut result = TableResult::new(&target.open.name, names);
        if target.open.kind == TargetKind::Stream {
            return Ok(result.skip("the sink appends its records, so they have no key to compare by"));
        }
        let mut comparison = TableComparison::default();
        let mut compared = Vec::new();
        let mut newest = Vec::new();
        for topic in &target.topics {
            let Some(log) = self.run.scan.describe(topic)? else { continue };
            self.wait_until_written(&log)?;
            newest.push(self.newest(&log)?);
            compared.push(log);
        }
        // The newest row of all topics determines the key and the columns.
        let newest =
            newest.into_iter().max_by_key(|record| (!record.value.value.is_null(), record.timestamp));
        let Some(newest) = newest else { return Ok(result.skip("its topics were deleted")) };
        let existing_name = target.open.exists.then_some(target.open.name.as_str());
        let exists = self.run.call(self.reader.open(&newest, existing_name))?.exists;
        for log in &compared {
            self.read_topic(log, |partition| log.range(partition), |change| comparison.add_change(change))?;
            comparison.end_topic();
        }
        self.run.progress.begin(format!("reading {}", target.open.name));
        while exists
            && let rows = self.run.call(self.reader.rows())?
            && !rows.is_empty()
        {
            self.run.progress.count(rows.len());
            rows.iter().try_for_each(|row| comparison.add_row(row))?;
        }
        result.rows = comparison.rows;
        self.run.progress.begin(format!("comparing {}", target.open.name));
        let mut suspects = comparison.suspects()?;
        for before in compared.iter().filter(|_| suspects.count > 0).collect::<Vec<_>>() {
            let Some(log) = self.run.scan.describe(&before.name)? else { continue };
            let later = |partition| before.range(partition).end..log.range(partition).end;
            self.read_topic(&log, later, |change| suspects.excuse(change))?;
        }
        let mut extra: Vec<TargetRow> = Vec::new();
        result.changed = suspects.finish(|difference, row| {
            let is_extra = difference == RowDifference::OnlyInTable;
            if !is_extra || target.open.kind == TargetKind::Table {
                result.add(&row.key, difference);
                if is_extra && extra_rows == ExtraRows::Delete {
                    extra.push(row);
                }
            }
            if extra.len() >= BATCH_RECORDS {
                self.run.call(self.reader.delete(&std::mem::take(&mut extra)))?;
            }
            Ok(())
        })?;
        if !extra.is_empty() {
            self.run.call(self.reader.delete(&extra))?;
        }
        Ok(result)
    }

    /// Visits the changes in a range of each partition. A record that cannot be converted has not reached the target.
    fn read_topic(
        &mut self,
        log: &TopicLog,
        offsets: impl Fn(i32) -> Range<i64>,
        mut visit: impl FnMut(&RowChange) -> Result<(), TaskError>,
    ) -> Result<(), TaskError> {
        let Self { run, reader, conversion } = self;
        run.progress.begin(format!("reading topic {}", log.name));
        let mut flush = |records: &mut Vec<Record>| {
            run.progress.count(records.len());
            let changes = run.call(reader.changes(&std::mem::take(records)))?;
            changes.iter().try_for_each(&mut visit)
        };
        let mut records = Vec::new();
        let mut size = 0;
        for &partition in log.offsets.keys() {
            run.scan.read(log, partition, offsets(partition), |raw| {
                match conversion.read(&raw) {
                    Err((_, error)) if is_outage(&error) => return Err(TaskError::Registry(error)),
                    read => records.extend(read.ok().flatten()),
                }
                size += raw.value.map_or(0, <[u8]>::len);
                if records.len() < BATCH_RECORDS && size < BATCH_BYTES {
                    return Ok(());
                }
                size = 0;
                flush(&mut records)
            })?;
        }
        flush(&mut records)
    }

    /// Waits until the sink has written a log, or has stopped advancing.
    fn wait_until_written(&self, log: &TopicLog) -> Result<(), TaskError> {
        self.run.progress.begin(format!("waiting for the sink to write topic {}", log.name));
        let checkpoints = SinkCheckpoints::new(self.run.job);
        let clock = &self.run.job.shared.clock;
        let mut last_unwritten = i64::MAX;
        let mut advanced = clock.now().monotonic;
        loop {
            let unwritten = checkpoints.unwritten(log);
            if unwritten != last_unwritten {
                last_unwritten = unwritten;
                advanced = clock.now().monotonic;
            }
            let is_stalled =
                clock.now().monotonic - advanced > STALL_LIMIT || checkpoints.is_stopped(&log.name);
            if unwritten == 0 || is_stalled || self.run.check_running().is_err() {
                return Ok(());
            }
            self.run.pause()?;
        }
    }

    /// Rejects a target whose topics have lost rows, which a repair would delete.
    fn check_complete(&self, target: &VerifiedTarget) -> Result<(), TaskError> {
        for name in &target.topics {
            let Some(log) = self.run.scan.describe(name)? else { continue };
            let inspector = self.run.job.inspector()?;
            if self.run.call(async { inspector.has_lost_rows(&log).await.map_err(TaskError::Topics) })? {
                let reason = format!("topic {name} has lost rows; repair its source first, then this sink");
                return Err(TaskError::Incomparable(reason));
            }
        }
        Ok(())
    }

    /// Has the sink's tasks repair a target.
    fn request_repair(&self, target: &VerifiedTarget) -> Result<(), TaskError> {
        let checkpoints = SinkCheckpoints::new(self.run.job);
        self.run.check_running()?;
        self.check_complete(target)?;
        target
            .topics
            .iter()
            .try_for_each(|name| self.run.call(checkpoints.request_repair(name, RepairRequester::User)))
    }

    fn wait_until_repaired(&self, target: &VerifiedTarget) -> Result<(), TaskError> {
        let checkpoints = SinkCheckpoints::new(self.run.job);
        self.run.progress.begin(format!("waiting for the repair of {}", target.open.name));
        let clock = &self.run.job.shared.clock;
        let mut running = clock.now().monotonic;
        while let Some(topic) = target.topics.iter().find(|topic| checkpoints.is_repairing(topic)) {
            self.run.check_running()?;
            if !checkpoints.is_stopped(topic) {
                running = clock.now().monotonic;
            } else if clock.now().monotonic - running > STALL_LIMIT {
                let reason = format!("the sink has stopped reading topic {topic}; its status has the cause");
                return Err(TaskError::Incomparable(reason));
            }
            self.run.pause()?;
        }
        Ok(())
    }
}
