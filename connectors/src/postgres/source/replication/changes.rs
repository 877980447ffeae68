//! Converts the logical replication stream to records, transaction by transaction, and merges in the rows of
//! incremental snapshots.

use std::collections::BTreeSet;
use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use pgwire_replication::ReplicationEvent;
use tidemill_connect_api::{Record, Value};

use super::pgoutput::{DecodeError, Message, OldRow, Relation, RelationColumn, Tuple, decode};
use super::reselect::{Request, Reselected};
use crate::postgres::source::config::options::Options;
use crate::postgres::source::config::selection::TableName;
use crate::postgres::source::events::records::{Change, Records};
use crate::postgres::source::events::source_block::Origin;
use crate::postgres::source::events::table::{Row, RowError, Table};
use crate::postgres::source::snapshot::chunks::{Chunk, WATERMARK_PREFIX};
use crate::postgres::source::snapshot::signals::Signal;
use crate::postgres::source::snapshot::window::Window;

/// The Postgres epoch (2000-01-01) in microseconds since the Unix epoch.
const EPOCH_MICROS: i64 = 946_684_800_000_000;
/// Number of recent transaction IDs to keep. It exceeds the number of commits that can be waiting for a
/// synchronous standby.
const KNOWN_TRANSACTIONS: usize = 4096;

/// Why a change cannot be converted to a record.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChangeError {
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error(transparent)]
    Row(#[from] RowError),
    #[error("received a change for table OID {0} before its Relation message")]
    UnknownTable(u32),
}

/// The state of the change stream.
pub(crate) struct Changes {
    options: Arc<Options>,
    /// Tables by OID; `None` for tables that are not captured.
    tables: HashMap<u32, Option<Arc<Table>>>,
    /// The columns of captured tables, from their latest `Relation` message.
    columns: HashMap<u32, Vec<RelationColumn>>,
    /// Enum labels that have already caused a table to be reloaded.
    new_labels: HashSet<(u32, String)>,
    pub(crate) records: Records,
    origin: Origin,
    is_in_transaction: bool,
    /// Transactions committed before this LSN are complete.
    lsn: u64,
    /// The commit LSN of the current transaction; between transactions, equal to `lsn`.
    reached_lsn: u64,
    known: VecDeque<u32>,
    /// Number of completed transactions.
    pub(crate) transactions: usize,
    /// The pending chunk of an incremental snapshot, with its table.
    window: Option<(Window, Arc<Table>)>,
    signals: Vec<Signal>,
    /// Reselected values for the next update.
    pub(super) reselected: Vec<Reselected>,
    /// The tables whose records have had a placeholder for an unchanged TOASTed value.
    pub(crate) tables_with_placeholders: BTreeSet<TableName>,
}

impl Changes {
    /// Resumes after `lsn`.
    pub(crate) fn new(options: Arc<Options>, lsn: u64) -> Self {
        let records = Records::new(&options);
        let origin = Origin { snapshot: "false", ..Origin::default() };
        Self {
            options,
            tables: HashMap::new(),
            columns: HashMap::new(),
            new_labels: HashSet::new(),
            records,
            origin,
            is_in_transaction: false,
            lsn,
            reached_lsn: lsn,
            known: VecDeque::new(),
            transactions: 0,
            window: None,
            signals: Vec::new(),
            reselected: Vec::new(),
            tables_with_placeholders: BTreeSet::new(),
        }
    }

    /// Returns the LSN up to which all changes are complete, or `None` inside a transaction.
    pub(crate) fn position(&self) -> Option<u64> {
        (!self.is_in_transaction).then_some(self.lsn)
    }

    /// Advances the position without emitting changes.
    pub(crate) fn skip_to(&mut self, lsn: u64) {
        (self.lsn, self.is_in_transaction) = (self.lsn.max(lsn), false);
        self.reach(self.lsn);
    }

    /// Returns the transaction that is being read.
    pub(crate) fn transaction(&self) -> Option<u32> {
        self.origin.transaction
    }

    /// Returns the IDs of recently read transactions.
    pub(super) fn known_transactions(&self) -> impl Iterator<Item = u32> {
        self.known.iter().copied()
    }

    /// Accepts an incremental snapshot chunk. Its rows are emitted after all changes that they already
    /// include.
    pub(super) fn open_window(&mut self, Chunk { table, window, .. }: Chunk) {
        self.window = Some((window, table));
        self.reach(self.reached_lsn);
    }

    /// Returns whether a chunk is pending.
    pub(super) fn has_window(&self) -> bool {
        self.window.is_some()
    }

    /// Returns whether the pending chunk is partly emitted.
    pub(super) fn is_window_begun(&self) -> bool {
        self.window.as_ref().is_some_and(|(window, _)| window.is_begun())
    }

    /// Discards the pending chunk.
    pub(super) fn drop_window(&mut self) {
        self.window = None;
    }

    fn reach(&mut self, lsn: u64) {
        self.reached_lsn = lsn;
        if let Some((mut window, table)) = self.window.take_if(|(window, _)| window.is_over(lsn)) {
            self.read_rows(&table, window.take_rows());
        }
    }

    fn read_rows(&mut self, table: &Table, rows: Vec<Row>) {
        let origin = Origin {
            snapshot: "incremental",
            timestamp_us: self.records.now_ms * 1000,
            lsn: self.reached_lsn,
            last_commit_lsn: self.origin.last_commit_lsn,
            ..Origin::default()
        };
        rows.into_iter().for_each(|row| self.records.change(table, &origin, Change::Read(row)));
    }

    /// Before an update, delete or truncate, emits the affected chunk rows that do not include it.
    fn precede(&mut self, relation: u32, old: Option<Tuple<'_>>) {
        if let Some((window, table)) = &mut self.window {
            let columns = self.columns.get(&relation).map(Vec::as_slice);
            let rows = window.rows_before(self.origin.transaction, relation, columns.zip(old));
            let table = Arc::clone(table);
            self.read_rows(&table, rows);
        }
    }

    /// Returns how old the last transaction is, in milliseconds.
    pub(super) fn age_ms(&self) -> i64 {
        self.records.now_ms - self.origin.timestamp_us.div_euclid(1000)
    }

    /// Takes the buffered records, and the signals of completed transactions.
    pub(crate) fn take(&mut self) -> (Vec<Record>, Vec<Signal>) {
        let signals = if self.is_in_transaction { Vec::new() } else { std::mem::take(&mut self.signals) };
        (self.records.take(), signals)
    }

    /// Returns whether this event and all later ones were committed at or after `lsn`.
    pub(super) fn is_beyond(&self, lsn: u64, event: &ReplicationEvent) -> bool {
        !self.is_in_transaction
            && match event {
                ReplicationEvent::Begin { final_lsn, .. } => final_lsn.as_u64() >= lsn,
                ReplicationEvent::KeepAlive { wal_end, .. } => wal_end.as_u64() >= lsn,
                _ => false,
            }
    }

    /// Returns a table that must be [redefined](Self::define) because the event contains a new enum label.
    /// The server sends no `Relation` message for that.
    pub(super) fn outdated(&mut self, event: &ReplicationEvent) -> Option<Relation> {
        let ReplicationEvent::XLogData { data, .. } = event else { return None };
        let [b'I' | b'U', rest @ ..] = &data[..] else { return None };
        let id = u32::from_be_bytes(*rest.first_chunk()?);
        let table = self.tables.get(&id)?.as_ref().filter(|table| table.has_enums())?;
        let (Message::Insert { new, .. } | Message::Update { new, .. }) = decode(data).ok()? else {
            return None;
        };
        let label = table.new_label(new.cells())?;
        let TableName { schema, table } = table.name.clone();
        let columns = self.columns.get(&id)?.clone();
        // Reload once per label: a label that was renamed since will never be found.
        self.new_labels.insert((id, label)).then_some(Relation {
            id,
            schema,
            table,
            columns,
            is_identified_by_key: false,
        })
    }

    /// Returns the query that completes an event, if it needs one.
    pub(crate) fn reselection(&self, event: &ReplicationEvent) -> Option<Request> {
        let ReplicationEvent::XLogData { data, .. } = event else { return None };
        let reselection = &self.options.reselection;
        // `K` precedes an old key, `N` a new row; `O` precedes a complete old row, which has the values.
        let (([b'U', _, _, _, _, b'K', ..], _) | ([b'U', _, _, _, _, b'N', ..], true)) =
            (&data[..], reselection.is_enabled)
        else {
            return None;
        };
        let Message::Update { relation, old, new } = decode(data).ok()? else { return None };
        let (table, columns) = (self.tables.get(&relation)?.as_ref()?, self.columns.get(&relation)?);
        reselection.request(table, columns, old.map(|old| old.row), new)
    }

    /// Processes an event. Returns a table that must be [defined](Self::define) before the next one.
    pub(crate) fn event(&mut self, event: ReplicationEvent) -> Result<Option<Relation>, ChangeError> {
        match event {
            ReplicationEvent::Begin { final_lsn, xid, commit_time_micros } => {
                self.reach(final_lsn.as_u64());
                self.is_in_transaction = true;
                if self.known.len() == KNOWN_TRANSACTIONS {
                    self.known.pop_front();
                }
                self.known.push_back(xid);
                self.origin.timestamp_us = commit_time_micros.saturating_add(EPOCH_MICROS);
                (self.origin.transaction, self.origin.server) = (Some(xid), None);
            }
            ReplicationEvent::XLogData { wal_start, data, .. } => {
                self.origin.lsn = wal_start.as_u64();
                // `Relation` and `Type` messages have no LSN.
                if self.origin.lsn > 0 {
                    self.records.begin_transaction(&self.origin);
                }
                return self.message(&data);
            }
            ReplicationEvent::Commit { end_lsn, .. } => {
                self.origin.lsn = end_lsn.as_u64();
                self.records.end_transaction(&self.origin);
                self.origin.last_commit_lsn = Some(end_lsn.as_u64());
                self.origin.transaction = None;
                self.transactions += 1;
                self.skip_to(end_lsn.as_u64());
            }
            ReplicationEvent::Message { prefix, .. } if prefix == WATERMARK_PREFIX => {}
            ReplicationEvent::Message { transactional, lsn, prefix, content } => {
                self.logical_message(transactional, lsn.as_u64(), &prefix, content);
            }
            ReplicationEvent::KeepAlive { wal_end, .. } if !self.is_in_transaction => {
                self.skip_to(wal_end.as_u64());
            }
            ReplicationEvent::KeepAlive { .. } | ReplicationEvent::StoppedAt { .. } => {}
        }
        Ok(None)
    }

    /// Emits a logical decoding message. A non-transactional one is complete immediately. Its LSN is the end
    /// of its WAL record, where a commit may begin.
    fn logical_message(&mut self, is_transactional: bool, lsn: u64, prefix: &str, content: Bytes) {
        self.origin.lsn = lsn;
        if is_transactional {
            self.records.begin_transaction(&self.origin);
        } else {
            (self.origin.timestamp_us, self.origin.last_commit_lsn) = (self.records.now_ms * 1000, Some(lsn));
        }
        self.records.message(&self.origin, prefix, content);
        if !self.is_in_transaction {
            self.skip_to(lsn);
        }
    }

    fn message(&mut self, message: &[u8]) -> Result<Option<Relation>, ChangeError> {
        match decode(message)? {
            Message::Relation(relation) => {
                let name = TableName { schema: relation.schema.clone(), table: relation.table.clone() };
                if self.options.selection.has_table(&name) {
                    self.columns.insert(relation.id, relation.columns.clone());
                    return Ok(Some(relation));
                }
                self.tables.insert(relation.id, None);
            }
            Message::Insert { relation, new } => {
                if let Some((table, change)) =
                    self.read(relation, |table| Ok(Change::Create(row(table, new)?)))?
                {
                    self.signal(&table, &change);
                    self.records.change(&table, &self.origin, change);
                }
            }
            Message::Update { relation, old, new } => {
                self.precede(relation, Some(old.map_or(new, |old| old.row)));
                let reselected = std::mem::take(&mut self.reselected);
                self.change(relation, |table| update(table, old, new, &reselected))?;
            }
            Message::Delete { relation, old } => {
                self.precede(relation, Some(old.row));
                self.change(relation, |table| Ok(Change::Delete(old_row(table, old)?)))?;
            }
            Message::Truncate { relations } => {
                for relation in relations {
                    self.precede(relation, None);
                    self.change(relation, |_| Ok(Change::Truncate))?;
                }
            }
            Message::Origin { lsn, name } => self.origin.server = Some((name, lsn)),
            Message::Other => {}
        }
        Ok(None)
    }

    /// Sets the schemas and converters for subsequent changes of a table.
    pub(crate) fn define(&mut self, relation: u32, table: Table) {
        self.tables.insert(relation, Some(Arc::new(table)));
    }

    fn change(
        &mut self,
        relation: u32,
        read: impl FnOnce(&Table) -> Result<Change, RowError>,
    ) -> Result<(), ChangeError> {
        if let Some((table, change)) = self.read(relation, read)? {
            if matches!(&change, Change::Update { new, .. } if new.has_placeholder) {
                self.tables_with_placeholders.insert(table.name.clone());
            }
            self.records.change(&table, &self.origin, change);
        }
        Ok(())
    }

    fn read(
        &self,
        relation: u32,
        read: impl FnOnce(&Table) -> Result<Change, RowError>,
    ) -> Result<Option<(Arc<Table>, Change)>, ChangeError> {
        let table = self.tables.get(&relation).ok_or(ChangeError::UnknownTable(relation))?;
        let Some(table) = table else { return Ok(None) };
        match read(table) {
            Ok(change) => Ok(Some((Arc::clone(table), change))),
            Err(error) if self.options.records.skips_failures => {
                tracing::warn!(lsn = self.origin.lsn, "skipping change: {error}");
                Ok(None)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Parses an insert into the signal table (id, type, data).
    fn signal(&mut self, table: &Table, change: &Change) {
        let (true, Change::Create(row)) = (self.options.selection.is_signal_table(&table.name), change)
        else {
            return;
        };
        let [_, Value::String(kind), Value::String(data), ..] = row.fields.as_slice() else { return };
        self.signals.extend(Signal::read(kind, data));
    }
}

fn row(table: &Table, tuple: Tuple<'_>) -> Result<Row, RowError> {
    table.row(tuple.cells(), None)
}

fn old_row(table: &Table, old: OldRow<'_>) -> Result<Row, RowError> {
    if !old.is_whole {
        table.check_old_key(old.row.cells())?;
    }
    row(table, old.row)
}

fn update(
    table: &Table,
    old: Option<OldRow<'_>>,
    new: Tuple<'_>,
    reselected: &[Reselected],
) -> Result<Change, RowError> {
    let before = old.map(|old| old_row(table, old)).transpose()?;
    let whole = before.as_ref().filter(|_| old.is_some_and(|old| old.is_whole));
    let completed = new.cells().enumerate().map(|(position, cell)| {
        reselected.iter().find(|(known, _)| *known == position).map_or(cell, |(_, value)| Ok(value.clone()))
    });
    let mut new = table.row(completed, whole)?;
    if let Some(before) = &before {
        table.restore_key(before, &mut new);
    }
    Ok(Change::Update { old: before, new })
}
