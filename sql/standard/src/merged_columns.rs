//! Rejects the uses of merged columns, of `USING` and `NATURAL`, that DataFusion would take from an input without a row.
//!
//! DataFusion resolves the name of a merged column to the left input, which is wrong for a right or full join. For `*` it takes
//! the input whose name sorts first, which can be wrong for a left join too. `provenance` expands `*` where it can, so this
//! pass runs after it.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    Expr, Join, JoinConstraint, JoinOperator, Select, SelectItem, Spanned as _, TableFactor, TableWithJoins,
};

use super::foreign_syntax::at;
use super::syntax_pass::{SyntaxPass, has_expression};

const ADVICE: &str = "join with ON, and select COALESCE(a.column, b.column), or use the postgres dialect";

pub(super) struct MergedColumns;

/// Returns whether a join has merged columns that its left input may pad with nulls, and `name` is one of them.
pub(super) fn merges(operator: &JoinOperator, name: Option<&str>) -> bool {
    let (JoinOperator::Right(constraint)
    | JoinOperator::RightOuter(constraint)
    | JoinOperator::FullOuter(constraint)) = operator
    else {
        return false;
    };
    match constraint {
        JoinConstraint::Using(columns) => name.is_none_or(|name| {
            columns.iter().any(|column| column.to_string().trim_matches(['"', '`']) == name)
        }),
        JoinConstraint::Natural => true,
        JoinConstraint::On(_) | JoinConstraint::None => false,
    }
}

/// Appends the joins of an item of `FROM`, also those in parentheses, and the names of its relations.
/// A join comes with the number of names before its right input.
fn flatten<'a>(item: &'a TableWithJoins, names: &mut Vec<&'a str>, joins: &mut Vec<(&'a Join, usize)>) {
    let factors = [(&item.relation, None)]
        .into_iter()
        .chain(item.joins.iter().map(|join| (&join.relation, Some(join))));
    for (factor, join) in factors {
        joins.extend(join.map(|join| (join, names.len())));
        match factor {
            TableFactor::NestedJoin { table_with_joins, alias: None } => {
                flatten(table_with_joins, names, joins)
            }
            _ => names.push(super::provenance::relation_name(factor).map_or("", |name| &name.value)),
        }
    }
}

impl SyntaxPass for MergedColumns {
    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<String> {
        let has_star = select.projection.iter().any(|item| matches!(item, SelectItem::Wildcard(_)));
        for item in &select.from {
            let mut names = Vec::new();
            let mut joins = Vec::new();
            flatten(item, &mut names, &mut joins);
            for (join, position) in joins {
                let operator = &join.join_operator;
                let reads_merged = |expression: &Expr| matches!(expression, Expr::Identifier(name) if merges(operator, Some(&name.value)));
                if merges(operator, None) && (has_star || has_expression(&*select, &reads_merged)) {
                    let message = format!(
                        "the merged columns of a RIGHT or FULL JOIN with USING or NATURAL are not supported; {ADVICE}"
                    );
                    return ControlFlow::Break(at(join.relation.span(), &message));
                }
                let sorts_first = names[..position].iter().any(|earlier| names[position] <= *earlier);
                if has_star && is_merging_left_join(operator) && sorts_first {
                    let message =
                        format!("* over the merged columns of this LEFT JOIN is not supported; {ADVICE}");
                    return ControlFlow::Break(at(join.relation.span(), &message));
                }
            }
        }
        ControlFlow::Continue(())
    }
}

pub(super) fn is_merging_left_join(operator: &JoinOperator) -> bool {
    matches!(
        operator,
        JoinOperator::Left(JoinConstraint::Using(_) | JoinConstraint::Natural)
            | JoinOperator::LeftOuter(JoinConstraint::Using(_) | JoinConstraint::Natural)
    )
}
