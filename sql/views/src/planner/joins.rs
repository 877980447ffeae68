//! Plans a join: finds the equi-join keys in its conditions, and the time bounds at which stored rows expire.
//!
//! ```text
//! left  -> project computed keys ------------------> exchange by key -+
//!                                                                     +-> join -> project computed keys away
//! right -> project computed keys -> distinct keys -> exchange by key -+
//! ```
//!
//! Nodes that would have no effect are omitted. Only a semi, anti or mark join without a non-equi condition
//! has the distinct step. The order in which nodes are added determines their ids, which name their stores.

use std::collections::{BTreeMap, BTreeSet};

use datafusion::common::Result;
use tidemill_sql_core::schema::SqlType;

use super::graph::Graph;
use super::properties::{Distribution, Properties, TimeShift};
use super::unsupported;
use crate::plan::{Deadline, Field, Join, JoinKey, JoinKind, NodeId, Operator, Side};
use crate::scalar::Scalar;

/// For each time column that bounds the stored rows of an input, the offset of its [`Deadline`].
type TimeBounds = BTreeMap<usize, i64>;

/// One input of the join that is being planned.
struct JoinInput {
    /// The last node that has been planned for this input.
    node: NodeId,
    /// The number of columns of the original input.
    width: usize,
    /// The key expressions that are not columns. They are projected after the original columns.
    computed_keys: Vec<Scalar>,
    /// The column of each join key, once the computed keys are projected.
    keys: Vec<usize>,
    time_bounds: TimeBounds,
}

/// An equality between an expression over the left input and one over the right input.
struct EquiCondition {
    left: Scalar,
    /// Its columns are numbered from the start of the right input.
    right: Scalar,
    /// Whether the operator is `IS NOT DISTINCT FROM`.
    matches_null: bool,
}

/// Joins two nodes. The conditions refer to the left columns followed by the right columns.
pub(super) fn join(
    graph: &mut Graph<'_>,
    inputs: [NodeId; 2],
    kind: JoinKind,
    conditions: &[Scalar],
) -> Result<NodeId> {
    let [left_bounds, right_bounds] = time_bounds(graph, inputs, conditions);
    let mut left = JoinInput::new(graph, inputs[0], left_bounds);
    let mut right = JoinInput::new(graph, inputs[1], right_bounds);
    let (matches_null, condition) = extract_keys(conditions, &mut left, &mut right);

    right.project_keys(graph)?;
    if !kind.emits_pairs() && condition.is_none() {
        // Only the presence of a key matters, so a hot key costs no more than another.
        right.reduce_to_distinct_keys(graph)?;
    }
    left.project_keys(graph)?;
    left.node = graph.partition_by(left.node, &left.keys);
    right.node = graph.partition_by(right.node, &right.keys);

    let keys = join_keys(&left, &right, &matches_null);
    let join = Join {
        kind,
        keys,
        condition,
        deadlines: [left.deadline(), right.deadline()],
        row_keys: [left.row_key(graph), right.row_key(graph)],
    };
    let fields = output_fields(graph, kind, &left, &right);
    let nodes = vec![left.node, right.node];
    let joined = if inputs.iter().any(|input| graph.properties(*input).has_read_progress) {
        let properties = temporal_properties(graph.properties(left.node), &join, &left.keys)?;
        graph.add(Operator::TemporalJoin(join), nodes, fields, properties)
    } else {
        let properties = output_properties(graph, kind, &left, &right);
        graph.add(Operator::Join(join), nodes, fields, properties)
    };
    graph.project(joined, visible_columns(kind, &left, &right))
}

/// Checks a temporal join, and returns the properties of its output, which is a stream with the times of its left input.
fn temporal_properties(stream: &Properties, join: &Join, keys: &[usize]) -> Result<Properties> {
    let problem = if matches!(join.kind, JoinKind::Right | JoinKind::Full) {
        "in a RIGHT or FULL JOIN; use JOIN or LEFT JOIN"
    } else if !join.kind.emits_pairs() {
        "with a subquery in its condition; move the subquery to WHERE"
    } else if !stream.is_append_only {
        "after rows that can be updated or deleted, which includes STATE_TTL; join the stream itself first, or use a plain join"
    } else if keys.is_empty() {
        "without an equality between the stream and the table"
    } else {
        return Ok(Properties {
            times: stream.times.clone(),
            ..Properties::new(Distribution::Hash(keys.to_vec()), true)
        });
    };
    unsupported(format!("FOR SYSTEM_TIME {problem}"), "SYSTEM_TIME")
}

impl JoinInput {
    fn new(graph: &Graph<'_>, node: NodeId, time_bounds: TimeBounds) -> Self {
        Self { node, width: graph.width(node), computed_keys: Vec::new(), keys: Vec::new(), time_bounds }
    }

    fn width_with_keys(&self) -> usize {
        self.width + self.computed_keys.len()
    }

    /// Adds a join key. Equal expressions share a column.
    fn add_key(&mut self, value: Scalar) {
        if let Scalar::Column(column) = value {
            self.keys.push(column);
        } else if let Some(position) = self.computed_keys.iter().position(|known| *known == value) {
            self.keys.push(self.width + position);
        } else {
            self.keys.push(self.width_with_keys());
            self.computed_keys.push(value);
        }
    }

    fn project_keys(&mut self, graph: &mut Graph<'_>) -> Result<()> {
        let mut values = Scalar::columns(0..self.width);
        values.extend_from_slice(&self.computed_keys);
        self.node = graph.project(self.node, values)?;
        Ok(())
    }

    /// Replaces the rows by their distinct join keys. Only the time bounds of key columns remain.
    fn reduce_to_distinct_keys(&mut self, graph: &mut Graph<'_>) -> Result<()> {
        self.node = graph.distinct(self.node, &self.keys)?;
        self.time_bounds = self
            .keys
            .iter()
            .enumerate()
            .filter_map(|(position, key)| Some((position, *self.time_bounds.get(key)?)))
            .collect();
        self.keys = (0..self.keys.len()).collect();
        Ok(())
    }

    /// Returns the fewest columns that identify a row together with the join key. A partitioned plan has none, so that
    /// earlier servers can run it.
    fn row_key(&self, graph: &Graph<'_>) -> Option<Vec<usize>> {
        if graph.execution.is_partitioned() {
            return None;
        }
        let without_join_key = |key: &BTreeSet<usize>| {
            Vec::from_iter(key.iter().copied().filter(|column| !self.keys.contains(column)))
        };
        graph.properties(self.node).keys.iter().map(without_join_key).min_by_key(Vec::len)
    }

    /// Returns the deadline of the stored rows. Each time bound is sufficient, so the first is used.
    fn deadline(&self) -> Option<Deadline> {
        self.time_bounds.first_key_value().map(|(&column, &offset_ms)| Deadline { column, offset_ms })
    }
}

impl EquiCondition {
    /// Returns `None` unless the condition is an equality with one operand from each input.
    fn of(condition: &Scalar, left_width: usize) -> Option<Self> {
        let (one, symbol @ (Scalar::EQUAL | Scalar::NOT_DISTINCT), other) = condition.as_binary()? else {
            return None;
        };
        let is_left = |operand: &Scalar| operand.used_columns().last().is_some_and(|last| *last < left_width);
        let is_right =
            |operand: &Scalar| operand.used_columns().first().is_some_and(|first| *first >= left_width);
        let (left, right) = [(one, other), (other, one)]
            .into_iter()
            .find(|(left, right)| is_left(left) && is_right(right))?;
        Some(Self {
            left: left.clone(),
            right: right.moving(|column| column - left_width),
            matches_null: symbol == Scalar::NOT_DISTINCT,
        })
    }
}

/// Adds a key to both inputs for each equi-join condition. Returns whether each key matches nulls, and the
/// conjunction of the other conditions, renumbered for the inputs with their computed keys.
fn extract_keys(
    conditions: &[Scalar],
    left: &mut JoinInput,
    right: &mut JoinInput,
) -> (Vec<bool>, Option<Scalar>) {
    let mut matches_null = Vec::new();
    let mut non_equi = Vec::new();
    for condition in conditions {
        match EquiCondition::of(condition, left.width) {
            Some(equality) => {
                left.add_key(equality.left);
                right.add_key(equality.right);
                matches_null.push(equality.matches_null);
            }
            None => non_equi.push(condition),
        }
    }
    let left_width = left.width;
    let computed_count = left.computed_keys.len();
    let shifted = |column: usize| if column < left_width { column } else { column + computed_count };
    let condition = Scalar::all(non_equi.into_iter().map(|condition| condition.moving(shifted)));
    (matches_null, condition)
}

fn join_keys(left: &JoinInput, right: &JoinInput, matches_null: &[bool]) -> Vec<JoinKey> {
    let columns = left.keys.iter().zip(&right.keys).map(|(left, right)| [*left, *right]);
    columns.zip(matches_null).map(|(columns, &matches_null)| JoinKey { columns, matches_null }).collect()
}

/// Returns the columns of the join node, which include the computed keys.
fn output_fields(graph: &Graph<'_>, kind: JoinKind, left: &JoinInput, right: &JoinInput) -> Vec<Field> {
    let mut fields = graph.fields(left.node).to_vec();
    if kind.emits_pairs() {
        fields.extend_from_slice(graph.fields(right.node));
    } else if kind == JoinKind::Mark {
        fields.push(Field { name: "has_match".into(), kind: SqlType::Boolean });
    }
    fields
}

/// Returns the columns of the join node without the computed keys.
fn visible_columns(kind: JoinKind, left: &JoinInput, right: &JoinInput) -> Vec<Scalar> {
    let added_count = match kind {
        JoinKind::Inner | JoinKind::Left | JoinKind::Right | JoinKind::Full => right.width,
        JoinKind::Semi | JoinKind::Anti => 0,
        JoinKind::Mark => 1,
    };
    let added_start = left.width_with_keys();
    Scalar::columns((0..left.width).chain(added_start..added_start + added_count))
}

/// Returns whether the columns of a side keep their properties: they are emitted, and never null-padded.
fn keeps_properties(kind: JoinKind, side: Side) -> bool {
    (side == Side::Left || kind.emits_pairs()) && !kind.pads_with_nulls(side)
}

fn output_properties(graph: &Graph<'_>, kind: JoinKind, left: &JoinInput, right: &JoinInput) -> Properties {
    let right_start = left.width_with_keys();
    let keeps_left = keeps_properties(kind, Side::Left);
    let keeps_right = keeps_properties(kind, Side::Right);
    let distribution = match (keeps_left, keeps_right) {
        (true, _) => Distribution::Hash(left.keys.clone()),
        (false, true) => Distribution::Hash(right.keys.iter().map(|key| key + right_start).collect()),
        (false, false) => Distribution::Any,
    };
    // The other kinds retract an output row when its input row gets a match.
    let is_append_only = matches!(kind, JoinKind::Inner | JoinKind::Semi)
        && graph.properties(left.node).is_append_only
        && graph.properties(right.node).is_append_only;
    let mut times = TimeBounds::new();
    if keeps_left {
        times.extend(left.time_bounds.iter().map(|(column, offset_ms)| (*column, *offset_ms)));
    }
    if keeps_right {
        times.extend(right.time_bounds.iter().map(|(column, offset_ms)| (column + right_start, *offset_ms)));
    }
    let properties = Properties { times, ..Properties::new(distribution, is_append_only) };
    properties.with_keys(unique_keys(graph, kind, left, right))
}

/// Returns the unique keys of the output. A key of one input stays unique if each of its rows is emitted at
/// most once. The union of a left key and a right key identifies a pair, except in a full join, where two
/// null-padded rows can agree in it.
fn unique_keys(
    graph: &Graph<'_>,
    kind: JoinKind,
    left: &JoinInput,
    right: &JoinInput,
) -> Vec<BTreeSet<usize>> {
    let of_left = graph.properties(left.node);
    let of_right = graph.properties(right.node);
    let right_start = left.width_with_keys();
    let right_keys: Vec<BTreeSet<usize>> =
        of_right.keys.iter().map(|key| key.iter().map(|column| column + right_start).collect()).collect();
    let mut keys = Vec::new();
    if keeps_properties(kind, Side::Left) && (!kind.emits_pairs() || of_right.is_unique_in(&right.keys)) {
        keys.extend(of_left.keys.iter().cloned());
    }
    if keeps_properties(kind, Side::Right) && of_left.is_unique_in(&left.keys) {
        keys.extend(right_keys.iter().cloned());
    }
    if kind.emits_pairs() && kind != JoinKind::Full {
        keys.extend(of_left.keys.iter().flat_map(|one| right_keys.iter().map(move |other| one | other)));
    }
    keys
}

/// Returns the time bounds of each input. Of several conditions that bound one column, the last is used.
fn time_bounds(graph: &Graph<'_>, inputs: [NodeId; 2], conditions: &[Scalar]) -> [TimeBounds; 2] {
    let fields = inputs.map(|input| graph.fields(input)).concat();
    let mut bounds = [TimeBounds::new(), TimeBounds::new()];
    let mut add_bound = |lower: &Scalar, upper: &Scalar| {
        if let Some((side, deadline)) = implied_deadline(graph, inputs, &fields, lower, upper) {
            bounds[side.index()].insert(deadline.column, deadline.offset_ms);
        }
    };
    for (one, symbol, other) in conditions.iter().filter_map(Scalar::as_binary) {
        if matches!(symbol, "<" | "<=" | "=") {
            add_bound(one, other);
        }
        if matches!(symbol, ">" | ">=" | "=") {
            add_bound(other, one);
        }
    }
    bounds
}

/// Returns the side of `upper`, and the deadline that `lower <= upper` implies for its rows. The operands
/// must be shifted time columns of different inputs.
///
/// The watermark bounds `lower` from below in every later change, so a row whose `upper` is below that bound
/// gets no more matches. The row is needed until it can neither be matched nor be retracted.
fn implied_deadline(
    graph: &Graph<'_>,
    inputs: [NodeId; 2],
    fields: &[Field],
    lower: &Scalar,
    upper: &Scalar,
) -> Option<(Side, Deadline)> {
    let left_width = graph.width(inputs[0]);
    let locate = |column: usize| {
        if column < left_width { (Side::Left, column) } else { (Side::Right, column - left_width) }
    };
    let watermark_offset_ms =
        |side: Side, column: usize| graph.properties(inputs[side.index()]).times.get(&column).copied();
    let lower = TimeShift::of(lower, fields)?;
    let upper = TimeShift::of(upper, fields)?;
    let (lower_side, lower_column) = locate(lower.column);
    let (side, column) = locate(upper.column);
    if side == lower_side {
        return None;
    }
    let match_offset_ms = watermark_offset_ms(lower_side, lower_column)?
        .checked_add(lower.min_ms)?
        .checked_sub(upper.max_ms)?;
    let retraction_offset_ms = watermark_offset_ms(side, column)?;
    Some((side, Deadline { column, offset_ms: match_offset_ms.min(retraction_offset_ms) }))
}
