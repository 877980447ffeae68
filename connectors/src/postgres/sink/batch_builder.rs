//! Turns records into batches for the writer: interprets each record, finds its statement and encodes its
//! row.

use std::sync::Arc;

use tidemill_connect_api::{ConnectorError, ErrantRecords, Origin, Record, Settings, TaskContext};

use super::batch::Batch;
use super::catalog::{Catalog, CatalogError, CatalogProblem};
use super::column_text::EncodeError;
use super::connector::Dialect;
use super::database::{Database, report};
use super::event::{Event, EventProblem, Operation};
use super::options::Options;
use super::table_name::NameProblem;
use super::writer::Writer;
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
enum Failure {
    Record(RecordProblem),
    Task(ConnectorError),
}

impl From<RecordProblem> for Failure {
    fn from(problem: RecordProblem) -> Self {
        Self::Record(problem)
    }
}

/// The state of a running sink task.
pub(super) struct BatchBuilder {
    pub(super) options: Options,
    pub(super) targets: TopicTargets,
    catalog: Catalog,
    /// Rows not yet handed to the writer.
    batch: Batch,
    pub(super) writer: Writer,
    errant: Arc<dyn ErrantRecords>,
}

impl BatchBuilder {
    /// Connects to the database.
    pub(super) async fn open(
        dialect: &Dialect,
        context: &TaskContext,
        errant: Arc<dyn ErrantRecords>,
    ) -> Result<Self, ConnectorError> {
        let options = read_options(dialect, &context.settings)?;
        let database = Database::open(&options, context).await?;
        let writer = Writer::new(database, options.batch_rows, Arc::clone(&errant));
        Ok(Self {
            options,
            targets: TopicTargets::default(),
            catalog: Catalog::default(),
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
                Err(Failure::Task(error)) => return Err(error),
                Err(Failure::Record(problem)) => self.refuse(origin, problem).await?,
            }
            if self.batch.is_full(self.options.batch_rows) {
                self.writer.write(self.batch.take()).await?;
            }
        }
        self.writer.write(self.batch.take()).await
    }

    async fn add(&mut self, record: &Record, origin: &Origin) -> Result<(), Failure> {
        let Some(event) = Event::read(record, &self.options).map_err(RecordProblem::from)? else {
            self.batch.skip(origin);
            return Ok(());
        };
        let table = match self.options.tables.text(&record.topic, |field| event.source(field)) {
            Ok(table) => table,
            // A tombstone has no source block. The delete event before it has already removed the row.
            Err(NameProblem::NoSource { .. }) if event.operation == Operation::Delete => {
                self.batch.skip(origin);
                return Ok(());
            }
            Err(problem) => return Err(RecordProblem::Catalog(problem.into()).into()),
        };
        let statement = match self.catalog.known(&table, &event) {
            Some(statement) => statement,
            None => {
                self.writer.write(self.batch.take()).await.map_err(Failure::Task)?;
                let connection = &mut self.writer.settled().await.map_err(Failure::Task)?.connection;
                match self.catalog.prepare(connection, &table, &event, &self.options).await {
                    Ok(Some(statement)) => statement,
                    Ok(None) => {
                        self.batch.skip(origin);
                        return Ok(());
                    }
                    Err(CatalogError::Record(problem)) => return Err(RecordProblem::from(problem).into()),
                    Err(CatalogError::Database(error)) => {
                        return Err(Failure::Task(failure(format!("prepare table {table}"), error)));
                    }
                }
            }
        };
        self.targets.note(&origin.partition.topic, &statement.table);
        let added = self.batch.add(origin, statement, &event);
        added.map_err(|(field, source)| RecordProblem::Field { field, source }.into())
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

/// Reads the configuration of a task.
pub(super) fn read_options(dialect: &Dialect, settings: &Settings) -> Result<Options, ConnectorError> {
    (dialect.options)(settings).map_err(|problems| {
        let messages: Vec<String> = problems.iter().map(ToString::to_string).collect();
        ConnectorError::failed("apply the configuration", messages.join("; "))
    })
}
