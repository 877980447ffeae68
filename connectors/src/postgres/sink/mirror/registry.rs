//! The table `__connect_tables`, which has a row for each topic that the preset writes to a table.
//!
//! | Column | Content |
//! |---|---|
//! | `name` | The quoted name of the table, with or without its schema |
//! | `topic`, `routed_topic` | The consumed topic, and the topic that its records have after the transforms |
//! | `format` | The table name format that has given the name; empty for the default names |
//! | `shape` | The newest [`TableShape`] of the topic, as JSON |
//! | `epoch` | The sink's epoch when it last wrote the topic |
//! | `is_keyless` | Whether the topic's rows have no key |
//! | `source_table` | The source table of the topic's first change event |
//! | `has_several_sources` | Whether another event has named another source table |

use std::sync::Arc;

use sqlx::postgres::PgRow;
use sqlx::{PgConnection, Row};
use tidemill_connect_api::Record;

use super::shape::TableShape;
use crate::postgres::connection::{execute, literals};
use crate::postgres::sink::options::SinkOptions;
use crate::postgres::sink::table_name::TableName;

const CREATE: &str = "CREATE TABLE IF NOT EXISTS __connect_tables (name text, topic text, routed_topic text, \
     format text NOT NULL, shape text, epoch text NOT NULL, is_keyless boolean NOT NULL, source_table text, \
     has_several_sources boolean NOT NULL, PRIMARY KEY (name, topic, routed_topic))";

/// The topic of a record before and after the transforms.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct TopicRoute {
    pub(super) topic: Arc<str>,
    pub(super) routed_topic: Arc<str>,
}

impl TopicRoute {
    pub(super) fn of(record: &Record) -> Self {
        let topic = record.origin.as_ref().map_or(&record.topic, |origin| &origin.partition.topic);
        Self { topic: Arc::clone(topic), routed_topic: Arc::clone(&record.topic) }
    }
}

/// A row of the registry.
#[derive(Debug, Clone)]
pub(super) struct RegistryEntry {
    pub(super) name: String,
    pub(super) route: TopicRoute,
    pub(super) shape: Option<TableShape>,
    pub(super) epoch: String,
    pub(super) is_keyless: bool,
    pub(super) source_table: Option<String>,
    pub(super) has_several_sources: bool,
}

impl RegistryEntry {
    pub(super) fn new(name: String, route: TopicRoute) -> Self {
        Self {
            name,
            route,
            shape: None,
            epoch: String::new(),
            is_keyless: false,
            source_table: None,
            has_several_sources: false,
        }
    }

    fn from_row(row: &PgRow) -> Self {
        Self {
            name: row.get("name"),
            route: TopicRoute {
                topic: row.get::<&str, _>("topic").into(),
                routed_topic: row.get::<&str, _>("routed_topic").into(),
            },
            shape: row.get::<Option<&str>, _>("shape").and_then(|shape| serde_json::from_str(shape).ok()),
            epoch: row.get("epoch"),
            is_keyless: row.get("is_keyless"),
            source_table: row.get("source_table"),
            has_several_sources: row.get("has_several_sources"),
        }
    }
}

pub(super) async fn exists(connection: &mut PgConnection, table: &str) -> Result<bool, sqlx::Error> {
    sqlx::query_scalar("SELECT to_regclass($1) IS NOT NULL").bind(table).fetch_one(connection).await
}

fn name_format(options: &SinkOptions) -> &str {
    if options.names_after_source { "" } else { &options.tables.format }
}

/// Returns the table that the sink's name format has given to a routed topic. An existing table comes first, and then
/// one of the same consumed topic. Returns `None` if a format that uses the source table leaves several.
pub(super) async fn table_of_topic(
    connection: &mut PgConnection,
    route: &TopicRoute,
    options: &SinkOptions,
) -> Result<Option<String>, sqlx::Error> {
    const SQL: &str = "SELECT name FROM (SELECT name, rank() OVER (ORDER BY to_regclass(name) IS NULL, topic <> $3) \
         FROM __connect_tables WHERE routed_topic = $1 AND format = $2) AS ranked WHERE rank = 1 GROUP BY name ORDER BY name";
    if !exists(connection, "__connect_tables").await? {
        return Ok(None);
    }
    let query =
        sqlx::query_scalar(SQL).bind(&*route.routed_topic).bind(name_format(options)).bind(&*route.topic);
    let names: Vec<String> = query.fetch_all(connection).await?;
    let is_ambiguous = names.len() > 1 && options.tables.uses_source();
    Ok(names.into_iter().next().filter(|_| !is_ambiguous))
}

/// Returns an SQL condition that holds while a single source writes to the table with these names.
pub(super) fn only_writer_condition(names: &[String]) -> String {
    format!(
        "(SELECT count(DISTINCT (topic, routed_topic)) = 1 AND NOT bool_or(has_several_sources) \
         FROM __connect_tables WHERE name IN ({}))",
        literals(names)
    )
}

/// Returns an SQL condition that holds until an entry has a shape with another key.
pub(super) fn same_key_condition(entry: &RegistryEntry, shape: &TableShape) -> String {
    let key = serde_json::json!(shape.key).to_string();
    let TopicRoute { topic, routed_topic } = &entry.route;
    format!(
        "NOT EXISTS (SELECT FROM __connect_tables WHERE (name, topic, routed_topic) = ({}) AND shape::jsonb -> 'key' <> {})",
        literals(&[entry.name.clone(), topic.to_string(), routed_topic.to_string()]),
        literals(&[key])
    )
}

/// Returns the entries that have one of some table names.
pub(super) async fn entries(
    connection: &mut PgConnection,
    names: &[String],
) -> Result<Vec<RegistryEntry>, sqlx::Error> {
    const SQL: &str = "SELECT * FROM __connect_tables WHERE name = ANY ($1) ORDER BY topic";
    if !exists(connection, "__connect_tables").await? {
        return Ok(Vec::new());
    }
    let rows = sqlx::query(SQL).bind(names).fetch_all(connection).await?;
    Ok(rows.iter().map(RegistryEntry::from_row).collect())
}

/// Returns the names that a table can have in the registry: with its schema, and without if that finds it too.
pub(super) async fn spellings(
    connection: &mut PgConnection,
    name: &TableName,
) -> Result<Vec<String>, sqlx::Error> {
    const SQL: &str = "SELECT coalesce((SELECT nspname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
         WHERE c.oid = to_regclass($1)), current_schema())::text";
    let unqualified = TableName { schema: None, table: name.table.clone() }.to_string();
    let schema: Option<String> = sqlx::query_scalar(SQL).bind(&unqualified).fetch_one(connection).await?;
    if name.schema.is_some() && name.schema != schema {
        return Ok(vec![name.to_string()]);
    }
    Ok(vec![TableName { schema, table: name.table.clone() }.to_string(), unqualified])
}

pub(super) async fn store(
    connection: &mut PgConnection,
    entry: &RegistryEntry,
    options: &SinkOptions,
) -> Result<(), sqlx::Error> {
    const SQL: &str = "INSERT INTO __connect_tables VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9) \
         ON CONFLICT (name, topic, routed_topic) DO UPDATE \
         SET format = $4, shape = $5, epoch = $6, is_keyless = $7, source_table = $8, has_several_sources = $9";
    if !exists(connection, "__connect_tables").await? {
        execute(connection, CREATE.to_owned()).await?;
    }
    let shape = entry.shape.as_ref().map(|shape| serde_json::json!(shape).to_string());
    sqlx::query(SQL)
        .bind(&entry.name)
        .bind(&*entry.route.topic)
        .bind(&*entry.route.routed_topic)
        .bind(name_format(options))
        .bind(shape)
        .bind(&entry.epoch)
        .bind(entry.is_keyless)
        .bind(&entry.source_table)
        .bind(entry.has_several_sources)
        .execute(connection)
        .await
        .map(drop)
}

/// Deletes the entries that have a table name.
pub(super) async fn release(connection: &mut PgConnection, name: &str) -> Result<(), sqlx::Error> {
    sqlx::query("DELETE FROM __connect_tables WHERE name = $1").bind(name).execute(connection).await.map(drop)
}
