//! Lowers a logical plan to a Streams topology.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_sql_core::row_encoding::RowSerde;
use tidemill_sql_core::schema::{Column, Namespace, Needed};
use tidemill_sql_core::value::{Row, Value};
use tidemill_streams::serde::nullable;
use tidemill_streams::{
    KTable, Materialized, ProcessError, Processor, ProcessorContext, Produced, Record, Repartitioned,
    StreamsBuilder, Topology, Windowed,
};

use super::key::{Key, KeySerde};
use super::key_placement::spread_warning;
use super::materialized_table::{MaterializedTable, STORE};
use super::problems::{Problems, RecordPlace};
use super::row_steps::flat_map;
use super::shared_rows::SharedRows;
use super::source::{self, EventTime, RecordTime, Stream};
use super::value_serde::ValueSerde;
use super::{LoweringError, aggregate, join, selection};
use crate::analyzer::PersistentQuery;
use crate::ast::{Expression, ExpressionKind, SourceKind};
use crate::catalog::{SharedTopic, Source, Topic};
use crate::expressions::{Compiled, Scope, compile};
use crate::plan::{Node, Step};

pub(super) type Table = KTable<Key, Row>;

/// The output of a plan step.
pub enum Flow {
    Stream(Stream),
    Table(Table),
    Windowed(KTable<Windowed<Key>, Row>),
}

impl Flow {
    /// Sets the key serde for subsequent steps.
    pub(super) fn keyed(self, serde: KeySerde) -> Self {
        match self {
            Self::Stream(stream) => Self::Stream(stream.key_serde(serde)),
            Self::Table(table) => Self::Table(table.key_serde(serde).value_serde(RowSerde)),
            windowed => windowed,
        }
    }
}

/// The state of lowering one plan.
pub struct Lowering {
    pub builder: StreamsBuilder,
    pub problems: Problems,
    /// The properties that configure functions and sources.
    pub(super) properties: BTreeMap<String, String>,
    pub(super) sources: Vec<Arc<Source>>,
    /// The source columns that the plan reads.
    needed: Needed,
    /// The cache of decoded rows shared by the queries of a server.
    pub(super) rows: Option<Arc<SharedRows>>,
    /// Whether rows may be pre-aggregated before the repartition topic, which omits intermediate results.
    pub(super) pre_aggregates: bool,
    /// The most recently materialized table, if pull queries can read it.
    kept: RefCell<Option<MaterializedTable>>,
}

/// Builds the topology of a query.
///
/// # Errors
/// [`LoweringError`] if the plan is invalid; the analyzer should have rejected it.
pub fn topology(id: &str, query: &PersistentQuery) -> Result<Topology, LoweringError> {
    let lowering = Lowering::new(Problems::of(id), &query.plan, &query.properties);
    let flow = lowering.lower(&query.plan)?;
    lowering.write(flow, &query.sink)?;
    lowering.builder.build().map_err(LoweringError::from)
}

/// Builds the topology of a query and materializes its table for pull queries. With `only_materializes`, the
/// topology has no sink. On a server, `server` holds the shared row cache and whether pre-aggregation is
/// allowed.
///
/// # Errors
/// As [`topology`].
pub fn queryable_topology(
    problems: Problems,
    query: &PersistentQuery,
    only_materializes: bool,
    server: Option<(&Arc<SharedRows>, bool)>,
) -> Result<(Topology, Option<MaterializedTable>), LoweringError> {
    let mut lowering = Lowering::new(problems, &query.plan, &query.properties);
    if let Some((rows, pre_aggregates)) = server {
        lowering.rows = Some(Arc::clone(rows));
        lowering.pre_aggregates = pre_aggregates;
    }
    let flow = match lowering.lower(&query.plan)? {
        Flow::Table(table) if lowering.kept.borrow().is_none() => {
            lowering
                .keep(MaterializedTable::of_rows(KeySerde::new(&query.plan.schema, &query.plan.key_format)?));
            let columns = query.plan.schema.value().count();
            lowering.then(move |row| Some(with_columns(row, columns)));
            let stored = Materialized::named(STORE).value_serde(RowSerde);
            Flow::Table(table.filter_materialized(|_, _| true, stored))
        }
        flow => flow,
    };
    if !only_materializes {
        lowering.write(flow, &query.sink)?;
    }
    let topology = lowering.builder.build()?;
    Ok((lowering.problems.watch(topology), lowering.kept.into_inner()))
}

/// Builds a topology that passes its results to `output`. A tombstone has a key but no row.
///
/// # Errors
/// As [`topology`].
pub(super) fn open_topology(
    problems: Problems,
    plan: &Node,
    properties: &BTreeMap<String, String>,
    output: impl Fn(Key, Option<Row>) + Send + Sync + 'static,
) -> Result<Topology, LoweringError> {
    let lowering = Lowering::new(problems, plan, properties);
    match lowering.lower(plan)? {
        Flow::Stream(stream) => stream.for_each(output),
        Flow::Table(table) => table.to_stream().for_each(output),
        Flow::Windowed(table) => table.to_stream().for_each(move |key, row| output(Key::windowed(key), row)),
    }
    lowering.builder.build().map(|topology| lowering.problems.watch(topology)).map_err(LoweringError::from)
}

impl Lowering {
    fn new(problems: Problems, plan: &Node, properties: &BTreeMap<String, String>) -> Self {
        Self {
            builder: StreamsBuilder::new(),
            problems,
            properties: properties.clone(),
            sources: plan.sources().into_iter().cloned().collect(),
            needed: plan.needed(),
            rows: None,
            pre_aggregates: false,
            kept: RefCell::default(),
        }
    }

    /// Records how pull queries read the table.
    pub fn keep(&self, table: MaterializedTable) {
        self.kept.replace(Some(table));
    }

    /// Appends a step to the materialized table, if there is one.
    pub(super) fn then(&self, step: impl Fn(Row) -> Option<Row> + Send + Sync + 'static) {
        if let Some(kept) = &mut *self.kept.borrow_mut() {
            kept.then(step);
        }
    }

    /// Compiles expressions over rows with these columns.
    pub(super) fn compiled(
        &self,
        expressions: &[Expression],
        columns: &[Column],
    ) -> Result<Vec<Compiled>, LoweringError> {
        let scope = Scope::new(columns);
        expressions
            .iter()
            .map(|expression| compile(expression, &scope).map_err(LoweringError::from))
            .collect()
    }

    /// Adds a step and its inputs to the topology.
    pub(super) fn lower(&self, node: &Node) -> Result<Flow, LoweringError> {
        match &node.step {
            Step::Source(source) => self.source(source),
            Step::Filter { input, condition } => self.filter(node, input, condition),
            Step::Select { input, values } => selection::select(self, node, input, values),
            Step::SelectKey { input, keys, appended } => self.select_key(node, input, keys, appended),
            Step::FlatMap { input, functions } => self.flat_map(node, input, functions),
            Step::Aggregate(step) => aggregate::aggregate(self, node, step),
            Step::Join(step) => {
                self.warn_of_shared_topics(node);
                join::join(self, node, step)
            }
            Step::View(view) => view.lower(self, node),
        }
    }

    /// An interactive server rejects a new join with such a conflict, but any other still runs.
    fn warn_of_shared_topics(&self, join: &Node) {
        for conflict in SharedTopic::among(join.sources()).iter().filter_map(SharedTopic::conflict) {
            self.problems.warn(None, &format!("the results may be wrong: {conflict}"));
        }
    }

    fn source(&self, source: &Source) -> Result<Flow, LoweringError> {
        let warning = Some(spread_warning(source));
        // The stored rows of change events have all columns, which a replacement of the query may need.
        let needed = if source.has_change_events() { &Needed::Whole } else { &self.needed };
        let options = source::ReadOptions {
            record_time: RecordTime::Event,
            spread_warning: warning,
            reader_keeps_rows: false,
        };
        let stream = source::read(self, source, needed, options)?;
        Ok(match source.kind {
            SourceKind::Stream => Flow::Stream(stream),
            SourceKind::Table => Flow::Table(stream.to_table(Materialized::with(RowSerde))),
        })
    }

    fn filter(&self, node: &Node, input: &Node, condition: &Expression) -> Result<Flow, LoweringError> {
        let columns: Vec<Column> = input.schema.value().cloned().collect();
        let condition = self.compiled(std::slice::from_ref(condition), &columns)?;
        let problems = self.problems.at(node);
        let holds = Arc::new(move |row: &Row| {
            problems.value("a row was skipped", row, &condition[0]) == Value::Boolean(true)
        });
        let input = self.lower(input)?;
        let kept_holds = Arc::clone(&holds);
        self.then(move |row| kept_holds(&row).then_some(row));
        let clause = node.clause();
        Ok(match input {
            Flow::Stream(stream) => {
                let filtered = stream.filter(move |_, row| row.as_ref().is_some_and(|row| holds(row)));
                Flow::Stream(filtered.counted_as(clause))
            }
            Flow::Table(table) => {
                let filtered = table.filter(move |_, row| holds(row));
                // Except for `HAVING`, a filtered table row may be forwarded as a tombstone, so the count
                // would be meaningless.
                Flow::Table(if clause == "HAVING" { filtered.counted_as(clause) } else { filtered })
            }
            Flow::Windowed(table) => {
                Flow::Windowed(table.filter(move |_, row| holds(row)).counted_as(clause))
            }
        })
    }

    fn select_key(
        &self,
        node: &Node,
        input: &Node,
        keys: &[Expression],
        appended: &[usize],
    ) -> Result<Flow, LoweringError> {
        let serde = KeySerde::new(&node.schema, &node.key_format)?;
        let stream = match self.lower(input)? {
            Flow::Stream(stream) => stream,
            // The key of a table keeps its value and changes only its format.
            Flow::Table(table) => {
                let repartitioned = Repartitioned::with(serde, nullable(RowSerde));
                let table =
                    table.to_stream().repartition(repartitioned).to_table(Materialized::with(RowSerde));
                return Ok(Flow::Table(table));
            }
            Flow::Windowed(_) => {
                return Err(LoweringError::InvalidPlan("a windowed table cannot be rekeyed"));
            }
        };
        let columns: Vec<Column> = input.schema.value().cloned().collect();
        let places = input.schema.key().map(|key| columns.iter().position(|column| column.name == key.name));
        let is_of_key = |key: &Expression| {
            let is_other = |part: &Expression| match &part.kind {
                ExpressionKind::Column { name, .. } => input.schema.key().all(|column| column.name != *name),
                _ => false,
            };
            key.visit(&mut |part| if is_other(part) { Err(()) } else { Ok(()) }).is_ok()
        };
        let selector = KeySelector {
            are_of_key: keys.iter().map(is_of_key).collect(),
            keys: self.compiled(keys, &columns)?,
            appended: appended.to_vec(),
            places: places.collect(),
            columns: columns.len(),
            problems: self.problems.at(node),
        };
        Ok(Flow::Stream(stream.map(move |key, row| selector.select(&key, row)).key_serde(serde)))
    }

    fn flat_map(&self, node: &Node, input: &Node, functions: &[Expression]) -> Result<Flow, LoweringError> {
        let columns: Vec<Column> = input.schema.value().cloned().collect();
        let functions = self.compiled(functions, &columns)?;
        let problems = self.problems.at(node);
        let Flow::Stream(stream) = self.lower(input)? else {
            return Err(LoweringError::InvalidPlan("table functions require a stream"));
        };
        let rows = move |row: Row| -> Vec<Option<Row>> {
            flat_map(&row, &functions, &problems).into_iter().map(Some).collect()
        };
        Ok(Flow::Stream(stream.flat_map_values(move |row| row.map(&rows).unwrap_or_default())))
    }

    /// Writes the result of a query to the topic of its stream or table.
    fn write(&self, flow: Flow, sink: &Source) -> Result<(), LoweringError> {
        let columns: Vec<Column> = sink.schema.value().cloned().collect();
        let Topic { key, value, .. } = sink.typed_topic();
        let key = KeySerde::new(&sink.schema, &key)?;
        let value = ValueSerde::new(&columns, &value)?.written_by(self.problems.clone(), key.format());
        let topic = &sink.topic.name;
        let stream = match flow {
            Flow::Stream(stream) => stream,
            Flow::Table(table) => table.to_stream(),
            Flow::Windowed(table) => {
                table.to_stream().to(topic, Produced::with(key, value));
                return Ok(());
            }
        };
        let stream = match &sink.timestamp {
            Some(timestamp) => {
                let time = Arc::new(EventTime::new(timestamp, sink, &columns)?);
                let problems = self.problems.clone();
                stream.process_values(
                    move || TimestampAssigner { time: Arc::clone(&time), problems: problems.clone() },
                    &[],
                )
            }
            None => stream,
        };
        stream.to(topic, Produced::with(key, value));
        Ok(())
    }
}

/// Pads a row with nulls for columns that were added to the table after the row was stored.
fn with_columns(row: Row, columns: usize) -> Row {
    if row.len() >= columns {
        return row;
    }
    row.iter().cloned().chain(std::iter::repeat(Value::Null)).take(columns).collect()
}

/// Computes the new key of a row.
struct KeySelector {
    keys: Vec<Compiled>,
    /// Which key expressions depend only on the old key. The others are null if the record has a null value.
    are_of_key: Vec<bool>,
    /// Indexes of the key expressions that are also appended to the value.
    appended: Vec<usize>,
    /// Positions of the old key columns in the value.
    places: Vec<Option<usize>>,
    columns: usize,
    problems: Problems,
}

impl KeySelector {
    fn select(&self, key: &Key, row: Option<Row>) -> (Key, Option<Row>) {
        if self.keys.is_empty() {
            return (Key::NULL, row);
        }
        let only_key = || {
            let mut values = vec![Value::Null; self.columns];
            let columns = key.columns.iter().flat_map(|columns| columns.iter());
            for (place, value) in self.places.iter().zip(columns) {
                if let Some(place) = place {
                    values[*place] = value.clone();
                }
            }
            Row::from(values)
        };
        let source = row.clone().unwrap_or_else(only_key);
        let value = |(key, is_of_key): (&Compiled, &bool)| {
            if row.is_none() && !is_of_key {
                return Value::Null;
            }
            self.problems.value("a key column was set to null", &source, key)
        };
        let columns: Vec<Value> = self.keys.iter().zip(&self.are_of_key).map(value).collect();
        let appended = |row: Row| -> Row {
            row.iter().cloned().chain(self.appended.iter().map(|index| columns[*index].clone())).collect()
        };
        let row = row.map(appended);
        // The plan rekeys a windowed stream only by its own key.
        (Key { window: key.window, ..Key::new(columns) }, row)
    }
}

/// Sets the timestamp of output records from the `TIMESTAMP` column of the sink.
struct TimestampAssigner {
    time: Arc<EventTime>,
    problems: Problems,
}

impl Processor<Key, Option<Row>, Key, Option<Row>> for TimestampAssigner {
    fn process(
        &mut self,
        record: Record<Key, Option<Row>>,
        context: &mut ProcessorContext<'_, '_, Key, Option<Row>>,
    ) -> Result<(), ProcessError> {
        match self.time.of_row(&record.key, record.value.as_ref()) {
            Some(time) => context.forward(record.with_timestamp(time)),
            None if record.value.is_none() => context.forward(record),
            None => {
                let place = context.record_metadata().map(RecordPlace::from);
                self.problems.add_at(
                    "a row was not written",
                    place,
                    &"its TIMESTAMP column is null or invalid",
                );
            }
        }
        Ok(())
    }
}

/// Returns whether a column is stored in the record value, as opposed to the key or the headers.
pub(super) fn is_in_value(column: &Column) -> bool {
    column.namespace == Namespace::Value
}
