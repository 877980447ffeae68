//! Compares the tables of a source with its topics.
//!
//! ```text
//! note the end offsets -> read the table -> read the topic up to those offsets -> compare
//!                      -> wait until the source has passed the table's state -> excuse the keys written since
//! ```
//!
//! The table's rows pass through the connector's transforms and converters, so both sides have the same form.

use std::ops::Range;

use tidemill_client::retention::TopicLog;
use tidemill_connect_api::{DataError, DeleteRecords, RowChange, TableReader, TableTopic, TargetRow};

use super::comparison::TableComparison;
use super::digest::RowDigests;
use super::job::VerificationContext;
use super::report::{RowDifference, TableResult};
use crate::transforms::{Routing, routed_topic};
use crate::worker::conversion::RecordConversion;
use crate::worker::scan::events::{is_of_table, operation};
use crate::worker::source::RepairRequest;
use crate::worker::task_error::TaskError;

/// How long one request makes the task commit its offsets every second.
const COMMITS_MS: i64 = 10_000;

/// Compares every table, and repairs those that differ if asked to.
pub(super) fn verify(run: &VerificationContext<'_>, repair: bool) -> Result<(), TaskError> {
    let job = run.job;
    let context = job.context()?;
    let reader = run.call(job.plugin.table_reader(&context, &job.stored_offsets()))?;
    let reader = reader.filter(|_| Routing::of(&job.connector_config) != Routing::ByRecord);
    let reason = "only a source that writes each table of a database to one topic can be verified";
    let reader = reader.ok_or_else(|| TaskError::Incomparable(reason.to_owned()))?;
    let mut source = SourceComparison {
        run,
        reader,
        conversion: RecordConversion::new(job)?,
        digests: RowDigests::default(),
    };
    let tables = run.call(source.reader.tables())?;
    // A repair also deletes the keys of dropped tables, which are not listed.
    if tables.is_empty() && !repair {
        return Err(TaskError::Incomparable(
            "it captures no table; check its status, its publication and table.include.list".to_owned(),
        ));
    }
    run.progress.0.lock().total_tables = tables.len();
    for table in &tables {
        let result = source.compare(table)?;
        run.progress.0.lock().tables.push(result);
    }
    if !repair {
        return Ok(());
    }
    let differing = run.progress.differing();
    let id = job.shared.clock.now().wall_ms;
    let topics = differing.iter().map(|index| tables[*index].name.clone()).collect();
    run.progress.begin("waiting for the repair".to_owned());
    source.wait(Some(RepairRequest { id, topics, commits_until_ms: 0 }), |reader| {
        reader.is_repaired(&job.stored_offsets(), id)
    })?;
    for index in differing {
        let remaining = source.compare(&tables[index])?.differing;
        run.progress.0.lock().tables[index].remaining = Some(remaining);
    }
    Ok(())
}

struct SourceComparison<'a> {
    run: &'a VerificationContext<'a>,
    reader: Box<dyn TableReader>,
    conversion: RecordConversion,
    digests: RowDigests,
}

impl SourceComparison<'_> {
    fn compare(&mut self, table: &TableTopic) -> Result<TableResult, TaskError> {
        let topic = routed_topic(&self.run.job.connector_config, &table.name);
        let mut result = TableResult::new(&table.table, vec![topic.clone()]);
        let before = self.run.scan.describe(&topic)?;
        let mut comparison = TableComparison::default();
        self.read_table(table, &mut comparison)?;
        if let Some(log) = &before {
            self.read_topic(
                table,
                log,
                |partition| log.range(partition),
                |change| comparison.add_change(change),
            )?;
        }
        result.rows = comparison.rows;
        self.run.progress.begin(format!("comparing {}", table.table));
        let mut suspects = comparison.suspects()?;
        if suspects.count == 0 {
            return Ok(result);
        }
        self.run.progress.begin(format!("waiting for the source to stream the changes of {}", table.table));
        let offsets = self.run.job.stored_offsets();
        self.wait(None, |reader| reader.is_streamed(&offsets))?;
        if let Some(log) = &self.run.scan.describe(&topic)? {
            let compared_end = |partition| before.as_ref().map_or(0, |before| before.range(partition).end);
            let later = |partition| compared_end(partition)..log.range(partition).end;
            self.read_topic(table, log, later, |change| suspects.excuse(change))?;
        }
        result.changed = suspects.finish(|difference, row| {
            if difference != RowDifference::OnlyInTopic || table.deletes != DeleteRecords::None {
                result.add(&row.key, difference);
            }
            Ok(())
        })?;
        Ok(result)
    }

    fn read_table(&mut self, table: &TableTopic, comparison: &mut TableComparison) -> Result<(), TaskError> {
        let failed = |source: DataError| TaskError::Conversion { topic: table.name.clone(), source };
        self.run.progress.begin(format!("reading table {}", table.table));
        self.run.call(self.reader.open(table))?;
        self.digests = RowDigests::default();
        loop {
            let records = self.run.call(self.reader.rows())?;
            if records.is_empty() {
                return Ok(());
            }
            self.run.progress.count(records.len());
            for record in records {
                let Some(written) = self.conversion.write(record).map_err(|(_, error)| failed(error))? else {
                    continue;
                };
                let key = self.conversion.key.read(&written.topic, written.key.as_deref()).map_err(failed)?;
                let value =
                    self.conversion.value.read(&written.topic, written.value.as_deref()).map_err(failed)?;
                self.digests.learn(&value);
                let row = match self.digests.changes(&key, &value).pop() {
                    Some(RowChange::Put { key, digest }) => {
                        TargetRow::new(key, digest.unwrap_or_default(), String::new())
                    }
                    Some(RowChange::Add(row)) => TargetRow::new(row, 0, String::new()),
                    _ => continue,
                };
                comparison.add_row(&row)?;
            }
        }
    }

    /// Visits the changes of a table in a range of each partition.
    fn read_topic(
        &mut self,
        table: &TableTopic,
        log: &TopicLog,
        offsets: impl Fn(i32) -> Range<i64>,
        mut visit: impl FnMut(&RowChange) -> Result<(), TaskError>,
    ) -> Result<(), TaskError> {
        let failed = |source: DataError| TaskError::Conversion { topic: log.name.clone(), source };
        self.run.progress.begin(format!("reading topic {}", log.name));
        for &partition in log.offsets.keys() {
            self.run.scan.read(log, partition, offsets(partition), |record| {
                self.run.progress.count(1);
                let key = self.conversion.key.read(&log.name, record.key).map_err(failed)?;
                let value = self.conversion.value.read(&log.name, record.value).map_err(failed)?;
                // A table that has gained a key has sent all of its rows again, with keys.
                let is_superseded = table.has_keys && key.value.is_null() && operation(&value) != Some("t");
                if is_superseded || is_of_table(&value, table, &log.name) == Some(false) {
                    return Ok(());
                }
                self.digests.changes(&key, &value).iter().try_for_each(&mut visit)
            })?;
        }
        Ok(())
    }

    /// Sends a request to the task, and keeps it committing its offsets until `is_done`.
    fn wait(
        &self,
        request: Option<RepairRequest>,
        is_done: impl Fn(&dyn TableReader) -> bool,
    ) -> Result<(), TaskError> {
        let job = self.run.job;
        let offsets = &job.shared.offsets;
        let stored = || offsets.checkpoint(&job.id.connector, RepairRequest::NAME);
        let mut request: RepairRequest = request.or_else(stored).unwrap_or_default();
        while !is_done(self.reader.as_ref()) {
            self.run.check_running()?;
            let now_ms = job.shared.clock.now().wall_ms;
            if request.commits_until_ms < now_ms + COMMITS_MS / 2 {
                request.commits_until_ms = now_ms + COMMITS_MS;
                self.run.call(offsets.put(vec![offsets.checkpoint_entry(
                    &job.id.connector,
                    RepairRequest::NAME,
                    &request,
                )]))?;
            }
            self.run.pause()?;
        }
        Ok(())
    }
}
