//! Converts the logical replication stream to records, transaction by transaction, and merges in the rows of
//! incremental snapshots.
//!
//! Transactions arrive in commit order. The stream has a resumable position only between transactions: all
//! transactions that committed before that LSN have been converted. A change is decoded with the latest
//! `Relation` message of its table, so the caller must resolve a returned [`CatalogLookup`] before the next event.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use hashbrown::HashMap;
use pgwire_replication::ReplicationEvent;
use tidemill_connect_api::{Record, Value};

use super::deferred_keys::DeferredKeys;
use super::generated::GeneratedColumns;
use super::pgoutput::TypeName;
use super::pgoutput::{DecodeError, PgoutputMessage, Relation, RelationColumn, Tuple, decode};
use super::reselect::{ReselectQuery, Reselected};
use super::row_changes::{old_row, row, update};
use crate::postgres::comparison::TableComparisons;
use crate::postgres::source::config::options::SourceOptions;
use crate::postgres::source::config::selection::TableName;
use crate::postgres::source::definitions::StreamedTable;
use crate::postgres::source::drift::{Incident, RelationDescription};
use crate::postgres::source::events::records::{CapturedChange, RecordBuffer};
use crate::postgres::source::events::row::{RowError, RowValues};
use crate::postgres::source::events::source_block::ChangeOrigin;
use crate::postgres::source::events::table::TableSchema;
use crate::postgres::source::snapshot::chunks::{Chunk, WATERMARK_PREFIX};
use crate::postgres::source::snapshot::signals::Signal;
use crate::postgres::source::snapshot::window::ChunkWindow;

/// The Postgres epoch (2000-01-01) in microseconds since the Unix epoch.
const EPOCH_MICROS: i64 = 946_684_800_000_000;
/// Number of recent transaction IDs to keep. It exceeds the number of commits that can be waiting for a
/// synchronous standby.
const KNOWN_TRANSACTIONS: usize = 4096;
const KEY_NOT_SENT: &str = "its replica identity lacked a column of its key";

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
pub(crate) struct ChangeDecoder {
    options: Arc<SourceOptions>,
    /// Tables by OID; `None` for tables that are not captured.
    tables: HashMap<u32, Option<CapturedTable>>,
    deferred: DeferredKeys,
    /// Enum labels that have already caused a table to be reloaded.
    new_labels: HashSet<(u32, String)>,
    pub(crate) records: RecordBuffer,
    origin: ChangeOrigin,
    is_in_transaction: bool,
    /// Transactions committed before this LSN are complete.
    lsn: u64,
    /// The commit LSN of the current transaction; between transactions, equal to `lsn`.
    reached_lsn: u64,
    known: VecDeque<u32>,
    /// Number of completed transactions.
    pub(crate) transactions: usize,
    /// The pending chunk of an incremental snapshot, with its table.
    window: Option<(ChunkWindow, Arc<TableSchema>)>,
    signals: Vec<Signal>,
    /// Reselected values for the next update.
    pub(super) reselected: Vec<Reselected>,
    /// What the changes have revealed about their tables.
    pub(crate) incidents: Vec<Incident>,
}

/// A captured table, as of its latest `Relation` message.
pub(super) struct CapturedTable {
    pub(super) table: Arc<TableSchema>,
    relation: Relation,
    /// The columns of `table`.
    pub(super) columns: Vec<RelationColumn>,
    pub(super) comparisons: Arc<TableComparisons>,
    /// The `FROM` item for its rows.
    pub(super) rows: Arc<str>,
    generated: Option<GeneratedColumns>,
    is_deferred: bool,
    /// Whether an old row has all columns of the key.
    sends_old_key: bool,
}

/// What the catalog must provide before the stream can continue.
pub(crate) enum CatalogLookup {
    Table(Relation),
    Type(TypeName),
    /// A table with nullable columns, after which the event must be processed again.
    NullableTable(Relation),
}

impl ChangeDecoder {
    /// Resumes after `lsn`.
    pub(crate) fn new(options: Arc<SourceOptions>, lsn: u64) -> Self {
        let records = RecordBuffer::new(&options);
        let origin = ChangeOrigin { snapshot: "false", ..ChangeOrigin::default() };
        Self {
            options,
            tables: HashMap::new(),
            deferred: DeferredKeys::default(),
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
            incidents: Vec::new(),
        }
    }

    /// Returns the LSN up to which all changes are complete, or `None` inside a transaction.
    pub(crate) fn position(&self) -> Option<u64> {
        (!self.is_in_transaction).then_some(self.lsn)
    }

    /// Advances the position without emitting changes.
    pub(crate) fn skip_to(&mut self, lsn: u64) {
        self.lsn = self.lsn.max(lsn);
        self.is_in_transaction = false;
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
    pub(crate) fn drop_window(&mut self) {
        self.window = None;
    }

    fn reach(&mut self, lsn: u64) {
        self.reached_lsn = lsn;
        if let Some((mut window, table)) = self.window.take_if(|(window, _)| window.is_over(lsn)) {
            self.read_rows(&table, window.take_rows());
        }
    }

    fn read_rows(&mut self, table: &TableSchema, rows: Vec<RowValues>) {
        let origin = ChangeOrigin {
            snapshot: "incremental",
            timestamp_us: self.records.now_ms * 1000,
            lsn: self.reached_lsn,
            last_commit_lsn: self.origin.last_commit_lsn,
            ..ChangeOrigin::default()
        };
        rows.into_iter().for_each(|row| self.records.change(table, &origin, CapturedChange::Read(row)));
    }

    /// Before an update, delete or truncate, emits the affected chunk rows that do not include it.
    fn precede(&mut self, relation: u32, old: Option<Tuple<'_>>) {
        if let Some((window, table)) = &mut self.window {
            let columns =
                self.tables.get(&relation).and_then(Option::as_ref).map(|captured| &captured.columns[..]);
            let rows = window.rows_before(self.origin.transaction, relation, columns.zip(old));
            let table = Arc::clone(table);
            self.read_rows(&table, rows);
        }
    }

    /// Returns how old the last transaction is, in milliseconds.
    pub(super) fn age_ms(&self) -> i64 {
        self.records.now_ms - self.last_commit_ms()
    }

    /// Returns the commit time of the last transaction, in epoch milliseconds.
    pub(crate) fn last_commit_ms(&self) -> i64 {
        self.origin.timestamp_us.div_euclid(1000)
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
        let captured = self.captured(id).filter(|captured| captured.table.has_enums())?;
        let (PgoutputMessage::Insert { new, .. } | PgoutputMessage::Update { new, .. }) =
            decode(data).ok()?
        else {
            return None;
        };
        let label = captured.table.new_label(new.cells())?;
        let relation = captured.relation.clone();
        // Reload once per label: a label that was renamed since will never be found.
        self.new_labels.insert((id, label)).then_some(relation)
    }

    /// Makes [`Self::outdated`] return its tables again.
    pub(super) fn forget_new_labels(&mut self) {
        self.new_labels.clear();
    }

    fn captured(&self, relation: u32) -> Option<&CapturedTable> {
        self.tables.get(&relation)?.as_ref()
    }

    /// Returns the generated columns that must be added to an event.
    pub(super) fn generated_columns(&self, event: &ReplicationEvent) -> Option<&GeneratedColumns> {
        let ReplicationEvent::XLogData { data, .. } = event else { return None };
        let [b'I' | b'U' | b'D', rest @ ..] = &data[..] else { return None };
        self.captured(u32::from_be_bytes(*rest.first_chunk()?))?.generated.as_ref()
    }

    /// Returns the query that completes an event, if it needs one.
    pub(crate) fn reselection(&self, event: &ReplicationEvent) -> Option<ReselectQuery> {
        let ReplicationEvent::XLogData { data, .. } = event else { return None };
        let reselection = &self.options.reselection;
        // `K` precedes an old key, `N` a new row; `O` precedes a complete old row, which has the values.
        let (([b'U', _, _, _, _, b'K', ..], _) | ([b'U', _, _, _, _, b'N', ..], true)) =
            (&data[..], reselection.is_enabled)
        else {
            return None;
        };
        let PgoutputMessage::Update { relation, old, new } = decode(data).ok()? else { return None };
        reselection.request(self.captured(relation)?, old.map(|old| old.row), new)
    }

    /// Processes an event.
    pub(crate) fn event(&mut self, event: ReplicationEvent) -> Result<Option<CatalogLookup>, ChangeError> {
        match event {
            ReplicationEvent::Begin { final_lsn, xid, commit_time_micros } => {
                self.reach(final_lsn.as_u64());
                self.is_in_transaction = true;
                self.records.commit_lsn = final_lsn.as_u64();
                if self.known.len() == KNOWN_TRANSACTIONS {
                    self.known.pop_front();
                }
                self.known.push_back(xid);
                self.origin.timestamp_us = commit_time_micros.saturating_add(EPOCH_MICROS);
                self.origin.transaction = Some(xid);
                self.origin.server = None;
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
                self.emit_deferred();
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
            self.origin.timestamp_us = self.records.now_ms * 1000;
            self.origin.last_commit_lsn = Some(lsn);
        }
        self.records.message(&self.origin, prefix, content);
        if !self.is_in_transaction {
            self.skip_to(lsn);
        }
    }

    fn message(&mut self, message: &[u8]) -> Result<Option<CatalogLookup>, ChangeError> {
        match decode(message)? {
            PgoutputMessage::Relation(relation) => {
                self.emit_deferred();
                let name = TableName { schema: relation.schema.clone(), table: relation.table.clone() };
                if self.options.selection.has_table(&name) {
                    return Ok(Some(CatalogLookup::Table(relation)));
                }
                self.tables.insert(relation.id, None);
                self.incidents.push(Incident::Ignored { id: relation.id });
            }
            PgoutputMessage::Type(name) => return Ok(Some(CatalogLookup::Type(name))),
            PgoutputMessage::Insert { relation, new } => {
                return self.change(relation, &|table| Ok(CapturedChange::Create(row(table, new)?)));
            }
            PgoutputMessage::Update { relation, old, new } => {
                self.precede(relation, Some(old.map_or(new, |old| old.row)));
                let reselected = std::mem::take(&mut self.reselected);
                let lookup = self.change(relation, &|table| update(table, old, new, &reselected))?;
                if lookup.is_some() {
                    self.reselected = reselected;
                }
                return Ok(lookup);
            }
            PgoutputMessage::Delete { relation, old } => {
                self.precede(relation, Some(old.row));
                return self.change(relation, &|table| Ok(CapturedChange::Delete(old_row(table, old)?)));
            }
            PgoutputMessage::Truncate { relations } => {
                self.emit_deferred();
                relations.into_iter().for_each(|relation| self.truncate(relation));
            }
            PgoutputMessage::Origin { lsn, name } => self.origin.server = Some((name, lsn)),
        }
        Ok(None)
    }

    /// Sets the schemas and converters for subsequent changes of a table.
    pub(crate) fn define(&mut self, relation: Relation, streamed: StreamedTable) {
        let generated = GeneratedColumns::of(&streamed, &self.options);
        let description = RelationDescription::of(relation.id, &streamed, &self.options);
        let StreamedTable { table, columns, key, comparisons, rows, .. } = streamed;
        self.incidents.push(Incident::Defined { table: table.name.clone(), description });
        let is_sent = |name: &String| columns.iter().any(|column| column.is_identity && column.name == *name);
        let sends_old_key =
            key.columns.iter().all(is_sent) || columns.iter().all(|column| !column.is_identity);
        let is_deferred = key.is_deferrable && self.options.custom_key(&table.name).is_none();
        let id = relation.id;
        let captured = CapturedTable {
            table: Arc::new(table),
            relation,
            columns,
            comparisons,
            rows,
            generated,
            is_deferred,
            sends_old_key,
        };
        self.tables.insert(id, Some(captured));
    }

    fn truncate(&mut self, relation: u32) {
        self.precede(relation, None);
        let Some(table) = self.captured(relation).map(|captured| Arc::clone(&captured.table)) else { return };
        let is_emitted = self.options.records.emits("t") || (self.options.repairs_drift && !table.has_key());
        if is_emitted {
            self.records.clear(&table, &self.origin);
        }
        self.incidents.push(Incident::Truncated {
            table: table.name.clone(),
            lsn: self.records.commit_lsn,
            // SQL ignores the keyless records of a preset's table that has a key.
            is_emitted: is_emitted && !(self.options.is_exact && table.has_key()),
        });
    }

    fn change(
        &mut self,
        relation: u32,
        read: &dyn Fn(&TableSchema) -> Result<CapturedChange, RowError>,
    ) -> Result<Option<CatalogLookup>, ChangeError> {
        let captured = self.tables.get(&relation).ok_or(ChangeError::UnknownTable(relation))?;
        let Some(captured) = captured else { return Ok(None) };
        let table = Arc::clone(&captured.table);
        let is_deferred = captured.is_deferred;
        let change = match table.convert(read) {
            Ok(change) => change,
            Err(error) => return self.skip(&table, error).map(|()| None),
        };
        match &change {
            CapturedChange::Create(new) | CapturedChange::Update { new, .. } if new.has_substitute => {
                return Ok(Some(CatalogLookup::NullableTable(captured.relation.clone())));
            }
            CapturedChange::Update { .. } if !captured.sends_old_key => self.note_drift(&table, KEY_NOT_SENT),
            CapturedChange::Update { new, .. } if new.has_placeholder && !self.options.is_exact => {
                table.losses.note(&table.name, || placeholder_warning(&table.name));
            }
            _ => {}
        }
        self.signal(&table, &change);
        if !is_deferred {
            self.records.change(&table, &self.origin, change);
            return Ok(None);
        }
        self.deferred.hold(&table, change);
        if self.deferred.is_full() {
            self.note_drift(
                &table,
                "a transaction has changed too many rows for its deferrable key to be followed",
            );
            self.emit_deferred();
        }
        Ok(None)
    }

    /// Skips a change that cannot be converted, if a repair can replace it or the configuration allows that.
    fn skip(&mut self, table: &TableSchema, error: RowError) -> Result<(), ChangeError> {
        if self.options.repairs_drift && matches!(error, RowError::KeyNotSent { .. }) {
            self.note_drift(table, KEY_NOT_SENT);
            return Ok(());
        }
        if !self.options.records.skips_failures {
            return Err(error.into());
        }
        tracing::warn!(lsn = self.origin.lsn, "skipping change: {error}");
        table.losses.note(&table.name, || format!("a change was skipped, because {error}"));
        Ok(())
    }

    fn note_drift(&mut self, table: &TableSchema, cause: &'static str) {
        let incident = Incident::Drifted { table: table.name.clone(), cause };
        if self.incidents.last() != Some(&incident) {
            self.incidents.push(incident);
        }
    }

    fn emit_deferred(&mut self) {
        for (table, change) in self.deferred.take() {
            self.records.change(&table, &self.origin, change);
        }
    }

    /// Parses an insert into the signal table (id, type, data).
    fn signal(&mut self, table: &TableSchema, change: &CapturedChange) {
        let CapturedChange::Create(row) = change else { return };
        if !self.options.selection.is_signal_table(&table.name) {
            return;
        }
        let [_, Value::String(kind), Value::String(data), ..] = row.fields.as_slice() else { return };
        self.signals.extend(Signal::read(kind, data));
    }
}

fn placeholder_warning(table: &TableName) -> String {
    format!(
        "updates have a placeholder for an unchanged TOASTed value. Compaction can remove the last record with the \
         value after seven days, so a later view or sink would lack it. Run ALTER TABLE {} REPLICA IDENTITY FULL",
        table.quoted()
    )
}
