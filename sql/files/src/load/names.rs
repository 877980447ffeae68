//! Turns the titles of a header into names that need no quotes in SQL.

use tidemill_sql_core::formats::debezium::sql_name;
use tidemill_sql_core::schema::quoted;

/// Returns a title in lower case, with an underscore for each run of other characters than letters and digits.
#[must_use]
pub fn normalized(title: &str) -> String {
    // A combining accent belongs to its letter.
    let is_separator = |symbol: char| {
        !(symbol.is_alphanumeric() || symbol == '_' || ('\u{300}'..='\u{36f}').contains(&symbol))
    };
    title.to_lowercase().split(is_separator).filter(|word| !word.is_empty()).collect::<Vec<_>>().join("_")
}

/// Returns the name that the SQL server's catalog has for a column or table.
#[must_use]
pub fn catalog_name(name: &str) -> String {
    sql_name(name)
}

/// Returns the name of a column or table as a statement writes it, in either dialect.
#[must_use]
pub fn identifier(name: &str) -> String {
    quoted(&sql_name(name))
}

/// Returns a name for the column after `earlier`. A missing title becomes `column3`, and a repeated one gets a suffix.
pub(super) fn next_name(title: &str, earlier: &[String]) -> String {
    let name = Some(normalized(title))
        .filter(|name| !name.is_empty())
        .unwrap_or_else(|| format!("column{}", earlier.len() + 1));
    let numbered = (2..).map(|number| format!("{name}_{number}"));
    std::iter::once(name.clone())
        .chain(numbered)
        .find(|name| !earlier.contains(name))
        .expect("some number is free")
}
