//! Plans a join: finds the keys in its condition, and the time bounds that let it forget rows.

use std::collections::{BTreeMap, BTreeSet};

use datafusion::common::Result;
use tidemill_sql_core::schema::SqlType;

use super::graph::Graph;
use super::properties::{Distribution, Properties, Shift};
use crate::plan::{Deadline, Field, Join, JoinKey, JoinKind, NodeId, Operator};
use crate::scalar::Scalar;

/// One input of the join that is being planned.
struct Side {
    node: NodeId,
    /// Its columns, followed by its computed keys.
    values: Vec<Scalar>,
    keys: Vec<usize>,
}

impl Side {
    fn add_key(&mut self, value: Scalar) {
        let position = self.values.iter().position(|known| *known == value).unwrap_or(self.values.len());
        self.values.extend((position == self.values.len()).then_some(value));
        self.keys.push(position);
    }
}

/// Returns the left and right operand of an equality between the inputs, and whether it matches nulls.
fn as_key(condition: &Scalar, left_width: usize) -> Option<([Scalar; 2], bool)> {
    let (one, symbol @ (Scalar::EQUAL | Scalar::NOT_DISTINCT), other) = condition.as_binary()? else {
        return None;
    };
    let is_left = |operand: &Scalar| operand.used_columns().last().is_some_and(|last| *last < left_width);
    let is_right =
        |operand: &Scalar| operand.used_columns().first().is_some_and(|first| *first >= left_width);
    let (left, right) =
        [(one, other), (other, one)].into_iter().find(|(left, right)| is_left(left) && is_right(right))?;
    Some(([left.clone(), right.moving(|column| column - left_width)], symbol == Scalar::NOT_DISTINCT))
}

/// Joins two nodes. The conditions refer to the columns of both.
pub(super) fn join(
    graph: &mut Graph<'_>,
    inputs: [NodeId; 2],
    kind: JoinKind,
    conditions: &[Scalar],
) -> Result<NodeId> {
    let widths = inputs.map(|input| graph.width(input));
    let mut times = time_bounds(graph, inputs, conditions);
    let [mut left, mut right] =
        inputs.map(|node| Side { node, values: Scalar::columns(0..graph.width(node)), keys: Vec::new() });
    let mut matches_null = Vec::new();
    let mut others = Vec::new();
    for condition in conditions {
        match as_key(condition, widths[0]) {
            Some(([left_key, right_key], is_null_safe)) => {
                left.add_key(left_key);
                right.add_key(right_key);
                matches_null.push(is_null_safe);
            }
            None => others.push(condition),
        }
    }
    let left_width = left.values.len();
    let shifted = |column: usize| if column < widths[0] { column } else { column - widths[0] + left_width };
    let condition = Scalar::all(others.into_iter().map(|condition| condition.moving(shifted)));
    right.node = graph.project(right.node, std::mem::take(&mut right.values))?;
    if !kind.emits_pairs() && condition.is_none() {
        // Only the presence of a key matters, so a hot key costs no more than another.
        right.node = graph.distinct(right.node, &right.keys)?;
        times[1] = right
            .keys
            .iter()
            .enumerate()
            .filter_map(|(position, key)| Some((position, *times[1].get(key)?)))
            .collect();
        right.keys = (0..right.keys.len()).collect();
    }
    left.node = graph.project(left.node, std::mem::take(&mut left.values))?;
    for side in [&mut left, &mut right] {
        side.node = graph.partition_by(side.node, &side.keys);
    }
    let keys = left.keys.iter().zip(&right.keys).zip(matches_null);
    let keys = keys
        .map(|((left, right), matches_null)| JoinKey { columns: [*left, *right], matches_null })
        .collect();
    let deadlines = times
        .each_ref()
        .map(|times| times.first_key_value().map(|(&column, &offset_ms)| Deadline { column, offset_ms }));
    let added = match kind {
        JoinKind::Mark => vec![Field { name: "has_match".into(), kind: SqlType::Boolean }],
        JoinKind::Semi | JoinKind::Anti => Vec::new(),
        _ => graph.fields(right.node).to_vec(),
    };
    let kept = (0..widths[0])
        .chain(left_width..left_width + if kind.emits_pairs() { widths[1] } else { added.len() });
    let fields = [graph.fields(left.node), &added].concat();
    let properties = properties(graph, kind, [&left, &right], &times);
    let joined = graph.add(
        Operator::Join(Join { kind, keys, condition, deadlines }),
        vec![left.node, right.node],
        fields,
        properties,
    );
    graph.project(joined, Scalar::columns(kept))
}

fn properties(
    graph: &Graph<'_>,
    kind: JoinKind,
    [left, right]: [&Side; 2],
    times: &[BTreeMap<usize, i64>; 2],
) -> Properties {
    let of_left = graph.properties(left.node);
    let of_right = graph.properties(right.node);
    let width = graph.width(left.node);
    // The columns of a side that may be padded with nulls keep none of their properties.
    let keeps_left = !kind.counts_matches(1);
    let keeps_right = kind.emits_pairs() && !kind.counts_matches(0);
    let distribution = match (keeps_left, keeps_right) {
        (true, _) => Distribution::Hash(left.keys.clone()),
        (false, true) => Distribution::Hash(right.keys.iter().map(|key| key + width).collect()),
        (false, false) => Distribution::Any,
    };
    let right_keys: Vec<BTreeSet<usize>> =
        of_right.keys.iter().map(|key| key.iter().map(|column| column + width).collect()).collect();
    let mut keys = Vec::new();
    if keeps_left && (!kind.emits_pairs() || of_right.is_unique_in(&right.keys)) {
        keys.extend(of_left.keys.iter().cloned());
    }
    if keeps_right && of_left.is_unique_in(&left.keys) {
        keys.extend(right_keys.iter().cloned());
    }
    if kind.emits_pairs() && kind != JoinKind::Full {
        keys.extend(of_left.keys.iter().flat_map(|one| right_keys.iter().map(move |other| one | other)));
    }
    let is_append_only =
        of_left.is_append_only && of_right.is_append_only && matches!(kind, JoinKind::Inner | JoinKind::Semi);
    let left_times = times[0].iter().filter(|_| keeps_left).map(|(column, offset)| (*column, *offset));
    let right_times =
        times[1].iter().filter(|_| keeps_right).map(|(column, offset)| (column + width, *offset));
    Properties {
        times: left_times.chain(right_times).collect(),
        ..Properties::new(distribution, is_append_only)
    }
    .with_keys(keys)
}

/// Returns, for each input, the time columns that bound its stored rows. A row is needed until it can neither be retracted
/// nor be matched by a later change of the other input.
fn time_bounds(graph: &Graph<'_>, inputs: [NodeId; 2], conditions: &[Scalar]) -> [BTreeMap<usize, i64>; 2] {
    let fields = inputs.map(|input| graph.fields(input)).concat();
    let left_width = graph.width(inputs[0]);
    let locate = |column: usize| if column < left_width { (0, column) } else { (1, column - left_width) };
    let mut bounds = [BTreeMap::new(), BTreeMap::new()];
    let mut note_at_most = |lower: &Scalar, upper: &Scalar| {
        let lower = Shift::of(lower, &fields)?;
        let upper = Shift::of(upper, &fields)?;
        let (other_side, other) = locate(lower.column);
        let (side, own) = locate(upper.column);
        let offset = |side: usize, column: usize| graph.properties(inputs[side]).times.get(&column).copied();
        let matched = offset(other_side, other)?.checked_add(lower.min_ms)?.checked_sub(upper.max_ms)?;
        (side != other_side).then_some(bounds.get_mut(side)?)?.insert(own, matched.min(offset(side, own)?))
    };
    for (one, symbol, other) in conditions.iter().filter_map(Scalar::as_binary) {
        if matches!(symbol, "<" | "<=" | "=") {
            note_at_most(one, other);
        }
        if matches!(symbol, ">" | ">=" | "=") {
            note_at_most(other, one);
        }
    }
    bounds
}
