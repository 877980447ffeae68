//! Reads the definition of a target table from the Postgres catalog.

use sqlx::Connection;
use sqlx::postgres::PgConnection;

use super::column_text::ColumnKind;
use super::table_name::TableName;

/// A column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Column {
    pub(super) name: String,
    /// The base type without length or domain, since a cast to those would silently truncate long values.
    pub(super) type_name: String,
    pub(super) kind: ColumnKind,
    /// `GENERATED ALWAYS AS (…)`.
    pub(super) is_generated: bool,
    /// `GENERATED ALWAYS AS IDENTITY`: it takes a value in an insert, but not in an update.
    pub(super) is_identity: bool,
    /// `NOT NULL`, without a default or identity.
    pub(super) is_required: bool,
    pub(super) is_not_null: bool,
}

/// The definition of a table or view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Table {
    pub(super) name: TableName,
    pub(super) columns: Vec<Column>,
    /// False for views and for tables with row-level security, which do not support `COPY FROM`.
    pub(super) takes_copy: bool,
    pub(super) coupling: Coupling,
}

/// How far a change of one row of a table can affect other rows, from least to most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Coupling {
    /// Not at all: the table has no trigger, rule or foreign key, and at most one unique index.
    None,
    /// Through foreign keys.
    ForeignKeys,
    /// Through several unique or exclusion constraints, and possibly foreign keys.
    Constraints,
    /// In any way: the table has triggers, rules or row-level security, or is a view.
    Arbitrary,
}

const RELATION: &str = "
    WITH parts AS (SELECT to_regclass($1)::oid AS id UNION SELECT relid::oid FROM pg_partition_tree(to_regclass($1)))
    SELECT c.relkind IN ('r', 'p') AND NOT c.relrowsecurity, CASE
        WHEN c.relkind NOT IN ('r', 'p') OR c.relrowsecurity OR c.relhasrules
            OR EXISTS (SELECT FROM pg_trigger t JOIN parts ON t.tgrelid = id WHERE NOT t.tgisinternal) THEN 3
        WHEN EXISTS (SELECT FROM pg_index i JOIN parts ON i.indrelid = id WHERE i.indisunique OR i.indisexclusion
            GROUP BY id HAVING count(*) > 1) THEN 2
        WHEN EXISTS (SELECT FROM pg_trigger t JOIN parts ON t.tgrelid = id) THEN 1
        ELSE 0 END
    FROM pg_class c WHERE c.oid = to_regclass($1)";

const COLUMNS: &str = "
    WITH RECURSIVE base(number, id) AS (
        SELECT attnum, atttypid FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped
        UNION ALL SELECT number, typbasetype FROM base JOIN pg_type d ON d.oid = id AND d.typtype = 'd')
    SELECT a.attname::text, format_type(t.oid, -1),
        CASE WHEN t.typname = 'varbit' AND a.atttypmod > 0 THEN 'bounded varbit' ELSE t.typname::text END,
        (SELECT e.typname::text FROM pg_type e WHERE e.oid = t.typelem AND t.typcategory = 'A'),
        a.attgenerated <> '', a.attidentity = 'a', a.attnotnull AND NOT a.atthasdef AND a.attidentity = '', a.attnotnull
    FROM base JOIN pg_type t ON t.oid = id AND t.typtype <> 'd'
    JOIN pg_attribute a ON a.attrelid = to_regclass($1) AND a.attnum = number
    ORDER BY number";

impl Table {
    /// Returns `None` if the table does not exist.
    pub(super) async fn read(
        connection: &mut PgConnection,
        name: &TableName,
    ) -> Result<Option<Self>, sqlx::Error> {
        let mut transaction = connection.begin().await?;
        let table = Self::describe(&mut transaction, name).await?;
        transaction.commit().await.map(|()| table)
    }

    async fn describe(connection: &mut PgConnection, name: &TableName) -> Result<Option<Self>, sqlx::Error> {
        type Row = (String, String, String, Option<String>, bool, bool, bool, bool);
        let sql_name = name.to_string();
        let relation = sqlx::query_as::<_, (bool, i32)>(RELATION).bind(&sql_name);
        let Some((takes_copy, coupling)) = relation.fetch_optional(&mut *connection).await? else {
            return Ok(None);
        };
        let coupling = match coupling {
            0 => Coupling::None,
            1 => Coupling::ForeignKeys,
            2 => Coupling::Constraints,
            _ => Coupling::Arbitrary,
        };
        let columns = sqlx::query_as::<_, Row>(COLUMNS).bind(&sql_name).fetch_all(connection).await?;
        let column =
            |(name, type_name, base, element, is_generated, is_identity, is_required, is_not_null): Row| {
                let kind = match element {
                    Some(element) => ColumnKind::Array(Box::new(ColumnKind::of(&element))),
                    None => ColumnKind::of(&base),
                };
                Column { name, type_name, kind, is_generated, is_identity, is_required, is_not_null }
            };
        Ok(Some(Self {
            name: name.clone(),
            columns: columns.into_iter().map(column).collect(),
            takes_copy,
            coupling,
        }))
    }

    /// Returns a value that changes whenever a column, trigger, rule or index of the table does.
    pub(super) async fn version(connection: &mut PgConnection, name: &str) -> Result<String, sqlx::Error> {
        const VERSION: &str = "
            SELECT concat_ws(';', to_regclass($1)::oid,
                (SELECT string_agg(xmin::text, ',' ORDER BY attnum) FROM pg_attribute WHERE attrelid = to_regclass($1)),
                (SELECT count(*) FROM pg_trigger WHERE tgrelid = to_regclass($1)),
                (SELECT count(*) FROM pg_rewrite WHERE ev_class = to_regclass($1)),
                (SELECT count(*) FROM pg_index WHERE indrelid = to_regclass($1)))";
        sqlx::query_scalar(VERSION).bind(name).fetch_one(connection).await
    }

    /// Returns the column for a field: the exact match, or else the only case-insensitive match.
    pub(super) fn column(&self, field: &str) -> Option<&Column> {
        let same = self.columns.iter().find(|column| column.name == field);
        same.or_else(|| {
            let small = field.to_lowercase();
            let mut alike = self.columns.iter().filter(|column| column.name.to_lowercase() == small);
            alike.next().filter(|_| alike.next().is_none())
        })
    }
}
