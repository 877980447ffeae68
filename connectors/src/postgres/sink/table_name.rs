//! Derives the target table of a record from its topic (`table.name.format`, `topics.to.tables.mapping`).

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use crate::postgres::connection::quoted;

/// Postgres silently truncates longer identifiers.
pub(super) const MAX_NAME_BYTES: usize = 63;

/// Returns whether Postgres accepts an identifier unchanged.
pub(super) fn fits(name: &str) -> bool {
    name.len() <= MAX_NAME_BYTES && !name.contains('\0')
}

/// A table name. `Display` writes it as quoted SQL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TableName {
    pub(super) schema: Option<String>,
    pub(super) table: String,
}

impl fmt::Display for TableName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(schema) = &self.schema {
            write!(formatter, "{}.", quoted(schema))?;
        }
        formatter.write_str(&quoted(&self.table))
    }
}

/// Why no table name can be derived.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum NameProblem {
    #[error("the table name for topic {topic} is empty: set table.name.format")]
    Empty { topic: String },
    #[error("topic {topic} is not in topics.to.tables.mapping")]
    NotMapped { topic: String },
    #[error(
        "{name} names a database, {database}, other than the connected one: set table.name.format, or rename \
         the topic with the transform RegexRouter"
    )]
    OtherDatabase { name: String, database: String },
    #[error(
        "{name} is not a valid identifier because it exceeds 63 bytes or contains NUL: set table.name.format"
    )]
    TooLong { name: String },
    #[error("the table name format uses ${{source.{field}}}, which the record does not have")]
    NoSource { field: String },
}

/// How `${topic}` is expanded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TopicText {
    /// Dots separate schema and table.
    AsIs,
    /// Dots become `_`.
    WithoutDots,
    /// Every character other than letters, digits and `_` becomes `_`, in the whole name.
    Normal,
}

/// The rules for naming tables.
#[derive(Debug, Clone)]
pub(super) struct TableNames {
    pub(super) format: String,
    pub(super) by_topic: BTreeMap<String, String>,
    pub(super) topic: TopicText,
    /// If false, names are folded to lower case, like unquoted SQL identifiers.
    pub(super) keeps_case: bool,
    /// The connected database.
    pub(super) database: Option<String>,
}

impl TableNames {
    /// Returns whether a name depends on the `source` block of a change event.
    pub(super) fn uses_source(&self) -> bool {
        self.format.contains("${source.")
    }

    /// Expands the table name for a topic. `source` looks up fields of a change event's `source` block.
    pub(super) fn text<'a>(
        &'a self,
        topic: &'a str,
        source: impl Fn(&str) -> Option<&'a str>,
    ) -> Result<Cow<'a, str>, NameProblem> {
        if !self.by_topic.is_empty() {
            let table = self.by_topic.get(topic).map(|table| table.as_str().into());
            return table.ok_or_else(|| NameProblem::NotMapped { topic: topic.to_owned() });
        }
        if self.format == "${topic}" && self.topic == TopicText::AsIs {
            return Ok(topic.into());
        }
        let of_topic =
            if self.topic == TopicText::WithoutDots { topic.replace('.', "_") } else { topic.to_owned() };
        let mut text = self.format.replace("${topic}", &of_topic);
        let mut from = 0;
        while let Some(start) = text[from..].find("${source.")
            && let (before, rest) = (&text[..from + start], &text[from + start + "${source.".len()..])
            && let Some((field, after)) = rest.split_once('}')
        {
            let value = source(field).ok_or_else(|| NameProblem::NoSource { field: field.to_owned() })?;
            // A dot or quote in the record's value is part of the name, unless the format has put quotes around it.
            let escaped = value.replace('"', "\"\"");
            let is_plain = !value.contains(['.', '"']) || before.matches('"').count() % 2 == 1;
            let quote = if is_plain || self.topic == TopicText::Normal { "" } else { "\"" };
            from = before.len() + escaped.len() + 2 * quote.len();
            text = format!("{before}{quote}{escaped}{quote}{after}");
        }
        if self.topic == TopicText::Normal {
            let is_normal = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
            text = text.chars().map(|letter| if is_normal(letter) { letter } else { '_' }).collect();
        }
        if text.is_empty() { Err(NameProblem::Empty { topic: topic.to_owned() }) } else { Ok(text.into()) }
    }

    /// Parses `TABLE` or `SCHEMA.TABLE`. Each part may be quoted.
    pub(super) fn parse(&self, text: &str) -> Result<TableName, NameProblem> {
        let mut parts = vec![String::new()];
        let mut is_quoted = false;
        let mut letters = text.chars().peekable();
        while let Some(letter) = letters.next() {
            match letter {
                '"' if is_quoted && letters.next_if_eq(&'"').is_some() => {
                    parts.last_mut().expect("parts is never empty").push(letter);
                }
                '"' => is_quoted = !is_quoted,
                '.' if !is_quoted => parts.push(String::new()),
                _ => parts.last_mut().expect("parts is never empty").push(letter),
            }
        }
        let mut parts = parts.into_iter().map(|part| self.cased(&part).into_owned());
        let table = parts.next_back().unwrap_or_default();
        let schema = parts.next_back();
        let database = parts.collect::<Vec<_>>().join(".");
        if !database.is_empty() && self.database.as_ref() != Some(&database) {
            return Err(NameProblem::OtherDatabase { name: text.to_owned(), database });
        }
        if let Some(long) = [Some(&table), schema.as_ref()].into_iter().flatten().find(|name| !fits(name)) {
            return Err(NameProblem::TooLong { name: long.clone() });
        }
        if table.is_empty() {
            Err(NameProblem::Empty { topic: text.to_owned() })
        } else {
            Ok(TableName { schema, table })
        }
    }

    /// Applies the configured case folding.
    pub(super) fn cased<'a>(&self, name: &'a str) -> Cow<'a, str> {
        if self.keeps_case { name.into() } else { name.to_lowercase().into() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(format: &str, topic: TopicText) -> TableNames {
        let database = Some("shop".to_owned());
        TableNames { format: format.to_owned(), by_topic: BTreeMap::new(), topic, keeps_case: true, database }
    }

    fn table(names: &TableNames, topic: &str) -> Result<String, NameProblem> {
        let text = names.text(topic, |field| (field == "schema").then_some("sales"))?;
        names.parse(&text).map(|table| table.to_string())
    }

    #[test]
    fn table_names_follow_the_format() {
        for (format, topic, expected) in [
            ("${topic}", TopicText::AsIs, r#""public"."Orders""#),
            ("new.copy_${topic}", TopicText::WithoutDots, r#""new"."copy_public_Orders""#),
            ("${topic}", TopicText::Normal, r#""public_Orders""#),
            ("${source.schema}.o", TopicText::WithoutDots, r#""sales"."o""#),
            (r#""a.b""#, TopicText::AsIs, r#""a.b""#),
        ] {
            assert_eq!(table(&names(format, topic), "public.Orders").unwrap(), expected);
        }
        let small = TableNames { keeps_case: false, ..names("${topic}", TopicText::AsIs) };
        assert_eq!(table(&small, "Orders").unwrap(), r#""orders""#);
        assert_eq!(table(&small, r#""a; DROP TABLE b"#).unwrap(), r#""a; drop table b""#);
    }

    #[test]
    fn a_topic_without_a_table_in_this_database_is_an_error() {
        let names = names("${topic}", TopicText::AsIs);
        assert_eq!(table(&names, "shop.public.orders").unwrap(), r#""public"."orders""#);
        let error = table(&names, "server1.public.orders").unwrap_err().to_string();
        assert!(error.contains("names a database, server1") && error.contains("RegexRouter"), "{error}");
        assert!(matches!(table(&names, &"x".repeat(64)), Err(NameProblem::TooLong { .. })));
        let by_topic = BTreeMap::from([("a".to_owned(), "b".to_owned())]);
        let mapped = TableNames { by_topic, ..names };
        assert_eq!(table(&mapped, "a").unwrap(), r#""b""#);
        assert_eq!(table(&mapped, "b"), Err(NameProblem::NotMapped { topic: "b".to_owned() }));
    }
}
