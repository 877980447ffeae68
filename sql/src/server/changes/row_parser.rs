//! Converts the input of `COPY` or `/load` to rows of values, in blocks.

use std::io::BufRead;
use std::sync::mpsc::sync_channel;

use tidemill_sql_core::exact::binary::{client_text, parse_binary};
use tidemill_sql_core::exact::type_oids::oid_of;
use tidemill_sql_core::exact::{TimeZone, ValueError, parse_assigned};
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::{Column, SqlType};
use tidemill_sql_core::value::Value;
use tidemill_sql_files::copy::{CopyError, CopyFormat, CopyOptions, Fields, RowReader};
use tidemill_sql_files::load::{Place, RejectedRow};
use tidemill_sql_standard::assigned;
use tidemill_streams::THREAD_STACK_BYTES;

use crate::server::request::RequestError;

/// A block ends at this many rows, or at this size of their fields.
const BLOCK_ROWS: usize = 512;
const BLOCK_BYTES: usize = 256 << 10;
const QUEUED_BLOCKS: usize = 8;

#[derive(Default)]
pub(super) struct RowBlock {
    /// The line of each row, or why it has no values.
    pub(super) rows: Vec<Result<u64, RejectedRow>>,
    /// The values of the valid rows, one row after another.
    pub(super) values: Vec<Value>,
    field_bytes: usize,
}

pub(super) struct RowParser<'a> {
    pub(super) table: &'a str,
    pub(super) columns: &'a [Column],
    pub(super) options: &'a CopyOptions,
    pub(super) zone: TimeZone,
    /// Whether the first field of a row is its line in a file.
    pub(super) has_lines: bool,
}

impl RowParser<'_> {
    /// Passes on the rows up to the end of the input, its first error, or the first error of `accept`.
    pub(super) fn run(
        &self,
        input: &mut (dyn BufRead + Send),
        mut accept: impl FnMut(RowBlock) -> Result<(), RequestError>,
    ) -> Result<(), RequestError> {
        let mut reader = RowReader::new(input, self.options.clone());
        let mut block = RowBlock::default();
        let mut fields = Fields::default();
        let names: Vec<String> = self.columns.iter().map(|column| field_name(&column.name)).collect();
        reader.skip_header(&names).map_err(|error| self.unreadable(error, 1))?;
        loop {
            let has_row = reader.read(&mut fields).map_err(|error| self.unreadable(error, reader.line()));
            let is_last = !matches!(has_row, Ok(true));
            let is_invalid = !is_last && !self.add(&fields, reader.line(), &mut block);
            // `COPY` fails at an invalid row, without waiting for more input.
            let is_due = is_last
                || (is_invalid && !self.has_lines)
                || block.rows.len() >= BLOCK_ROWS
                || block.field_bytes >= BLOCK_BYTES;
            if is_due {
                accept(std::mem::take(&mut block))?;
            }
            if is_last {
                return has_row.map(drop);
            }
        }
    }

    /// Like `run`, but parses on another thread. It waits for that thread, so the input must not block.
    pub(super) fn run_in_parallel(
        &self,
        input: &mut (dyn BufRead + Send),
        accept: impl FnMut(RowBlock) -> Result<(), RequestError>,
    ) -> Result<(), RequestError> {
        let (sender, blocks) = sync_channel(QUEUED_BLOCKS);
        let send = move |block| sender.send(block).map_err(|error| RequestError::Failed(error.to_string()));
        std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().name("import".to_owned()).stack_size(THREAD_STACK_BYTES);
            let parsing = thread.spawn_scoped(scope, || self.run(input, send));
            let parsing =
                parsing.map_err(|error| RequestError::Failed(format!("cannot start a thread: {error}")))?;
            blocks.into_iter().try_for_each(accept)?;
            parsing.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    fn unreadable(&self, error: CopyError, line: u64) -> RequestError {
        RequestError::BadRequest(match error {
            CopyError::Input(error) => error.to_string(),
            error => format!("invalid COPY data: {error} (COPY {}, line {line})", self.table),
        })
    }

    /// Returns whether the row is valid.
    fn add(&self, fields: &Fields, own_line: u64, block: &mut RowBlock) -> bool {
        let given_line =
            fields.get(0).filter(|_| self.has_lines).and_then(|line| str::from_utf8(line).ok()?.parse().ok());
        let line = given_line.unwrap_or(own_line);
        let start = block.values.len();
        let parsed = self.parse(fields, line, block);
        let is_valid = parsed.is_ok();
        if !is_valid {
            block.values.truncate(start);
        }
        block.rows.push(parsed.map(|()| line));
        is_valid
    }

    fn parse(&self, fields: &Fields, line: u64, block: &mut RowBlock) -> Result<(), RejectedRow> {
        let whole_row = |reason: String| Err(RejectedRow { place: Place::new(line, None, None), reason });
        let first_field = usize::from(self.has_lines);
        let count = fields.len().saturating_sub(first_field);
        if let Some(missing) = self.columns.get(count) {
            return whole_row(format!("missing data for column \"{}\"", field_name(&missing.name)));
        }
        if count > self.columns.len() {
            return whole_row("extra data after last expected column".to_owned());
        }
        for (column, index) in self.columns.iter().zip(first_field..) {
            let field = fields.get(index);
            let value =
                field.map_or(Ok(Value::Null), |field| self.value(field, &column.kind)).map_err(|error| {
                    let text = field.filter(|_| self.options.format != CopyFormat::Binary);
                    RejectedRow {
                        place: Place::new(line, Some(&field_name(&column.name)), text),
                        reason: error.to_string(),
                    }
                })?;
            // A short field can stand for a long number.
            block.field_bytes +=
                if let Value::String(text) = &value { text.len() } else { field.map_or(0, <[u8]>::len) };
            block.values.push(value);
        }
        Ok(())
    }

    fn value(&self, field: &[u8], kind: &SqlType) -> Result<Value, ValueError> {
        if self.options.format != CopyFormat::Binary {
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
}
