//! Adapts the names in a statement to the SQL server: Postgres's case folding, the database, and the schema `public`.

use tidemill_sql_core::Dialect;

fn is_folded(name: &&str) -> bool {
    name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_')
}

fn is_public(token: &str) -> bool {
    token.eq_ignore_ascii_case("public") || token == "\"public\""
}

/// Returns white space of the same shape as a text.
fn blanked(text: &str) -> String {
    text.chars().map(|symbol| if symbol == '\n' { symbol } else { ' ' }).collect()
}

/// Joins `tokens` with the text between them, and ends them with a semicolon. Every character keeps its position. With a
/// `dialect`, `"name"` becomes the catalog's `NAME`. In the `postgres` dialect it gets backquotes, because `"NAME"` keeps its
/// case there.
pub(super) fn rewritten(text: &str, tokens: &[(usize, &str)], dialect: Option<Dialect>) -> String {
    let is_postgres = dialect == Some(Dialect::Postgres);
    let quote = if is_postgres { '`' } else { '"' };
    let mut copied = tokens.first().map_or(0, |(start, _)| *start);
    let mut result = blanked(&text[..copied]);
    let mut rest = tokens;
    let mut previous = String::new();
    // After a `WITH` clause, the schema tells a table from a query of the same name.
    let mut keeps_schemas = false;
    while let [(start, token), after @ ..] = rest {
        result.push_str(&text[copied..*start]);
        let name = token.strip_prefix('"').and_then(|name| name.strip_suffix('"'));
        keeps_schemas |= is_postgres
            && ["WITH", "RECURSIVE"].contains(&&*previous)
            && after.first().is_some_and(|(_, next)| next.eq_ignore_ascii_case("AS") || *next == "(");
        let follows_keyword =
            ["FROM", "JOIN", "INTO", "VIEW", "TABLE", "STREAM", "EXISTS"].contains(&&*previous);
        let count = match after {
            [(_, "."), (_, schema), (_, "."), ..] if follows_keyword && is_public(schema) => {
                if keeps_schemas { 2 } else { 4 }
            }
            [(_, "."), ..] if follows_keyword && is_public(token) && !keeps_schemas => 2,
            _ => 1,
        };
        copied = rest[count - 1].0 + rest[count - 1].1.len();
        match name.filter(|_| dialect.is_some()).filter(is_folded) {
            _ if count > 1 => result.push_str(&blanked(&text[*start..copied])),
            Some(name) => result.push_str(&format!("{quote}{}{quote}", name.to_ascii_uppercase())),
            None => result.push_str(token),
        }
        previous = token.to_ascii_uppercase();
        rest = &rest[count..];
    }
    result + ";"
}

#[cfg(test)]
mod tests {
    use super::super::statement::Statement;
    use super::*;

    fn text(statement: &str, dialect: Dialect) -> String {
        Statement::read(statement, dialect).unwrap().sql().unwrap().text.clone()
    }

    #[test]
    fn names_are_rewritten_in_place_and_outside_strings_only() {
        assert_eq!(
            text(r#"SELECT '"a"', "a", "Ab", `a` FROM public.t JOIN "db"."public".u -- x"#, Dialect::Ksqldb),
            r#"SELECT '"a"', "A", "Ab", `a` FROM        t JOIN               u;"#
        );
    }

    #[test]
    fn the_keys_of_a_connector_keep_their_case() {
        let statement = r#"CREATE SINK CONNECTOR c WITH ("topics"='a');"#;
        assert_eq!(text(statement, Dialect::Postgres), statement);
    }
}
