//! Reduces `INSERT`, `UPDATE`, `DELETE` and `TRUNCATE` to batch queries of the `postgres` dialect. The server runs those,
//! and writes their rows.
//!
//! ```text
//! INSERT INTO t query                query
//! UPDATE t SET a = x FROM u WHERE c  SELECT x, t.key, t.a, t.b FROM t, u WHERE c
//! DELETE FROM t USING u WHERE c      SELECT t.key FROM t, u WHERE c
//! ON CONFLICT DO UPDATE SET a = x    as UPDATE t SET a = x FROM excluded WHERE t.key = excluded.key
//! RETURNING list                     SELECT list FROM returned AS t
//! ```
//!
//! `syntax` finds the clauses, and `plan` joins their tokens to queries.

mod plan;
mod syntax;

pub use plan::{ChangeKind, Conflict, DataChange, EXCLUDED_ROWS, RETURNED_ROWS, default_values};
