//! Resolves the names and constants of a seek query. Wherever a dialect has a rule that is not repeated here, the result is
//! `None`, and the planner runs the query.

use std::collections::BTreeSet;
use std::sync::Arc;

use datafusion::logical_expr::Operator;
use datafusion::sql::sqlparser::ast::Ident;
use datafusion::sql::sqlparser::tokenizer::{Span, Word};
use tidemill_sql_core::exact::{TimeZone, parse_text};
use tidemill_sql_core::schema::{Column, ExactType, SqlType, is_pseudo};
use tidemill_sql_core::value::{Decimal, Rounding, Value};
use tidemill_sql_ksql::analyzer::SelectedColumn;
use tidemill_sql_ksql::catalog::{Catalog, Source};

use super::syntax::{ColumnName, Comparison, Constant, OrderKey, SeekSyntax, SelectItem};
use super::{SeekQuery, SortColumn};
use crate::bindings::Parameter;
use crate::columns::{arrow_type, sql_type};
use crate::context::check_unique;
use crate::postgres::{catalog_name, folded, means, spelled};
use crate::row_seek::{ColumnCondition, ValueRange, is_seekable};
use crate::source_table::visible_columns;
use crate::statement::QuerySettings;

/// A column of the result.
struct Output {
    /// As the query spells it.
    name: String,
    /// The position among the columns of the view.
    column: usize,
}

struct Binder<'a> {
    settings: &'a QuerySettings,
    parameters: &'a [Parameter],
    source: &'a Source,
    /// The name that qualifies a column.
    range_name: String,
    columns: Vec<Column>,
}

/// Returns a name in the catalog's case.
fn folded_name(word: &Word, settings: &QuerySettings) -> Ident {
    let word =
        if settings.dialect.is_ksqldb() { crate::statement::in_case(word.clone()) } else { folded(word) };
    Ident { value: word.value, quote_style: word.quote_style, span: Span::empty() }
}

pub(super) fn bind(
    syntax: &SeekSyntax<'_>,
    settings: &QuerySettings,
    parameters: &[Parameter],
    catalog: &Catalog,
) -> Option<SeekQuery> {
    let source =
        catalog.source(&folded_name(syntax.source, settings).value).filter(|source| source.is_view())?;
    let binder = Binder {
        settings,
        parameters,
        source,
        range_name: folded_name(syntax.alias.unwrap_or(syntax.source), settings).value,
        columns: visible_columns(source, settings.dialect, &BTreeSet::new()),
    };
    if binder.is_key_lookup(syntax) {
        return None;
    }
    let outputs = binder.outputs(&syntax.items)?;
    let results: Vec<SelectedColumn> =
        outputs.iter().map(|output| binder.result_column(output)).collect::<Option<_>>()?;
    if settings.dialect.is_ksqldb() {
        check_unique(&results).ok()?;
    }
    let conditions =
        syntax.comparisons.iter().map(|comparison| binder.condition(comparison)).collect::<Option<_>>()?;
    let order = syntax.order.iter().map(|key| binder.sort_column(key, &outputs)).collect::<Option<_>>()?;
    let count = |constant: &Constant<'_>| usize::try_from(binder.integer(constant)?).ok();
    Some(SeekQuery {
        source: Arc::clone(&source.name),
        results,
        selected: outputs.iter().map(|output| output.column).collect(),
        conditions,
        order,
        offset: syntax.offset.as_ref().map_or(Some(0), count)?,
        limit: if let Some(limit) = &syntax.limit { Some(count(limit)?) } else { None },
        columns: binder.columns,
    })
}

impl Binder<'_> {
    fn is_ksqldb(&self) -> bool {
        self.settings.dialect.is_ksqldb()
    }

    fn name(&self, word: &Word) -> String {
        let name = folded_name(word, self.settings);
        if self.is_ksqldb() { name.value } else { spelled(&name) }
    }

    fn means(&self, written: &str, known: &str) -> bool {
        if self.is_ksqldb() { written == known } else { means(written, known) }
    }

    fn position(&self, column: ColumnName<'_>) -> Option<usize> {
        let name = self.name(column.name);
        let has_other_qualifier =
            column.qualifier.is_some_and(|qualifier| self.name(qualifier) != self.range_name);
        if has_other_qualifier || is_pseudo(&name) {
            return None;
        }
        let mut found =
            (0..self.columns.len()).filter(|position| self.means(&name, &self.columns[*position].name));
        found.next().filter(|_| found.next().is_none())
    }

    /// Returns whether the query may be a key lookup of ksqlDB's engine, whose response marks the key columns.
    fn is_key_lookup(&self, syntax: &SeekSyntax<'_>) -> bool {
        let key = self.source.schema.record_key();
        let names_key = |comparison: &Comparison<'_>| {
            let Some(column) = self.position(comparison.column).map(|position| &self.columns[position])
            else {
                return false;
            };
            let is_literal = match &comparison.constants[..] {
                _ if comparison.is_list => false,
                [Constant::Number(_)] => matches!(column.kind, SqlType::Integer | SqlType::Bigint),
                [Constant::Text(_)] => column.kind.is_text(),
                _ => false,
            };
            comparison.operator == Operator::Eq
                && is_literal
                && key.iter().any(|part| part.name == column.name)
        };
        syntax.order.is_empty()
            && syntax.offset.is_none()
            && syntax.comparisons.len() == key.len()
            && syntax.comparisons.iter().all(names_key)
    }

    /// Returns whether the dialect sees the stored values of a column.
    fn is_stored(&self, column: &Column) -> bool {
        self.source.schema.find(&column.name).is_some_and(|stored| stored.kind == column.kind)
    }

    fn seekable_position(&self, position: usize) -> Option<usize> {
        let column = &self.columns[position];
        (is_seekable(&column.kind) && self.is_stored(column)).then_some(position)
    }

    fn outputs(&self, items: &[SelectItem<'_>]) -> Option<Vec<Output>> {
        let mut outputs = Vec::new();
        for item in items {
            match item {
                SelectItem::All => {
                    for (column, Column { name, .. }) in self.columns.iter().enumerate() {
                        outputs.push(Output { name: (!is_pseudo(name)).then(|| name.to_string())?, column });
                    }
                }
                SelectItem::Column { column, alias } => {
                    outputs.push(Output {
                        name: self.name(alias.unwrap_or(column.name)),
                        column: self.position(*column)?,
                    });
                }
            }
        }
        Some(outputs)
    }

    fn result_column(&self, output: &Output) -> Option<SelectedColumn> {
        let column = Some(&self.columns[output.column]).filter(|column| self.is_stored(column))?;
        let mut result = SelectedColumn {
            name: output.name.as_str().into(),
            kind: column.kind.replacing_varchar(&SqlType::VARCHAR),
            key: None,
            keeps_case: false,
            has_rows: false,
        };
        if self.is_ksqldb() {
            return (sql_type(&arrow_type(&result.kind))? == result.kind).then_some(result);
        }
        result.name = catalog_name(&output.name).into();
        result.keeps_case = *result.name != *output.name;
        Some(result)
    }

    /// A name without a qualifier means a result column, if one has it.
    fn sort_column(&self, key: &OrderKey<'_>, outputs: &[Output]) -> Option<SortColumn> {
        let name = self.name(key.column.name);
        let mut named =
            outputs.iter().filter(|output| self.means(&name, &output.name)).map(|output| output.column);
        let own = self.position(key.column);
        let position = match named.next() {
            Some(first)
                if named.all(|other| other == first)
                    && (key.column.qualifier.is_none() || own == Some(first)) =>
            {
                first
            }
            Some(_) => return None,
            None => own?,
        };
        Some(SortColumn {
            column: self.seekable_position(position)?,
            is_descending: key.is_descending,
            nulls_first: key.nulls_first,
        })
    }

    fn condition(&self, comparison: &Comparison<'_>) -> Option<ColumnCondition> {
        let column = &self.columns[self.seekable_position(self.position(comparison.column)?)?];
        let range =
            |constant| ValueRange::of(comparison.operator, self.stored_value(constant, &column.kind)?);
        let ranges = comparison.constants.iter().map(range).collect::<Option<_>>()?;
        Some(ColumnCondition { column: Arc::clone(&column.name), ranges })
    }

    fn parameter(&self, index: usize) -> Option<(&SqlType, &Value)> {
        let Parameter { kind, value } =
            self.parameters.get(index).filter(|parameter| !parameter.value.is_null())?;
        Some((kind.as_ref()?, value))
    }

    fn integer(&self, constant: &Constant<'_>) -> Option<i64> {
        match constant {
            Constant::Number(digits) => digits.parse().ok(),
            Constant::Parameter(index) => match self.parameter(*index)? {
                (&SqlType::SMALLINT | SqlType::Integer | SqlType::Bigint, value) => value.as_bigint(),
                _ => None,
            },
            Constant::Text(_) => None,
        }
    }

    /// Returns the value of a column's type that equals a constant.
    fn stored_value(&self, constant: &Constant<'_>, kind: &SqlType) -> Option<Value> {
        use ExactType::{Timestamp, Timestamptz, Uuid};
        let is_parsed = matches!(kind, SqlType::Date | SqlType::Exact(Timestamp | Timestamptz | Uuid))
            && !self.is_ksqldb();
        match (kind, constant) {
            (&SqlType::SMALLINT | SqlType::Integer, _) => {
                self.integer(constant)?.try_into().ok().map(Value::Integer)
            }
            (SqlType::Bigint, _) => self.integer(constant).map(Value::Bigint),
            (&SqlType::Decimal { precision, scale }, Constant::Number(digits))
                if !digits.contains(['e', 'E']) =>
            {
                let number: Decimal = digits.parse().ok()?;
                number
                    .fit(precision, scale, Rounding::HalfUp)
                    .ok()
                    .filter(|stored| *stored == number)
                    .map(Value::Decimal)
            }
            (_, Constant::Text(text)) if kind.is_text() => Some(Value::text(*text)),
            (_, Constant::Text(text)) if is_parsed => {
                let zone =
                    self.settings.time_zone.as_deref().map_or(Some(TimeZone::UTC), TimeZone::of_setting)?;
                parse_text(text, kind, &zone).ok()
            }
            (_, Constant::Parameter(index)) => {
                let (own, value) = self.parameter(*index)?;
                let is_alike = own == kind && (is_parsed || *kind == SqlType::Boolean);
                (is_alike || (own.is_text() && kind.is_text())).then(|| value.clone())
            }
            _ => None,
        }
    }
}
