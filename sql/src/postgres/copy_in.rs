//! Receives the data of `COPY .. FROM STDIN`, and passes it to the thread that writes the rows.

use std::io::{self, BufRead, Read};
use std::pin::pin;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use pgwire::messages::PgWireBackendMessage as Backend;
use pgwire::messages::copy::CopyInResponse;
use tidemill_sql_files::copy::{CopyFormat, CopyOptions};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::connection::Connection;
use super::copy_syntax::CopyTable;
use super::error::{Error, Result};
use super::frontend::Message;
use super::portal::Portal;
use super::sqlstate::{CANCELED, PROTOCOL_VIOLATION, WARNING};
use super::statement::Sql;
use super::wire::Wire;
use crate::server::{Import, RequestError, blocking};

/// The messages that wait for the writer are joined up to this size, because a client can send each row in its own.
const CHUNK_BYTES: usize = 64 << 10;
const QUEUED_CHUNKS: usize = 4;

/// The data of the client. An empty chunk marks its end; without one, the `COPY` has failed.
struct Chunks {
    receiver: mpsc::Receiver<Bytes>,
    current: Bytes,
    has_ended: bool,
}

impl BufRead for Chunks {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.current.is_empty() && !self.has_ended {
            self.current = self
                .receiver
                .blocking_recv()
                .ok_or_else(|| io::Error::other("the client has not completed the COPY"))?;
            self.has_ended = self.current.is_empty();
        }
        Ok(&self.current)
    }

    fn consume(&mut self, count: usize) {
        self.current.advance(count);
    }
}

impl Read for Chunks {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(buffer)?;
        self.consume(count);
        Ok(count)
    }
}

/// Forwards the data up to CopyDone. It also ends once the writer has failed.
async fn forward(wire: &mut Wire, chunks: mpsc::Sender<Bytes>, max_idle: std::time::Duration) -> Result {
    let mut chunk = Vec::new();
    loop {
        let canceled = wire.canceled();
        let frame = tokio::select! {
            error = canceled => return Err(error),
            frame = timeout(max_idle, wire.frame()) => frame.map_err(io::Error::from)??,
        };
        let is_done = match frame.decode()? {
            Message::CopyData(data) => {
                chunk.extend_from_slice(&data);
                false
            }
            Message::CopyDone => true,
            Message::CopyFail(reason) => {
                return Err(Error::new(CANCELED, format!("COPY from stdin failed: {reason}")));
            }
            Message::Flush | Message::Sync => false,
            _ => {
                return Err(Error::fatal(
                    PROTOCOL_VIOLATION,
                    "unexpected message type during COPY from stdin",
                ));
            }
        };
        let is_due = !chunk.is_empty() && (is_done || chunk.len() >= CHUNK_BYTES || !wire.has_input());
        if is_due && chunks.send(std::mem::take(&mut chunk).into()).await.is_err() {
            return Ok(());
        }
        if is_done {
            // The writer reports its own failure.
            let _ = chunks.send(Bytes::new()).await;
            return Ok(());
        }
    }
}

impl Connection {
    pub(super) async fn copy_in(&mut self, table: &CopyTable, options: &CopyOptions) -> Result<Portal> {
        self.session.check_writable("COPY FROM", table.has_schema)?;
        let client_token = Arc::new(());
        let sql = Sql::generated(String::new(), self.session.dialect());
        let request = self.session.request(&sql, String::new(), Some(Arc::downgrade(&client_token))).await?;
        let instance = Arc::clone(&self.session.server.instance);
        let target = instance.changes.import_target(&table.name, &table.columns, &request)?;
        let is_binary = options.format == CopyFormat::Binary;
        let formats = vec![i16::from(is_binary); target.columns.len()];
        let count = i16::try_from(formats.len()).unwrap_or(i16::MAX);
        self.wire.send(&Backend::CopyInResponse(CopyInResponse::new(is_binary.into(), count, formats)))?;
        self.wire.flush().await?;
        let (sender, receiver) = mpsc::channel(QUEUED_CHUNKS);
        let tally = Arc::clone(&request.tally);
        let options = options.clone();
        let mut writing = pin!(blocking(move || {
            let mut input = Chunks { receiver, current: Bytes::new(), has_ended: false };
            instance.changes.import(
                Import { target: &target, options: &options, rejected: None },
                &mut input,
                &request,
            )
        }));
        let forwarded = tokio::select! {
            forwarded = forward(&mut self.wire, sender, self.session.max_idle()) => forwarded,
            written = &mut writing => return self.copied(written, Ok(()), &tally.warnings()),
        };
        if forwarded.is_err() {
            drop(client_token);
        }
        self.copied(writing.await, forwarded, &tally.warnings())
    }

    /// Combines the outcomes of the writer and of the client's side, whose error is the cause of the other.
    fn copied(
        &mut self,
        written: std::result::Result<u64, RequestError>,
        forwarded: Result,
        warnings: &[String],
    ) -> Result<Portal> {
        if let (Err(RequestError::Partial { count, .. }), Err(_)) = (&written, &forwarded) {
            self.wire.warn(WARNING, &format!("the {count} rows before the failure were written"))?;
        }
        let written = self.session.noting_writes(written);
        let count = forwarded.and(written)?;
        if count > 0 {
            self.session.transaction.note_write();
        }
        Ok(Portal::done(format!("COPY {count}")).warning(WARNING, warnings.iter().cloned()))
    }
}
