//! Parses SQL types and lists them for the SQL reference.

use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_core::suggestion::word_suggestion;

use super::cursor::{Parsed, Parser};
use super::lexer::TokenKind;

/// Maximum nesting depth of a type. Code that reads values recurses once per level.
const MAX_DEPTH: u32 = 64;

/// Primitive types: their names, type and description for the SQL reference.
pub const PLAIN_TYPES: [(&[&str], SqlType, &str); 9] = [
    (&["BOOLEAN"], SqlType::Boolean, "`TRUE` or `FALSE`"),
    (&["INTEGER", "INT"], SqlType::Integer, "a 32-bit signed integer"),
    (&["BIGINT"], SqlType::Bigint, "a 64-bit signed integer"),
    (&["DOUBLE"], SqlType::Double, "a 64-bit floating-point number"),
    (&["STRING", "VARCHAR"], SqlType::String, "a string of any length: `'it''s'`"),
    (&["BYTES"], SqlType::Bytes, "a byte array: `TO_BYTES('00ff', 'hex')`"),
    (&["DATE"], SqlType::Date, "a calendar date: `'2026-01-31'`"),
    (&["TIME"], SqlType::Time, "a time of day in milliseconds: `'12:34:56.789'`"),
    (
        &["TIMESTAMP"],
        SqlType::Timestamp,
        "a point in time in milliseconds: `'2026-01-31T12:34:56.789'` in UTC",
    ),
];
/// Parameterised types: their name, parameter syntax and description for the SQL reference.
pub const COMPOSED_TYPES: [(&str, &str, &str); 4] = [
    (
        "DECIMAL",
        "(precision, scale)",
        "an exact number of `precision` digits, `scale` of them after the point",
    ),
    ("ARRAY", "<type>", "an ordered list: `ARRAY[5, 6]`; `a[1]` is the first element"),
    ("MAP", "<type, type>", "key-value pairs: `MAP('x' := 5)`; `m['x']` looks up a key"),
    ("STRUCT", "<name type, ...>", "named fields: `STRUCT(x := 5, y := 'six')`; `s->x` selects a field"),
];

/// The names that a type may have.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TypeNames {
    Ksqldb,
    AlsoPostgres,
}

impl Parser<'_> {
    pub(super) fn sql_type(&mut self) -> Parsed<SqlType> {
        self.nested_type(0, TypeNames::Ksqldb)
    }

    pub(super) fn column_type(&mut self) -> Parsed<SqlType> {
        self.nested_type(0, TypeNames::AlsoPostgres)
    }

    fn nested_type(&mut self, depth: u32, names: TypeNames) -> Parsed<SqlType> {
        if depth > MAX_DEPTH {
            return Err(self.too_large());
        }
        let is_generic = self.is_after(1, "<");
        let mut kind = if is_generic && self.take("ARRAY") {
            self.expect("<")?;
            let element = self.nested_type(depth + 1, names)?;
            self.expect(">")?;
            SqlType::Array(Box::new(element))
        } else if is_generic && self.take("MAP") {
            self.expect("<")?;
            let key = self.nested_type(depth + 1, names)?;
            self.expect(",")?;
            let value = self.nested_type(depth + 1, names)?;
            self.expect(">")?;
            SqlType::Map(Box::new(key), Box::new(value))
        } else if is_generic && self.take("STRUCT") {
            self.expect("<")?;
            self.struct_type(depth, names)?
        } else if self.is_after(1, "<>") && self.take("STRUCT") {
            self.advance();
            SqlType::Struct(Vec::new())
        } else if names == TypeNames::AlsoPostgres
            && let Some(kind) = self.postgres_type()?
        {
            kind
        } else if self.take("DECIMAL") {
            self.decimal_type()?
        } else {
            self.named_type()?
        };
        // `INT ARRAY` and `INT[]` are synonyms for `ARRAY<INT>`.
        for level in depth.. {
            let is_array =
                self.take("ARRAY") || (names == TypeNames::AlsoPostgres && self.take_all(&["[", "]"]));
            if !is_array {
                break;
            }
            if level > MAX_DEPTH {
                return Err(self.too_large());
            }
            kind = SqlType::Array(Box::new(kind));
        }
        Ok(kind)
    }

    fn struct_type(&mut self, depth: u32, names: TypeNames) -> Parsed<SqlType> {
        let start = self.token().span;
        let fields = self.list_until(">", |parser| {
            Ok(StructField { name: parser.name()?, kind: parser.nested_type(depth + 1, names)? })
        })?;
        for (index, field) in fields.iter().enumerate() {
            if let Some(first) = fields[..index].iter().find(|first| first.name == field.name) {
                let text = |field: &StructField| format!("`{}` {}", field.name, field.kind);
                let message =
                    format!("Duplicate field names found in STRUCT: '{}' and '{}'", text(first), text(field));
                return Err(self.invalid(start, message));
            }
        }
        Ok(SqlType::Struct(fields))
    }

    pub(super) fn decimal_type(&mut self) -> Parsed<SqlType> {
        let start = self.token().span.start;
        self.expect("(")?;
        let precision = self.count("DECIMAL(PRECISION)")?;
        self.expect(",")?;
        let scale = self.count("DECIMAL(SCALE)")?;
        self.expect(")")?;
        let problem = match (precision, scale) {
            (0, _) => "precision must be >= 1",
            _ if precision < scale => "precision must be >= scale",
            _ => return Ok(SqlType::Decimal { precision, scale }),
        };
        let message = format!("DECIMAL {problem}: DECIMAL({precision},{scale})");
        Err(self.invalid(self.span_from(start), message))
    }

    fn named_type(&mut self) -> Parsed<SqlType> {
        let span = self.token().span;
        if !self.is_name_after(0) && self.token().kind != TokenKind::Variable {
            return Err(self.unexpected(&["a type"]));
        }
        let name = self.name()?;
        let is_meant = |names: &[&str]| names.iter().any(|known| name.eq_ignore_ascii_case(known));
        let plain = PLAIN_TYPES.iter().find(|(names, ..)| is_meant(names)).map(|(_, kind, _)| kind.clone());
        let kind = plain.or_else(|| self.custom_type(&name)).ok_or_else(|| {
            let plain = PLAIN_TYPES.iter().flat_map(|(names, ..)| *names).copied();
            let meant = word_suggestion(&name, plain.chain(COMPOSED_TYPES.map(|(name, ..)| name)));
            self.invalid(span, format_args!("Cannot resolve unknown type: {name}.{meant}"))
        })?;
        // The length in `VARCHAR(255)` is ignored.
        if self.take("(") {
            self.list(|parser| {
                if parser.token().kind == TokenKind::Integer || parser.is("STRING") {
                    parser.advance();
                    return Ok(());
                }
                Err(parser.expected(&["'STRING'", "INTEGER_VALUE"]))
            })?;
            self.expect(")")?;
        }
        Ok(kind)
    }

    pub(super) fn custom_type(&self, name: &str) -> Option<SqlType> {
        self.changed_types.get(name).cloned().unwrap_or_else(|| (self.types)(name))
    }
}
