//! The interface of a materialized view in a plan. Views need DataFusion, so their crate depends on this one.

use std::any::Any;
use std::fmt::Debug;
use std::sync::Arc;

use super::Node;
use crate::catalog::Source;
use crate::engine::{Flow, Lowering, LoweringError};

/// The whole plan of a materialized view, as one step.
pub trait ViewStep: Any + Debug + Send + Sync {
    /// Returns the streams, tables and views that it reads.
    fn sources(&self) -> Vec<&Arc<Source>>;

    /// Returns the text for `EXPLAIN`.
    fn explain(&self) -> String;

    /// Adds the view to a topology, and returns the upserts of its rows. `node` describes them.
    ///
    /// # Errors
    /// [`LoweringError`] if the stored plan cannot run.
    fn lower(&self, lowering: &Lowering, node: &Node) -> Result<Flow, LoweringError>;

    /// Returns whether `other` has the same plan, sources and functions.
    fn equals(&self, other: &dyn ViewStep) -> bool;
}

impl PartialEq for dyn ViewStep {
    fn eq(&self, other: &Self) -> bool {
        self.equals(other)
    }
}
