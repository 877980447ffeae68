//! Parses standard SQL queries with ksqlDB's identifier rules: unquoted names are upper-cased, and `a->b`
//! accesses a struct field.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use datafusion::common::TableReference;
use datafusion::sql::parser::Statement;
use datafusion::sql::resolve::resolve_table_references;
use datafusion::sql::sqlparser::ast;
use datafusion::sql::sqlparser::dialect::{Dialect as ParserDialect, GenericDialect};
use datafusion::sql::sqlparser::parser::Parser;
use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer, Word};
use serde::{Deserialize, Serialize};
use tidemill_sql_core::Dialect;
use tidemill_sql_core::schema::is_pseudo;
use tidemill_sql_ksql::catalog::{Catalog, PlainView};

use super::bindings::Bindings;
use super::inlined_size::InlinedSize;
use super::ksql_aggregates::needs_order;
use super::ksql_syntax::KsqlSyntax;
use super::pitfalls::Pitfalls;
use super::postgres::{Grammar, TableNames, with_postgres_tokens};
use super::postgres_syntax::PostgresSyntax;
use super::shared::{TemplateTable, Templates, with_templates};
use super::size_check::SizeCheck;
use super::sort_columns::SortColumns;
use super::syntax_pass::{SyntaxPass, apply, table_names};

/// Bounds the depth of the syntax tree, so that dropping it cannot overflow any thread's stack.
pub(super) const MAX_TOKENS: usize = 5_000;

/// A parsed query whose names have not been resolved yet.
#[derive(Debug, Clone, PartialEq)]
pub struct StandardQuery {
    pub(super) statement: Statement,
    pub(super) templates: TemplateTable,
    /// The names of the streams and tables that it reads.
    pub sources: Vec<String>,
    /// Whether it names a source or a `WITH` query more than once, so that it may scan a source twice.
    pub repeats_a_table: bool,
    /// The plain views that it reads, directly or not.
    pub plain_views: Vec<Arc<PlainView>>,
    /// The pseudocolumns (`ROWTIME`, `ROWPARTITION`, `ROWOFFSET`) that the query mentions.
    pub(super) provenance: BTreeSet<String>,
    /// Whether it calls an aggregate that needs its rows in source order.
    pub(super) is_ordered: bool,
    pub settings: QuerySettings,
    pub bindings: Bindings,
}

/// The settings of a session that decide what a query means. A view keeps them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuerySettings {
    #[serde(default, skip_serializing_if = "Dialect::is_ksqldb")]
    pub dialect: Dialect,
    /// Absent for UTC, and in the `ksqldb` dialect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

impl QuerySettings {
    pub fn of(properties: &BTreeMap<String, String>) -> Self {
        let dialect = Dialect::of(properties);
        let time_zone =
            properties.get(Dialect::TIME_ZONE).filter(|name| !dialect.is_ksqldb() && *name != "UTC");
        Self { dialect, time_zone: time_zone.cloned() }
    }
}

/// The error of parsing a batch query.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    /// The text is not a single standard SQL query that ends with a semicolon.
    #[error("{0}")]
    Syntax(String),
    /// It is too large, a name has too many parts, or a time is invalid.
    #[error("{0}")]
    Invalid(String),
}

impl ParseError {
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
    /// Parses a single query that ends with a semicolon.
    ///
    /// # Errors
    /// [`ParseError`] if the syntax is invalid or the query exceeds a size limit.
    pub fn read(text: &str, settings: QuerySettings) -> Result<Self, ParseError> {
        Self::of_tokens(&tokenized(text, settings.dialect)?, settings)
    }

    /// As [`Self::read`], and inlines the plain views that the query reads.
    ///
    /// # Errors
    /// [`ParseError`] also if such a view has another dialect.
    pub fn read_in(text: &str, settings: QuerySettings, catalog: &Catalog) -> Result<Self, ParseError> {
        Self::of_tokens_in(tokenized(text, settings.dialect)?, settings, catalog)
    }

    pub(super) fn of_tokens_in(
        tokens: Vec<TokenWithSpan>,
        settings: QuerySettings,
        catalog: &Catalog,
    ) -> Result<Self, ParseError> {
        let query = Self::of_tokens(&tokens, settings)?;
        let plain_views = catalog.plain_views_behind(query.sources.iter().map(String::as_str));
        if plain_views.is_empty() {
            return Ok(query);
        }
        let dialect = query.settings.dialect;
        let tokens = super::plain_views::with_views(tokens, &plain_views, dialect)?;
        let mut query = Self::of_tokens(&tokens, query.settings)?;
        query.sources.retain(|name| catalog.plain_view(name).is_none());
        Ok(Self { plain_views, ..query })
    }

    /// Returns whether the whole query is this list.
    pub(crate) fn is_values(&self, values: &ast::Values) -> bool {
        let Statement::Statement(statement) = &self.statement else { return false };
        let ast::Statement::Query(query) = &**statement else { return false };
        matches!(&*query.body, ast::SetExpr::Values(own) if std::ptr::eq(own, values))
    }

    fn of_tokens(tokens: &[TokenWithSpan], settings: QuerySettings) -> Result<Self, ParseError> {
        let dialect = settings.dialect;
        let tokens =
            super::temporal_syntax::with_temporal_tables(tokens, dialect).map_err(ParseError::Invalid)?;
        super::foreign_syntax::check(&tokens, dialect).map_err(ParseError::Invalid)?;
        let tokens = super::window_syntax::with_windows(&tokens).map_err(ParseError::Invalid)?;
        let mut templates = TemplateTable::default();
        let tokens = with_templates(&tokens, &mut templates, dialect)
            .map_err(|error| ParseError::Syntax(error.message))?;
        let tokens = if dialect.is_ksqldb() { named(tokens) } else { with_postgres_tokens(tokens) };
        let provenance = tokens.iter().filter_map(|token| match &token.token {
            Token::Word(word) if is_pseudo(&word.value) => Some(word.value.clone()),
            _ => None,
        });
        let provenance = provenance.collect();
        let is_ordered =
            tokens.iter().any(|token| matches!(&token.token, Token::Word(word) if needs_order(&word.value)));
        let mut parser = Parser::new(grammar(dialect)).with_tokens_with_locations(tokens);
        let mut query = parser.parse_query().map_err(ParseError::syntax)?;
        parser
            .expect_token(&Token::SemiColon)
            .and_then(|_| parser.expect_token(&Token::EOF))
            .map_err(ParseError::syntax)?;
        let checks: [&mut dyn SyntaxPass; 2] = [&mut SizeCheck::default(), &mut InlinedSize::default()];
        let rewrites: [&mut dyn SyntaxPass; 5] = [
            &mut PostgresSyntax,
            &mut Pitfalls,
            &mut KsqlSyntax,
            &mut Templates(&mut templates),
            &mut SortColumns,
        ];
        for pass in checks.into_iter().chain(rewrites.into_iter().filter(|_| dialect.is_ksqldb())) {
            apply(pass, &mut query).map_err(ParseError::Invalid)?;
        }
        if !dialect.is_ksqldb() {
            apply(&mut TableNames, &mut query).map_err(ParseError::Invalid)?;
        }
        let tables = table_names(&mut query);
        let statement = Statement::Statement(Box::new(ast::Statement::Query(query)));
        let named = resolve_table_references(&statement, false);
        let (named, _) = named.map_err(|error| ParseError::Invalid(error.message().into_owned()))?;
        let mut sources: Vec<String> = named.iter().map(TableReference::table).map(str::to_owned).collect();
        // DataFusion lists the functions in `FROM` too, which only the `postgres` dialect has.
        if !dialect.is_ksqldb() {
            // A table can occur with and without its schema.
            let mut seen = BTreeSet::new();
            sources.retain(|name| tables.contains(name) && seen.insert(name.clone()));
        }
        Ok(Self {
            statement,
            templates,
            sources,
            repeats_a_table: BTreeSet::from_iter(&tables).len() < tables.len(),
            plain_views: Vec::new(),
            provenance,
            is_ordered,
            settings,
            bindings: Bindings::default(),
        })
    }
}

fn grammar(dialect: Dialect) -> &'static dyn ParserDialect {
    if dialect.is_ksqldb() { &GenericDialect {} } else { &Grammar }
}

/// Returns the tokens of a text without its white space.
pub(super) fn all_tokens(text: &str, dialect: Dialect) -> Result<Vec<TokenWithSpan>, ParseError> {
    let mut tokens =
        Tokenizer::new(grammar(dialect), text).tokenize_with_location().map_err(ParseError::syntax)?;
    tokens.retain(|token| !matches!(token.token, Token::Whitespace(_)));
    Ok(tokens)
}

/// As [`all_tokens`], for a text that is parsed as one tree.
pub(super) fn tokenized(text: &str, dialect: Dialect) -> Result<Vec<TokenWithSpan>, ParseError> {
    let tokens = all_tokens(text, dialect)?;
    if tokens.len() > MAX_TOKENS {
        return Err(ParseError::Invalid(format!("the query has more than {MAX_TOKENS} tokens")));
    }
    Ok(tokens)
}

/// Upper-cases unquoted names, and rewrites `->field` to `["FIELD"]`. The double quotes distinguish it from a
/// map key.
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

pub(super) fn in_case(word: Word) -> Word {
    let value = if word.quote_style.is_none() { word.value.to_uppercase() } else { word.value };
    Word { value, ..word }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Option<String> {
        StandardQuery::read(text, QuerySettings::default()).ok().map(|read| read.statement.to_string())
    }

    #[test]
    fn unquoted_names_are_upper_cased() {
        assert_eq!(
            read("select id, `Key`, address->city as c from orders o order by id;").as_deref(),
            Some("SELECT ID, `Key`, ADDRESS[\"CITY\"] AS C FROM ORDERS O ORDER BY ID")
        );
        let provenance = StandardQuery::read("SELECT 1 FROM s WHERE rowtime > 5;", QuerySettings::default())
            .unwrap()
            .provenance;
        assert_eq!(provenance, BTreeSet::from(["ROWTIME".to_owned()]));
    }

    #[test]
    fn only_a_single_complete_query_is_parsed() {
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
        assert_eq!(read(&format!("SELECT 1{};", " + 1".repeat(100_000))), None);
    }
}
