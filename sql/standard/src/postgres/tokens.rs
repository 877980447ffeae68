//! Folds the names in the tokens of a query, and rewrites the syntax that sqlparser lacks or reads in another way.

use datafusion::sql::sqlparser::keywords::Keyword;
use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer, Word};

use super::parser::Grammar;
use crate::foreign_syntax::starts_with;

/// The field that `(row).*` and `row->*` select.
pub(super) const ALL_FIELDS: &str = "*";

/// The keywords of other databases, which are ordinary names in Postgres.
#[rustfmt::skip]
const PLAIN_NAMES: [&str; 24] = [
    "CLUSTER", "CONNECT", "DISTRIBUTE", "DIV", "EXPLAIN", "FORMAT", "GLOB", "GLOBAL", "MATCH", "MEMBER", "MINUS", "OPEN",
    "OUTPUT", "PIVOT", "PREWHERE", "PRIOR", "REGEXP", "RLIKE", "SAMPLE", "SETTINGS", "SORT", "TOP", "VIEW", "XOR",
];

/// Returns a name as the catalog has it. The catalog folds to upper case, so `"name"` is the unquoted `name`. It gets
/// backquotes, which tell it from a name that the query has quoted in upper case.
pub(crate) fn folded(word: &Word) -> Word {
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    let value = word.value.to_ascii_uppercase();
    match word.quote_style {
        None if PLAIN_NAMES.contains(&&*value) => {
            Word { value, quote_style: None, keyword: Keyword::NoKeyword }
        }
        None => Word { value, ..*word },
        Some('"') if word.value.bytes().all(is_plain) => Word { value, quote_style: Some('`'), ..*word },
        Some(_) => word.clone(),
    }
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

/// Makes `->name` a subscript, which binds as tightly as ksqlDB's operator does.
///
/// The name is marked as a national string. If the `following` operator binds more tightly than Postgres's `->`, it is
/// marked as a hexadecimal one.
fn arrow_subscript(name: &Word, following: &Token) -> Vec<Token> {
    use Token::{Caret, Div, DoubleColon, LBracket, Minus, Mod, Mul, Plus, RBracket};
    let name = folded(name).value;
    let marker = match following {
        Plus | Minus | Mul | Div | Mod | Caret | DoubleColon | LBracket => Token::HexStringLiteral(name),
        _ => Token::NationalStringLiteral(name),
    };
    vec![LBracket, marker, RBracket]
}

/// Returns whether any word after a token is a name.
fn precedes_name(token: Option<&TokenWithSpan>) -> bool {
    token.map(std::slice::from_ref).is_some_and(|token| starts_with(token, "AS") || starts_with(token, "."))
}

/// Rewrites tokens that contain no white space.
pub(crate) fn with_postgres_tokens(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let mut result = Vec::new();
    let mut rest = &tokens[..];
    while let [first, after @ ..] = rest {
        let starts = |construct: &str| starts_with(rest, construct);
        let next = |offset: usize| after.get(offset).map(|next| &next.token);
        let is_operand = |word: &Word| matches!(word.keyword, Keyword::CASE | Keyword::NULL);
        let mut replaced_count = 1;
        let replacement = match (&first.token, next(0), next(1)) {
            (Token::Arrow, Some(Token::Word(name)), Some(following))
                if !is_operand(name) && !matches!(following, Token::Period | Token::LParen) =>
            {
                replaced_count = 2;
                arrow_subscript(name, following)
            }
            (Token::RParen, Some(Token::Period), Some(Token::Mul)) => {
                replaced_count = 3;
                vec![Token::RParen, Token::Period, Token::make_word(ALL_FIELDS, Some('`'))]
            }
            (Token::CustomBinaryOperator(operator), ..) if operator == "->*" => {
                vec![Token::Period, Token::make_word(ALL_FIELDS, Some('`'))]
            }
            _ if starts("ISNULL") && !starts("ISNULL (") && !precedes_name(result.last()) => {
                vec![Token::make_keyword("IS"), Token::make_keyword("NULL")]
            }
            _ if starts("LEADING FROM") || starts("TRAILING FROM") || starts("BOTH FROM") => {
                vec![first.token.clone(), Token::SingleQuotedString(" ".to_owned())]
            }
            (Token::Word(word), ..) => vec![Token::Word(folded(word))],
            (Token::CustomBinaryOperator(operator), ..) if let Some(tokens) = split_operator(operator) => {
                tokens
            }
            (token, ..) => vec![token.clone()],
        };
        result.extend(replacement.into_iter().map(|token| TokenWithSpan::new(token, first.span)));
        rest = &rest[replaced_count..];
    }
    result
}
