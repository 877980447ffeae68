//! The table `__connect_tables`, which says which topic each table of the preset copies.
//!
//! ```text
//! name              | topic              | shape                   | epoch         | format | is_keyless | other_topic
//! "public"."orders" | shop.public.orders | {"key":..,"columns":..} | 1767225600000 |        | false      |
//! ```
//!
//! `epoch` is the sink's when it last emptied the table. `format` is the table name format that has given the name, and
//! is empty for the default names. A topic can have a table for each format. `is_keyless` is set if the topic's rows have
//! no key. `other_topic` is the first other topic that has written to the table.

use sqlx::postgres::PgRow;
use sqlx::{Connection, PgConnection, Row};
use tidemill_connect_api::Record;

use super::shape::Shape;
use crate::change_event::View;
use crate::postgres::connection::execute;
use crate::postgres::sink::catalog::CatalogError;
use crate::postgres::sink::options::Options;
use crate::postgres::sink::table_name::{MAX_NAME_BYTES, TableName};
use crate::preset::with_suffix;

const CREATE: &str = "CREATE TABLE IF NOT EXISTS __connect_tables (name text PRIMARY KEY, topic text NOT NULL, \
     shape text, epoch text, format text, is_keyless boolean NOT NULL, other_topic text)";

/// A row of the registry.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    /// The quoted table name.
    pub(super) name: String,
    pub(super) topic: String,
    pub(super) shape: Option<Shape>,
    pub(super) epoch: String,
    pub(super) is_keyless: bool,
    pub(super) other_topic: Option<String>,
}

impl Entry {
    fn from_row(row: &PgRow) -> Self {
        Self {
            name: row.get("name"),
            topic: row.get("topic"),
            shape: row.get::<Option<&str>, _>("shape").and_then(|shape| serde_json::from_str(shape).ok()),
            epoch: row.get::<Option<String>, _>("epoch").unwrap_or_default(),
            is_keyless: row.get("is_keyless"),
            other_topic: row.get("other_topic"),
        }
    }
}

pub(super) async fn exists(connection: &mut PgConnection, table: &str) -> Result<bool, sqlx::Error> {
    sqlx::query_scalar("SELECT to_regclass($1) IS NOT NULL").bind(table).fetch_one(connection).await
}

fn name_format(options: &Options) -> &str {
    if options.names_after_source { "" } else { &options.tables.format }
}

/// Returns the entry of a table, or else that of a topic under the sink's table name format.
async fn find(
    connection: &mut PgConnection,
    name: Option<&str>,
    topic: &str,
    options: &Options,
) -> Result<Option<Entry>, sqlx::Error> {
    const SQL: &str = "SELECT name, topic, shape, epoch, is_keyless, other_topic FROM __connect_tables \
         WHERE CASE WHEN $1::text IS NULL THEN topic = $2 AND format = $3 ELSE name = $1 END \
         ORDER BY to_regclass(name) IS NULL, name LIMIT 1";
    if !exists(connection, "__connect_tables").await? {
        return Ok(None);
    }
    let row =
        sqlx::query(SQL).bind(name).bind(topic).bind(name_format(options)).fetch_optional(connection).await?;
    Ok(row.as_ref().map(Entry::from_row))
}

/// Returns the entry that names the table of `entry` in the other way: with its schema, or without it.
pub(super) async fn find_alias(
    connection: &mut PgConnection,
    entry: &Entry,
) -> Result<Option<Entry>, sqlx::Error> {
    const SQL: &str = r#"SELECT name, topic, shape, epoch, is_keyless, other_topic
        FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace,
            format('"%s"', replace(n.nspname, '"', '""')) quoted_schema,
            format('"%s"', replace(c.relname, '"', '""')) quoted_table, __connect_tables
        WHERE c.oid = to_regclass($1) AND name <> $1
            AND (name = quoted_schema || '.' || quoted_table OR name = quoted_table AND pg_table_is_visible(c.oid))"#;
    if !exists(connection, "__connect_tables").await? {
        return Ok(None);
    }
    let row = sqlx::query(SQL).bind(&entry.name).fetch_optional(connection).await?;
    Ok(row.as_ref().map(Entry::from_row))
}

/// Returns the entry for the topic of a record, without storing it; `None` for a tombstone of an unknown table. The
/// entry has another topic if the configuration makes two topics share the table.
///
/// A table is named after the source table of its events, or else after the topic. If a table of that name belongs to
/// another topic, the name gets a suffix.
pub(super) async fn locate(
    connection: &mut PgConnection,
    record: &Record,
    options: &Options,
) -> Result<Option<Entry>, CatalogError> {
    let topic = &*record.topic;
    let source = View::of(&record.value).envelope().map(|envelope| envelope.source);
    let source_text = |name: &str| source?.field(name)?.as_text();
    let new = |name: &TableName| Entry {
        name: name.to_string(),
        topic: topic.to_owned(),
        shape: None,
        epoch: String::new(),
        is_keyless: false,
        other_topic: None,
    };
    if !options.names_after_source {
        let Ok(text) = options.tables.text(topic, source_text) else {
            return Ok(find(connection, None, topic, options).await?);
        };
        let entry =
            new(&options.tables.parse(&text).map_err(|problem| CatalogError::Record(problem.into()))?);
        return Ok(Some(find(connection, Some(&entry.name), topic, options).await?.unwrap_or(entry)));
    }
    if let Some(known) = find(connection, None, topic, options).await? {
        return Ok(Some(known));
    }
    let mut name = match source_text("schema").zip(source_text("table")) {
        Some((schema, table)) => TableName { schema: Some(schema.to_owned()), table: table.to_owned() },
        None if record.value.value.is_null() => return Ok(None),
        None => {
            let schema =
                sqlx::query_scalar("SELECT current_schema()::text").fetch_one(&mut *connection).await?;
            TableName { schema, table: topic.to_lowercase().replace(['.', '-'], "_") }
        }
    };
    let plain = name.to_string();
    let is_taken = match find(connection, Some(&plain), topic, options).await? {
        Some(known) if known.topic == topic => return Ok(Some(known)),
        known => known.is_some() && exists(connection, &plain).await?,
    };
    if is_taken || name.table.len() > MAX_NAME_BYTES {
        name.table = with_suffix(&name.table, topic, MAX_NAME_BYTES);
        tracing::warn!(topic, table = %name, "the name {plain} is taken or too long, so the table gets a suffix");
    }
    Ok(Some(new(&name)))
}

/// Returns the quoted name of the table for a record's topic.
pub(in crate::postgres::sink) async fn find_table(
    connection: &mut PgConnection,
    record: &Record,
    options: &Options,
) -> Result<Option<String>, CatalogError> {
    let mut transaction = connection.begin().await?;
    let entry = locate(&mut transaction, record, options).await?;
    transaction.commit().await?;
    Ok(entry.map(|entry| entry.name))
}

pub(super) async fn store(
    connection: &mut PgConnection,
    entry: &Entry,
    options: &Options,
) -> Result<(), sqlx::Error> {
    const SQL: &str = "INSERT INTO __connect_tables VALUES ($1, $2, $3, $4, $5, $6, $7) \
         ON CONFLICT (name) DO UPDATE SET topic = $2, shape = $3, epoch = $4, format = $5, is_keyless = $6, \
         other_topic = $7";
    if !exists(connection, "__connect_tables").await? {
        execute(connection, CREATE.to_owned()).await?;
    }
    let shape = entry.shape.as_ref().map(|shape| serde_json::json!(shape).to_string());
    sqlx::query(SQL)
        .bind(&entry.name)
        .bind(&entry.topic)
        .bind(shape)
        .bind(&entry.epoch)
        .bind(name_format(options))
        .bind(entry.is_keyless)
        .bind(&entry.other_topic)
        .execute(connection)
        .await
        .map(drop)
}

/// Stores that `topic` writes to the table of another topic.
pub(super) async fn note_other_topic(
    connection: &mut PgConnection,
    entry: &Entry,
    topic: &str,
) -> Result<(), sqlx::Error> {
    const SQL: &str = "UPDATE __connect_tables SET other_topic = $2 WHERE name = $1";
    sqlx::query(SQL).bind(&entry.name).bind(topic).execute(connection).await.map(drop)
}
