//! Writes the rows of `COPY .. FROM STDIN` and of `/load`.
//!
//! `COPY` fails at its first invalid row. `/load` reports each invalid row and writes the others; the first field of its
//! rows is their line in the file.

use std::io::BufRead;
use std::sync::Arc;

use tidemill_access::{Operation, Resource};
use tidemill_client::Producer;
use tidemill_sql_core::exact::binary::{client_text, parse_binary};
use tidemill_sql_core::exact::type_oids::oid_of;
use tidemill_sql_core::exact::{TimeZone, ValueError, parse_assigned};
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::{Column, SqlType};
use tidemill_sql_core::value::Value;
use tidemill_sql_files::load::{Place, RejectedRow};
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_standard::assigned;

use super::TableChanges;
use super::defaults::Defaults;
use super::row_writer::{Destination, RowProblem, RowWriter, WriteError};
use super::topic_writer::bulk_producer;
use crate::server::request::{Request, RequestError};
use tidemill_sql_files::copy::{CopyError, CopyFormat, CopyOptions, Fields, RowReader};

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

    /// Writes the rows of `input`, and returns their number. A table that SQL owns gets all of them or none.
    pub(crate) fn import(
        &self,
        import: Import<'_>,
        input: &mut dyn BufRead,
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
        input: &mut dyn BufRead,
        writer: &mut RowWriter<'_>,
        request: &Request,
    ) -> Result<u64, RequestError> {
        let Import { target, options, mut rejected } = import;
        let table = field_name(&target.table.name);
        let settings = self.batch.commands.session(request).query_settings_for_postgres();
        let position = |column: &Column| {
            let position = writer.columns().iter().position(|own| own == column);
            position
                .ok_or_else(|| invalid(format!("column \"{}\" cannot be written", field_name(&column.name))))
        };
        let parser = RowParser {
            columns: &target.columns,
            positions: target.columns.iter().map(position).collect::<Result<_, _>>()?,
            zone: settings.time_zone.as_deref().and_then(TimeZone::of_setting).unwrap_or(TimeZone::UTC),
            is_binary: options.format == CopyFormat::Binary,
            first_field: usize::from(rejected.is_some()),
        };
        let mut defaults = Defaults::new(self, &target.table, writer.columns(), request)?;
        let mut row = Vec::new();
        let mut reader = RowReader::new(input, options.clone());
        let mut fields = Fields::default();
        let unreadable = |error: CopyError, line| match error {
            CopyError::Input(error) => invalid(error),
            error => invalid(format!("invalid COPY data: {error} (COPY {table}, line {line})")),
        };
        let names: Vec<String> = target.columns.iter().map(|column| field_name(&column.name)).collect();
        reader.skip_header(&names).map_err(|error| unreadable(error, 1))?;
        while reader.read(&mut fields).map_err(|error| unreadable(error, reader.line()))? {
            defaults.fill(&mut row)?;
            let problem = match parser.parse(&fields, &mut row).and_then(|()| writer.insert(&mut row)) {
                Ok(()) => continue,
                Err(WriteError::Row(problem)) => problem,
                Err(WriteError::Table(error)) => return Err(error),
            };
            let rejection = parser.rejection(problem, &fields, reader.line());
            match &mut rejected {
                Some(rejected) => rejected.push(rejection),
                None => {
                    return Err(invalid(format!("{} (COPY {table}, {})", rejection.reason, rejection.place)));
                }
            }
        }
        for warning in writer.warnings() {
            request.tally.note(&warning);
        }
        Ok(writer.record_count)
    }
}

/// Converts the fields of a row to the values of their columns.
struct RowParser<'a> {
    columns: &'a [Column],
    /// The position of each of `columns` in a written row.
    positions: Vec<usize>,
    zone: TimeZone,
    is_binary: bool,
    first_field: usize,
}

impl RowParser<'_> {
    fn parse(&self, fields: &Fields, row: &mut [Value]) -> Result<(), WriteError> {
        let problem = |column, message| WriteError::Row(RowProblem { column, message });
        let count = fields.len().saturating_sub(self.first_field);
        if let Some(missing) = self.columns.get(count) {
            return Err(problem(None, format!("missing data for column \"{}\"", field_name(&missing.name))));
        }
        if count > self.columns.len() {
            return Err(problem(None, "extra data after last expected column".to_owned()));
        }
        for (index, (column, &position)) in self.columns.iter().zip(&self.positions).enumerate() {
            let value = fields
                .get(self.first_field + index)
                .map_or(Ok(Value::Null), |field| self.value(field, &column.kind));
            row[position] = value.map_err(|error| problem(Some(position), error.to_string()))?;
        }
        Ok(())
    }

    fn value(&self, field: &[u8], kind: &SqlType) -> Result<Value, ValueError> {
        if !self.is_binary {
            return parse_assigned(client_text(field)?, kind, &self.zone);
        }
        match parse_binary(field, oid_of(kind))? {
            // An enum is sent as text.
            Value::String(text) if kind.stored() == SqlType::String => {
                parse_assigned(&text, kind, &self.zone)
            }
            value => assigned(&value, kind),
        }
    }

    fn rejection(&self, problem: RowProblem, fields: &Fields, line: u64) -> RejectedRow {
        let index =
            problem.column.and_then(|position| self.positions.iter().position(|own| *own == position));
        let text = |field: usize| fields.get(field).filter(|_| !self.is_binary);
        let given_line =
            text(0).filter(|_| self.first_field > 0).and_then(|line| str::from_utf8(line).ok()?.parse().ok());
        let column = index.map(|index| field_name(&self.columns[index].name));
        let value = index.and_then(|index| text(self.first_field + index));
        RejectedRow {
            place: Place::new(given_line.unwrap_or(line), column.as_deref(), value),
            reason: problem.message,
        }
    }
}
