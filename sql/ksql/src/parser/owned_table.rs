//! Parses `CREATE TABLE name (..)` without `WITH`. Its columns have Postgres's types and constraints, and its properties are
//! implied.

use std::sync::Arc;

use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::{ExactType, ROW_KEY, SqlType};

use super::ParseError;
use super::cursor::{Parsed, Parser, TypeLookup};
use super::lexer::TokenKind;
use crate::ast::{
    ColumnConstraint, ColumnDefinition, CreateSource, Expression, ExpressionKind, Span, TableRules,
};

/// The first word of each constraint that is not enforced, and therefore rejected.
const OTHER_CONSTRAINTS: [&str; 8] =
    ["UNIQUE", "CHECK", "REFERENCES", "FOREIGN", "EXCLUDE", "GENERATED", "COLLATE", "LIKE"];
const SERIAL_TYPES: [&str; 3] = ["SERIAL", "BIGSERIAL", "SMALLSERIAL"];
const TIME_TYPES: [(&str, SqlType); 3] = [
    ("TIMESTAMP", SqlType::EXACT_TIMESTAMP),
    ("TIMESTAMPTZ", SqlType::TIMESTAMPTZ),
    ("TIME", SqlType::EXACT_TIME),
];

/// Parses an `ALTER TABLE .. ADD` again, for a table that SQL owns, and returns the types of its columns.
///
/// # Errors
/// [`ParseError`] if such a table cannot have one of the columns.
pub fn added_types(statement: &str, types: TypeLookup<'_>) -> Result<Vec<SqlType>, ParseError> {
    let mut parser = Parser::new(statement, types);
    parser.take_all(&["ALTER", "TABLE"]);
    parser.source_name()?;
    parser.list(|parser| {
        parser.add_keywords()?;
        parser.owned_column_name()?;
        parser.owned_type()
    })
}

/// Replaces the times in milliseconds, which ksqlDB has under the same names.
fn with_microseconds(kind: SqlType) -> SqlType {
    match kind {
        SqlType::Time => SqlType::EXACT_TIME,
        SqlType::Timestamp => SqlType::EXACT_TIMESTAMP,
        SqlType::Array(element) => SqlType::Array(Box::new(with_microseconds(*element))),
        other => other,
    }
}

impl Parser<'_> {
    /// Returns whether a list in parentheses follows, and ends the statement.
    pub(super) fn is_at_final_list(&self) -> bool {
        let mut depth = 0;
        for offset in 0.. {
            depth += i32::from(self.is_after(offset, "(")) - i32::from(self.is_after(offset, ")"));
            if depth == 0 || self.token_after(offset).kind == TokenKind::End {
                return offset > 0 && self.is_after(offset + 1, ";");
            }
        }
        false
    }

    /// Completes `create` with its list of columns and constraints.
    pub(super) fn owned_table(&mut self, mut create: CreateSource) -> Parsed<CreateSource> {
        if create.or_replace {
            return Err(
                self.invalid(create.span, "OR REPLACE is not supported without WITH; drop the table first")
            );
        }
        let mut rules = TableRules::default();
        let mut keys = Vec::new();
        self.expect("(")?;
        self.list(|parser| {
            parser.skip_constraint_name()?;
            let span = parser.token().span;
            if parser.take_all(&["PRIMARY", "KEY"]) {
                parser.expect("(")?;
                keys.push((span, parser.list_until(")", Self::name)?));
                return Ok(());
            }
            if parser.is_after(1, "(") || parser.is_after(1, "KEY") || parser.is("LIKE") {
                parser.check_constraint()?;
            }
            let column = parser.owned_column(&mut rules)?;
            if column.constraint.is_some() {
                keys.push((span, vec![Arc::clone(&column.name)]));
            }
            create.columns.push(column);
            Ok(())
        })?;
        if !self.take(")") {
            return Err(self.expected(&["','", "')'"]));
        }
        if let Some((span, _)) = keys.get(1) {
            return Err(
                self.invalid(*span, "multiple primary keys are not allowed; write PRIMARY KEY (a, b)")
            );
        }
        for (span, names) in keys {
            names.iter().try_for_each(|name| self.mark_key(&mut create, name, span))?;
        }
        let text = |text: &str| Expression::new(ExpressionKind::String(text.into()));
        create.properties = vec![
            ("KAFKA_TOPIC".into(), text(&field_name(&create.name))),
            ("FORMAT".into(), text("JSON")),
            ("PARTITIONS".into(), Expression::integer(1)),
        ];
        Ok(CreateSource { rules: Some(Arc::new(rules)), ..create })
    }

    /// Keys are compared as bytes, so equal values must have one form.
    fn mark_key(&self, create: &mut CreateSource, name: &str, span: Span) -> Parsed<()> {
        let Some(column) = create.columns.iter_mut().find(|column| *column.name == *name) else {
            return Err(self.invalid(span, format_args!("column \"{}\" does not exist", field_name(name))));
        };
        let has_several_forms = matches!(
            column.kind,
            SqlType::Double
                | SqlType::Array(_)
                | SqlType::Map(..)
                | SqlType::Struct(_)
                | SqlType::Exact(
                    ExactType::Real
                        | ExactType::Numeric
                        | ExactType::Char(None)
                        | ExactType::Json
                        | ExactType::Jsonb
                        | ExactType::Interval
                        | ExactType::Opaque(_)
                )
        );
        if has_several_forms {
            let kind = &column.kind;
            let message = format!(
                "a primary key of type {kind} is not supported; use an integer, NUMERIC(p, s) or text"
            );
            return Err(self.invalid(column.span, message));
        }
        column.constraint = Some(ColumnConstraint::PrimaryKey);
        Ok(())
    }

    fn skip_constraint_name(&mut self) -> Parsed<()> {
        if self.take("CONSTRAINT") { self.name().map(drop) } else { Ok(()) }
    }

    fn check_constraint(&self) -> Parsed<()> {
        match OTHER_CONSTRAINTS.into_iter().find(|word| self.is(word)) {
            Some(word) => Err(self.invalid(
                self.token().span,
                format_args!("{word} is not supported; a table can have PRIMARY KEY, NOT NULL and DEFAULT"),
            )),
            None => Ok(()),
        }
    }

    fn owned_column(&mut self, rules: &mut TableRules) -> Parsed<ColumnDefinition> {
        let start = self.token().span.start;
        let name = self.owned_column_name()?;
        let kind = self.owned_type()?;
        let mut constraint = None;
        loop {
            self.skip_constraint_name()?;
            self.check_constraint()?;
            if self.take_all(&["PRIMARY", "KEY"]) {
                constraint = Some(ColumnConstraint::PrimaryKey);
            } else if self.take_all(&["NOT", "NULL"]) {
                rules.required.insert(Arc::clone(&name));
            } else if self.take("DEFAULT") {
                rules.defaults.insert(Arc::clone(&name), self.default_text()?);
            } else if self.is("KEY") {
                let span = self.span_from(start);
                let location = self.location(span);
                let message = format!(
                    "{location}: Column `{name}` is a 'KEY' column: please use 'PRIMARY KEY' for tables."
                );
                return Err(self.invalid(span, message));
            } else if !self.take("NULL") {
                return Ok(ColumnDefinition { name, kind, constraint, span: self.span_from(start) });
            }
        }
    }

    /// Postgres allows most of the words that ksqlDB reserves.
    fn owned_column_name(&mut self) -> Parsed<Arc<str>> {
        let span = self.token().span;
        let name = if self.token().kind == TokenKind::Word {
            self.advance().to_uppercase().into()
        } else {
            self.name()?
        };
        if *name == *ROW_KEY {
            return Err(self
                .invalid(span, "the name _row_id is reserved for the key of a table without a primary key"));
        }
        Ok(name)
    }

    fn owned_type(&mut self) -> Parsed<SqlType> {
        if let Some(serial) = SERIAL_TYPES.into_iter().find(|word| self.is(word)) {
            let message =
                format!("{serial} is not supported; use uuid DEFAULT gen_random_uuid(), or omit the key");
            return Err(self.invalid(self.token().span, message));
        }
        let kind = if self.take("VARCHAR") {
            SqlType::Exact(ExactType::Varchar(self.length()?))
        } else if self.is_after(1, "(")
            && let Some((_, kind)) = TIME_TYPES.into_iter().find(|(word, _)| self.take(word))
        {
            self.time_with_precision(kind)?
        } else {
            return self.column_type().map(with_microseconds);
        };
        Ok(if self.take_all(&["[", "]"]) { SqlType::Array(Box::new(kind)) } else { kind })
    }

    /// Parses what follows the name of a type in `TIMESTAMP(6) WITH TIME ZONE`.
    fn time_with_precision(&mut self, kind: SqlType) -> Parsed<SqlType> {
        let span = self.token().span;
        self.expect("(")?;
        if self.count("the precision")? != 6 {
            return Err(
                self.invalid(span, "a precision other than 6 is not supported; times have microseconds")
            );
        }
        self.expect(")")?;
        self.take_all(&["WITHOUT", "TIME", "ZONE"]);
        let has_zone = kind == SqlType::EXACT_TIMESTAMP && self.take_all(&["WITH", "TIME", "ZONE"]);
        Ok(if has_zone { SqlType::TIMESTAMPTZ } else { kind })
    }

    /// Delimits the expression of `DEFAULT`, which is standard SQL.
    fn default_text(&mut self) -> Parsed<Arc<str>> {
        let start = self.token().span.start;
        let mut depth = 0;
        loop {
            if self.token().kind == TokenKind::End {
                return Err(self.unexpected(&["')'"]));
            }
            if ["SELECT", "VALUES", "TABLE"].into_iter().any(|word| self.is(word)) {
                return Err(self.invalid(self.token().span, "a subquery in DEFAULT is not supported"));
            }
            if depth == 0 && (self.is(")") || self.is("]")) {
                return Err(self.unexpected(&["an expression"]));
            }
            let token = self.advance();
            depth += i32::from(matches!(token, "(" | "[")) - i32::from(matches!(token, ")" | "]"));
            let mut ends =
                [",", ")", "NOT", "NULL", "PRIMARY", "CONSTRAINT"].into_iter().chain(OTHER_CONSTRAINTS);
            if depth == 0 && ends.any(|word| self.is(word)) {
                return Ok(self.text[start..self.span_from(start).end].into());
            }
        }
    }
}
