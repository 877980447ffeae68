//! Decides whether the statements for a table include the tables that inherit from it.
//!
//! A source captures each of them to a topic of its own, so their rows are not those of the parent's topic.

use sqlx::Row;
use sqlx::postgres::PgConnection;

use super::options::SinkOptions;

/// Selects whether the relation `$1` is an ordinary table, and whether it may route its rows to children, which need not exist
/// yet. That takes a rule for `INSERT` (event 3), or a trigger with the bits `ROW` (1), `BEFORE` (2) and `INSERT` (4).
const SCOPE: &str = "
    SELECT c.relkind = 'r' AS is_table, EXISTS (SELECT FROM pg_rewrite WHERE ev_class = c.oid AND ev_type = '3')
        OR EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgtype & 7 = 7) AS may_route
    FROM pg_class c WHERE c.oid = to_regclass($1)";

/// Where the rows that the sink writes to a table are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RowScope {
    /// In the table itself.
    Own,
    /// In the table, or in a child to which a trigger or a rule routes them.
    MaybeRouted,
    /// In its partitions, or in the tables of a view.
    Elsewhere,
}

impl RowScope {
    pub(super) async fn read(connection: &mut PgConnection, table: &str) -> Result<Self, sqlx::Error> {
        let relation = sqlx::query(SCOPE).bind(table).fetch_optional(connection).await?;
        Ok(match relation.filter(|relation| relation.get("is_table")) {
            Some(table) if table.get("may_route") => Self::MaybeRouted,
            Some(_) => Self::Own,
            None => Self::Elsewhere,
        })
    }

    /// Returns the `FROM` item for the rows of a table. A table of the preset has the children of its source, which has
    /// already routed the rows.
    pub(super) fn rows(self, table: &str, options: &SinkOptions) -> String {
        let is_alone = self == Self::Own || (self == Self::MaybeRouted && options.is_preset);
        if is_alone { format!("ONLY {table}") } else { table.to_owned() }
    }
}
