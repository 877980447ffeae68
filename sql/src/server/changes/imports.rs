//! Writes the rows of `COPY .. FROM STDIN` and of `/load`.
//!
//! `COPY` fails at its first invalid row. `/load` reports each invalid row and writes the others; the first field of its
//! rows is their line in the file.

use std::io::BufRead;
use std::sync::Arc;

use tidemill_access::{Operation, Resource};
use tidemill_client::Producer;
use tidemill_sql_core::exact::{TimeZone, to_text};
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::Column;
use tidemill_sql_core::value::Value;
use tidemill_sql_files::copy::CopyOptions;
use tidemill_sql_files::load::{Place, RejectedRow};
use tidemill_sql_ksql::catalog::Source;

use super::TableChanges;
use super::defaults::Defaults;
use super::row_parser::{RowBlock, RowParser};
use super::row_writer::{Destination, RowProblem, RowWriter, WriteError};
use super::topic_writer::bulk_producer;
use crate::server::request::{Request, RequestError};

/// The table of an import, and the columns that its rows have.
pub(crate) struct ImportTarget {
    table: Arc<Source>,
    pub(crate) columns: Vec<Column>,
}

pub(crate) struct Import<'a> {
    pub(crate) target: &'a ImportTarget,
    pub(crate) options: &'a CopyOptions,
    /// If present, it receives the invalid rows, and each row starts with its line number.
    pub(crate) rejected: Option<&'a mut Vec<RejectedRow>>,
}

fn invalid(message: impl ToString) -> RequestError {
    RequestError::BadRequest(message.to_string())
}

impl TableChanges {
    /// Finds a table and some of its columns by their names in the catalog. No names stand for all columns.
    pub(crate) fn import_target(
        &self,
        name: &str,
        names: &[String],
        request: &Request,
    ) -> Result<ImportTarget, RequestError> {
        let session = self.batch.commands.session(request);
        let shown = field_name(name);
        let table = session
            .catalog()
            .source(name)
            .ok_or_else(|| invalid(format!("relation \"{shown}\" does not exist")))?;
        self.batch.context.access.authorize(
            &request.caller,
            Operation::Write,
            Resource::Topic(&table.topic.name),
        )?;
        if table.is_read_only || table.topic.key.window.is_some() {
            return Err(invalid(format!("cannot change \"{shown}\", which is read-only or has windows")));
        }
        if !table.is_owned() {
            self.inserts.check_topic(&session, &table.topic.name).map_err(invalid)?;
        }
        let declared = table.declared_columns();
        let mut columns: Vec<Column> = Vec::new();
        for name in names.iter().map(|name| field_name(name)) {
            let column = declared.iter().find(|column| field_name(&column.name) == name);
            let column = column.ok_or_else(|| {
                invalid(format!("column \"{name}\" of relation \"{shown}\" does not exist"))
            })?;
            if columns.contains(column) {
                return Err(invalid(format!("column \"{name}\" specified more than once")));
            }
            columns.push(Column::clone(column));
        }
        if names.is_empty() {
            columns = declared.into_iter().cloned().collect();
        }
        Ok(ImportTarget { table: Arc::clone(table), columns })
    }

    /// Writes one part of a file, and returns the number of its written rows and the others.
    pub(crate) fn load(
        &self,
        target: &ImportTarget,
        rows: &[u8],
        request: &Request,
    ) -> Result<(u64, Vec<RejectedRow>), RequestError> {
        let table = &target.table;
        let options = &CopyOptions::default();
        let mut rejected = Vec::new();
        let written = if table.is_owned() {
            self.writers.transact_repeatedly(table, request, |transaction| {
                rejected.clear();
                let mut writer = RowWriter::new(table, Destination::Transaction(transaction))?;
                self.write_rows(
                    Import { target, options, rejected: Some(&mut rejected) },
                    &mut &*rows,
                    &mut writer,
                    request,
                )
            })
        } else {
            self.import(Import { target, options, rejected: Some(&mut rejected) }, &mut &*rows, request)
        };
        Ok((written?, rejected))
    }

    /// Writes the rows of `input`, and returns their number. A table that SQL owns gets all of them or none.
    pub(crate) fn import(
        &self,
        import: Import<'_>,
        input: &mut (dyn BufRead + Send),
        request: &Request,
    ) -> Result<u64, RequestError> {
        let table = &import.target.table;
        if table.is_owned() {
            return self.writers.transact_once(table, request, |transaction| {
                self.write_rows(
                    import,
                    input,
                    &mut RowWriter::new(table, Destination::Transaction(transaction))?,
                    request,
                )
            });
        }
        let failed =
            |error: &dyn std::fmt::Display| RequestError::Failed(format!("cannot write the rows: {error}"));
        let producer = Producer::connect_without_topic_creation(bulk_producer(&self.batch.context)?);
        let producer = producer.map_err(|error| failed(&error))?.blocking();
        let mut writer = RowWriter::new(table, Destination::Topic(&producer))?;
        let written = self.write_rows(import, input, &mut writer, request);
        // The deliveries have the errors.
        drop(producer.flush());
        writer.await_deliveries(0)?;
        match written {
            Err(error @ RequestError::UnknownOutcome(_)) => Err(error),
            Err(cause) if writer.record_count > 0 => {
                Err(RequestError::Partial { count: writer.record_count, cause: Box::new(cause) })
            }
            outcome => outcome,
        }
    }

    fn write_rows(
        &self,
        import: Import<'_>,
        input: &mut (dyn BufRead + Send),
        writer: &mut RowWriter<'_>,
        request: &Request,
    ) -> Result<u64, RequestError> {
        let settings = self.batch.commands.session(request).query_settings_for_postgres();
        let parser = RowParser {
            table: &field_name(&import.target.table.name),
            columns: &import.target.columns,
            options: import.options,
            zone: settings.time_zone.as_deref().and_then(TimeZone::of_setting).unwrap_or(TimeZone::UTC),
            has_lines: import.rejected.is_some(),
        };
        let defaults = Defaults::new(self, &import.target.table, writer.columns(), request)?;
        let mut blocks = BlockWriter::new(import, defaults, writer)?;
        // The input of `COPY` waits for its client, while that of `/load` is in memory.
        if parser.has_lines {
            parser.run_in_parallel(input, |block| blocks.write(block))?;
        } else {
            parser.run(input, |block| blocks.write(block))?;
        }
        for warning in writer.warnings() {
            request.tally.note(&warning);
        }
        Ok(writer.record_count)
    }
}

/// Completes the parsed rows with their defaults, and writes them.
struct BlockWriter<'a, 'b, 'c> {
    import: Import<'b>,
    defaults: Defaults<'a>,
    writer: &'a mut RowWriter<'c>,
    /// The position in a written row of each column of the input.
    positions: Vec<usize>,
}

impl<'a, 'b, 'c> BlockWriter<'a, 'b, 'c> {
    fn new(
        import: Import<'b>,
        defaults: Defaults<'a>,
        writer: &'a mut RowWriter<'c>,
    ) -> Result<Self, RequestError> {
        let position = |column: &Column| {
            let position = writer.columns().iter().position(|own| own == column);
            position
                .ok_or_else(|| invalid(format!("column \"{}\" cannot be written", field_name(&column.name))))
        };
        let positions = import.target.columns.iter().map(position).collect::<Result<_, _>>()?;
        Ok(Self { import, defaults, writer, positions })
    }

    fn write(&mut self, block: RowBlock) -> Result<(), RequestError> {
        let mut row = Vec::new();
        let mut values = block.values.into_iter();
        for parsed in block.rows {
            let rejection = match parsed {
                Ok(line) => {
                    self.defaults.fill(&mut row)?;
                    self.positions
                        .iter()
                        .zip(&mut values)
                        .for_each(|(position, value)| row[*position] = value);
                    match self.writer.insert(&mut row) {
                        Ok(()) => continue,
                        Err(WriteError::Row(problem)) => {
                            rejection(problem, line, self.writer.columns(), &row)
                        }
                        Err(WriteError::Table(error)) => return Err(error),
                    }
                }
                Err(rejection) => rejection,
            };
            let Some(rejected) = &mut self.import.rejected else {
                let table = field_name(&self.import.target.table.name);
                return Err(invalid(format!("{} (COPY {table}, {})", rejection.reason, rejection.place)));
            };
            rejected.push(rejection);
        }
        Ok(())
    }
}

fn rejection(problem: RowProblem, line: u64, columns: &[Column], row: &[Value]) -> RejectedRow {
    let name = problem.column.map(|position| field_name(&columns[position].name));
    let value =
        problem.column.and_then(|position| to_text(&row[position], &columns[position].kind, &TimeZone::UTC));
    RejectedRow {
        place: Place::new(line, name.as_deref(), value.as_deref().map(str::as_bytes)),
        reason: problem.message,
    }
}
