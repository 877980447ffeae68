//! Rewrites the table of a temporal join to a name in a reserved schema, by which the planner of views recognizes its scan.
//!
//! ```text
//! JOIN rates FOR SYSTEM_TIME AS OF PROCTIME() AS r ON ..    ->    JOIN `$CURRENT`.rates AS r ON ..
//! ```
//!
//! sqlparser has this clause too, but then rejects the aliases `at` and `before`.

use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan};
use tidemill_sql_core::Dialect;

use super::foreign_syntax::{at, starts_with};

/// The schema of a table whose current rows a stream is joined with.
pub const CURRENT_ROWS: &str = "$CURRENT";

const CLAUSE: &str = "FOR SYSTEM_TIME AS OF";
/// The spellings of the processing time.
const CURRENT_TIMES: [&str; 3] = ["PROCTIME ( )", "NOW ( )", "CURRENT_TIMESTAMP"];
const USAGE: &str = "write JOIN table FOR SYSTEM_TIME AS OF PROCTIME() AS alias ON ..";

fn length(construct: &str) -> usize {
    construct.split(' ').count()
}

/// Rewrites tokens that contain no white space.
pub(super) fn with_temporal_tables(
    tokens: &[TokenWithSpan],
    dialect: Dialect,
) -> Result<Vec<TokenWithSpan>, String> {
    let mut result = Vec::<TokenWithSpan>::new();
    let mut rest = tokens;
    while let [first, after @ ..] = rest {
        if !starts_with(rest, "FOR SYSTEM_TIME") {
            result.push(first.clone());
            rest = after;
            continue;
        }
        let rejected = |reason: String| Err(at(first.span, &format!("FOR SYSTEM_TIME {reason}")));
        if dialect.is_ksqldb() {
            return rejected(
                "is not supported in the ksqldb dialect; SET 'tidemill.dialect' = 'postgres'".to_owned(),
            );
        }
        let is_time = |time: &&str| starts_with(rest, &format!("{CLAUSE} {time}"));
        let Some(time) = CURRENT_TIMES.into_iter().find(is_time) else {
            return rejected(format!("supports only the current time; {USAGE}"));
        };
        let name = result.pop();
        if let Some(schema) =
            result.len().checked_sub(2).filter(|schema| starts_with(&result[*schema..], "PUBLIC ."))
        {
            result.truncate(schema);
        }
        let follows_join = result.last().is_some_and(|last| starts_with(std::slice::from_ref(last), "JOIN"));
        let Some(name) = name.filter(|name| follows_join && matches!(name.token, Token::Word(_))) else {
            return rejected(format!("must follow the name of a joined table; {USAGE}"));
        };
        result.push(TokenWithSpan::new(Token::make_word(CURRENT_ROWS, Some('`')), name.span));
        result.push(TokenWithSpan::new(Token::Period, name.span));
        result.push(name);
        rest = &rest[length(CLAUSE) + length(time)..];
    }
    Ok(result)
}
