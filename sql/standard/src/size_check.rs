//! Rejects queries that are too deep to plan.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{Expr, Select, TableFactor};

use super::syntax_pass::SyntaxPass;

/// The maximum expression depth, as in continuous queries.
const MAX_DEPTH: usize = 400;
/// The maximum total number of `SELECT`s and tables.
const MAX_RELATIONS: usize = 256;

/// The pass that checks the size limits of a query.
#[derive(Default)]
pub(super) struct SizeCheck {
    depth: usize,
    relations: usize,
}

impl SizeCheck {
    fn add_relation(&mut self) -> ControlFlow<String> {
        self.relations += 1;
        if self.relations > MAX_RELATIONS {
            return ControlFlow::Break(format!("the query has more than {MAX_RELATIONS} SELECTs and tables"));
        }
        ControlFlow::Continue(())
    }
}

impl SyntaxPass for SizeCheck {
    fn pre_visit_expr(&mut self, _: &mut Expr) -> ControlFlow<String> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return ControlFlow::Break(format!(
                "an expression has more than {MAX_DEPTH} levels or terms; use IN for a long list of values"
            ));
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, _: &mut Expr) -> ControlFlow<String> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, _: &mut Select) -> ControlFlow<String> {
        self.add_relation()
    }

    fn pre_visit_table_factor(&mut self, _: &mut TableFactor) -> ControlFlow<String> {
        self.add_relation()
    }
}
