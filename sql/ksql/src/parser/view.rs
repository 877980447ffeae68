//! Parses the statements of views. Their query is standard SQL, so it is only delimited here.

use std::time::Duration;

use super::create::upper_case;
use super::cursor::{Parsed, Parser};
use super::lexer::TokenKind;
use crate::ast::{CreateView, Statement};

impl Parser<'_> {
    /// Parses the rest of `REFRESH MATERIALIZED VIEW`. A refresh never blocks readers, so `CONCURRENTLY` changes nothing.
    pub(super) fn refresh_view(&mut self) -> Parsed<Statement> {
        self.expect("MATERIALIZED")?;
        self.expect("VIEW")?;
        if self.is_name_after(1) {
            self.take("CONCURRENTLY");
        }
        self.source_name().map(Statement::RefreshView)
    }

    /// Parses the rest of `SHOW CREATE`.
    pub(super) fn show_create(&mut self) -> Parsed<Statement> {
        const KINDS: [&[&str]; 5] =
            [&["MATERIALIZED", "VIEW"], &["SOURCE", "TABLE"], &["VIEW"], &["TABLE"], &["STREAM"]];
        if !self.is_after(1, ";") {
            KINDS.iter().any(|words| self.take_all(words));
        }
        self.source_name().map(Statement::ShowCreate)
    }

    /// Parses the rest of `CREATE VIEW`.
    pub(super) fn create_plain_view(&mut self, or_replace: bool) -> Parsed<Statement> {
        let create = self.create_view(or_replace)?;
        match create.properties.first() {
            Some((name, value)) => Err(self.invalid(
                value.span,
                format_args!("{name} is not supported; only a materialized view has properties"),
            )),
            None => Ok(Statement::CreatePlainView(create)),
        }
    }

    /// Parses the rest of `DROP VIEW`.
    pub(super) fn drop_plain_view(&mut self) -> Parsed<Statement> {
        let if_exists = self.take_all(&["IF", "EXISTS"]);
        let name = self.source_name()?;
        let cascades = !self.take("RESTRICT") && self.take("CASCADE");
        Ok(Statement::DropPlainView { name, if_exists, cascades })
    }

    /// Parses what follows the word `VIEW` in `CREATE`.
    pub(super) fn create_view(&mut self, or_replace: bool) -> Parsed<CreateView> {
        let if_not_exists = self.take_all(&["IF", "NOT", "EXISTS"]);
        let span = self.token().span;
        if or_replace && if_not_exists {
            return Err(self.invalid(span, "OR REPLACE and IF NOT EXISTS cannot be combined"));
        }
        let name = self.source_name()?;
        let columns = if self.take("(") { self.list_until(")", Self::name)? } else { Vec::new() };
        let properties = if self.take("WITH") { upper_case(self.properties()?) } else { Vec::new() };
        self.expect("AS")?;
        let start = self.token().span.start;
        if self.is(";") || self.token().kind == TokenKind::End {
            return Err(self.unexpected(&["'SELECT'"]));
        }
        while !self.is(";") && self.token().kind != TokenKind::End {
            if self.is("EMIT") && (self.is_after(1, "CHANGES") || self.is_after(1, "FINAL")) {
                return Err(self.invalid(self.token().span, "a view has no EMIT clause; for final results, give a materialized view WITH (WATERMARK_DELAY='10 SECONDS', EMIT='FINAL')"));
            }
            self.advance();
        }
        let query_span = self.span_from(start);
        let query = self.text[start..query_span.end].into();
        Ok(CreateView { name, span, or_replace, if_not_exists, columns, properties, query, query_span })
    }
}

/// Parses a duration such as `10 SECONDS`.
pub fn parse_duration(text: &str) -> Option<Duration> {
    let mut parser = Parser::new(text, &|_| None);
    parser.duration().ok().filter(|_| parser.token().kind == TokenKind::End)
}
