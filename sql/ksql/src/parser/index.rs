//! Parses the statements of indexes.

use std::sync::Arc;

use super::cursor::{Parsed, Parser};
use super::lexer::TokenKind;
use crate::ast::{CreateIndex, Statement};

impl Parser<'_> {
    /// Parses the rest of `CREATE INDEX`. A build never blocks, so `CONCURRENTLY` changes nothing.
    pub(super) fn create_index(&mut self) -> Parsed<Statement> {
        self.take("CONCURRENTLY");
        let if_not_exists = self.take_all(&["IF", "NOT", "EXISTS"]);
        let name = if self.is("ON") && !if_not_exists { None } else { Some(self.source_name()?) };
        self.expect("ON")?;
        let span = self.token().span;
        let view = self.source_name()?;
        if self.take("USING") && !self.take("BTREE") {
            return Err(self.invalid(self.token().span, "the only index method is btree; omit USING"));
        }
        self.expect("(")?;
        let columns = self.list_until(")", Self::index_column)?;
        if columns.is_empty() {
            return Err(self.invalid(span, "an index needs a column"));
        }
        if self.is("WHERE") || self.is("INCLUDE") {
            let clause = self.text_of(self.token()).to_uppercase();
            return Err(self.invalid(
                self.token().span,
                format!("{clause} is not supported in an index; omit that clause"),
            ));
        }
        Ok(Statement::CreateIndex(CreateIndex { name, if_not_exists, view, span, columns }))
    }

    /// Parses a column, whose name may be a keyword. An index is read in any order, so the given one changes nothing.
    fn index_column(&mut self) -> Parsed<Arc<str>> {
        let token = self.token();
        if self.is("(") || self.is_after(1, "(") {
            let message =
                "an index on an expression is not supported; add the expression to the view as a column";
            return Err(self.invalid(token.span, message));
        }
        let column =
            if token.kind == TokenKind::Word { self.advance().to_uppercase().into() } else { self.name()? };
        if !self.take("ASC") {
            self.take("DESC");
        }
        if self.take("NULLS") && !self.take("FIRST") {
            self.expect("LAST")?;
        }
        Ok(column)
    }

    /// Parses the rest of `DROP INDEX`.
    pub(super) fn drop_index(&mut self) -> Parsed<Statement> {
        self.take("CONCURRENTLY");
        let if_exists = self.take_all(&["IF", "EXISTS"]);
        let name = self.source_name()?;
        // Nothing depends on an index.
        if !self.take("RESTRICT") {
            self.take("CASCADE");
        }
        Ok(Statement::DropIndex { name, if_exists })
    }
}
