//! Tells a query in standard SQL from a mistyped pull query, and rejects queries that are too deep to plan.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{Expr, Select, TableFactor};
use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer};

use super::syntax_pass::SyntaxPass;

/// The maximum expression depth, as in continuous queries.
const MAX_DEPTH: usize = 400;
/// The maximum total number of `SELECT`s and tables.
const MAX_RELATIONS: usize = 256;

/// The SQL dialect that the tokens of a text indicate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// A query with a clause that only standard SQL has. Its errors are those of the batch engine.
    Standard,
    /// A statement other than a query, a push query, or a typo that the standard parser would tolerate. It
    /// never reaches the batch engine.
    Ksql,
    /// Neither; the batch engine runs it if it can.
    Unknown,
}

impl Dialect {
    pub fn of(text: &str) -> Self {
        let mut tokens = Vec::new();
        // The tokens before an error are enough.
        let _ = Tokenizer::new(&GenericDialect {}, text).tokenize_with_location_into_buf(&mut tokens);
        let spelled = |token: TokenWithSpan| match token.token {
            Token::Whitespace(_) => None,
            Token::Word(word) if word.quote_style.is_some() => Some(String::new()),
            Token::Number(..) => Some("0".to_owned()),
            token => Some(token.to_string().to_uppercase()),
        };
        let words: Vec<String> = tokens.into_iter().filter_map(spelled).collect();
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let has = |is_meant: fn(&[&str]) -> bool| (0..words.len()).any(|start| is_meant(&words[start..]));
        let is_query = matches!(words[..], ["SELECT" | "WITH" | "(" | "VALUES" | "FROM", ..]);
        if !is_query || has(|rest| matches!(rest, ["EMIT", "CHANGES" | "FINAL", ..] | [";", _, ..])) {
            return Self::Ksql;
        }
        let has_clause = has(|rest| {
            matches!(
                rest,
                ["ORDER", "BY", ..]
                    | ["OFFSET", "0", ..]
                    | ["UNION" | "INTERSECT" | "EXCEPT", ..]
                    | ["SELECT" | "(", "DISTINCT", ..]
                    | ["(", "SELECT", ..]
                    | [")", "OVER", ..]
                    | ["CROSS" | "NATURAL", "JOIN", ..]
                    | ["USING", "(", ..]
            )
        });
        if has_clause || words[0] == "WITH" {
            Self::Standard
        } else if has(|rest| {
            matches!(
                rest,
                ["==" | "&&", ..] | ["," | "SELECT", "FROM", ..] | [",", "WHERE" | "LIMIT" | ";", ..]
            )
        }) {
            Self::Ksql
        } else {
            Self::Unknown
        }
    }
}

/// The pass that checks the size limits of a query.
#[derive(Default)]
pub(super) struct SizeCheck {
    depth: usize,
    relations: usize,
}

impl SizeCheck {
    fn add_relation(&mut self) -> ControlFlow<String> {
        self.relations += 1;
        if self.relations > MAX_RELATIONS {
            return ControlFlow::Break(format!("the query has more than {MAX_RELATIONS} SELECTs and tables"));
        }
        ControlFlow::Continue(())
    }
}

impl SyntaxPass for SizeCheck {
    fn pre_visit_expr(&mut self, _: &mut Expr) -> ControlFlow<String> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return ControlFlow::Break(format!(
                "an expression has more than {MAX_DEPTH} levels or terms; use IN for a long list of values"
            ));
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, _: &mut Expr) -> ControlFlow<String> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, _: &mut Select) -> ControlFlow<String> {
        self.add_relation()
    }

    fn pre_visit_table_factor(&mut self, _: &mut TableFactor) -> ControlFlow<String> {
        self.add_relation()
    }
}
