//! Renames the right input of a left join with merged columns, so that `*` takes them from the left input.
//!
//! For `*`, DataFusion keeps the merged column of the input whose name sorts first. `provenance` avoids that by expanding `*`,
//! which it cannot do for a natural join, or for an input that is in parentheses or has no name.
//!
//! ```text
//! SELECT * FROM ORDERS NATURAL LEFT JOIN ITEMS   ->   SELECT * FROM ORDERS NATURAL LEFT JOIN ITEMS AS "~ITEMS"
//! ```
//!
//! An input keeps its name if the statement uses that as a qualifier. `merged_columns` rejects the joins that remain wrong.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    Expr, Ident, Select, SelectItem, SelectItemQualifiedWildcardKind, Statement, TableAlias, TableFactor,
    TableWithJoins,
};

use super::merged_columns::{has_star, is_merging_left_join};
use super::provenance::{last, relation_name};
use super::syntax_pass::{SyntaxPass, apply};

/// Sorts after all letters, digits and underscores.
const PREFIX: char = '~';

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
            select.from.iter_mut().for_each(|item| self.rename_in(item));
        }
        ControlFlow::Continue(())
    }
}

impl RightInputRenamer {
    fn rename_in(&self, item: &mut TableWithJoins) {
        if let TableFactor::NestedJoin { table_with_joins, .. } = &mut item.relation {
            self.rename_in(table_with_joins);
        }
        for join in item.joins.iter_mut().filter(|join| is_merging_left_join(&join.join_operator)) {
            let name = relation_name(&join.relation).map(|name| name.value.clone()).unwrap_or_default();
            if let TableFactor::Table { alias, .. } | TableFactor::Derived { alias, .. } = &mut join.relation
                && !self.qualifiers.contains(&name)
            {
                let name = Ident::with_quote('"', format!("{PREFIX}{name}"));
                match alias {
                    Some(alias) => alias.name.value = name.value,
                    None => *alias = Some(TableAlias { explicit: true, name, columns: Vec::new(), at: None }),
                }
            }
        }
    }
}
