//! Walks sqlparser's syntax tree through trait objects.
//!
//! sqlparser's traversal is generic, and is compiled for all its node types once per visitor type. Each further visitor type
//! adds seconds to the build. Use this module instead of `VisitorMut` or `visit_expressions`.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    Expr, Query, Select, TableFactor, Visit, VisitMut, VisitorMut, visit_expressions,
};

/// Checks or rewrites a query. A hook breaks with the message for a rejected query.
pub(super) trait SyntaxPass {
    fn pre_visit_query(&mut self, _: &mut Query) -> ControlFlow<String> {
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<String> {
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, _: &mut Select) -> ControlFlow<String> {
        ControlFlow::Continue(())
    }

    fn post_visit_select(&mut self, _: &mut Select) -> ControlFlow<String> {
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, _: &mut TableFactor) -> ControlFlow<String> {
        ControlFlow::Continue(())
    }

    fn post_visit_table_factor(&mut self, _: &mut TableFactor) -> ControlFlow<String> {
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, _: &mut Expr) -> ControlFlow<String> {
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, _: &mut Expr) -> ControlFlow<String> {
        ControlFlow::Continue(())
    }
}

/// Runs a pass over a node and its descendants.
///
/// # Errors
/// The message with which a hook has rejected the query.
pub(super) fn apply(pass: &mut dyn SyntaxPass, node: &mut impl VisitMut) -> Result<(), String> {
    node.visit(&mut PassVisitor(pass)).break_value().map_or(Ok(()), Err)
}

/// Returns whether a node contains an expression that matches.
pub(super) fn has_expression(node: &impl Visit, matches: &dyn Fn(&Expr) -> bool) -> bool {
    let visit: &mut dyn FnMut(&Expr) -> ControlFlow<()> = &mut |expression| {
        if matches(expression) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    };
    visit_expressions(node, visit).is_break()
}

/// Returns the names in any `FROM` of a query that are not those of functions.
pub(super) fn table_names(query: &mut Query) -> Vec<String> {
    struct TableNames(Vec<String>);
    impl SyntaxPass for TableNames {
        fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<String> {
            if let TableFactor::Table { name, args: None, .. } = factor {
                self.0.extend(name.0.last().and_then(|part| part.as_ident()).map(|last| last.value.clone()));
            }
            ControlFlow::Continue(())
        }
    }
    let mut names = TableNames(Vec::new());
    apply(&mut names, query).expect("the pass rejects nothing");
    names.0
}

struct PassVisitor<'a>(&'a mut dyn SyntaxPass);

impl VisitorMut for PassVisitor<'_> {
    type Break = String;

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<String> {
        self.0.pre_visit_query(query)
    }

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<String> {
        self.0.post_visit_query(query)
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<String> {
        self.0.pre_visit_select(select)
    }

    fn post_visit_select(&mut self, select: &mut Select) -> ControlFlow<String> {
        self.0.post_visit_select(select)
    }

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<String> {
        self.0.pre_visit_table_factor(factor)
    }

    fn post_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<String> {
        self.0.post_visit_table_factor(factor)
    }

    fn pre_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<String> {
        self.0.pre_visit_expr(expression)
    }

    fn post_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<String> {
        self.0.post_visit_expr(expression)
    }
}
