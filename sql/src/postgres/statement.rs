//! Recognizes the statements that the listener executes itself. It rewrites the others for the SQL server: parameters, Postgres's
//! case folding and the schema `public`.

use tidemill_sql_core::Dialect;
use tidemill_sql_ksql::parser::token_texts;

use super::error::{Error, LIMIT_EXCEEDED, Result, SYNTAX, UNSUPPORTED};
use super::parameters::Parameter;
use crate::server::{MAX_BODY_BYTES, begins_query};

/// A statement by the component that executes it. Text for the engine ends with a semicolon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Statement {
    Empty,
    Begin,
    Commit,
    Rollback,
    /// One prepared statement, or all.
    Deallocate(Option<String>),
    /// `SET name = value`, as opposed to ksqlDB's `SET 'name' = 'value'`.
    SetSetting {
        name: String,
        value: String,
    },
    ShowSetting(&'static str),
    /// `SET` or, without a value, `UNSET`.
    SetProperty {
        name: String,
        value: Option<String>,
    },
    /// A query of `pg_catalog`, as the client wrote it.
    Catalog(String),
    Query(String),
    /// `COPY (query) TO STDOUT`, which psql prints row by row.
    Copy(String),
    /// `SHOW`, `DESCRIBE` and `EXPLAIN`.
    Listing(String),
    Command {
        text: String,
        tag: String,
    },
}

fn unquoted(token: &str) -> String {
    token
        .strip_prefix('\'')
        .and_then(|rest| rest.strip_suffix('\''))
        .map_or_else(|| token.to_owned(), |text| text.replace("''", "'"))
}

impl Statement {
    /// Reads one statement. `parameters` has the literals for `$1`, `$2`, ...
    pub(super) fn read(text: &str, parameters: &[Parameter], dialect: Dialect) -> Result<Self> {
        let tokens: Vec<(usize, &str)> =
            token_texts(text).into_iter().filter(|(_, token)| *token != ";").collect();
        let upper: Vec<String> = tokens.iter().map(|(_, token)| token.to_ascii_uppercase()).collect();
        let words: Vec<&str> = upper.iter().map(String::as_str).collect();
        let rewritten = |tokens| {
            let folds_names = !words.iter().take(3).any(|word| *word == "CONNECTOR");
            rewrite(text, tokens, parameters, folds_names.then_some(dialect))
        };
        let value = |index: usize| unquoted(tokens[index].1);
        let unsupported = |message: &str| Err(Error::new(UNSUPPORTED, message));
        Ok(match words[..] {
            [] => Self::Empty,
            ["BEGIN", ..] | ["START", "TRANSACTION", ..] => Self::Begin,
            ["COMMIT" | "END"] => Self::Commit,
            ["ROLLBACK" | "ABORT"] => Self::Rollback,
            ["DEALLOCATE", "ALL"] => Self::Deallocate(None),
            ["DEALLOCATE", _] => Self::Deallocate(Some(tokens[1].1.trim_matches('"').to_owned())),
            ["SET", name, "=", _] if name.starts_with('\'') => {
                Self::SetProperty { name: value(1), value: Some(value(3)) }
            }
            ["SET", "TIDEMILL", ".", "DIALECT", "=" | "TO", _] => {
                Self::SetProperty { name: Dialect::PROPERTY.to_owned(), value: Some(value(5)) }
            }
            ["UNSET", _] => Self::SetProperty { name: value(1), value: None },
            ["SET", "TIME", "ZONE", _] => Self::SetSetting { name: "TimeZone".to_owned(), value: value(3) },
            ["SET", _, "=" | "TO", _, ..] => Self::SetSetting { name: value(1), value: value(3) },
            ["SET", ..] => {
                return unsupported(
                    "this form of SET is not supported; a property is set with SET 'name' = 'value'",
                );
            }
            ["SHOW", "TRANSACTION", "ISOLATION", "LEVEL"] => Self::ShowSetting("transaction_isolation"),
            ["SHOW", name] if let Some(name) = super::session::setting_name(name) => Self::ShowSetting(name),
            ["SHOW" | "LIST" | "DESCRIBE" | "EXPLAIN", ..] => Self::Listing(rewritten(&tokens)?),
            ["SELECT", "VERSION" | "CURRENT_SCHEMA", "(", ")"] => Self::Catalog(text.to_owned()),
            ["SELECT" | "WITH", ..] if words.windows(3).any(names_catalog) => Self::Catalog(text.to_owned()),
            [first, ..] if begins_query(first) => Self::Query(rewritten(&tokens)?),
            ["COPY", "(", _, .., ")", "TO", "STDOUT"] => Self::Copy(rewritten(&tokens[2..tokens.len() - 3])?),
            ["COPY", ..] => {
                return unsupported("the only supported form of COPY is COPY (SELECT ..) TO STDOUT");
            }
            ["DECLARE" | "FETCH", ..] => {
                return unsupported(
                    "cursors are not supported; use COPY (SELECT ..) TO STDOUT, or the driver's fetch size",
                );
            }
            ["DEFINE" | "UNDEFINE" | "PRINT" | "RUN", ..] => {
                return unsupported(
                    "this statement is not supported over the Postgres protocol; use tidemill sql",
                );
            }
            _ => Self::Command { text: rewritten(&tokens)?, tag: command_tag(&words) },
        })
    }

    /// Returns whether the result has a row description. Such a statement has no effects.
    pub(super) fn returns_rows(&self) -> bool {
        matches!(self, Self::ShowSetting(_) | Self::Catalog(_) | Self::Query(_) | Self::Listing(_))
    }
}

/// Returns whether three tokens name an object of the catalog, as opposed to an ordinary function, operator or type.
fn names_catalog(words: &[&str]) -> bool {
    match words {
        ["PG_CATALOG", ".", name] => name.starts_with("PG_") || ["VERSION", "CURRENT_SCHEMA"].contains(name),
        _ => matches!(words, ["INFORMATION_SCHEMA", ".", _]),
    }
}

fn command_tag(words: &[&str]) -> String {
    const OF_TAGS: [&str; 9] =
        ["MATERIALIZED", "VIEW", "STREAM", "TABLE", "TYPE", "SOURCE", "SINK", "CONNECTOR", "SYSTEM"];
    if words[0] != "INSERT" {
        let object = words[1..]
            .iter()
            .skip_while(|word| ["OR", "REPLACE"].contains(word))
            .take(2)
            .take_while(|word| OF_TAGS.contains(word));
        return words[..1].iter().chain(object).copied().collect::<Vec<_>>().join(" ");
    }
    let mut depth = 0;
    let mut rows = 0;
    for word in words.iter().skip_while(|word| **word != "VALUES") {
        rows += i32::from(*word == "(" && depth == 0);
        depth += i32::from(*word == "(") - i32::from(*word == ")");
    }
    format!("INSERT 0 {rows}")
}

/// Returns the number of a parameter at the start of some tokens.
fn parameter(tokens: &[(usize, &str)]) -> Option<u16> {
    let [(start, "$"), (next, number), ..] = tokens else { return None };
    number.parse().ok().filter(|_| *next == start + 1)
}

/// Returns the highest number of a parameter.
pub(super) fn parameter_count(text: &str) -> usize {
    token_texts(text).windows(2).filter_map(parameter).max().unwrap_or(0).into()
}

/// Joins `tokens` with the text between them, so that errors keep their positions. With a `dialect`, `"name"` becomes the
/// catalog's `NAME`. In the `postgres` dialect it gets backquotes, because `"NAME"` keeps its case there.
fn rewrite(
    text: &str,
    tokens: &[(usize, &str)],
    parameters: &[Parameter],
    dialect: Option<Dialect>,
) -> Result<String> {
    let is_folded = |name: &&str| {
        name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_')
    };
    let is_postgres = dialect == Some(Dialect::Postgres);
    let quote = if is_postgres { '`' } else { '"' };
    let mut result = String::new();
    let mut copied = tokens[0].0;
    let mut rest = tokens;
    let mut previous = String::new();
    // After a `WITH` clause, the schema tells a table from a query of the same name.
    let mut keeps_schemas = false;
    while let [(start, token), ..] = rest {
        result.push_str(&text[copied..*start]);
        let name = token
            .strip_prefix('"')
            .and_then(|name| name.strip_suffix('"'))
            .filter(|_| dialect.is_some())
            .filter(is_folded);
        keeps_schemas |= is_postgres
            && ["WITH", "RECURSIVE"].contains(&&*previous)
            && rest.get(1).is_some_and(|(_, next)| next.eq_ignore_ascii_case("AS") || *next == "(");
        let follows_keyword =
            ["FROM", "JOIN", "INTO", "VIEW", "TABLE", "STREAM", "EXISTS"].contains(&&*previous);
        let (replacement, count) = match (parameter(rest), rest.get(1)) {
            (Some(number), _) => {
                let given = usize::from(number).checked_sub(1).and_then(|index| parameters.get(index));
                let given =
                    given.ok_or_else(|| Error::new(SYNTAX, format!("there is no parameter ${number}")))?;
                let next = rest.get(2).map(|(_, next)| next.to_ascii_uppercase()).unwrap_or_default();
                // The spaces keep a minus sign from starting a comment, and a string from joining its neighbour.
                (format!(" {} ", given.between(&previous, &next)), 2)
            }
            (_, Some((_, "."))) if name.unwrap_or(token).eq_ignore_ascii_case("public") => {
                let is_removed = follows_keyword && !keeps_schemas;
                (format!("{:>1$}", if is_removed { "" } else { "PUBLIC." }, token.len() + 1), 2)
            }
            _ if let Some(name) = name => (format!("{quote}{}{quote}", name.to_ascii_uppercase()), 1),
            _ => ((*token).to_owned(), 1),
        };
        result.push_str(&replacement);
        previous = token.to_ascii_uppercase();
        if result.len() > MAX_BODY_BYTES {
            return Err(Error::new(
                LIMIT_EXCEEDED,
                format!("with its parameters, the statement is larger than {MAX_BODY_BYTES} bytes"),
            ));
        }
        copied = rest[count - 1].0 + rest[count - 1].1.len();
        rest = &rest[count..];
    }
    Ok(result + ";")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_and_names_are_rewritten_outside_strings_only() {
        let read = Statement::read(
            r#"SELECT 1-$1, '$1 "a"', "a", "Ab", `a` FROM public.t -- $2"#,
            &[Parameter { literal: "-5".to_owned(), integer_type: None }],
            Dialect::Ksqldb,
        )
        .unwrap();
        assert_eq!(
            read,
            Statement::Query(r#"SELECT 1- -5 , '$1 "a"', "A", "Ab", `a` FROM        t;"#.to_owned())
        );
    }

    #[test]
    fn the_keys_of_a_connector_keep_their_case() {
        let text = r#"CREATE SINK CONNECTOR c WITH ("topics"='a');"#;
        assert_eq!(
            Statement::read(text, &[], Dialect::Postgres).unwrap(),
            Statement::Command { text: text.to_owned(), tag: "CREATE SINK CONNECTOR".to_owned() }
        );
    }
}
