//! Recognizes single-key lookups, which run on the runtime thread that read the request.
//!
//! Handing a lookup to another thread and back would take longer than finding the row. The runtime thread
//! serves all connections, so a lookup must not block or compute for long. Apart from seeks of a few
//! rows of a view, all other queries run on the blocking pool.
//!
//! ```text
//! SELECT * or columns FROM table or view WHERE key = constant [AND ..];     if the row, or the whole table, is on this server
//! ```

use std::collections::BTreeSet;
use std::sync::Arc;

use tidemill_sql_core::formats::debezium::unquoted_name;
use tidemill_sql_core::schema::{Column, ExactType, SqlType};
use tidemill_sql_core::value::memory_bytes;
use tidemill_sql_ksql::ast::{
    ComparisonOperator, Expression, ExpressionKind, LogicalOperator, Query, SelectItem, SourceKind,
};
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::parser::token_texts;

use super::classifier::joins_or_groups;
use crate::server::request::Request;

/// Longer requests are parsed on the blocking pool.
pub(crate) const MAX_TEXT_BYTES: usize = 4 << 10;

/// Returns whether a request is short, and waits for no command.
pub(super) fn may_run_at_once(request: &Request) -> bool {
    let parameters =
        request.scope.parameters.iter().map(|parameter| memory_bytes(std::slice::from_ref(&parameter.value)));
    request.text.len() + parameters.sum::<usize>() <= MAX_TEXT_BYTES
        && request.variables.is_empty()
        && request.after.is_none()
}

/// Returns whether a query selects columns of all rows of one source, and computes nothing.
pub(super) fn is_plain_scan(query: &Query) -> bool {
    query.filter.is_none() && !joins_or_groups(query) && query.select.iter().all(is_plain)
}

fn is_plain(item: &SelectItem) -> bool {
    match item {
        SelectItem::All { .. } => true,
        SelectItem::AllFields(_) => false,
        SelectItem::Expression { expression, .. } => matches!(expression.kind, ExpressionKind::Column { .. }),
    }
}

/// Returns whether a pull query of plain columns has the columns that Postgres would return.
///
/// ksqlDB's `*` starts with the key. Its names must be distinct and are resolved and folded in another way, and it takes
/// the operators `ISNULL` and `NOTNULL` for aliases.
pub(super) fn has_postgres_columns(query: &Query, source: &Source, text: &str) -> bool {
    let mut names = BTreeSet::new();
    let is_alike = |item: &SelectItem| match item {
        SelectItem::All { .. } => query.select.len() == 1 && source.column_order.is_empty(),
        SelectItem::Expression { expression, alias } => match &expression.kind {
            ExpressionKind::Column { name, .. } => {
                let result = alias.as_ref().unwrap_or(name);
                source.schema.find(name).is_some()
                    && result.is_ascii()
                    && !["ISNULL", "NOTNULL"].contains(&&**result)
                    && names.insert(Arc::clone(result))
            }
            _ => false,
        },
        SelectItem::AllFields(_) => false,
    };
    let keeps_case = |token: &str| unquoted_name(token).is_some();
    let has_kept_case =
        text.contains('"') && token_texts(text).into_iter().any(|(_, token)| keeps_case(token));
    !has_kept_case && query.select.iter().all(is_alike)
}

/// Returns whether a query selects plain columns of the row of a table or view, by its whole key.
pub(super) fn is_lookup(query: &Query, source: &Source) -> bool {
    let is_table = source.kind == SourceKind::Table && source.topic.key.window.is_none();
    let is_pull = query.emit.is_none() && !joins_or_groups(query);
    let Some(condition) = query.filter.as_ref().filter(|_| is_table && is_pull) else { return false };
    let mut keys = source.schema.record_key();
    // A generated key is no column.
    let has_key_columns = keys.iter().all(|key| source.schema.find(&key.name).is_some());
    has_key_columns
        && takes_keys(condition, &mut keys)
        && keys.is_empty()
        && query.select.iter().all(is_plain)
}

/// Returns whether a condition only equates some of `keys` with constants, each once, and removes those.
fn takes_keys(condition: &Expression, keys: &mut Vec<Column>) -> bool {
    match &condition.kind {
        ExpressionKind::Logical { operator: LogicalOperator::And, left, right } => {
            takes_keys(left, keys) && takes_keys(right, keys)
        }
        ExpressionKind::Comparison { operator: ComparisonOperator::Equal, left, right } => {
            let ExpressionKind::Column { name, .. } = &left.kind else { return false };
            keys.extract_if(.., |key| key.name == *name)
                .next()
                .is_some_and(|key| is_constant_of(&key.kind, right))
        }
        _ => false,
    }
}

/// Other constants may not convert to the key type, which would require a table scan.
fn is_constant_of(kind: &SqlType, constant: &Expression) -> bool {
    matches!(
        (kind, &constant.kind),
        (SqlType::Integer | SqlType::Bigint, ExpressionKind::Integer(_))
            | (SqlType::Bigint, ExpressionKind::Bigint(_))
            | (SqlType::String | SqlType::Exact(ExactType::Varchar(_)), ExpressionKind::String(_))
    )
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use tidemill_sql_ksql::ast::Statement;

    use super::*;
    use crate::session::Session;

    #[test]
    fn a_lookup_names_one_whole_key_and_computes_nothing() {
        let mut session = Session::new(&BTreeMap::new());
        session
            .execute(
                "CREATE TABLE t (id BIGINT PRIMARY KEY, v INT) WITH (kafka_topic='t', value_format='JSON');
                 CREATE TABLE texts (id STRING PRIMARY KEY, v INT) WITH (kafka_topic='texts', value_format='JSON');
                 CREATE TABLE pairs (a INT PRIMARY KEY, b INT PRIMARY KEY, v INT) WITH (kafka_topic='pairs', format='JSON');
                 CREATE TABLE w (id INT PRIMARY KEY, v INT) WITH (kafka_topic='w', value_format='JSON', window_type='SESSION');
                 CREATE MATERIALIZED VIEW counts AS SELECT v, COUNT(*) AS n FROM t GROUP BY v;
                 CREATE MATERIALIZED VIEW keyless AS SELECT v FROM t;
                 CREATE STREAM s (id INT KEY, v INT) WITH (kafka_topic='s', value_format='JSON');",
            )
            .unwrap();
        let is_one = |text: &str| {
            let (_, statements) = session.parsed(text).unwrap();
            let Statement::Query(query) = &statements[0].statement else { panic!("expected a query") };
            is_lookup(query, session.catalog().source(&query.from.name).unwrap())
        };
        for query in [
            "SELECT * FROM t WHERE id = 7;",
            "SELECT v, x.id AS k FROM t x WHERE x.id = -70000000000 LIMIT 1;",
            "SELECT v FROM texts WHERE id = 'a';",
            "SELECT v FROM pairs WHERE b = 1 AND a = 7;",
            "SELECT n FROM counts WHERE v = 7;",
        ] {
            assert!(is_one(query), "{query}");
        }
        for query in [
            "SELECT * FROM t;",
            "SELECT * FROM t WHERE v = 7;",
            "SELECT * FROM t WHERE id > 7;",
            "SELECT * FROM t WHERE id = 7.5;",
            "SELECT * FROM t WHERE id = ABS(7);",
            "SELECT * FROM t WHERE id = 7 OR id = 8;",
            "SELECT ABS(v) FROM t WHERE id = 7;",
            "SELECT v FROM t WHERE id = 7 GROUP BY v;",
            "SELECT * FROM t WHERE id = 7 EMIT CHANGES;",
            "SELECT * FROM texts WHERE id = 7;",
            "SELECT * FROM pairs WHERE a = 7;",
            "SELECT * FROM pairs WHERE a = 7 AND a = 8;",
            "SELECT * FROM counts WHERE n = 7;",
            "SELECT * FROM keyless WHERE row_id = 'a';",
            "SELECT * FROM w WHERE id = 7;",
            "SELECT * FROM s WHERE id = 7;",
        ] {
            assert!(!is_one(query), "{query}");
        }
    }
}
