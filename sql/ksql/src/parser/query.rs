//! Parses `SELECT` queries with their join, window, grouping and `EMIT` clauses.

use std::sync::Arc;
use std::time::Duration;

use super::cursor::{Parsed, Parser};
use super::lexer::TokenKind;
use super::primary::interval_unit;
use crate::ast::{
    AliasedSource, Emit, Expression, IntervalUnit, JoinKind, JoinWithin, JoinedSource, Query, SelectItem,
    Span, WindowClause, WindowKind,
};

impl Parser<'_> {
    pub(super) fn query(&mut self) -> Parsed<Query> {
        self.expect("SELECT")?;
        let select = self.list(Self::select_item)?;
        self.expect("FROM")?;
        let from = self.aliased_source()?;
        let mut joins = Vec::new();
        while let Some(kind) = self.join_kind()? {
            joins.push(self.joined_source(kind)?);
        }
        let window_span = self.token().span;
        let window = if self.take("WINDOW") { Some(self.window()?) } else { None };
        let filter = if self.take("WHERE") { Some(self.expression()?) } else { None };
        let group_by = if self.take_all(&["GROUP", "BY"]) { self.grouping()? } else { Vec::new() };
        let partition_by = if self.take_all(&["PARTITION", "BY"]) { self.grouping()? } else { Vec::new() };
        let having = if self.take("HAVING") { Some(self.expression()?) } else { None };
        let emit_span = self.token().span;
        let emit = if self.take("EMIT") { Some(self.emit()?) } else { None };
        let limit = if self.take("LIMIT") { Some(self.count("LIMIT")?) } else { None };
        Ok(Query {
            select,
            from,
            joins,
            window,
            window_span,
            filter,
            group_by,
            partition_by,
            having,
            emit,
            emit_span,
            limit,
        })
    }

    fn select_item(&mut self) -> Parsed<SelectItem> {
        let start = self.token().span.start;
        if self.take("*") {
            return Ok(SelectItem::All { source: None, span: self.span_from(start) });
        }
        if self.is_name_after(0) && self.is_after(1, ".") && self.is_after(2, "*") {
            let span = self.token().span;
            let source = self.name()?;
            self.advance();
            self.advance();
            self.qualifiers.push((Arc::clone(&source), span));
            return Ok(SelectItem::All { source: Some(source), span: self.span_from(start) });
        }
        let expression = self.expression()?;
        if self.take_all(&["->", "*"]) {
            return Ok(SelectItem::AllFields(expression));
        }
        let alias = if self.take("AS") || self.is_name_after(0) { Some(self.name()?) } else { None };
        Ok(SelectItem::Expression { expression, alias })
    }

    fn aliased_source(&mut self) -> Parsed<AliasedSource> {
        let start = self.token().span.start;
        let name = self.source_name()?;
        // `EMIT` and `PARTITION` are valid aliases, except where they start a clause.
        let begins_clause = self.is("EMIT") && (self.is_after(1, "CHANGES") || self.is_after(1, "FINAL"))
            || self.is("PARTITION") && self.is_after(1, "BY");
        let has_alias = self.take("AS") || self.is_name_after(0) && !begins_clause;
        let alias = if has_alias { self.source_name()? } else { Arc::clone(&name) };
        self.sources.extend([Arc::clone(&name), Arc::clone(&alias)]);
        Ok(AliasedSource { name, alias, span: self.span_from(start) })
    }

    fn join_kind(&mut self) -> Parsed<Option<JoinKind>> {
        let kind = if self.take("INNER") {
            JoinKind::Inner
        } else if self.take("LEFT") {
            JoinKind::Left
        } else if self.take("RIGHT") {
            JoinKind::Right
        } else if self.take("FULL") {
            JoinKind::Full
        } else {
            return Ok(self.take("JOIN").then_some(JoinKind::Inner));
        };
        if kind != JoinKind::Inner {
            self.take("OUTER");
        }
        self.expect("JOIN")?;
        Ok(Some(kind))
    }

    fn joined_source(&mut self, kind: JoinKind) -> Parsed<JoinedSource> {
        let source = self.aliased_source()?;
        let within = if self.take("WITHIN") { Some(self.within()?) } else { None };
        self.expect("ON")?;
        Ok(JoinedSource { kind, source, within, on: self.expression()? })
    }

    fn within(&mut self) -> Parsed<JoinWithin> {
        let (before, after) = if self.take("(") {
            let before = self.duration()?;
            self.expect(",")?;
            let after = self.duration()?;
            self.expect(")")?;
            (before, after)
        } else {
            let size = self.duration()?;
            (size, size)
        };
        let grace = if self.take_all(&["GRACE", "PERIOD"]) { Some(self.duration()?) } else { None };
        Ok(JoinWithin { before, after, grace })
    }

    fn window(&mut self) -> Parsed<WindowClause> {
        const KINDS: [&str; 3] = ["TUMBLING", "HOPPING", "SESSION"];
        // The optional window name is ignored.
        if KINDS.iter().any(|kind| self.is_after(1, kind)) {
            self.name()?;
        }
        let Some(kind) = KINDS.into_iter().find(|kind| self.take(kind)) else {
            return Err(self.expected(&["'TUMBLING'", "'HOPPING'", "'SESSION'"]));
        };
        self.expect("(")?;
        if kind != "SESSION" {
            self.expect("SIZE")?;
        }
        let size = self.duration()?;
        let kind = match kind {
            "TUMBLING" => WindowKind::Tumbling { size },
            "HOPPING" => {
                self.expect(",")?;
                self.expect("ADVANCE")?;
                self.expect("BY")?;
                WindowKind::Hopping { size, advance: self.duration()? }
            }
            _ => WindowKind::Session { gap: size },
        };
        let retention = if self.take_all(&[",", "RETENTION"]) { Some(self.duration()?) } else { None };
        let grace = if self.take_all(&[",", "GRACE", "PERIOD"]) { Some(self.duration()?) } else { None };
        self.expect(")")?;
        Ok(WindowClause { kind, retention, grace })
    }

    /// Parses a duration such as `10 SECONDS`.
    pub(super) fn duration(&mut self) -> Parsed<Duration> {
        let token = self.token();
        if token.kind != TokenKind::Integer {
            return Err(self.expected(&["INTEGER_VALUE"]));
        }
        self.advance();
        let unit = self.token();
        let word = interval_unit(self.text_of(unit)).filter(|_| unit.kind == TokenKind::Word);
        let Some(word) = word else {
            return Err(self.unexpected(&["'DAYS'", "'HOURS'", "'MINUTES'", "'SECONDS'", "'MILLISECONDS'"]));
        };
        self.advance();
        let unit_ms = match word {
            IntervalUnit::Milliseconds => 1,
            IntervalUnit::Seconds => 1000,
            IntervalUnit::Minutes => 60_000,
            IntervalUnit::Hours => 3_600_000,
            IntervalUnit::Days => 86_400_000,
        };
        // The duration must fit in an `i64` of milliseconds, like timestamps.
        let duration_ms =
            self.text_of(token).parse::<i64>().ok().and_then(|count| count.checked_mul(unit_ms));
        let duration_ms = duration_ms.and_then(|duration| u64::try_from(duration).ok());
        let span = Span { start: token.span.start, end: unit.span.end };
        duration_ms.map(Duration::from_millis).ok_or_else(|| {
            self.invalid(span, format_args!("Invalid numeric literal: {}", self.text_of(token)))
        })
    }

    /// Parses the optionally parenthesised list after `GROUP BY` or `PARTITION BY`.
    fn grouping(&mut self) -> Parsed<Vec<Expression>> {
        if self.is("(") && self.ends_clause() {
            self.advance();
            return self.list_until(")", Self::expression);
        }
        self.list(Self::value_expression)
    }

    /// Returns whether the next parenthesis encloses the whole clause: `(a, b)`, but not `(a + b) * c`.
    fn ends_clause(&self) -> bool {
        let mut depth = 0_usize;
        for offset in 0.. {
            if self.is_after(offset, "(") {
                depth += 1;
            } else if self.is_after(offset, ")") {
                depth -= 1;
            }
            if depth == 0 || self.token_after(offset).kind == TokenKind::End {
                let next = offset + 1;
                let ends = ["PARTITION", "HAVING", "EMIT", "LIMIT", ";", ")"];
                return ends.iter().any(|end| self.is_after(next, end))
                    || self.token_after(next).kind == TokenKind::End;
            }
        }
        false
    }

    fn emit(&mut self) -> Parsed<Emit> {
        if self.take("CHANGES") {
            Ok(Emit::Changes)
        } else if self.take("FINAL") {
            Ok(Emit::Final)
        } else {
            Err(self.expected(&["'CHANGES'", "'FINAL'"]))
        }
    }
}
