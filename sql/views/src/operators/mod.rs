//! The operators of views. Each instance runs in one task.
//!
//! `interface` has their trait, `changes` their input, `state` their store, and `evaluator` (with `row_expression`) computes
//! expressions. `host` runs one as a Streams processor. The others are in `stateless`, `latest`, `watermark` (with `partition_watermarks`), `time` (with `time_queue`), `time_filter`, `join` (with `join_rows`), `temporal_join`, `aggregate`,
//! `final_aggregate` and `sessions` (with `accumulator`, `decimal_sum` and `exact_sum`), and `top_n`, `small_top_n` and `over` (with `sorted`).
//! `held_output` delays the output of groups, `backlog` queues input, and `failures` counts failed expressions. This file registers them, and `check` validates those of a new plan.

mod accumulator;
mod aggregate;
mod backlog;
mod changes;
mod check;
mod decimal_sum;
mod evaluator;
mod exact_sum;
mod failures;
mod final_aggregate;
mod held_output;
mod host;
mod interface;
mod join;
mod join_rows;
mod latest;
mod over;
mod partition_watermarks;
mod row_expression;
mod sessions;
mod single_run;
mod small_top_n;
mod sorted;
mod state;
mod stateless;
mod sweeper;
mod temporal_join;
mod time;
mod time_filter;
mod time_queue;
mod top_n;
mod watermark;

use std::sync::Arc;

use datafusion::common::{Result, internal_err};

pub(crate) use changes::Change;
pub(crate) use changes::{grouped, sums};
pub(crate) use check::check;
pub(crate) use failures::FailureCounter;
pub(crate) use host::OperatorHost;
pub(crate) use host::PortMessage;
pub(crate) use interface::Message;
pub(crate) use interface::{ReportKind, Reporter};
pub(crate) use latest::TOMBSTONE_RETENTION_DAYS;
pub(crate) use single_run::SingleRun;
pub(crate) use state::{StateEntry, StateEntrySerde, corrupt};

use self::evaluator::ExpressionCompiler;
use self::held_output::HeldOutput;
use self::partition_watermarks::PartitionWatermarks;
use super::Functions;
use super::plan::{AggregateCall, NodeId, Operator, ViewPlan};

/// Creates the instance of an operator for one task.
pub(crate) type OperatorFactory = Arc<dyn Fn() -> Box<dyn interface::Operator> + Send + Sync>;

fn factory<O: interface::Operator + Clone + Sync + 'static>(operator: O) -> OperatorFactory {
    Arc::new(move || Box::new(operator.clone()))
}

/// A topic of which one task reads all partitions.
pub(crate) struct WholeTopic {
    pub(crate) name: Arc<str>,
    pub(crate) partitions: i32,
}

/// Compiles a node that is neither a scan nor an exchange. `scanned` is given if its input is the scan of a whole topic.
pub(crate) fn compile(
    plan: &ViewPlan,
    id: NodeId,
    functions: &Functions,
    reporter: &Reporter,
    scanned: Option<WholeTopic>,
) -> Result<OperatorFactory> {
    let node = &plan.nodes[id];
    let inputs: Vec<_> = node.inputs.iter().map(|input| &plan.nodes[*input]).collect();
    let fields = plan.input_fields(id);
    let compiler = ExpressionCompiler { functions, fields: &fields };
    let is_append_only = inputs.iter().all(|input| input.is_append_only);
    let accumulators = |calls: &[AggregateCall]| -> Result<Vec<_>> {
        calls.iter().map(|call| accumulator::Accumulator::new(call, is_append_only, &compiler)).collect()
    };
    let held = HeldOutput::default();
    Ok(match &node.operator {
        Operator::Scan(_) | Operator::Exchange { .. } => {
            return internal_err!("the topology reads and writes topics");
        }
        &Operator::Watermark { time, delay_ms, idle_timeout_ms } => {
            let watermark = watermark::Watermark::new(time, delay_ms, idle_timeout_ms, reporter);
            match scanned {
                Some(topic) => factory(PartitionWatermarks::new(&watermark, topic.name, topic.partitions)),
                None => factory(watermark),
            }
        }
        &Operator::Expire { time, ttl_ms } => factory(time::Expire::new(time, ttl_ms, reporter)),
        Operator::TimeFilter(filter) => factory(time_filter::TimeFilter::new(filter, functions)?),
        &Operator::Finalize { deadline } => factory(time::Finalize::new(deadline)),
        &Operator::Latest { key_count } => {
            let has_several_partitions = scanned.as_ref().is_some_and(|topic| topic.partitions > 1);
            let keeps_tombstones = has_several_partitions || plan.keeps_tombstones(node);
            factory(latest::Latest::new(key_count, keeps_tombstones))
        }
        Operator::Values { rows } => factory(stateless::Values::new(rows, &compiler)?),
        Operator::Filter { condition } => {
            factory(stateless::Filter(compiler.evaluator(std::slice::from_ref(condition))?))
        }
        Operator::Project { values } => {
            let evaluator = compiler.evaluator(values)?;
            evaluator.check_types(&node.fields)?;
            factory(stateless::Project(evaluator))
        }
        &Operator::Unnest { ref columns, keeps_null, keeps_empty } => {
            factory(stateless::Unnest { columns: columns.clone(), keeps_null, keeps_empty })
        }
        Operator::Union => factory(stateless::Union),
        &Operator::Aggregate { ref keys, ref calls, deadline } => {
            factory(aggregate::Aggregate { keys: keys.clone(), calls: accumulators(calls)?, deadline, held })
        }
        Operator::FinalAggregate { keys, calls, deadlines } => {
            factory(final_aggregate::FinalAggregate::new(keys, accumulators(calls)?, deadlines))
        }
        Operator::Sessions(plan) => {
            factory(sessions::Sessions { plan: plan.clone(), calls: accumulators(&plan.calls)?, held })
        }
        Operator::SmallTopN { ordering, limit } => {
            let limit = usize::try_from(*limit).unwrap_or(usize::MAX);
            factory(small_top_n::SmallTopN { ordering: ordering.clone(), limit, held })
        }
        Operator::Join(join) => {
            factory(join::SymmetricHashJoin::new(join, inputs[0].fields.len(), &compiler)?)
        }
        Operator::ReadProgress => factory(temporal_join::ReadProgress::default()),
        Operator::TemporalJoin(join) => {
            factory(temporal_join::TemporalJoin::new(join, inputs[1].fields.len(), &compiler)?)
        }
        &Operator::TopN { ref ordering, ranking, limit } => {
            factory(top_n::TopN { ordering: ordering.clone(), ranking, limit, is_append_only })
        }
        Operator::Over { ordering, calls, reach } => {
            factory(over::Over::new(ordering, calls, *reach, &compiler)?)
        }
    })
}

#[cfg(test)]
mod tests {
    use tidemill_sql_core::schema::SqlType;
    use tidemill_sql_standard::UserFunctions;

    use super::*;
    use crate::plan::{Field, Node};
    use crate::scalar::{Function, Scalar};

    fn compile_call_stored_as(kind: SqlType) -> Result<OperatorFactory> {
        let call = Scalar::literal("text")?.passed_to(Function::Named("octet_length".to_owned()));
        let project = Node {
            operator: Operator::Project { values: vec![call] },
            inputs: Vec::new(),
            fields: vec![Field { name: "BYTES".into(), kind }],
            is_append_only: true,
        };
        let plan = ViewPlan {
            version: 3,
            settings: tidemill_sql_standard::QuerySettings::default(),
            execution: crate::plan::Execution::Partitioned,
            partitions: 1,
            nodes: vec![project],
            fields: Vec::new(),
            key: None,
            plain_views: std::collections::BTreeMap::new(),
        };
        let functions = Functions::new(&UserFunctions::default(), plan.version, Arc::default())?;
        let reporter: Reporter = Arc::new(|_, _| {});
        compile(&plan, 0, &functions, &reporter, None)
    }

    #[test]
    fn a_stored_call_whose_result_type_has_changed_is_rejected() {
        assert!(compile_call_stored_as(SqlType::Integer).is_ok());
        let error = compile_call_stored_as(SqlType::Bigint).err().unwrap().to_string();
        assert!(error.contains("stores BYTES as BIGINT, but that expression now returns INTEGER"), "{error}");
    }
}
