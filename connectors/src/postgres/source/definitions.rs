//! Reads the columns, keys and types of tables, and builds their schemas and converters.

use std::sync::Arc;

use sqlx::postgres::PgRow;
use sqlx::{AssertSqlSafe, Row};
use tidemill_connect_api::ConnectorError;

use super::catalog::{PublishedTable, SourceCatalog, object_id};
use super::column_types::mapping::{PostgresType, TypeKind};
use super::config::options::SourceOptions;
use super::config::selection::TableName;
use super::events::table::{ColumnDefinition, TableDefinition, TableSchema};
use super::replication::pgoutput::{Relation, RelationColumn, TypeName};
use super::replication::publication;
use crate::postgres::comparison::TableComparisons;
use crate::postgres::connection::failure;
use crate::postgres::special_index::{HAS_COLUMN_EQUALITY, USED_COLUMNS, is_special, signature};

/// The OID of `text`.
const TEXT: u32 = 25;

/// Selects the index that is the key of the table `TABLE`: the primary key, or else the replica identity, or else the
/// first unique index. With `IS_STRICT`, an index with a nullable column does not count.
const KEY_INDEX: &str = "SELECT i.* FROM pg_index i JOIN pg_class x ON x.oid = i.indexrelid \
     WHERE i.indrelid = TABLE AND i.indisunique AND i.indisvalid AND i.indpred IS NULL AND i.indexprs IS NULL \
     AND NOT (IS_STRICT AND EXISTS (SELECT FROM pg_attribute n WHERE n.attrelid = i.indrelid AND NOT n.attnotnull \
     AND n.attnum = ANY ((i.indkey::int2[])[:i.indnkeyatts - 1]))) \
     ORDER BY i.indisprimary DESC, i.indisreplident DESC, x.relname LIMIT 1";

/// Returns a query for the row of `pg_index` that is a table's key. The arguments are SQL expressions.
pub(super) fn key_index(table: &str, is_strict: &str) -> String {
    KEY_INDEX.replace("TABLE", table).replace("IS_STRICT", is_strict)
}

/// An expression for the names of the key columns of the index `i`.
pub(super) const KEY_COLUMNS: &str = "ARRAY(SELECT a.attname::text FROM unnest(i.indkey::int2[]) WITH ORDINALITY AS k(number, place) \
     JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k.number WHERE k.place <= i.indnkeyatts ORDER BY k.place)";

/// Returns a query for the unique indexes `i` that begin with the column `a` and hold after every statement, other than
/// the primary key. It lists the column numbers of an index if they are unique, and the `signature` of a special index.
pub(super) fn unique_indexes(signature: &str) -> String {
    let is_special = is_special();
    format!(
        "SELECT string_agg(concat_ws(',',
            CASE WHEN i.indpred IS NULL AND i.indexprs IS NULL AND {HAS_COLUMN_EQUALITY}
                THEN array_to_string((i.indkey::int2[])[:i.indnkeyatts - 1], ' ') END,
            CASE WHEN {is_special} THEN coalesce({signature}, '#') END), ',' ORDER BY i.indexrelid)
         FROM pg_index i WHERE i.indrelid = a.attrelid AND i.indisunique AND i.indisvalid AND NOT i.indisprimary
         AND i.indimmediate AND a.attnum = coalesce(nullif(i.indkey[0], 0), (SELECT min(number) FROM ({USED_COLUMNS}) used))"
    )
}

/// The key of a table.
#[derive(Debug, Default)]
pub(super) struct TableKey {
    /// Empty if the table has none.
    pub(super) columns: Vec<String>,
    /// Whether two rows can have the same key within a transaction.
    pub(super) is_deferrable: bool,
}

/// What the stream needs to convert the changes of a table.
pub(super) struct StreamedTable {
    pub(super) table: TableSchema,
    /// The columns of `table`, which include `generated`.
    pub(super) columns: Vec<RelationColumn>,
    /// The positions of the generated columns that the server does not send.
    pub(super) generated: Vec<usize>,
    pub(super) key: TableKey,
    pub(super) comparisons: Arc<TableComparisons>,
    /// The `FROM` item for the rows whose changes the table has.
    pub(super) rows: Arc<str>,
}

/// What is known about a table at the time of a change, beyond its `Relation` message.
#[derive(Debug, Default)]
pub(super) struct TableHistory {
    /// The key at the last check of the table.
    pub(super) key: Vec<String>,
    /// Whether a change has had NULL in a column that is `NOT NULL` now.
    pub(super) is_nullable: bool,
    /// The transaction of the change.
    pub(super) transaction: Option<u32>,
}

impl SourceCatalog {
    /// Builds the schemas and converters for a pgoutput `Relation` message, which describes the table at the
    /// time of the change. The catalog shows the table as it is now.
    pub(super) async fn table_of_relation(
        &mut self,
        relation: Relation,
        history: TableHistory,
        options: &SourceOptions,
    ) -> Result<StreamedTable, ConnectorError> {
        let name = TableName { schema: relation.schema.clone(), table: relation.table.clone() };
        let current = self.columns(&name, relation.id, history.transaction).await?;
        let mut key = self.key(&name, relation.id, options.is_exact).await?;
        key.columns = key_at_change(&relation, key.columns, history.key, !current.is_empty());
        let mut columns = relation.columns;
        let mut generated = Vec::new();
        if options.is_exact
            && !key.columns.is_empty()
            && current.iter().any(|column| column.generation.is_some())
        {
            let listed = publication::restriction(&mut self.connection, options, &name).await?.columns;
            generated = add_generated(&mut columns, &current, listed.as_deref());
        }
        let definition = |column: &RelationColumn| {
            // A column that has since been dropped may have been nullable.
            let known = current.iter().find(|known| known.name == column.name);
            ColumnDefinition {
                name: column.name.clone(),
                type_id: column.type_id,
                type_modifier: column.type_modifier,
                is_nullable: known.is_none_or(|known| known.is_nullable)
                    || (history.is_nullable && !key.columns.contains(&column.name)),
                default: known.and_then(|known| known.default.clone()),
                generation: known.and_then(|known| known.generation.clone()),
                number: known.and_then(|known| known.number),
                unique_indexes: known.and_then(|known| known.unique_indexes.clone()),
            }
        };
        let definitions = columns.iter().map(definition).collect();
        let comparisons = Arc::new(self.comparisons(&name, relation.id).await?);
        let rows = self.rows_of(&name, relation.id).await?.into();
        let table = self
            .define(TableDefinition { name, columns: definitions, key: key.columns.clone() }, options)
            .await?;
        Ok(StreamedTable { table, columns, generated, key, comparisons, rows })
    }

    async fn rows_of(&mut self, name: &TableName, id: u32) -> Result<String, ConnectorError> {
        const SQL: &str = "SELECT EXISTS (SELECT FROM pg_class WHERE oid = $1::oid AND relkind = 'p')";
        let found = sqlx::query_scalar(SQL).bind(i64::from(id)).fetch_one(&mut self.connection).await;
        let is_partitioned = found.map_err(|error| failure(format!("read the kind of {name}"), error))?;
        Ok(PublishedTable { name: name.clone(), id, is_partitioned }.rows())
    }

    /// Remembers a type from its `Type` message, for the case that it is dropped before its changes are read. The
    /// message names the base type of a domain. Any other type is then read as text.
    pub(super) fn note_type(&mut self, TypeName { id, schema, name }: TypeName) {
        let dropped = match schema.as_str() {
            "" if !name.starts_with('_') => PostgresType { name, kind: TypeKind::Base },
            _ if name.starts_with('_') => {
                PostgresType { name, kind: TypeKind::Array { element: TEXT, delimiter: ',' } }
            }
            _ => PostgresType { name: "text".to_owned(), kind: TypeKind::Base },
        };
        self.announced.insert(id, dropped);
    }

    /// Builds the schemas and converters for a table's current definition. Also returns the names of the
    /// columns to select. Changes in Debezium's format lack generated columns, so those are included only on request.
    pub(super) async fn current_table(
        &mut self,
        published: &PublishedTable,
        options: &SourceOptions,
        includes_generated: bool,
    ) -> Result<(TableSchema, Vec<String>), ConnectorError> {
        let mut columns = self.columns(&published.name, published.id, None).await?;
        let listed = publication::restriction(&mut self.connection, options, &published.name).await?.columns;
        let key = self.key(&published.name, published.id, options.is_exact).await?.columns;
        columns.retain(|column| {
            (includes_generated || options.is_exact || column.generation.is_none())
                && listed.as_ref().is_none_or(|listed| listed.contains(&column.name))
                && options.reads_column(&published.name, &column.name, &key)
        });
        let names = columns.iter().map(|column| column.name.clone()).collect();
        let name = published.name.clone();
        Ok((self.define(TableDefinition { name, columns, key }, options).await?, names))
    }

    pub(super) async fn define(
        &mut self,
        definition: TableDefinition,
        options: &SourceOptions,
    ) -> Result<TableSchema, ConnectorError> {
        self.load_types(definition.columns.iter().map(|column| column.type_id).chain([TEXT]).collect())
            .await?;
        for column in &definition.columns {
            if let Some(announced) = self.announced.remove(&column.type_id) {
                self.types.known.entry(column.type_id).or_insert(announced);
            }
        }
        self.warn_about_omitted_columns(&definition.name, &definition.columns, options);
        Ok(TableSchema::new(definition, &self.types, options, &self.placeholder))
    }

    /// Returns the name of each type; `None` for a type that records omit.
    pub(super) async fn type_names(&mut self, ids: Vec<u32>) -> Result<Vec<Option<String>>, ConnectorError> {
        self.load_types(ids.clone()).await?;
        Ok(ids.into_iter().map(|id| self.types.resolve(id, -1).map(|found| found.name)).collect())
    }

    /// Warns once for each selected column that is omitted for its unsupported type.
    fn warn_about_omitted_columns(
        &mut self,
        table: &TableName,
        columns: &[ColumnDefinition],
        options: &SourceOptions,
    ) {
        for ColumnDefinition { name, type_id, type_modifier, .. } in columns {
            let has_type = self.types.resolve(*type_id, *type_modifier).is_some();
            let column = format!("{table}.{name}");
            if !has_type && options.selection.has_column(table, name) && self.left_out.insert(column.clone())
            {
                let kind = self.types.known.get(type_id).map_or("?", |known| known.name.as_str());
                options.losses.note(table, || {
                    format!("its records lack column {name}, whose type {kind} is unknown: set include.unknown.datatypes=true, or exclude the column")
                });
                tracing::warn!(
                    column,
                    "omitting a column of unsupported type {kind}; set include.unknown.datatypes=true to \
                     include it"
                );
            }
        }
    }

    /// Returns the current columns of a table. A unique index must have held for each change of `transaction`, so
    /// it counts only if its creation has an older transaction id. That transaction may still have committed later, so
    /// a new index also makes the preset send the table again.
    async fn columns(
        &mut self,
        table: &TableName,
        id: u32,
        transaction: Option<u32>,
    ) -> Result<Vec<ColumnDefinition>, ConnectorError> {
        // A default names no column, and `pg_get_expr` would wait for a lock on the table if it were given one.
        const SQL: &str = "SELECT a.attname::text, a.atttypid::int8, a.atttypmod, NOT a.attnotnull, \
             CASE a.attgenerated WHEN '' THEN pg_get_expr(d.adbin, 0) END, \
             CASE WHEN a.attgenerated <> '' THEN to_hex(hashtext(d.adbin::text)) END, a.attnum, \
             (UNIQUE_INDEXES AND (age(i.xmin) BETWEEN 0 AND age($2::text::xid)) IS NOT TRUE) FROM pg_attribute a \
             LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum \
             WHERE a.attrelid = $1::oid AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum";
        let query = sqlx::query(AssertSqlSafe(SQL.replace("UNIQUE_INDEXES", &unique_indexes(&signature()))));
        let query = query.bind(i64::from(id)).bind(transaction.map(|id| id.to_string()));
        let rows = query.fetch_all(&mut self.connection).await;
        let rows = rows.map_err(|error| failure(format!("read the columns of {table}"), error))?;
        let column = |row: &PgRow| ColumnDefinition {
            name: row.get(0),
            type_id: object_id(row.get(1)),
            type_modifier: row.get(2),
            is_nullable: row.get(3),
            default: row.get(4),
            generation: row.get(5),
            number: row.get(6),
            unique_indexes: row.get(7),
        };
        Ok(rows.iter().map(column).collect())
    }

    /// Returns the key of a table; see [`KEY_INDEX`].
    pub(super) async fn key(
        &mut self,
        table: &TableName,
        id: u32,
        is_strict: bool,
    ) -> Result<TableKey, ConnectorError> {
        // A table that was dropped since the change is looked up by its name: it may have been rebuilt.
        const FOUND: &str = "coalesce((SELECT oid FROM pg_class WHERE oid = $1::oid), \
             (SELECT c.oid FROM pg_class c JOIN pg_namespace s ON s.oid = c.relnamespace WHERE s.nspname = $2 AND c.relname = $3))";
        let sql = format!("SELECT {KEY_COLUMNS}, NOT i.indimmediate FROM ({}) i", key_index(FOUND, "$4"));
        let query = sqlx::query_as::<_, (Vec<String>, bool)>(AssertSqlSafe(sql));
        let query = query.bind(i64::from(id)).bind(&table.schema).bind(&table.table).bind(is_strict);
        let found = query.fetch_optional(&mut self.connection).await;
        let found = found.map_err(|error| failure(format!("read the key of {table}"), error))?;
        Ok(found.map(|(columns, is_deferrable)| TableKey { columns, is_deferrable }).unwrap_or_default())
    }

    pub(super) async fn comparisons(
        &mut self,
        table: &TableName,
        id: u32,
    ) -> Result<TableComparisons, ConnectorError> {
        let comparisons = TableComparisons::read(&mut self.connection, id.into()).await;
        comparisons.map_err(|error| failure(format!("read the operators for the key of {table}"), error))
    }

    /// Loads unknown types with their element and base types. Enums, arrays and domains are reloaded each
    /// time, because an enum can gain labels.
    async fn load_types(&mut self, ids: Vec<u32>) -> Result<(), ConnectorError> {
        const SQL: &str = "WITH RECURSIVE needed(id) AS ( \
               SELECT unnest($1::int8[])::oid UNION \
               SELECT unnest(ARRAY[t.typelem, t.typbasetype]) FROM needed JOIN pg_type t ON t.oid = needed.id) \
             SELECT t.oid::int8, t.typname::text, t.typtype::text, t.typcategory = 'A', t.typelem::int8, \
               t.typdelim::text, t.typbasetype::int8, t.typtypmod, \
               ARRAY(SELECT e.enumlabel::text FROM pg_enum e WHERE e.enumtypid = t.oid ORDER BY e.enumsortorder) \
             FROM needed JOIN pg_type t ON t.oid = needed.id";
        let is_known = |id: &u32| {
            let known = self.types.known.get(id).map(|known| &known.kind);
            matches!(known, Some(TypeKind::Base | TypeKind::Other))
        };
        let ids: Vec<i64> = ids.into_iter().filter(|id| !is_known(id)).map(i64::from).collect();
        if ids.is_empty() {
            return Ok(());
        }
        type Row = (i64, String, String, bool, i64, String, i64, i32, Vec<String>);
        let query = sqlx::query_as::<_, Row>(SQL).bind(ids).fetch_all(&mut self.connection);
        let rows = query.await.map_err(|error| failure("read the types of columns", error))?;
        for (id, name, kind, is_array, element, delimiter, base, modifier, labels) in rows {
            let kind = match kind.as_str() {
                "e" => TypeKind::Enum(labels),
                "d" => TypeKind::Domain { base: object_id(base), modifier },
                // The catalog's vector types are written without braces.
                "b" if is_array && !["int2vector", "oidvector"].contains(&&*name) => {
                    let delimiter = delimiter.chars().next().unwrap_or(',');
                    TypeKind::Array { element: object_id(element), delimiter }
                }
                "b" | "r" | "m" => TypeKind::Base,
                _ => TypeKind::Other,
            };
            self.types.known.insert(object_id(id), PostgresType { name, kind });
        }
        Ok(())
    }
}

/// Returns the key that a table had at a change. Its key may have been renamed since, or the table dropped.
fn key_at_change(
    relation: &Relation,
    current: Vec<String>,
    earlier: Vec<String>,
    exists: bool,
) -> Vec<String> {
    let identity =
        relation.columns.iter().filter(|column| column.is_identity && relation.is_identified_by_key);
    let identity: Vec<String> = identity.map(|column| column.name.clone()).collect();
    let is_sent =
        |key: &[String]| key.iter().all(|name| relation.columns.iter().any(|column| column.name == *name));
    if !identity.is_empty() {
        let is_same =
            identity.len() == current.len() && current.iter().all(|column| identity.contains(column));
        return if is_same { current } else { identity };
    }
    let is_usable = is_sent(&current) && (exists || !current.is_empty());
    if !is_usable && !earlier.is_empty() && is_sent(&earlier) { earlier } else { current }
}

/// Inserts the generated columns that `sent` lacks in the table's order, and returns their positions.
fn add_generated(
    sent: &mut Vec<RelationColumn>,
    current: &[ColumnDefinition],
    listed: Option<&[String]>,
) -> Vec<usize> {
    let mut added = Vec::new();
    let mut next = 0;
    for column in current {
        if let Some(position) = sent.iter().position(|known| known.name == column.name) {
            next = next.max(position + 1);
        } else if column.generation.is_some() && listed.is_none_or(|listed| listed.contains(&column.name)) {
            let ColumnDefinition { name, type_id, type_modifier, .. } = column.clone();
            sent.insert(next, RelationColumn { name, type_id, type_modifier, is_identity: false });
            added.push(next);
            next += 1;
        }
    }
    added
}
