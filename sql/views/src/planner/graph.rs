//! Builds the nodes of a plan. It inserts the exchanges that they need, and shares nodes that are equal.

use std::collections::BTreeMap;

use datafusion::common::{Result, plan_datafusion_err};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_standard::QuerySettings;
use tidemill_sql_standard::{SESSION_END, sql_type};

use super::properties::{Distribution, Properties};
use super::{ViewOptions, sessions};
use crate::plan::{
    AggregateCall, Execution, Field, Node, NodeId, Operator, Ordering, Ranking, Reach, ViewPlan, WindowCall,
};
use crate::scalar::Scalar;
use crate::{Functions, explain};

/// The length of the name of a computed column in `EXPLAIN`.
const MAX_NAME_CHARS: usize = 80;
/// The most rows of a Top-N that are stored, and so written to the changelog, as one entry.
const MAX_SMALL_TOP: u64 = 16;

/// A plan under construction. It may have nodes that nothing reads.
pub(super) struct Graph<'a> {
    pub(super) functions: &'a Functions,
    partitions: i32,
    pub(super) execution: Execution,
    emits_final: bool,
    nodes: Vec<Node>,
    properties: Vec<Properties>,
}

impl<'a> Graph<'a> {
    pub(super) fn new(functions: &'a Functions, options: &ViewOptions) -> Self {
        let &ViewOptions { partitions, execution, emits_final, .. } = options;
        Self { functions, partitions, execution, emits_final, nodes: Vec::new(), properties: Vec::new() }
    }

    pub(super) fn node(&self, id: NodeId) -> &Node {
        &self.nodes[id]
    }

    pub(super) fn fields(&self, id: NodeId) -> &[Field] {
        &self.nodes[id].fields
    }

    pub(super) fn width(&self, id: NodeId) -> usize {
        self.fields(id).len()
    }

    pub(super) fn properties(&self, id: NodeId) -> &Properties {
        &self.properties[id]
    }

    pub(super) fn add(
        &mut self,
        operator: Operator,
        inputs: Vec<NodeId>,
        fields: Vec<Field>,
        properties: Properties,
    ) -> NodeId {
        self.nodes
            .iter()
            .position(|known| known.inputs == inputs && known.operator == operator)
            .unwrap_or_else(|| {
                self.nodes.push(Node { operator, inputs, fields, is_append_only: properties.is_append_only });
                self.properties.push(properties);
                self.nodes.len() - 1
            })
    }

    /// Adds a node that has the columns of its input, and mostly its properties.
    pub(super) fn add_after(
        &mut self,
        input: NodeId,
        operator: Operator,
        change: impl FnOnce(&mut Properties),
    ) -> NodeId {
        let mut properties = self.properties[input].clone();
        change(&mut properties);
        self.add(operator, vec![input], self.fields(input).to_vec(), properties)
    }

    pub(super) fn field(&self, value: &Scalar, input: &[Field]) -> Result<Field> {
        if let Some(column) = value.as_column() {
            return Ok(input[column].clone());
        }
        let data_type = self.functions.type_of(value, input)?;
        let kind = sql_type(&data_type)
            .ok_or_else(|| plan_datafusion_err!("the type {data_type} is not supported"))?;
        Ok(Field {
            name: explain::text(value, input).chars().take(MAX_NAME_CHARS).collect::<String>().into(),
            kind,
        })
    }

    pub(super) fn project(&mut self, input: NodeId, values: Vec<Scalar>) -> Result<NodeId> {
        let are_columns = |values: &[Scalar]| values.iter().all(|value| value.as_column().is_some());
        if values == Scalar::columns(0..self.width(input)) {
            return Ok(input);
        }
        if let Node { operator: Operator::Project { values: earlier }, inputs, .. } = &self.nodes[input]
            && (are_columns(earlier) || are_columns(&values))
        {
            let fused =
                values.iter().map(|value| value.replacing(&|leaf| Some(earlier[leaf.as_column()?].clone())));
            return self.project(inputs[0], fused.collect());
        }
        let fields =
            values.iter().map(|value| self.field(value, self.fields(input))).collect::<Result<_>>()?;
        let properties = self.properties[input].projected(&values, self.fields(input));
        Ok(self.add(Operator::Project { values }, vec![input], fields, properties))
    }

    pub(super) fn filter(&mut self, input: NodeId, condition: Scalar) -> NodeId {
        self.add_after(input, Operator::Filter { condition }, |_| {})
    }

    pub(super) fn unnest(
        &mut self,
        input: NodeId,
        columns: Vec<usize>,
        keeps_null: bool,
        keeps_empty: bool,
    ) -> NodeId {
        let mut fields = self.fields(input).to_vec();
        let mut properties = self.properties[input].clone();
        for column in &columns {
            if let SqlType::Array(element) = &fields[*column].kind {
                fields[*column].kind = SqlType::clone(element);
            }
        }
        properties.keys.clear();
        if matches!(&properties.distribution, Distribution::Hash(keys) if keys.iter().any(|key| columns.contains(key)))
        {
            properties.distribution = Distribution::Any;
        }
        self.add(Operator::Unnest { columns, keeps_null, keeps_empty }, vec![input], fields, properties)
    }

    /// Returns whether a node runs in the only task of the view, or in the only one that a repartition topic would have.
    fn is_in_only_task(&self, id: NodeId) -> bool {
        let has_one_partition =
            self.partitions == 1 && !matches!(self.properties[id].distribution, Distribution::Source(2..));
        has_one_partition || !self.execution.is_partitioned()
    }

    fn exchange(&mut self, input: NodeId, keys: Option<Vec<usize>>) -> NodeId {
        let known = &self.properties[input];
        let tasks = if let Distribution::Source(partitions) = known.distribution {
            partitions
        } else {
            self.partitions
        };
        let senders = (!known.times.is_empty() || known.has_read_progress).then_some(tasks);
        let distribution = keys.clone().map_or(Distribution::Any, Distribution::Hash);
        self.add_after(input, Operator::Exchange { keys, senders }, |properties| {
            properties.distribution = distribution
        })
    }

    /// Partitions the upserts of a table for a temporal join. The exchange gives the scan tasks of its own, so that a busy
    /// stream cannot keep them from catching up.
    pub(super) fn with_read_progress(&mut self, scan: NodeId, keys: &[usize]) -> NodeId {
        let progress =
            self.add_after(scan, Operator::ReadProgress, |properties| properties.has_read_progress = true);
        self.exchange(progress, Some(keys.to_vec()))
    }

    /// Partitions rows by exactly these columns, so that two inputs agree.
    pub(super) fn partition_by(&mut self, input: NodeId, keys: &[usize]) -> NodeId {
        let is_done =
            matches!(&self.properties[input].distribution, Distribution::Hash(known) if known == keys);
        if is_done || self.is_in_only_task(input) { input } else { self.exchange(input, Some(keys.to_vec())) }
    }

    /// Brings the rows that agree in these columns into one task.
    pub(super) fn cluster_by(&mut self, input: NodeId, keys: &[usize]) -> NodeId {
        match &self.properties[input].distribution {
            Distribution::Hash(known) if known.iter().all(|column| keys.contains(column)) => input,
            _ => self.partition_by(input, keys),
        }
    }

    /// Source tasks are never merged with others, so that every task of a stage has all its inputs.
    pub(super) fn union(&mut self, mut inputs: Vec<NodeId>) -> NodeId {
        for input in &mut inputs {
            if matches!(self.properties[*input].distribution, Distribution::Source(_))
                && !self.is_in_only_task(*input)
            {
                *input = self.exchange(*input, None);
            }
        }
        let all = || inputs.iter().map(|input| &self.properties[*input]);
        let lowest = |column: &usize| {
            all().try_fold(i64::MAX, |lowest, one| Some(lowest.min(*one.times.get(column)?)))
        };
        let times = self.properties[inputs[0]]
            .times
            .keys()
            .filter_map(|column| Some((*column, lowest(column)?)))
            .collect();
        let properties =
            Properties { times, ..Properties::new(Distribution::Any, all().all(|one| one.is_append_only)) };
        let fields = self.fields(inputs[0]).to_vec();
        self.add(Operator::Union, inputs, fields, properties)
    }

    pub(super) fn aggregate(
        &mut self,
        input: NodeId,
        keys: Vec<usize>,
        calls: Vec<AggregateCall>,
    ) -> Result<NodeId> {
        let groups = Scalar::columns(keys.iter().copied());
        if calls.is_empty() && !keys.is_empty() && self.properties[input].is_unique_in(&keys) {
            return self.project(input, groups);
        }
        if let Some(sessions) = sessions::aggregate(self, input, &keys, &calls)? {
            return Ok(sessions);
        }
        let input = self.cluster_by(input, &keys);
        let known = &self.properties[input];
        let fields = self.fields(input);
        let mut properties = known.projected(&groups, fields).with_keys([(0..keys.len()).collect()]);
        properties.is_append_only &= calls.is_empty();
        let fields = keys
            .iter()
            .map(|key| &fields[*key])
            .chain(calls.iter().map(|call| &call.result))
            .cloned()
            .collect();
        let deadlines: Vec<_> = keys.iter().filter_map(|key| known.deadline(&[*key])).collect();
        let operator = if self.emits_final && !properties.is_append_only && !deadlines.is_empty() {
            properties.is_append_only = true;
            Operator::FinalAggregate { keys, calls, deadlines }
        } else {
            Operator::Aggregate { keys, calls, deadline: deadlines.first().copied() }
        };
        Ok(self.add(operator, vec![input], fields, properties))
    }

    /// Returns the distinct values of some columns. Without columns, there is one row only if the input has any.
    pub(super) fn distinct(&mut self, input: NodeId, columns: &[usize]) -> Result<NodeId> {
        let mut values = Scalar::columns(columns.iter().copied());
        if columns.is_empty() {
            values.push(Scalar::literal(true)?);
        }
        let keys = (0..values.len()).collect();
        let narrow = self.project(input, values)?;
        let distinct = self.aggregate(narrow, keys, Vec::new())?;
        self.project(distinct, Scalar::columns(0..columns.len()))
    }

    /// Returns the partitioned input of an ordered operator, its ordering, and the properties of its output.
    fn ordered(&mut self, input: NodeId, ordering: Ordering) -> (NodeId, Ordering, Properties) {
        let input = self.cluster_by(input, &ordering.partition);
        let mut properties = Properties { is_append_only: false, ..self.properties[input].clone() };
        properties.times.retain(|column, _| ordering.partition.contains(column));
        (input, Ordering { deadline: properties.deadline(&ordering.partition), ..ordering }, properties)
    }

    pub(super) fn top_n(
        &mut self,
        input: NodeId,
        ordering: Ordering,
        ranking: Ranking,
        limit: u64,
    ) -> NodeId {
        let (input, ordering, mut properties) = self.ordered(input, ordering);
        if ranking == Ranking::RowNumber {
            properties.keys.insert(
                ordering.partition.iter().copied().chain((limit > 1).then_some(self.width(input))).collect(),
            );
        }
        let fields = [self.fields(input), &[Field { name: "rank".into(), kind: SqlType::Bigint }]].concat();
        let is_small =
            self.properties[input].is_append_only && ranking == Ranking::RowNumber && limit <= MAX_SMALL_TOP;
        let operator = if is_small {
            Operator::SmallTopN { ordering, limit }
        } else {
            Operator::TopN { ordering, ranking, limit }
        };
        self.add(operator, vec![input], fields, properties)
    }

    pub(super) fn over(
        &mut self,
        input: NodeId,
        ordering: Ordering,
        calls: Vec<WindowCall>,
        reach: Reach,
    ) -> NodeId {
        let event_time =
            ordering.order.first().and_then(|key| self.properties[input].times.get(&key.column)).copied();
        let (input, ordering, mut properties) = self.ordered(input, ordering);
        if let (Reach::Session { .. }, Some(offset_ms)) = (reach, event_time) {
            let end = calls.iter().position(|call| call.function == SESSION_END);
            properties.times.extend(end.map(|call| (self.width(input) + call, offset_ms)));
        }
        let fields =
            self.fields(input).iter().chain(calls.iter().map(|call| &call.result)).cloned().collect();
        self.add(Operator::Over { ordering, calls, reach }, vec![input], fields, properties)
    }

    /// Returns whether a node emits its rows only when the watermark has passed them.
    fn is_final(&self, id: NodeId) -> bool {
        match self.nodes[id].operator {
            Operator::Project { .. } | Operator::Filter { .. } => self.is_final(self.nodes[id].inputs[0]),
            ref other => matches!(other, Operator::FinalAggregate { .. }),
        }
    }

    /// Returns `None` if the input has no time column.
    pub(super) fn finalize(&mut self, input: NodeId) -> Option<NodeId> {
        let deadline = self.properties[input].deadline(&Vec::from_iter(0..self.width(input)))?;
        if self.is_final(input) {
            return Some(input);
        }
        Some(self.add_after(input, Operator::Finalize { deadline }, |properties| {
            properties.is_append_only = true;
            properties.times = BTreeMap::new();
        }))
    }

    /// Partitions the result by its smallest key, and keeps only the nodes that it needs.
    pub(super) fn into_plan(
        mut self,
        mut root: NodeId,
        fields: Vec<Field>,
        settings: QuerySettings,
    ) -> ViewPlan {
        let is_simple = |column: &usize| {
            !matches!(fields[*column].kind, SqlType::Array(_) | SqlType::Map(..) | SqlType::Struct(_))
        };
        let keys = self.properties[root].keys.iter().filter(|key| key.iter().all(is_simple));
        let key: Option<Vec<usize>> =
            keys.min_by_key(|key| key.len()).map(|key| key.iter().copied().collect());
        if let Some(key) = &key {
            root = self.cluster_by(root, key);
        }
        let mut needed = std::collections::BTreeSet::from([root]);
        for id in (0..=root).rev() {
            if needed.contains(&id) {
                needed.extend(&self.nodes[id].inputs);
            }
        }
        let renumbered: BTreeMap<NodeId, NodeId> = needed.iter().copied().zip(0..).collect();
        let node = |id: &NodeId| Node {
            inputs: self.nodes[*id].inputs.iter().map(|input| renumbered[input]).collect(),
            ..self.nodes[*id].clone()
        };
        let nodes: Vec<Node> = needed.iter().map(node).collect();
        ViewPlan {
            version: ViewPlan::VERSION,
            settings,
            execution: self.execution,
            partitions: self.partitions,
            nodes,
            fields,
            key,
            plain_views: BTreeMap::new(),
        }
    }
}
