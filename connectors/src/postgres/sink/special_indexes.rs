//! Reads the [special](crate::postgres::special_index) unique indexes of a target table.

use std::collections::BTreeMap;

use serde::Deserialize;
use sqlx::AssertSqlSafe;
use sqlx::postgres::PgConnection;

use crate::postgres::special_index::{USED_COLUMNS, is_special, signature};

/// Selects the indexes of the table `$1`. Those that a statement cannot name are left out: with a reference to the whole
/// row, with a domain over an enum, or with an object in a schema that the user may not use. So are those with
/// [`HAS_GUARDED_TERM`] or [`ORDERS_ENUMS`].
const INDEXES: &str = "
    WITH used AS (
        SELECT i.indexrelid, a.attname, l.oid AS collation_id, l.collnamespace FROM pg_index i
        JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum IN (USED_COLUMNS)
        LEFT JOIN pg_collation l ON l.oid = a.attcollation WHERE i.indrelid = $1::oid),
    parts AS (
        SELECT i.indexrelid, k.place, k.collation_id, p.oprnamespace, p.oprname,
            y.typtype = 'd' AND o.opcintype = 'anyenum'::regtype AS is_enum_domain
        FROM pg_index i, unnest(i.indclass::oid[], i.indcollation::oid[]) WITH ORDINALITY AS k(class_id, collation_id, place)
        JOIN pg_opclass o ON o.oid = k.class_id
        JOIN pg_amop m ON m.amopfamily = o.opcfamily AND m.amoplefttype = o.opcintype AND m.amoprighttype = o.opcintype
            AND m.amopstrategy = 3
        JOIN pg_operator p ON p.oid = m.amopopr, pg_attribute a JOIN pg_type y ON y.oid = a.atttypid
        WHERE i.indrelid = $1::oid AND a.attrelid = i.indexrelid AND a.attnum = k.place)
    SELECT json_build_object('signature', coalesce(SIGNATURE, ''), 'condition', coalesce(pg_get_expr(i.indpred, i.indrelid), 'true'),
        'collations', (SELECT coalesce(json_object_agg(attname, collation_id::regcollation::text), '{}')
            FROM used WHERE indexrelid = i.indexrelid),
        'parts', (SELECT json_agg(json_build_object(
                'expression', concat('(', pg_get_indexdef(i.indexrelid, place::int, false), ')',
                    ' COLLATE ' || nullif(collation_id, 0)::regcollation::text),
                'equality', format('OPERATOR(%s.%s)', oprnamespace::regnamespace, oprname)))
            FROM parts WHERE indexrelid = i.indexrelid))::text
    FROM pg_index i WHERE i.indrelid = $1::oid AND i.indisunique AND NOT i.indisprimary AND IS_SPECIAL
        AND concat(i.indexprs, i.indpred) NOT LIKE '%:varattno 0 %' AND (HAS_GUARDED_TERM) IS NOT TRUE AND NOT ORDERS_ENUMS
        AND (SELECT count(*) FROM parts WHERE indexrelid = i.indexrelid AND NOT is_enum_domain
            AND has_schema_privilege(oprnamespace, 'USAGE')) = i.indnkeyatts
        AND NOT EXISTS (SELECT FROM used WHERE indexrelid = i.indexrelid AND NOT has_schema_privilege(collnamespace, 'USAGE'))
        AND NOT EXISTS (SELECT FROM pg_depend d, pg_identify_object(d.refclassid, d.refobjid, 0) AS object
            WHERE d.classid = 'pg_class'::regclass AND d.objid = i.indexrelid
            AND NOT has_schema_privilege(to_regnamespace(object.schema)::oid, 'USAGE'))
    ORDER BY i.indexrelid";

/// A condition that the condition of the index `i` has several terms, one of which does more than compare values. Such a
/// term may fail unless an earlier one holds. The index evaluates them in their order, and a query in any order.
const HAS_GUARDED_TERM: &str = "
    i.indpred::text LIKE '%{BOOLEXPR %' AND (i.indpred::text ~ '[{](FUNCEXPR|COERCE[A-Z]+) ' OR EXISTS (
        SELECT FROM regexp_matches(i.indpred::text, ':opno ([0-9]+)', 'g') AS found(number)
        JOIN pg_operator p ON p.oid = number[1]::oid WHERE NOT EXISTS (SELECT FROM pg_amop WHERE amopopr IN (p.oid, p.oprnegate))))";

/// A condition that the index `i` compares the order of enum labels, which differs from the source's once the sink has added
/// one.
const ORDERS_ENUMS: &str = "EXISTS (
    SELECT FROM regexp_matches(concat(i.indexprs, i.indpred), ':opno ([0-9]+)', 'g') AS found(number)
    JOIN pg_operator p ON p.oid = number[1]::oid WHERE p.oprleft = 'anyenum'::regtype AND p.oprname NOT IN ('=', '<>'))";

/// A unique index, in SQL that names the columns of its table without a prefix.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct SpecialIndex {
    pub(super) signature: String,
    /// The columns that it refers to, each with its collation if it has one.
    pub(super) collations: BTreeMap<String, Option<String>>,
    pub(super) parts: Vec<IndexPart>,
    /// The condition for the rows that it has.
    pub(super) condition: String,
}

/// A column or an expression of an index.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct IndexPart {
    pub(super) expression: String,
    /// The operator of its operator class.
    pub(super) equality: String,
}

impl SpecialIndex {
    pub(super) async fn of_table(
        connection: &mut PgConnection,
        table_id: i64,
    ) -> Result<Vec<Self>, sqlx::Error> {
        let sql = INDEXES
            .replace("USED_COLUMNS", USED_COLUMNS)
            .replace("SIGNATURE", &signature())
            .replace("HAS_GUARDED_TERM", HAS_GUARDED_TERM)
            .replace("ORDERS_ENUMS", ORDERS_ENUMS)
            .replace("IS_SPECIAL", &is_special());
        let rows: Vec<String> =
            sqlx::query_scalar(AssertSqlSafe(sql)).bind(table_id).fetch_all(connection).await?;
        let parse =
            |json: &String| serde_json::from_str(json).map_err(|error| sqlx::Error::Decode(error.into()));
        rows.iter().map(parse).collect()
    }
}
