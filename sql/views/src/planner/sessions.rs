//! Fuses an aggregation with the session windows that it groups by. Otherwise every row of a session is stored, and is emitted
//! again whenever the session grows.

use std::collections::BTreeSet;

use datafusion::common::Result;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_standard::{SESSION_END, SESSION_START};

use super::graph::Graph;
use crate::plan::{AggregateCall, Deadline, Field, NodeId, Operator, Reach, Sessions};
use crate::scalar::Scalar;

/// The input of an aggregation, in terms of the rows before their sessions are assigned.
struct SessionInput {
    node: NodeId,
    /// The columns of the aggregation's input, then any of the partition and the time that are not among them.
    values: Vec<Scalar>,
    sessions: Sessions,
    /// The position of each group key in the output of [`Sessions`].
    groups: Vec<usize>,
}

fn unassigned(
    graph: &Graph<'_>,
    input: NodeId,
    keys: &[usize],
    calls: &[AggregateCall],
) -> Option<SessionInput> {
    let (over, mut values) = match &graph.node(input).operator {
        Operator::Project { values } => (graph.node(graph.node(input).inputs[0]), values.clone()),
        _ => (graph.node(input), Scalar::columns(0..graph.width(input))),
    };
    let Operator::Over { ordering, calls: bounds, reach: Reach::Session { gap_ms } } = &over.operator else {
        return None;
    };
    let node = over.inputs[0];
    let time = ordering.order.first()?.column;
    let partition = &ordering.partition;
    let group = |key: &usize| {
        let column = values[*key].as_column()?;
        let Some(bound) = column.checked_sub(graph.width(node)) else {
            return partition.iter().position(|known| *known == column);
        };
        Some(
            partition.len()
                + [SESSION_START, SESSION_END].iter().position(|name| *name == bounds[bound].function)?,
        )
    };
    let groups: Vec<usize> = keys.iter().map(group).collect::<Option<_>>()?;
    let groups_by_session = (0..partition.len()).all(|key| groups.contains(&key))
        && groups.iter().any(|key| *key >= partition.len());
    let reads_bound =
        |value: &Scalar| value.used_columns().last().is_some_and(|last| *last >= graph.width(node));
    let is_mergeable = |call: &AggregateCall| {
        let mut columns = call.arguments.iter().flat_map(Scalar::used_columns).chain(call.filter);
        !call.keeps_arguments(true) && !columns.any(|column| reads_bound(&values[column]))
    };
    if !(groups_by_session && calls.iter().all(is_mergeable) && graph.properties(node).is_append_only) {
        return None;
    }
    values.iter_mut().filter(|value| reads_bound(value)).for_each(|value| *value = Scalar::Column(time));
    let mut position = |column: usize| {
        values.iter().position(|value| *value == Scalar::Column(column)).unwrap_or_else(|| {
            values.push(Scalar::Column(column));
            values.len() - 1
        })
    };
    let deadline = graph
        .properties(node)
        .times
        .get(&time)
        .map(|&offset_ms| Deadline { column: partition.len() + 1, offset_ms });
    let keys = partition.iter().copied().map(&mut position).collect();
    let sessions = Sessions { keys, time: position(time), gap_ms: *gap_ms, calls: calls.to_vec(), deadline };
    Some(SessionInput { node, values, sessions, groups })
}

/// Returns the keys and the results of the calls; `None` unless each group is one session and its state can be merged.
pub(super) fn aggregate(
    graph: &mut Graph<'_>,
    input: NodeId,
    keys: &[usize],
    calls: &[AggregateCall],
) -> Result<Option<NodeId>> {
    let Some(SessionInput { node, values, sessions, groups }) = unassigned(graph, input, keys, calls) else {
        return Ok(None);
    };
    let input = graph.project(node, values)?;
    let start = sessions.keys.len();
    let known = graph
        .properties(input)
        .projected(&Scalar::columns(sessions.keys.iter().copied()), graph.fields(input));
    let mut properties =
        known.with_keys([start, start + 1].map(|bound| (0..start).chain([bound]).collect::<BTreeSet<_>>()));
    properties.is_append_only = false;
    properties.times.extend(sessions.deadline.map(|end| (end.column, end.offset_ms)));
    let bounds =
        ["WINDOW_START", "WINDOW_END"].map(|name| Field { name: name.into(), kind: SqlType::Timestamp });
    let fields = sessions
        .keys
        .iter()
        .map(|key| &graph.fields(input)[*key])
        .chain(&bounds)
        .chain(calls.iter().map(|call| &call.result));
    let fields = fields.cloned().collect();
    let node = graph.add(Operator::Sessions(sessions), vec![input], fields, properties);
    graph.project(node, Scalar::columns(groups.into_iter().chain(start + 2..graph.width(node)))).map(Some)
}
