//! Chooses the name of the table for a record of the preset.

use sqlx::{Connection, PgConnection};
use tidemill_connect_api::Record;

use super::registry::{self, TopicRoute};
use crate::change_event::DatumView;
use crate::postgres::sink::catalog::CatalogError;
use crate::postgres::sink::options::SinkOptions;
use crate::postgres::sink::table_name::{MAX_NAME_BYTES, TableName};
use crate::preset::with_suffix;

/// The table for a record.
pub(super) struct LocatedTable {
    /// The quoted name.
    pub(super) name: String,
    /// Whether the registry has the name for other topics, whose table was dropped.
    pub(super) is_taken_over: bool,
}

impl LocatedTable {
    fn at(name: String) -> Self {
        Self { name, is_taken_over: false }
    }
}

/// Returns the table for a record, without storing its name; `None` for a tombstone of an unknown table.
///
/// Without a name format, a table is named after the source table of its events, or else after the topic. If a table of
/// that name belongs to another topic, the name gets a suffix.
pub(super) async fn locate(
    connection: &mut PgConnection,
    record: &Record,
    options: &SinkOptions,
) -> Result<Option<LocatedTable>, CatalogError> {
    let topic = &*record.topic;
    let route = TopicRoute::of(record);
    let source = DatumView::of(&record.value).envelope().map(|envelope| envelope.source);
    let source_text = |name: &str| source?.field(name)?.as_text();
    if !options.names_after_source {
        let Ok(text) = options.tables.text(topic, source_text) else {
            return Ok(registry::table_of_topic(connection, &route, options).await?.map(LocatedTable::at));
        };
        let name = options.tables.parse(&text).map_err(|problem| CatalogError::Record(problem.into()))?;
        return Ok(Some(LocatedTable::at(name.to_string())));
    }
    if let Some(known) = registry::table_of_topic(connection, &route, options).await? {
        return Ok(Some(LocatedTable::at(known)));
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
    let entries = registry::entries(connection, std::slice::from_ref(&plain)).await?;
    if entries.iter().any(|entry| *entry.route.routed_topic == *topic) {
        return Ok(Some(LocatedTable::at(plain)));
    }
    let is_taken = !entries.is_empty() && registry::exists(connection, &plain).await?;
    if is_taken || name.table.len() > MAX_NAME_BYTES {
        name.table = with_suffix(&name.table, topic, MAX_NAME_BYTES);
        tracing::warn!(topic, table = %name, "the name {plain} is taken or too long, so the table gets a suffix");
        return Ok(Some(LocatedTable::at(name.to_string())));
    }
    Ok(Some(LocatedTable { name: plain, is_taken_over: !entries.is_empty() }))
}

/// Returns the quoted name of the table for a record's topic.
pub(in crate::postgres::sink) async fn find_table(
    connection: &mut PgConnection,
    record: &Record,
    options: &SinkOptions,
) -> Result<Option<String>, CatalogError> {
    let mut transaction = connection.begin().await?;
    let located = locate(&mut transaction, record, options).await?;
    transaction.commit().await?;
    Ok(located.map(|located| located.name))
}
