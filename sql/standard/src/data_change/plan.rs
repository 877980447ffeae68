//! Builds the queries of a statement that changes rows.

use std::sync::Arc;

use datafusion::sql::sqlparser::tokenizer::{Span, Token, TokenWithSpan, Word};
use tidemill_sql_core::Dialect;
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::Column;
use tidemill_sql_ksql::catalog::{Catalog, Source};

use super::syntax::{self, Action, ChangeSyntax, ConflictClause, Selection, Tokens, items};
use crate::bindings::AssignedColumn;
use crate::foreign_syntax::{at, starts_with};
use crate::postgres::folded;
use crate::statement::{MAX_TOKENS, ParseError, QuerySettings, StandardQuery, all_tokens, tokenized};

/// The table in memory that has the conflicting rows of an `INSERT`.
pub const EXCLUDED_ROWS: &str = "$EXCLUDED";
/// The table in memory that has the changed rows.
pub const RETURNED_ROWS: &str = "$RETURNED";
/// The limit on `INSERT .. VALUES`. Each of its rows is a tree of its own, which has at most [`MAX_TOKENS`].
const MAX_VALUES_TOKENS: usize = 200_000;

pub struct DataChange {
    pub table: Arc<Source>,
    pub kind: ChangeKind,
    /// For `INSERT`, the values of the assigned columns. Otherwise those of `SET`, followed by the row in the order of the
    /// table's schema; `DELETE` needs only its key, unless it returns rows.
    pub rows: StandardQuery,
    pub returning: Option<StandardQuery>,
}

pub enum ChangeKind {
    Insert {
        /// Without a list of columns, the query may have fewer than the table.
        has_column_list: bool,
        conflict: Conflict,
    },
    Update,
    Delete,
    Truncate,
}

/// The action for a new row whose key exists.
pub enum Conflict {
    Fail,
    Skip,
    /// The query has the columns of an `UPDATE`.
    Update(Box<StandardQuery>),
}

/// Collects the tokens of a query. Those that it adds have the position of the table's name.
struct QueryBuilder<'a> {
    planner: &'a Planner<'a>,
    tokens: Vec<TokenWithSpan>,
}

impl QueryBuilder<'_> {
    fn sql(&mut self, text: &str) -> Result<&mut Self, ParseError> {
        let tokens = tokenized(text, Dialect::Postgres)?.into_iter();
        self.tokens.extend(tokens.map(|token| TokenWithSpan::new(token.token, self.planner.span)));
        Ok(self)
    }

    fn written(&mut self, tokens: Tokens<'_>) -> &mut Self {
        self.tokens.extend_from_slice(tokens);
        self
    }

    /// Adds the value for a column, or its default in place of `DEFAULT`.
    fn value(
        &mut self,
        tokens: Tokens<'_>,
        column: Option<&AssignedColumn>,
    ) -> Result<&mut Self, ParseError> {
        match column.filter(|_| tokens.len() == 1 && starts_with(tokens, "DEFAULT")) {
            Some(column) => self.sql(self.planner.table.default_of(&column.name).unwrap_or("NULL")),
            None => Ok(self.written(tokens)),
        }
    }

    fn finish(&mut self, assigned: Vec<AssignedColumn>) -> Result<StandardQuery, ParseError> {
        self.sql(";")?;
        let Planner { settings, catalog, .. } = self.planner;
        let mut query =
            StandardQuery::of_tokens_in(std::mem::take(&mut self.tokens), settings.clone(), catalog)?;
        query.bindings.assigned = assigned;
        query.is_ordered = true;
        Ok(query)
    }
}

struct Planner<'a> {
    table: &'a Source,
    /// The name by which expressions refer to the table, as it is written.
    alias: String,
    span: Span,
    settings: QuerySettings,
    catalog: &'a Catalog,
}

fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

fn name_of(token: &TokenWithSpan) -> String {
    match &token.token {
        Token::Word(word @ Word { quote_style: None, .. }) => word.value.to_uppercase(),
        Token::Word(word) => folded(word).value,
        other => other.to_string(),
    }
}

fn invalid<T>(token: &TokenWithSpan, message: &str) -> Result<T, ParseError> {
    Err(ParseError::Invalid(at(token.span, message)))
}

fn assigned(column: &Column) -> AssignedColumn {
    AssignedColumn { name: Arc::clone(&column.name), kind: column.kind.clone() }
}

impl Planner<'_> {
    fn query(&self) -> QueryBuilder<'_> {
        QueryBuilder { planner: self, tokens: Vec::new() }
    }

    fn columns(&self, names: &[&TokenWithSpan]) -> Result<Vec<AssignedColumn>, ParseError> {
        let known = self.table.declared_columns();
        let mut columns: Vec<AssignedColumn> = Vec::new();
        for token in names {
            let name = name_of(token);
            let shown = field_name(&name);
            let Some(column) = known.iter().find(|column| field_name(&column.name) == shown) else {
                let table = field_name(&self.table.name);
                return invalid(token, &format!("column \"{shown}\" of relation \"{table}\" does not exist"));
            };
            if columns.iter().any(|earlier| earlier.name == column.name) {
                return invalid(token, &format!("column \"{shown}\" specified more than once"));
            }
            columns.push(assigned(column));
        }
        Ok(columns)
    }

    fn inserted(&self, names: &[&TokenWithSpan], source: Tokens<'_>) -> Result<StandardQuery, ParseError> {
        let columns = match names {
            [] => self.table.declared_columns().into_iter().map(assigned).collect(),
            _ => self.columns(names)?,
        };
        let mut query = self.query();
        let rows =
            source.split_first().filter(|_| starts_with(source, "VALUES")).map(|(_, rows)| items(rows));
        let is_row = |row: &Tokens<'_>| matches!(row, [first, .., last] if first.token == Token::LParen && last.token == Token::RParen);
        match rows.filter(|rows| rows.iter().all(is_row)) {
            Some(rows) => {
                for (number, row) in rows.into_iter().enumerate() {
                    check_length(row, MAX_TOKENS)?;
                    query.sql(if number == 0 { "VALUES" } else { "," })?;
                    query.written(&row[..1]);
                    for (position, value) in items(&row[1..row.len() - 1]).into_iter().enumerate() {
                        if position > 0 {
                            query.tokens.push(TokenWithSpan::new(Token::Comma, self.span));
                        }
                        query.value(value, columns.get(position))?;
                    }
                    query.written(&row[row.len() - 1..]);
                }
            }
            None if source.is_empty() => {
                let first = columns.first().and_then(|column| self.table.default_of(&column.name));
                query.sql(&format!("SELECT {}", first.unwrap_or("NULL")))?;
            }
            None => {
                check_length(source, MAX_TOKENS)?;
                query.written(source);
            }
        }
        query.finish(columns)
    }

    /// Starts the query of the rows that a statement changes. It ends within `FROM`.
    fn selected(
        &self,
        selection: &Selection<'_>,
        columns: &[AssignedColumn],
        needs_values: bool,
    ) -> Result<QueryBuilder<'_>, ParseError> {
        let mut query = self.query();
        query.sql("SELECT")?;
        for (assignment, column) in selection.assignments.iter().zip(columns) {
            check_length(assignment.value, MAX_TOKENS)?;
            query.sql("(")?.value(assignment.value, Some(column))?.sql("),")?;
        }
        let count = if needs_values { usize::MAX } else { self.table.schema.key().count() };
        let own = self.table.schema.columns.iter().take(count);
        let own: Vec<String> = own.map(|column| format!("{}.{}", self.alias, quoted(&column.name))).collect();
        own.iter().enumerate().try_for_each(|(position, column)| {
            query.sql(if position == 0 { "" } else { "," })?.sql(column).map(drop)
        })?;
        query.sql(&format!("FROM PUBLIC.{} AS {}", quoted(&self.table.name), self.alias))?;
        Ok(query)
    }

    fn assigned_by(&self, selection: &Selection<'_>) -> Result<Vec<AssignedColumn>, ParseError> {
        self.columns(&selection.assignments.iter().map(|assignment| assignment.column).collect::<Vec<_>>())
    }

    fn changed(&self, selection: &Selection<'_>, needs_values: bool) -> Result<StandardQuery, ParseError> {
        let columns = self.assigned_by(selection)?;
        let mut query = self.selected(selection, &columns, needs_values)?;
        if let Some(others) = selection.others {
            query.sql(",")?.written(others);
        }
        if let Some(condition) = selection.condition {
            query.sql("WHERE (")?.written(condition).sql(")")?;
        }
        query.finish(columns)
    }

    fn conflict(&self, clause: Option<ConflictClause<'_>>) -> Result<Conflict, ParseError> {
        let Some(ConflictClause { columns: names, constraint, update }) = clause else {
            return Ok(Conflict::Fail);
        };
        let own_constraint = format!("{}_pkey", field_name(&self.table.name));
        if let Some(other) = constraint.filter(|name| field_name(&name_of(name)) != own_constraint) {
            return invalid(
                other,
                &format!("there is no unique constraint of this name; the primary key is {own_constraint}"),
            );
        }
        let columns = self.columns(&names)?;
        let keys: Vec<&Column> = self.table.schema.key().collect();
        let is_key = columns.len() == keys.len()
            && keys.iter().all(|key| columns.iter().any(|column| column.name == key.name));
        if let Some(first) = names.first().filter(|_| !is_key) {
            return invalid(
                first,
                "there is no unique constraint matching the ON CONFLICT specification; name the primary key",
            );
        }
        let Some(selection) = update else { return Ok(Conflict::Skip) };
        let columns = self.assigned_by(&selection)?;
        let mut query = self.selected(&selection, &columns, true)?;
        query.sql(&format!(", {} AS excluded WHERE true", quoted(EXCLUDED_ROWS)))?;
        for key in keys.iter().filter(|key| !self.table.is_hidden(&key.name)) {
            query.sql(&format!("AND {0}.{1} = excluded.{1}", self.alias, quoted(&key.name)))?;
        }
        if let Some(condition) = selection.condition {
            query.sql("AND (")?.written(condition).sql(")")?;
        }
        query.finish(columns).map(|query| Conflict::Update(Box::new(query)))
    }

    fn returned(&self, list: Tokens<'_>) -> Result<StandardQuery, ParseError> {
        let from = format!("FROM {} AS {}", quoted(RETURNED_ROWS), self.alias);
        self.query().sql("SELECT")?.written(list).sql(&from)?.finish(Vec::new())
    }
}

fn check_length(tokens: Tokens<'_>, limit: usize) -> Result<(), ParseError> {
    match tokens.get(limit) {
        Some(token) => {
            invalid(token, &format!("the statement has more than {limit} tokens; split it, or use COPY"))
        }
        None => Ok(()),
    }
}

fn postgres_settings(settings: QuerySettings) -> QuerySettings {
    QuerySettings { dialect: Dialect::Postgres, ..settings }
}

/// Returns the query that computes the defaults of some columns, `row_count` times.
pub fn default_values(
    table: &Source,
    columns: &[&Column],
    row_count: usize,
    settings: QuerySettings,
) -> Result<StandardQuery, ParseError> {
    let columns: Vec<AssignedColumn> = columns.iter().copied().map(assigned).collect();
    let values: Vec<&str> =
        columns.iter().map(|column| table.default_of(&column.name).unwrap_or("NULL")).collect();
    let text = format!("SELECT ({}) FROM generate_series(1, {row_count}) AS `$rows`;", values.join("), ("));
    let mut query = StandardQuery::read(&text, postgres_settings(settings))?;
    query.bindings.assigned = columns;
    Ok(query)
}

impl DataChange {
    /// Plans one statement that ends with a semicolon. Its expressions have the `postgres` dialect.
    ///
    /// # Errors
    /// [`ParseError`] if the syntax is invalid, or the table or an assigned column does not exist.
    pub fn read(text: &str, settings: QuerySettings, catalog: &Catalog) -> Result<Self, ParseError> {
        let tokens = all_tokens(text, Dialect::Postgres)?;
        check_length(&tokens, MAX_VALUES_TOKENS)?;
        let ChangeSyntax { table: name, alias, action, returning } = syntax::parse(&tokens)?;
        let values_length = if let Action::Insert { source, .. } = &action { source.len() } else { 0 };
        check_length(&tokens[values_length..], MAX_TOKENS)?;
        // Over REST, `CREATE TABLE "name"` keeps the lower case.
        let Some(table) =
            catalog.source(&name_of(name)).or_else(|| catalog.source(&field_name(&name_of(name))))
        else {
            let shown = field_name(&name_of(name));
            return match catalog.plain_view(&name_of(name)) {
                Some(_) => invalid(name, &format!("cannot change view \"{shown}\"")),
                None => invalid(name, &format!("relation \"{shown}\" does not exist")),
            };
        };
        let settings = postgres_settings(settings);
        let planner = Planner { table, alias: quoted(&name_of(alias)), span: name.span, settings, catalog };
        let (kind, rows) = match action {
            Action::Insert { columns, source, conflict } => {
                let kind = ChangeKind::Insert {
                    has_column_list: !columns.is_empty(),
                    conflict: planner.conflict(conflict)?,
                };
                (kind, planner.inserted(&columns, source)?)
            }
            Action::Update(selection) => (ChangeKind::Update, planner.changed(&selection, true)?),
            Action::Delete(selection) => {
                (ChangeKind::Delete, planner.changed(&selection, returning.is_some())?)
            }
            Action::Truncate => (ChangeKind::Truncate, planner.changed(&Selection::default(), false)?),
        };
        let returning = returning.map(|list| planner.returned(list)).transpose()?;
        Ok(Self { table: Arc::clone(table), kind, rows, returning })
    }

    /// Returns its queries. That of `RETURNING` is the last.
    pub fn queries(&self) -> impl Iterator<Item = &StandardQuery> {
        let on_conflict = match &self.kind {
            ChangeKind::Insert { conflict: Conflict::Update(query), .. } => Some(&**query),
            _ => None,
        };
        [&self.rows].into_iter().chain(on_conflict).chain(&self.returning)
    }
}
