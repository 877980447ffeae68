//! Renames the right input of a left join with merged columns, so that `*` takes them from the left input.
//!
//! For `*`, DataFusion keeps the merged column of the input whose name sorts first. `provenance` avoids that by expanding `*`,
//! which it cannot do for a natural join, or for an input that is in parentheses or has no name.
//!
//! ```text
//! SELECT * FROM ORDERS NATURAL LEFT JOIN ITEMS   ->   SELECT * FROM ORDERS NATURAL LEFT JOIN ITEMS AS "ORDERS ITEMS"
//! ```
//!
//! The new name sorts directly after those of the preceding inputs, because a space sorts before the characters of names. An
//! input keeps its name if that sorts after them already, or if the statement uses it as a qualifier. `merged_columns` rejects the joins that remain wrong.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    Expr, Ident, Select, SelectItem, SelectItemQualifiedWildcardKind, Statement, TableAlias, TableFactor,
    TableWithJoins,
};

use super::merged_columns::{has_star, is_merging_left_join};
use super::provenance::{last, relation_name};
use super::syntax_pass::{SyntaxPass, apply};

/// Renames the inputs in a statement.
pub(super) fn rename_right_inputs(statement: &mut Statement) -> Result<(), String> {
    let mut qualifiers = Qualifiers::default();
    apply(&mut qualifiers, statement)?;
    apply(&mut RightInputRenamer { qualifiers: qualifiers.0 }, statement)
}

/// The names that qualify a column or a `*`.
#[derive(Default)]
struct Qualifiers(BTreeSet<String>);

impl SyntaxPass for Qualifiers {
    fn pre_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<String> {
        if let Expr::CompoundIdentifier(parts) = expression
            && let Some((_, qualifiers)) = parts.split_last()
        {
            self.0.extend(qualifiers.iter().map(|name| name.value.clone()));
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<String> {
        for item in &select.projection {
            if let SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::ObjectName(name), _) = item
                && let Some(name) = last(name)
            {
                self.0.insert(name.value.clone());
            }
        }
        ControlFlow::Continue(())
    }
}

struct RightInputRenamer {
    qualifiers: BTreeSet<String>,
}

impl SyntaxPass for RightInputRenamer {
    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<String> {
        if has_star(select) {
            for item in &mut select.from {
                self.rename_in(item);
            }
        }
        ControlFlow::Continue(())
    }
}

impl RightInputRenamer {
    /// Returns the greatest name of the inputs, after the renaming.
    fn rename_in(&self, item: &mut TableWithJoins) -> String {
        let mut greatest = self.greatest_name(&mut item.relation);
        for join in &mut item.joins {
            let mut name = self.greatest_name(&mut join.relation);
            if let TableFactor::Table { alias, .. } | TableFactor::Derived { alias, .. } = &mut join.relation
                && is_merging_left_join(&join.join_operator)
                && name <= greatest
                && !self.qualifiers.contains(&name)
            {
                name = format!("{greatest} {name}");
                let name = Ident::with_quote('"', &name);
                match alias {
                    Some(alias) => alias.name.value = name.value,
                    None => *alias = Some(TableAlias { explicit: true, name, columns: Vec::new(), at: None }),
                }
            }
            greatest = greatest.max(name);
        }
        greatest
    }

    /// Returns the name of an input, or the greatest name in a parenthesized join, whose inputs it renames.
    fn greatest_name(&self, input: &mut TableFactor) -> String {
        match input {
            TableFactor::NestedJoin { table_with_joins, alias } => {
                let greatest = self.rename_in(table_with_joins);
                alias.as_ref().map_or(greatest, |alias| alias.name.value.clone())
            }
            _ => relation_name(input).map(|name| name.value.clone()).unwrap_or_default(),
        }
    }
}
