//! A materialized view as the step of a persistent query.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::{Flow, Lowering, LoweringError};
use tidemill_sql_ksql::plan::{Node, Step, ViewStep};
use tidemill_sql_standard::UserFunctions;

use super::ordered_rows::ViewIndex;
use super::plan::{Operator, ViewPlan};
use super::topology;

/// A plan and the catalog entries that it refers to.
#[derive(Debug, Clone, PartialEq)]
pub struct View {
    pub plan: Arc<ViewPlan>,
    pub sources: BTreeMap<Arc<str>, Arc<Source>>,
    pub functions: UserFunctions,
    pub indexes: Vec<ViewIndex>,
}

impl View {
    /// Returns the view if `plan` is the plan of one.
    pub fn of(plan: &Node) -> Option<&Self> {
        let Step::View(step) = &plan.step else { return None };
        (&**step as &dyn Any).downcast_ref()
    }

    /// Returns whether its rows depend on the current time.
    pub fn has_time_filter(&self) -> bool {
        self.plan.nodes.iter().any(|node| matches!(node.operator, Operator::TimeFilter(_)))
    }
}

impl ViewStep for View {
    fn sources(&self) -> Vec<&Arc<Source>> {
        self.sources.values().collect()
    }

    fn explain(&self) -> String {
        let line = |index: &ViewIndex| format!("Index {} [{}]\n", index.name, index.columns.join(", "));
        self.indexes.iter().map(line).chain([self.plan.explain()]).collect()
    }

    fn lower(&self, lowering: &Lowering, node: &Node) -> Result<Flow, LoweringError> {
        topology::lower(lowering, node, self)
    }

    fn equals(&self, other: &dyn ViewStep) -> bool {
        (other as &dyn Any).downcast_ref() == Some(self)
    }
}
