//! Parses the statements of indexes.

use super::cursor::{Parsed, Parser};
use crate::ast::{CreateIndex, Statement};

impl Parser<'_> {
    /// Parses the rest of `CREATE INDEX`. A build never blocks, so `CONCURRENTLY` changes nothing. An index is read in both
    /// directions, so neither do `ASC` and `DESC`.
    pub(super) fn create_index(&mut self) -> Parsed<Statement> {
        self.take("CONCURRENTLY");
        let if_not_exists = self.take_all(&["IF", "NOT", "EXISTS"]);
        let name = if self.is("ON") && !if_not_exists { None } else { Some(self.source_name()?) };
        self.expect("ON")?;
        let span = self.token().span;
        let view = self.source_name()?;
        if self.take("USING") {
            self.expect("BTREE")?;
        }
        self.expect("(")?;
        let columns = self.list_until(")", |parser| {
            let column = parser.name()?;
            if !parser.take("ASC") {
                parser.take("DESC");
            }
            Ok(column)
        })?;
        if columns.is_empty() {
            return Err(self.invalid(span, "an index needs a column"));
        }
        Ok(Statement::CreateIndex(CreateIndex { name, if_not_exists, view, span, columns }))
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
