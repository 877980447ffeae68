//! `replica.identity.autoset.values`: sets the replica identity of captured tables when a task starts.
//! `tidemill.PostgresSource` also sets `FULL` wherever a change would otherwise lack its key or a TOASTed value.

use regex::RegexSet;
use sqlx::postgres::PgConnection;
use sqlx::postgres::PgRow;
use sqlx::{AssertSqlSafe, Row};
use tidemill_connect_api::{ConfigProblem, ConnectorError, Settings};

use super::publication::selected_tables;
use crate::postgres::connection::{DescribedError, catalog_failure, execute, quoted};
use crate::postgres::source::config::options::AutocreateMode;
use crate::postgres::source::config::options::SourceOptions;
use crate::postgres::source::config::selection::{TableName, patterns};
use crate::postgres::source::definitions::key_index;

pub(crate) const KEY: &str = "replica.identity.autoset.values";

/// One entry `PATTERN:IDENTITY`.
#[derive(Debug, Clone)]
pub(crate) struct IdentityRule {
    tables: RegexSet,
    /// `d`, `f`, `n` or `i`, as in `pg_class.relreplident`.
    pub(crate) code: &'static str,
    index: String,
}

impl IdentityRule {
    /// Reads all entries.
    pub(crate) fn read(settings: &Settings) -> Result<Vec<Self>, ConfigProblem> {
        let rule = |entry: &String| {
            let (tables, identity) = entry.rsplit_once(':').unwrap_or_default();
            let (kind, index) = identity.trim().split_once(' ').unwrap_or((identity.trim(), ""));
            let code = match (kind.to_ascii_uppercase().as_str(), index.trim()) {
                ("DEFAULT", "") => "d",
                ("FULL", "") => "f",
                ("NOTHING", "") => "n",
                ("INDEX", index) if !index.is_empty() => "i",
                _ => {
                    let message = format!(
                        "invalid entry {entry}: expected SCHEMA.TABLE: followed by DEFAULT, FULL, \
                         NOTHING or INDEX name"
                    );
                    return Err(ConfigProblem::new(KEY, message));
                }
            };
            Ok(Self { tables: patterns(KEY, &[tables.trim()])?, code, index: index.trim().to_owned() })
        };
        settings.list(KEY).iter().map(rule).collect()
    }

    /// Returns the first rule for a table.
    pub(crate) fn of<'a>(options: &'a SourceOptions, table: &TableName) -> Option<&'a Self> {
        let rule = options.identity_rules.iter().find(|rule| rule.tables.is_match(&table.to_string()));
        rule.filter(|_| options.selection.has_table(table))
    }

    fn clause(&self) -> String {
        match self.code {
            "d" => "DEFAULT".to_owned(),
            "f" => "FULL".to_owned(),
            "n" => "NOTHING".to_owned(),
            _ => format!("USING INDEX {}", quoted(&self.index)),
        }
    }
}

/// Alters each captured table, and its partitions, whose identity differs from its rule.
pub(crate) async fn apply(
    connection: &mut PgConnection,
    options: &SourceOptions,
) -> Result<(), ConnectorError> {
    // Partitions do not inherit the setting, and their indexes have other names.
    const DIFFERING: &str = "SELECT c.oid::regclass::text FROM pg_class c WHERE (c.oid = to_regclass($1) \
           OR $2 <> 'i' AND c.relkind IN ('r', 'p') AND c.oid IN (SELECT relid FROM pg_partition_tree(to_regclass($1)))) \
         AND (c.relreplident::text <> $2 OR $2 = 'i' AND NOT EXISTS (SELECT FROM pg_index i \
           JOIN pg_class x ON x.oid = i.indexrelid WHERE i.indrelid = c.oid AND i.indisreplident AND x.relname = $3))";
    if options.identity_rules.is_empty() {
        return Ok(());
    }
    let failed = |error| catalog_failure(format!("apply {KEY}"), error);
    for table in selected_tables(connection, options).await.map_err(failed)? {
        let Some(rule) = IdentityRule::of(options, &table) else { continue };
        let query =
            sqlx::query_scalar::<_, String>(DIFFERING).bind(table.quoted()).bind(rule.code).bind(&rule.index);
        for name in query.fetch_all(&mut *connection).await.map_err(failed)? {
            // While it waits for its lock, the statement blocks the application.
            let sql = format!(
                "SET LOCAL lock_timeout = '5s'; ALTER TABLE {name} REPLICA IDENTITY {}",
                rule.clause()
            );
            tracing::info!("executing {sql}");
            execute(connection, sql).await.map_err(failed)?;
        }
    }
    Ok(())
}

/// A table or partition whose changes are incomplete without `REPLICA IDENTITY FULL`.
pub(crate) struct NeedsFull {
    /// The captured table, which is the root of a partition.
    pub(crate) table: TableName,
    /// Whether Postgres would reject its updates and deletes once it is published.
    pub(crate) blocks_writes: bool,
    /// `None` if the user does not own it, or if `FULL` would conflict with the publication.
    pub(crate) statement: Option<String>,
}

/// Returns the selected tables and their partitions that need `REPLICA IDENTITY FULL`.
pub(crate) async fn needing_full(
    connection: &mut PgConnection,
    options: &SourceOptions,
) -> Result<Vec<NeedsFull>, sqlx::Error> {
    // With FULL, Postgres rejects updates if any publication has a column list, or omits a generated column.
    const SQL: &str = "
SELECT n.nspname::text, r.relname::text, c.oid::regclass::text, c.relkind = 'r' AND identity.indexrelid IS NULL,
  c.reltoastrelid <> 0 OR c.relkind = 'p' OR identity.indexrelid IS DISTINCT FROM key.indexrelid OR key.indexrelid IS NULL,
  pg_has_role(c.relowner, 'USAGE') AND NOT EXISTS (SELECT FROM pg_publication p
    LEFT JOIN pg_publication_rel m ON m.prpubid = p.oid AND m.prrelid IN (c.oid, r.oid)
    WHERE (p.puballtables OR m.oid IS NOT NULL) AND (to_jsonb(m)->>'prattrs' IS NOT NULL OR to_jsonb(p)->>'pubgencols' = 'n'
      AND EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attgenerated = 's')))
  AND NOT EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attgenerated = 'v')
FROM pg_class c JOIN pg_class r ON r.oid = coalesce(pg_partition_root(c.oid), c.oid) JOIN pg_namespace n ON n.oid = r.relnamespace
LEFT JOIN pg_index identity ON identity.indrelid = c.oid AND identity.indimmediate
  AND CASE c.relreplident WHEN 'd' THEN identity.indisprimary WHEN 'i' THEN identity.indisreplident END
LEFT JOIN LATERAL (KEY_INDEX) key ON true
WHERE c.relkind IN ('r', 'p') AND c.relpersistence = 'p' AND c.relreplident <> 'f' AND n.nspname !~ '^pg_' ORDER BY 3";
    let sql = SQL.replace("KEY_INDEX", &key_index("c.oid", "true"));
    let rows = sqlx::query(AssertSqlSafe(sql)).fetch_all(connection).await?;
    let needs_full = |row: &PgRow| {
        let table = TableName { schema: row.get(0), table: row.get(1) };
        let is_needed = row.get(4) || options.custom_key(&table).is_some();
        let is_decided =
            IdentityRule::of(options, &table).is_some() || options.selection.is_signal_table(&table);
        let statement = || format!("ALTER TABLE ONLY {} REPLICA IDENTITY FULL", row.get::<&str, _>(2));
        (is_needed && !is_decided && options.selection.has_table(&table)).then(|| NeedsFull {
            blocks_writes: row.get(3),
            statement: row.get::<bool, _>(5).then(statement),
            table,
        })
    };
    Ok(rows.iter().filter_map(needs_full).collect())
}

/// Sets `REPLICA IDENTITY FULL` where the preset needs it. Returns the tables that must not be published, because
/// their identity could not be set.
pub(crate) async fn complete(
    connection: &mut PgConnection,
    options: &SourceOptions,
) -> Result<Vec<TableName>, sqlx::Error> {
    let mut unpublishable = Vec::new();
    let is_managed = options.is_exact && options.snapshot.mode.has_changes;
    let listed = match options.publication.creation {
        AutocreateMode::Filtered | AutocreateMode::AllTables => None,
        _ => Some(super::publication::published(connection, &options.publication.name).await?),
    };
    for NeedsFull { table, blocks_writes, statement } in needing_full(connection, options).await? {
        let is_captured = is_managed && listed.as_ref().is_none_or(|listed| listed.contains(&table));
        let mut is_set = false;
        if let Some(statement) = statement.filter(|_| is_captured) {
            tracing::info!("executing {statement}");
            // While it waits for its lock, the statement blocks the application.
            let outcome = execute(connection, format!("SET LOCAL lock_timeout = '500ms'; {statement}")).await;
            match outcome {
                Ok(_) => is_set = true,
                Err(error) => tracing::warn!("cannot execute {statement}: {}", DescribedError(error)),
            }
        }
        if blocks_writes && !is_set {
            unpublishable.push(table);
        }
    }
    Ok(unpublishable)
}
