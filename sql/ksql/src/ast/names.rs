//! Reserved words, identifier quoting and "Did you mean" suggestions.

use tidemill_text::nearest;

/// Keywords that must be quoted to serve as identifiers. Sorted for binary search.
const RESERVED: [&str; 88] = [
    "ADVANCE",
    "ALL",
    "AND",
    "AS",
    "AT",
    "BEGINNING",
    "BETWEEN",
    "BY",
    "CASE",
    "CAST",
    "CATALOG",
    "CONNECTOR",
    "CONNECTORS",
    "CREATE",
    "DAYS",
    "DECIMAL",
    "DELETE",
    "DESCRIBE",
    "DISTINCT",
    "DROP",
    "ELSE",
    "END",
    "EXISTS",
    "EXPORT",
    "EXTENDED",
    "FALSE",
    "FROM",
    "FULL",
    "GROUP",
    "HAVING",
    "HOPPING",
    "HOURS",
    "IN",
    "INNER",
    "INSERT",
    "INTO",
    "IS",
    "JOIN",
    "LEFT",
    "LIKE",
    "LIMIT",
    "LIST",
    "LOAD",
    "MATERIALIZED",
    "MILLISECOND",
    "MILLISECONDS",
    "MINUTES",
    "MONTHS",
    "NAMESPACE",
    "NOT",
    "NULL",
    "ON",
    "OR",
    "OUTER",
    "PAUSE",
    "PRINT",
    "PROPERTIES",
    "QUERIES",
    "QUERY",
    "RENAME",
    "RESUME",
    "RETENTION",
    "RIGHT",
    "RUN",
    "SAMPLE",
    "SCRIPT",
    "SECONDS",
    "SELECT",
    "SIZE",
    "STREAM",
    "STREAMS",
    "TABLE",
    "TERMINATE",
    "THEN",
    "TO",
    "TOPIC",
    "TOPICS",
    "TRUE",
    "TUMBLING",
    "UNSET",
    "VALUES",
    "VIEW",
    "WHEN",
    "WHERE",
    "WINDOW",
    "WITH",
    "WITHIN",
    "YEARS",
];

/// Returns whether `word` is reserved, ignoring case.
pub(crate) fn is_reserved(word: &str) -> bool {
    RESERVED.binary_search(&word.to_ascii_uppercase().as_str()).is_ok()
}

/// Quotes an identifier if it would not otherwise parse as the same name.
pub(super) fn quoted_if_needed(name: &str) -> String {
    let is_plain = name.starts_with(|first: char| first.is_ascii_uppercase() || first == '_')
        && name.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_' || c == '@')
        && !is_reserved(name);
    if is_plain { name.to_owned() } else { tidemill_sql_core::schema::quoted(name) }
}

/// Returns an error suffix that suggests the closest known identifier, quoted if necessary. Empty if none is
/// close.
pub fn name_suggestion<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let meant = nearest(name, known, |known| known).map(quoted_if_needed);
    meant.map(|meant| format!(" Did you mean {meant}?")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_suggestion_has_the_quotes_that_the_name_needs() {
        assert_eq!(name_suggestion("ORDRES", ["ITEMS", "ORDERS"]), " Did you mean ORDERS?");
        assert_eq!(name_suggestion("ORDERS", ["items", "orders"]), " Did you mean `orders`?");
        assert_eq!(name_suggestion("PEOPLE", ["ITEMS", "ORDERS"]), "");
    }

    #[test]
    fn only_names_that_would_change_are_quoted() {
        assert!(RESERVED.is_sorted());
        for (name, text) in
            [("ID_1", "ID_1"), ("KEY", "KEY"), ("id", "`id`"), ("FROM", "`FROM`"), ("A B", "`A B`")]
        {
            assert_eq!(quoted_if_needed(name), text);
        }
    }
}
