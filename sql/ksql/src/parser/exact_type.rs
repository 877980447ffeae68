//! Parses the names that Postgres has for the type of a column. `CAST` in ksqlDB's statements does not know them.

use std::sync::Arc;

use tidemill_sql_core::schema::{EnumType, ExactType, SqlType};

use super::cursor::{Parsed, Parser};

/// The longest `CHAR`, as in Postgres.
const MAX_CHAR_LENGTH: u32 = 10 << 20;

/// The types without parameters, by the words of their names.
const POSTGRES_TYPES: [(&[&str], SqlType); 22] = [
    (&["TIMESTAMP", "WITH", "TIME", "ZONE"], SqlType::TIMESTAMPTZ),
    (&["TIMESTAMP", "WITHOUT", "TIME", "ZONE"], SqlType::EXACT_TIMESTAMP),
    (&["TIME", "WITHOUT", "TIME", "ZONE"], SqlType::EXACT_TIME),
    (&["DOUBLE", "PRECISION"], SqlType::Double),
    (&["TIMESTAMPTZ"], SqlType::TIMESTAMPTZ),
    (&["INTERVAL"], SqlType::INTERVAL),
    (&["SMALLINT"], SqlType::SMALLINT),
    (&["INT2"], SqlType::SMALLINT),
    (&["INT4"], SqlType::Integer),
    (&["INT8"], SqlType::Bigint),
    (&["REAL"], SqlType::REAL),
    (&["FLOAT4"], SqlType::REAL),
    (&["FLOAT8"], SqlType::Double),
    (&["FLOAT"], SqlType::Double),
    (&["NUMERIC"], SqlType::NUMERIC),
    (&["BOOL"], SqlType::Boolean),
    (&["TEXT"], SqlType::String),
    (&["BPCHAR"], SqlType::BPCHAR),
    (&["BYTEA"], SqlType::Bytes),
    (&["UUID"], SqlType::UUID),
    (&["JSON"], SqlType::JSON),
    (&["JSONB"], SqlType::JSONB),
];

impl Parser<'_> {
    /// Returns `None` if another type follows. A custom type takes precedence.
    pub(super) fn postgres_type(&mut self) -> Parsed<Option<SqlType>> {
        if self.custom_type(&self.text_of(self.token()).to_uppercase()).is_some() {
            return Ok(None);
        }
        if self.is_after(1, "(") && self.take("NUMERIC") {
            if !self.is_after(2, ")") {
                return self.decimal_type().map(Some);
            }
            return Ok(self.length()?.map(|precision| SqlType::Decimal { precision, scale: 0 }));
        }
        if self.is_after(1, "(") && self.take("FLOAT") {
            return Ok(self.length()?.map(|bits| if bits <= 24 { SqlType::REAL } else { SqlType::Double }));
        }
        if self.is("DECIMAL") && !self.is_after(1, "(") && self.take("DECIMAL") {
            return Ok(Some(SqlType::NUMERIC));
        }
        if self.take_all(&["CHARACTER", "VARYING"]) {
            return Ok(Some(SqlType::Exact(ExactType::Varchar(self.length()?))));
        }
        if let Some((_, kind)) = POSTGRES_TYPES.into_iter().find(|(words, _)| self.take_all(words)) {
            if kind == SqlType::String {
                self.length()?;
            }
            return Ok(Some(kind));
        }
        Ok(Some(SqlType::Exact(if self.take("CHAR") || self.take("CHARACTER") {
            ExactType::Char(Some(self.length()?.unwrap_or(1)))
        } else if self.take("OPAQUE") {
            ExactType::Opaque(self.name()?)
        } else if self.take("ENUM") {
            let name = if self.is("(") { "enum".into() } else { self.name()? };
            self.expect("(")?;
            ExactType::Enum(Arc::new(EnumType { name, labels: self.list_until(")", Self::string)? }))
        } else {
            return Ok(None);
        })))
    }

    pub(super) fn length(&mut self) -> Parsed<Option<u32>> {
        if !self.take("(") {
            return Ok(None);
        }
        let span = self.token().span;
        let length = self.count("the length")?;
        if !(1..=MAX_CHAR_LENGTH).contains(&length) {
            return Err(self.invalid(span, format_args!("the length must be from 1 to {MAX_CHAR_LENGTH}")));
        }
        self.expect(")").map(|()| Some(length))
    }
}
