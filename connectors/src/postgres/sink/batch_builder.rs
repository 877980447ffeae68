//! Turns records into batches for the writer: interprets each record, finds its statement and encodes its
//! row.

use std::borrow::Cow;
use std::sync::Arc;

use tidemill_connect_api::{
    ConnectorError, ErrantRecords, Origin, Record, Settings, TaskContext, TopicBinding,
};

use super::batch::Batch;
use super::catalog::EventDestination;
use super::catalog::{CatalogError, CatalogProblem, StatementCache};
use super::column_text::EncodeError;
use super::connector::CompatibleConnector;
use super::database::{Database, report};
use super::event::{EventProblem, RowEvent, RowOperation};
use super::mirror::{Mirrors, ShapeFit, TablePlacement};
use super::options::SinkOptions;
use super::partition_order::skips_truncate;
use super::table_name::NameProblem;
use super::target::system_id;
use super::tombstones::TombstoneTables;
use super::writer::BatchWriter;
use crate::postgres::connection::failure;
use crate::topic_targets::TopicTargets;

/// A problem with a record that is detected before it is sent to the database.
#[derive(Debug, thiserror::Error)]
enum RecordProblem {
    #[error(transparent)]
    Event(#[from] EventProblem),
    #[error(transparent)]
    Catalog(#[from] CatalogProblem),
    #[error("field {field} cannot be written")]
    Field { field: String, source: EncodeError },
}

/// An error that affects one record, or the whole task.
enum BuildFailure {
    Record(RecordProblem),
    Task(ConnectorError),
}

impl BuildFailure {
    fn of_catalog(error: CatalogError, table: &str, topic: &Arc<str>) -> Self {
        match error {
            // Skipping the record would not help: all others of the topic have the same problem.
            CatalogError::Record(problem @ CatalogProblem::UnregisteredRows { .. }) => {
                Self::Task(ConnectorError::failed("write a table without a key", problem).of_topic(topic))
            }
            CatalogError::Record(problem) => Self::Record(problem.into()),
            CatalogError::Migration(error) => {
                let action = format!(
                    "alter the table {table} to follow its source. Apply the source's migration to the target, or drop the \
                     objects that prevent it"
                );
                Self::Task(failure(action, error).of_topic(topic))
            }
            CatalogError::Database(error) => {
                Self::Task(failure(format!("prepare table {table}"), error).of_topic(topic))
            }
        }
    }
}

impl From<RecordProblem> for BuildFailure {
    fn from(problem: RecordProblem) -> Self {
        Self::Record(problem)
    }
}

/// The state of a running sink task.
pub(super) struct BatchBuilder {
    pub(super) options: SinkOptions,
    pub(super) targets: TopicTargets,
    pub(super) system_id: Option<String>,
    catalog: StatementCache,
    pub(super) mirrors: Mirrors,
    /// Whether the table name format uses the `source` block. Each record needs that, so it is computed once.
    names_after_events: bool,
    tombstones: TombstoneTables,
    /// Rows not yet handed to the writer.
    batch: Batch,
    pub(super) writer: BatchWriter,
    errant: Arc<dyn ErrantRecords>,
}

impl BatchBuilder {
    /// Connects to the database.
    pub(super) async fn open(
        dialect: &CompatibleConnector,
        context: &TaskContext,
        errant: Arc<dyn ErrantRecords>,
    ) -> Result<Self, ConnectorError> {
        let options = read_options(dialect, &context.settings).await?;
        let mut database = Database::open(&options, context).await?;
        let system_id = system_id(&mut database.connection).await?;
        let writer = BatchWriter::new(database, options.batch_rows, Arc::clone(&errant));
        Ok(Self {
            names_after_events: options.tables.uses_source(),
            tombstones: TombstoneTables::default(),
            options,
            targets: TopicTargets::default(),
            system_id,
            catalog: StatementCache::default(),
            mirrors: Mirrors::default(),
            batch: Batch::default(),
            writer,
            errant,
        })
    }

    /// Encodes records and hands them to the writer in order.
    pub(super) async fn put(&mut self, records: &[Record]) -> Result<(), ConnectorError> {
        for record in records {
            let Some(origin) = &record.origin else { continue };
            match self.add(record, origin).await {
                Ok(()) => {}
                Err(BuildFailure::Task(error)) => return Err(error),
                Err(BuildFailure::Record(problem)) => self.refuse(origin, problem).await?,
            }
            if self.batch.is_full(self.options.batch_rows) {
                self.writer.write(self.batch.take()).await?;
            }
        }
        self.writer.write(self.batch.take()).await
    }

    async fn add(&mut self, record: &Record, origin: &Origin) -> Result<(), BuildFailure> {
        if !self.try_add(record, origin).await? {
            self.batch.skip(origin);
        }
        Ok(())
    }

    /// Returns false for a record that changes nothing.
    async fn try_add(&mut self, record: &Record, origin: &Origin) -> Result<bool, BuildFailure> {
        let topic = &origin.partition.topic;
        let placement = if self.options.is_preset { self.place(record, topic).await? } else { None };
        let Some(mut event) = RowEvent::read(record, &self.options).map_err(RecordProblem::from)? else {
            return Ok(false);
        };
        if event.operation == RowOperation::Truncate
            && self.targets.has_several_partitions(topic)
            && skips_truncate(record, &self.options)
        {
            return Ok(false);
        }
        let table = match placement.as_ref().map(|placement| (&placement.table, &*placement.fit)) {
            Some((table, ShapeFit::Whole)) => Cow::Borrowed(&**table),
            Some((table, ShapeFit::Without(omitted))) => {
                event.omit(|name| omitted.iter().any(|omitted| omitted == name));
                Cow::Borrowed(&**table)
            }
            Some((_, ShapeFit::Obsolete)) => return Ok(false),
            None if self.options.is_preset => return Ok(false),
            None => match self.options.tables.text(&record.topic, |field| event.source(field)) {
                Ok(table) => {
                    if self.names_after_events {
                        self.tombstones.note(record, &table);
                    }
                    table
                }
                Err(NameProblem::NoSource { .. }) if event.operation == RowOperation::Delete => {
                    let earlier =
                        self.targets.binding(topic).and_then(|binding| binding.earlier_target.as_deref());
                    let Some(table) = self.tombstones.find(record, earlier, &self.options.tables) else {
                        return Ok(false);
                    };
                    Cow::Owned(table)
                }
                Err(problem) => return Err(RecordProblem::Catalog(problem.into()).into()),
            },
        };
        let has_nothing_left =
            event.fields.is_empty() || (event.operation == RowOperation::Replace && event.keys == 0);
        if has_nothing_left && event.operation != RowOperation::Truncate {
            return Ok(false);
        }
        let statement = match self.catalog.known(&table, &event) {
            Some(statement) => statement,
            None => {
                self.writer.write(self.batch.take()).await.map_err(BuildFailure::Task)?;
                let database = self.writer.settled().await.map_err(BuildFailure::Task)?;
                let destination = destination(&self.mirrors, record, self.targets.binding(topic), &table);
                let prepared = self.catalog.prepare(database, destination, &event, &self.options);
                let is_tombstone = self.names_after_events && record.value.value.is_null();
                match prepared.await {
                    Ok(Some(statement)) => statement,
                    Ok(None) => return Ok(false),
                    // The sink has written no row to a table that only a key schema names.
                    Err(CatalogError::Record(CatalogProblem::NoTable { .. })) if is_tombstone => {
                        return Ok(false);
                    }
                    Err(error) => return Err(BuildFailure::of_catalog(error, &table, topic)),
                }
            }
        };
        self.targets.note(topic, &statement.table);
        let added = self.batch.add(origin, statement, &event);
        added.map(|()| true).map_err(|(field, source)| RecordProblem::Field { field, source }.into())
    }

    /// Returns the preset's table for a record of a consumed topic.
    async fn place(
        &mut self,
        record: &Record,
        topic: &Arc<str>,
    ) -> Result<Option<TablePlacement>, BuildFailure> {
        if let Some(placement) = self.mirrors.known(record) {
            return Ok(Some(placement));
        }
        self.writer.write(self.batch.take()).await.map_err(BuildFailure::Task)?;
        let database = self.writer.settled().await.map_err(BuildFailure::Task)?;
        let binding = self.targets.binding(topic).cloned().unwrap_or_default();
        let prepared = self.mirrors.prepare(database, record, &binding, &self.options).await;
        let placement = prepared
            .map_err(|error| BuildFailure::of_catalog(error, &format!("for {}", record.topic), topic))?;
        placement.iter().for_each(|placement| self.catalog.forget(&placement.table));
        Ok(placement)
    }

    /// Reports a record that cannot be written. If that fails the task, earlier records are written first.
    async fn refuse(&mut self, origin: &Origin, problem: RecordProblem) -> Result<(), ConnectorError> {
        let reported = report(&*self.errant, origin.clone(), problem).await;
        if reported.is_err() {
            self.writer.write(self.batch.take()).await?;
            self.writer.settled().await?;
        }
        self.batch.skip(origin);
        reported
    }
}

/// Returns the table of a record with the conditions for its statement. `binding` is that of its topic.
fn destination<'a>(
    mirrors: &'a Mirrors,
    record: &Record,
    binding: Option<&TopicBinding>,
    table: &'a str,
) -> EventDestination<'a> {
    // A conflict proves a stale row only if all rows arrive in the order of one source table.
    let is_ordered = binding.is_some_and(|binding| binding.partitions == 1 && !binding.has_other_writers);
    let may_have_other_tasks = binding.is_some_and(|binding| binding.partitions > 1);
    EventDestination {
        table,
        stale_if: mirrors.only_writer_condition(record).filter(|_| is_ordered),
        valid_if: mirrors.same_key_condition(record).filter(|_| may_have_other_tasks),
    }
}

/// Reads the configuration of a task.
pub(super) async fn read_options(
    dialect: &CompatibleConnector,
    settings: &Settings,
) -> Result<SinkOptions, ConnectorError> {
    let options = (dialect.options)(settings).map_err(|problems| {
        let messages: Vec<String> = problems.iter().map(ToString::to_string).collect();
        ConnectorError::failed("apply the configuration", messages.join("; "))
    })?;
    Ok(options.on_primary().await)
}
