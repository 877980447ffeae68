//! Inlines the plain views that a query reads, as the entries of an enclosing `WITH` clause.
//!
//! ```text
//! SELECT .. FROM v;    ->    WITH u AS (..), v AS (.. FROM u) (SELECT .. FROM v);
//! ```
//!
//! The query's own `WITH` clause is the inner one, so its names cannot change what a view reads. The result is an ordinary
//! query over streams and tables, to which the size limits and the caller's permissions apply.

use std::sync::Arc;

use datafusion::sql::sqlparser::tokenizer::{Span, Token, TokenWithSpan};
use tidemill_sql_core::Dialect;
use tidemill_sql_ksql::catalog::PlainView;

use super::foreign_syntax::{at, starts_with};
use super::statement::{MAX_TOKENS, ParseError, tokenized};

/// The limit on a query together with its views. Each of them is a tree of its own, which has at most [`MAX_TOKENS`].
const MAX_TOTAL_TOKENS: usize = 4 * MAX_TOKENS;

fn names(token: &TokenWithSpan, views: &[Arc<PlainView>]) -> bool {
    matches!(&token.token, Token::Word(word) if views.iter().any(|view| view.name.to_uppercase() == word.value.to_uppercase()))
}

/// Returns the tokens of a query that ends with a semicolon, with `views` inlined. Each view must follow those that it reads.
pub(super) fn with_views(
    mut query: Vec<TokenWithSpan>,
    views: &[Arc<PlainView>],
    dialect: Dialect,
) -> Result<Vec<TokenWithSpan>, ParseError> {
    // An error within a view points at the first view that the query names.
    let span = query.iter().find(|token| names(token, views)).map_or(Span::empty(), |token| token.span);
    let placed = |token: Token| TokenWithSpan::new(token, span);
    let mut tokens = Vec::new();
    for view in views {
        if view.dialect != dialect {
            let own = view.dialect.name();
            let message = format!(
                "view {} has the {own} dialect; read it after SET 'tidemill.dialect' = '{own}'",
                view.name
            );
            return Err(ParseError::Invalid(at(span, &message)));
        }
        tokens.push(placed(if tokens.is_empty() { Token::make_keyword("WITH") } else { Token::Comma }));
        tokens.extend(tokenized(&view.common_table, dialect)?.into_iter().map(|token| placed(token.token)));
        if tokens.len() + query.len() > MAX_TOTAL_TOKENS {
            let message = format!(
                "the query and its views have more than {MAX_TOTAL_TOKENS} tokens; materialize one of them"
            );
            return Err(ParseError::Invalid(at(span, &message)));
        }
    }
    let semicolon = query.pop();
    tokens.push(placed(Token::LParen));
    tokens.append(&mut query);
    tokens.push(placed(Token::RParen));
    tokens.extend(semicolon);
    Ok(if dialect.is_ksqldb() { without_schemas(&tokens, views) } else { tokens })
}

/// Removes `public.` before the name of a view, because an entry of `WITH` has no schema for DataFusion.
fn without_schemas(mut tokens: &[TokenWithSpan], views: &[Arc<PlainView>]) -> Vec<TokenWithSpan> {
    let mut result = Vec::with_capacity(tokens.len());
    while let [first, after @ ..] = tokens {
        if starts_with(tokens, "PUBLIC .") && tokens.get(2).is_some_and(|name| names(name, views)) {
            tokens = &after[1..];
        } else {
            result.push(first.clone());
            tokens = after;
        }
    }
    result
}
