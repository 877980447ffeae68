//! Parser entry points, and the statements other than `SELECT`, `CREATE`, `INSERT` and `ALTER
//! STREAM`/`TABLE`.

use std::sync::Arc;

use tidemill_sql_core::suggestion::word_suggestion;

use tidemill_sql_core::schema::SqlType;

use super::cursor::{Parsed, Parser, TypeLookup};
use super::error::ParseError;
use super::lexer::TokenKind;
use crate::ast::{
    AssertSchema, AssertTopic, Expression, ExpressionKind, Pause, PrintTopic, Shown, SourceKind, Span,
    Statement,
};

/// Maximum input size. It bounds memory, since the syntax tree is many times larger than the text.
pub(super) const MAX_TEXT_BYTES: usize = 1 << 20;

/// The keywords that start a statement.
pub const COMMANDS: [&str; 19] = [
    "SELECT",
    "CREATE",
    "INSERT",
    "DESCRIBE",
    "PRINT",
    "EXPLAIN",
    "SHOW",
    "LIST",
    "TERMINATE",
    "PAUSE",
    "RESUME",
    "DROP",
    "SET",
    "DEFINE",
    "UNDEFINE",
    "UNSET",
    "ASSERT",
    "ALTER",
    "REFRESH",
];

/// A statement and its source text, including the semicolon.
#[derive(Debug, Clone, PartialEq)]
pub struct ParsedStatement {
    pub statement: Statement,
    pub text: Arc<str>,
    /// Span of the first identifier within the whole input. Except in queries, it names the statement's
    /// target.
    pub subject: Span,
}

/// Parses all statements in `text`. `types` looks up types registered with `CREATE TYPE`.
///
/// # Errors
/// Returns the first [`ParseError`].
pub fn parse(text: &str, types: TypeLookup<'_>) -> Result<Vec<ParsedStatement>, ParseError> {
    if text.len() > MAX_TEXT_BYTES {
        return Err(too_long());
    }
    let mut parser = Parser::new(text, types);
    let mut statements = Vec::new();
    while parser.token().kind != TokenKind::End {
        let start = parser.token().span.start;
        let statement = parser.statement()?;
        parser.end()?;
        let Span { start, end } = parser.span_from(start);
        let subject = parser.subject.take().unwrap_or_default();
        let text: Arc<str> = text[start..end].into();
        let all =
            std::iter::once(statement).chain(parser.further_rows.drain(..).map(Statement::InsertValues));
        statements.extend(all.map(|statement| ParsedStatement {
            statement,
            text: Arc::clone(&text),
            subject,
        }));
    }
    Ok(statements)
}

pub(super) fn too_long() -> ParseError {
    let message = format_args!("the SQL text is longer than the limit of {MAX_TEXT_BYTES} bytes");
    ParseError::invalid("", Span::default(), message)
}

/// Parses `text` as a single expression.
///
/// # Errors
/// As [`parse`].
pub fn parse_expression(text: &str) -> Result<Expression, ParseError> {
    let mut parser = Parser::new(text, &|_| None);
    let expression = parser.expression()?;
    match parser.token().kind {
        TokenKind::End => Ok(expression),
        _ => Err(parser.syntax_error("", &["the end of the expression"])),
    }
}

/// Parses `text` as a type.
///
/// # Errors
/// As [`parse`].
pub fn parse_type(text: &str) -> Result<SqlType, ParseError> {
    whole_type(text, |parser| parser.sql_type())
}

/// Like [`parse_type`], but also accepts the types that only the `postgres` dialect has.
///
/// # Errors
/// As [`parse`].
pub fn parse_column_type(text: &str) -> Result<SqlType, ParseError> {
    whole_type(text, |parser| parser.column_type())
}

fn whole_type(text: &str, read: fn(&mut Parser<'_>) -> Parsed<SqlType>) -> Result<SqlType, ParseError> {
    let mut parser = Parser::new(text, &|_| None);
    let kind = read(&mut parser)?;
    match parser.token().kind {
        TokenKind::End => Ok(kind),
        _ => Err(parser.syntax_error("", &["the end of the type"])),
    }
}

impl Parser<'_> {
    /// Consumes the semicolon and checks that every column qualifier names a source of the statement.
    fn end(&mut self) -> Parsed<()> {
        if !self.take(";") {
            return Err(match self.token().kind {
                TokenKind::End => self.syntax_error("missing ';' at '<EOF>'", &["';'"]),
                _ => self.syntax_error("", &["the end of the statement"]),
            });
        }
        let sources = std::mem::take(&mut self.sources);
        let qualifiers = std::mem::take(&mut self.qualifiers);
        match qualifiers.into_iter().find(|(name, _)| !sources.contains(name)) {
            Some((name, span)) => {
                Err(self.invalid(span, format_args!("'{name}' is not a valid stream/table name or alias.")))
            }
            None => Ok(()),
        }
    }

    fn statement(&mut self) -> Parsed<Statement> {
        if self.is("SELECT") {
            return self.query().map(Statement::Query);
        }
        let Some(command) = COMMANDS.into_iter().find(|command| self.take(command)) else {
            let word = self.text_of(self.token());
            let message = format!("Unknown statement '{word}'.{}", word_suggestion(word, COMMANDS));
            return Err(self.syntax_error(message, &COMMANDS));
        };
        match command {
            "CREATE" => self.create(),
            "INSERT" => {
                self.expect("INTO")?;
                self.insert()
            }
            "DESCRIBE" => self.describe(),
            "PRINT" => self.print(),
            "EXPLAIN" => self.explain(),
            "SHOW" if self.take("CREATE") => self.show_create(),
            "SHOW" | "LIST" => self.show(),
            "REFRESH" => self.refresh_view(),
            "TERMINATE" => Ok(Statement::Terminate(self.query_id()?)),
            "PAUSE" | "RESUME" => {
                Ok(Statement::Pause(Pause { query: self.query_id()?, resumes: command == "RESUME" }))
            }
            "DROP" => self.drop(),
            "SET" => self.setting().map(|(name, value)| Statement::SetProperty { name, value }),
            "UNSET" => self.string().map(Statement::UnsetProperty),
            "DEFINE" => {
                let name = self.variable_name()?;
                self.expect("=")?;
                Ok(Statement::DefineVariable { name, value: self.string()? })
            }
            "UNDEFINE" => self.variable_name().map(Statement::UndefineVariable),
            "ASSERT" => self.assert(),
            _ if self.take("SYSTEM") => {
                self.setting().map(|(name, value)| Statement::AlterSystem { name, value })
            }
            _ => self.alter(),
        }
    }

    /// Parses `'name' = 'value'`.
    fn setting(&mut self) -> Parsed<(Arc<str>, Arc<str>)> {
        let name = self.string()?;
        self.expect("=")?;
        Ok((name, self.string()?))
    }

    /// Parses a variable name, which is case-sensitive and may be a reserved word.
    fn variable_name(&mut self) -> Parsed<Arc<str>> {
        if self.token().kind != TokenKind::Word {
            return Err(self.expected(&["IDENTIFIER"]));
        }
        Ok(self.advance().into())
    }

    /// Parses a query ID, or `ALL` as `None`.
    fn query_id(&mut self) -> Parsed<Option<Arc<str>>> {
        if self.take("ALL") { Ok(None) } else { self.name().map(Some) }
    }

    fn show(&mut self) -> Parsed<Statement> {
        const SIMPLE: [(&[&str], Shown); 15] = [
            (&["STREAMS"], Shown::Streams),
            (&["TABLES"], Shown::Tables),
            (&["MATERIALIZED", "VIEWS"], Shown::Views),
            (&["VIEWS"], Shown::PlainViews),
            (&["TOPICS"], Shown::Topics),
            (&["ALL", "TOPICS"], Shown::AllTopics),
            (&["QUERIES"], Shown::Queries),
            (&["FUNCTIONS"], Shown::Functions),
            (&["PROPERTIES"], Shown::Properties),
            (&["TYPES"], Shown::Types),
            (&["VARIABLES"], Shown::Variables),
            (&["CONNECTORS"], Shown::Connectors),
            (&["SOURCE", "CONNECTORS"], Shown::SourceConnectors),
            (&["SINK", "CONNECTORS"], Shown::SinkConnectors),
            (&["CONNECTOR", "PLUGINS"], Shown::ConnectorPlugins),
        ];
        let Some((_, what)) = SIMPLE.into_iter().find(|(words, _)| self.take_all(words)) else {
            let expected: Vec<String> = SIMPLE.iter().map(|(words, _)| words.join(" ")).collect();
            return Err(self.unexpected(&expected.iter().map(String::as_str).collect::<Vec<_>>()));
        };
        let has_details = matches!(
            what,
            Shown::Streams | Shown::Tables | Shown::Topics | Shown::AllTopics | Shown::Queries
        );
        Ok(Statement::Show { what, is_extended: has_details && self.take("EXTENDED") })
    }

    fn describe(&mut self) -> Parsed<Statement> {
        if self.is_name_after(1) && self.take("FUNCTION") {
            return self.name().map(Statement::DescribeFunction);
        }
        if self.take("CONNECTOR") {
            return self.name().map(Statement::DescribeConnector);
        }
        let all = if self.take("STREAMS") {
            Some(SourceKind::Stream)
        } else {
            self.take("TABLES").then_some(SourceKind::Table)
        };
        if let Some(kind) = all {
            return Ok(Statement::DescribeAll { kind, is_extended: self.take("EXTENDED") });
        }
        Ok(Statement::Describe { source: self.source_name()?, is_extended: self.take("EXTENDED") })
    }

    fn print(&mut self) -> Parsed<Statement> {
        let topic = self.resource_name()?;
        let from_beginning = self.take_all(&["FROM", "BEGINNING"]);
        let has_interval = self.take("INTERVAL") || self.take("SAMPLE");
        let interval = if has_interval { self.count("INTERVAL")? } else { 1 };
        let limit = if self.take("LIMIT") { Some(self.count("LIMIT")?) } else { None };
        Ok(Statement::Print(PrintTopic { topic, from_beginning, interval, limit }))
    }

    fn explain(&mut self) -> Parsed<Statement> {
        if self.is_name_after(0) && self.is_after(1, ";") {
            return self.name().map(Statement::ExplainQuery);
        }
        if self.is("EXPLAIN") {
            return Err(self.unexpected(&["another statement"]));
        }
        Ok(Statement::Explain(Box::new(self.statement()?)))
    }

    fn drop(&mut self) -> Parsed<Statement> {
        let is_type = self.take("TYPE");
        if is_type || self.take("CONNECTOR") {
            let if_exists = self.take_all(&["IF", "EXISTS"]);
            let name = self.name()?;
            if !is_type {
                return Ok(Statement::DropConnector { name, if_exists });
            }
            self.changed_types.insert(Arc::clone(&name), None);
            return Ok(Statement::DropType { name, if_exists });
        }
        if self.take("INDEX") {
            return self.drop_index();
        }
        if self.take("VIEW") {
            return self.drop_plain_view();
        }
        let is_view = self.take_all(&["MATERIALIZED", "VIEW"]);
        let kind = if is_view { SourceKind::Table } else { self.source_kind()? };
        let if_exists = self.take_all(&["IF", "EXISTS"]);
        let span = self.token().span;
        let name = self.source_name()?;
        Ok(Statement::DropSource {
            kind,
            name,
            span,
            if_exists,
            is_view,
            // Rows that stayed in the topic would appear in the next view of this name.
            deletes_topic: self.take_all(&["DELETE", "TOPIC"]) || is_view,
            cascades: self.take("CASCADE"),
        })
    }

    fn assert(&mut self) -> Parsed<Statement> {
        let exists = !self.take_all(&["NOT", "EXISTS"]);
        if self.take("TOPIC") {
            let topic = self.resource_name()?;
            let properties = if self.take("WITH") { self.properties()? } else { Vec::new() };
            let timeout = if self.take("TIMEOUT") { Some(self.duration()?) } else { None };
            return Ok(Statement::AssertTopic(AssertTopic { topic, exists, properties, timeout }));
        }
        let span = self.token().span;
        if !self.take("SCHEMA") {
            return Err(self.unexpected(&["'TOPIC'", "'SCHEMA'"]));
        }
        let subject = if self.take("SUBJECT") { Some(self.resource_name()?) } else { None };
        let id = if self.take("ID") {
            match self.literal()?.kind {
                ExpressionKind::Integer(id) => Some(id),
                _ => return Err(self.invalid(span, "ID must be an integer")),
            }
        } else {
            None
        };
        if subject.is_none() && id.is_none() {
            let message = "ASSERT SCHEMA statements must include a subject name or an id";
            return Err(self.invalid(span, message));
        }
        let timeout = if self.take("TIMEOUT") { Some(self.duration()?) } else { None };
        Ok(Statement::AssertSchema(AssertSchema { subject, id, exists, timeout }))
    }
}

#[cfg(test)]
mod tests;
