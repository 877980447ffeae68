//! The result of a started statement, and the messages that carry it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use pgwire::messages::PgWireBackendMessage as Backend;
use pgwire::messages::copy::{CopyData, CopyDone, CopyOutResponse};
use pgwire::messages::data::DataRow;
use pgwire::messages::response::CommandComplete;
use tidemill_sql_core::exact::TimeZone;
use tidemill_sql_core::exact::binary::put_cell;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Row, Value};
use tidemill_sql_files::copy::{
    BINARY_SIGNATURE, BINARY_TRAILER, CopyFormat, CopyOptions, Header, write_row,
};
use tidemill_sql_ksql::engine::{AnswerRow, Tally};
use tidemill_sql_standard::row_values;

use super::encoding::ResultColumn;
use super::error::Result;
use super::frontend::Formats;
use super::sqlstate::WARNING;
use super::statement::Sql;
use super::wire::Wire;
use crate::server::{Request, ResponseEnd, RowStream, Rows};

const ROWS_PER_FLUSH: usize = 100;
/// How often a query that waits for rows is checked for new warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(2);

/// A running query.
struct Query {
    rows: Rows,
    is_push: bool,
    marks_deletes: bool,
    /// The types that the rows arrive in.
    kinds: Vec<SqlType>,
    tallies: [Arc<Tally>; 2],
}

/// The form in which rows are sent.
pub(super) enum Output<'a> {
    Rows(&'a Formats),
    Copy(&'a CopyOptions),
    Nothing,
}

pub(super) struct SentRows {
    pub(super) count: usize,
    /// Whether the result has no more rows.
    pub(super) is_complete: bool,
}

/// The columns of a result, and the rows that have not been sent.
pub(super) struct Portal {
    /// Empty if the statement returns no rows.
    pub(super) columns: Vec<ResultColumn>,
    zone: TimeZone,
    listed: VecDeque<Row>,
    query: Option<Query>,
    /// The command tag, unless it is `SELECT` with the number of rows.
    pub(super) tag: Option<String>,
    /// Each with its code.
    pub(super) warnings: Vec<(&'static str, String)>,
    sent_warnings: Vec<String>,
    /// The bytes that precede the next row of `COPY`.
    copy_prefix: Vec<u8>,
}

pub(super) fn complete(wire: &mut Wire, tag: String) -> Result {
    Ok(wire.send(&Backend::CommandComplete(CommandComplete::new(tag)))?)
}

impl Portal {
    pub(super) fn of_rows(columns: Vec<ResultColumn>, rows: Vec<Row>, zone: TimeZone) -> Self {
        Self {
            columns,
            zone,
            listed: rows.into(),
            query: None,
            tag: None,
            warnings: Vec::new(),
            sent_warnings: Vec::new(),
            copy_prefix: Vec::new(),
        }
    }

    pub(super) fn done(tag: impl Into<String>) -> Self {
        Self::of_rows(Vec::new(), Vec::new(), TimeZone::UTC).tagged(tag)
    }

    pub(super) fn tagged(self, tag: impl Into<String>) -> Self {
        Self { tag: Some(tag.into()), ..self }
    }

    pub(super) fn warning(mut self, code: &'static str, messages: impl IntoIterator<Item = String>) -> Self {
        self.warnings.extend(messages.into_iter().map(|message| (code, message)));
        self
    }

    /// Returns a result whose columns are all text.
    pub(super) fn listing(
        names: &[impl AsRef<str>],
        rows: impl IntoIterator<Item = Vec<Option<String>>>,
    ) -> Self {
        let row = |cells: Vec<Option<String>>| {
            cells.into_iter().map(|cell| cell.map_or(Value::Null, Value::text)).collect()
        };
        let columns = names.iter().map(|name| ResultColumn::text(name.as_ref())).collect();
        Self::of_rows(columns, rows.into_iter().map(row).collect(), TimeZone::UTC)
    }

    pub(super) fn of_query(stream: RowStream, request: &Request, sql: &Sql, zone: TimeZone) -> Self {
        let is_push = stream.end == ResponseEnd::FinalMessage;
        let marks_deletes = is_push && stream.is_table;
        let columns = ResultColumn::all(&stream.columns, sql, marks_deletes);
        let kinds = stream.columns.iter().map(|column| column.kind.clone()).collect();
        let tallies = [&request.tally, &request.inherited].map(Arc::clone);
        let query = Query { rows: Rows::of(stream), is_push, marks_deletes, kinds, tallies };
        Self { query: Some(query), ..Self::of_rows(columns, Vec::new(), zone) }
    }

    /// Returns up to `most` rows; none at the end.
    async fn next(&mut self, most: usize) -> Result<Vec<Row>> {
        let Some(query) = &mut self.query else {
            return Ok(self.listed.drain(..most.min(self.listed.len())).collect());
        };
        let mut rows = Vec::new();
        for row in query.rows.next(most).await {
            let is_deleted = matches!(row, AnswerRow::Tombstone(_));
            let row =
                if let AnswerRow::Tombstone(key) = row { Some(key) } else { row_values(row, &query.kinds)? };
            let marked = |row: Row| row.iter().cloned().chain([Value::Boolean(is_deleted)]).collect();
            rows.extend(if query.marks_deletes { row.map(marked) } else { row });
        }
        Ok(rows)
    }

    pub(super) fn send_warnings(&mut self, wire: &mut Wire) -> Result {
        for (code, message) in self.warnings.drain(..) {
            wire.warn(code, &message)?;
        }
        let tallies = self.query.iter().flat_map(|query| &query.tallies);
        let current: Vec<String> = tallies.flat_map(|tally| tally.warnings()).collect();
        for message in current.iter().filter(|message| !self.sent_warnings.contains(message)) {
            wire.warn(WARNING, message)?;
        }
        self.sent_warnings = current;
        Ok(())
    }

    /// Sends up to `most` rows. With a limit, a push query returns as soon as it has any rows, so that the client need not
    /// wait for a full fetch.
    pub(super) async fn send(
        &mut self,
        wire: &mut Wire,
        output: &Output<'_>,
        most: usize,
    ) -> Result<SentRows> {
        let is_query = self.query.is_some();
        let is_push = self.query.as_ref().is_some_and(|query| query.is_push);
        let mut sent = SentRows { count: 0, is_complete: false };
        let mut warning_times =
            tokio::time::interval_at(tokio::time::Instant::now() + WARNING_INTERVAL, WARNING_INTERVAL);
        while !sent.is_complete && sent.count < most && !(is_push && most < usize::MAX && sent.count > 0) {
            if is_push || sent.count >= ROWS_PER_FLUSH {
                wire.flush().await?;
            }
            let rows = tokio::select! {
                rows = self.next(ROWS_PER_FLUSH.min(most - sent.count)) => rows?,
                _ = warning_times.tick() => {
                    self.send_warnings(wire)?;
                    wire.flush().await?;
                    continue;
                }
                error = wire.interrupted(), if is_query => return Err(error),
            };
            rows.iter().try_for_each(|row| self.send_row(wire, output, row))?;
            sent.count += rows.len();
            sent.is_complete = rows.is_empty();
        }
        self.send_warnings(wire).map(|()| sent)
    }

    fn width(&self) -> i16 {
        i16::try_from(self.columns.len()).unwrap_or(i16::MAX)
    }

    fn send_row(&mut self, wire: &mut Wire, output: &Output<'_>, row: &[Value]) -> Result {
        let is_binary = |index: usize| match output {
            Output::Rows(formats) => formats.is_binary(index),
            Output::Copy(options) => options.format == CopyFormat::Binary,
            Output::Nothing => false,
        };
        let mut cells = Vec::with_capacity(row.len());
        for (index, (column, value)) in self.columns.iter().zip(row).enumerate() {
            cells.push(column.encode(value, is_binary(index), &self.zone)?);
        }
        match output {
            Output::Rows(_) => {
                let mut data = BytesMut::new();
                cells.iter().for_each(|cell| put_cell(&mut data, cell.as_deref()));
                Ok(wire.send(&Backend::DataRow(DataRow::new(data, self.width())))?)
            }
            Output::Copy(options) => {
                let mut line = std::mem::take(&mut self.copy_prefix);
                write_row(&mut line, options, cells.iter().map(Option::as_deref));
                Ok(wire.send(&Backend::CopyData(CopyData::new(line.into())))?)
            }
            Output::Nothing => Ok(()),
        }
    }

    /// Sends all rows as the data of `COPY .. TO STDOUT`.
    pub(super) async fn copy(&mut self, wire: &mut Wire, options: &CopyOptions) -> Result {
        let is_binary = options.format == CopyFormat::Binary;
        let formats = vec![i16::from(is_binary); self.columns.len()];
        wire.send(&Backend::CopyOutResponse(CopyOutResponse::new(is_binary.into(), self.width(), formats)))?;
        // Clients expect the header of the binary format in the message of the first row.
        self.copy_prefix = if is_binary { [BINARY_SIGNATURE, &[0; 8]].concat() } else { Vec::new() };
        if options.header != Header::Absent {
            let mut line = Vec::new();
            let plain = CopyOptions { quotes_all: false, ..options.clone() };
            write_row(&mut line, &plain, self.columns.iter().map(|column| Some(column.name.as_bytes())));
            wire.send(&Backend::CopyData(CopyData::new(line.into())))?;
        }
        let sent = self.send(wire, &Output::Copy(options), usize::MAX).await?;
        if is_binary {
            let end = [&std::mem::take(&mut self.copy_prefix), BINARY_TRAILER].concat();
            wire.send(&Backend::CopyData(CopyData::new(end.into())))?;
        }
        wire.send(&Backend::CopyDone(CopyDone::new()))?;
        complete(wire, format!("COPY {}", sent.count))
    }
}
