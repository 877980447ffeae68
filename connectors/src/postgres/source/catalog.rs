//! Queries the Postgres system catalogs for the source: published tables, their files, and replication slots.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use sqlx::Row;
use sqlx::postgres::PgConnection;
use tidemill_connect_api::{ConnectorError, Placeholder};

use super::column_types::mapping::{ColumnTypes, PostgresType};
use super::config::options::SourceOptions;
use super::config::selection::TableName;
use super::snapshot::ranges::{StoredTable, TableFile};
use super::snapshot::window::SeenTransactions;
use super::start_plan::SlotState;
use crate::postgres::connection::{catalog_failure, failure, quoted};

/// Delay between attempts on a slot that is still active in another session.
pub(super) const PAUSE: Duration = Duration::from_millis(100);

/// A SQL connection with a cache of column types.
pub(super) struct SourceCatalog {
    pub(super) connection: PgConnection,
    pub(super) types: ColumnTypes,
    pub(super) placeholder: Placeholder,
    /// The types that the stream has announced, and that may no longer be in the catalog.
    pub(super) announced: HashMap<u32, PostgresType>,
    /// Columns already reported as omitted for their unsupported type.
    pub(super) left_out: HashSet<String>,
    /// The last transaction that was waited for.
    awaited: Option<u32>,
}

/// A table in the publication, or a partitioned ancestor of one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PublishedTable {
    pub(super) name: TableName,
    pub(super) id: u32,
    /// Whether it is a partitioned table.
    pub(super) is_partitioned: bool,
}

impl PublishedTable {
    /// Returns the `FROM` item for the table. It includes partitions, but not inheritance children, which
    /// publish their own changes.
    pub(super) fn rows(&self) -> String {
        let only = if self.is_partitioned { "" } else { "ONLY " };
        format!("{only}{}.{}", quoted(&self.name.schema), quoted(&self.name.table))
    }
}

impl SourceCatalog {
    /// Wraps a connection that has the session parameters of [`replication`](super::replication::connection).
    pub(super) async fn new(
        mut connection: PgConnection,
        options: &SourceOptions,
    ) -> Result<Self, ConnectorError> {
        // The scale of `money` depends on the server's `lc_monetary`. `transaction_timeout` exists only from
        // Postgres 17, so it cannot be a startup parameter.
        const SQL: &str = "SELECT scale('1'::money::numeric), \
             (SELECT set_config(name, '0', false) FROM pg_settings WHERE name = 'transaction_timeout')";
        let query = sqlx::query_scalar::<_, i32>(SQL);
        let scale = query.fetch_one(&mut connection).await;
        let scale = scale.map_err(|error| failure("read the scale of the money type", error))?;
        let types = ColumnTypes {
            representation: options.representation.clone(),
            server_money_scale: scale.unsigned_abs(),
            known: HashMap::new(),
        };
        let placeholder = Placeholder::new(&options.placeholder);
        Ok(Self {
            connection,
            types,
            placeholder,
            announced: HashMap::new(),
            left_out: HashSet::new(),
            awaited: None,
        })
    }

    /// Returns the published tables that pass the filters, in snapshot order.
    pub(super) async fn published_tables(
        &mut self,
        options: &SourceOptions,
    ) -> Result<Vec<PublishedTable>, ConnectorError> {
        self.tables(options, false).await
    }

    /// Returns the tables to snapshot, in order: the published tables and, as in Debezium, their partitioned
    /// ancestors. Those get no changes, so the exact representation leaves them out.
    pub(super) async fn snapshot_tables(
        &mut self,
        options: &SourceOptions,
    ) -> Result<Vec<PublishedTable>, ConnectorError> {
        self.tables(options, !options.is_exact).await
    }

    async fn tables(
        &mut self,
        options: &SourceOptions,
        includes_ancestors: bool,
    ) -> Result<Vec<PublishedTable>, ConnectorError> {
        const SQL: &str = "SELECT DISTINCT c.oid::int8, n.nspname::text, c.relname::text, c.relkind = 'p' \
             FROM pg_publication_tables p JOIN pg_namespace s ON s.nspname = p.schemaname \
             JOIN pg_class t ON t.relnamespace = s.oid AND t.relname = p.tablename CROSS JOIN LATERAL ( \
               SELECT t.oid AS id UNION SELECT pg_partition_ancestors(t.oid)::oid WHERE $2) read \
             JOIN pg_class c ON c.oid = read.id JOIN pg_namespace n ON n.oid = c.relnamespace \
             WHERE p.pubname = $1";
        let query = sqlx::query_as::<_, (i64, String, String, bool)>(SQL);
        let query = query.bind(&options.publication.name).bind(includes_ancestors);
        let rows = query.fetch_all(&mut self.connection).await;
        let rows = rows.map_err(|error| catalog_failure("list the published tables", error))?;
        let table = |(id, schema, table, is_partitioned)| {
            let name = TableName { schema, table };
            let is_read = options.selection.has_table(&name) && !options.selection.is_signal_table(&name);
            is_read.then_some(PublishedTable { name, id: object_id(id), is_partitioned })
        };
        let mut tables: Vec<PublishedTable> = rows.into_iter().filter_map(table).collect();
        tables.sort();
        tables.sort_by_key(|table| options.selection.place(&table.name));
        Ok(tables)
    }

    /// Finds the heap files of tables, including those of partitions and, as in Debezium, inheritance children. Foreign
    /// tables, which publish no changes, and tables without storage are omitted.
    pub(super) async fn stored_tables(
        &mut self,
        tables: Vec<PublishedTable>,
        options: &SourceOptions,
    ) -> Result<Vec<StoredTable>, ConnectorError> {
        const SQL: &str = "WITH RECURSIVE parts(whole, id) AS ( \
               SELECT oid, oid FROM pg_class WHERE oid IN (SELECT unnest($1::int8[])::oid) UNION \
               SELECT p.whole, i.inhrelid FROM parts p \
               JOIN pg_inherits i ON i.inhparent = p.id AND NOT i.inhdetachpending \
             JOIN pg_class child ON child.oid = i.inhrelid AND (child.relispartition OR $2)) \
             SELECT p.whole::int8, f.oid::int8, n.nspname::text, f.relname::text, \
               coalesce(pg_relation_filenode(f.oid), 0)::int8, \
               coalesce(pg_relation_size(f.oid), 0) / current_setting('block_size')::int8, f.reltoastrelid <> 0 \
             FROM parts p JOIN pg_class f ON f.oid = p.id JOIN pg_namespace n ON n.oid = f.relnamespace \
             WHERE f.relkind = 'r' ORDER BY f.oid";
        type Row = (i64, i64, String, String, i64, i64, bool);
        let ids: Vec<i64> = tables.iter().map(|table| table.id.into()).collect();
        let rows = sqlx::query_as::<_, Row>(SQL)
            .bind(ids)
            .bind(!options.is_exact)
            .fetch_all(&mut self.connection)
            .await;
        let rows = rows.map_err(|error| failure("read the storage details of tables", error))?;
        let mut files: HashMap<u32, Vec<TableFile>> = HashMap::new();
        for (table, relation, schema, name, id, blocks, has_toast) in rows {
            let name = TableName { schema, table: name };
            let relation = object_id(relation);
            let blocks = blocks.cast_unsigned();
            let file = TableFile { name, relation, id, blocks, has_toast };
            files.entry(object_id(table)).or_default().push(file);
        }
        let stored =
            |published: PublishedTable| Some(StoredTable { files: files.remove(&published.id)?, published });
        Ok(tables.into_iter().filter_map(stored).collect())
    }

    /// Returns the `FROM` item for each table whose files the user may not read directly: with privileges on some columns
    /// only, or on a partitioned table but not its partitions. The items are keyed by table name.
    pub(super) async fn restricted_reads(
        &mut self,
        tables: &[StoredTable],
        options: &SourceOptions,
    ) -> Result<Vec<(String, String)>, ConnectorError> {
        const SQL: &str = "SELECT oid::int8 FROM pg_class WHERE oid IN (SELECT unnest($1::int8[])::oid) \
             AND NOT (has_table_privilege(oid, 'SELECT') AND has_schema_privilege(relnamespace, 'USAGE'))";
        let files = tables.iter().flat_map(|table| &table.files);
        let files: Vec<i64> = files.map(|file| file.relation.into()).collect();
        let denied = sqlx::query_scalar::<_, i64>(SQL).bind(files).fetch_all(&mut self.connection).await;
        let denied = denied.map_err(|error| failure("read the user's privileges", error))?;
        let denied: HashSet<u32> = denied.into_iter().map(object_id).collect();
        let restricted =
            tables.iter().filter(|table| table.files.iter().any(|file| denied.contains(&file.relation)));
        let item = |StoredTable { published, .. }: &StoredTable| {
            // As in `stored_tables`, Debezium's class also reads the inheritance children.
            let rows = if options.is_exact { published.rows() } else { published.name.quoted() };
            (published.name.to_string(), rows)
        };
        Ok(restricted.map(item).collect())
    }

    /// Returns whether a table was rewritten since the current snapshot was taken. The snapshot then sees
    /// none of its rows.
    pub(super) async fn is_rewritten(&mut self, relation: u32) -> Result<bool, ConnectorError> {
        // The function returns the current filenode, and `pg_class` the one as of the snapshot.
        const SQL: &str = "SELECT relfilenode <> coalesce(pg_relation_filenode(oid), 0) \
             FROM pg_class WHERE oid = $1::oid";
        let query = sqlx::query_scalar(SQL).bind(i64::from(relation)).fetch_optional(&mut self.connection);
        let is_rewritten: Option<bool> =
            query.await.map_err(|error| failure("check whether a table was rewritten", error))?;
        Ok(is_rewritten.unwrap_or(true))
    }

    /// Waits until queries see a transaction, whose commit reaches the WAL first. The wait is bounded, because with synchronous
    /// replication the commit may be waiting for this connector.
    pub(super) async fn wait_until_visible(
        &mut self,
        transaction: Option<u32>,
    ) -> Result<(), ConnectorError> {
        const ATTEMPTS: usize = 400;
        if std::mem::replace(&mut self.awaited, transaction) == transaction {
            return Ok(());
        }
        for _ in 0..ATTEMPTS {
            let snapshot = sqlx::query_scalar::<_, String>("SELECT pg_current_snapshot()::text")
                .fetch_one(&mut self.connection)
                .await;
            let snapshot =
                snapshot.map_err(|error| failure("read the current transaction snapshot", error))?;
            if SeenTransactions::read(&snapshot).zip(transaction).is_none_or(|(seen, id)| seen.has(id)) {
                break;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        Ok(())
    }

    /// Returns whether the server is in recovery.
    pub(super) async fn is_standby(&mut self) -> Result<bool, ConnectorError> {
        let query = sqlx::query_scalar("SELECT pg_is_in_recovery()").fetch_one(&mut self.connection);
        query.await.map_err(|error| failure("check whether the server is a standby", error))
    }

    /// Returns the columns by which a table can be read in order: those of its key, if they are `NOT NULL`.
    pub(super) async fn chunk_key(&mut self, table: &PublishedTable) -> Result<Vec<String>, ConnectorError> {
        Ok(self.key(&table.name, table.id, true).await?.columns)
    }

    /// Returns a slot, if it exists.
    pub(super) async fn slot(&mut self, name: &str) -> Result<Option<SlotState>, ConnectorError> {
        const SQL: &str = "SELECT (confirmed_flush_lsn - '0/0'::pg_lsn)::int8, wal_status = 'lost', \
             (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END \
               - '0/0'::pg_lsn)::int8, (restart_lsn - '0/0'::pg_lsn)::int8, active, slot_type = 'physical' \
             FROM pg_replication_slots WHERE slot_name = $1";
        let slot = sqlx::query(SQL).bind(name).fetch_optional(&mut self.connection).await;
        let slot = slot.map_err(|error| failure(format!("look up the replication slot {name}"), error))?;
        let Some(slot) = slot else { return Ok(None) };
        let is_physical: bool = slot.get(5);
        if is_physical {
            return Err(ConnectorError::failed(
                format!("use the replication slot {name}"),
                "it is a physical slot: set slot.name to another name",
            ));
        }
        let lsn = |lsn: Option<i64>| lsn.unwrap_or_default().cast_unsigned();
        let end: Option<i64> = slot.get(2);
        let restart: Option<i64> = slot.get(3);
        Ok(Some(SlotState {
            confirmed_lsn: lsn(slot.get(0)),
            restart_lsn: restart.map(i64::cast_unsigned),
            is_lost: slot.get::<Option<bool>, _>(1).unwrap_or_default(),
            end_lsn: lsn(end),
            // An invalidated slot retains no WAL.
            kept_bytes: lsn(end).saturating_sub(lsn(restart.or(end))),
            is_active: slot.get(4),
        }))
    }

    /// Drops a slot, retrying while the previous session releases it.
    pub(super) async fn drop_slot(&mut self, name: &str) -> Result<(), sqlx::Error> {
        const ATTEMPTS: usize = 30;
        const SQL: &str =
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1";
        for _ in 1..ATTEMPTS {
            if sqlx::query(SQL).bind(name).execute(&mut self.connection).await.is_ok() {
                return Ok(());
            }
            tokio::time::sleep(PAUSE).await;
        }
        sqlx::query(SQL).bind(name).execute(&mut self.connection).await.map(drop)
    }
}

/// OIDs are unsigned 32-bit integers, so queries return them as `int8`.
pub(super) fn object_id(id: i64) -> u32 {
    u32::try_from(id).unwrap_or_default()
}
