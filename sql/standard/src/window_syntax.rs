//! Rewrites the table functions `TUMBLE`, `HOP` and `SESSION` to subqueries that add `WINDOW_START` and `WINDOW_END`.
//!
//! ```text
//! TUMBLE(bids, at, INTERVAL '1' HOUR)                           as in RisingWave
//! TABLE(TUMBLE(TABLE bids, DESCRIPTOR(at), INTERVAL '1' HOUR))  as in Flink
//! ```

use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::keywords::RESERVED_FOR_TABLE_ALIAS;
use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer};

use super::foreign_syntax::at;
use super::time_windows::{SESSION_END, SESSION_START, WINDOW_START, WINDOW_STARTS};

type Tokens<'a> = &'a [TokenWithSpan];

fn is(token: &TokenWithSpan, keyword: &str) -> bool {
    matches!(&token.token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(keyword))
}

/// Splits `name(a, b) rest` into the arguments and the rest.
fn call<'a>(tokens: Tokens<'a>, name: &str) -> Option<(Vec<Tokens<'a>>, Tokens<'a>)> {
    if !is(tokens.first()?, name) || tokens.get(1)?.token != Token::LParen {
        return None;
    }
    let mut arguments = Vec::new();
    let mut start = 2;
    let mut depth = 0;
    for (position, token) in tokens.iter().enumerate().skip(2) {
        match token.token {
            Token::RParen | Token::Comma if depth == 0 => {
                arguments.push(&tokens[start..position]);
                start = position + 1;
                if token.token == Token::RParen {
                    return Some((arguments, &tokens[start..]));
                }
            }
            Token::LParen => depth += 1,
            Token::RParen => depth -= 1,
            _ => {}
        }
    }
    None
}

/// The replacement of a call.
struct Subquery<'a> {
    /// `$0` stands for the first of `parts`.
    text: String,
    parts: Vec<Tokens<'a>>,
    /// The tokens after the call.
    rest: Tokens<'a>,
}

fn subquery(tokens: Tokens<'_>) -> Option<Result<Subquery<'_>, String>> {
    if let Some((inner, rest)) = call(tokens, "TABLE") {
        return Some(subquery(inner[0])?.map(|inner| Subquery { rest, ..inner }));
    }
    let (name, (mut parts, rest)) =
        ["TUMBLE", "HOP", "SESSION"].into_iter().find_map(|name| Some((name, call(tokens, name)?)))?;
    let table =
        if parts[0].first().is_some_and(|first| is(first, "TABLE")) { &parts[0][1..] } else { parts[0] };
    let (table, keys) = match table {
        [table @ .., partition, by, key] if is(partition, "PARTITION") && is(by, "BY") => {
            (table, Some(std::slice::from_ref(key)))
        }
        [table, partition, by, _, keys @ .., _] if is(partition, "PARTITION") && is(by, "BY") => {
            (std::slice::from_ref(table), Some(keys))
        }
        _ => (table, None),
    };
    parts[0] = table;
    if let Some((column, _)) = parts.get(1).and_then(|time| call(time, "DESCRIPTOR")) {
        parts[1] = column[0];
    }
    let with_end = |start: &str, size: &str| {
        format!(
            "(SELECT *, WINDOW_START + {size} AS WINDOW_END FROM (SELECT *, {start} AS WINDOW_START FROM $0 WHERE $1 IS NOT NULL))"
        )
    };
    let text = match (name, parts.len(), keys) {
        ("TUMBLE", 3, None) => with_end(&format!("{WINDOW_START}($1, $2)"), "$2"),
        ("HOP", 4, None) => with_end(&format!("UNNEST({WINDOW_STARTS}($1, $2, $3))"), "$3"),
        ("SESSION", 3, _) => {
            parts.extend(keys);
            let over = if keys.is_some() {
                "($1, $2) OVER (PARTITION BY $3 ORDER BY $1)"
            } else {
                "($1, $2) OVER (ORDER BY $1)"
            };
            format!(
                "(SELECT *, {SESSION_START}{over} AS WINDOW_START, {SESSION_END}{over} AS WINDOW_END FROM $0 WHERE $1 IS NOT NULL)"
            )
        }
        _ => {
            let usage = "TUMBLE(source, time, size), HOP(source, time, slide, size) or SESSION(source [PARTITION BY key], time, gap)";
            return Some(Err(at(
                tokens[0].span,
                &format!("{name} has the wrong arguments; expected {usage}"),
            )));
        }
    };
    Some(Ok(Subquery { text, parts, rest }))
}

/// Rewrites tokens that contain no white space.
pub(super) fn with_windows(tokens: Tokens<'_>) -> Result<Vec<TokenWithSpan>, String> {
    let mut result = Vec::<TokenWithSpan>::new();
    let mut rest = tokens;
    while let [first, after @ ..] = rest {
        let is_relation = result
            .last()
            .is_some_and(|last| is(last, "FROM") || is(last, "JOIN") || last.token == Token::Comma);
        let Some(Subquery { mut text, parts, rest: following }) =
            subquery(rest).filter(|_| is_relation).transpose()?
        else {
            result.push(first.clone());
            rest = after;
            continue;
        };
        let has_alias = matches!(following.first().map(|next| &next.token), Some(Token::Word(word)) if !RESERVED_FOR_TABLE_ALIAS.contains(&word.keyword));
        if !has_alias && parts[0].len() == 1 {
            text.push_str(" AS $0");
        }
        for token in
            Tokenizer::new(&GenericDialect {}, &text).tokenize().map_err(|error| error.to_string())?
        {
            match &token {
                Token::Whitespace(_) => {}
                Token::Placeholder(number) => result
                    .extend(with_windows(parts[number[1..].parse::<usize>().expect("the text is ours")])?),
                _ => result.push(TokenWithSpan::new(token, first.span)),
            }
        }
        if result.len() > super::statement::MAX_TOKENS * 4 {
            return Err("the query has too many window functions".to_owned());
        }
        rest = following;
    }
    Ok(result)
}
