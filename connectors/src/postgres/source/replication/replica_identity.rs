//! `replica.identity.autoset.values`: sets the replica identity of captured tables when a task starts.

use regex::RegexSet;
use sqlx::postgres::PgConnection;
use tidemill_connect_api::{ConfigProblem, ConnectorError, Settings};

use super::publication::selected_tables;
use crate::postgres::connection::{execute, failure, quoted};
use crate::postgres::source::config::options::Options;
use crate::postgres::source::config::selection::{TableName, patterns};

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
    pub(crate) fn of<'a>(options: &'a Options, table: &TableName) -> Option<&'a Self> {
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
pub(crate) async fn apply(connection: &mut PgConnection, options: &Options) -> Result<(), ConnectorError> {
    // Partitions do not inherit the setting, and their indexes have other names.
    const DIFFERING: &str = "SELECT c.oid::regclass::text FROM pg_class c WHERE (c.oid = to_regclass($1) \
           OR $2 <> 'i' AND c.relkind IN ('r', 'p') AND c.oid IN (SELECT relid FROM pg_partition_tree(to_regclass($1)))) \
         AND (c.relreplident::text <> $2 OR $2 = 'i' AND NOT EXISTS (SELECT FROM pg_index i \
           JOIN pg_class x ON x.oid = i.indexrelid WHERE i.indrelid = c.oid AND i.indisreplident AND x.relname = $3))";
    if options.identity_rules.is_empty() {
        return Ok(());
    }
    let failed = |error| failure(format!("apply {KEY}"), error);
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
