//! Reads the definition of a target table from the Postgres catalog.

use std::collections::BTreeSet;

use sqlx::Connection;
use sqlx::Row;
use sqlx::postgres::PgConnection;
use sqlx::postgres::PgRow;

use super::column_text::ColumnKind;
use super::database::SessionRole;
use super::key_equality::TextEquality;
use super::options::SinkOptions;
use super::row_scope::RowScope;
use super::special_indexes::SpecialIndex;
use super::table_name::TableName;
use crate::postgres::comparison::{ColumnComparison, TableComparisons};

/// A column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TargetColumn {
    pub(super) name: String,
    /// The base type without length or domain, since a cast to those would silently truncate long values.
    pub(super) type_name: String,
    pub(super) kind: ColumnKind,
    /// Whether the base type is an enum, a composite type or that of an extension, or an array of one.
    pub(super) is_user_defined: bool,
    /// `GENERATED ALWAYS AS (…)`.
    pub(super) is_generated: bool,
    /// `GENERATED ALWAYS AS IDENTITY`: it takes a value in an insert, but not in an update.
    pub(super) is_identity: bool,
    /// `NOT NULL`, without a default or identity.
    pub(super) is_required: bool,
    pub(super) is_not_null: bool,
    /// The type with its modifier.
    pub(super) full_type: String,
    pub(super) equality: TextEquality,
    pub(super) comparison: ColumnComparison,
    /// The enum type of the column or of its elements.
    pub(super) enum_type: Option<EnumType>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct EnumType {
    /// The name in SQL.
    pub(super) name: String,
    pub(super) labels: BTreeSet<String>,
}

/// The definition of a table or view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TargetTable {
    pub(super) name: TableName,
    pub(super) columns: Vec<TargetColumn>,
    /// False for views and for tables with row-level security, which do not support `COPY FROM`.
    pub(super) takes_copy: bool,
    pub(super) scope: RowScope,
    pub(super) coupling: RowCoupling,
    /// The name of the primary key constraint, if there is one.
    pub(super) primary_key: Option<String>,
    /// The columns of each unique index that has neither an expression nor a condition.
    pub(super) unique_keys: Vec<Vec<String>>,
    pub(super) special_indexes: Vec<SpecialIndex>,
}

/// How far a change of one row of a table can affect other rows, from least to most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RowCoupling {
    /// Not at all: the table has no trigger, rule or foreign key, and at most one unique index.
    None,
    /// Through foreign keys.
    ForeignKeys,
    /// Through several unique or exclusion constraints, and possibly foreign keys.
    Constraints,
    /// In any way: the table has triggers, rules or row-level security, or is a view.
    Arbitrary,
}

/// With `$2`, triggers count as they do for a replica.
const RELATION: &str = "
    WITH parts AS (SELECT to_regclass($1)::oid AS id UNION SELECT relid::oid FROM pg_partition_tree(to_regclass($1)))
    SELECT c.relkind IN ('r', 'p') AND NOT c.relrowsecurity, CASE
        WHEN c.relkind NOT IN ('r', 'p') OR c.relrowsecurity OR c.relhasrules
            OR EXISTS (SELECT FROM pg_trigger t JOIN parts ON t.tgrelid = id WHERE NOT t.tgisinternal AND NOT ($2 AND t.tgenabled = 'O')) THEN 3
        WHEN EXISTS (SELECT FROM pg_index i JOIN parts ON i.indrelid = id WHERE i.indisunique OR i.indisexclusion
            GROUP BY id HAVING count(*) > 1) THEN 2
        WHEN EXISTS (SELECT FROM pg_trigger t JOIN parts ON t.tgrelid = id WHERE NOT ($2 AND t.tgenabled = 'O')) THEN 1
    ELSE 0 END,
  (SELECT conname::text FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p'),
  (SELECT coalesce(json_agg(ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid
      AND attnum = ANY ((i.indkey::int2[])[:i.indnkeyatts - 1]))), '[]')::text
    FROM pg_index i WHERE i.indrelid = c.oid AND i.indisunique AND i.indpred IS NULL AND i.indexprs IS NULL),
  c.oid::int8
    FROM pg_class c WHERE c.oid = to_regclass($1)";

const COLUMNS: &str = "
    WITH RECURSIVE base(number, id) AS (
        SELECT attnum, atttypid FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped
        UNION ALL SELECT number, typbasetype FROM base JOIN pg_type d ON d.oid = id AND d.typtype = 'd')
    SELECT a.attname::text, format_type(t.oid, -1),
        CASE WHEN t.typname = 'varbit' AND a.atttypmod > 0 THEN 'bounded varbit' ELSE t.typname::text END,
        (SELECT e.typname::text FROM pg_type e WHERE e.oid = t.typelem AND t.typcategory = 'A'),
        a.attgenerated <> '', a.attidentity = 'a', a.attnotnull AND NOT a.atthasdef AND a.attidentity = '', a.attnotnull,
  format_type(a.atttypid, a.atttypmod),
  a.atttypmod < 0 AND a.atttypid = t.oid, coalesce((SELECT collisdeterministic FROM pg_collation WHERE oid = a.attcollation), true),
        (SELECT e.oid::regtype::text FROM pg_type e WHERE e.oid IN (t.oid, t.typelem) AND e.typtype = 'e'),
        ARRAY(SELECT enumlabel::text FROM pg_enum WHERE enumtypid IN (t.oid, t.typelem)), t.oid >= 16384
    FROM base JOIN pg_type t ON t.oid = id AND t.typtype <> 'd'
    JOIN pg_attribute a ON a.attrelid = to_regclass($1) AND a.attnum = number
    ORDER BY number";

impl TargetColumn {
    /// Returns whether the column has floats. A cast to `numeric` keeps only 6 or 15 of their digits, unlike one through
    /// `text`.
    pub(super) fn is_float(&self) -> bool {
        ["real", "double precision"].contains(&self.type_name.trim_end_matches("[]"))
    }

    /// Reads a row of [`COLUMNS`].
    fn of_row(row: &PgRow, comparisons: &TableComparisons) -> Self {
        let base: &str = row.get(2);
        Self {
            name: row.get(0),
            comparison: comparisons.of(row.get(0)).clone(),
            type_name: row.get(1),
            kind: match row.get::<Option<&str>, _>(3) {
                Some(element) => ColumnKind::Array(Box::new(ColumnKind::of(element))),
                None => ColumnKind::of(base),
            },
            is_user_defined: row.get(13),
            is_generated: row.get(4),
            is_identity: row.get(5),
            is_required: row.get(6),
            is_not_null: row.get(7),
            full_type: row.get(8),
            enum_type: row
                .get::<Option<String>, _>(11)
                .map(|name| EnumType { name, labels: row.get::<Vec<String>, _>(12).into_iter().collect() }),
            equality: if row.get(10) { TextEquality::of(base, row.get(9)) } else { TextEquality::Unknown },
        }
    }
}

impl TargetTable {
    /// Returns `None` if the table does not exist. `role` is the role in which it is written.
    pub(super) async fn read(
        connection: &mut PgConnection,
        name: &TableName,
        role: SessionRole,
    ) -> Result<Option<Self>, sqlx::Error> {
        let mut transaction = connection.begin().await?;
        let sql_name = name.to_string();
        let relation = sqlx::query(RELATION)
            .bind(&sql_name)
            .bind(role == SessionRole::Replica)
            .fetch_optional(&mut *transaction)
            .await?;
        let columns = sqlx::query(COLUMNS).bind(&sql_name).fetch_all(&mut *transaction).await?;
        let id = relation.as_ref().map_or(0, |relation| relation.get(4));
        let comparisons = TableComparisons::read(&mut transaction, id).await?;
        let special_indexes = SpecialIndex::of_table(&mut transaction, id).await?;
        let scope = RowScope::read(&mut transaction, &sql_name).await?;
        transaction.commit().await?;
        Ok(relation.map(|relation| Self {
            name: name.clone(),
            columns: columns.iter().map(|row| TargetColumn::of_row(row, &comparisons)).collect(),
            takes_copy: relation.get(0),
            scope,
            coupling: match relation.get(1) {
                0 => RowCoupling::None,
                1 => RowCoupling::ForeignKeys,
                2 => RowCoupling::Constraints,
                _ => RowCoupling::Arbitrary,
            },
            primary_key: relation.get(2),
            unique_keys: serde_json::from_str(relation.get(3)).unwrap_or_default(),
            special_indexes,
        }))
    }

    /// Returns the `FROM` item for the rows that the sink writes to the table.
    pub(super) fn rows(&self, options: &SinkOptions) -> String {
        self.scope.rows(&self.name.to_string(), options)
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
    pub(super) fn column(&self, field: &str) -> Option<&TargetColumn> {
        let same = self.columns.iter().find(|column| column.name == field);
        same.or_else(|| {
            let small = field.to_lowercase();
            let mut alike = self.columns.iter().filter(|column| column.name.to_lowercase() == small);
            alike.next().filter(|_| alike.next().is_none())
        })
    }
}
