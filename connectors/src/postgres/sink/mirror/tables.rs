//! Finds the table for each record of the preset, and brings it to the newest shape of its topic.

use std::collections::HashMap;
use std::sync::Arc;

use sqlx::{AssertSqlSafe, PgConnection};
use tidemill_connect_api::{Record, Schema, TopicBinding};

use super::migration::Migration;
use super::naming;
use super::registry::{self, RegistryEntry, TopicRoute};
use super::rounded::RoundedColumns;
use super::shape::{ShapeFit, TableShape};
use super::sharing::{SourceTable, TableWriters};
use crate::change_event::{DatumView, TruncateOrder, is_truncate};
use crate::postgres::connection::execute;
use crate::postgres::sink::catalog::{CatalogError, CatalogProblem, DDL_LOCK};
use crate::postgres::sink::database::{Database, begin};
use crate::postgres::sink::options::SinkOptions;
use crate::postgres::sink::row_scope::RowScope;

/// The number of pairs of key and value schema that are remembered for a topic.
const MAX_SCHEMAS: usize = 32;

/// The tables of a task, by the topic of their records.
#[derive(Default)]
pub(in crate::postgres::sink) struct Mirrors {
    by_route: HashMap<TopicRoute, Mirror>,
    /// The newest row of each topic, as of its last preview.
    previews: HashMap<TopicRoute, TablePreview>,
    pub(in crate::postgres::sink) rounded: RoundedColumns,
}

struct TablePreview {
    shape: TableShape,
    source_table: Option<String>,
}

struct Mirror {
    table: Arc<str>,
    /// The source table to which the mirror is limited, if any.
    only_source: Option<String>,
    only_writer_condition: String,
    same_key_condition: Option<String>,
    newest: Option<TableShape>,
    seen: Vec<SchemaFit>,
}

/// The schemas of some records, and how those fit the table.
struct SchemaFit {
    key: Option<Arc<Schema>>,
    value: Option<Arc<Schema>>,
    fit: Arc<ShapeFit>,
    /// Whether they have the newest shape, or none.
    is_current: bool,
}

/// The table for a record.
pub(in crate::postgres::sink) struct TablePlacement {
    /// The quoted name.
    pub(in crate::postgres::sink) table: Arc<str>,
    pub(in crate::postgres::sink) fit: Arc<ShapeFit>,
}

impl Mirrors {
    /// Returns the placement of a record, if that needs no look at the database.
    pub(in crate::postgres::sink) fn known(&self, record: &Record) -> Option<TablePlacement> {
        // Without schemas, a truncate event would pass for a known row and skip the check for a shared table.
        if record.key.value.is_null() && is_truncate(record) {
            return None;
        }
        let mirror = self.by_route.get(&TopicRoute::of(record))?;
        // A router can give the events of two source tables the same schemas.
        if let Some(known) = &mirror.only_source
            && SourceTable::of(record).is_some_and(|source| !source.is(known))
        {
            return None;
        }
        let is_same = |known: &Option<Arc<Schema>>, schema: &Option<Arc<Schema>>| {
            known.as_ref().map(Arc::as_ptr) == schema.as_ref().map(Arc::as_ptr)
        };
        let seen = mirror.seen.iter().rev().find(|seen| {
            is_same(&seen.key, &record.key.schema) && is_same(&seen.value, &record.value.schema)
        })?;
        // A table can return to an earlier shape.
        let is_newer =
            || TableShape::of(record).is_some_and(|shape| supersedes(record, &shape, mirror.newest.as_ref()));
        (seen.is_current || !is_newer())
            .then(|| TablePlacement { table: Arc::clone(&mirror.table), fit: Arc::clone(&seen.fit) })
    }

    /// Returns an SQL condition that holds while the source of a placed record is the only writer of its table.
    pub(in crate::postgres::sink) fn only_writer_condition(&self, record: &Record) -> Option<&str> {
        Some(&self.by_route.get(&TopicRoute::of(record))?.only_writer_condition)
    }

    /// Returns an SQL condition that holds until another task replaces the key for which a record was placed.
    pub(in crate::postgres::sink) fn same_key_condition(&self, record: &Record) -> Option<&str> {
        self.by_route.get(&TopicRoute::of(record))?.same_key_condition.as_deref()
    }

    /// Returns whether a record is a row whose shape may replace that of its table.
    pub(in crate::postgres::sink) fn may_migrate(&self, record: &Record) -> bool {
        self.known(record).is_none()
            && has_row(record)
            && TableShape::of(record).is_some_and(|shape| !shape.columns.is_empty())
    }

    /// Notes the newest row of a topic.
    pub(in crate::postgres::sink) fn preview(&mut self, newest: &Record) {
        let Some(shape) = TableShape::of(newest) else { return };
        let source_table = SourceTable::of(newest).map(|source| source.name());
        self.previews.insert(TopicRoute::of(newest), TablePreview { shape, source_table });
    }

    /// Makes the next record of each topic look at the database again.
    pub(in crate::postgres::sink) fn clear(&mut self) {
        self.by_route.clear();
    }

    /// Creates or alters the table of a record if necessary. Returns `None` for a tombstone of an unknown table.
    /// `binding` is that of the record's topic.
    pub(in crate::postgres::sink) async fn prepare(
        &mut self,
        database: &mut Database,
        record: &Record,
        binding: &TopicBinding,
        options: &SinkOptions,
    ) -> Result<Option<TablePlacement>, CatalogError> {
        // A migration may empty the table, which readers must not see before its new rows.
        database.join_group().await?;
        let mut transaction = begin(&mut database.connection, database.role).await?;
        execute(&mut transaction, DDL_LOCK.to_owned()).await?;
        let Some(located) = naming::locate(&mut transaction, record, options).await? else {
            return Ok(None);
        };
        if located.is_taken_over {
            registry::release(&mut transaction, &located.name).await?;
        }
        let name = options.tables.parse(&located.name).map_err(CatalogProblem::from)?;
        let mut sharing = TableWriters::read(&mut transaction, &name, record, binding).await?;
        let preview = self.usable_preview(&sharing.entry, record, binding, options);
        if let Some(source) = preview.and_then(|preview| preview.source_table.as_ref()) {
            sharing.note_source(source);
        }
        check_not_source(&mut transaction, record, &sharing.entry).await?;
        if is_truncate(record) && options.truncates {
            sharing.require_only_source()?;
            if binding.partitions > 1 && TruncateOrder::of(record) == TruncateOrder::Unknown {
                return Err(CatalogProblem::UnorderedTruncate.into());
            }
        }
        let mut migration = Migration {
            connection: &mut transaction,
            name: &name,
            topic: &record.topic,
            options,
            has_other_writers: sharing.has_other_writers(),
        };
        let old = sharing.entry.shape.clone();
        if options.follows_source() {
            follow(&mut migration, &mut sharing, record, preview.map(|preview| &preview.shape)).await?;
            empty_for_new_epoch(&mut migration, &sharing, binding).await?;
        } else if sharing.has_keyless_topic() {
            sharing.require_only_topic()?;
        }
        sharing.entry.epoch.clone_from(&binding.epoch);
        // The records of several source tables have no common order of shapes.
        let is_ordered = options.follows_source() && !sharing.entry.has_several_sources;
        let newest = sharing.entry.shape.clone().filter(|_| is_ordered);
        let own = TableShape::of(record).filter(|shape| !shape.columns.is_empty());
        if let Some(wanted) = newest.as_ref().or(own.as_ref()) {
            if options.adds_columns && sharing.is_merged() {
                migration.widen(wanted, None).await?;
            } else if options.adds_columns && sharing.has_other_writers() && old.is_some() {
                // The user has chosen the types of such a table, so only a change of the source alters them.
                migration.widen(wanted, old.as_ref()).await?;
            }
            self.rounded.check(&mut transaction, &sharing.entry, wanted, options).await?;
        }
        registry::store(&mut transaction, &sharing.entry, options).await?;
        transaction.commit().await?;
        let skips_truncate = binding.partitions > 1 && is_overtaken_truncate(record, newest.as_ref());
        let placement = self.remember(record, sharing, newest, options);
        Ok(Some(if skips_truncate {
            TablePlacement { fit: Arc::new(ShapeFit::Obsolete), ..placement }
        } else {
            placement
        }))
    }

    /// Returns the newest row of a topic that has no shape yet or several partitions, unless that row may go to another
    /// table than `record`.
    fn usable_preview(
        &self,
        entry: &RegistryEntry,
        record: &Record,
        binding: &TopicBinding,
        options: &SinkOptions,
    ) -> Option<&TablePreview> {
        let is_needed = entry.shape.is_none() || binding.partitions > 1;
        let preview = self.previews.get(&entry.route).filter(|_| is_needed)?;
        let source_table = SourceTable::of(record).map(|source| source.name());
        (!options.tables.uses_source() || preview.source_table == source_table).then_some(preview)
    }

    /// Returns the placement of a record in a prepared table, and keeps it for the records with the same schemas.
    fn remember(
        &mut self,
        record: &Record,
        sharing: TableWriters,
        newest: Option<TableShape>,
        options: &SinkOptions,
    ) -> TablePlacement {
        let TableWriters { entry, only_writer_condition, .. } = sharing;
        // A truncate event has no key.
        let shape = TableShape::of(record).filter(|_| !is_truncate(record));
        let compared = shape.as_ref().zip(newest.as_ref());
        let seen = SchemaFit {
            key: record.key.schema.clone(),
            value: record.value.schema.clone(),
            fit: Arc::new(compared.map_or(ShapeFit::Whole, |(shape, newest)| shape.fit(newest))),
            is_current: compared
                .is_none_or(|(shape, newest)| shape.columns.is_empty() || shape.is_same(newest)),
        };
        let same_key_condition = newest.as_ref().map(|newest| registry::same_key_condition(&entry, newest));
        let table: Arc<str> = entry.name.into();
        let placement = TablePlacement { table: Arc::clone(&table), fit: Arc::clone(&seen.fit) };
        let only_source = match SourceTable::of(record) {
            // The next source table can have another target.
            Some(source) if options.tables.uses_source() => Some(source.name()),
            _ => entry.source_table.filter(|_| !entry.has_several_sources || options.tables.uses_source()),
        };
        let earlier = self.by_route.remove(&entry.route).filter(|earlier| {
            earlier.table == table && earlier.newest == newest && earlier.seen.len() < MAX_SCHEMAS
        });
        let seen_earlier = earlier.map(|earlier| earlier.seen).unwrap_or_default();
        let mut mirror = Mirror {
            table,
            only_source,
            only_writer_condition,
            same_key_condition,
            newest,
            seen: seen_earlier,
        };
        if !is_truncate(record) {
            mirror.seen.push(seen);
        }
        self.by_route.insert(entry.route, mirror);
        placement
    }
}

/// Returns false for a delete event and a truncate event.
fn has_row(record: &Record) -> bool {
    !DatumView::of(&record.value).envelope().is_some_and(|envelope| matches!(envelope.operation, "d" | "t"))
}

/// Returns whether a record is a truncate event that could delete the later rows of other partitions. The earlier rows
/// are removed without it: by delete events, or when their table gained its key.
fn is_overtaken_truncate(record: &Record, newest: Option<&TableShape>) -> bool {
    match TruncateOrder::of(record) {
        TruncateOrder::Keyless | TruncateOrder::KeyGained => {
            newest.is_some_and(|newest| !newest.key.is_empty())
        }
        // No delete events follow for the rows that the table had before it gained its key.
        TruncateOrder::DeletesFollow => newest.is_none_or(|newest| !newest.key.is_empty()),
        TruncateOrder::Unknown => false,
    }
}

/// Returns whether the shape of a record replaces the newest one. A repair writes deletes in the shapes of old
/// records, so only a row can.
fn supersedes(record: &Record, shape: &TableShape, newest: Option<&TableShape>) -> bool {
    !shape.columns.is_empty()
        && newest.is_none_or(|newest| {
            has_row(record) && !shape.is_same(newest) && shape.since.is_after(newest.since)
        })
}

/// Returns the shape that replaces `old`: that of a record, or `last`, the shape at the end of the topic.
///
/// A source table can return to an earlier shape. The other partitions may then have written rows that are newer than
/// the record, and a migration to its shape would delete them or their values permanently. That migration is skipped. If
/// the rows of `old` do not fit `last`, the source has sent them again, so each migration can run in its turn. Rows
/// without a key are all in one partition, so their shapes arrive in order.
fn next_shape(old: &TableShape, own: TableShape, last: Option<&TableShape>) -> TableShape {
    let is_ordered = old.key.is_empty() && own.key.is_empty();
    let has_returned = |last: &&TableShape| {
        last.since.is_after(own.since) && !last.is_same(&own) && old.fit(last) == ShapeFit::Whole
    };
    last.filter(|_| !is_ordered).filter(has_returned).cloned().unwrap_or(own)
}

/// Brings the table and its entry up to a record. `preview` is the shape at the end of the topic.
async fn follow(
    migration: &mut Migration<'_>,
    sharing: &mut TableWriters,
    record: &Record,
    preview: Option<&TableShape>,
) -> Result<(), CatalogError> {
    let shape = TableShape::of(record);
    if shape.is_some() && !record.key.value.is_null() && record.key.schema.is_none() {
        return Err(CatalogProblem::SchemalessKey.into());
    }
    let entry = &mut sharing.entry;
    // A table from a recent dump is ahead of the topic's first records.
    if let Some(last) = preview.filter(|_| entry.shape.is_none())
        && migration.is_closer_to(last, shape.as_ref()).await?
    {
        entry.shape = Some(last.clone());
    }
    let old = entry.shape.clone();
    // The rows of several source tables have no common order, so each one brings its shape.
    let is_unordered_row = entry.has_several_sources && has_row(record);
    let newest = old.as_ref().filter(|_| !is_unordered_row);
    if let Some(shape) = shape.filter(|shape| supersedes(record, shape, newest)) {
        entry.shape = Some(match newest {
            Some(newest) => next_shape(newest, shape, preview),
            None => shape,
        });
    }
    let is_row = !record.value.value.is_null() && !is_truncate(record);
    let is_keyless_row = is_row && record.key.value.is_null();
    if let Some(shape) = &entry.shape {
        entry.is_keyless = shape.key.is_empty();
    } else if is_row {
        entry.is_keyless = is_keyless_row;
    }
    if is_keyless_row || sharing.has_keyless_topic() {
        sharing.require_only_topic()?;
    }
    let Some(new) = &sharing.entry.shape else { return Ok(()) };
    let is_narrower_key = is_unordered_row && old.as_ref().is_some_and(|old| new.has_keys_of(old));
    if migration.empties_table(old.as_ref(), new) && !is_narrower_key {
        sharing.require_only_source()?;
    }
    migration.run(old.as_ref(), new).await.map_err(CatalogError::Migration)
}

/// Empties a table without a key at the start of an epoch, whose records would add its rows a second time.
///
/// Only the entry tells whether the rows are from an earlier epoch. Without one, a table that has received
/// records in this epoch may have rows that will not arrive again, so it is rejected.
async fn empty_for_new_epoch(
    migration: &mut Migration<'_>,
    sharing: &TableWriters,
    binding: &TopicBinding,
) -> Result<(), CatalogError> {
    let RegistryEntry { name, epoch, is_keyless, .. } = &sharing.entry;
    let is_new_epoch = *epoch != binding.epoch && !binding.epoch.is_empty();
    if !*is_keyless || !is_new_epoch || !registry::exists(migration.connection, name).await? {
        return Ok(());
    }
    let rows = RowScope::read(migration.connection, name).await?.rows(name, migration.options);
    let has_received_records = binding.is_past_start && binding.earlier_target.as_ref() == Some(name);
    if has_received_records && !sharing.is_registered {
        let first_row = sqlx::query(AssertSqlSafe(format!("SELECT FROM {rows} LIMIT 1")));
        if first_row.fetch_optional(&mut *migration.connection).await?.is_some() {
            return Err(CatalogProblem::UnregisteredRows { table: name.clone() }.into());
        }
    }
    Ok(migration.execute(format!("DELETE FROM {rows}")).await?)
}

/// Rejects the table that a record was captured from, which the sink would change in a loop.
async fn check_not_source(
    connection: &mut PgConnection,
    record: &Record,
    entry: &RegistryEntry,
) -> Result<(), CatalogError> {
    const SQL: &str = "SELECT FROM pg_replication_slots s JOIN pg_stat_activity a ON a.datname = s.database \
         WHERE s.database = current_database() AND s.database = $1 AND a.application_name = left('tidemill ' || $2, 63) \
         AND to_regclass($3) = to_regclass(format('%I.%I', $4::text, $5::text)) LIMIT 1";
    let Some(envelope) = DatumView::of(&record.value).envelope() else { return Ok(()) };
    let [Some(database), Some(source), Some(schema), Some(table)] = ["db", "name", "schema", "table"]
        .map(|name| envelope.source.field(name).and_then(|value| value.as_text()))
    else {
        return Ok(());
    };
    let query = sqlx::query(SQL).bind(database).bind(source).bind(&entry.name).bind(schema).bind(table);
    match query.fetch_optional(connection).await? {
        Some(_) => Err(CatalogProblem::SourceTable { table: entry.name.clone() }.into()),
        None => Ok(()),
    }
}
