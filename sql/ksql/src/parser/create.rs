//! Parses `CREATE`, `INSERT` and `ALTER` statements.

use std::collections::BTreeSet;
use std::sync::Arc;

use tidemill_sql_core::schema::{SqlType, StructField};

use super::cursor::{Parsed, Parser};
use super::error::ParseError;
use super::lexer::{Token, TokenKind};
use crate::ast::{
    ColumnConstraint, ColumnDefinition, CreateSource, CreateSourceAs, Expression, InsertValues, Properties,
    Query, SourceKind, Span, Statement, TableOrigin,
};

impl Parser<'_> {
    /// Parses the rest of a `CREATE` statement.
    pub(super) fn create(&mut self) -> Parsed<Statement> {
        if self.take("TYPE") {
            return self.create_type();
        }
        if self.take("INDEX") {
            return self.create_index();
        }
        let or_replace = self.take_all(&["OR", "REPLACE"]);
        if self.take_all(&["MATERIALIZED", "VIEW"]) {
            return self.create_view(or_replace).map(Statement::CreateView);
        }
        if self.take("VIEW") {
            return self.create_plain_view(or_replace);
        }
        let is_source = self.take("SOURCE");
        if !or_replace && (is_source || self.take("SINK")) && self.take("CONNECTOR") {
            return self.create_connector(is_source);
        }
        let kind = self.source_kind()?;
        let if_not_exists = self.take_all(&["IF", "NOT", "EXISTS"]);
        let span = self.token().span;
        let name = self.source_name()?;
        let mut create = CreateSource {
            kind,
            name,
            span,
            or_replace,
            if_not_exists,
            is_read_only: is_source,
            columns: Vec::new(),
            properties: Vec::new(),
            origin: TableOrigin::default(),
            rules: None,
        };
        let columns_span = self.token().span;
        if kind == SourceKind::Table && !is_source && self.is_at_final_list() {
            create = self.owned_table(create)?;
            self.check_columns(kind, &create.columns, columns_span)?;
            return Ok(Statement::CreateSource(create));
        }
        let columns = if self.take("(") { self.columns()? } else { Vec::new() };
        let properties = if self.take("WITH") { upper_case(self.properties()?) } else { Vec::new() };
        if !is_source && columns.is_empty() && self.take("AS") {
            let query = self.persistent_query(kind)?;
            let create = CreateSourceAs {
                kind,
                name: create.name,
                span,
                or_replace,
                if_not_exists,
                properties,
                query,
            };
            return Ok(Statement::CreateSourceAs(create));
        }
        self.check_columns(kind, &columns, columns_span)?;
        Ok(Statement::CreateSource(CreateSource { columns, properties, ..create }))
    }

    pub(super) fn source_kind(&mut self) -> Parsed<SourceKind> {
        if self.take("STREAM") {
            Ok(SourceKind::Stream)
        } else if self.take("TABLE") {
            Ok(SourceKind::Table)
        } else {
            Err(self.unexpected(&["'STREAM'", "'TABLE'"]))
        }
    }

    fn persistent_query(&mut self, kind: SourceKind) -> Parsed<Query> {
        let span = self.token().span;
        let query = self.query()?;
        if query.limit.is_none() {
            return Ok(query);
        }
        let kind = if kind == SourceKind::Stream { "STREAM" } else { "TABLE" };
        Err(self
            .invalid(span, format_args!("CREATE {kind} AS SELECT statements don't support LIMIT clause.")))
    }

    fn create_type(&mut self) -> Parsed<Statement> {
        let if_not_exists = self.take_all(&["IF", "NOT", "EXISTS"]);
        let name = self.name()?;
        self.expect("AS")?;
        let kind = self.sql_type()?;
        if self.custom_type(&name).is_none() {
            self.changed_types.insert(Arc::clone(&name), Some(kind.clone()));
        }
        Ok(Statement::CreateType { name, if_not_exists, kind })
    }

    fn create_connector(&mut self, is_source: bool) -> Parsed<Statement> {
        let if_not_exists = self.take_all(&["IF", "NOT", "EXISTS"]);
        let name = self.name()?;
        self.expect("WITH")?;
        Ok(Statement::CreateConnector { is_source, name, if_not_exists, properties: self.properties()? })
    }

    fn columns(&mut self) -> Parsed<Vec<ColumnDefinition>> {
        let columns = self.list(|parser| {
            let start = parser.token().span.start;
            let name = parser.name()?;
            let kind = parser.column_type()?;
            let constraint = parser.constraint()?;
            let span = parser.span_from(start);
            parser.check_headers(&kind, constraint.as_ref(), span)?;
            Ok(ColumnDefinition { name, kind, constraint, span })
        })?;
        if self.take(")") { Ok(columns) } else { Err(self.expected(&["','", "')'"])) }
    }

    fn constraint(&mut self) -> Parsed<Option<ColumnConstraint>> {
        Ok(if self.take("PRIMARY") {
            self.expect("KEY")?;
            Some(ColumnConstraint::PrimaryKey)
        } else if self.take("KEY") {
            Some(ColumnConstraint::Key)
        } else if self.take("HEADERS") {
            Some(ColumnConstraint::Headers)
        } else if self.take("HEADER") {
            self.expect("(")?;
            let header = self.string()?;
            self.expect(")")?;
            Some(ColumnConstraint::Header(header.trim().into()))
        } else {
            None
        })
    }

    fn check_headers(&self, kind: &SqlType, constraint: Option<&ColumnConstraint>, span: Span) -> Parsed<()> {
        let (column, expected) = match constraint {
            Some(ColumnConstraint::Headers) => {
                let field = |name: &str, kind| StructField { name: name.into(), kind };
                let header =
                    SqlType::Struct(vec![field("KEY", SqlType::String), field("VALUE", SqlType::Bytes)]);
                ("HEADERS".to_owned(), SqlType::Array(Box::new(header)))
            }
            Some(ColumnConstraint::Header(header)) => (format!("HEADER('{header}')"), SqlType::Bytes),
            _ => return Ok(()),
        };
        if *kind == expected {
            return Ok(());
        }
        Err(self
            .invalid(span, format_args!("Invalid type for {column} column: expected {expected}, got {kind}")))
    }

    fn check_columns(&self, kind: SourceKind, columns: &[ColumnDefinition], span: Span) -> Parsed<()> {
        let (wrong, is, please) = match kind {
            SourceKind::Stream => (ColumnConstraint::PrimaryKey, "PRIMARY KEY", "'KEY' for streams"),
            SourceKind::Table => (ColumnConstraint::Key, "KEY", "'PRIMARY KEY' for tables"),
        };
        if let Some(column) = columns.iter().find(|column| column.constraint.as_ref() == Some(&wrong)) {
            let message = format!(
                "{}: Column `{}` is a '{is}' column: please use {please}.\n\
                 Tables have PRIMARY KEYs, which are unique and NON NULL.\n\
                 Streams have KEYs, which have no uniqueness or NON NULL constraints.",
                self.location(column.span),
                column.name
            );
            return Err(self.invalid(column.span, message));
        }
        let mut names = BTreeSet::new();
        match columns.iter().find(|column| !names.insert(&column.name)) {
            Some(column) => {
                Err(self.invalid(span, format_args!("Duplicate column names: `{}`", column.name)))
            }
            None => Ok(()),
        }
    }

    /// Parses the property list after `WITH`. Quoted names keep their case, which connector properties
    /// require.
    pub(super) fn properties(&mut self) -> Parsed<Properties> {
        self.expect("(")?;
        let properties = self.list(|parser| {
            let Token { kind, span } = parser.token();
            let name = if kind == TokenKind::String { parser.string()? } else { parser.name()? };
            parser.expect("=")?;
            let value = parser.literal()?;
            Ok((name, Expression { span: parser.span_from(span.start), ..value }))
        })?;
        self.expect(")")?;
        Ok(properties)
    }

    pub(super) fn literal(&mut self) -> Parsed<Expression> {
        let is_word = ["NULL", "TRUE", "FALSE"].iter().any(|word| self.is(word));
        if let Some(number) = self.number()? {
            return Ok(number);
        }
        match self.token().kind {
            TokenKind::String | TokenKind::Variable => self.primary(),
            TokenKind::Word if is_word => self.primary(),
            _ => Err(self.literal_error()),
        }
    }

    fn literal_error(&self) -> ParseError {
        self.unexpected(&["a string", "a number", "TRUE", "FALSE", "NULL"])
    }

    /// Parses the rest of an `INSERT INTO` statement.
    pub(super) fn insert(&mut self) -> Parsed<Statement> {
        let target_span = self.token().span;
        let target = self.source_name()?;
        if self.is("WITH") || self.is("SELECT") {
            let properties = if self.take("WITH") { upper_case(self.properties()?) } else { Vec::new() };
            return Ok(Statement::InsertInto { target, target_span, properties, query: self.query()? });
        }
        let columns = if self.take("(") {
            let columns = self.list(|parser| {
                let span = parser.token().span;
                Ok((parser.name()?, span))
            })?;
            self.expect(")")?;
            columns
        } else {
            Vec::new()
        };
        if !self.take("VALUES") {
            return Err(self.unexpected(&["'VALUES'", "'SELECT'"]));
        }
        self.expect("(")?;
        let values = self.list_until(")", Self::value_expression)?;
        while self.take(",") {
            self.expect("(")?;
            let values = self.list_until(")", Self::value_expression)?;
            self.further_rows.push(InsertValues {
                target: Arc::clone(&target),
                columns: columns.clone(),
                values,
            });
        }
        Ok(Statement::InsertValues(InsertValues { target, columns, values }))
    }

    /// Parses the rest of an `ALTER STREAM`, `ALTER TABLE` or `ALTER VIEW` statement.
    pub(super) fn alter(&mut self) -> Parsed<Statement> {
        let is_view = self.take_all(&["MATERIALIZED", "VIEW"]) || self.take("VIEW");
        let kind = if is_view { SourceKind::Table } else { self.source_kind()? };
        let span = self.token().span;
        let name = self.source_name()?;
        if is_view || self.is("RENAME") {
            self.expect("RENAME")?;
            self.expect("TO")?;
            return Ok(Statement::RenamePlainView { name, new_name: self.source_name()? });
        }
        if kind == SourceKind::Table && self.take("REFRESH") {
            self.take("COLUMNS");
            return Ok(Statement::RefreshTable(name));
        }
        let columns = self.list(|parser| {
            parser.add_keywords()?;
            let span = parser.token().span;
            let column = (parser.name()?, parser.column_type()?, span);
            if parser.is("DEFAULT") || parser.is("NOT") {
                let message = "a default or a constraint is not supported in ADD COLUMN; the column is NULL in the existing rows";
                return Err(parser.invalid(parser.token().span, message));
            }
            Ok(column)
        })?;
        Ok(Statement::AlterSource { kind, name, span, columns })
    }

    pub(super) fn add_keywords(&mut self) -> Parsed<()> {
        if self.is("DROP") || self.is("ALTER") {
            return Err(self.invalid(
                self.token().span,
                "dropping or changing a column is not supported; only ADD COLUMN is",
            ));
        }
        self.expect("ADD")?;
        // `COLUMN` is an optional keyword, but also a valid column name.
        if self.is("COLUMN") && self.is_name_after(1) && !ends_option(self) {
            self.advance();
        }
        Ok(())
    }
}

/// Returns whether the token after the next one is the last of an `ADD` clause.
fn ends_option(parser: &Parser<'_>) -> bool {
    parser.is_after(2, ",") || parser.is_after(2, ";")
}

pub(super) fn upper_case(properties: Properties) -> Properties {
    properties.into_iter().map(|(name, value)| (name.to_uppercase().into(), value)).collect()
}
