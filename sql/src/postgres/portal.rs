//! The result of a started statement, and the messages that carry it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use pgwire::messages::PgWireBackendMessage as Backend;
use pgwire::messages::copy::{CopyData, CopyDone, CopyOutResponse};
use pgwire::messages::data::{DataRow, RowDescription};
use pgwire::messages::extendedquery::PortalSuspended;
use pgwire::messages::response::CommandComplete;
use tidemill_sql_core::exact::row_in_ksqldb;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Row, Value};
use tidemill_sql_ksql::engine::{AnswerRow, Tally};
use tidemill_sql_standard::row_values;

use super::encoding::{self, Encoding};
use super::error::{Error, INVALID_VALUE, Result, warning};
use super::wire::Wire;
use crate::server::{Request, ResponseEnd, RowStream, Rows};

const ROWS_PER_FLUSH: usize = 100;
/// How often a query that waits for rows is checked for new warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(2);
/// The column that a push query over a table gains. The protocol has no other way to mark a tombstone.
const DELETED: &str = "_deleted";

/// The format codes of a Bind message: none for text, one for all columns, or one for each.
#[derive(Default)]
pub(super) struct Formats(pub(super) Vec<i16>);

impl Formats {
    pub(super) fn is_binary(&self, index: usize) -> bool {
        self.0.get(if self.0.len() == 1 { 0 } else { index }) == Some(&1)
    }
}

/// A running query.
struct Query {
    rows: Rows,
    is_push: bool,
    marks_deletes: bool,
    /// The types that the rows arrive in.
    kinds: Vec<SqlType>,
    tallies: [Arc<Tally>; 2],
}

/// The columns of a result, and the rows that have not been sent.
#[derive(Default)]
pub(super) struct Portal {
    names: Vec<String>,
    kinds: Vec<SqlType>,
    /// That of each column of a query.
    encodings: Vec<Encoding>,
    listed: VecDeque<Row>,
    query: Option<Query>,
    /// The command tag of a statement without rows.
    tag: Option<String>,
    pub(super) is_copy: bool,
    pub(super) warnings: Vec<String>,
    sent_warnings: Vec<String>,
}

impl Portal {
    pub(super) fn done(tag: impl Into<String>) -> Self {
        Self { tag: Some(tag.into()), ..Self::default() }
    }

    /// Returns a result whose columns are all text.
    pub(super) fn listing(names: Vec<String>, rows: impl IntoIterator<Item = Vec<Option<String>>>) -> Self {
        let row = |cells: Vec<Option<String>>| {
            cells.into_iter().map(|cell| cell.map_or(Value::Null, Value::text)).collect()
        };
        Self {
            kinds: vec![SqlType::String; names.len()],
            names,
            listed: rows.into_iter().map(row).collect(),
            ..Self::default()
        }
    }

    pub(super) fn of_query(stream: RowStream, request: &Request, encoding: &Encoding) -> Self {
        let is_push = stream.end == ResponseEnd::FinalMessage;
        let marks_deletes = is_push && stream.is_table;
        let shown =
            |kind: &SqlType| if let Encoding::Ksqldb = encoding { kind.in_ksqldb() } else { kind.clone() };
        let arriving = stream.columns.iter().map(|column| column.kind.clone()).collect();
        let columns = stream.columns.iter().map(|column| (encoding.column_name(column), shown(&column.kind)));
        let (names, kinds) =
            columns.chain(marks_deletes.then(|| (DELETED.to_owned(), SqlType::Boolean))).unzip();
        let tallies = [&request.tally, &request.inherited].map(Arc::clone);
        Self {
            names,
            encodings: stream.columns.iter().map(|column| encoding.of_column(column)).collect(),
            kinds,
            query: Some(Query { rows: Rows::of(stream), is_push, marks_deletes, kinds: arriving, tallies }),
            ..Self::default()
        }
    }

    fn encoding(&self, column: usize) -> &Encoding {
        self.encodings.get(column).unwrap_or(&Encoding::Ksqldb)
    }

    pub(super) fn description(&self, formats: &Formats) -> Backend {
        let columns = self.names.iter().zip(&self.kinds).enumerate();
        Backend::RowDescription(RowDescription::new(
            columns
                .map(|(index, (name, kind))| self.encoding(index).field(name, kind, formats.is_binary(index)))
                .collect(),
        ))
    }

    /// Returns up to `most` rows; none at the end.
    async fn next(&mut self, most: usize) -> Result<Vec<Row>> {
        let Some(query) = &mut self.query else {
            return Ok(self.listed.drain(..most.min(self.listed.len())).collect());
        };
        let mut rows = Vec::new();
        for row in query.rows.next(most).await {
            let is_deleted = matches!(row, AnswerRow::Tombstone(_));
            let mut row =
                if let AnswerRow::Tombstone(key) = row { Some(key) } else { row_values(row, &query.kinds)? };
            if !self.kinds.starts_with(&query.kinds) {
                let converted = row.map(|row| row_in_ksqldb(&row, &query.kinds)).transpose();
                row = converted.map_err(|error| Error::new(INVALID_VALUE, error.to_string()))?;
            }
            let marked = |row: Row| row.iter().cloned().chain([Value::Boolean(is_deleted)]).collect();
            rows.extend(if query.marks_deletes { row.map(marked) } else { row });
        }
        Ok(rows)
    }

    fn send_warnings(&mut self, wire: &mut Wire) -> Result {
        let counted = self.query.iter().flat_map(|query| &query.tallies).flat_map(|tally| tally.warnings());
        let current: Vec<String> = self.warnings.iter().cloned().chain(counted).collect();
        current
            .iter()
            .filter(|text| !self.sent_warnings.contains(text))
            .try_for_each(|text| wire.send(&warning(text)))?;
        self.sent_warnings = current;
        Ok(())
    }

    /// Sends up to `most` rows, and returns whether the result is complete. With a limit, a push query is suspended as soon as it has
    /// any rows, so that the client need not wait for a full fetch.
    pub(super) async fn send(&mut self, wire: &mut Wire, formats: &Formats, most: usize) -> Result<bool> {
        let most = if self.is_copy { usize::MAX } else { most };
        let suspends_early = most < usize::MAX && self.query.as_ref().is_some_and(|query| query.is_push);
        if self.is_copy {
            wire.send(&Backend::CopyOutResponse(CopyOutResponse::new(
                0,
                self.width(),
                vec![0; self.kinds.len()],
            )))?;
        }
        let mut count = 0;
        let is_query = self.query.is_some();
        let mut warning_times =
            tokio::time::interval_at(tokio::time::Instant::now() + WARNING_INTERVAL, WARNING_INTERVAL);
        loop {
            if is_query {
                wire.flush().await?;
            }
            let rows = tokio::select! {
                rows = self.next(ROWS_PER_FLUSH.min(most - count)) => rows?,
                _ = warning_times.tick() => {
                    self.send_warnings(wire)?;
                    continue;
                }
                error = wire.interrupted(), if is_query => return Err(error),
            };
            if rows.is_empty() {
                break;
            }
            rows.iter().try_for_each(|row| {
                wire.send(&if self.is_copy { self.copy_line(row) } else { self.data_row(row, formats) })
            })?;
            count += rows.len();
            if count == most || suspends_early {
                wire.send(&Backend::PortalSuspended(PortalSuspended::new()))?;
                return Ok(false);
            }
        }
        self.send_warnings(wire)?;
        if self.is_copy {
            wire.send(&Backend::CopyDone(CopyDone::new()))?;
        }
        let tag = self
            .tag
            .take()
            .unwrap_or_else(|| format!("{} {count}", if self.is_copy { "COPY" } else { "SELECT" }));
        wire.send(&Backend::CommandComplete(CommandComplete::new(tag)))?;
        Ok(true)
    }

    fn width(&self) -> i16 {
        i16::try_from(self.kinds.len()).unwrap_or(i16::MAX)
    }

    fn data_row(&self, row: &[Value], formats: &Formats) -> Backend {
        let mut data = BytesMut::new();
        for (index, (value, kind)) in row.iter().zip(&self.kinds).enumerate() {
            let bytes = if formats.is_binary(index) {
                self.encoding(index).binary(value, kind)
            } else {
                self.encoding(index).text(value, kind).map(String::into_bytes)
            };
            encoding::put_cell(&mut data, bytes);
        }
        Backend::DataRow(DataRow::new(data, self.width()))
    }

    /// Encodes a row in the text format of `COPY`.
    fn copy_line(&self, row: &[Value]) -> Backend {
        let escaped = |text: String| {
            text.replace('\\', "\\\\").replace('\t', "\\t").replace('\n', "\\n").replace('\r', "\\r")
        };
        let cells = row.iter().zip(&self.kinds).enumerate().map(|(index, (value, kind))| {
            self.encoding(index).text(value, kind).map_or_else(|| "\\N".to_owned(), escaped)
        });
        Backend::CopyData(CopyData::new((cells.collect::<Vec<_>>().join("\t") + "\n").into()))
    }
}
