//! Rejects unsupported Flink and Postgres syntax by name and position, with an alternative. DataFusion would report a syntax
//! error or an unknown function.

use datafusion::sql::sqlparser::tokenizer::{Span, Token, TokenWithSpan};
use tidemill_sql_core::Dialect;

const GROUP_WINDOW: &str =
    "put the window in FROM, as in FROM TUMBLE(source, time, size), and group by WINDOW_START";
const JSON_AGGREGATE: &str =
    "use ARRAY_AGG, and TO_JSON_STRING for text, or SET 'tidemill.dialect' = 'postgres'";
const JSON_OBJECT: &str =
    "use STRUCT(name := value, ..), and TO_JSON_STRING for text, or SET 'tidemill.dialect' = 'postgres'";

const FRAME_EXCLUSION: &str = "subtract the excluded rows from an aggregate of the whole frame";

/// The first tokens of each construct, and its alternative.
const CONSTRUCTS: [(&str, &str); 10] = [
    ("CUMULATE (", "use TUMBLE with a running total, as in SUM(..) OVER (ORDER BY WINDOW_START)"),
    ("MATCH_RECOGNIZE (", "use LAG and LEAD, or a self-join"),
    ("EMIT ON WINDOW CLOSE", "create the view WITH (WATERMARK_DELAY='10 SECONDS', EMIT='FINAL')"),
    ("PROCTIME (", "ROWTIME is the timestamp of the record"),
    ("GROUP BY TUMBLE (", GROUP_WINDOW),
    ("GROUP BY HOP (", GROUP_WINDOW),
    ("GROUP BY SESSION (", GROUP_WINDOW),
    ("TUMBLE_START (", GROUP_WINDOW),
    ("TUMBLE_END (", GROUP_WINDOW),
    ("WITH NO DATA", "a view starts to fill when it is created"),
];

/// The constructs that only the `postgres` dialect has.
const POSTGRES_CONSTRUCTS: [(&str, &str); 5] = [
    ("ROWS WITH TIES", "filter on RANK() OVER (ORDER BY ..)"),
    ("JSON_AGG (", JSON_AGGREGATE),
    ("JSONB_AGG (", JSON_AGGREGATE),
    ("JSON_BUILD_OBJECT (", JSON_OBJECT),
    ("JSONB_BUILD_OBJECT (", JSON_OBJECT),
];

/// Postgres's syntax that its dialect lacks.
const UNPARSED_CONSTRUCTS: [(&str, &str); 12] = [
    ("BETWEEN SYMMETRIC", "use BETWEEN least(a, b) AND greatest(a, b)"),
    ("EXCLUDE CURRENT ROW", FRAME_EXCLUSION),
    ("EXCLUDE GROUP", FRAME_EXCLUSION),
    ("EXCLUDE TIES", FRAME_EXCLUSION),
    ("EXCLUDE NO OTHERS", "omit it, because it is the default"),
    ("FROM ONLY", "a captured table has only its own rows, so omit ONLY"),
    ("JOIN ONLY", "a captured table has only its own rows, so omit ONLY"),
    ("GROUP BY DISTINCT", "list the distinct grouping sets"),
    ("ROWS FROM (", "put the functions in the select list of a subquery"),
    ("ANY ( VALUES", "use IN, or an array"),
    (") OVERLAPS (", "compare the bounds, as in start1 < end2 AND start2 < end1"),
    ("VARIADIC", "list the arguments"),
];

/// Returns a message that starts with the position of `span`.
pub(super) fn at(span: Span, message: &str) -> String {
    format!("line {}:{}: {message}", span.start.line, span.start.column)
}

/// Returns whether the first tokens are those of `construct`, which are separated by spaces.
pub(super) fn starts_with(tokens: &[TokenWithSpan], construct: &str) -> bool {
    construct.split(' ').enumerate().all(|(index, part)| match tokens.get(index).map(|next| &next.token) {
        Some(Token::Word(word)) => word.quote_style.is_none() && word.value.eq_ignore_ascii_case(part),
        Some(Token::LParen) => part == "(",
        Some(Token::RParen) => part == ")",
        Some(Token::Period) => part == ".",
        _ => false,
    })
}

/// Checks tokens that contain no white space.
pub(super) fn check(tokens: &[TokenWithSpan], dialect: Dialect) -> Result<(), String> {
    let missing = if dialect.is_ksqldb() { POSTGRES_CONSTRUCTS.iter() } else { UNPARSED_CONSTRUCTS.iter() };
    let problem = |start: usize| {
        let (construct, advice) = CONSTRUCTS
            .iter()
            .chain(missing.clone())
            .find(|(construct, _)| starts_with(&tokens[start..], construct))?;
        Some(at(
            tokens[start].span,
            &format!("{} is not supported; {advice}", construct.trim_matches(['(', ')', ' '])),
        ))
    };
    (0..tokens.len()).find_map(problem).map_or(Ok(()), Err)
}
