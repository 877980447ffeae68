//! Lowers the plan of a materialized view to a topology. A record between two processors holds many changes.
//!
//! ```text
//! topic -> scan -> operators -> exchange (repartition topic) -> operators -> result (store of rows) or appends -> topic
//! ```
//!
//! Each stateful operator has a store. If the view has one changelog, they are embedded in the store of its result, whose own
//! keys start with other bytes:
//!
//! ```text
//! store             key prefix
//! of an operator    0x10 | node id
//! of duplicates     0x11
//! of a source       0x12 | name of the store
//! ```

mod appends;
mod batch;
mod exchange;
mod failure_stores;
mod result;
mod scan;

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use datafusion::error::DataFusionError;
use tidemill_sql_core::row_encoding::RowSerde;
use tidemill_sql_core::value::{Row, Value};
use tidemill_sql_ksql::engine::{
    Flow, Key, KeySerde, Lowering, LoweringError, MaterializedTable, Problems, STORE, TallyKind,
};
use tidemill_sql_ksql::plan::Node;
use tidemill_streams::serde::bytes;
use tidemill_streams::{KStream, StoreBuilder};

use self::batch::ChangeBatch;
use self::failure_stores::{can_fail, failure_stores};
use crate::operators::{
    self, FailureCounter, Message, OperatorHost, PortMessage, ReportKind, Reporter, StateEntrySerde,
    WholeTopic,
};
use crate::ordered_rows::{OrderedReader, OrderedWriter};
use crate::plan::{NodeId, Operator, ViewPlan};
use crate::{Functions, View, encoding};

type Messages = KStream<(), Message>;

fn reporter(problems: &Problems) -> Reporter {
    let problems = problems.clone();
    Arc::new(move |report, message| match report {
        ReportKind::Failed => problems.add_at("an expression was set to null", None, &message),
        ReportKind::Late => problems
            .add_dropped(TallyKind::Late, &format!("{message}. A longer WATERMARK_DELAY keeps such records")),
        ReportKind::Expired => problems.add_dropped(TallyKind::Expired, &message),
        ReportKind::Future => drop(problems.tally().note(&message)),
    })
}

const NODE_STORE_PREFIX: &str = "node-";

/// Returns the name of a node's store, and of its repartition topic.
fn store_name(id: NodeId) -> Arc<str> {
    format!("{NODE_STORE_PREFIX}{id}").into()
}

/// Returns the first bytes of the keys of an embedded store, as in the table above.
fn key_prefix(store: &str) -> Vec<u8> {
    let mut prefix = Vec::new();
    if let Some(id) = store.strip_prefix(NODE_STORE_PREFIX).and_then(|id| id.parse().ok()) {
        prefix.push(0x10);
        encoding::write_integer(id, &mut prefix);
    } else if store == result::DUPLICATES {
        prefix.push(0x11);
    } else {
        prefix.push(0x12);
        encoding::write(&Value::text(store), &mut prefix);
    }
    prefix
}

fn rejected(error: DataFusionError) -> LoweringError {
    LoweringError::View { message: error.message().into_owned() }
}

/// Returns the topic of a node that scans all of its partitions in one task.
fn whole_topic(lowering: &Lowering, view: &View, id: NodeId) -> Option<WholeTopic> {
    let Operator::Scan(scan) = &view.plan.nodes[id].operator else { return None };
    let name = Arc::clone(&view.sources[&scan.source].topic.name);
    let partitions = lowering.problems.partitioned_topic(&name).map_or(1, |topic| topic.partitions);
    (!view.plan.execution.is_partitioned()).then_some(WholeTopic { name, partitions })
}

/// Adds a view to the topology, and returns the upserts of its rows.
pub(super) fn lower(lowering: &Lowering, step: &Node, view: &View) -> Result<Flow, LoweringError> {
    let builder = &lowering.builder;
    let plan = &view.plan;
    let reporter = reporter(&lowering.problems);
    let functions =
        Functions::new(&view.functions, plan.version, lowering.problems.shared_tally()).map_err(rejected)?;
    view.warn_of_skipped_tombstones(lowering.problems.tally());
    view.warn_of_shared_topics(lowering.problems.tally());
    // An operator can keep its failures in the store of a later one.
    let mut added_stores = BTreeSet::new();
    let mut add_store = |name: &str| {
        if added_stores.insert(name.to_owned()) {
            builder.add_state_store(StoreBuilder::key_value(name, bytes(), StateEntrySerde));
        }
    };
    let failure_stores = failure_stores(plan);
    let mut outputs: Vec<Messages> = Vec::with_capacity(plan.nodes.len());
    for (id, node) in plan.nodes.iter().enumerate() {
        let name = store_name(id);
        let emitted = lowering.problems.tally().emitted_by(id);
        outputs.push(match &node.operator {
            Operator::Scan(read) => scan::lower(lowering, read, view, ChangeBatch::new(emitted))?,
            Operator::Exchange { keys, senders } => {
                let topic = exchange::ExchangeTopic {
                    name,
                    partitions: plan.partitions,
                    width: node.fields.len(),
                    keys: keys.clone(),
                    senders: *senders,
                };
                if senders.is_some() {
                    add_store(&topic.name);
                }
                topic.lower(&outputs[node.inputs[0]], ChangeBatch::new(emitted))
            }
            _ => {
                let scanned = node.inputs.first().and_then(|input| whole_topic(lowering, view, *input));
                let create =
                    operators::compile(plan, id, &functions, &reporter, scanned).map_err(rejected)?;
                let count = node.inputs.len();
                let tagged = node.inputs.iter().enumerate().map(|(port, input)| {
                    outputs[*input].map_values(move |message| PortMessage { port, message })
                });
                let input = tagged
                    .reduce(|merged, next| merged.merge(&next))
                    .ok_or(LoweringError::InvalidPlan("an operator needs an input"))?;
                let mut stores = Vec::new();
                if create().is_stateful() {
                    stores.push(&*name);
                }
                let mut failures = None;
                if can_fail(plan, &node.operator) {
                    let store = &failure_stores[id];
                    stores.extend(store.as_deref().filter(|store| **store != *name));
                    let tally = lowering.problems.shared_tally();
                    failures = Some(FailureCounter::new(id, store.clone(), tally, Arc::clone(&reporter)));
                }
                stores.iter().for_each(|store| add_store(store));
                let store = Arc::clone(&name);
                let host = move || {
                    OperatorHost::new(create(), Arc::clone(&store), count, Arc::clone(&emitted))
                        .with_failures(failures.clone())
                };
                input.process(host, &stores)
            }
        });
    }
    let root = outputs.last().ok_or(LoweringError::InvalidPlan("a view needs an operator"))?;
    add_store(result_state_store(plan));
    let (upserts, host) = if plan.only_appends() {
        let store = result_state_store(plan);
        (root.process(move || appends::AppendProcessor { store }, &[store]), store)
    } else {
        (stored_result(lowering, step, view, root)?, STORE)
    };
    if plan.has_one_changelog() {
        builder.embed_stores(host, key_prefix);
    }
    Ok(Flow::Stream(upserts))
}

/// Returns the store of [`StateEntry`](operators::StateEntry) values that the last step of a view has.
fn result_state_store(plan: &ViewPlan) -> &'static str {
    match plan.only_appends() {
        true if plan.has_one_changelog() => appends::ALL_STATE,
        true => appends::NUMBERS,
        false => result::DUPLICATES,
    }
}

/// Adds the store of a view's rows, and the step that writes it.
fn stored_result(
    lowering: &Lowering,
    step: &Node,
    view: &View,
    root: &Messages,
) -> Result<KStream<Key, Option<Row>>, LoweringError> {
    let builder = &lowering.builder;
    let plan = &view.plan;
    let keys = KeySerde::new(&step.schema, &step.key_format)?;
    let key = plan.key.clone();
    let ordered = (!plan.execution.is_partitioned()).then(|| OrderedWriter::new(view.indexed_columns()));
    if ordered.is_some() {
        builder.add_state_store(StoreBuilder::<Bytes, Row>::key_value(STORE, bytes(), RowSerde));
        lowering.keep(MaterializedTable::of_ordered_rows(keys, Arc::new(OrderedReader::new(view))));
    } else {
        builder.add_state_store(StoreBuilder::<Key, Row>::key_value(STORE, keys.clone(), RowSerde));
        lowering.keep(MaterializedTable::of_rows(keys));
    }
    Ok(root.process(
        move || result::UpsertProcessor::new(key.clone(), ordered.clone()),
        &[STORE, result::DUPLICATES],
    ))
}
