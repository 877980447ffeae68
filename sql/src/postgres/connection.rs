//! The simple and extended query protocols (section 55.2 of the Postgres manual).
//!
//! ```text
//! simple     Query                                        -> results, ReadyForQuery
//! extended   Parse, Bind, Describe, Execute, .., Sync     -> results, ReadyForQuery
//! ```
//!
//! An error ends a simple query; in the extended protocol, all messages up to the next Sync are skipped. A portal lasts
//! until its transaction ends, and a prepared statement until it is closed. The unnamed ones are replaced by the next.

use std::collections::HashMap;
use std::io;
use std::pin::pin;
use std::sync::Arc;

use pgwire::messages::PgWireBackendMessage as Backend;
use pgwire::messages::data::{NoData, ParameterDescription};
use pgwire::messages::extendedquery::{BindComplete, CloseComplete, ParseComplete, PortalSuspended};
use pgwire::messages::response::{EmptyQueryResponse, ReadyForQuery};
use pgwire::messages::startup::ParameterStatus;
use tidemill_sql_ksql::parser::{split_statements, without_nested_comments};
use tidemill_sql_standard::Parameter;
use tokio::time::{Instant, timeout};

use super::control::Control;
use super::cursors::{OpenPortal, Portals};
use super::encoding::row_description;
use super::error::{Error, Result};
use super::frontend::{Bind, Formats, Frame, Message, Target};
use super::portal::{Output, Portal, complete};
use super::prepared::{PreparedStatement, RecentStatements};
use super::session::Session;
use super::settings::{IDLE_IN_TRANSACTION_TIMEOUT, MIN_MESSAGES, REPORTED, STATEMENT_TIMEOUT};
use super::sqlstate::{
    DUPLICATE_STATEMENT, IDLE_IN_TRANSACTION, LIMIT_EXCEEDED, SYNTAX, UNKNOWN_STATEMENT, WARNING, WRONG_STATE,
};
use super::statement::Statement;
use super::wire::Wire;
use crate::server::MAX_BODY_BYTES;

const MAX_PREPARED_STATEMENTS: usize = 1_000;

/// An authenticated connection.
pub(super) struct Connection {
    pub(super) wire: Wire,
    pub(super) session: Session,
    prepared: HashMap<String, Arc<PreparedStatement>>,
    recent: RecentStatements,
    pub(super) portals: Portals,
    /// The last value that the client was sent for each of `REPORTED`.
    reported: HashMap<&'static str, String>,
}

fn unknown_statement(name: &str) -> Error {
    Error::new(UNKNOWN_STATEMENT, format!("prepared statement \"{name}\" does not exist"))
}

impl Connection {
    pub(super) fn new(wire: Wire, session: Session) -> Self {
        Self {
            wire,
            session,
            prepared: HashMap::new(),
            recent: RecentStatements::default(),
            portals: Portals::default(),
            reported: HashMap::new(),
        }
    }

    pub(super) async fn run(mut self) -> io::Result<()> {
        self.ready().await?;
        let mut skips_to_sync = false;
        loop {
            let frame = match self.next_frame().await {
                Ok(frame) if frame.tag == b'X' => return Ok(()),
                Ok(frame) if skips_to_sync && frame.tag != b'S' => continue,
                Ok(frame) => frame,
                Err(error) => return self.wire.close_with(error).await,
            };
            let is_extended = frame.is_extended();
            let ends_cycle = b"QSF".contains(&frame.tag);
            skips_to_sync = false;
            match self.handle(frame).await {
                Ok(()) => {}
                Err(error @ Error::Reported { .. }) => {
                    skips_to_sync = is_extended;
                    self.report(error).await?;
                }
                Err(error) => return self.wire.close_with(error).await,
            }
            if ends_cycle {
                self.ready().await?;
            }
        }
    }

    async fn next_frame(&mut self) -> Result<Frame> {
        let in_transaction = self.session.settings.lock().timeout(IDLE_IN_TRANSACTION_TIMEOUT);
        let in_transaction = in_transaction.filter(|_| self.session.transaction.is_block());
        match timeout(
            in_transaction.unwrap_or(self.session.max_idle()).min(self.session.max_idle()),
            self.wire.frame(),
        )
        .await
        {
            Ok(frame) => frame,
            Err(_) if in_transaction.is_some() => Err(Error::fatal(
                IDLE_IN_TRANSACTION,
                "terminating connection due to idle-in-transaction timeout",
            )),
            Err(elapsed) => Err(io::Error::from(elapsed).into()),
        }
    }

    async fn report(&mut self, error: Error) -> io::Result<()> {
        let not_rolled_back = self.session.transaction.fail(&error, &mut self.session.settings.lock());
        // It is part of the error too, because most programs do not show notices.
        let error = match (error, not_rolled_back) {
            (Error::Reported { code, message, position }, Some(note)) => {
                self.wire.warn(WARNING, &note)?;
                Error::Reported { code, message: format!("{message}\nNote: {note}"), position }
            }
            (error, _) => error,
        };
        self.wire.send(&error.response(false)?)?;
        self.wire.flush().await
    }

    async fn ready(&mut self) -> io::Result<()> {
        if !self.session.transaction.is_block() {
            self.session.transaction.commit(&mut self.session.settings.lock());
            self.portals.end_transaction();
        }
        for name in REPORTED {
            let value = self.session.setting(name);
            if self.reported.get(name) != Some(&value) {
                self.wire
                    .send(&Backend::ParameterStatus(ParameterStatus::new(name.to_owned(), value.clone())))?;
                self.reported.insert(name, value);
            }
        }
        self.wire.send(&Backend::ReadyForQuery(ReadyForQuery::new(self.session.transaction.status())))?;
        self.wire.flush().await
    }

    async fn handle(&mut self, frame: Frame) -> Result {
        match frame.decode()? {
            Message::Query(text) => self.simple_query(&without_nested_comments(&text)).await,
            Message::Parse { name, text, types } => {
                self.parse(name, &without_nested_comments(&text), types).await
            }
            Message::Bind(bind) => self.bind(bind),
            Message::Describe(target) => self.describe(&target),
            Message::Execute { portal, limit } => {
                self.execute_portal(&portal, limit.unwrap_or(usize::MAX)).await
            }
            Message::Close(target) => {
                match target {
                    Target::Statement(name) => drop(self.prepared.remove(&name)),
                    Target::Portal(name) => drop(self.portals.take(&name)),
                }
                Ok(self.wire.send(&Backend::CloseComplete(CloseComplete::new()))?)
            }
            Message::Flush => Ok(self.wire.flush().await?),
            // The messages of a `COPY` can still arrive after it has failed.
            Message::Sync
            | Message::Terminate
            | Message::CopyData(_)
            | Message::CopyDone
            | Message::CopyFail(_) => Ok(()),
        }
    }

    /// Starts the timeout of a statement.
    fn begin_statement(&mut self) {
        let settings = self.session.settings.lock();
        self.wire.begin_statement(settings.timeout(STATEMENT_TIMEOUT).map(|limit| Instant::now() + limit));
        self.wire.hides_warnings = settings.value(MIN_MESSAGES) == "error";
    }

    async fn simple_query(&mut self, script: &str) -> Result {
        self.prepared.remove("");
        drop(self.portals.take(""));
        let statements = split_statements(script);
        if statements.is_empty() {
            self.wire.send(&Backend::EmptyQueryResponse(EmptyQueryResponse::new()))?;
        }
        for text in statements.iter().filter(|_| statements.len() > 1) {
            self.session.check_syntax(text).await.map_err(|error| error.placed_in(script, text))?;
        }
        for text in statements {
            self.simple_statement(text).await.map_err(|error| error.placed_in(script, text))?;
        }
        Ok(())
    }

    async fn simple_statement(&mut self, text: &str) -> Result {
        let statement = self.session.read(text)?;
        self.begin_statement();
        if let Statement::Fetch { name, skips_rows: false, .. } = &statement {
            let cursor = self.portals.get(name)?;
            let formats = cursor.formats.clone();
            self.wire.send(&row_description(cursor.columns(), &formats))?;
            return self.fetch(&statement, &formats).await;
        }
        let Some(mut portal) = self.start(&statement, &[]).await? else { return Ok(()) };
        let formats = Formats::default();
        if !portal.columns.is_empty() {
            self.wire.send(&row_description(&portal.columns, &formats))?;
        }
        self.send_result(&mut portal, &formats, usize::MAX).await.map(drop)
    }

    /// Starts a statement. Returns `None` if it has already sent its whole result.
    pub(super) async fn start(
        &mut self,
        statement: &Statement,
        parameters: &[Parameter],
    ) -> Result<Option<Portal>> {
        Ok(Some(match statement {
            Statement::Empty => {
                self.wire.send(&Backend::EmptyQueryResponse(EmptyQueryResponse::new()))?;
                return Ok(None);
            }
            Statement::Control(control) => self.control(control)?,
            Statement::Deallocate(Some(name)) => {
                self.prepared.remove(name).ok_or_else(|| unknown_statement(name))?;
                Portal::done("DEALLOCATE")
            }
            Statement::Deallocate(None) => {
                self.prepared.retain(|name, _| name.is_empty());
                Portal::done("DEALLOCATE ALL")
            }
            Statement::Declare { .. } => self.declare(statement, parameters).await?,
            Statement::Fetch { .. } => {
                return self.fetch(statement, &Formats::default()).await.map(|()| None);
            }
            Statement::Close(name) => self.portals.close(name.as_deref())?,
            Statement::CopyIn { table, options } => self.copy_in(table, options).await?,
            Statement::CopyOut { options, .. } => {
                let mut portal = self.interruptible(statement, parameters).await?;
                return portal.copy(&mut self.wire, options).await.map(|()| None);
            }
            Statement::Query(_) | Statement::Listing(_) | Statement::Command { .. } => {
                self.interruptible(statement, parameters).await?
            }
        }))
    }

    fn control(&mut self, control: &Control) -> Result<Portal> {
        let outcome = self.session.control(control);
        match control {
            Control::Commit | Control::Rollback => self.portals.end_transaction(),
            Control::DiscardAll if outcome.is_ok() => {
                self.prepared.clear();
                self.portals = Portals::default();
            }
            _ => {}
        }
        outcome
    }

    /// Runs the text of a statement on the SQL server, until the client cancels it or its time is over.
    pub(super) async fn interruptible(
        &mut self,
        statement: &Statement,
        parameters: &[Parameter],
    ) -> Result<Portal> {
        let client_token = Arc::new(());
        let token = Some(Arc::downgrade(&client_token));
        let session = &mut self.session;
        let mut running = pin!(async move {
            match statement {
                Statement::Command { sql, tag } => {
                    session.check_writable(
                        tag.trim_end_matches(|symbol: char| !symbol.is_alphabetic()),
                        sql.has_schema,
                    )?;
                    session.command(sql, tag, parameters, token).await
                }
                Statement::Listing(sql) => session.listing(sql, parameters, token).await,
                _ => {
                    session
                        .query(statement.sql().expect("the statement has a query"), parameters, token)
                        .await
                }
            }
        });
        let interruption = tokio::select! {
            biased;
            error = self.wire.interrupted() => error,
            started = &mut running => return started,
        };
        drop(client_token);
        // A command can take effect even without a waiting client. Only its own result can tell.
        match statement {
            Statement::Command { .. } => {
                running.await.map_err(|error| if error.is_canceled() { interruption } else { error })
            }
            _ => Err(interruption),
        }
    }

    /// Sends up to `limit` rows and the message that follows them. Returns whether the result is complete.
    async fn send_result(&mut self, portal: &mut Portal, formats: &Formats, limit: usize) -> Result<bool> {
        let sent = portal.send(&mut self.wire, &Output::Rows(formats), limit).await?;
        if sent.is_complete {
            complete(&mut self.wire, portal.tag.clone().unwrap_or_else(|| format!("SELECT {}", sent.count)))?;
        } else {
            self.wire.send(&Backend::PortalSuspended(PortalSuspended::new()))?;
        }
        Ok(sent.is_complete)
    }

    async fn parse(&mut self, name: String, script: &str, types: Vec<u32>) -> Result {
        self.prepared.remove("");
        let text = match split_statements(script)[..] {
            [] => "",
            [text] => text,
            _ => return Err(Error::new(SYNTAX, "cannot insert multiple commands into a prepared statement")),
        };
        let prepared = self.recent.prepare(&mut self.session, text, types).await;
        let prepared = prepared.map_err(|error| error.placed_in(script, text))?;
        if self.prepared.contains_key(&name) {
            return Err(Error::new(
                DUPLICATE_STATEMENT,
                format!("prepared statement \"{name}\" already exists"),
            ));
        }
        let bytes: usize = self.prepared.values().map(|prepared| prepared.text.len()).sum();
        if self.prepared.len() >= MAX_PREPARED_STATEMENTS || bytes + text.len() > MAX_BODY_BYTES {
            let limits = format!("{MAX_PREPARED_STATEMENTS} prepared statements with {MAX_BODY_BYTES} bytes");
            return Err(Error::new(
                LIMIT_EXCEEDED,
                format!("a connection may have {limits}; deallocate some"),
            ));
        }
        self.prepared.insert(name, prepared);
        Ok(self.wire.send(&Backend::ParseComplete(ParseComplete::new()))?)
    }

    fn bind(&mut self, bind: Bind) -> Result {
        let prepared =
            Arc::clone(self.prepared.get(&bind.statement).ok_or_else(|| unknown_statement(&bind.statement))?);
        self.session.admit(&prepared.statement)?;
        let parameters = prepared.parameters(&bind, &self.session.zone())?;
        self.portals.add(bind.portal, OpenPortal::bound(prepared, parameters, bind.result_formats))?;
        Ok(self.wire.send(&Backend::BindComplete(BindComplete::new()))?)
    }

    fn describe(&mut self, target: &Target) -> Result {
        let text_formats = Formats::default();
        let (statement, columns, formats) = match target {
            Target::Statement(name) => {
                let prepared = self.prepared.get(name).ok_or_else(|| unknown_statement(name))?;
                self.wire.send(&Backend::ParameterDescription(ParameterDescription::new(
                    prepared.parameter_oids(),
                )))?;
                (Some(&prepared.statement), &prepared.columns[..], &text_formats)
            }
            Target::Portal(name) => {
                let portal = self.portals.get(name)?;
                (
                    portal.prepared.as_ref().map(|prepared| &prepared.statement),
                    portal.columns(),
                    &portal.formats,
                )
            }
        };
        let columns = match statement {
            Some(Statement::Fetch { name, skips_rows: false, .. }) => {
                self.portals.get(name).map(OpenPortal::columns).unwrap_or_default()
            }
            _ => columns,
        };
        let description = if columns.is_empty() {
            Backend::NoData(NoData::new())
        } else {
            row_description(columns, formats)
        };
        Ok(self.wire.send(&description)?)
    }

    /// A portal that fails is closed.
    async fn execute_portal(&mut self, name: &str, limit: usize) -> Result {
        let mut open = self.portals.take(name)?;
        self.begin_statement();
        let result = match (&mut open.result, open.prepared.clone()) {
            (Some(_), Some(prepared)) if prepared.columns.is_empty() => {
                return Err(Error::new(WRONG_STATE, format!("portal \"{name}\" cannot be run")));
            }
            (Some(result), _) => self.session.transaction.check_not_failed().map(|()| result)?,
            (result, Some(prepared)) => {
                match self.start_prepared(&prepared, &open.parameters, &open.formats).await? {
                    Some(started) => result.insert(started),
                    None => return Ok(()),
                }
            }
            (None, None) => return Ok(()),
        };
        self.send_result(result, &open.formats, limit).await?;
        self.portals.put_back(name, open);
        Ok(())
    }

    async fn start_prepared(
        &mut self,
        prepared: &PreparedStatement,
        parameters: &[Parameter],
        formats: &Formats,
    ) -> Result<Option<Portal>> {
        let statement = &prepared.statement;
        self.session.admit(statement)?;
        if matches!(statement, Statement::Fetch { .. }) {
            return self.fetch(statement, formats).await.map(|()| None);
        }
        // A change must fail before it writes.
        if matches!(statement, Statement::Command { .. }) && !prepared.columns.is_empty() {
            let current =
                self.recent.prepare(&mut self.session, &prepared.text, prepared.parameter_oids()).await?;
            prepared.check_result(&current.columns)?;
        }
        let portal = self
            .start(statement, parameters)
            .await
            .map_err(|error| error.placed_in(&prepared.text, &prepared.text))?;
        portal.iter().try_for_each(|portal| prepared.check_result(&portal.columns))?;
        Ok(portal)
    }
}
