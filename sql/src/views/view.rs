//! A materialized view as the step of a persistent query.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::plan::ViewPlan;
use super::topology;
use crate::batch::UserFunctions;
use crate::catalog::Source;
use crate::engine::{Flow, Lowering, LoweringError};
use crate::plan::{Node, Step, ViewStep};

/// A plan and the catalog entries that it refers to.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct View {
    pub(crate) plan: Arc<ViewPlan>,
    pub(crate) sources: BTreeMap<Arc<str>, Arc<Source>>,
    pub(crate) functions: UserFunctions,
}

impl View {
    /// Returns the view if `plan` is the plan of one.
    pub(crate) fn of(plan: &Node) -> Option<&Self> {
        let Step::View(step) = &plan.step else { return None };
        (&**step as &dyn Any).downcast_ref()
    }
}

impl ViewStep for View {
    fn sources(&self) -> Vec<&Arc<Source>> {
        self.sources.values().collect()
    }

    fn explain(&self) -> String {
        self.plan.explain()
    }

    fn lower(&self, lowering: &Lowering, node: &Node) -> Result<Flow, LoweringError> {
        topology::lower(lowering, node, self)
    }

    fn equals(&self, other: &dyn ViewStep) -> bool {
        (other as &dyn Any).downcast_ref() == Some(self)
    }
}
