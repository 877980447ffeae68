//! Finds table and column patterns that match nothing in the database.
//!
//! A literal column name that does not exist is an error, because a misspelt mask or exclusion would leak
//! data. Wildcard patterns and missing tables may be meant for objects created later, so they only cause
//! warnings, unless the table's name is close to that of another table in its schema.

use std::collections::BTreeSet;

use regex::RegexSet;
use sqlx::postgres::PgConnection;
use tidemill_connect_api::{ConfigProblem, nearest};

use crate::postgres::source::config::options::{KeyRule, SourceOptions};
use crate::postgres::source::config::selection::{TableName, given};

/// A table or partition with its columns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TableColumns {
    pub(crate) name: TableName,
    pub(crate) columns: Vec<String>,
}

/// Returns all tables of the database that can be captured.
pub(crate) async fn tables(connection: &mut PgConnection) -> Result<Vec<TableColumns>, sqlx::Error> {
    const SQL: &str = "SELECT n.nspname::text, c.relname::text, ARRAY(SELECT a.attname::text FROM pg_attribute a \
           WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum) \
         FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
         WHERE c.relkind IN ('r', 'p') AND c.relpersistence = 'p' \
         AND n.nspname !~ '^pg_' AND n.nspname <> 'information_schema' ORDER BY 1, 2";
    let tables = sqlx::query_as::<_, (String, String, Vec<String>)>(SQL).fetch_all(connection).await?;
    let table = |(schema, table, columns)| TableColumns { name: TableName { schema, table }, columns };
    Ok(tables.into_iter().map(table).collect())
}

/// Returns the errors in a configuration's patterns.
pub(crate) fn problems(options: &SourceOptions, tables: &[TableColumns]) -> Vec<ConfigProblem> {
    check(options, tables, &mut Vec::new())
}

/// Returns the patterns that match nothing yet.
pub(crate) fn warnings(options: &SourceOptions, tables: &[TableColumns]) -> Vec<String> {
    let mut warnings = Vec::new();
    check(options, tables, &mut warnings);
    warnings
}

fn check(options: &SourceOptions, tables: &[TableColumns], warnings: &mut Vec<String>) -> Vec<ConfigProblem> {
    let table_names: Vec<String> = tables.iter().map(|table| table.name.to_string()).collect();
    let column = |table: &TableColumns| {
        let name = table.name.to_string();
        table.columns.iter().map(move |column| format!("{name}.{column}")).collect::<Vec<String>>()
    };
    let column_names: Vec<String> = tables.iter().flat_map(column).collect();
    let of_tables =
        options.selection.wanted_tables().into_iter().map(|patterns| ("table.include.list", patterns));
    let of_keys = options.key_rules.iter().map(|rule| ("message.key.columns", &rule.tables));
    let of_columns = options.selection.column_patterns().into_iter();
    let of_masks = options.masks.iter().map(|rule| (rule.key.as_str(), &rule.columns));
    let mut problems = Vec::new();
    for (key, patterns) in of_tables.chain(of_keys) {
        problems.extend(unmatched(key, patterns, "table", &table_names, warnings));
    }
    for (key, patterns) in of_columns.chain(of_masks) {
        problems.extend(unmatched(key, patterns, "column", &column_names, warnings));
    }
    for name in options.snapshot.statements.keys().filter(|name| !table_names.contains(name)) {
        warnings.push(format!(
            "{name} in snapshot.select.statement.overrides is not a table of the database, so its statement has no effect.{}",
            hint(name, &table_names)
        ));
    }
    problems.extend(options.key_rules.iter().flat_map(|rule| missing_keys(rule, tables)));
    let is_wanted = |table: &TableColumns| options.selection.has_table(&table.name);
    if problems.is_empty() && options.selection.wanted_tables().is_some() && !tables.iter().any(is_wanted) {
        let message = "The database has none of these tables. Name each as SCHEMA.TABLE, such as public.orders; views and unlogged tables \
                       cannot be captured (ALTER TABLE .. SET LOGGED)";
        problems.push(ConfigProblem::new("table.include.list", message));
    }
    problems
}

fn unmatched(
    key: &str,
    patterns: &RegexSet,
    kind: &str,
    names: &[String],
    warnings: &mut Vec<String>,
) -> Vec<ConfigProblem> {
    let matched: BTreeSet<usize> = names.iter().flat_map(|name| patterns.matches(name).into_iter()).collect();
    let unmatched = patterns.patterns().iter().enumerate().filter(|(index, _)| !matched.contains(index));
    let problem = |(_, pattern): (usize, &String)| {
        let name =
            single_name(given(pattern)).filter(|name| kind != "table" || !may_be_created_later(name, names));
        let Some(name) = name else {
            warnings.push(format!("{} in {key} matches no {kind} of the database", given(pattern)));
            return None;
        };
        let hint = hint(&name, names);
        Some(ConfigProblem::new(key, format!("The database has no {kind} {name}.{hint}")))
    };
    unmatched.filter_map(problem).collect()
}

/// Returns whether a missing table may be created later, that is, no table in its schema has a similar name.
fn may_be_created_later(name: &str, tables: &[String]) -> bool {
    let (schema, table) = name.rsplit_once('.').unwrap_or(("", name));
    let others = tables.iter().filter_map(|known| known.rsplit_once('.'));
    let others = others.filter(|(known, _)| known.eq_ignore_ascii_case(schema)).map(|(_, table)| table);
    nearest(table, others, |known| known).is_none()
}

/// Returns the literal name of a pattern without wildcards.
fn single_name(pattern: &str) -> Option<String> {
    let name = pattern.replace("\\.", ".");
    let is_plain = |letter: char| letter.is_alphanumeric() || "._- ".contains(letter);
    name.chars().all(is_plain).then_some(name)
}

fn hint(name: &str, known: &[String]) -> String {
    let meant = nearest(name, known, |known| known.as_str());
    meant.map(|meant| format!(" Did you mean {meant}?")).unwrap_or_default()
}

/// Reports columns of `message.key.columns` that do not exist, which would leave the table without a key.
fn missing_keys(rule: &KeyRule, tables: &[TableColumns]) -> Vec<ConfigProblem> {
    if !rule.tables.patterns().iter().all(|pattern| single_name(given(pattern)).is_some()) {
        return Vec::new();
    }
    let concerned = tables.iter().filter(|table| rule.tables.is_match(&table.name.to_string()));
    let of_table = |table: &TableColumns| {
        let missing = rule.columns.iter().filter(|column| !table.columns.contains(column));
        let problem = |column: &String| {
            let message = format!("{} has no column {column}.{}", table.name, hint(column, &table.columns));
            ConfigProblem::new("message.key.columns", message)
        };
        missing.map(problem).collect::<Vec<ConfigProblem>>()
    };
    concerned.flat_map(of_table).collect()
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::{Config, Settings};

    use super::*;
    use crate::postgres::source::config::keys::KEYS;

    fn messages(pairs: &[(&str, &str)]) -> Vec<String> {
        let required = ["database.hostname", "database.user", "database.dbname", "topic.prefix"];
        let pairs = required.map(|key| (key, "x")).into_iter().chain(pairs.iter().copied());
        let config: Config = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        let options = SourceOptions::read(&Settings::read(KEYS, &config).unwrap()).unwrap();
        let table = |name: &str, columns: &[&str]| TableColumns {
            name: TableName { schema: "public".to_owned(), table: name.to_owned() },
            columns: columns.iter().map(|column| (*column).to_owned()).collect(),
        };
        let tables = [table("people", &["id", "Name", "mail"]), table("orders", &["id"])];
        problems(&options, &tables).into_iter().map(|problem| format!("{}: {problem}", problem.key)).collect()
    }

    #[test]
    fn unknown_names_get_suggestions() {
        let wrong = [
            ("table.include.list", "public.people, public.oders"),
            ("column.exclude.list", "public\\.people\\.nmae,public.orders.id"),
            ("column.mask.with.3.chars", "public.people.email"),
            ("message.key.columns", "public.people:id,emial"),
        ];
        let expected = [
            "table.include.list: The database has no table public.oders. Did you mean public.orders?",
            "column.exclude.list: The database has no column public.people.nmae. Did you mean \
             public.people.Name?",
            "column.mask.with.3.chars: The database has no column public.people.email. Did you mean \
             public.people.mail?",
            "message.key.columns: public.people has no column emial.",
        ];
        assert_eq!(messages(&wrong), expected);
    }

    #[test]
    fn wildcards_other_case_and_future_tables_are_accepted() {
        let right = [
            ("table.include.list", "PUBLIC.people,archive.*,public.later,archive.people"),
            ("column.truncate.to.9.chars", "public.people.name,.*secret.*"),
            ("message.key.columns", ".*:tenant;sales.x:id"),
        ];
        assert_eq!(messages(&right), [""; 0]);
        let none = messages(&[("table.include.list", "archive.*")]).concat();
        assert!(none.starts_with("table.include.list: The database has none of these tables."), "{none}");
    }
}
