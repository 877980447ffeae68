//! Creates and updates the publication (`publication.autocreate.mode`), and reads its row filters and column
//! lists.

use std::collections::BTreeSet;

use sqlx::postgres::PgConnection;
use tidemill_connect_api::ConnectorError;

use super::missed_changes::MissedChanges;
use crate::postgres::connection::{catalog_failure, execute, failure, quoted};
use crate::postgres::source::config::options::{AutocreateMode, SourceOptions};
use crate::postgres::source::config::selection::TableName;

/// Returns whether the publication is `FOR ALL TABLES`, or `None` if it does not exist.
pub(crate) async fn find(connection: &mut PgConnection, name: &str) -> Result<Option<bool>, sqlx::Error> {
    let query = sqlx::query_scalar("SELECT puballtables FROM pg_publication WHERE pubname = $1").bind(name);
    query.fetch_optional(connection).await
}

/// Returns the tables that pass the filters, sorted. Partitions are covered by their root.
pub(super) async fn selected_tables(
    connection: &mut PgConnection,
    options: &SourceOptions,
) -> Result<Vec<TableName>, sqlx::Error> {
    const SQL: &str = "SELECT n.nspname::text, c.relname::text FROM pg_class c \
         JOIN pg_namespace n ON n.oid = c.relnamespace \
         WHERE c.relkind IN ('r', 'p') AND c.relpersistence = 'p' AND NOT c.relispartition";
    let rows = sqlx::query_as::<_, (String, String)>(SQL).fetch_all(connection).await?;
    let names = rows.into_iter().map(|(schema, table)| TableName { schema, table });
    let mut tables: Vec<TableName> = names.filter(|name| options.selection.has_table(name)).collect();
    tables.sort();
    Ok(tables)
}

/// Creates a missing publication, unless that is disabled. In `filtered` mode, an existing one is updated to
/// match the filters. The `withheld` tables are not added.
pub(crate) async fn prepare(
    connection: &mut PgConnection,
    options: &SourceOptions,
    withheld: &[TableName],
) -> Result<(), ConnectorError> {
    let name = &options.publication.name;
    let failed = |error| catalog_failure(format!("prepare the publication {name}"), error);
    let mut statements = Vec::new();
    if find(connection, name).await.map_err(failed)?.is_some() {
        let updates = updates(connection, options).await.map_err(failed)?.into_iter();
        statements.extend(updates.filter(|(table, _)| !withheld.contains(table)).map(|(_, sql)| sql));
    } else {
        let mut selected = selected_tables(connection, options).await.map_err(failed)?;
        selected.retain(|table| !withheld.contains(table));
        let version = sqlx::query_scalar("SELECT current_setting('server_version_num')::int");
        let version = version.fetch_one(&mut *connection).await.map_err(failed)?;
        statements.extend(creation(options, &selected, version));
    }
    for sql in statements {
        tracing::info!(publication = name, "executing {sql}");
        execute(connection, sql).await.map_err(failed)?;
    }
    Ok(())
}

/// Returns the statement for each table that a `filtered` publication must gain or lose. `SET TABLE` would erase the
/// row filters and column lists of the tables that stay.
pub(crate) async fn updates(
    connection: &mut PgConnection,
    options: &SourceOptions,
) -> Result<Vec<(TableName, String)>, sqlx::Error> {
    let name = &options.publication.name;
    if options.publication.creation != AutocreateMode::Filtered
        || find(connection, name).await? != Some(false)
    {
        return Ok(Vec::new());
    }
    let selected: BTreeSet<TableName> = selected_tables(connection, options).await?.into_iter().collect();
    let members: BTreeSet<TableName> = members(connection, name).await?.into_iter().collect();
    let alter = format!("SET LOCAL lock_timeout = '2s'; ALTER PUBLICATION {}", quoted(name));
    // The lock ends the transactions that have written to the table unpublished, so that a snapshot sees their rows.
    let added = selected.difference(&members).map(|table| {
        (table.clone(), format!("{alter} ADD TABLE ONLY {0}; LOCK {0} IN SHARE MODE", table.quoted()))
    });
    let dropped = members.difference(&selected).filter(|_| !selected.is_empty());
    Ok(added
        .chain(dropped.map(|table| (table.clone(), format!("{alter} DROP TABLE ONLY {}", table.quoted()))))
        .collect())
}

/// The row filter and column list of a published table.
#[derive(Debug, Default)]
pub(crate) struct Restriction {
    /// A SQL condition.
    pub(crate) filter: Option<String>,
    pub(crate) columns: Option<Vec<String>>,
}

/// Returns the row filter and the column list of a table, which a snapshot must follow too.
pub(crate) async fn restriction(
    connection: &mut PgConnection,
    options: &SourceOptions,
    table: &TableName,
) -> Result<Restriction, ConnectorError> {
    // Postgres 14 has none of these columns.
    const SQL: &str = "SELECT to_jsonb(t)->>'rowfilter', CASE WHEN to_jsonb(r)->>'prattrs' IS NOT NULL \
           THEN ARRAY(SELECT jsonb_array_elements_text(to_jsonb(t)->'attnames')) END \
         FROM pg_publication p JOIN pg_publication_rel r ON r.prpubid = p.oid JOIN pg_class c ON c.oid = r.prrelid \
         JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_publication_tables t \
           ON t.pubname = p.pubname AND t.schemaname = n.nspname AND t.tablename = c.relname \
         WHERE p.pubname = $1 AND n.nspname = $2 AND c.relname = $3";
    let query = sqlx::query_as(SQL).bind(&options.publication.name).bind(&table.schema).bind(&table.table);
    let found = query.fetch_optional(connection).await;
    let found = found.map_err(|error| catalog_failure(format!("read how {table} is published"), error))?;
    Ok(found.map(|(filter, columns)| Restriction { filter, columns }).unwrap_or_default())
}

/// Returns the tables that a publication names.
async fn members(connection: &mut PgConnection, name: &str) -> Result<Vec<TableName>, sqlx::Error> {
    const SQL: &str = "SELECT n.nspname::text, c.relname::text FROM pg_publication p \
         JOIN pg_publication_rel r ON r.prpubid = p.oid JOIN pg_class c ON c.oid = r.prrelid \
         JOIN pg_namespace n ON n.oid = c.relnamespace WHERE p.pubname = $1";
    let rows = sqlx::query_as(SQL).bind(name).fetch_all(connection).await?;
    Ok(rows.into_iter().map(|(schema, table)| TableName { schema, table }).collect())
}

/// Returns the tables whose changes a publication has, with the roots of its partitions.
pub(super) async fn published(
    connection: &mut PgConnection,
    name: &str,
) -> Result<Vec<TableName>, sqlx::Error> {
    const SQL: &str = "SELECT n.nspname::text, r.relname::text FROM pg_publication_tables p \
         JOIN pg_namespace s ON s.nspname = p.schemaname JOIN pg_class t ON t.relnamespace = s.oid AND t.relname = p.tablename \
         JOIN pg_class r ON r.oid = coalesce(pg_partition_root(t.oid), t.oid) JOIN pg_namespace n ON n.oid = r.relnamespace \
         WHERE p.pubname = $1";
    let rows = sqlx::query_as(SQL).bind(name).fetch_all(connection).await?;
    Ok(rows.into_iter().map(|(schema, table)| TableName { schema, table }).collect())
}

/// Returns the OID of the publication, if it exists.
pub(crate) async fn id(
    connection: &mut PgConnection,
    options: &SourceOptions,
) -> Result<Option<i64>, ConnectorError> {
    let query = sqlx::query_scalar("SELECT oid::int8 FROM pg_publication WHERE pubname = $1");
    let id = query.bind(&options.publication.name).fetch_optional(connection).await;
    id.map_err(|error| failure("look up the publication", error))
}

/// Fails if the publication is missing on Postgres 18 or later, which then skips changes instead of reporting an error.
pub(crate) async fn check_not_skipping(
    connection: &mut PgConnection,
    options: &SourceOptions,
) -> Result<(), ConnectorError> {
    const SQL: &str = "SELECT current_setting('server_version_num')::int >= 180000 \
         AND NOT EXISTS (SELECT FROM pg_publication WHERE pubname = $1)";
    let is_skipping = sqlx::query_scalar(SQL).bind(&options.publication.name).fetch_one(connection).await;
    if is_skipping.map_err(|error| failure("look up the publication", error))? {
        return Err(MissedChanges::PublicationDropped.into_error(options));
    }
    Ok(())
}

fn creation(options: &SourceOptions, tables: &[TableName], version: i32) -> Option<String> {
    const GENERATED_COLUMNS: i32 = 180_000;
    let tables: Vec<String> = tables.iter().map(|table| format!("ONLY {}", table.quoted())).collect();
    let scope = match options.publication.creation {
        AutocreateMode::AllTables => " FOR ALL TABLES".to_owned(),
        AutocreateMode::Filtered if !tables.is_empty() => format!(" FOR TABLE {}", tables.join(", ")),
        AutocreateMode::NoTables | AutocreateMode::Filtered => String::new(),
        AutocreateMode::Disabled => return None,
    };
    let mut parameters = Vec::new();
    if options.publication.is_via_root {
        parameters.push("publish_via_partition_root = true");
    }
    if options.is_exact && version >= GENERATED_COLUMNS {
        parameters.push("publish_generated_columns = stored");
    }
    let with =
        if parameters.is_empty() { String::new() } else { format!(" WITH ({})", parameters.join(", ")) };
    Some(format!("CREATE PUBLICATION {}{scope}{with}", quoted(&options.publication.name)))
}
