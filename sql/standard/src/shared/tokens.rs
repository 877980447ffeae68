//! Writes templates for the syntax that the standard parser does not know: lambdas, `STRUCT(a := 1)`, `MAP('a' := 1)` and the types of
//! `CAST`.

use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer};
use tidemill_sql_ksql::ast::{Expression, ExpressionKind, Span};
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::functions;
use tidemill_sql_ksql::parser::parse_expression;

use super::CARRIER;

/// Rewrites tokens that contain no white space.
///
/// # Errors
/// The syntax error of a lambda or a constructor.
pub(crate) fn with_templates(tokens: &[TokenWithSpan]) -> Result<Vec<TokenWithSpan>, AnalysisError> {
    let mut result = Vec::with_capacity(tokens.len());
    let mut rest = tokens;
    while let [first, after @ ..] = rest {
        let Some((length, template, arguments)) = call(rest)? else {
            result.push(first.clone());
            rest = after;
            continue;
        };
        let placed = |token| TokenWithSpan::new(token, first.span);
        result.extend(
            [Token::make_word(CARRIER, None), Token::LParen, Token::SingleQuotedString(template)].map(placed),
        );
        for argument in arguments {
            result.push(placed(Token::Comma));
            result.extend(with_templates(&argument)?);
        }
        result.push(placed(Token::RParen));
        rest = &rest[length..];
    }
    Ok(result)
}

/// The number of tokens of a call, its template, and the tokens of each argument.
type Call = (usize, String, Vec<Vec<TokenWithSpan>>);

/// Returns the call that the tokens begin with, if it needs a template.
fn call(tokens: &[TokenWithSpan]) -> Result<Option<Call>, AnalysisError> {
    let [TokenWithSpan { token: Token::Word(word), .. }, TokenWithSpan { token: Token::LParen, .. }, ..] =
        tokens
    else {
        return Ok(None);
    };
    let Some((end, outer)) = bracketed(tokens) else { return Ok(None) };
    let find = |is_meant: &dyn Fn(&Token) -> bool| {
        outer.iter().copied().find(|position| is_meant(&tokens[*position].token))
    };
    let name = word.value.to_uppercase();
    if name == "CAST" {
        let is_as = |token: &Token| matches!(token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case("AS"));
        let Some(keyword) = find(&is_as) else { return Ok(None) };
        let template = format!("CAST(`0` AS {})", text(&tokens[keyword + 1..end]));
        return Ok(parse_expression(&template)
            .is_ok()
            .then(|| (end + 1, template, vec![tokens[2..keyword].to_vec()])));
    }
    let is_constructor =
        ["STRUCT", "MAP"].contains(&&*name) && find(&|token| *token == Token::Assignment).is_some();
    let has_lambda = functions::find(&name).is_some() && find(&|token| *token == Token::RArrow).is_some();
    if !is_constructor && !has_lambda {
        return Ok(None);
    }
    let mut template = text(&tokens[..=end]);
    let mut spans = Vec::new();
    inputs(&parse_expression(&template).map_err(|error| AnalysisError::new(error.to_string()))?, &mut spans);
    spans.sort_unstable_by_key(|span| span.start);
    let arguments =
        spans.iter().map(|span| tokenized(&template[span.start..span.end])).collect::<Result<_, _>>()?;
    for (position, span) in spans.iter().enumerate().rev() {
        template.replace_range(span.start..span.end, &format!("`{position}`"));
    }
    Ok(Some((end + 1, template, arguments)))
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

/// Collects the parts that DataFusion must compute: columns, aggregates and its own functions.
fn inputs(expression: &Expression, spans: &mut Vec<Span>) {
    match &expression.kind {
        ExpressionKind::Column { .. } => spans.push(expression.span),
        ExpressionKind::Call { function, .. } if functions::find(function).is_none() => {
            spans.push(expression.span)
        }
        _ => expression.parts().into_iter().for_each(|part| inputs(part, spans)),
    }
}

fn text(tokens: &[TokenWithSpan]) -> String {
    let text = |token: &TokenWithSpan| match &token.token {
        Token::SingleQuotedString(text) => format!("'{}'", text.replace('\'', "''")),
        token => token.to_string(),
    };
    tokens.iter().map(text).collect::<Vec<_>>().join(" ")
}

fn tokenized(text: &str) -> Result<Vec<TokenWithSpan>, AnalysisError> {
    let mut tokens = Tokenizer::new(&GenericDialect {}, text)
        .tokenize_with_location()
        .map_err(|error| AnalysisError::new(error.to_string()))?;
    tokens.retain(|token| !matches!(token.token, Token::Whitespace(_)));
    Ok(tokens)
}
