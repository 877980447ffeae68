//! Resolves and plans the `SELECT` list, and reports key columns that are missing from it.

use std::collections::BTreeSet;
use std::sync::Arc;

use tidemill_sql_core::schema::{Column, Schema, SqlType, is_system, is_window_bound, starred};

use super::aliases::Aliases;
use super::sources::Sources;
use crate::ast::{Expression, ExpressionKind, SelectItem, Span};
use crate::expressions::{AnalysisError, Scope, compile};
use crate::plan::{Node, Step};

/// A projected column: its name, and its expression over the input rows.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct ProjectedColumn {
    pub(super) name: Arc<str>,
    pub(super) expression: Expression,
}

/// The `SELECT` list as written, with column references qualified by their sources.
pub(super) struct Selection {
    pub(super) items: Vec<SelectItem>,
}

/// Returns an unqualified column reference.
pub(super) fn column(name: &Arc<str>) -> Expression {
    let kind = ExpressionKind::Column { source: None, name: Arc::clone(name) };
    Expression { kind, span: Span::default() }
}

impl Selection {
    /// Qualifies the items and generates missing aliases.
    pub(super) fn new(items: &[SelectItem], sources: &Sources) -> Result<Self, AnalysisError> {
        let mut aliases = Aliases::new(sources.list.iter().map(|known| &known.source.schema));
        let mut named = Vec::with_capacity(items.len());
        for item in items {
            named.push(match item {
                SelectItem::Expression { expression, alias } => {
                    let expression = sources.qualified(expression)?;
                    let alias = match (alias, &expression.kind) {
                        (Some(alias), _) => Arc::clone(alias),
                        (None, ExpressionKind::Column { source: Some(source), name })
                            if sources.with_column(name).len() > 1 =>
                        {
                            super::sources::joined_name(source, name)
                        }
                        (None, ExpressionKind::Column { name, .. }) => Arc::clone(name),
                        (None, _) => aliases.for_expression(&expression),
                    };
                    SelectItem::Expression { expression, alias: Some(alias) }
                }
                SelectItem::AllFields(base) => SelectItem::AllFields(sources.qualified(base)?),
                all @ SelectItem::All { .. } => all.clone(),
            });
        }
        Ok(Self { items: named })
    }

    /// Returns whether an expression is selected, explicitly or through a `*`.
    pub(super) fn contains(&self, expression: &Expression) -> bool {
        self.items.iter().any(|item| match (item, &expression.kind) {
            (SelectItem::All { source: None, .. }, _) => true,
            (SelectItem::All { source, .. }, ExpressionKind::Column { source: of, .. }) => source == of,
            (SelectItem::Expression { expression: selected, .. }, _) => selected == expression,
            (SelectItem::AllFields(base), ExpressionKind::Dereference { base: of, .. }) => *base == **of,
            _ => false,
        })
    }

    /// Returns the projected columns, with `*` expanded against `input`.
    pub(super) fn resolved(
        &self,
        input: &Node,
        sources: &Sources,
    ) -> Result<Vec<ProjectedColumn>, AnalysisError> {
        let mut selected = Vec::new();
        for item in &self.items {
            match item {
                SelectItem::Expression { expression, alias } => selected.push(ProjectedColumn {
                    name: alias.clone().unwrap_or_else(|| "KSQL_COL_0".into()),
                    expression: sources.plain(expression),
                }),
                SelectItem::All { source, span } => {
                    let names = star(input, sources, source.as_deref());
                    selected.extend(names.iter().map(|name| ProjectedColumn {
                        name: Arc::clone(name),
                        expression: Expression { span: *span, ..column(name) },
                    }));
                }
                SelectItem::AllFields(base) => selected.extend(fields(&sources.plain(base), &input.schema)?),
            }
        }
        Ok(selected)
    }
}

/// Returns the columns of `*`, or of `source.*`.
fn star(input: &Node, sources: &Sources, source: Option<&str>) -> Vec<Arc<str>> {
    if !sources.is_join() {
        return starred(&input.schema);
    }
    if source.is_none() && matches!(input.step, Step::SelectKey { .. }) {
        // After PARTITION BY, `*` expands to all columns, including pseudo columns.
        return input.schema.value().map(|column| Arc::clone(&column.name)).collect();
    }
    let mut names = Vec::new();
    for known in sources.list.iter().filter(|known| source.is_none_or(|source| source == &*known.alias)) {
        names.extend(
            starred(&known.schema).iter().map(|name| super::sources::joined_name(&known.alias, name)),
        );
    }
    // A synthetic join key comes first.
    let synthetic = input.schema.key().filter(|key| source.is_none() && !names.contains(&key.name));
    let synthetic: Vec<Arc<str>> = synthetic.map(|key| Arc::clone(&key.name)).collect();
    [synthetic, names].concat()
}

fn fields(base: &Expression, schema: &Schema) -> Result<Vec<ProjectedColumn>, AnalysisError> {
    let values: Vec<Column> = schema.value().cloned().collect();
    let kind = compile(base, &Scope::new(&values))?.kind;
    let Some(SqlType::Struct(fields)) = kind else {
        return Err(AnalysisError::at(base.span, format!("Column {base} is not a STRUCT type.")));
    };
    let field = |field: &tidemill_sql_core::schema::StructField| {
        let kind =
            ExpressionKind::Dereference { base: Box::new(base.clone()), field: Arc::clone(&field.name) };
        ProjectedColumn { name: Arc::clone(&field.name), expression: Expression { kind, span: base.span } }
    };
    Ok(fields.iter().map(field).collect())
}

/// Returns the type of an expression over the value columns of a schema.
pub(super) fn type_of(expression: &Expression, schema: &Schema) -> Result<SqlType, AnalysisError> {
    let values: Vec<Column> = schema.value().cloned().collect();
    type_in(expression, &Scope::new(&values))
}

fn type_in(expression: &Expression, scope: &Scope<'_>) -> Result<SqlType, AnalysisError> {
    let kind = compile(expression, scope)?.kind;
    let message = "Can't infer a type of null. Please explicitly cast it to a required type, e.g. CAST(null AS VARCHAR).";
    kind.ok_or_else(|| AnalysisError::at(expression.span, message))
}

/// Plans the final projection of a query without aggregates. Key columns stay in the key, under their
/// aliases.
pub(super) fn project(input: Node, selected: Vec<ProjectedColumn>) -> Result<Node, AnalysisError> {
    let key_of = |selected: &ProjectedColumn| match &selected.expression.kind {
        ExpressionKind::Column { name, .. } => input.schema.key().find(|key| key.name == *name),
        _ => None,
    };
    let mut keys: Vec<Column> = Vec::new();
    for key in input.schema.key() {
        let names: BTreeSet<&Arc<str>> = selected
            .iter()
            .filter(|selected| key_of(selected) == Some(key))
            .map(|selected| &selected.name)
            .collect();
        if names.len() > 1 {
            let names: Vec<String> = names.iter().map(ToString::to_string).collect();
            let message = format!(
                "The projection contains a key column (`{}`) more than once, aliased as: {}.\nEach key column must only be in the \
                 projection once. If you intended to copy the key into the value, then consider using the AS_VALUE function to \
                 indicate which key reference should be copied.",
                key.name,
                joined_with_and(&names)
            );
            let last = selected.iter().rfind(|selected| key_of(selected) == Some(key));
            let span = last.map(|last| last.expression.span).unwrap_or_default();
            return Err(AnalysisError::at(span, message));
        }
        keys.extend(names.first().map(|name| Column::key(Arc::clone(name), key.kind.clone())));
    }
    let is_bound = |selected: &ProjectedColumn| {
        let is_same = matches!(&selected.expression.kind, ExpressionKind::Column { name, .. } if *name == selected.name);
        is_same && is_window_bound(&selected.name)
    };
    let values: Vec<ProjectedColumn> = selected
        .iter()
        .filter(|selected| key_of(selected).is_none() && !is_bound(selected))
        .cloned()
        .collect();
    select(input, keys, values)
}

/// Adds a projection step. It computes the value columns, and can only rename the key columns.
pub(super) fn select(
    input: Node,
    keys: Vec<Column>,
    values: Vec<ProjectedColumn>,
) -> Result<Node, AnalysisError> {
    let known: Vec<Column> = input.schema.value().cloned().collect();
    let scope = Scope::new(&known);
    let typed = |selected: &ProjectedColumn| {
        Ok(Column::value(Arc::clone(&selected.name), type_in(&selected.expression, &scope)?))
    };
    let columns = values.iter().map(typed).collect::<Result<Vec<Column>, AnalysisError>>()?;
    // A change event distinguishes a row without values from a deleted row, so a link table needs no value
    // column.
    if columns.is_empty() && !input.sources().iter().all(|source| source.has_change_events()) {
        return Err(AnalysisError::new("The projection contains no value columns."));
    }
    let schema = Schema { columns: keys.into_iter().chain(columns).collect() };
    let kind = input.kind;
    let key_format = input.key_format.clone();
    let values = values.into_iter().map(|selected| selected.expression).collect();
    Ok(Node { step: Step::Select { input: Box::new(input), values }, schema, kind, key_format })
}

/// Rejects reserved and duplicate column names.
pub(super) fn check_names(selection: &Selection, schema: &Schema) -> Result<(), AnalysisError> {
    for item in &selection.items {
        let SelectItem::Expression { expression, alias: Some(alias) } = item else { continue };
        if !is_system(&alias.to_ascii_uppercase()) {
            continue;
        }
        let is_itself = matches!(&expression.kind, ExpressionKind::Column { name, .. } if name.eq_ignore_ascii_case(alias));
        return Err(AnalysisError::at(
            expression.span,
            if is_itself {
                format!("Reserved column name in select: `{alias}`. Please remove or alias the column.")
            } else {
                format!("`{alias}` is a reserved column name. You cannot use it as an alias for a column.")
            },
        ));
    }
    let mut seen = BTreeSet::new();
    let twice: BTreeSet<String> = schema
        .columns
        .iter()
        .filter(|column| !seen.insert(&column.name))
        .map(|column| format!("`{}`", column.name))
        .collect();
    let is_key = |name: &String| schema.key().any(|key| format!("`{}`", key.name) == *name);
    if twice.is_empty() {
        return Ok(());
    }
    let what = if twice.iter().any(is_key) {
        "Value columns clash with key columns"
    } else {
        "Duplicate value columns found in schema"
    };
    let is_twice = |item: &&SelectItem| match item {
        SelectItem::Expression { alias: Some(alias), .. } => twice.contains(&format!("`{alias}`")),
        _ => false,
    };
    let span = selection.items.iter().rfind(is_twice).map(SelectItem::span).unwrap_or_default();
    let names: Vec<&str> = twice.iter().map(String::as_str).collect();
    Err(AnalysisError::at(span, format!("{what}: {}", names.join(", "))))
}

/// Formats a list as `a, b and c`.
pub(super) fn joined_with_and(texts: &[String]) -> String {
    joined_with(texts, "and")
}

fn joined_with(texts: &[String], word: &str) -> String {
    match texts {
        [] => String::new(),
        [one] => one.clone(),
        [first @ .., last] => format!("{} {word} {last}", first.join(", ")),
    }
}

/// Returns the error for key expressions that are missing from the projection.
pub(super) fn missing_key(sink: &str, what: &str, keys: &[Expression], needs_all: bool) -> AnalysisError {
    let texts: Vec<String> = keys.iter().map(ToString::to_string).collect();
    let plural = |count: bool| if count { "s" } else { "" };
    let several = texts.len() != 1;
    let joined = joined_with(&texts, if needs_all { "and" } else { "or" });
    let example = if needs_all { texts.join(", ") } else { texts.first().cloned().unwrap_or_default() };
    AnalysisError::new(format!(
        "Key{} missing from projection (ie, SELECT). \nThe query used to build `{sink}` must include the {what}{} {joined} in its \
         projection (eg, SELECT {example}...).",
        plural(needs_all && several),
        plural(several),
    ))
}

/// Returns the error for a synthetic join key that is missing from the projection.
pub(super) fn missing_synthetic_key(sink: &str, key: &Expression) -> AnalysisError {
    AnalysisError::new(format!(
        "Key missing from projection (ie, SELECT). See https://cnfl.io/2LV7ouS.\nThe query used to build `{sink}` must include the join \
         expression {key} in its projection (eg, SELECT {key}...).\n{key} was added as a synthetic key column because the join \
         criteria did not match any source column. This expression must be included in the projection and may be aliased. "
    ))
}
