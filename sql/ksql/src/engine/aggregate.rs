//! Lowers `GROUP BY` to stream, table and windowed aggregations.
//!
//! The store has the accumulators of each group, or of each group and window. Results are computed from them
//! downstream. A stream only adds rows. An update of a table retracts the old row from its group and adds the
//! new one. A row whose grouping key is null or fails to evaluate is reported and belongs to no group.

use std::sync::Arc;
use std::time::Duration;

use tidemill_sql_core::row_encoding::RowSerde;
use tidemill_sql_core::schema::Column;
use tidemill_sql_core::value::{Row, Value, nulls};
use tidemill_streams::{
    EmitStrategy, Grouped, KStream, KTable, Materialized, ProcessError, Processor, ProcessorContext, Record,
    SessionWindows, TimeWindows, Windowed,
};

use super::LoweringError;
use super::join::keyed_rows;
use super::key::{Key, KeySerde};
use super::lowering::{Flow, Lowering, Table};
use super::materialized_table::{MaterializedTable, STORE};
use super::partial_aggregator::PartialAggregator;
use super::problems::{Problems, RecordPlace};
use super::source::Stream;
use crate::analyzer::windows_per_record;
use crate::ast::{WindowClause, WindowKind};
use crate::expressions::{BoundAggregate, Compiled, bind_aggregate};
use crate::functions::EvaluationError;
use crate::plan::{Aggregation, Node};

/// Without `GRACE PERIOD`, the window size and the grace period add up to this, as in ksqlDB.
const DEFAULT_GRACE: Duration = Duration::from_secs(24 * 60 * 60);

/// The state of a group: the non-aggregate columns of its last row, then one accumulator per function.
pub(super) type GroupState = Vec<Value>;

/// Applies the aggregate functions of a query to the state of a group.
pub(super) struct Aggregator {
    /// Positions of the non-aggregate columns in an input row.
    columns: Vec<usize>,
    functions: Vec<BoundAggregate>,
    /// The number of columns in an input row.
    row_length: usize,
    problems: Problems,
}

impl Aggregator {
    pub(super) fn initial(&self) -> GroupState {
        let columns = self.columns.iter().map(|_| Value::Null);
        columns.chain(self.functions.iter().map(|function| function.function.initial())).collect()
    }

    /// Copies the non-aggregate columns of `row` and applies `change` to each accumulator.
    fn apply(
        &self,
        row: &Row,
        mut state: GroupState,
        change: impl Fn(&BoundAggregate, &mut Value, &[Value]) -> Result<(), EvaluationError>,
    ) -> GroupState {
        for (value, position) in state.iter_mut().zip(&self.columns) {
            value.clone_from(&row[*position]);
        }
        for (value, function) in state[self.columns.len()..].iter_mut().zip(&self.functions) {
            let arguments = function.arguments(row, &|error| self.problems.failed_function(row, error));
            if let Err(error) = arguments.and_then(|arguments| change(function, value, &arguments)) {
                self.problems.or_null("a row was skipped by an aggregate function", row, Err(error));
            }
        }
        state
    }

    pub(super) fn add(&self, row: &Row, state: GroupState) -> GroupState {
        self.apply(row, state, |function, state, arguments| function.function.add(state, arguments))
    }

    /// Encodes a partial aggregate for the repartition topic. Readers distinguish it from an input row by
    /// column count, so a NULL is appended if the counts are equal.
    pub(super) fn encode_partial(&self, state: GroupState) -> Row {
        let padding = (state.len() == self.row_length).then_some(Value::Null);
        state.into_iter().chain(padding).collect()
    }

    /// Adds a record from the repartition topic, which is either an input row or a partial aggregate.
    fn take(&self, row: &Row, state: GroupState) -> GroupState {
        if row.len() == self.row_length { self.add(row, state) } else { self.merge(state, row) }
    }

    fn retract(&self, row: &Row, state: GroupState) -> GroupState {
        self.apply(row, state, |function, state, arguments| match function.function.undo() {
            Some(undo) => undo.undo(state, arguments),
            None => Ok(()),
        })
    }

    /// Merges two states. `right` is the later one and may have trailing padding.
    fn merge(&self, left: GroupState, right: &[Value]) -> GroupState {
        let mut merged = right[..left.len()].to_vec();
        let states = merged[self.columns.len()..].iter_mut().zip(&self.functions);
        for ((value, function), left) in states.zip(left.into_iter().skip(self.columns.len())) {
            match function.function.merge(left, value.clone()) {
                Ok(state) => *value = state,
                Err(error) => self.problems.add("cannot merge two aggregates", &[], &error),
            }
        }
        merged
    }

    /// Returns the output row of a group.
    fn result(&self, state: &GroupState, window: Option<tidemill_streams::Window>) -> Row {
        let columns = state[..self.columns.len()].iter().cloned();
        let functions = self.functions.iter().zip(&state[self.columns.len()..]);
        let results = functions.map(|(function, state)| {
            self.problems.or_null("a function failed", &[], function.function.result(state))
        });
        let bounds =
            window.into_iter().flat_map(|window| [window.start_ms, window.end_ms].map(Value::Bigint));
        columns.chain(results).chain(bounds).collect()
    }
}

/// Adds an aggregation to the topology.
pub(super) fn aggregate(lowering: &Lowering, node: &Node, step: &Aggregation) -> Result<Flow, LoweringError> {
    let columns: Vec<Column> = step.input.schema.value().cloned().collect();
    let position = |name: &Arc<str>| columns.iter().position(|column| column.name == *name);
    let bound = step.functions.iter().map(|call| bind_aggregate(call, &columns, &lowering.properties));
    let aggregator = Arc::new(Aggregator {
        columns: step.columns.iter().filter_map(position).collect(),
        functions: bound.collect::<Result<_, _>>()?,
        row_length: columns.len(),
        problems: lowering.problems.at(node),
    });
    step.window.map(windows_per_record).transpose()?;
    let is_exact = aggregator.functions.iter().all(|function| function.function.merges_exactly());
    // Windowed aggregations need the timestamp of every row, so they cannot be pre-aggregated.
    let pre_aggregates = lowering.pre_aggregates && is_exact && step.window.is_none();
    let keys = lowering.compiled(&step.group_by, &columns)?;
    let serde = KeySerde::new(&node.schema, &node.key_format)?.without_window();
    let input = lowering.lower(&step.input)?;
    let result = {
        let aggregator = Arc::clone(&aggregator);
        move |state: &GroupState, window| aggregator.result(state, window)
    };
    lowering.keep(MaterializedTable::of_groups(serde.clone(), step, result));
    match input {
        Flow::Stream(stream) => {
            let rows = rows_by_group(&stream, step, keys, &aggregator, pre_aggregates);
            of_stream(rows, step, serde, aggregator)
        }
        Flow::Table(table) => Ok(Flow::Table(of_table(&table, keys, serde, aggregator))),
        Flow::Windowed(_) => Err(LoweringError::InvalidPlan("a windowed table cannot be grouped")),
    }
}

/// Returns the grouping key of a row, or an error if a `GROUP BY` expression is null or fails.
fn group(keys: &[Compiled], row: &Row) -> Result<Key, EvaluationError> {
    let mut columns: Row = nulls(keys.len());
    // The row is not shared yet, so `make_mut` does not copy it.
    for (index, (key, place)) in keys.iter().zip(Arc::make_mut(&mut columns)).enumerate() {
        match key.evaluate(row) {
            Ok(Value::Null) => return Err(EvaluationError(format!("column {index} of GROUP BY is null"))),
            Ok(value) => *place = value,
            Err(error) => return Err(error),
        }
    }
    Ok(Key::new(columns))
}

/// Rekeys rows by their `GROUP BY` expressions.
struct Grouper {
    keys: Arc<Vec<Compiled>>,
    problems: Problems,
    /// `None` if pre-aggregation is off.
    partial_aggregator: Option<PartialAggregator>,
}

impl Processor<Key, Option<Row>, Key, Row> for Grouper {
    fn process(
        &mut self,
        mut record: Record<Key, Option<Row>>,
        context: &mut ProcessorContext<'_, '_, Key, Row>,
    ) -> Result<(), ProcessError> {
        let Some(row) = record.value.take() else { return Ok(()) };
        match group(&self.keys, &row) {
            Ok(key) => {
                let record = record.with_key(key).with_value(row);
                let bypass = match &mut self.partial_aggregator {
                    Some(partial_aggregator) => partial_aggregator.take(record),
                    None => Some(record),
                };
                if let Some(record) = bypass {
                    context.forward(record);
                }
            }
            Err(reason) => {
                let place = context.record_metadata().map(RecordPlace::from);
                self.problems.add_at("a row cannot be grouped", place, &reason);
            }
        }
        Ok(())
    }

    fn end_run(&mut self, context: &mut ProcessorContext<'_, '_, Key, Row>) -> Result<(), ProcessError> {
        let must_flush = self.partial_aggregator.as_mut().is_some_and(PartialAggregator::should_flush);
        if must_flush { self.flush(context) } else { Ok(()) }
    }

    fn flush(&mut self, context: &mut ProcessorContext<'_, '_, Key, Row>) -> Result<(), ProcessError> {
        if let Some(partial_aggregator) = &mut self.partial_aggregator {
            partial_aggregator.take_groups().for_each(|record| context.forward(record));
        }
        Ok(())
    }
}

/// Keys the rows of a stream by their group. With `pre_aggregates`, a record may hold a partial aggregate.
fn rows_by_group(
    stream: &Stream,
    step: &Aggregation,
    keys: Vec<Compiled>,
    aggregator: &Arc<Aggregator>,
    pre_aggregates: bool,
) -> KStream<Key, Row> {
    let problems = aggregator.problems.clone();
    if step.is_keyed {
        return keyed_rows(stream, Some(problems));
    }
    let keys = Arc::new(keys);
    let pre_aggregator = pre_aggregates.then(|| Arc::clone(aggregator));
    let grouper = move || Grouper {
        keys: Arc::clone(&keys),
        problems: problems.clone(),
        partial_aggregator: pre_aggregator.clone().map(PartialAggregator::new),
    };
    stream.process(grouper, &[])
}

fn of_stream(
    rows: KStream<Key, Row>,
    step: &Aggregation,
    serde: KeySerde,
    aggregator: Arc<Aggregator>,
) -> Result<Flow, LoweringError> {
    let grouped = rows.group_by_key(Grouped::with(serde, RowSerde));
    let initial = {
        let aggregator = Arc::clone(&aggregator);
        move || aggregator.initial()
    };
    let add = {
        let aggregator = Arc::clone(&aggregator);
        move |_: &Key, row: &Row, state| aggregator.take(row, state)
    };
    let stored = || Materialized::<GroupState>::named(STORE).value_serde(RowSerde);
    let (emit, default_grace) = if step.is_final {
        (EmitStrategy::OnWindowClose, Duration::ZERO)
    } else {
        (EmitStrategy::OnWindowUpdate, DEFAULT_GRACE)
    };
    let table = match step.window {
        None => {
            let table = grouped.aggregate(initial, add, stored());
            return Ok(Flow::Table(table.map_values(move |state| aggregator.result(&state, None))));
        }
        Some(WindowClause { kind: WindowKind::Session { gap }, grace, .. }) => {
            let windows =
                SessionWindows::with_gap(gap).grace(grace.unwrap_or(default_grace.saturating_sub(gap)));
            let merge = {
                let aggregator = Arc::clone(&aggregator);
                move |_: &Key, left, right: GroupState| aggregator.merge(left, &right)
            };
            grouped.windowed_by_session(windows).emit_strategy(emit).aggregate(initial, add, merge, stored())
        }
        Some(window) => {
            let windows = grouped.windowed_by(time_windows(window, default_grace)).emit_strategy(emit);
            windows.aggregate(initial, add, retained(stored(), window))
        }
    };
    let result = move |key: &Windowed<Key>, state: GroupState| aggregator.result(&state, Some(key.window));
    Ok(Flow::Windowed(table.map_values_with_key(result)))
}

fn time_windows(window: WindowClause, default_grace: Duration) -> TimeWindows {
    let (size, advance) = match window.kind {
        WindowKind::Hopping { size, advance } => (size, advance),
        WindowKind::Tumbling { size } | WindowKind::Session { gap: size } => (size, size),
    };
    let grace = window.grace.unwrap_or(default_grace.saturating_sub(size));
    TimeWindows::of_size(size).advance_by(advance).grace(grace)
}

/// Returns the stream time at which the earliest window containing `time_ms` closes under `EMIT FINAL`. Both
/// times are in milliseconds.
pub fn closes_at_ms(window: WindowClause, time_ms: i64) -> i64 {
    let windows = time_windows(window, Duration::ZERO);
    let end_ms = match window.kind {
        // A record exactly one gap later still belongs to the session.
        WindowKind::Session { .. } => time_ms.saturating_add(windows.size_ms()).saturating_add(1),
        WindowKind::Hopping { .. } | WindowKind::Tumbling { .. } => {
            windows.windows_for(time_ms).next().map_or(time_ms, |window| window.end_ms)
        }
    };
    end_ms.saturating_add(windows.grace_ms())
}

fn retained(stored: Materialized<GroupState>, window: WindowClause) -> Materialized<GroupState> {
    match window.retention {
        Some(retention) => stored.retention(retention),
        None => stored,
    }
}

fn of_table(
    table: &Table,
    keys: Vec<Compiled>,
    serde: KeySerde,
    aggregator: Arc<Aggregator>,
) -> KTable<Key, Row> {
    let problems = aggregator.problems.clone();
    let select = move |_: &Key, row: &Row| {
        let key = group(&keys, row).unwrap_or_else(|reason| {
            problems.add("a row cannot be grouped", row, &reason);
            Key::NULL
        });
        (key, Arc::clone(row))
    };
    let grouped = table.group_by(select, Grouped::with(serde, RowSerde));
    let initial = {
        let aggregator = Arc::clone(&aggregator);
        move || aggregator.initial()
    };
    let add = {
        let aggregator = Arc::clone(&aggregator);
        move |_: &Key, row: &Row, state| aggregator.add(row, state)
    };
    let take = {
        let aggregator = Arc::clone(&aggregator);
        move |_: &Key, row: &Row, state| aggregator.retract(row, state)
    };
    let table =
        grouped.aggregate(initial, add, take, Materialized::<GroupState>::named(STORE).value_serde(RowSerde));
    table.map_values(move |state| aggregator.result(&state, None))
}
