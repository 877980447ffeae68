//! The catalog queries of a check.

use super::failover::TIMELINE;
use crate::postgres::source::definitions::{KEY_COLUMNS, key_index, unique_indexes};
use crate::postgres::special_index::{HAS_COLUMN_EQUALITY, LOCAL_SIGNATURE};

/// `$1` is the publication, and `$2` the slot. Before the releases of November 2024, a slot could move backwards.
const SERVER: &str = "
SELECT (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END - '0/0'::pg_lsn)::int8,
  pg_snapshot_xmax(pg_current_snapshot())::text::int8, (SELECT oid::int8 FROM pg_publication WHERE pubname = $1),
  TIMELINE, coalesce(current_setting('synchronized_standby_slots', true), '') <> '',
  (SELECT (restart_lsn - '0/0'::pg_lsn)::int8 FROM pg_replication_slots WHERE slot_name = $2 AND (version >= 170002 OR
    version % 10000 >= CASE version / 10000 WHEN 14 THEN 15 WHEN 15 THEN 10 WHEN 16 THEN 6 END))
FROM (SELECT current_setting('server_version_num')::int) server(version)";

pub(super) const TABLES: &str = "
WITH published AS MATERIALIZED (SELECT schemaname, tablename FROM pg_publication_tables WHERE pubname = $1)
SELECT c.oid::int8, n.nspname::text, c.relname::text, (n.nspname, c.relname) IN (SELECT * FROM published),
  c.relpersistence = 'u', c.relispartition, c.relkind = 'p', EXISTS (SELECT FROM pg_inherits WHERE inhparent = c.oid)
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind IN ('r', 'p') AND c.relpersistence <> 't' AND n.nspname !~ '^pg_' ORDER BY 2, 3";

/// `$2` has the OIDs of the tables, and `$3` says whether keys are strict. Rows of system columns are never updated,
/// so theirs tell when a table was created. A rename updates the row of its type.
const DETAILS: &str = "
WITH RECURSIVE parts(whole, id, attached) AS (
  SELECT oid, oid, NULL::xid FROM pg_class WHERE oid IN (SELECT unnest($2::int8[])::oid) UNION ALL
  SELECT whole, i.inhrelid, CASE WHEN age(attached) < age(i.xmin) THEN attached ELSE i.xmin END FROM parts
  JOIN pg_class p ON p.oid = id AND p.relkind = 'p' JOIN pg_inherits i ON i.inhparent = id),
files AS MATERIALIZED (SELECT whole, json_agg(json_build_object('id', f.oid::int8, 'node', f.relfilenode::int8,
    'toast', f.reltoastrelid::int8, 'name', f.oid::regclass::text, 'written', f.xmin::text, 'attached', attached::text) ORDER BY f.oid) AS list
  FROM parts JOIN pg_class f ON f.oid = id AND f.relkind = 'r' GROUP BY whole)
SELECT json_build_object('id', c.oid::int8,
  'membership', concat_ws('/', p.oid, m.oid, p.pubinsert, p.pubupdate, p.pubdelete),
  'sends_changes', p.pubinsert AND p.pubupdate AND p.pubdelete, 'is_listed', m.oid IS NOT NULL, 'sends_truncates', p.pubtruncate,
  'sends_generated', coalesce(to_jsonb(p)->>'pubgencols' = 's', false),
  'key', coalesce((SELECT KEY_COLUMNS FROM (KEY_INDEX) i), '{}'), 'files', coalesce(files.list, '[]'),
  'key_constraint', (SELECT json_build_object('id', k.oid::int8, 'node', x.relfilenode::int8) FROM (KEY_INDEX) i
    JOIN pg_constraint k ON k.conrelid = c.oid AND k.conindid = i.indexrelid AND k.contype IN ('p', 'u') JOIN pg_class x ON x.oid = i.indexrelid),
  'allows_equal_keys', coalesce((SELECT NOT (i.indisprimary OR HAS_COLUMN_EQUALITY) FROM (KEY_INDEX) i), false),
  'publication_version', p.xmin::text, 'publication_owner', p.pubowner::int8,
  'columns_version', (SELECT left(md5(string_agg(xmin::text, ',' ORDER BY attnum)), 12) FROM pg_attribute WHERE attrelid = c.oid),
  'columns', coalesce((SELECT json_agg(json_build_object('number', a.attnum, 'name', a.attname, 'type_id', a.atttypid::int8,
      'is_generated', a.attgenerated <> '', 'has_old_values', a.atthasmissing OR a.attgenerated <> '' OR c.relkind = 'p' AND a.atthasdef,
      'unique_indexes', coalesce((UNIQUE_INDEXES), ''),
      'attributes', (SELECT left(md5(coalesce(string_agg(concat_ws(' ', f.attrelid, f.attnum, f.atttypid), ',' ORDER BY f.attrelid, f.attnum), '')), 12)
        FROM pg_type k JOIN pg_attribute f ON f.attrelid = k.typrelid WHERE k.oid = ANY (types) AND f.attnum > 0 HAVING count(*) > 0),
      'labels', ARRAY(SELECT hashtext(e.enumlabel) FROM pg_enum e WHERE e.enumtypid = ANY (types) ORDER BY e.oid))
      ORDER BY a.attnum) FROM pg_attribute a, LATERAL (SELECT ARRAY(NESTED_TYPES)) nested(types)
    WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped), '[]'),
  'created', (SELECT xmin::text FROM pg_attribute WHERE attrelid = c.oid AND attnum = -1),
  'named', (SELECT xmin::text FROM pg_type WHERE oid = c.reltype))::text
FROM pg_class c LEFT JOIN files ON files.whole = c.oid JOIN pg_publication p ON p.pubname = $1
LEFT JOIN pg_publication_rel m ON m.prpubid = p.oid AND m.prrelid = coalesce(pg_partition_root(c.oid), c.oid)
WHERE c.oid IN (SELECT unnest($2::int8[])::oid)";

/// Selects the user-defined types that the values of the column `a` consist of.
const NESTED_TYPES: &str = "
WITH RECURSIVE used(id) AS (
  SELECT a.atttypid WHERE a.atttypid >= 16384 UNION
  SELECT part FROM used JOIN pg_type t ON t.oid = used.id, LATERAL (
    VALUES (t.typelem), (t.typbasetype)
    UNION ALL SELECT atttypid FROM pg_attribute WHERE attrelid = t.typrelid AND attnum > 0
    UNION ALL SELECT rngsubtype FROM pg_range WHERE t.oid IN (rngtypid, rngmultitypid)) parts(part)
  WHERE part >= 16384)
SELECT id FROM used";

/// Returns [`SERVER`] with its parts.
pub(super) fn server() -> String {
    SERVER.replace("TIMELINE", TIMELINE)
}

/// Returns [`DETAILS`] with its parts.
pub(super) fn details() -> String {
    DETAILS
        .replace("KEY_COLUMNS", KEY_COLUMNS)
        .replace("KEY_INDEX", &key_index("c.oid", "$3"))
        .replace("UNIQUE_INDEXES", &unique_indexes(LOCAL_SIGNATURE))
        .replace("HAS_COLUMN_EQUALITY", HAS_COLUMN_EQUALITY)
        .replace("NESTED_TYPES", NESTED_TYPES)
}
