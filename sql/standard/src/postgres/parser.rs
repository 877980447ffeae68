//! Postgres's grammar, with the additions that released statements use: names in backquotes, `* EXCEPT`, and `a->b` for
//! the field of a struct.

use std::any::TypeId;

use datafusion::sql::sqlparser::dialect::{Dialect, PostgreSqlDialect, Precedence};
use datafusion::sql::sqlparser::keywords::Keyword;
use datafusion::sql::sqlparser::parser::{Parser, ParserError};
use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer, Word};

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
        POSTGRES.get_next_precedence(parser)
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
        supports_filter_during_aggregation,
        supports_geometric_types,
        supports_group_by_expr,
        supports_interval_options,
        supports_named_fn_args_with_assignment_operator,
        supports_nested_comments,
        supports_notnull_operator,
        supports_order_by_using_operator,
        supports_select_expr_star,
        supports_select_wildcard_except,
        supports_select_wildcard_exclude,
        supports_string_escape_constant,
        supports_unicode_string_literal,
        supports_window_function_null_treatment_arg
    );
}

/// Returns a name as the catalog has it. The catalog folds to upper case, so `"name"` is the unquoted `name`.
fn folded(word: Word) -> Word {
    let is_folded = match word.quote_style {
        None => true,
        Some('"') => {
            word.value.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_')
        }
        Some(_) => false,
    };
    Word { value: if is_folded { word.value.to_uppercase() } else { word.value }, ..word }
}

/// An operator ends with `+` or `-` only if it has a rarer character, so `a>-1` has two operators.
fn split_operator(operator: &str) -> Option<Vec<Token>> {
    let main = operator.trim_end_matches(['+', '-']);
    if main.len() == operator.len() || operator.contains(['~', '!', '@', '#', '%', '^', '&', '|', '?']) {
        return None;
    }
    let signs =
        operator[main.len()..].chars().map(|sign| if sign == '+' { Token::Plus } else { Token::Minus });
    Some(Tokenizer::new(&Grammar, main).tokenize().ok()?.into_iter().chain(signs).collect())
}

/// Folds the names in tokens without white space, and makes `->name` a subscript, which binds as tightly as ksqlDB's does.
///
/// The name is marked as a national string. If an operator follows that binds more tightly than Postgres's `->`, it is
/// marked as a hexadecimal one.
pub(crate) fn with_postgres_tokens(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let mut result = Vec::new();
    let mut rest = &tokens[..];
    while let [first, after @ ..] = rest {
        rest = after;
        let next = |offset: usize| after.get(offset).map(|next| &next.token);
        let is_operand = |word: &Word| matches!(word.keyword, Keyword::CASE | Keyword::NULL);
        let replacement = match (&first.token, next(0), next(1)) {
            (Token::Arrow, Some(Token::Word(name)), Some(following))
                if !is_operand(name) && !matches!(following, Token::Period | Token::LParen) =>
            {
                rest = &after[1..];
                let name = folded(name.clone()).value;
                let binds_tighter = matches!(
                    following,
                    Token::Plus
                        | Token::Minus
                        | Token::Mul
                        | Token::Div
                        | Token::Mod
                        | Token::Caret
                        | Token::DoubleColon
                        | Token::LBracket
                );
                vec![
                    Token::LBracket,
                    if binds_tighter {
                        Token::HexStringLiteral(name)
                    } else {
                        Token::NationalStringLiteral(name)
                    },
                    Token::RBracket,
                ]
            }
            (Token::Word(word), ..)
                if word.quote_style.is_none()
                    && word.value.eq_ignore_ascii_case("ISNULL")
                    && next(0) != Some(&Token::LParen) =>
            {
                vec![Token::make_keyword("IS"), Token::make_keyword("NULL")]
            }
            (Token::Word(word), ..) => vec![Token::Word(folded(word.clone()))],
            (Token::CustomBinaryOperator(operator), ..) if let Some(tokens) = split_operator(operator) => {
                tokens
            }
            (token, ..) => vec![token.clone()],
        };
        result.extend(replacement.into_iter().map(|token| TokenWithSpan::new(token, first.span)));
    }
    result
}
