//! Reads queries of standard SQL, with the names of ksqlDB: they are in upper case unless they are quoted, and `a->b` is a field.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use datafusion::common::TableReference;
use datafusion::sql::parser::Statement;
use datafusion::sql::resolve::resolve_table_references;
use datafusion::sql::sqlparser::ast::{self, VisitMut};
use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::parser::Parser;
use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer, Word};

use super::ksql_aggregates::needs_order;
use super::ksql_syntax::standardize;
use super::shared::{Templates, with_templates};
use super::sort_columns::SortColumns;
use super::syntax_check::check_size;
use crate::catalog::is_pseudo;

/// A tree as deep as this many words and signs can make it is freed on the stack of any thread.
const MAX_TOKENS: usize = 5_000;

/// A query that was read, and not looked at in any catalog yet.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct StandardQuery {
    pub(super) statement: Statement,
    /// The names of the streams and tables that it reads.
    pub(crate) sources: Vec<String>,
    /// Those of `ROWTIME`, `ROWPARTITION` and `ROWOFFSET` that it names anywhere.
    pub(super) provenance: BTreeSet<String>,
    /// Whether a function in it needs the rows as they are read.
    pub(super) is_ordered: bool,
}

/// Why a text is not a query that can be planned.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Unread {
    /// It is not one query of standard SQL with a semicolon.
    #[error("{0}")]
    Syntax(String),
    /// It is too large, a name has too many parts, or a time is invalid.
    #[error("{0}")]
    Invalid(String),
}

impl Unread {
    /// Puts the position first, where the other syntax errors have it.
    fn syntax(error: impl ToString) -> Self {
        let text = error.to_string();
        let text = text.trim_start_matches("sql parser error: ");
        let placed = text
            .rsplit_once(" at Line: ")
            .and_then(|(message, place)| Some((message, place.split_once(", Column: ")?)));
        Self::Syntax(match placed {
            Some((message, (line, column))) => format!("line {line}:{column}: Syntax Error\n{message}"),
            None => format!("Syntax Error\n{text}"),
        })
    }
}

impl StandardQuery {
    /// Reads a text that is one query, with its semicolon.
    ///
    /// # Errors
    /// [`Unread`].
    pub(crate) fn read(text: &str) -> Result<Self, Unread> {
        let mut tokens =
            Tokenizer::new(&GenericDialect {}, text).tokenize_with_location().map_err(Unread::syntax)?;
        tokens.retain(|token| !matches!(token.token, Token::Whitespace(_)));
        if tokens.len() > MAX_TOKENS {
            return Err(Unread::Invalid(format!("the query has more than {MAX_TOKENS} tokens")));
        }
        let tokens = named(with_templates(&tokens).map_err(|error| Unread::Syntax(error.message))?);
        let provenance = tokens.iter().filter_map(|token| match &token.token {
            Token::Word(word) if is_pseudo(&word.value) => Some(word.value.clone()),
            _ => None,
        });
        let provenance = provenance.collect();
        let is_ordered =
            tokens.iter().any(|token| matches!(&token.token, Token::Word(word) if needs_order(&word.value)));
        let mut parser = Parser::new(&GenericDialect {}).with_tokens_with_locations(tokens);
        let mut query = parser.parse_query().map_err(Unread::syntax)?;
        parser
            .expect_token(&Token::SemiColon)
            .and_then(|_| parser.expect_token(&Token::EOF))
            .map_err(Unread::syntax)?;
        check_size(&query).map_err(|error| Unread::Invalid(error.message))?;
        if let ControlFlow::Break(reason) = ast::visit_expressions_mut(&mut query, standardize) {
            return Err(Unread::Invalid(reason));
        }
        // Neither stops early.
        let _ = (query.visit(&mut Templates), query.visit(&mut SortColumns));
        let statement = Statement::Statement(Box::new(ast::Statement::Query(query)));
        let named = resolve_table_references(&statement, false);
        let (named, _) = named.map_err(|error| Unread::Invalid(error.message().into_owned()))?;
        let sources = named.iter().map(TableReference::table).map(str::to_owned).collect();
        Ok(Self { statement, sources, provenance, is_ordered })
    }
}

/// Gives names the case that they have in the catalog, and makes `["FIELD"]` of `->field`; the quotes tell it from a map key.
fn named(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let mut tokens = tokens.into_iter().peekable();
    let mut named = Vec::new();
    while let Some(TokenWithSpan { token, span }) = tokens.next() {
        let is_word = |token: &TokenWithSpan| matches!(token.token, Token::Word(_));
        let new = match token {
            Token::Arrow => match tokens.next_if(is_word).map(|next| next.token) {
                Some(Token::Word(field)) => {
                    vec![Token::LBracket, Token::DoubleQuotedString(in_case(field).value), Token::RBracket]
                }
                _ => vec![Token::Arrow],
            },
            Token::Word(word) => vec![Token::Word(in_case(word))],
            token => vec![token],
        };
        named.extend(new.into_iter().map(|token| TokenWithSpan::new(token, span)));
    }
    named
}

fn in_case(word: Word) -> Word {
    let value = if word.quote_style.is_none() { word.value.to_uppercase() } else { word.value };
    Word { value, ..word }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Option<String> {
        StandardQuery::read(text).ok().map(|read| read.statement.to_string())
    }

    #[test]
    fn names_have_the_case_of_ksqldb() {
        assert_eq!(
            read("select id, `Key`, address->city as c from orders o order by id;").as_deref(),
            Some("SELECT ID, `Key`, ADDRESS[\"CITY\"] AS C FROM ORDERS O ORDER BY ID")
        );
        let provenance = StandardQuery::read("SELECT 1 FROM s WHERE rowtime > 5;").unwrap().provenance;
        assert_eq!(provenance, BTreeSet::from(["ROWTIME".to_owned()]));
    }

    #[test]
    fn only_one_whole_query_is_read() {
        for other in [
            "SELECT * FROM s",
            "SELECT * FROM s EMIT CHANGES;",
            "SELECT a FROM s; SELECT b FROM s;",
            "DROP TABLE s;",
            "SELECT FROM;",
            "SELECT 'open",
        ] {
            assert_eq!(read(other), None, "{other}");
        }
        assert!(StandardQuery::read(&format!("SELECT 1{};", " + 1".repeat(100_000))).is_err());
    }
}
