//! Reads the records of a stream or table as batches of changes.

use std::sync::Arc;

use tidemill_sql_core::schema::{Needed, SqlType, extended};
use tidemill_sql_core::value::{Rounding, Row, Value, nulls};
use tidemill_sql_ksql::ast::SourceKind;
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::{
    Key, Lowering, LoweringError, ReadOptions, RecordTime, put_behind_value, read_source,
};
use tidemill_streams::{ProcessError, Processor, Record};

use super::Messages;
use super::batch::{ChangeBatch, Context};
use crate::View;
use crate::operators::{Change, Message};
use crate::plan::{Scan, UPSERT_COLUMNS};

pub(super) fn lower(
    lowering: &Lowering,
    scan: &Scan,
    view: &View,
    batch: ChangeBatch,
) -> Result<Messages, LoweringError> {
    let source = &view.sources[&scan.source];
    // All scans of a topic get the rows that the first one decodes.
    let needs_all_columns = view.shares_topic(source);
    // The stored rows of a partitioned view have all columns of their change events.
    let has_whole_rows = source.has_change_events() && view.plan.execution.is_partitioned();
    let mut needed = if needs_all_columns || has_whole_rows { Needed::Whole } else { Needed::default() };
    let names = scan
        .columns
        .iter()
        .map(|column| &column.name)
        .chain(source.timestamp.as_ref().map(|time| &time.name));
    names.for_each(|name| needed.add(&[name], &Needed::Whole));
    let all = extended(&source.schema, source.topic.key.window.is_some());
    let locate = |wanted: &crate::plan::Field| {
        Some((all.value().position(|column| column.name == wanted.name)?, wanted.kind.clone()))
    };
    let columns = scan
        .columns
        .iter()
        .map(locate)
        .collect::<Option<_>>()
        .ok_or(LoweringError::InvalidPlan("a source lacks a column"))?;
    let batcher = ScanProcessor { source: Arc::clone(source), columns, batch, record_count: 0 };
    let record_time = if source.kind == SourceKind::Table { RecordTime::Kafka } else { RecordTime::Event };
    let options = ReadOptions {
        record_time,
        spread_warning: view.spread_warning(),
        reader_keeps_rows: view.plan.has_one_changelog(),
    };
    let records = read_source(lowering, source, &needed, options)?;
    Ok(records.process_in_batches(move || batcher.clone(), &[]))
}

#[derive(Clone)]
struct ScanProcessor {
    source: Arc<Source>,
    /// The positions in the rows of the source.
    columns: Vec<(usize, SqlType)>,
    batch: ChangeBatch,
    /// Numbers the upserts. Offsets cannot, because one record can cause several, as a TRUNCATE does.
    record_count: i64,
}

/// Gives a decimal the scale of its column, so that equal values have equal encodings.
fn normalized(value: &Value, kind: &SqlType) -> Value {
    match (value, kind) {
        (Value::Decimal(number), SqlType::Decimal { scale, .. }) => {
            Value::Decimal(number.with_scale(*scale, Rounding::HalfUp).unwrap_or(*number))
        }
        _ => value.clone(),
    }
}

impl ScanProcessor {
    /// Returns a row that has only the key of a tombstone.
    fn deleted(&self, key: &Key) -> Row {
        let mut row: Vec<Value> = nulls(self.source.schema.value().count());
        put_behind_value(&self.source, key, [const { Value::Null }; 3], |value| row.push(value));
        row.into()
    }
}

impl Processor<Key, Option<Row>, (), Message> for ScanProcessor {
    fn process(
        &mut self,
        record: Record<Key, Option<Row>>,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        let is_table = self.source.kind == SourceKind::Table;
        self.record_count += 1;
        if is_table && record.key.is_null() && record.value.is_none() {
            // A `TRUNCATE`.
            self.batch.push(Change { row: nulls(self.columns.len() + UPSERT_COLUMNS.len()), weight: 1 });
            return Ok(());
        }
        let upsert = [
            Value::Boolean(record.value.is_some()),
            Value::Integer(context.input_partition()),
            Value::Bigint(self.record_count),
            Value::Bigint(record.timestamp),
        ];
        // As in other queries, a stream record without a value is no row.
        let Some(row) = record.value.or_else(|| is_table.then(|| self.deleted(&record.key))) else {
            return Ok(());
        };
        let values = self.columns.iter().map(|(position, kind)| normalized(&row[*position], kind));
        // An iterator of known length is collected with one allocation.
        let row = if is_table { values.chain(upsert).collect() } else { values.collect() };
        self.batch.push(Change { row, weight: 1 });
        self.batch.forward_if_full(context);
        Ok(())
    }

    fn end_run(&mut self, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
        self.batch.forward(context);
        Ok(())
    }
}
