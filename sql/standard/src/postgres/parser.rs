//! Postgres's grammar, with the additions that released statements use: names in backquotes, `* EXCEPT`, and `a->b` for
//! the field of a struct.

use std::any::TypeId;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{Expr, Ident, ObjectNamePart, Query, TableAlias, TableFactor};
use datafusion::sql::sqlparser::dialect::{Dialect, PostgreSqlDialect, Precedence};
use datafusion::sql::sqlparser::keywords::Keyword;
use datafusion::sql::sqlparser::parser::{Parser, ParserError};
use datafusion::sql::sqlparser::tokenizer::Token;

use crate::syntax_pass::SyntaxPass;

pub(super) const INFORMATION_SCHEMA: &str = "INFORMATION_SCHEMA";
const POSTGRES: PostgreSqlDialect = PostgreSqlDialect {};

/// Unlike sqlparser's dialect, it does not try each argument of a call as a name, which takes exponential time.
#[derive(Debug)]
pub(crate) struct Grammar;

macro_rules! supports {
    ($($feature:ident),*) => { $(fn $feature(&self) -> bool { true })* };
}

impl Dialect for Grammar {
    fn dialect(&self) -> TypeId {
        POSTGRES.dialect()
    }

    fn is_delimited_identifier_start(&self, symbol: char) -> bool {
        symbol == '"' || symbol == '`'
    }

    fn is_identifier_start(&self, symbol: char) -> bool {
        POSTGRES.is_identifier_start(symbol)
    }

    fn is_identifier_part(&self, symbol: char) -> bool {
        POSTGRES.is_identifier_part(symbol)
    }

    fn is_custom_operator_part(&self, symbol: char) -> bool {
        symbol != '`' && POSTGRES.is_custom_operator_part(symbol)
    }

    fn is_reserved_for_identifier(&self, keyword: Keyword) -> bool {
        POSTGRES.is_reserved_for_identifier(keyword)
    }

    fn is_table_alias(&self, keyword: &Keyword, parser: &mut Parser<'_>) -> bool {
        POSTGRES.is_table_alias(keyword, parser)
    }

    fn get_next_precedence(&self, parser: &Parser<'_>) -> Option<Result<u8, ParserError>> {
        match parser.peek_token_ref().token {
            // sqlparser gives the operators of patterns the precedence of `=`.
            Token::Tilde
            | Token::TildeAsterisk
            | Token::ExclamationMarkTilde
            | Token::ExclamationMarkTildeAsterisk
            | Token::DoubleTilde
            | Token::DoubleTildeAsterisk
            | Token::ExclamationMarkDoubleTilde
            | Token::ExclamationMarkDoubleTildeAsterisk => Some(Ok(self.prec_value(Precedence::PgOther))),
            Token::Word(ref word) if word.keyword == Keyword::OPERATOR => {
                Some(Ok(self.prec_value(Precedence::PgOther)))
            }
            _ => POSTGRES.get_next_precedence(parser),
        }
    }

    /// `interval` is the name of a column unless a literal follows it.
    fn parse_prefix(&self, parser: &mut Parser<'_>) -> Option<Result<Expr, ParserError>> {
        let has_value = matches!(
            parser.peek_nth_token_ref(1).token,
            Token::SingleQuotedString(_)
                | Token::EscapedStringLiteral(_)
                | Token::DollarQuotedString(_)
                | Token::Number(..)
                | Token::Placeholder(_)
                | Token::LParen
        );
        (parser.peek_keyword(Keyword::INTERVAL) && !has_value)
            .then(|| parser.parse_identifier().map(Expr::Identifier))
    }

    fn prec_value(&self, precedence: Precedence) -> u8 {
        POSTGRES.prec_value(precedence)
    }

    fn supports_left_associative_joins_without_parens(&self) -> bool {
        false
    }

    supports!(
        allow_extract_custom,
        allow_extract_single_quotes,
        supports_array_typedef_with_brackets,
        supports_bitwise_shift_operators,
        supports_comma_separated_trim,
        supports_empty_projections,
        supports_filter_during_aggregation,
        supports_geometric_types,
        supports_group_by_expr,
        supports_interval_options,
        supports_named_fn_args_with_assignment_operator,
        supports_nested_comments,
        supports_notnull_operator,
        supports_numeric_literal_underscores,
        supports_order_by_using_operator,
        supports_select_wildcard_except,
        supports_select_wildcard_exclude,
        supports_string_escape_constant,
        supports_unicode_string_literal,
        supports_window_function_null_treatment_arg
    );
}

/// Gives each table the name that the catalog has. The letters outside ASCII in an unquoted name are folded, as the statements
/// that create tables do. The name of the database is removed, and so is the schema `pg_catalog`. A table of
/// `information_schema` has its schema within its name.
pub(crate) struct TableNames;

fn fold_letters(name: &mut Ident) {
    if name.quote_style.is_none() {
        name.value = name.value.to_uppercase();
    }
}

impl SyntaxPass for TableNames {
    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<String> {
        for table in query.with.iter_mut().flat_map(|with| &mut with.cte_tables) {
            fold_letters(&mut table.alias.name);
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<String> {
        let TableFactor::Table { name, alias, args: None, .. } = factor else {
            return ControlFlow::Continue(());
        };
        if name.0.len() == 3 {
            name.0.remove(0);
        }
        let schema =
            name.0.iter().rev().nth(1).and_then(ObjectNamePart::as_ident).map(|schema| schema.value.clone());
        let Some(ObjectNamePart::Identifier(last)) = name.0.last_mut() else {
            return ControlFlow::Continue(());
        };
        fold_letters(last);
        if schema.as_deref() == Some(INFORMATION_SCHEMA) {
            alias.get_or_insert_with(|| TableAlias {
                explicit: true,
                name: last.clone(),
                columns: Vec::new(),
                at: None,
            });
            last.value = format!("{INFORMATION_SCHEMA}.{}", last.value);
        }
        if matches!(schema.as_deref(), Some(INFORMATION_SCHEMA | "PG_CATALOG")) {
            name.0.remove(0);
        }
        ControlFlow::Continue(())
    }
}
