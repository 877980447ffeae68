//! Creates and updates the publication (`publication.autocreate.mode`), and reads its row filters and column
//! lists.

use sqlx::postgres::PgConnection;
use tidemill_connect_api::ConnectorError;

use super::missed_changes::MissedChanges;
use crate::postgres::connection::{execute, failure, quoted};
use crate::postgres::source::config::options::{Creation, Options};
use crate::postgres::source::config::selection::TableName;

/// Returns whether the publication is `FOR ALL TABLES`, or `None` if it does not exist.
pub(crate) async fn find(connection: &mut PgConnection, name: &str) -> Result<Option<bool>, sqlx::Error> {
    let query = sqlx::query_scalar("SELECT puballtables FROM pg_publication WHERE pubname = $1").bind(name);
    query.fetch_optional(connection).await
}

/// Returns the tables that pass the filters, sorted. Partitions are covered by their root.
pub(super) async fn selected_tables(
    connection: &mut PgConnection,
    options: &Options,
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
/// match the filters.
pub(crate) async fn prepare(connection: &mut PgConnection, options: &Options) -> Result<(), ConnectorError> {
    let name = &options.publication.name;
    let action = || format!("prepare the publication {name}");
    let found = find(connection, name).await.map_err(|error| failure(action(), error))?;
    let mut statements = Vec::new();
    let mut selected = Vec::new();
    if options.publication.creation == Creation::Filtered && found != Some(true) {
        selected = selected_tables(connection, options).await.map_err(|error| failure(action(), error))?;
    }
    if found.is_none() {
        statements.extend(creation(options, &listed(&selected)));
    } else if !selected.is_empty() {
        // `SET TABLE` would erase the row filters and column lists of the tables that stay.
        let members = members(connection, name).await.map_err(|error| failure(action(), error))?;
        for (verb, from, without) in [("ADD", &selected, &members), ("DROP", &members, &selected)] {
            let tables: Vec<TableName> =
                from.iter().filter(|table| !without.contains(table)).cloned().collect();
            let statement = || format!("ALTER PUBLICATION {} {verb} TABLE {}", quoted(name), listed(&tables));
            statements.extend((!tables.is_empty()).then(statement));
        }
    }
    for sql in statements {
        tracing::info!(publication = name, "executing {sql}");
        execute(connection, sql).await.map_err(|error| failure(action(), error))?;
    }
    Ok(())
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
    options: &Options,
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
    let found = found.map_err(|error| failure(format!("read how {table} is published"), error))?;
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

/// Fails if the publication is missing on Postgres 18 or later, which then skips changes instead of reporting an error.
pub(crate) async fn check_not_skipping(
    connection: &mut PgConnection,
    options: &Options,
) -> Result<(), ConnectorError> {
    const SQL: &str = "SELECT current_setting('server_version_num')::int >= 180000 \
         AND NOT EXISTS (SELECT FROM pg_publication WHERE pubname = $1)";
    let is_skipping = sqlx::query_scalar(SQL).bind(&options.publication.name).fetch_one(connection).await;
    if is_skipping.map_err(|error| failure("look up the publication", error))? {
        return Err(MissedChanges::PublicationDropped.into_error(options));
    }
    Ok(())
}

fn listed(tables: &[TableName]) -> String {
    tables.iter().map(TableName::quoted).collect::<Vec<_>>().join(", ")
}

fn creation(options: &Options, tables: &str) -> Option<String> {
    let name = quoted(&options.publication.name);
    let root = if options.publication.is_via_root { " WITH (publish_via_partition_root = true)" } else { "" };
    let scope = match options.publication.creation {
        Creation::AllTables => " FOR ALL TABLES".to_owned(),
        Creation::Filtered if !tables.is_empty() => format!(" FOR TABLE {tables}"),
        Creation::NoTables | Creation::Filtered => String::new(),
        Creation::Disabled => return None,
    };
    Some(format!("CREATE PUBLICATION {name}{scope}{root}"))
}
