//! Keeps the pseudocolumns `ROWTIME`, `ROWPARTITION` and `ROWOFFSET` out of `*`, as ksqlDB does. A source
//! exposes them only to queries that name them, and in those queries `*` is rewritten. It is also rewritten over a left join
//! with `USING`, whose merged columns DataFusion may take from the right input:
//!
//! ```text
//! SELECT * FROM ORDERS O JOIN ITEMS USING (ID)   ->   SELECT O.* EXCLUDE (ROWTIME), ITEMS.* EXCLUDE (ID, ROWTIME) FROM ..
//! ```

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    ExcludeSelectItem, Ident, JoinConstraint, JoinOperator, ObjectName, Select, SelectItem,
    SelectItemQualifiedWildcardKind, TableFactor, TableWithJoins, WildcardAdditionalOptions,
};

use super::merged_columns::{has_star, is_merging_left_join, merging_right_join};
use super::syntax_pass::SyntaxPass;

/// The visitor that rewrites `*`.
pub(super) struct StarRewriter {
    /// The columns to exclude, by source name.
    pub(super) hidden: BTreeMap<String, Vec<String>>,
}

/// A table or subquery after `FROM` or `JOIN`.
struct Relation {
    name: Ident,
    hidden: Vec<Ident>,
    /// The `USING` columns, which `*` takes from the preceding relation.
    joined: Vec<Ident>,
}

impl Relation {
    /// Builds `NAME.* EXCLUDE (..)`.
    fn star(&self, with_joined: bool) -> SelectItem {
        let joined = self.joined.iter().filter(|_| !with_joined);
        let excluded: Vec<ObjectName> =
            self.hidden.iter().chain(joined).cloned().map(ObjectName::from).collect();
        let opt_exclude = (!excluded.is_empty()).then_some(ExcludeSelectItem::Multiple(excluded));
        SelectItem::QualifiedWildcard(
            SelectItemQualifiedWildcardKind::ObjectName(ObjectName::from(self.name.clone())),
            WildcardAdditionalOptions { opt_exclude, ..WildcardAdditionalOptions::default() },
        )
    }
}

pub(super) fn last(name: &ObjectName) -> Option<&Ident> {
    name.0.last()?.as_ident()
}

/// Returns the name that qualifies the columns of a table or subquery.
pub(super) fn relation_name(factor: &TableFactor) -> Option<&Ident> {
    match factor {
        TableFactor::Table { alias: Some(alias), .. } | TableFactor::Derived { alias: Some(alias), .. } => {
            Some(&alias.name)
        }
        TableFactor::Table { name, .. } => last(name),
        _ => None,
    }
}

/// Returns the constraint of an inner, outer or cross join.
pub(super) fn join_constraint(operator: &JoinOperator) -> Option<&JoinConstraint> {
    match operator {
        JoinOperator::Join(constraint)
        | JoinOperator::Inner(constraint)
        | JoinOperator::Left(constraint)
        | JoinOperator::LeftOuter(constraint)
        | JoinOperator::Right(constraint)
        | JoinOperator::RightOuter(constraint)
        | JoinOperator::FullOuter(constraint)
        | JoinOperator::CrossJoin(constraint) => Some(constraint),
        _ => None,
    }
}

/// Returns the `USING` columns of a join, or `None` if its output columns cannot be determined without the
/// schemas.
fn joined(operator: &JoinOperator) -> Option<Vec<Ident>> {
    match join_constraint(operator)? {
        JoinConstraint::Using(names) => names.iter().map(|name| last(name).cloned()).collect(),
        JoinConstraint::Natural => None,
        JoinConstraint::On(_) | JoinConstraint::None => Some(Vec::new()),
    }
}

impl StarRewriter {
    fn relation(&self, factor: &TableFactor, joined: Vec<Ident>) -> Option<Relation> {
        let source = if let TableFactor::Table { name, .. } = factor { last(name) } else { None };
        let hidden = source.and_then(|source| self.hidden.get(&source.value));
        let name = relation_name(factor)?.clone();
        Some(Relation { name, hidden: hidden.into_iter().flatten().map(Ident::new).collect(), joined })
    }

    /// Returns all relations of a `SELECT`, or `None` if one is unnamed or of an unsupported kind.
    fn relations(&self, from: &[TableWithJoins]) -> Option<Vec<Relation>> {
        let mut relations = Vec::new();
        for TableWithJoins { relation, joins } in from {
            relations.push(self.relation(relation, Vec::new())?);
            for join in joins {
                relations.push(self.relation(&join.relation, joined(&join.join_operator)?)?);
            }
        }
        Some(relations)
    }
}

impl SyntaxPass for StarRewriter {
    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<String> {
        let Some(relations) = self.relations(&select.from) else { return ControlFlow::Continue(()) };
        let operators = || select.from.iter().flat_map(|item| &item.joins).map(|join| &join.join_operator);
        // `merged_columns` must see the `*` of a right or full join, to reject it.
        if has_star(select) && operators().any(|operator| merging_right_join(operator).is_some()) {
            return ControlFlow::Continue(());
        }
        if relations.iter().all(|relation| relation.hidden.is_empty())
            && !operators().any(is_merging_left_join)
        {
            return ControlFlow::Continue(());
        }
        let is_plain = |options: &WildcardAdditionalOptions| *options == WildcardAdditionalOptions::default();
        let mut selected = Vec::with_capacity(select.projection.len());
        for item in std::mem::take(&mut select.projection) {
            match &item {
                SelectItem::Wildcard(options) if is_plain(options) => {
                    selected.extend(relations.iter().map(|relation| relation.star(false)));
                }
                SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::ObjectName(name), options)
                    if is_plain(options) =>
                {
                    let is_meant = |relation: &&Relation| {
                        last(name).is_some_and(|name| name.value == relation.name.value)
                    };
                    let star = relations.iter().find(is_meant).map(|relation| relation.star(true));
                    selected.push(star.unwrap_or(item));
                }
                _ => selected.push(item),
            }
        }
        select.projection = selected;
        ControlFlow::Continue(())
    }
}

#[cfg(test)]
mod tests {
    use datafusion::sql::parser::Statement;

    use super::*;
    use crate::StandardQuery;
    use crate::syntax_pass::apply;

    fn rewritten(text: &str) -> String {
        let hidden = ["A", "B"].map(|name| (name.to_owned(), vec!["ROWTIME".to_owned()]));
        let Statement::Statement(mut query) =
            StandardQuery::read(text, crate::QuerySettings::default()).unwrap().statement
        else {
            panic!("{text} is more than standard SQL");
        };
        apply(&mut StarRewriter { hidden: hidden.into() }, &mut query).unwrap();
        query.to_string()
    }

    #[test]
    fn star_excludes_pseudocolumns() {
        for (text, expected) in [
            ("SELECT * FROM a;", "SELECT A.* EXCLUDE (ROWTIME) FROM A"),
            ("SELECT rowtime, x.* FROM a AS x;", "SELECT ROWTIME, X.* EXCLUDE (ROWTIME) FROM A AS X"),
            (
                "SELECT * FROM a JOIN b USING (id);",
                "SELECT A.* EXCLUDE (ROWTIME), B.* EXCLUDE (ROWTIME, ID) FROM A JOIN B USING(ID)",
            ),
            (
                "WITH c AS (SELECT * FROM a) SELECT * FROM c;",
                "WITH C AS (SELECT A.* EXCLUDE (ROWTIME) FROM A) SELECT * FROM C",
            ),
            ("SELECT COUNT(*) FROM a;", "SELECT COUNT(*) FROM A"),
        ] {
            assert_eq!(rewritten(text), expected);
        }
    }
}
