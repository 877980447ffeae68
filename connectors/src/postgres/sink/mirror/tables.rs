//! Finds the table for each record of the preset, and brings it to the newest shape of its topic.

use std::collections::HashMap;
use std::sync::Arc;

use sqlx::{Connection, PgConnection};
use tidemill_connect_api::{Record, Schema, TopicBinding};

use super::migration::Migration;
use super::registry::{self, Entry};
use super::rounded::RoundedColumns;
use super::shape::{Fit, Shape};
use super::sharing::Sharing;
use crate::change_event::{View, is_truncate};
use crate::postgres::connection::execute;
use crate::postgres::sink::catalog::{CatalogError, CatalogProblem, DDL_LOCK};
use crate::postgres::sink::database::{Database, begin};
use crate::postgres::sink::options::Options;
use crate::postgres::sink::table::Table;

/// The number of pairs of key and value schema that are remembered for a topic.
const MAX_SCHEMAS: usize = 32;

/// The tables of a task, by the topic of their records.
#[derive(Default)]
pub(in crate::postgres::sink) struct Mirrors {
    by_topic: HashMap<Arc<str>, Mirror>,
    /// The shape at the end of each topic that was unread when it was assigned.
    previews: HashMap<Arc<str>, Shape>,
    pub(in crate::postgres::sink) rounded: RoundedColumns,
}

struct Mirror {
    table: Arc<str>,
    newest: Option<Shape>,
    seen: Vec<Seen>,
}

/// The schemas of some records, and how those fit the table.
struct Seen {
    key: Option<Arc<Schema>>,
    value: Option<Arc<Schema>>,
    fit: Arc<Fit>,
    /// Whether they have the newest shape, or none.
    is_current: bool,
}

/// The table for a record.
pub(in crate::postgres::sink) struct Placement {
    /// The quoted name.
    pub(in crate::postgres::sink) table: Arc<str>,
    pub(in crate::postgres::sink) fit: Arc<Fit>,
}

impl Mirrors {
    /// Returns the placement of a record, if that needs no look at the database.
    pub(in crate::postgres::sink) fn known(&self, record: &Record) -> Option<Placement> {
        // Without schemas, a truncate event would pass for a known row and skip the check for a shared table.
        if record.key.value.is_null() && is_truncate(record) {
            return None;
        }
        let mirror = self.by_topic.get(&record.topic)?;
        let is_same = |known: &Option<Arc<Schema>>, schema: &Option<Arc<Schema>>| {
            known.as_ref().map(Arc::as_ptr) == schema.as_ref().map(Arc::as_ptr)
        };
        let seen = mirror.seen.iter().rev().find(|seen| {
            is_same(&seen.key, &record.key.schema) && is_same(&seen.value, &record.value.schema)
        })?;
        // A table can return to an earlier shape.
        let is_newer =
            || Shape::of(record).is_some_and(|shape| supersedes(record, &shape, mirror.newest.as_ref()));
        (seen.is_current || !is_newer())
            .then(|| Placement { table: Arc::clone(&mirror.table), fit: Arc::clone(&seen.fit) })
    }

    /// Notes the newest row of a topic.
    pub(in crate::postgres::sink) fn preview(&mut self, newest: &Record) {
        self.previews.extend(Shape::of(newest).map(|shape| (Arc::clone(&newest.topic), shape)));
    }

    /// Makes the next record of each topic look at the database again.
    pub(in crate::postgres::sink) fn clear(&mut self) {
        self.by_topic.clear();
    }

    /// Creates or alters the table of a record if necessary. Returns `None` for a tombstone of an unknown table.
    /// `binding` is that of the record's topic.
    pub(in crate::postgres::sink) async fn prepare(
        &mut self,
        database: &mut Database,
        record: &Record,
        binding: &TopicBinding,
        options: &Options,
    ) -> Result<Option<Placement>, CatalogError> {
        let mut transaction = database.connection.begin_with(begin(database.is_replica)).await?;
        execute(&mut transaction, DDL_LOCK.to_owned()).await?;
        let Some(mut entry) = registry::locate(&mut transaction, record, options).await? else {
            return Ok(None);
        };
        check_not_source(&mut transaction, record, &entry).await?;
        let sharing = Sharing::register(&mut transaction, &record.topic, &entry).await?;
        if sharing.has_keyless_topic || may_empty_table(record, options) {
            sharing.require_unshared()?;
        }
        let is_followed = entry.topic == *record.topic && options.follows_source();
        let shape = Shape::of(record).filter(|_| is_followed);
        let name = options.tables.parse(&entry.name).map_err(CatalogProblem::from)?;
        let mut migration =
            Migration { connection: &mut transaction, name: &name, topic: &record.topic, options };
        if is_followed {
            // A table from a recent dump is ahead of the topic's first records.
            if let Some(last) = self.previews.get(&record.topic).filter(|_| entry.shape.is_none())
                && migration.is_closer_to(last, shape.as_ref()).await?
            {
                entry.shape = Some(last.clone());
            }
            follow(&mut migration, &mut entry, record, binding, &sharing).await?;
        }
        if sharing.is_shared() && options.adds_columns {
            let wanted = if is_followed { entry.shape.clone() } else { Shape::of(record) };
            migration.widen(&wanted.unwrap_or_default()).await.map_err(CatalogError::Migration)?;
        }
        self.rounded.check(&mut transaction, &entry, options).await?;
        transaction.commit().await?;
        let newest = entry.shape.filter(|_| is_followed);
        // A truncate event has no key.
        let compared = shape.as_ref().zip(newest.as_ref()).filter(|_| !is_truncate(record));
        let seen = Seen {
            key: record.key.schema.clone(),
            value: record.value.schema.clone(),
            fit: Arc::new(compared.map_or(Fit::Whole, |(shape, newest)| shape.fit(newest))),
            is_current: compared
                .is_none_or(|(shape, newest)| shape.columns.is_empty() || shape.is_same(newest)),
        };
        let table: Arc<str> = entry.name.into();
        let placement = Placement { table: Arc::clone(&table), fit: Arc::clone(&seen.fit) };
        let earlier = self
            .by_topic
            .remove(&record.topic)
            .filter(|earlier| earlier.newest == newest && earlier.seen.len() < MAX_SCHEMAS);
        let mut mirror = earlier.unwrap_or(Mirror { table, newest, seen: Vec::new() });
        if !is_truncate(record) {
            mirror.seen.push(seen);
        }
        self.by_topic.insert(Arc::clone(&record.topic), mirror);
        Ok(Some(placement))
    }
}

fn operation(record: &Record) -> Option<&str> {
    View::of(&record.value).envelope().map(|envelope| envelope.operation)
}

/// Returns whether the shape of a record replaces the newest one. A repair writes deletes in the shapes of old
/// records, so only a row can.
fn supersedes(record: &Record, shape: &Shape, newest: Option<&Shape>) -> bool {
    let has_row = !matches!(operation(record), Some("d" | "t"));
    !shape.columns.is_empty()
        && newest.is_none_or(|newest| has_row && !shape.is_same(newest) && shape.since.is_after(newest.since))
}

/// Brings the table and its entry up to a record.
async fn follow(
    migration: &mut Migration<'_>,
    entry: &mut Entry,
    record: &Record,
    binding: &TopicBinding,
    sharing: &Sharing,
) -> Result<(), CatalogError> {
    let options = migration.options;
    let old = entry.shape.clone();
    if let Some(shape) = Shape::of(record).filter(|shape| supersedes(record, shape, old.as_ref())) {
        entry.shape = Some(shape);
    }
    if let Some(shape) = &entry.shape {
        entry.is_keyless = shape.key.is_empty();
    } else if !record.value.value.is_null() && !is_truncate(record) {
        entry.is_keyless = record.key.value.is_null();
    }
    // The newest shape of the topic can lack a key that this record has.
    if entry.is_keyless {
        sharing.require_unshared()?;
    }
    if let Some(new) = &entry.shape {
        // The migration to a new key empties the table.
        if options.adds_columns && old.as_ref().is_some_and(|old| !old.has_keys_of(new)) {
            sharing.require_unshared()?;
            if binding.has_other_writers && registry::exists(migration.connection, &entry.name).await? {
                return Err(CatalogProblem::OtherWritersRows { table: entry.name.clone() }.into());
            }
        }
        // Without an old shape, a migration only adds columns, which keeps the values of the other topics.
        let old = old.filter(|_| !sharing.is_shared());
        migration.run(old.as_ref(), new).await.map_err(CatalogError::Migration)?;
    }
    // A topic that is read again would add the rows of a keyless table a second time.
    if entry.is_keyless
        && entry.epoch != binding.epoch
        && !binding.epoch.is_empty()
        && Table::read(migration.connection, migration.name, false).await?.is_some()
    {
        migration.execute(format!("DELETE FROM {}", migration.name)).await?;
    }
    entry.epoch.clone_from(&binding.epoch);
    Ok(registry::store(migration.connection, entry, options).await?)
}

/// Returns whether a record is a truncate event that the sink applies, or a row without a key.
fn may_empty_table(record: &Record, options: &Options) -> bool {
    if is_truncate(record) {
        return options.truncates;
    }
    let is_plain_row = options.follows_source() && !record.value.value.is_null();
    record.key.value.is_null() && (operation(record).is_some() || is_plain_row)
}

/// Rejects the table that a record was captured from, which the sink would change in a loop.
async fn check_not_source(
    connection: &mut PgConnection,
    record: &Record,
    entry: &Entry,
) -> Result<(), CatalogError> {
    const SQL: &str = "SELECT FROM pg_replication_slots s JOIN pg_stat_activity a ON a.datname = s.database \
         WHERE s.database = current_database() AND s.database = $1 AND a.application_name = left('tidemill ' || $2, 63) \
         AND to_regclass($3) = to_regclass(format('%I.%I', $4::text, $5::text)) LIMIT 1";
    let Some(envelope) = View::of(&record.value).envelope() else { return Ok(()) };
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
