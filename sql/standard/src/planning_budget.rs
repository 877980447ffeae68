//! Bounds the time that planning takes, and ends it when the client has left.
//!
//! DataFusion's planner never yields, so no timer can interrupt it. The budget is checked between its logical and its
//! physical rules instead. It counts processor time, so that a query is not rejected because the machine is busy.

use std::sync::{Arc, Weak};
use std::time::Duration;

use datafusion::common::tree_node::Transformed;
use datafusion::common::{Result, plan_err};
use datafusion::config::ConfigOptions;
use datafusion::execution::SessionState;
use datafusion::logical_expr::LogicalPlan;
use datafusion::optimizer::{ApplyOrder, Optimizer, OptimizerConfig, OptimizerRule};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::optimizer::PhysicalOptimizer;
use datafusion::physical_plan::ExecutionPlan;
use rustix::time::{ClockId, clock_gettime};

const MAX_TIME: Duration = Duration::from_secs(5);

/// The budget of one query. It must be checked on the thread that has started it.
#[derive(Debug, Clone)]
pub struct PlanningBudget {
    /// The processor time of the thread at which the budget is spent.
    end: Duration,
    /// Has no strong reference once the client has left.
    client: Option<Weak<()>>,
}

fn thread_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}

impl PlanningBudget {
    pub fn start(client: Option<Weak<()>>) -> Self {
        Self { end: thread_time() + MAX_TIME, client }
    }

    pub(super) fn is_abandoned(&self) -> bool {
        self.client.as_ref().is_some_and(|client| client.strong_count() == 0)
    }

    /// Fails if planning must end.
    pub fn check(&self) -> Result<()> {
        if self.is_abandoned() {
            return plan_err!(
                "planning was canceled, because the client has canceled the statement or has left"
            );
        }
        if thread_time() >= self.end {
            return plan_err!(
                "planning the query takes more than {} s; simplify it, or split it into materialized views",
                MAX_TIME.as_secs()
            );
        }
        Ok(())
    }

    /// Analyzes and optimizes a plan as [`SessionState::optimize`] does.
    pub fn optimize(&self, plan: LogicalPlan, state: &SessionState) -> Result<LogicalPlan> {
        self.check()?;
        let analyzed = state.analyzer().execute_and_check(plan, state.config_options(), |_, _| {})?;
        let checkpoint: Arc<dyn OptimizerRule + Send + Sync> = Arc::new(self.clone());
        let rules = state.optimizers().iter().flat_map(|rule| [Arc::clone(&checkpoint), Arc::clone(rule)]);
        let optimized = Optimizer::with_rules(rules.collect()).optimize(analyzed, state, |_, _| {})?;
        self.check().map(|()| optimized)
    }

    /// Returns DataFusion's physical rules, with a check of the budget before each.
    pub(super) fn physical_rules(&self) -> Vec<Arc<dyn PhysicalOptimizerRule + Send + Sync>> {
        let checkpoint: Arc<dyn PhysicalOptimizerRule + Send + Sync> = Arc::new(self.clone());
        PhysicalOptimizer::new().rules.into_iter().flat_map(|rule| [Arc::clone(&checkpoint), rule]).collect()
    }
}

impl PhysicalOptimizerRule for PlanningBudget {
    fn optimize(&self, plan: Arc<dyn ExecutionPlan>, _: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
        self.check().map(|()| plan)
    }

    fn name(&self) -> &'static str {
        "planning_budget"
    }

    fn schema_check(&self) -> bool {
        false
    }
}

impl OptimizerRule for PlanningBudget {
    fn name(&self) -> &'static str {
        "planning_budget"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        None
    }

    fn rewrite(&self, plan: LogicalPlan, _: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        self.check().map(|()| Transformed::no(plan))
    }
}

#[cfg(test)]
mod tests {
    use datafusion::execution::memory_pool::GreedyMemoryPool;
    use datafusion::prelude::SessionContext;
    use futures_util::FutureExt as _;

    use super::*;
    use crate::{QueryResources, UserFunctions, session_context};

    #[test]
    fn optimization_ends_when_the_time_is_spent_or_the_client_has_left() {
        let state = SessionContext::new().state();
        let plan = state.create_logical_plan("SELECT 1 + 1").now_or_never().unwrap().unwrap();
        let client = Arc::new(());
        let budget = PlanningBudget::start(Some(Arc::downgrade(&client)));
        assert_eq!(budget.optimize(plan.clone(), &state).unwrap(), state.optimize(&plan).unwrap());

        let spent = PlanningBudget { end: thread_time(), ..budget.clone() };
        assert!(spent.optimize(plan.clone(), &state).unwrap_err().to_string().contains("more than 5 s"));
        drop(client);
        assert!(budget.optimize(plan, &state).unwrap_err().to_string().contains("has left"));
    }

    #[tokio::test]
    async fn physical_planning_ends_when_the_time_is_spent() {
        let plan_with = async |budget: PlanningBudget| {
            let resources = QueryResources::new(Arc::new(GreedyMemoryPool::new(1 << 20)), Arc::default());
            let context =
                session_context(Arc::default(), &resources, &UserFunctions::default(), Some(&budget));
            let state = context.unwrap().state();
            let plan = state.create_logical_plan("SELECT 1").await.unwrap();
            state.query_planner().create_physical_plan(&plan, &state).await.map(drop)
        };
        plan_with(PlanningBudget::start(None)).await.unwrap();
        let error = plan_with(PlanningBudget { end: thread_time(), client: None }).await.unwrap_err();
        assert!(error.find_root().message().starts_with("planning the query takes more than 5 s"), "{error}");
    }
}
