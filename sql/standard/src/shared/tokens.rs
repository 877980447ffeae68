//! Builds templates for the syntax that only ksqlDB's parser knows: lambdas, `STRUCT(a := 1)`, `MAP('a' := 1)` and the types of
//! `CAST`.

use std::convert::Infallible;

use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan};
use tidemill_sql_core::Dialect;
use tidemill_sql_ksql::ast::{Expression, ExpressionKind, Span};
use tidemill_sql_ksql::expressions::{AnalysisError, unknown_function};
use tidemill_sql_ksql::functions;
use tidemill_sql_ksql::parser::{parse_expression, parse_type};

use super::template::placeholder;
use super::{CARRIER, TemplateTable};

/// Replaces such calls by carriers, in tokens that contain no white space.
///
/// # Errors
/// The syntax error of a lambda or a constructor.
pub(crate) fn with_templates(
    tokens: &[TokenWithSpan],
    table: &mut TemplateTable,
    dialect: Dialect,
) -> Result<Vec<TokenWithSpan>, AnalysisError> {
    let mut result = Vec::with_capacity(tokens.len());
    let mut rest = tokens;
    while let [first, after @ ..] = rest {
        let Some(call) = template_call(rest, dialect)? else {
            result.push(first.clone());
            rest = after;
            continue;
        };
        let placed = |token| TokenWithSpan::new(token, first.span);
        let number = Token::Number(table.add(call.template).to_string(), false);
        result.extend([Token::make_word(CARRIER, None), Token::LParen, number].map(placed));
        for argument in call.arguments {
            result.push(placed(Token::Comma));
            result.extend(with_templates(argument, table, dialect)?);
        }
        result.push(placed(Token::RParen));
        rest = &rest[call.token_count..];
    }
    Ok(result)
}

struct TemplateCall<'a> {
    template: Expression,
    arguments: Vec<&'a [TokenWithSpan]>,
    token_count: usize,
}

/// Returns the call that the tokens begin with, if it needs a template.
fn template_call(
    tokens: &[TokenWithSpan],
    dialect: Dialect,
) -> Result<Option<TemplateCall<'_>>, AnalysisError> {
    let [TokenWithSpan { token: Token::Word(word), .. }, TokenWithSpan { token: Token::LParen, .. }, ..] =
        tokens
    else {
        return Ok(None);
    };
    let name = word.value.to_uppercase();
    if name == CARRIER {
        return Err(AnalysisError::new(unknown_function(CARRIER)));
    }
    let Some((end, outer)) = bracketed(tokens) else { return Ok(None) };
    let find = |is_meant: &dyn Fn(&Token) -> bool| {
        outer.iter().copied().find(|position| is_meant(&tokens[*position].token))
    };
    if name == "CAST" {
        let is_as = |token: &Token| matches!(token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case("AS"));
        let Some(keyword) = find(&is_as) else { return Ok(None) };
        // The `postgres` dialect has its own casts, except to types such as `MAP<STRING, INT>`.
        if !dialect.is_ksqldb() && !tokens[keyword..end].iter().any(|part| part.token == Token::Lt) {
            return Ok(None);
        }
        let Ok(target) = parse_type(&TokenText::of(&tokens[keyword + 1..end]).text) else { return Ok(None) };
        let template = placeholder(0).cast(target);
        return Ok(Some(TemplateCall {
            template,
            arguments: vec![&tokens[2..keyword]],
            token_count: end + 1,
        }));
    }
    let is_constructor =
        ["STRUCT", "MAP"].contains(&&*name) && find(&|token| *token == Token::Assignment).is_some();
    let has_lambda = functions::find(&name).is_some() && find(&|token| *token == Token::RArrow).is_some();
    if !is_constructor && !has_lambda {
        return Ok(None);
    }
    parse_call(&tokens[..=end]).map(Some)
}

/// Parses a whole call. Its arguments are the parts that DataFusion must compute: columns, aggregates and its own functions.
fn parse_call(tokens: &[TokenWithSpan]) -> Result<TemplateCall<'_>, AnalysisError> {
    let source = TokenText::of(tokens);
    let call = parse_expression(&source.text).map_err(|error| AnalysisError::new(error.to_string()))?;
    let mut arguments = Vec::new();
    let Ok(template) = call.rewritten(&mut |part| {
        let is_argument = match &part.kind {
            ExpressionKind::Column { .. } => true,
            ExpressionKind::Call { function, .. } => functions::find(function).is_none(),
            _ => false,
        };
        if !is_argument {
            return Ok::<_, Infallible>(None);
        }
        arguments.push(source.tokens_in(part.span));
        Ok(Some(placeholder(arguments.len() - 1)))
    });
    Ok(TemplateCall { template, arguments, token_count: tokens.len() })
}

/// Returns the position of the bracket that closes a call, and those of the tokens directly inside.
fn bracketed(tokens: &[TokenWithSpan]) -> Option<(usize, Vec<usize>)> {
    let mut depth = 0;
    let mut outer = Vec::new();
    for (position, token) in tokens.iter().enumerate().skip(1) {
        match token.token {
            Token::LParen | Token::LBracket => depth += 1,
            Token::RParen | Token::RBracket if depth == 1 => return Some((position, outer)),
            Token::RParen | Token::RBracket => depth -= 1,
            _ if depth == 1 => outer.push(position),
            _ => {}
        }
    }
    None
}

/// Tokens as the input of ksqlDB's parser, which has a lexer of its own.
struct TokenText<'a> {
    tokens: &'a [TokenWithSpan],
    text: String,
    /// The offset of each token in `text`.
    offsets: Vec<usize>,
}

impl<'a> TokenText<'a> {
    fn of(tokens: &'a [TokenWithSpan]) -> Self {
        let mut text = String::new();
        let mut offsets = Vec::with_capacity(tokens.len());
        for token in tokens {
            if !text.is_empty() {
                text.push(' ');
            }
            offsets.push(text.len());
            text += &match &token.token {
                Token::SingleQuotedString(string) => format!("'{}'", string.replace('\'', "''")),
                token => token.to_string(),
            };
        }
        Self { tokens, text, offsets }
    }

    fn tokens_in(&self, span: Span) -> &'a [TokenWithSpan] {
        let first = self.offsets.partition_point(|offset| *offset < span.start);
        let end = self.offsets.partition_point(|offset| *offset < span.end);
        &self.tokens[first..end]
    }
}
