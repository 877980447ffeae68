//! Chooses the engine of a query, before any engine starts.
//!
//! ```text
//! statement                                                        engine   errors
//! ORDER BY, WITH, subqueries and other clauses of standard SQL     batch    batch
//! JOIN, GROUP BY, HAVING or aggregates without EMIT                batch    batch
//! a filter or an expression over a view, without EMIT              batch    batch
//! other standard syntax that ksqlDB's grammar lacks, as `a::INT`   batch    both
//! in the `postgres` dialect, all but plain columns and lookups      batch    batch
//! a query over a plain view, without EMIT                          batch    batch
//! anything else, including typos such as `==`                      ksqlDB   ksqlDB
//! ```
//!
//! A key lookup of plain columns is a pull query of ksqlDB's engine, also over a view. `lookups` recognizes it earlier,
//! on the thread that read the request. A read of a few rows of a view is recognized earlier too, and is not planned.

use std::sync::Arc;

use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer};
use tidemill_sql_core::Dialect;
use tidemill_sql_ksql::analyzer::{has_aggregate, has_table_function};
use tidemill_sql_ksql::ast::{Expression, ExpressionKind, PrintTopic, Query, SelectItem, Span, Statement};
use tidemill_sql_ksql::catalog::Catalog;
use tidemill_sql_ksql::engine::PullRules;
use tidemill_sql_ksql::parser::{ParsedStatement, substitute};
use tidemill_sql_standard::{ParseError, QuerySettings, StandardQuery};

use super::analysis::analyze;
use super::lookups::{has_postgres_columns, is_lookup, is_plain_scan};
use crate::server::request::{Request, RequestError};
use crate::session::Session;

/// The statement of a request to a query endpoint.
pub(super) struct ClassifiedStatement {
    pub(super) kind: QueryKind,
    /// The text of the statement.
    pub(super) text: Arc<str>,
    /// The text of the request with its variables substituted, to which spans refer.
    pub(super) script: String,
}

pub(super) enum QueryKind {
    Print {
        print: PrintTopic,
        topic_span: Span,
    },
    /// A pull or push query.
    Ksql(Box<Query>),
    Batch(Box<BatchStatement>),
    /// The query cannot run. A caller who may read its `sources` gets the message.
    Rejected {
        sources: Vec<String>,
        message: String,
    },
}

pub(super) struct BatchStatement {
    pub(super) query: StandardQuery,
    /// The error of ksqlDB's parser, if the user may have meant a pull query.
    pub(super) ksql_error: Option<String>,
}

/// Returns the message for an error of the batch engine.
pub(super) fn batch_message(ksql_error: Option<&str>, reason: String) -> String {
    match ksql_error {
        Some(ksql_error) => format!("{ksql_error}\nAs a batch query: {reason}"),
        None => reason,
    }
}

/// Returns whether a statement with this first token, in upper case, is a query.
#[must_use]
pub fn begins_query(word: &str) -> bool {
    matches!(word, "SELECT" | "WITH" | "(" | "VALUES" | "FROM")
}

/// Classifies the statement of a request by the table above.
///
/// # Errors
/// [`RequestError`] if the request is not exactly one query or `PRINT`.
pub(super) fn classify(
    request: &Request,
    session: &Session,
    batch_enabled: bool,
    rules: PullRules,
) -> Result<ClassifiedStatement, RequestError> {
    let parsed = session.parsed(&request.text);
    // A forwarded query is the scan of another server's batch query, or one of its pull queries.
    let needs_standard_sql = || match session.query_settings().dialect {
        Dialect::Postgres => {
            request.scope.needs_schemas
                || !parsed
                    .as_ref()
                    .is_ok_and(|(_, statements)| ignores_dialect(statements, session.catalog()))
        }
        Dialect::Ksqldb => reads_plain_view(request, session),
    };
    if !request.is_forwarded()
        && needs_standard_sql()
        && let Some(classified) = classify_standard(request, session, batch_enabled)
    {
        return Ok(classified);
    }
    let (script, statements) = match parsed {
        Ok(parsed) => parsed,
        Err(error) => {
            let script = substitute(&request.text, session.variables()).ok().filter(|_| batch_enabled);
            let kind = match &script {
                Some(script) => classify_unparsed(script, error.0),
                None => QueryKind::Rejected { sources: Vec::new(), message: error.0 },
            };
            let text = request.text.as_str().into();
            return Ok(ClassifiedStatement { kind, text, script: script.unwrap_or_default() });
        }
    };
    let [ParsedStatement { statement, text, subject }] =
        statements.try_into().map_err(|statements: Vec<_>| {
            let count = statements.len();
            RequestError::BadRequest(format!("Expected exactly one KSQL statement; found {count} instead"))
        })?;
    let kind = match statement {
        Statement::Query(query) if batch_enabled => {
            classify_parsed(Box::new(query), &script, request, session.catalog(), rules)
        }
        Statement::Query(query) => QueryKind::Ksql(Box::new(query)),
        Statement::Print(print) => QueryKind::Print { print, topic_span: subject },
        _ => {
            let message = "this endpoint accepts only SELECT and PRINT; send other statements to /ksql";
            return Err(RequestError::Endpoint { message: message.to_owned(), text: text.to_string() });
        }
    };
    Ok(ClassifiedStatement { kind, text, script })
}

/// Returns whether statements in ksqlDB's grammar have the same result in both dialects.
fn ignores_dialect(statements: &[ParsedStatement], catalog: &Catalog) -> bool {
    let [ParsedStatement { statement: Statement::Query(query), text, .. }] = statements else {
        return true;
    };
    let source = catalog.source(&query.from.name);
    let source = source.filter(|source| has_postgres_columns(query, source, text));
    query.emit.is_some() || source.is_some_and(|source| is_plain_scan(query) || is_lookup(query, source))
}

fn reads_plain_view(request: &Request, session: &Session) -> bool {
    let catalog = session.catalog();
    let sources = || {
        let script = substitute(&request.text, session.variables()).ok()?;
        Some(StandardQuery::read(&script, session.query_settings()).ok()?.sources)
    };
    catalog.plain_views().next().is_some()
        && sources().is_some_and(|names| names.iter().any(|name| catalog.plain_view(name).is_some()))
}

/// Classifies a query as standard SQL. Returns `None` for a text that only ksqlDB's grammar can have.
fn classify_standard(
    request: &Request,
    session: &Session,
    batch_enabled: bool,
) -> Option<ClassifiedStatement> {
    let script = substitute(&request.text, session.variables()).ok()?;
    if !is_one_query_without_emit(&words(&script)) {
        return None;
    }
    let parsed = StandardQuery::read_in(&script, session.query_settings(), session.catalog())
        .map_err(|error| error.to_string());
    let kind = match parsed {
        Ok(query) if batch_enabled => QueryKind::Batch(Box::new(BatchStatement { query, ksql_error: None })),
        Ok(_) => QueryKind::Rejected { sources: Vec::new(), message: NEEDS_BATCH.to_owned() },
        Err(message) => QueryKind::Rejected { sources: Vec::new(), message },
    };
    Some(ClassifiedStatement { kind, text: request.text.as_str().into(), script })
}

const NEEDS_BATCH: &str = "a query over a plain view, or with expressions in the postgres dialect, is a batch query, and tidemill.batch.enabled is false";

/// Classifies a text for which ksqlDB's parser has reported an error.
fn classify_unparsed(script: &str, ksql_error: String) -> QueryKind {
    let syntax = Syntax::of(script);
    let Some(parsed) = syntax.parse_standard(script) else {
        return QueryKind::Rejected { sources: Vec::new(), message: ksql_error };
    };
    let ksql_error = (syntax == Syntax::Unknown).then_some(ksql_error);
    match parsed {
        Ok(query) => QueryKind::Batch(Box::new(BatchStatement { query, ksql_error })),
        Err(error) => {
            let message = batch_message(ksql_error.as_deref(), error.to_string());
            QueryKind::Rejected { sources: Vec::new(), message }
        }
    }
}

/// Classifies a query in ksqlDB's grammar.
fn classify_parsed(
    query: Box<Query>,
    script: &str,
    request: &Request,
    catalog: &Catalog,
    rules: PullRules,
) -> QueryKind {
    let needs_view_logic = !request.is_forwarded() && computes_over_view(&query, catalog);
    if !needs_view_logic && !exceeds_pull_query(&query, catalog, rules) {
        return QueryKind::Ksql(query);
    }
    let message = match Syntax::of(script).parse_standard(script) {
        Some(Ok(query)) => return QueryKind::Batch(Box::new(BatchStatement { query, ksql_error: None })),
        Some(Err(error)) => error.to_string(),
        None if needs_view_logic => "this query is not supported on a materialized view".to_owned(),
        // The analysis of the pull query names what is not supported.
        None => return QueryKind::Ksql(query),
    };
    QueryKind::Rejected { sources: query.sources().map(|source| source.name.to_string()).collect(), message }
}

/// Returns whether a query without `EMIT` has a clause or function that pull queries do not support.
fn exceeds_pull_query(query: &Query, catalog: &Catalog, rules: PullRules) -> bool {
    let selects = |is_meant: fn(&Expression) -> bool| {
        let has = |item: &SelectItem| matches!(item, SelectItem::Expression { expression, .. } if is_meant(expression));
        query.select.iter().any(has)
    };
    // ksqlDB has table functions for streams alone, and only with its own scalar functions.
    let has_standard_table_function =
        || selects(has_table_function) && analyze(query, catalog, rules).is_err();
    query.emit.is_none()
        && (joins_or_groups(query) || selects(has_aggregate) || has_standard_table_function())
}

pub(super) fn joins_or_groups(query: &Query) -> bool {
    !query.joins.is_empty() || !query.group_by.is_empty() || query.having.is_some()
}

/// Returns whether a query without `EMIT` has an expression over a view. Like the view, it must have standard null logic.
fn computes_over_view(query: &Query, catalog: &Catalog) -> bool {
    let is_computed = |item: &SelectItem| matches!(item, SelectItem::Expression { expression, .. } if !matches!(expression.kind, ExpressionKind::Column { .. }));
    let is_view =
        catalog.source(&query.from.name).is_some_and(|source| source.is_view() && !is_lookup(query, source));
    is_view && query.emit.is_none() && (query.filter.is_some() || query.select.iter().any(is_computed))
}

/// The grammar that the tokens of a text indicate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Syntax {
    /// A query with a clause that only standard SQL has.
    Standard,
    /// A statement other than a query, a push query, or a typo that the standard parser would tolerate.
    Ksql,
    Unknown,
}

/// Returns the tokens of a text in upper case, with a placeholder for each number and quoted name.
fn words(text: &str) -> Vec<String> {
    let mut tokens = Vec::new();
    // The tokens before an error are enough.
    let _ = Tokenizer::new(&GenericDialect {}, text).tokenize_with_location_into_buf(&mut tokens);
    let spelled = |token: TokenWithSpan| match token.token {
        Token::Whitespace(_) => None,
        Token::Word(word) if word.quote_style.is_some() => Some(String::new()),
        Token::Number(..) => Some("0".to_owned()),
        token => Some(token.to_string().to_uppercase()),
    };
    tokens.into_iter().filter_map(spelled).collect()
}

fn is_one_query_without_emit(words: &[String]) -> bool {
    let ends_query =
        |pair: &[String]| pair[0] == ";" || (pair[0] == "EMIT" && ["CHANGES", "FINAL"].contains(&&*pair[1]));
    words.first().is_some_and(|word| begins_query(word)) && !words.windows(2).any(ends_query)
}

impl Syntax {
    fn of(text: &str) -> Self {
        let words = words(text);
        if !is_one_query_without_emit(&words) {
            return Self::Ksql;
        }
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let has = |is_meant: fn(&[&str]) -> bool| (0..words.len()).any(|start| is_meant(&words[start..]));
        let has_clause = has(|rest| {
            matches!(
                rest,
                ["ORDER", "BY", ..]
                    | ["OFFSET", "0", ..]
                    | ["UNION" | "INTERSECT" | "EXCEPT", ..]
                    | ["SELECT" | "(", "DISTINCT", ..]
                    | ["(", "SELECT", ..]
                    | [")", "OVER", ..]
                    | ["CROSS" | "NATURAL", "JOIN", ..]
                    | ["USING", "(", ..]
            )
        });
        if has_clause || words[0] == "WITH" {
            Self::Standard
        } else if has(|rest| {
            matches!(
                rest,
                ["==" | "&&", ..] | ["," | "SELECT", "FROM", ..] | [",", "WHERE" | "LIMIT" | ";", ..]
            )
        }) {
            Self::Ksql
        } else {
            Self::Unknown
        }
    }

    /// Parses a text of this grammar, unless it is not meant as standard SQL.
    fn parse_standard(self, text: &str) -> Option<Result<StandardQuery, ParseError>> {
        if self == Self::Ksql {
            return None;
        }
        let parsed = StandardQuery::read(text, QuerySettings::default());
        let is_typo = self == Self::Unknown && matches!(parsed, Err(ParseError::Syntax(_)));
        (!is_typo).then_some(parsed)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// Classifies a statement on a server whose pull queries may not have `LIMIT`.
    fn engine(text: &str, batch_enabled: bool) -> &'static str {
        let mut session = Session::new(&BTreeMap::new());
        session
            .execute(
                "CREATE TABLE t (id INT PRIMARY KEY, a ARRAY<INT>) WITH (kafka_topic='t', value_format='JSON');
                 CREATE STREAM s (id INT KEY, a ARRAY<INT>) WITH (kafka_topic='s', value_format='JSON');
                 CREATE MATERIALIZED VIEW v AS SELECT id FROM t;",
            )
            .unwrap();
        let request = Request { text: text.to_owned(), ..Request::default() };
        let rules = PullRules {
            allows_scans: true,
            allows_ranges: true,
            allows_limits: false,
            has_partitions: batch_enabled,
            reads_standbys: false,
            max_lag: 0,
        };
        match classify(&request, &session, batch_enabled, rules).map(|classified| classified.kind) {
            Ok(QueryKind::Print { .. }) => "print",
            Ok(QueryKind::Ksql(_)) => "ksql",
            Ok(QueryKind::Batch(batch)) if batch.ksql_error.is_none() => "batch",
            Ok(QueryKind::Batch(_)) => "batch with both errors",
            Ok(QueryKind::Rejected { .. }) => "rejected",
            Err(_) => "no query",
        }
    }

    #[test]
    fn a_statement_has_one_engine() {
        for (text, expected, without_batch) in [
            ("PRINT t;", "print", "print"),
            ("DROP TABLE t;", "no query", "no query"),
            ("SELECT * FROM t; SELECT * FROM s;", "no query", "no query"),
            ("SELECT id + 1 FROM t WHERE id > 1;", "ksql", "ksql"),
            ("SELECT nothing FROM t;", "ksql", "ksql"),
            ("SELECT id, COUNT(*) FROM s GROUP BY id EMIT CHANGES;", "ksql", "ksql"),
            ("SELECT id, COUNT(*) FROM s WINDOW TUMBLING (SIZE 1 DAY) GROUP BY id;", "ksql", "ksql"),
            ("SELECT EXPLODE(a) FROM s;", "ksql", "ksql"),
            ("SELECT id FROM v;", "ksql", "ksql"),
            ("SELECT id FROM s LIMIT 3;", "ksql", "ksql"),
            ("SELECT EXPLODE(a) FROM t;", "batch", "ksql"),
            ("SELECT EXPLODE(a) FROM s LIMIT 3;", "batch", "ksql"),
            ("SELECT COUNT(*) FROM s;", "batch", "ksql"),
            ("SELECT s.id FROM s JOIN t ON s.id = t.id;", "batch", "ksql"),
            ("SELECT id FROM v WHERE id > 1;", "batch", "ksql"),
            ("SELECT id FROM t ORDER BY id;", "batch", "rejected"),
            ("SELECT id::STRING FROM t;", "batch with both errors", "rejected"),
            ("SELECT id FROM t WHERE id == 1;", "rejected", "rejected"),
            ("SELECT id FROM t ORDER BY;", "rejected", "rejected"),
        ] {
            assert_eq!(engine(text, true), expected, "{text}");
            assert_eq!(engine(text, false), without_batch, "{text}");
        }
    }
}
