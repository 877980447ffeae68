//! Folds the rows of groups.

use std::sync::Arc;
use std::time::Duration;

use tidemill_streams::{
    EmitStrategy, Grouped, KStream, KTable, Materialized, ProcessError, Processor, ProcessorContext, Record,
    SessionWindows, TimeWindows, Windowed,
};

use super::LoweringError;
use super::early_fold::EarlyFold;
use super::join::keyed_rows;
use super::kept_table::{KeptTable, STORE};
use super::key::{Key, KeySerde};
use super::lowering::{Flow, Lowering, Table};
use super::problems::{Problems, RecordPlace};
use super::row_serde::RowSerde;
use super::source::Stream;
use crate::analyzer::windows_per_record;
use crate::ast::{WindowClause, WindowKind};
use crate::expressions::{BoundAggregate, Compiled, bind_aggregate};
use crate::functions::EvaluationError;
use crate::plan::{Aggregation, Node};
use crate::schema::Column;
use crate::value::{Row, Value, nulls};

/// Windows take records that are late by a day in all, unless the query says otherwise.
const DEFAULT_GRACE: Duration = Duration::from_secs(24 * 60 * 60);

/// What a group remembers: columns of its last row, then the states of the functions.
pub(super) type State = Vec<Value>;

/// What is done with the rows of groups.
pub(super) struct Folding {
    /// Positions in the rows.
    columns: Vec<usize>,
    functions: Vec<BoundAggregate>,
    /// How many values rows have.
    row_length: usize,
    problems: Problems,
}

impl Folding {
    pub(super) fn initial(&self) -> State {
        let columns = self.columns.iter().map(|_| Value::Null);
        columns.chain(self.functions.iter().map(|function| function.function.initial())).collect()
    }

    /// Lets each function change its state by the row.
    fn apply(
        &self,
        row: &Row,
        mut state: State,
        change: impl Fn(&BoundAggregate, &mut Value, &[Value]) -> Result<(), EvaluationError>,
    ) -> State {
        for (value, position) in state.iter_mut().zip(&self.columns) {
            value.clone_from(&row[*position]);
        }
        for (value, function) in state[self.columns.len()..].iter_mut().zip(&self.functions) {
            let arguments = function.arguments(row, &|error| self.problems.failed_function(row, error));
            if let Err(error) = arguments.and_then(|arguments| change(function, value, &arguments)) {
                self.problems.or_null("a row is left out of a group", row, Err(error));
            }
        }
        state
    }

    pub(super) fn add(&self, row: &Row, state: State) -> State {
        self.apply(row, state, |function, state, arguments| function.function.add(state, arguments))
    }

    /// Returns what several rows came to, on its way through a topic: never as long as a row, which tells them apart.
    pub(super) fn packed(&self, state: State) -> Row {
        let filling = (state.len() == self.row_length).then_some(Value::Null);
        state.into_iter().chain(filling).collect()
    }

    /// Takes what comes from a topic: a row, or what several came to.
    fn take(&self, row: &Row, state: State) -> State {
        if row.len() == self.row_length { self.add(row, state) } else { self.merge(state, row) }
    }

    fn take_back(&self, row: &Row, state: State) -> State {
        self.apply(row, state, |function, state, arguments| match function.function.undo() {
            Some(undo) => undo.undo(state, arguments),
            None => Ok(()),
        })
    }

    /// Makes one state of two; there may be more behind the later one.
    fn merge(&self, left: State, right: &[Value]) -> State {
        let mut merged = right[..left.len()].to_vec();
        let states = merged[self.columns.len()..].iter_mut().zip(&self.functions);
        for ((value, function), left) in states.zip(left.into_iter().skip(self.columns.len())) {
            match function.function.merge(left, value.clone()) {
                Ok(state) => *value = state,
                Err(error) => self.problems.add("two sessions are not merged", &[], &error),
            }
        }
        merged
    }

    /// Returns the row of a group.
    fn result(&self, state: &State, window: Option<tidemill_streams::Window>) -> Row {
        let columns = state[..self.columns.len()].iter().cloned();
        let functions = self.functions.iter().zip(&state[self.columns.len()..]);
        let results = functions.map(|(function, state)| {
            self.problems.or_null("a function has no result", &[], function.function.result(state))
        });
        let bounds =
            window.into_iter().flat_map(|window| [window.start_ms, window.end_ms].map(Value::Bigint));
        columns.chain(results).chain(bounds).collect()
    }
}

/// Adds the steps of an aggregation.
pub(super) fn aggregate(lowering: &Lowering, node: &Node, step: &Aggregation) -> Result<Flow, LoweringError> {
    let columns: Vec<Column> = step.input.schema.value().cloned().collect();
    let position = |name: &Arc<str>| columns.iter().position(|column| column.name == *name);
    let bound = step.functions.iter().map(|call| bind_aggregate(call, &columns, &lowering.properties));
    let folding = Arc::new(Folding {
        columns: step.columns.iter().filter_map(position).collect(),
        functions: bound.collect::<Result<_, _>>()?,
        row_length: columns.len(),
        problems: lowering.problems.at(node),
    });
    step.window.map(windows_per_record).transpose()?;
    let is_exact = folding.functions.iter().all(|function| function.function.merges_exactly());
    // Windows need the time of each row.
    let folds_early = lowering.folds_early && is_exact && step.window.is_none();
    let keys = lowering.compiled(&step.group_by, &columns)?;
    let serde = KeySerde::new(&node.schema, &node.key_format)?.without_window();
    let input = lowering.lower(&step.input)?;
    let result = {
        let folding = Arc::clone(&folding);
        move |state: &State, window| folding.result(state, window)
    };
    lowering.keep(KeptTable::of_groups(serde.clone(), step, result));
    match input {
        Flow::Stream(stream) => of_stream(stream, step, (keys, serde), folding, folds_early),
        Flow::Table(table) => Ok(Flow::Table(of_table(&table, keys, serde, folding))),
        Flow::Windowed(_) => Err(LoweringError::InvalidPlan("a windowed table cannot be grouped")),
    }
}

/// Returns the key of a row's group, or why the row is in none: a part of its key is null, or fails.
fn group(keys: &[Compiled], row: &Row) -> Result<Key, EvaluationError> {
    let mut columns: Row = nulls(keys.len());
    // Nobody else has them yet: nothing is copied.
    for (index, (key, place)) in keys.iter().zip(Arc::make_mut(&mut columns)).enumerate() {
        match key.evaluate(row) {
            Ok(Value::Null) => return Err(EvaluationError(format!("column {index} of GROUP BY is null"))),
            Ok(value) => *place = value,
            Err(error) => return Err(error),
        }
    }
    Ok(Key::new(columns))
}

/// Gives rows the keys of their groups.
struct Grouper {
    keys: Arc<Vec<Compiled>>,
    problems: Problems,
    /// Nothing if each row goes on.
    early_fold: Option<EarlyFold>,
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
                let passing = match &mut self.early_fold {
                    Some(early_fold) => early_fold.take(record),
                    None => Some(record),
                };
                if let Some(record) = passing {
                    context.forward(record);
                }
            }
            Err(reason) => {
                let place = context.record_metadata().map(RecordPlace::from);
                self.problems.add_at("a row is in no group", place, &reason);
            }
        }
        Ok(())
    }

    fn end_run(&mut self, context: &mut ProcessorContext<'_, '_, Key, Row>) -> Result<(), ProcessError> {
        let goes_on = self.early_fold.as_mut().is_some_and(EarlyFold::ends_with_run);
        if goes_on { self.flush(context) } else { Ok(()) }
    }

    fn flush(&mut self, context: &mut ProcessorContext<'_, '_, Key, Row>) -> Result<(), ProcessError> {
        if let Some(early_fold) = &mut self.early_fold {
            early_fold.take_groups().for_each(|record| context.forward(record));
        }
        Ok(())
    }
}

fn of_stream(
    stream: Stream,
    step: &Aggregation,
    (keys, serde): (Vec<Compiled>, KeySerde),
    folding: Arc<Folding>,
    folds_early: bool,
) -> Result<Flow, LoweringError> {
    let grouped = Grouped::with(serde, RowSerde);
    let grouped = if step.is_keyed {
        let rows = keyed_rows(&stream, Some(folding.problems.clone()));
        rows.group_by_key(grouped)
    } else {
        let (keys, problems) = (Arc::new(keys), folding.problems.clone());
        let early = folds_early.then(|| Arc::clone(&folding));
        let grouper = move || Grouper {
            keys: Arc::clone(&keys),
            problems: problems.clone(),
            early_fold: early.clone().map(EarlyFold::new),
        };
        let rows: KStream<Key, Row> = stream.process(grouper, &[]);
        rows.group_by_key(grouped)
    };
    let initial = {
        let folding = Arc::clone(&folding);
        move || folding.initial()
    };
    let add = {
        let folding = Arc::clone(&folding);
        move |_: &Key, row: &Row, state| folding.take(row, state)
    };
    let stored = || Materialized::<State>::named(STORE).value_serde(RowSerde);
    let (emit, default_grace) = if step.is_final {
        (EmitStrategy::OnWindowClose, Duration::ZERO)
    } else {
        (EmitStrategy::OnWindowUpdate, DEFAULT_GRACE)
    };
    let table = match step.window {
        None => {
            let table = grouped.aggregate(initial, add, stored());
            return Ok(Flow::Table(table.map_values(move |state| folding.result(&state, None))));
        }
        Some(WindowClause { kind: WindowKind::Session { gap }, grace, .. }) => {
            let windows =
                SessionWindows::with_gap(gap).grace(grace.unwrap_or(default_grace.saturating_sub(gap)));
            let merge = {
                let folding = Arc::clone(&folding);
                move |_: &Key, left, right: State| folding.merge(left, &right)
            };
            grouped.windowed_by_session(windows).emit_strategy(emit).aggregate(initial, add, merge, stored())
        }
        Some(window) => {
            let windows = grouped.windowed_by(time_windows(window, default_grace)).emit_strategy(emit);
            windows.aggregate(initial, add, retained(stored(), window))
        }
    };
    let result = move |key: &Windowed<Key>, state: State| folding.result(&state, Some(key.window));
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

/// Returns the event time with which the window of a record of `time_ms` closes, the first of them if it is in several. Both are in
/// milliseconds. This is about windows of which only the last result is seen.
pub(crate) fn closes_at_ms(window: WindowClause, time_ms: i64) -> i64 {
    let windows = time_windows(window, Duration::ZERO);
    let end_ms = match window.kind {
        // What comes when the gap is just over is in the session, too.
        WindowKind::Session { .. } => time_ms.saturating_add(windows.size_ms()).saturating_add(1),
        WindowKind::Hopping { .. } | WindowKind::Tumbling { .. } => {
            windows.windows_for(time_ms).next().map_or(time_ms, |window| window.end_ms)
        }
    };
    end_ms.saturating_add(windows.grace_ms())
}

fn retained(stored: Materialized<State>, window: WindowClause) -> Materialized<State> {
    match window.retention {
        Some(retention) => stored.retention(retention),
        None => stored,
    }
}

fn of_table(table: &Table, keys: Vec<Compiled>, serde: KeySerde, folding: Arc<Folding>) -> KTable<Key, Row> {
    let problems = folding.problems.clone();
    let select = move |_: &Key, row: &Row| {
        let key = group(&keys, row).unwrap_or_else(|reason| {
            problems.add("a row is in no group", row, &reason);
            Key::NULL
        });
        (key, Arc::clone(row))
    };
    let grouped = table.group_by(select, Grouped::with(serde, RowSerde));
    let initial = {
        let folding = Arc::clone(&folding);
        move || folding.initial()
    };
    let add = {
        let folding = Arc::clone(&folding);
        move |_: &Key, row: &Row, state| folding.add(row, state)
    };
    let take = {
        let folding = Arc::clone(&folding);
        move |_: &Key, row: &Row, state| folding.take_back(row, state)
    };
    let table =
        grouped.aggregate(initial, add, take, Materialized::<State>::named(STORE).value_serde(RowSerde));
    table.map_values(move |state| folding.result(&state, None))
}
