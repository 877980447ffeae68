//! Prepared statements. Parse fixes the types of their parameters and columns, and Bind decodes the values by those types.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use tidemill_sql_core::Dialect;
use tidemill_sql_core::exact::binary::{client_text, parse_binary};
use tidemill_sql_core::exact::type_oids::{self, UNKNOWN};
use tidemill_sql_core::exact::{TimeZone, ValueError, limited, parse_text};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;
use tidemill_sql_ksql::parser::token_texts;
use tidemill_sql_standard::{Description, Parameter};

use super::encoding::{ResultColumn, described_oid};
use super::error::{Error, Result, STALE_PLAN};
use super::frontend::Bind;
use super::literals::{parameter_count, sample, with_literals};
use super::session::Session;
use super::sqlstate::{PROTOCOL_VIOLATION, UNSUPPORTED};
use super::statement::{Sql, Statement};
use crate::server::blocking;

/// Most drivers parse a statement again for each execution. This many descriptions are kept for them.
const MAX_RECENT_STATEMENTS: usize = 64;
const MAX_RECENT_BYTES: usize = 16 << 10;

struct ParameterType {
    /// The type in which the client sends the value.
    oid: u32,
    /// It can say more than `oid`, which is that of `text` for an enum.
    kind: SqlType,
}

impl ParameterType {
    fn decode(
        &self,
        bytes: &[u8],
        is_binary: bool,
        zone: &TimeZone,
    ) -> std::result::Result<Value, ValueError> {
        // The binary form of text is the text, also that of an enum.
        if is_binary && self.oid != type_oids::TEXT {
            return parse_binary(bytes, self.oid);
        }
        parse_text(client_text(bytes)?, &self.kind, zone)
    }
}

pub(super) struct PreparedStatement {
    /// The statement as the client wrote it.
    pub(super) text: String,
    pub(super) statement: Statement,
    parameter_types: Vec<ParameterType>,
    /// Empty if it returns no rows.
    pub(super) columns: Vec<ResultColumn>,
}

impl PreparedStatement {
    pub(super) fn parameter_oids(&self) -> Vec<u32> {
        self.parameter_types.iter().map(|parameter| parameter.oid).collect()
    }

    /// Fails if a result has other types than the client was told, by which it would decode the rows.
    pub(super) fn check_result(&self, columns: &[ResultColumn]) -> Result {
        if columns.iter().map(ResultColumn::oid).eq(self.columns.iter().map(ResultColumn::oid)) {
            return Ok(());
        }
        Err(Error::new(UNSUPPORTED, STALE_PLAN))
    }

    /// Decodes the values of a Bind message. A time without an offset is in `zone`.
    pub(super) fn parameters(&self, bind: &Bind, zone: &TimeZone) -> Result<Vec<Parameter>> {
        let expected = self.parameter_types.len();
        if bind.parameters.len() != expected || !bind.parameter_formats.fit(expected) {
            let given = bind.parameters.len();
            let message = format!(
                "bind message supplies {given} parameters, or other formats, but the statement requires {expected}"
            );
            return Err(Error::new(PROTOCOL_VIOLATION, message));
        }
        if !self.columns.is_empty() && !bind.result_formats.fit(self.columns.len()) {
            let message = format!(
                "bind message does not have a result format for each of {} columns",
                self.columns.len()
            );
            return Err(Error::new(PROTOCOL_VIOLATION, message));
        }
        let decode = |(index, (bytes, expected)): (usize, (&Option<Bytes>, &ParameterType))| {
            let value = bytes.as_ref().map_or(Ok(Value::Null), |bytes| {
                expected.decode(bytes, bind.parameter_formats.is_binary(index), zone)
            });
            value.map_err(|error| ValueError::undefined(format!("{error} (parameter ${})", index + 1)))
        };
        let values = limited(bind.parameters.iter().zip(&self.parameter_types).enumerate().map(decode))?;
        let typed = values.into_iter().zip(&self.parameter_types);
        Ok(typed.map(|(value, expected)| Parameter { kind: Some(expected.kind.clone()), value }).collect())
    }
}

fn declared_parameter(index: usize, oid: u32) -> Result<Parameter> {
    let kind = type_oids::kind_of(oid);
    if kind.is_none() && ![0, UNKNOWN].contains(&oid) {
        let message =
            format!("the type with OID {oid} of parameter ${} is not supported; pass it as text", index + 1);
        return Err(Error::new(UNSUPPORTED, message));
    }
    Ok(Parameter { kind, value: Value::Null })
}

/// Returns a push query without its `EMIT` clause, in the `postgres` dialect.
fn as_batch(sql: &Sql) -> Sql {
    let mut text = sql.text.clone();
    for pair in token_texts(&sql.text).windows(2) {
        if let [(start, emit), (next, word)] = *pair
            && emit.eq_ignore_ascii_case("EMIT")
        {
            text.replace_range(start..next + word.len(), &" ".repeat(next + word.len() - start));
        }
    }
    Sql { text, dialect: Dialect::Postgres, is_push: false, ..*sql }
}

impl Session {
    /// `oids` are the types that the client gives its first parameters.
    async fn prepare(&mut self, text: &str, mut oids: Vec<u32>) -> Result<PreparedStatement> {
        let statement = self.read(text)?;
        oids.resize(oids.len().max(statement.sql().map_or(0, |sql| parameter_count(&sql.text))), 0);
        let declared = oids.iter().enumerate().map(|(index, oid)| declared_parameter(index, *oid));
        let mut parameters = declared.collect::<Result<Vec<_>>>()?;
        let columns = match &statement {
            Statement::Query(sql) => self.describe_query(sql, &mut parameters).await?,
            Statement::Declare { query, .. } | Statement::CopyOut { query, .. } => {
                self.describe_query(query, &mut parameters).await.map(|_| Vec::new())?
            }
            Statement::Command { sql, .. } if self.is_change(sql) => {
                ResultColumn::returned(&self.describe_bound(sql, &mut parameters).await?.columns)
            }
            Statement::Command { sql, .. } => {
                if parameters.is_empty() {
                    self.check_syntax(text).await?;
                }
                self.infer_parameters(sql, &mut parameters).await;
                Vec::new()
            }
            Statement::Listing(sql) => self.listing(sql, &samples(&parameters), None).await?.columns,
            Statement::Control(control) => {
                self.shown(control)?.map(|portal| portal.columns).unwrap_or_default()
            }
            _ => Vec::new(),
        };
        let parameter_type = |(oid, parameter): (u32, Parameter)| {
            let kind = parameter.kind.unwrap_or(SqlType::String);
            let inferred = described_oid(&kind, statement.sql().is_some_and(|sql| sql.has_oid_arrays));
            ParameterType { oid: if [0, UNKNOWN].contains(&oid) { inferred } else { oid }, kind }
        };
        let parameter_types = oids.into_iter().zip(parameters).map(parameter_type).collect();
        Ok(PreparedStatement { text: text.to_owned(), statement, parameter_types, columns })
    }

    /// Describes a statement whose parameters are bound, and gives those their types.
    async fn describe_bound(&self, sql: &Sql, parameters: &mut [Parameter]) -> Result<Description> {
        let request = self.scoped_request(sql, parameters.to_vec(), None).await?;
        let instance = Arc::clone(&self.server.instance);
        let is_query = token_texts(&sql.text)
            .first()
            .is_some_and(|(_, first)| crate::server::begins_query(&first.to_ascii_uppercase()));
        let description = blocking(move || {
            if is_query {
                instance.queries.describe(&request).map(|query| query.types)
            } else {
                instance.changes.describe(&request)
            }
        })
        .await?;
        for (parameter, kind) in parameters.iter_mut().zip(&description.parameters) {
            parameter.kind.clone_from(kind);
        }
        Ok(description)
    }

    /// Gives the parameters of a statement in ksqlDB's grammar the types that they would have in Postgres's. Where that
    /// grammar rejects the statement, they stay strings.
    async fn infer_parameters(&self, sql: &Sql, parameters: &mut [Parameter]) {
        if parameters.iter().any(|parameter| parameter.kind.is_none()) {
            drop(self.describe_bound(&as_batch(sql), parameters).await);
        }
    }

    async fn describe_query(&self, sql: &Sql, parameters: &mut [Parameter]) -> Result<Vec<ResultColumn>> {
        if sql.binds_parameters() {
            return Ok(ResultColumn::all(&self.describe_bound(sql, parameters).await?.columns, sql, false));
        }
        self.infer_parameters(sql, parameters).await;
        let request = self.request(sql, with_literals(sql, &samples(parameters))?, None).await?;
        let instance = Arc::clone(&self.server.instance);
        let description = blocking(move || instance.queries.describe(&request)).await?;
        Ok(ResultColumn::all(&description.types.columns, sql, description.marks_deletes))
    }
}

fn samples(parameters: &[Parameter]) -> Vec<Parameter> {
    let with_sample = |parameter: &Parameter| Parameter {
        kind: parameter.kind.clone(),
        value: sample(parameter.kind.as_ref().unwrap_or(&SqlType::String)),
    };
    parameters.iter().map(with_sample).collect()
}

/// The inputs that a description depends on, apart from the catalog.
#[derive(PartialEq, Eq, Hash)]
struct StatementKey {
    text: String,
    oids: Vec<u32>,
    dialect_name: &'static str,
    searches_public: bool,
}

/// The last queries that a connection has parsed. Execute checks the permissions again.
#[derive(Default)]
pub(super) struct RecentStatements {
    /// The state of the catalog in which they were described.
    catalog: Weak<crate::session::Session>,
    statements: HashMap<StatementKey, Arc<PreparedStatement>>,
}

impl RecentStatements {
    pub(super) async fn prepare(
        &mut self,
        session: &mut Session,
        text: &str,
        oids: Vec<u32>,
    ) -> Result<Arc<PreparedStatement>> {
        let catalog = Arc::downgrade(&session.server.instance.commands.current());
        if !catalog.ptr_eq(&self.catalog) || self.statements.len() >= MAX_RECENT_STATEMENTS {
            *self = Self { catalog, statements: HashMap::new() };
        }
        let searches_public = session.settings.lock().searches_public();
        let key = StatementKey {
            text: text.to_owned(),
            oids,
            dialect_name: session.dialect().name(),
            searches_public,
        };
        if let Some(known) = self.statements.get(&key) {
            return session.admit(&known.statement).map(|()| Arc::clone(known));
        }
        let prepared = Arc::new(session.prepare(text, key.oids.clone()).await?);
        // The columns of a listing depend on its rows.
        if text.len() <= MAX_RECENT_BYTES && !matches!(prepared.statement, Statement::Listing(_)) {
            self.statements.insert(key, Arc::clone(&prepared));
        }
        Ok(prepared)
    }
}
