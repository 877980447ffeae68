//! The names that an expression can refer to, and what a `SELECT` collects from its expressions.

use datafusion::logical_expr::Expr;
use datafusion::sql::sqlparser::ast::{self, Ident};
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::suggestion::word_suggestion;

use super::binder::{Binder, Bound, PlanColumn, Positioned, error};
use super::spelling::{catalog_name, means, spelled};
use super::typed::Typed;

const SCHEMAS: [&str; 3] = ["PUBLIC", "PG_CATALOG", super::parser::INFORMATION_SCHEMA];
/// The functions without parentheses that are parsed as names.
const CONNECTION_WORDS: [&str; 3] = ["CURRENT_ROLE", "CURRENT_SCHEMA", "USER"];

/// A column under the name that the query gives it.
#[derive(Debug, Clone)]
pub(super) struct NamedColumn {
    pub(super) name: String,
    pub(super) column: PlanColumn,
    /// Whether `*` omits it, as it does `ROWTIME`.
    pub(super) is_hidden: bool,
    /// The literal that a `SELECT` has in this place, whose type a set operation may still decide.
    pub(super) literal: Option<Typed>,
}

impl NamedColumn {
    pub(super) fn new(name: &str, column: PlanColumn) -> Self {
        Self { name: name.to_owned(), column, is_hidden: false, literal: None }
    }
}

/// A table, subquery or function in `FROM`.
#[derive(Debug, Clone)]
pub(super) struct Range {
    pub(super) name: String,
    pub(super) columns: Vec<NamedColumn>,
    /// The ids of the columns of its primary key; none if it has no key.
    pub(super) key: Vec<String>,
    /// Whether its name alone means its only column instead of a row, as for a function that returns a scalar.
    pub(super) is_scalar: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Scope {
    pub(super) ranges: Vec<Range>,
    /// The columns that need no qualifier, in the order of `*`.
    pub(super) columns: Vec<NamedColumn>,
}

impl Scope {
    pub(super) fn of(range: Range) -> Self {
        Self { columns: range.columns.clone(), ranges: vec![range] }
    }

    pub(super) fn joined(&self, other: &Self) -> Bound<Self> {
        let is_repeated = |range: &&Range| {
            !range.name.is_empty() && self.ranges.iter().any(|known| known.name == range.name)
        };
        if let Some(range) = other.ranges.iter().find(is_repeated) {
            return error(format!("table name \"{}\" specified more than once", field_name(&range.name)));
        }
        Ok(Self {
            ranges: [&self.ranges[..], &other.ranges].concat(),
            columns: [&self.columns[..], &other.columns].concat(),
        })
    }
}

/// Finds the only column with a name. Of those that the name can mean, a visible one is preferred, and then one with the
/// same spelling.
pub(super) fn find<'c>(columns: &'c [NamedColumn], name: &str) -> Bound<Option<&'c NamedColumn>> {
    let rank = |column: &NamedColumn| (column.is_hidden, column.name != name);
    let candidates = columns.iter().filter(|column| means(name, &column.name));
    let best = candidates.clone().map(rank).min();
    let mut found = candidates.filter(|column| Some(rank(column)) == best);
    match (found.next(), found.next()) {
        (Some(_), Some(_)) => error(format!("column reference \"{}\" is ambiguous", shown(name))),
        (found, _) => Ok(found),
    }
}

/// Returns a name as Postgres spells it.
pub(super) fn shown(name: &str) -> String {
    if catalog_name(name) == name { field_name(name) } else { catalog_name(name).to_owned() }
}

fn missing_range<T>(name: &str) -> Bound<T> {
    error(format!("missing FROM-clause entry for table \"{}\"", field_name(name)))
}

fn missing_column<T>(name: &str, columns: &[NamedColumn]) -> Bound<T> {
    let known: Vec<String> =
        columns.iter().filter(|column| !column.is_hidden).map(|column| shown(&column.name)).collect();
    let name = shown(name);
    error(format!(
        "column \"{name}\" does not exist.{}",
        word_suggestion(&name, known.iter().map(String::as_str))
    ))
}

/// The part of a `SELECT` that is being bound. Each allows the calls that the next one does.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Clause {
    /// `WHERE`, `ON`, `GROUP BY`, or the argument of an aggregate.
    #[default]
    Row,
    /// `HAVING`, or the argument of a window function. It allows aggregates.
    Group,
    /// A conditional expression or the argument of a set-returning function. It also allows window functions.
    Window,
    /// The select list or `ORDER BY`. It also allows set-returning functions.
    Output,
}

/// A call that a later plan node computes, and the column that then holds its result.
#[derive(Debug, Clone)]
pub(super) struct Deferred {
    pub(super) call: Expr,
    pub(super) column: PlanColumn,
}

impl Deferred {
    pub(super) fn named(&self) -> Expr {
        self.call.clone().alias(&self.column.id)
    }
}

/// An `array_agg` without `ORDER BY` whose order shows in the result.
#[derive(Debug, Clone)]
pub(super) struct UnorderedList {
    pub(super) element: Typed,
    /// The column of the call.
    pub(super) result: Expr,
}

/// A call of `GROUPING`.
#[derive(Debug, Clone)]
pub(super) struct GroupingCall {
    pub(super) arguments: Vec<Expr>,
    pub(super) column: PlanColumn,
}

/// One `SELECT`.
#[derive(Default)]
pub(super) struct Level<'a> {
    pub(super) scope: Scope,
    pub(super) clause: Clause,
    pub(super) named_windows: &'a [ast::NamedWindowDefinition],
    /// The items of the select list, which `HAVING` and `QUALIFY` may name if no column has that name.
    pub(super) aliases: Vec<(String, Typed)>,
    pub(super) aggregates: Vec<Deferred>,
    pub(super) unordered_lists: Vec<UnorderedList>,
    pub(super) groupings: Vec<GroupingCall>,
    pub(super) windows: Vec<Deferred>,
    /// The arrays of set-returning functions. Each column holds one element.
    pub(super) sets: Vec<Deferred>,
}

impl<'a> Binder<'a> {
    /// Binds within a level that has only a scope.
    pub(super) fn in_scope<T>(&mut self, scope: Scope, bind: impl FnOnce(&mut Self) -> Bound<T>) -> Bound<T> {
        self.levels.push(Level { scope, ..Level::default() });
        let bound = bind(self);
        self.levels.pop();
        bound
    }

    /// Binds with no more than the calls that `clause` allows.
    pub(super) fn limited_to<T>(
        &mut self,
        clause: Clause,
        bind: impl FnOnce(&mut Self) -> Bound<T>,
    ) -> Bound<T> {
        let outer = self.level().clause;
        self.level().clause = outer.min(clause);
        let bound = bind(self);
        self.level().clause = outer;
        bound
    }

    /// Refers to a column of the level at `depth`.
    pub(super) fn reference(&self, column: &PlanColumn, depth: usize) -> Typed {
        if depth + 1 == self.levels.len() {
            column.typed()
        } else {
            Typed::new(self.outer_reference(&column.id), column.kind.clone())
        }
    }

    /// Finds a range and the depth of its level.
    pub(super) fn range(&self, name: &str) -> Option<(&Range, usize)> {
        let mut levels = self.levels.iter().enumerate().rev();
        levels.find_map(|(depth, level)| {
            Some((level.scope.ranges.iter().find(|range| means(name, &range.name))?, depth))
        })
    }

    /// Returns the columns of `range.*`.
    pub(super) fn columns_of(&self, name: &str) -> Bound<Vec<(String, Typed)>> {
        let Some((range, depth)) = self.range(name) else { return missing_range(name) };
        let visible = range.columns.iter().filter(|column| !column.is_hidden);
        Ok(visible.map(|named| (named.name.clone(), self.reference(&named.column, depth))).collect())
    }

    /// Resolves `column`, `range`, `range.column` or `public.range.column`. Further names select fields.
    pub(super) fn named(&mut self, names: &[Ident]) -> Bound<Typed> {
        let is_range = |name: &Ident| self.range(&name.value).is_some();
        let (value, fields) = match names {
            [schema, range, name, fields @ ..] if SCHEMAS.contains(&&*schema.value) && is_range(range) => {
                (self.qualified(&range.value, name)?, fields)
            }
            [range, name, fields @ ..] if is_range(range) => (self.qualified(&range.value, name)?, fields),
            [name] => (self.unqualified(&spelled(name))?, &[][..]),
            [name, fields @ ..] => {
                (self.unqualified(&name.value).or_else(|_| missing_range(&name.value))?, fields)
            }
            [] => return error("a name is missing"),
        };
        if let (Expr::Column(column) | Expr::OuterReferenceColumn(_, column), Some(first)) =
            (&value.expr, names.first())
        {
            self.references.insert(column.name.clone(), first.span);
        }
        fields.iter().try_fold(value, |row, field| self.field(row, &field.value))
    }

    pub(super) fn qualified(&self, range: &str, name: &Ident) -> Bound<Typed> {
        let Some((range, depth)) = self.range(range) else { return missing_range(range) };
        match find(&range.columns, &spelled(name))? {
            Some(found) => Ok(self.reference(&found.column, depth)),
            None => missing_column(&spelled(name), &range.columns).at_span(&|| name.span),
        }
    }

    /// A column of an inner level hides one of an outer level.
    pub(super) fn unqualified(&mut self, name: &str) -> Bound<Typed> {
        for (depth, level) in self.levels.iter().enumerate().rev() {
            if let Some(found) = find(&level.scope.columns, name)? {
                return Ok(self.reference(&found.column, depth));
            }
        }
        self.alias_or_row(name)?.map_or_else(|| missing_column(name, &self.level().scope.columns), Ok)
    }

    fn alias_or_row(&mut self, name: &str) -> Bound<Option<Typed>> {
        if let Some((_, typed)) = self.level().aliases.iter().find(|(alias, _)| means(name, alias)).cloned() {
            return self.copy(&typed).map(Some);
        }
        match self.range(name) {
            None if CONNECTION_WORDS.contains(&name) => {
                self.scalar_call(&name.to_lowercase(), Vec::new()).map(Some)
            }
            None => Ok(None),
            Some((range, depth)) if range.is_scalar => {
                Ok(Some(self.reference(&range.columns[0].column, depth)))
            }
            Some(_) => self.whole_row(name).map(Some),
        }
    }

    /// Returns the row of a range. It is NULL where an outer join has padded the range.
    pub(super) fn whole_row(&mut self, name: &str) -> Bound<Typed> {
        let columns = self.columns_of(name)?;
        let (range, depth) = self.range(name).expect("the range has columns");
        let marker = range
            .columns
            .iter()
            .find(|column| column.name == PRESENCE)
            .map(|marker| self.reference(&marker.column, depth));
        let row = self.row(columns)?;
        self.row_types.push(row.settled_kind());
        let Some(marker) = marker else { return Ok(row) };
        Ok(Typed { expr: datafusion::logical_expr::when(marker.expr, row.expr).end()?, kind: row.kind })
    }
}

/// The name of a hidden column that is true in every row of a range, and so NULL where a join has padded it.
pub(super) const PRESENCE: &str = "";
