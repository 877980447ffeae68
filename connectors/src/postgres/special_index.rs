//! SQL that describes a unique index `i` in the same way for the source and for the sink.
//!
//! An index is special if its columns do not say which rows collide in it: it has an expression, a condition, the operator
//! class of another type, or a collation that ignores case. Two special indexes match only if their signatures do.

/// A condition that the index finds values equal whenever their columns do. That is false for `text_ops` on `citext`, and
/// for another collation on a column that ignores case. The output function identifies the base type of a domain.
pub(super) const HAS_COLUMN_EQUALITY: &str = "(
    SELECT bool_and(
        CASE WHEN o.opcintype IN ('text'::regtype, 'bpchar'::regtype)
            THEN y.typoutput IN ('textout'::regproc, 'varcharout'::regproc, 'bpcharout'::regproc) ELSE o.opcdefault END
        AND NOT EXISTS (SELECT FROM pg_collation l WHERE l.oid = n.attcollation AND l.oid <> k.collation_id
            AND NOT l.collisdeterministic))
    FROM unnest(i.indkey::int2[], i.indclass::oid[], i.indcollation::oid[]) AS k(number, class_id, collation_id)
    JOIN pg_opclass o ON o.oid = k.class_id JOIN pg_attribute n ON n.attrelid = i.indrelid AND n.attnum = k.number
    JOIN pg_type y ON y.oid = n.atttypid)";

/// Selects the numbers of the columns that the index refers to.
pub(super) const USED_COLUMNS: &str = "
    SELECT number FROM unnest((i.indkey::int2[])[:i.indnkeyatts - 1]) AS k(number) WHERE number > 0
    UNION SELECT refobjsubid FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = i.indexrelid
        AND refclassid = 'pg_class'::regclass AND refobjid = i.indrelid AND refobjsubid > 0";

/// Returns an expression for `#` and a hash of what decides which rows collide in the index: its definition, the functions
/// that it calls directly, its collations, the types of its columns, and the locale of the database if an expression uses
/// the default collation. It locks the table, and is NULL if the index has just been dropped.
pub(super) fn signature() -> String {
    const COLLATION: &str =
        "concat_ws('/', l.collname, l.collprovider, l.collisdeterministic, to_jsonb(l)->>'collicurules',
        coalesce(to_jsonb(l)->>'colllocale', to_jsonb(l)->>'colliculocale', nullif(l.collcollate::text, '')))";
    const FUNCTIONS: &str = "
        SELECT string_agg(pg_get_functiondef(refobjid), ';' ORDER BY refobjid::regprocedure::text COLLATE \"C\") FROM pg_depend
        WHERE classid = 'pg_class'::regclass AND objid = i.indexrelid AND refclassid = 'pg_proc'::regclass";
    /// A restored dump casts each element of an `IN` list of `varchar` values, and the original casts their array.
    const CONDITION: &str = r"regexp_replace(regexp_replace(pg_get_expr(i.indpred, i.indrelid),
        $$\(('(?:[^']|'')*'::character varying)\)::text$$, $$\1$$, 'g'),
        $$\((ARRAY\[(?:'(?:[^']|'')*'::character varying(?:, )?)+\])\)::text\[\]$$, $$\1$$, 'g')";
    const LOCALE: &str = "
        SELECT concat_ws('/', datcollate, datctype, nullif(to_jsonb(d)->>'datlocprovider', 'c'), to_jsonb(d)->>'daticulocale',
            to_jsonb(d)->>'datlocale')
        FROM pg_database d WHERE datname = current_database() AND concat(i.indexprs, i.indpred) LIKE '%:inputcollid 100 %'";
    let parts = format!(
        "SELECT json_agg(ARRAY[pg_get_indexdef(i.indexrelid, k.place::int, false), f.opfname::text, {COLLATION}] ORDER BY k.place)
         FROM unnest(i.indclass::oid[], i.indcollation::oid[]) WITH ORDINALITY AS k(class_id, collation_id, place)
         JOIN pg_opclass o ON o.oid = k.class_id JOIN pg_opfamily f ON f.oid = o.opcfamily
         LEFT JOIN pg_collation l ON l.oid = k.collation_id"
    );
    // The output function identifies the base type of a domain.
    let types = format!(
        "SELECT json_agg(ARRAY[y.typname::text, y.typoutput::text, y.typtypmod::text, {COLLATION}] ORDER BY n.attname)
         FROM pg_attribute n JOIN pg_type y ON y.oid = n.atttypid LEFT JOIN pg_collation l ON l.oid = n.attcollation
         WHERE n.attrelid = i.indrelid AND n.attnum IN ({USED_COLUMNS})"
    );
    format!(
        "'#' || left(md5(pg_get_indexdef(i.indexrelid, 1, false)
            || concat_ws(';', ({parts}), {CONDITION}, ({FUNCTIONS}), ({types}), ({LOCALE}))), 16)"
    )
}

/// Like [`signature`] without the lock, but only comparable within one table. `REINDEX CONCURRENTLY` changes the positions
/// in the statement's text that the expressions store.
pub(super) const LOCAL_SIGNATURE: &str = "'#' || left(md5(regexp_replace(
    concat_ws('/', i.indkey, i.indclass, i.indcollation, i.indexprs, i.indpred), ':location -?[0-9]+', '', 'g')), 16)";

/// Returns a condition that the index is special.
pub(super) fn is_special() -> String {
    format!(
        "(i.indexprs IS NOT NULL OR i.indpred IS NOT NULL OR NOT {HAS_COLUMN_EQUALITY}
          OR EXISTS (SELECT FROM pg_collation l WHERE l.oid = ANY (i.indcollation::oid[]) AND NOT l.collisdeterministic))"
    )
}
