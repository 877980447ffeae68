//! Limits the size of a query after the planner has copied parts of it: each use of a `WITH` query is replaced with its
//! definition, and `ALL` and `ANY` repeat their operands.

use std::collections::{BTreeMap, VecDeque};
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{Expr, Query, Select, TableFactor};

use super::syntax_pass::SyntaxPass;

/// The maximum number of `SELECT`s and tables.
const MAX_RELATIONS: usize = 2_048;
/// The maximum number of terms in all expressions.
const MAX_TERMS: usize = 100_000;
/// How often `ALL` or `ANY` repeats an operand at most.
const QUANTIFIER_COPIES: usize = 5;

/// The pass that counts. It relies on the order of the traversal: a query's `WITH` queries precede its body.
#[derive(Default)]
pub(super) struct InlinedSize {
    /// The queries that enclose the current node, outermost first.
    scopes: Vec<CteScope>,
    /// The number of `ALL` and `ANY` comparisons that enclose the current node.
    quantifiers: u32,
}

#[derive(Default)]
struct CteScope {
    /// The names of the `WITH` queries that have not been counted yet.
    pending: VecDeque<String>,
    /// The sizes of the others.
    defined: BTreeMap<String, Count>,
    body: Count,
}

#[derive(Default, Clone, Copy)]
struct Count {
    relations: usize,
    terms: usize,
}

impl Count {
    const RELATION: Self = Self { relations: 1, terms: 0 };
}

fn is_quantified(expression: &Expr) -> bool {
    matches!(expression, Expr::AllOp { .. } | Expr::AnyOp { .. })
}

impl InlinedSize {
    fn add(&mut self, count: Count) -> ControlFlow<String> {
        let Some(CteScope { body, .. }) = self.scopes.last_mut() else { return ControlFlow::Continue(()) };
        body.relations += count.relations;
        body.terms = body.terms.saturating_add(count.terms);
        let exceeded = if body.relations > MAX_RELATIONS {
            format!("{MAX_RELATIONS} SELECTs and tables if each use of a WITH query counts")
        } else if body.terms > MAX_TERMS {
            format!("{MAX_TERMS} terms after WITH queries, ALL and ANY are expanded")
        } else {
            return ControlFlow::Continue(());
        };
        ControlFlow::Break(format!(
            "the query has more than {exceeded}; store a part of it as a materialized view"
        ))
    }
}

impl SyntaxPass for InlinedSize {
    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<String> {
        let definitions = query.with.iter().flat_map(|with| &with.cte_tables);
        let pending = definitions.map(|definition| definition.alias.name.value.clone()).collect();
        self.scopes.push(CteScope { pending, ..CteScope::default() });
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<String> {
        let mut count = self.scopes.pop().unwrap_or_default().body;
        // `VALUES` has neither a `SELECT` nor a table.
        count.relations = count.relations.max(1);
        if let Some(parent) = self.scopes.last_mut()
            && let Some(name) = parent.pending.pop_front()
        {
            parent.defined.insert(name, count);
            return ControlFlow::Continue(());
        }
        self.add(count)
    }

    fn pre_visit_select(&mut self, _: &mut Select) -> ControlFlow<String> {
        self.add(Count::RELATION)
    }

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<String> {
        let TableFactor::Table { name, .. } = factor else { return self.add(Count::RELATION) };
        let parts = name.0.iter().filter_map(|part| Some(part.as_ident()?.value.as_str()));
        let name = Vec::from_iter(parts).join(".");
        let defined = self.scopes.iter().rev().find_map(|scope| scope.defined.get(&name).copied());
        self.add(defined.unwrap_or(Count::RELATION))
    }

    fn pre_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<String> {
        let copies = QUANTIFIER_COPIES.saturating_pow(self.quantifiers);
        self.quantifiers += u32::from(is_quantified(expression));
        self.add(Count { relations: 0, terms: copies })
    }

    fn post_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<String> {
        self.quantifiers -= u32::from(is_quantified(expression));
        ControlFlow::Continue(())
    }
}
