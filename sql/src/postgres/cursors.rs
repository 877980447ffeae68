//! The portals of a connection. Bind and `DECLARE` create them, and both Execute and `FETCH` read either kind.

use std::collections::HashMap;
use std::sync::Arc;

use tidemill_sql_core::value::memory_bytes;
use tidemill_sql_standard::Parameter;

use super::connection::Connection;
use super::encoding::ResultColumn;
use super::error::{Error, Result};
use super::frontend::Formats;
use super::portal::{Output, Portal, complete};
use super::prepared::PreparedStatement;
use super::sqlstate::{DUPLICATE_CURSOR, LIMIT_EXCEEDED, NO_TRANSACTION, UNKNOWN_CURSOR, WRONG_STATE};
use super::statement::Statement;
use crate::server::MAX_BODY_BYTES;

const MAX_PORTALS: usize = 64;

pub(super) struct OpenPortal {
    /// Absent for a cursor, which has started at once.
    pub(super) prepared: Option<Arc<PreparedStatement>>,
    pub(super) parameters: Vec<Parameter>,
    pub(super) formats: Formats,
    /// Absent until the portal is first read.
    pub(super) result: Option<Portal>,
    /// Whether it outlives its transaction.
    is_held: bool,
}

impl OpenPortal {
    pub(super) fn bound(
        prepared: Arc<PreparedStatement>,
        parameters: Vec<Parameter>,
        formats: Formats,
    ) -> Self {
        Self { prepared: Some(prepared), parameters, formats, result: None, is_held: false }
    }

    pub(super) fn columns(&self) -> &[ResultColumn] {
        let described = self.prepared.as_ref().map(|prepared| &prepared.columns[..]);
        described.or(self.result.as_ref().map(|result| &result.columns[..])).unwrap_or_default()
    }

    fn size_bytes(&self) -> usize {
        let values =
            self.parameters.iter().map(|parameter| memory_bytes(std::slice::from_ref(&parameter.value)));
        values.sum::<usize>() + self.prepared.as_ref().map_or(0, |prepared| prepared.text.len())
    }
}

#[derive(Default)]
pub(super) struct Portals(HashMap<String, OpenPortal>);

fn unknown(name: &str) -> Error {
    Error::new(UNKNOWN_CURSOR, format!("cursor or portal \"{name}\" does not exist"))
}

impl Portals {
    fn check_room(&self, name: &str) -> Result {
        if !name.is_empty() && self.0.contains_key(name) {
            return Err(Error::new(DUPLICATE_CURSOR, format!("cursor \"{name}\" already exists")));
        }
        let others = || self.0.iter().filter(|(known, _)| *known != name).map(|(_, portal)| portal);
        if others().count() >= MAX_PORTALS
            || others().map(OpenPortal::size_bytes).sum::<usize>() > MAX_BODY_BYTES
        {
            let limits = format!("{MAX_PORTALS} open portals and cursors with {MAX_BODY_BYTES} bytes");
            return Err(Error::new(LIMIT_EXCEEDED, format!("a connection may have {limits}; close some")));
        }
        Ok(())
    }

    pub(super) fn add(&mut self, name: String, portal: OpenPortal) -> Result {
        self.check_room(&name)?;
        self.0.insert(name, portal);
        Ok(())
    }

    pub(super) fn get(&self, name: &str) -> Result<&OpenPortal> {
        self.0.get(name).ok_or_else(|| unknown(name))
    }

    pub(super) fn take(&mut self, name: &str) -> Result<OpenPortal> {
        self.0.remove(name).ok_or_else(|| unknown(name))
    }

    pub(super) fn put_back(&mut self, name: &str, portal: OpenPortal) {
        self.0.insert(name.to_owned(), portal);
    }

    /// Executes `CLOSE` for one cursor, or for all.
    pub(super) fn close(&mut self, name: Option<&str>) -> Result<Portal> {
        let Some(name) = name else {
            self.0.clear();
            return Ok(Portal::done("CLOSE CURSOR ALL"));
        };
        self.take(name).map(|_| Portal::done("CLOSE CURSOR"))
    }

    pub(super) fn end_transaction(&mut self) {
        self.0.retain(|_, portal| portal.is_held);
    }
}

impl Connection {
    pub(super) async fn declare(
        &mut self,
        statement: &Statement,
        parameters: &[Parameter],
    ) -> Result<Portal> {
        let Statement::Declare { name, is_binary, is_held, .. } = statement else {
            unreachable!("it is a DECLARE")
        };
        if !is_held && !self.session.transaction.is_block() {
            return Err(Error::new(NO_TRANSACTION, "DECLARE CURSOR can only be used in transaction blocks"));
        }
        self.portals.check_room(name)?;
        let result = Some(self.interruptible(statement, parameters).await?);
        let cursor = OpenPortal {
            prepared: None,
            parameters: Vec::new(),
            formats: Formats::all(*is_binary),
            result,
            is_held: *is_held,
        };
        self.portals.put_back(name, cursor);
        Ok(Portal::done("DECLARE CURSOR"))
    }

    /// Executes `FETCH` or `MOVE`, and sends its result.
    pub(super) async fn fetch(&mut self, statement: &Statement, formats: &Formats) -> Result {
        let Statement::Fetch { name, count, skips_rows } = statement else { unreachable!("it is a FETCH") };
        let mut open = self.portals.take(name)?;
        let result = match (&mut open.result, open.prepared.as_deref()) {
            (Some(result), _) => result,
            (result, Some(PreparedStatement { statement: query @ Statement::Query(_), .. })) => {
                result.insert(self.interruptible(query, &open.parameters).await?)
            }
            _ => return Err(Error::new(WRONG_STATE, format!("portal \"{name}\" is not that of a query"))),
        };
        let output = if *skips_rows { Output::Nothing } else { Output::Rows(formats) };
        let sent = result.send(&mut self.wire, &output, *count).await?;
        self.portals.put_back(name, open);
        complete(&mut self.wire, format!("{} {}", if *skips_rows { "MOVE" } else { "FETCH" }, sent.count))
    }
}
