//! Executes the statements of one connection, and keeps its settings and its transaction.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_access::{Operation, Resource};
use tidemill_sql_core::Dialect;
use tidemill_sql_core::exact::TimeZone;
use tidemill_sql_standard::Parameter;

use super::catalog::SystemCatalog;
use super::control::{Change, Control};
use super::encoding::ResultColumn;
use super::error::{Error, Result};
use super::literals::with_literals;
use super::portal::Portal;
use super::settings::{self, Lifetime, Settings, TIME_ZONE};
use super::sqlstate::{
    ACTIVE_TRANSACTION, INTERNAL, INVALID_PASSWORD, INVALID_SCHEMA, NO_TRANSACTION, READ_ONLY, SYNTAX,
    WARNING,
};
use super::statement::{Sql, Statement};
use super::transaction::Transaction;
use super::{Server, entities};
use crate::server::{
    Caller, MAX_LOOKUP_BYTES, QueryOutput, Request, RequestError, TableChanges, blocking, full_name,
    set_property,
};

/// It loses its last strong reference when the client cancels or disconnects.
pub(super) type ClientToken = Option<Weak<()>>;

/// The credentials of a connection.
pub(super) struct Login {
    pub(super) user: String,
    pub(super) password: String,
    pub(super) database: String,
    pub(super) host: IpAddr,
    /// The number that stands for the connection in cancel requests.
    pub(super) process_id: i32,
}

/// The state of a connection between statements.
pub(super) struct Session {
    pub(super) server: Arc<Server>,
    pub(super) login: Arc<Login>,
    /// ksqlDB's properties, which no rollback affects.
    properties: BTreeMap<String, String>,
    login_properties: BTreeMap<String, String>,
    /// The function `set_config` changes them from the thread of a query.
    pub(super) settings: Arc<Mutex<Settings>>,
    pub(super) transaction: Transaction,
}

impl Sql {
    /// Returns whether it is a query that the binder of the `postgres` dialect plans.
    pub(super) fn binds_parameters(&self) -> bool {
        self.dialect == Dialect::Postgres && !self.is_push
    }
}

impl Session {
    pub(super) fn new(server: Arc<Server>, login: Login) -> Self {
        let session = Self {
            server,
            login: Arc::new(login),
            properties: BTreeMap::new(),
            login_properties: BTreeMap::new(),
            settings: Arc::default(),
            transaction: Transaction::default(),
        };
        session.update_default_zone();
        session
    }

    fn update_default_zone(&self) {
        let server = self.server.instance.commands.current();
        let zone = self.properties.get(Dialect::TIME_ZONE).or(server.properties().get(Dialect::TIME_ZONE));
        self.settings.lock().default_zone = zone.cloned();
    }

    /// Returns the first dialect that is set: by the connection, for the port, or for the server.
    pub(super) fn dialect(&self) -> Dialect {
        let instance = &self.server.instance;
        let named = |properties: &BTreeMap<String, String>| {
            properties.get(Dialect::PROPERTY).map(|name| Dialect::named(name))
        };
        named(&self.properties)
            .or(instance.context.config.postgres_dialect)
            .or_else(|| named(instance.commands.current().properties()))
            .unwrap_or(Dialect::Postgres)
    }

    /// Returns the value of a setting that is in effect. The `ksqldb` dialect has no time zones.
    pub(super) fn setting(&self, name: &str) -> String {
        if name == TIME_ZONE && self.dialect().is_ksqldb() {
            return "UTC".to_owned();
        }
        self.settings.lock().value(name).to_owned()
    }

    pub(super) fn zone(&self) -> TimeZone {
        TimeZone::of_setting(&self.setting(TIME_ZONE)).unwrap_or(TimeZone::UTC)
    }

    pub(super) fn max_idle(&self) -> Duration {
        self.server.instance.context.config.max_idle
    }

    /// Authenticates again, so that a revoked password or ACL also affects open connections.
    pub(super) async fn caller(&self) -> Result<Caller> {
        let Login { user, password, host, .. } = &*self.login;
        let caller = self.server.logins.caller(user, password, *host).await;
        let caller = Caller::Client(caller.map_err(|message| Error::new(INVALID_PASSWORD, message))?);
        self.server.instance.context.access.authorize(&caller, Operation::Describe, Resource::Server)?;
        Ok(caller)
    }

    pub(super) async fn request(
        &self,
        sql: &Sql,
        text: String,
        client_token: ClientToken,
    ) -> Result<Request> {
        let mut properties = self.properties.clone();
        properties.insert(Dialect::PROPERTY.to_owned(), sql.dialect.name().to_owned());
        if !sql.dialect.is_ksqldb() {
            properties.insert(Dialect::TIME_ZONE.to_owned(), self.setting(TIME_ZONE));
        }
        Ok(Request { caller: self.caller().await?, text, properties, client_token, ..Request::default() })
    }

    /// Returns a request that can also read its parameters and the system catalog.
    pub(super) async fn scoped_request(
        &self,
        sql: &Sql,
        parameters: Vec<Parameter>,
        client_token: ClientToken,
    ) -> Result<Request> {
        let request = self.request(sql, sql.text.clone(), client_token).await?;
        let scope = SystemCatalog::new(self, &request).into_scope(parameters, sql.has_schema);
        Ok(Request { scope: Arc::new(scope), ..request })
    }

    /// Classifies a statement, and rejects it in a failed transaction.
    pub(super) fn read(&mut self, text: &str) -> Result<Statement> {
        let statement = Statement::read(text, self.dialect())?;
        self.admit(&statement).map(|()| statement)
    }

    /// Starts the transaction of a statement.
    pub(super) fn admit(&mut self, statement: &Statement) -> Result {
        self.transaction.start(&mut self.settings.lock())?;
        match statement {
            Statement::Control(control) if control.ends_failure() => Ok(()),
            Statement::Empty => Ok(()),
            _ => self.transaction.check_not_failed(),
        }
    }

    pub(super) fn is_change(&self, sql: &Sql) -> bool {
        let session = self.server.instance.commands.current();
        // ksqlDB's grammar could report a syntax error in place of the unknown table.
        let lacks_table = !sql.dialect.is_ksqldb()
            && matches!(TableChanges::insert_target(&sql.text, session.catalog()), Some(None));
        lacks_table || TableChanges::is_change(&sql.text, session.catalog())
    }

    /// Fails if a statement of a script is valid in neither dialect. The script can still change the dialect and the catalog.
    pub(super) async fn check_syntax(&self, text: &str) -> Result {
        let mut first_error = None;
        for dialect in [self.dialect(), Dialect::Postgres, Dialect::Ksqldb] {
            let statement = Statement::read(text, dialect)?;
            let Some(sql) = statement.sql() else { return Ok(()) };
            let request = self.request(sql, sql.text.clone(), None).await?;
            let instance = Arc::clone(&self.server.instance);
            let is_query = !matches!(statement, Statement::Command { .. } | Statement::Listing(_));
            let message = blocking(move || {
                Ok(if is_query {
                    instance.queries.syntax_error(&request)
                } else {
                    instance.statements.syntax_error(&request)
                })
            });
            match message.await?.filter(|message| message.contains("Syntax Error")) {
                Some(message) => drop(first_error.get_or_insert(message)),
                None => return Ok(()),
            }
        }
        Err(Error::new(SYNTAX, first_error.unwrap_or_default()))
    }

    /// Rejects a change in a read-only transaction, and one that would find its object only through `search_path`.
    pub(super) fn check_writable(&self, verb: &str, has_schema: bool) -> Result {
        let settings = self.settings.lock();
        if settings.value(settings::READ_ONLY) == "on" {
            return Err(Error::new(READ_ONLY, format!("cannot execute {verb} in a read-only transaction")));
        }
        if !has_schema && !settings.searches_public() {
            return Err(Error::new(
                INVALID_SCHEMA,
                "search_path does not have the schema public, which is the only one; name it",
            ));
        }
        Ok(())
    }

    pub(super) async fn query(
        &mut self,
        sql: &Sql,
        parameters: &[Parameter],
        client_token: ClientToken,
    ) -> Result<Portal> {
        let instance = Arc::clone(&self.server.instance);
        let searches_public = self.settings.lock().searches_public();
        let mut found = None;
        // A lookup needs no planning. It is recognized in ksqlDB's grammar, with its key as a constant.
        if parameters.len() <= 1 && searches_public && sql.text.len() <= MAX_LOOKUP_BYTES {
            let mut request =
                self.request(sql, with_literals(sql, parameters)?, client_token.clone()).await?;
            found = instance.queries.look_up(&mut request).transpose()?.map(|output| (output, request));
        }
        let (output, request) = match found {
            Some(found) => found,
            None => {
                let mut request = if sql.binds_parameters() && instance.context.config.batch_enabled {
                    self.scoped_request(sql, parameters.to_vec(), client_token).await?
                } else {
                    self.request(sql, with_literals(sql, parameters)?, client_token).await?
                };
                let output = match instance.queries.seek_at_once(&mut request) {
                    Some(output) => output?,
                    None => {
                        let sent = request.clone();
                        blocking(move || instance.queries.query(&sent)).await?
                    }
                };
                (output, request)
            }
        };
        let QueryOutput::Rows(stream) = output else {
            return Err(Error::new(INTERNAL, "the statement is not a query"));
        };
        let isolation = self.transaction.note_read(&self.settings.lock());
        Ok(Portal::of_query(*stream, &request, sql, self.zone()).warning(WARNING, isolation))
    }

    pub(super) async fn listing(
        &self,
        sql: &Sql,
        parameters: &[Parameter],
        client_token: ClientToken,
    ) -> Result<Portal> {
        let request = self.request(sql, with_literals(sql, parameters)?, client_token).await?;
        let instance = Arc::clone(&self.server.instance);
        let session = instance.commands.session(&request);
        let executed = blocking(move || instance.statements.execute(&request)).await?;
        let portal = entities::listing(executed.responses.first(), session.catalog(), sql.dialect);
        Ok(portal.warning(
            WARNING,
            executed.responses.iter().flat_map(entities::warnings).chain(executed.warnings),
        ))
    }

    /// Executes a statement that changes the catalog or rows.
    pub(super) async fn command(
        &mut self,
        sql: &Sql,
        tag: &str,
        parameters: &[Parameter],
        client_token: ClientToken,
    ) -> Result<Portal> {
        let instance = Arc::clone(&self.server.instance);
        if !self.is_change(sql) {
            let request = self.request(sql, with_literals(sql, parameters)?, client_token).await?;
            let has_written = Arc::clone(&request.has_written);
            let executed = blocking(move || instance.statements.execute(&request)).await;
            if has_written.load(Ordering::Relaxed) {
                self.transaction.note_write();
            }
            let executed = executed?;
            let warnings = executed.responses.iter().flat_map(entities::warnings).chain(executed.warnings);
            return Ok(Portal::done(tag).warning(WARNING, warnings));
        }
        let request = self.scoped_request(sql, parameters.to_vec(), client_token).await?;
        let tallies = [&request.tally, &request.inherited].map(Arc::clone);
        let executed =
            blocking(move || instance.changes.execute(&instance.changes.read(&request)?, &request)).await;
        let outcome = self.noting_writes(executed)?;
        if outcome.has_written {
            self.transaction.note_write();
        }
        let columns = ResultColumn::returned(&outcome.columns);
        let warnings = tallies.iter().flat_map(|tally| tally.warnings());
        Ok(Portal::of_rows(columns, outcome.rows, self.zone()).tagged(outcome.tag).warning(WARNING, warnings))
    }

    /// Counts a statement that has failed after it may have written rows.
    pub(super) fn noting_writes<T>(&mut self, outcome: std::result::Result<T, RequestError>) -> Result<T> {
        if let Err(RequestError::Partial { .. } | RequestError::UnknownOutcome(_)) = outcome {
            self.transaction.note_write();
        }
        Ok(outcome?)
    }

    /// Returns the result of `SHOW`, or `None` for another statement.
    pub(super) fn shown(&self, control: &Control) -> Result<Option<Portal>> {
        let portal = match control {
            Control::Show(name) if name == Dialect::PROPERTY => {
                Portal::listing(&[name], [vec![Some(self.dialect().name().to_owned())]])
            }
            Control::Show(name) => {
                self.settings.lock().get(name)?;
                let name = settings::known_name(name).unwrap_or_default();
                Portal::listing(&[name], [vec![Some(self.setting(name))]])
            }
            Control::ShowAll => {
                let settings = self.settings.lock();
                let rows = settings
                    .all()
                    .map(|(name, value)| vec![Some(name.to_owned()), Some(value.to_owned()), None]);
                Portal::listing(&["name", "setting", "description"], rows)
            }
            _ => return Ok(None),
        };
        Ok(Some(portal.tagged("SHOW")))
    }

    pub(super) fn set_property(&mut self, Change { name, value }: &Change) -> Result<Vec<String>> {
        let warnings = match value {
            Some(value) => set_property(&mut self.properties, name, value)?,
            None => {
                self.properties.remove(&full_name(name));
                Vec::new()
            }
        };
        if name == Dialect::TIME_ZONE {
            self.settings.lock().forget_zone();
        }
        self.update_default_zone();
        Ok(warnings)
    }

    fn set(&self, changes: &[Change], lifetime: Lifetime) -> Result<Option<String>> {
        let mut settings = self.settings.lock();
        changes
            .iter()
            .try_for_each(|Change { name, value }| settings.set(name, value.as_deref(), lifetime))?;
        let sets_zone = changes.iter().any(|change| change.name.eq_ignore_ascii_case(TIME_ZONE));
        let has_no_effect = sets_zone && self.dialect().is_ksqldb() && settings.value(TIME_ZONE) != "UTC";
        Ok(has_no_effect.then(|| {
            "the ksqldb dialect has all times in UTC; the zone applies to the postgres dialect".to_owned()
        }))
    }

    pub(super) fn control(&mut self, control: &Control) -> Result<Portal> {
        let is_block = self.transaction.is_block();
        let outside_block = (!is_block).then(|| "there is no transaction in progress".to_owned());
        let settings = Arc::clone(&self.settings);
        Ok(match control {
            Control::Begin { tag, modes } => {
                self.set(modes, Lifetime::Transaction)?;
                self.transaction.begin();
                Portal::done(*tag).warning(
                    ACTIVE_TRANSACTION,
                    is_block.then(|| "there is already a transaction in progress".to_owned()),
                )
            }
            Control::Commit if !self.transaction.has_failed() => {
                self.transaction.commit(&mut settings.lock());
                Portal::done("COMMIT").warning(NO_TRANSACTION, outside_block)
            }
            Control::Commit | Control::Rollback => {
                self.transaction.roll_back(&mut settings.lock())?;
                Portal::done("ROLLBACK").warning(NO_TRANSACTION, outside_block)
            }
            Control::Savepoint(name) => {
                self.transaction.save(name, &settings.lock()).map(|()| Portal::done("SAVEPOINT"))?
            }
            Control::Release(name) => self.transaction.release(name).map(|()| Portal::done("RELEASE"))?,
            Control::RollbackTo(name) => self
                .transaction
                .roll_back_to(name, &mut settings.lock())
                .map(|()| Portal::done("ROLLBACK"))?,
            Control::Set { tag, changes, lifetime } => {
                let warning = self.set(changes, *lifetime)?;
                Portal::done(*tag)
                    .warning(NO_TRANSACTION, outside_block.filter(|_| *lifetime == Lifetime::Transaction))
                    .warning(WARNING, warning)
            }
            Control::DiscardAll if is_block => {
                return Err(Error::new(
                    ACTIVE_TRANSACTION,
                    "DISCARD ALL cannot run inside a transaction block",
                ));
            }
            Control::ResetAll | Control::DiscardAll => {
                settings.lock().reset_all();
                self.properties.clone_from(&self.login_properties);
                self.update_default_zone();
                Portal::done(if *control == Control::ResetAll { "RESET" } else { "DISCARD ALL" })
            }
            Control::Property(change) => Portal::done("SET").warning(WARNING, self.set_property(change)?),
            Control::Nothing(tag) => Portal::done(*tag),
            Control::Show(_) | Control::ShowAll => {
                self.shown(control)?.unwrap_or_else(|| Portal::done("SHOW"))
            }
        })
    }

    /// Applies a setting of the startup message. `RESET` returns to it.
    pub(super) fn set_at_login(&mut self, name: &str, value: &str) -> Result<Vec<String>> {
        if !name.contains('.') {
            return self.settings.lock().set(name, Some(value), Lifetime::Login).map(|()| Vec::new());
        }
        let warnings = self.set_property(&Change { name: name.to_owned(), value: Some(value.to_owned()) })?;
        self.login_properties.clone_from(&self.properties);
        Ok(warnings)
    }
}
