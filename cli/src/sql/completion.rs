//! Tab completion of keywords and of the server's source, column and function names.

use std::sync::Arc;

use parking_lot::Mutex;
use reedline::{Completer, CompletionResult, Span, Suggestion};
use tidemill_sql::responses::Entity;

use super::request::{Settings, SqlClient};
use super::script;

/// The keywords that are offered.
const KEYWORDS: &str = "ADVANCE ALL AND ARRAY AS ASSERT BEGINNING BETWEEN BIGINT BOOLEAN BY BYTES CASE CAST CHANGES CREATE DATE DECIMAL \
    DEFINE DELETE DESCRIBE DOUBLE DROP ELSE EMIT END EXISTS EXPLAIN EXTENDED FINAL FROM FULL FUNCTION FUNCTIONS GRACE GROUP HAVING \
    HOPPING INNER INSERT INTEGER INTO JOIN KAFKA_TOPIC KEY LEFT LIKE LIMIT LIST MAP NULL OUTER PARTITION PARTITIONS PAUSE PERIOD PRIMARY \
    PRINT PROPERTIES QUERIES REPLACE RESUME RIGHT SELECT SESSION SHOW SIZE SOURCE STREAM STREAMS STRING STRUCT TABLE TABLES TERMINATE \
    THEN TIME TIMESTAMP TOPIC TOPICS TUMBLING UNDEFINE UNSET VALUES VALUE_FORMAT VARCHAR VARIABLES WHEN WHERE WINDOW WITH WITHIN";
/// Keywords that are followed by the name of a stream or table.
const BEFORE_SOURCES: [&str; 6] = ["FROM", "JOIN", "INTO", "DESCRIBE", "STREAM", "TABLE"];
/// Statements that list all names.
const LIST_NAMES: &str = "DESCRIBE STREAMS; DESCRIBE TABLES; SHOW FUNCTIONS;";

/// A lazily loaded cache of the server's names. Clones share it.
#[derive(Clone)]
pub(super) struct NameCache(Arc<Mutex<(SqlClient, Option<ServerNames>)>>);

#[derive(Debug, Default)]
struct ServerNames {
    sources: Vec<String>,
    /// Columns and functions.
    others: Vec<String>,
}

impl NameCache {
    pub(super) fn of(service: &SqlClient) -> Self {
        Self(Arc::new(Mutex::new((service.clone(), None))))
    }

    /// Invalidates the cache, so that the next completion reloads the names from `service`.
    pub(super) fn invalidate(&self, service: &SqlClient) {
        *self.0.lock() = (service.clone(), None);
    }
}

impl Completer for NameCache {
    fn complete(&mut self, text: &str, position: usize) -> CompletionResult {
        let mut names = self.0.lock();
        let (service, known) = &mut *names;
        let known = known.get_or_insert_with(|| ServerNames::of(service));
        let (start, words) = completions(text.get(..position).unwrap_or_default(), known);
        let suggestion = |value| Suggestion {
            value,
            span: Span::new(start, position),
            append_whitespace: true,
            ..Suggestion::default()
        };
        CompletionResult::fresh(words.into_iter().map(suggestion).collect::<Vec<_>>())
    }
}

impl ServerNames {
    /// Loads the names from a server. A failed request yields no names.
    fn of(service: &SqlClient) -> Self {
        let mut known = Self::default();
        for answer in service.execute(LIST_NAMES, &Settings::default()).unwrap_or_default() {
            match answer.parsed.entity {
                Entity::SourceDescriptions { source_descriptions } => {
                    for source in source_descriptions {
                        known.sources.push(identifier(&source.name));
                        known.others.extend(source.fields.iter().map(|field| identifier(&field.name)));
                    }
                }
                Entity::FunctionNames { functions } => {
                    known.others.extend(functions.iter().map(|function| identifier(&function.name)));
                }
                _ => {}
            }
        }
        known
    }
}

/// Returns a name as a SQL identifier, in backquotes if it would otherwise be uppercased or invalid.
fn identifier(name: &str) -> String {
    let is_plain = |character: char| matches!(character, 'A'..='Z' | '0'..='9' | '_');
    if name.chars().all(is_plain) { name.to_owned() } else { format!("`{name}`") }
}

/// Returns the start offset of the last word in `text`, and its completions.
fn completions(text: &str, known: &ServerNames) -> (usize, Vec<String>) {
    let is_of_word = |character: &char| character.is_alphanumeric() || "_`".contains(*character);
    let length: usize = text.chars().rev().take_while(is_of_word).map(char::len_utf8).sum();
    let (before, word) = text.split_at(text.len() - length);
    let is_source = script::words(before).last().is_some_and(|last| BEFORE_SOURCES.contains(&last.as_str()));
    let begins =
        |name: &&str| name.get(..word.len()).is_some_and(|beginning| beginning.eq_ignore_ascii_case(word));
    let others = KEYWORDS.split_whitespace().chain(known.others.iter().map(String::as_str));
    // An empty prefix would match everything.
    let others = others.filter(|_| !is_source && !word.is_empty());
    let sources = known.sources.iter().map(String::as_str).filter(|_| is_source || !word.is_empty());
    let in_lower_case = word.chars().any(char::is_lowercase);
    let written = |name: &str| {
        if in_lower_case && !name.starts_with('`') { name.to_lowercase() } else { name.to_owned() }
    };
    let mut found: Vec<String> = sources.chain(others).filter(begins).map(written).collect();
    found.sort_unstable();
    found.dedup();
    (before.len(), found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn completion_keeps_case_and_offers_sources_after_from() {
        let list = |names: &[&str]| -> Vec<String> { names.iter().map(|name| (*name).to_owned()).collect() };
        let known = ServerNames {
            sources: list(&["ORDERS", "`orders`"]),
            others: list(&["ORDERID", "ORDERID", "ABS"]),
        };
        let completed = |text: &str| completions(text, &known);
        assert_eq!(completed("sel"), (0, vec!["select".to_owned()]));
        assert_eq!(completed("SELECT ORD"), (7, list(&["ORDERID", "ORDERS"])));
        assert_eq!(completed("SELECT a, ord"), (10, list(&["orderid", "orders"])));
        assert_eq!(completed("SELECT * FROM "), (14, list(&["ORDERS", "`orders`"])));
        assert_eq!(completed("SELECT * FROM `o"), (14, list(&["`orders`"])));
        assert_eq!(completed("SELECT "), (7, vec![]));
    }
}
