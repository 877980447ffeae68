//! The simple and extended query protocols.
//!
//! ```text
//! simple     Query                                        -> results, ReadyForQuery
//! extended   Parse, Bind, Describe, Execute, .., Sync     -> results, ReadyForQuery
//! ```
//!
//! An error closes all portals. It ends a simple query; in the extended protocol, all messages up to the
//! next Sync are skipped. Outside a transaction, portals are also closed at each ReadyForQuery. A prepared
//! statement lasts until it is closed, deallocated or replaced.

use std::collections::HashMap;
use std::io;
use std::pin::pin;
use std::sync::Arc;

use pgwire::messages::data::{NoData, ParameterDescription};
use pgwire::messages::extendedquery::{
    Bind, BindComplete, CloseComplete, Describe, Execute, Parse, ParseComplete,
};
use pgwire::messages::response::{EmptyQueryResponse, ReadyForQuery, TransactionStatus};
use pgwire::messages::{PgWireBackendMessage as Backend, PgWireFrontendMessage as Frontend};
use tidemill_sql_ksql::parser::split_statements;
use tokio::time::timeout;

use super::error::{Error, LIMIT_EXCEEDED, PROTOCOL_VIOLATION, Result, SYNTAX, UNKNOWN_NAME, UNSUPPORTED};
use super::parameters::{Notation, Parameter};
use super::portal::{Formats, Portal};
use super::session::Session;
use super::statement::{self, Statement};
use super::wire::Wire;
use super::{encoding, parameters};
use crate::server::MAX_BODY_BYTES;

const MAX_PREPARED_STATEMENTS: usize = 1_000;
const MAX_PORTALS: usize = 16;

struct PreparedStatement {
    text: String,
    /// The type of each parameter; 0 if the client gave none.
    types: Vec<u32>,
}

/// A statement with its parameters. It starts when it is first described or executed.
struct BoundStatement {
    statement: Statement,
    formats: Formats,
    portal: Option<Portal>,
}

/// An authenticated connection.
pub(super) struct Connection {
    wire: Wire,
    session: Session,
    prepared: HashMap<Option<String>, PreparedStatement>,
    bound: HashMap<Option<String>, BoundStatement>,
}

fn unknown(kind: &str, name: Option<&str>) -> Error {
    Error::new(UNKNOWN_NAME, format!("{kind} \"{}\" does not exist", name.unwrap_or_default()))
}

impl Connection {
    pub(super) fn new(wire: Wire, session: Session) -> Self {
        Self { wire, session, prepared: HashMap::new(), bound: HashMap::new() }
    }

    pub(super) async fn run(mut self) -> io::Result<()> {
        self.ready().await?;
        let mut has_failed = false;
        loop {
            let message = match timeout(self.session.max_idle(), self.wire.receive()).await? {
                Ok(Frontend::Terminate(_)) => return Ok(()),
                Ok(message) => message,
                Err(error) => return self.wire.close_with(error).await,
            };
            let ends_cycle = matches!(message, Frontend::Sync(_))
                || (matches!(message, Frontend::Query(_)) && !has_failed);
            let handled = if has_failed { Ok(()) } else { self.handle(message).await };
            if let Err(error) = handled {
                has_failed = true;
                self.bound.clear();
                self.wire.send(&error.response("ERROR")?)?;
                self.wire.flush().await?;
            }
            if ends_cycle {
                has_failed = false;
                self.ready().await?;
            }
        }
    }

    async fn ready(&mut self) -> io::Result<()> {
        let status = if self.session.is_in_transaction() {
            TransactionStatus::Transaction
        } else {
            self.bound.clear();
            TransactionStatus::Idle
        };
        self.wire.send(&Backend::ReadyForQuery(ReadyForQuery::new(status)))?;
        self.wire.flush().await
    }

    async fn handle(&mut self, message: Frontend) -> Result {
        match message {
            Frontend::Query(query) => self.query(&query.query).await,
            Frontend::Parse(parse) => self.parse(parse),
            Frontend::Bind(bind) => self.bind(bind),
            Frontend::Describe(describe) if describe.target_type == b'S' => {
                self.describe_statement(&describe).await
            }
            Frontend::Describe(describe) => self.describe_portal(&describe).await,
            Frontend::Execute(execute) => self.execute(&execute).await,
            Frontend::Close(close) => {
                if close.target_type == b'S' {
                    self.prepared.remove(&close.name);
                } else {
                    self.bound.remove(&close.name);
                }
                Ok(self.wire.send(&Backend::CloseComplete(CloseComplete::new()))?)
            }
            Frontend::Flush(_) => Ok(self.wire.flush().await?),
            Frontend::Sync(_) => Ok(()),
            _ => Err(Error::new(UNSUPPORTED, "this message is not supported")),
        }
    }

    async fn start(&mut self, statement: &Statement) -> Result<Portal> {
        match statement {
            Statement::Deallocate(None) => self.prepared.retain(|name, _| name.is_none()),
            Statement::Deallocate(name) => drop(self.prepared.remove(name)),
            _ => {}
        }
        self.wire.forget_cancel();
        let client_token = Arc::new(());
        let mut starting = pin!(self.session.start(statement, Arc::downgrade(&client_token)));
        let interruption = tokio::select! {
            started = &mut starting => return started,
            error = self.wire.interrupted() => error,
        };
        drop(client_token);
        // Once it is planned, a command takes effect even without a waiting client. Only its own result can tell.
        if matches!(statement, Statement::Command { .. }) { starting.await } else { Err(interruption) }
    }

    async fn query(&mut self, text: &str) -> Result {
        let statements = split_statements(text);
        if statements.is_empty() {
            self.wire.send(&Backend::EmptyQueryResponse(EmptyQueryResponse::new()))?;
        }
        for text in statements {
            let statement = Statement::read(text, &[], self.session.dialect())?;
            let mut portal = self.start(&statement).await?;
            if statement.returns_rows() {
                self.wire.send(&portal.description(&Formats::default()))?;
            }
            portal.send(&mut self.wire, &Formats::default(), usize::MAX).await?;
        }
        Ok(())
    }

    fn parse(&mut self, Parse { name, query, type_oids: mut types, .. }: Parse) -> Result {
        let text = match split_statements(&query)[..] {
            [] => String::new(),
            [text] => text.to_owned(),
            _ => return Err(Error::new(SYNTAX, "cannot insert multiple commands into a prepared statement")),
        };
        self.prepared.remove(&name);
        let bytes: usize = self.prepared.values().map(|prepared| prepared.text.len()).sum();
        if self.prepared.len() >= MAX_PREPARED_STATEMENTS || bytes + text.len() > MAX_BODY_BYTES {
            let limits = format!("{MAX_PREPARED_STATEMENTS} prepared statements with {MAX_BODY_BYTES} bytes");
            return Err(Error::new(
                LIMIT_EXCEEDED,
                format!("a connection may have {limits}; deallocate some"),
            ));
        }
        types.resize(types.len().max(statement::parameter_count(&text)), 0);
        self.prepared.insert(name, PreparedStatement { text, types });
        Ok(self.wire.send(&Backend::ParseComplete(ParseComplete::new()))?)
    }

    fn prepared(&self, name: Option<&String>) -> Result<&PreparedStatement> {
        self.prepared
            .get(&name.cloned())
            .ok_or_else(|| unknown("prepared statement", name.map(String::as_str)))
    }

    fn bind(&mut self, bind: Bind) -> Result {
        let PreparedStatement { text, types } = self.prepared(bind.statement_name.as_ref())?;
        if bind.parameters.len() != types.len() {
            let message = format!(
                "the statement has {} parameters, but {} were given",
                types.len(),
                bind.parameters.len()
            );
            return Err(Error::new(PROTOCOL_VIOLATION, message));
        }
        let formats = Formats(bind.parameter_format_codes);
        let notation = Notation::of(text, self.session.dialect());
        let values = bind.parameters.iter().zip(types).enumerate();
        let literals = values.map(|(index, (value, oid))| {
            let literal = Parameter::new(value.as_deref(), *oid, formats.is_binary(index), notation);
            literal.ok_or_else(|| parameters::invalid(index, *oid))
        });
        let statement =
            Statement::read(text, &literals.collect::<Result<Vec<_>>>()?, self.session.dialect())?;
        self.bound.remove(&bind.portal_name);
        if self.bound.len() >= MAX_PORTALS {
            return Err(Error::new(
                LIMIT_EXCEEDED,
                format!("a connection may have {MAX_PORTALS} open portals; close some"),
            ));
        }
        self.bound.insert(
            bind.portal_name,
            BoundStatement { statement, formats: Formats(bind.result_column_format_codes), portal: None },
        );
        Ok(self.wire.send(&Backend::BindComplete(BindComplete::new()))?)
    }

    /// The columns of a query are found by starting it with placeholder values.
    async fn describe_statement(&mut self, describe: &Describe) -> Result {
        let PreparedStatement { text, types } = self.prepared(describe.name.as_ref())?;
        let notation = Notation::of(text, self.session.dialect());
        let literals: Vec<Parameter> =
            types.iter().map(|oid| parameters::placeholder(*oid, notation)).collect();
        let statement = Statement::read(text, &literals, self.session.dialect())?;
        let types = types.iter().map(|oid| if *oid == 0 { encoding::TEXT } else { *oid }).collect();
        let description = match statement.returns_rows() {
            true => self.start(&statement).await?.description(&Formats::default()),
            false => Backend::NoData(NoData::new()),
        };
        self.wire.send(&Backend::ParameterDescription(ParameterDescription::new(types)))?;
        Ok(self.wire.send(&description)?)
    }

    fn take_bound(&mut self, name: Option<&String>) -> Result<BoundStatement> {
        self.bound.remove(&name.cloned()).ok_or_else(|| unknown("portal", name.map(String::as_str)))
    }

    async fn started<'a>(
        &mut self,
        statement: &Statement,
        portal: &'a mut Option<Portal>,
    ) -> Result<&'a mut Portal> {
        Ok(match portal {
            Some(portal) => portal,
            None => portal.insert(self.start(statement).await?),
        })
    }

    async fn describe_portal(&mut self, describe: &Describe) -> Result {
        let mut bound = self.take_bound(describe.name.as_ref())?;
        let description = match bound.statement.returns_rows() {
            true => self.started(&bound.statement, &mut bound.portal).await?.description(&bound.formats),
            false => Backend::NoData(NoData::new()),
        };
        self.bound.insert(describe.name.clone(), bound);
        Ok(self.wire.send(&description)?)
    }

    async fn execute(&mut self, execute: &Execute) -> Result {
        let mut bound = self.take_bound(execute.name.as_ref())?;
        if bound.statement == Statement::Empty {
            return Ok(self.wire.send(&Backend::EmptyQueryResponse(EmptyQueryResponse::new()))?);
        }
        let most = usize::try_from(execute.max_rows).ok().filter(|most| *most > 0).unwrap_or(usize::MAX);
        let portal = self.started(&bound.statement, &mut bound.portal).await?;
        if !portal.send(&mut self.wire, &bound.formats, most).await? {
            self.bound.insert(execute.name.clone(), bound);
        }
        Ok(())
    }
}
