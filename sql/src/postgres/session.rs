//! Executes the statements of one connection, and keeps its properties.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tidemill_access::{Operation, Resource};
use tidemill_sql_core::Dialect;
use tidemill_sql_core::exact::TimeZone;

use super::encoding::Encoding;
use super::error::{Error, INTERNAL, INVALID_PASSWORD, INVALID_VALUE, Result, UNSUPPORTED};
use super::portal::Portal;
use super::statement::Statement;
use super::{Server, catalog, entities};
use crate::server::{Caller, QueryOutput, Request, blocking, full_name, set_property};

/// The fixed settings. The version is the one whose catalog queries psql should send.
pub(super) const SETTINGS: [(&str, &str); 9] = [
    ("server_version", "14.0"),
    ("server_encoding", "UTF8"),
    ("client_encoding", "UTF8"),
    ("DateStyle", "ISO, MDY"),
    ("TimeZone", "UTC"),
    ("integer_datetimes", "on"),
    ("standard_conforming_strings", "on"),
    ("search_path", "public"),
    ("transaction_isolation", "read committed"),
];

pub(super) fn setting_name(name: &str) -> Option<&'static str> {
    SETTINGS.into_iter().map(|(known, _)| known).find(|known| known.eq_ignore_ascii_case(name))
}

/// Accepts the settings that drivers send, with values that make no difference to a result.
fn check_setting(name: &str, value: &str) -> Result {
    let is_harmless =
        match (name.to_ascii_lowercase().as_str(), value.to_ascii_lowercase().replace('-', "").as_str()) {
            // Doubles always have all their digits.
            ("application_name" | "extra_float_digits", _)
            | ("intervalstyle", "postgres")
            | ("client_encoding", "utf8" | "unicode" | "sql_ascii")
            | ("standard_conforming_strings", "on")
            | ("search_path", "public") => true,
            ("datestyle", style) => style.starts_with("iso"),
            _ => false,
        };
    if is_harmless {
        Ok(())
    } else {
        Err(Error::new(INVALID_VALUE, format!("the setting {name} = {value} is not supported")))
    }
}

fn time_zone(name: &str) -> Result<TimeZone> {
    let message = || format!("the time zone {name} is unknown; use a name such as UTC or Europe/Paris");
    TimeZone::of_setting(name).ok_or_else(|| Error::new(INVALID_VALUE, message()))
}

/// The credentials of a connection.
pub(super) struct Login {
    pub(super) user: String,
    pub(super) password: String,
    pub(super) host: IpAddr,
}

/// Drivers open transactions by default, so `BEGIN` is accepted. Each statement still takes effect at once.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TransactionState {
    Idle,
    Reading,
    HasWritten,
}

/// The state of a connection between statements.
pub(super) struct Session {
    server: Arc<Server>,
    login: Login,
    properties: BTreeMap<String, String>,
    /// The client's `TimeZone`. Only the `postgres` dialect has types that depend on it.
    time_zone: Option<String>,
    transaction: TransactionState,
}

impl Session {
    pub(super) fn new(server: Arc<Server>, login: Login) -> Self {
        Self {
            server,
            login,
            properties: BTreeMap::new(),
            time_zone: None,
            transaction: TransactionState::Idle,
        }
    }

    /// Applies a setting of Postgres.
    pub(super) fn set(&mut self, name: &str, value: &str) -> Result {
        if !name.eq_ignore_ascii_case("TimeZone") {
            return check_setting(name, value);
        }
        let is_default = ["DEFAULT", "LOCAL"].iter().any(|word| value.eq_ignore_ascii_case(word));
        if !is_default && !self.dialect().is_ksqldb() {
            time_zone(value)?;
        }
        self.time_zone = (!is_default).then(|| value.to_owned());
        Ok(())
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

    /// Returns the name of the time zone that is in effect.
    fn zone_name(&self) -> String {
        let server = self.server.instance.commands.current();
        let property =
            self.properties.get(Dialect::TIME_ZONE).or(server.properties().get(Dialect::TIME_ZONE));
        let name = self.time_zone.as_ref().or(property).filter(|_| !self.dialect().is_ksqldb());
        name.map_or("UTC", String::as_str).to_owned()
    }

    pub(super) fn is_in_transaction(&self) -> bool {
        self.transaction != TransactionState::Idle
    }

    pub(super) fn max_idle(&self) -> Duration {
        self.server.instance.context.config.max_idle
    }

    /// Authenticates again, so that a revoked password or ACL also affects open connections.
    pub(super) async fn caller(&self) -> Result<Caller> {
        let Login { user, password, host } = &self.login;
        let caller = self
            .server
            .logins
            .caller(user, password, *host)
            .await
            .map_err(|message| Error::new(INVALID_PASSWORD, message))?;
        let caller = Caller::Client(caller);
        self.server.instance.context.access.authorize(&caller, Operation::Describe, Resource::Server)?;
        Ok(caller)
    }

    async fn request(&self, text: &str) -> Result<Request> {
        let mut properties = self.properties.clone();
        let dialect = self.dialect();
        properties.insert(Dialect::PROPERTY.to_owned(), dialect.name().to_owned());
        if !dialect.is_ksqldb() {
            properties.insert(Dialect::TIME_ZONE.to_owned(), self.zone_name());
        }
        Ok(Request { caller: self.caller().await?, text: text.to_owned(), properties, ..Request::default() })
    }

    /// Starts a statement. `client_token` loses its last strong reference when the client cancels or disconnects.
    pub(super) async fn start(&mut self, statement: &Statement, client_token: Weak<()>) -> Result<Portal> {
        let instance = Arc::clone(&self.server.instance);
        match statement {
            Statement::Empty => Ok(Portal::done("")),
            Statement::Deallocate(name) => {
                Ok(Portal::done(if name.is_some() { "DEALLOCATE" } else { "DEALLOCATE ALL" }))
            }
            Statement::Begin | Statement::Commit | Statement::Rollback => self.transact(statement),
            Statement::SetSetting { name, value } => self.set(name, value).map(|()| Portal::done("SET")),
            Statement::ShowSetting(name) => {
                let rows = SETTINGS.iter().filter(|(known, _)| known == name).map(|(_, value)| {
                    vec![Some(if *name == "TimeZone" { self.zone_name() } else { (*value).to_owned() })]
                });
                Ok(Portal::listing(vec![(*name).to_owned()], rows))
            }
            Statement::SetProperty { name, value } => {
                let mut portal = Portal::done("SET");
                if name == Dialect::TIME_ZONE {
                    self.time_zone = None;
                }
                match value {
                    Some(value) => portal.warnings.extend(set_property(&mut self.properties, name, value)?),
                    None => drop(self.properties.remove(&full_name(name))),
                }
                Ok(portal)
            }
            Statement::Catalog(text) => catalog::answer(
                text,
                self.dialect(),
                instance.commands.session(&self.request("").await?).catalog(),
            ),
            Statement::Query(text) | Statement::Copy(text) => {
                let mut portal = self.query(text, client_token).await?;
                portal.is_copy = matches!(statement, Statement::Copy(_));
                Ok(portal)
            }
            Statement::Listing(text) | Statement::Command { text, .. } => {
                let request = Request { client_token: Some(client_token), ..self.request(text).await? };
                let session = instance.commands.session(&request);
                let executed = blocking(move || instance.statements.execute(&request)).await?;
                let mut portal = match statement {
                    Statement::Command { tag, .. } => {
                        if self.is_in_transaction() {
                            self.transaction = TransactionState::HasWritten;
                        }
                        Portal::done(tag)
                    }
                    _ => entities::listing(executed.responses.first(), session.catalog(), self.dialect()),
                };
                portal.warnings =
                    executed.responses.iter().flat_map(entities::warnings).chain(executed.warnings).collect();
                Ok(portal)
            }
        }
    }

    fn transact(&mut self, statement: &Statement) -> Result<Portal> {
        let before = std::mem::replace(&mut self.transaction, TransactionState::Idle);
        match (statement, before) {
            (Statement::Begin, _) => {
                self.transaction =
                    if before == TransactionState::Idle { TransactionState::Reading } else { before };
                Ok(Portal::done("BEGIN"))
            }
            (Statement::Rollback, TransactionState::HasWritten) => Err(Error::new(
                UNSUPPORTED,
                "cannot roll back: each statement has already taken effect; use autocommit",
            )),
            (Statement::Rollback, _) => Ok(Portal::done("ROLLBACK")),
            _ => Ok(Portal::done("COMMIT")),
        }
    }

    async fn query(&self, text: &str, client_token: Weak<()>) -> Result<Portal> {
        let mut request = Request { client_token: Some(client_token), ..self.request(text).await? };
        let instance = Arc::clone(&self.server.instance);
        let encoding = match self.dialect() {
            Dialect::Ksqldb => Encoding::Ksqldb,
            Dialect::Postgres => Encoding::Postgres(time_zone(&self.zone_name())?),
        };
        let output = if let Some(output) = instance.queries.look_up(&mut request) {
            output?
        } else {
            let request = request.clone();
            blocking(move || instance.queries.query(&request)).await?
        };
        match output {
            QueryOutput::Rows(stream) => Ok(Portal::of_query(*stream, &request, &encoding)),
            QueryOutput::Lines(_) => Err(Error::new(INTERNAL, "the statement is not a query")),
        }
    }
}
