//! SQL connections to Postgres, classification of its errors as retriable or fatal, and error messages with
//! fixes.

use std::path::PathBuf;
use std::time::Duration;
use std::{fmt, io};

use sqlx::postgres::{PgConnectOptions, PgConnection, PgDatabaseError, PgSslMode};
use sqlx::{AssertSqlSafe, ConnectOptions};
use tidemill_connect_api::{ConfigProblem, ConnectorError};

use super::tls_relay;

/// SQLSTATE for a replication slot that is active in another session.
pub(super) const OBJECT_IN_USE: &str = "55006";
/// Timeout for connecting and authenticating.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// The address and credentials of a database.
#[derive(Clone)]
pub(super) struct PostgresServer {
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) user: String,
    pub(super) password: String,
    pub(super) database: String,
    /// Same meaning as libpq's `sslmode`.
    pub(super) ssl_mode: PgSslMode,
    pub(super) tls_files: TlsFiles,
}

/// `sslrootcert`, `sslcert` and `sslkey`, in PEM.
#[derive(Debug, Clone, Default)]
pub(super) struct TlsFiles {
    pub(super) roots: Option<PathBuf>,
    pub(super) certificate: Option<PathBuf>,
    pub(super) key: Option<PathBuf>,
}

impl PostgresServer {
    /// Connects with `application` as the `application_name` and with the given session `parameters`.
    pub(super) async fn connect(
        &self,
        application: &str,
        parameters: &[(&str, &str)],
    ) -> Result<PgConnection, sqlx::Error> {
        let options = self.options().application_name(application).options(parameters.iter().copied());
        connect(&options, &self.tls_files).await
    }

    /// Returns the options for [`connect`].
    pub(super) fn options(&self) -> PgConnectOptions {
        let mut options = PgConnectOptions::new_without_pgpass()
            .host(&self.host)
            .port(self.port)
            .username(&self.user)
            .password(&self.password)
            .database(&self.database)
            .ssl_mode(self.ssl_mode);
        if let (Some(certificate), Some(key)) = (&self.tls_files.certificate, &self.tls_files.key) {
            options = options.ssl_client_cert(certificate).ssl_client_key(key);
        }
        options
    }
}

/// Connects, with a timeout.
pub(super) async fn connect(
    options: &PgConnectOptions,
    files: &TlsFiles,
) -> Result<PgConnection, sqlx::Error> {
    // Dependencies enable two providers, so rustls panics in sqlx's `verify-ca` unless one is the default.
    // The call fails only if a default is already installed.
    drop(rustls::crypto::aws_lc_rs::default_provider().install_default());
    let options = options.clone().disable_statement_logging();
    let late = || {
        io::Error::new(io::ErrorKind::TimedOut, format!("timed out after {} s", CONNECT_TIMEOUT.as_secs()))
    };
    let is_relayed = files.roots.is_some()
        && matches!(options.get_ssl_mode(), PgSslMode::VerifyCa | PgSslMode::VerifyFull)
        && options.get_socket().is_none()
        && !options.get_host().starts_with('/');
    let connecting = async {
        if is_relayed { tls_relay::connect(&options, files).await } else { options.connect().await }
    };
    let connected = tokio::time::timeout(CONNECT_TIMEOUT, connecting).await;
    connected.unwrap_or_else(|_| Err(late().into()))
}

/// Returns `host:port`, for messages.
pub(super) fn place(options: &PgConnectOptions) -> String {
    format!("{}:{}", options.get_host(), options.get_port())
}

/// Executes generated SQL. The caller must have quoted all identifiers.
pub(super) async fn execute(connection: &mut PgConnection, sql: String) -> Result<(), sqlx::Error> {
    sqlx::raw_sql(AssertSqlSafe(sql)).execute(connection).await.map(drop)
}

/// Quotes an SQL identifier.
pub(super) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Quotes a string for SQL, whatever the value of `standard_conforming_strings`.
pub(super) fn literal(text: &str) -> String {
    format!("E'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}

/// Formats strings as a list of SQL literals.
pub(super) fn literals(texts: &[String]) -> String {
    texts.iter().map(|text| literal(text)).collect::<Vec<String>>().join(", ")
}

/// The class of a database error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ErrorClass {
    /// A row was rejected; other rows can still be written.
    Refused,
    /// The error is transient.
    Transient,
    /// The error requires operator action.
    Fatal,
}

impl ErrorClass {
    /// Classifies an error.
    pub(super) fn of(error: &sqlx::Error) -> Self {
        match error {
            sqlx::Error::Database(error) => {
                error.code().map_or(Self::Fatal, |code| Self::of_response(&code, error.message()))
            }
            // A rejected TLS certificate is reported this way.
            sqlx::Error::Io(error) if error.kind() == io::ErrorKind::InvalidData => Self::Fatal,
            sqlx::Error::Io(_) | sqlx::Error::Protocol(_) | sqlx::Error::BeginFailed => Self::Transient,
            _ => Self::Fatal,
        }
    }

    /// Classifies an error of the server. A catalog query fails with an internal error if an object is dropped while it
    /// runs. Postgres does not translate those messages.
    fn of_response(code: &str, message: &str) -> Self {
        const DROPPED_OBJECT: [&str; 2] = ["cache lookup failed", "could not open relation with OID"];
        if code == "XX000" && DROPPED_OBJECT.iter().any(|start| message.starts_with(start)) {
            return Self::Transient;
        }
        Self::of_sqlstate(code)
    }

    /// Classifies a SQLSTATE (PostgreSQL manual, appendix A).
    fn of_sqlstate(code: &str) -> Self {
        match (code, code.get(..2)) {
            // Data exception, constraint violation, `WITH CHECK OPTION` violation, program limit, cardinality
            // violation, or an exception raised by a trigger.
            (_, Some("22" | "23" | "44" | "54" | "21" | "P0")) => Self::Refused,
            // A configuration limit was exceeded.
            ("53400", _) => Self::Fatal,
            // Connection exception, transaction rollback, insufficient resources, operator intervention; then
            // I/O error, lock timeout, idle transaction timeout, and a server that is currently a standby.
            (_, Some("08" | "40" | "53" | "57")) => Self::Transient,
            (OBJECT_IN_USE | "58030" | "55P03" | "25P03" | "25006", _) => Self::Transient,
            _ => Self::Fatal,
        }
    }
}

/// Returns whether a SQLSTATE denotes a transient error.
pub(super) fn is_transient(sqlstate: &str) -> bool {
    ErrorClass::of_sqlstate(sqlstate) == ErrorClass::Transient
}

/// Converts a database error during `action` to a retriable or fatal [`ConnectorError`].
pub(super) fn failure(action: impl Into<String>, error: sqlx::Error) -> ConnectorError {
    match ErrorClass::of(&error) {
        ErrorClass::Transient => ConnectorError::retriable(action, DescribedError(error)),
        ErrorClass::Refused | ErrorClass::Fatal => ConnectorError::failed(action, DescribedError(error)),
    }
}

/// Returns whether the server has answered with one of these SQLSTATEs.
pub(super) fn has_sqlstate(error: &sqlx::Error, codes: &[&str]) -> bool {
    let code = error.as_database_error().and_then(|error| error.code());
    code.is_some_and(|code| codes.contains(&&*code))
}

/// Returns the action of a [`failure`] that has waited too long for a lock.
pub(super) fn locked_action(error: &ConnectorError) -> Option<&str> {
    const LOCK_NOT_AVAILABLE: &str = "55P03";
    let ConnectorError::Retriable { action, source } = error else { return None };
    let DescribedError(cause) = source.downcast_ref()?;
    has_sqlstate(cause, &[LOCK_NOT_AVAILABLE]).then_some(action)
}

/// Returns whether a statement has named a table, column or schema that does not exist.
pub(super) fn is_undefined_name(error: &sqlx::Error) -> bool {
    has_sqlstate(error, &["42P01", "42703", "3F000"])
}

/// Like [`failure`], for a statement whose names come from the catalog. A name that a migration has removed meanwhile is
/// a retriable error, because the next attempt reads the catalog again.
pub(super) fn catalog_failure(action: impl Into<String>, error: sqlx::Error) -> ConnectorError {
    if is_undefined_name(&error) {
        return ConnectorError::retriable(action, DescribedError(error));
    }
    failure(action, error)
}

/// Formats a database error with a suggested fix, and without the failing row.
#[derive(Debug)]
pub(super) struct DescribedError(pub(super) sqlx::Error);

impl std::error::Error for DescribedError {}

impl fmt::Display for DescribedError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let error = match &self.0 {
            sqlx::Error::Database(error) => error.try_downcast_ref::<PgDatabaseError>(),
            sqlx::Error::Io(error) => return write!(formatter, "{error}"),
            sqlx::Error::Tls(error) => return write!(formatter, "{error}"),
            _ => None,
        };
        let Some(error) = error else { return write!(formatter, "{}", self.0) };
        formatter.write_str(error.message())?;
        if let Some(column) = error.r#where().and_then(copied_column) {
            write!(formatter, ", in column {column}")?;
        }
        // Only for key violations: the detail of other errors may contain the whole row.
        if let (Some(detail), "23505" | "23503") = (error.detail(), error.code()) {
            write!(formatter, ": {detail}")?;
        }
        let advice = match error.code() {
            "42P10" => ": an upsert needs a primary key or a unique index on exactly these columns",
            "42501" => ": grant the connector's user this privilege",
            // The remedy for a primary key depends on the sink's mode, and the name is only a hint.
            "23505" if error.constraint().is_some_and(|name| name.ends_with("_pkey")) => "",
            "23505" => {
                " The other row may be the newer one. Unless it is the table's key, drop this index in the target \
                 until the sink has caught up"
            }
            "23503" => ": to copy related tables in any order, set tidemill.replica.role=true",
            "22P05" => ": jsonb cannot store the NUL character",
            "53300" => ": raise max_connections, or lower tasks.max",
            _ => "",
        };
        formatter.write_str(advice)?;
        error.hint().map_or(Ok(()), |hint| write!(formatter, " ({hint})"))
    }
}

/// Extracts the column from the context of a `COPY` error: `COPY orders, line 1, column total: …`.
fn copied_column(place: &str) -> Option<&str> {
    let (_, column) = place.lines().find_map(|line| line.strip_prefix("COPY ")?.split_once(", column "))?;
    column.split_once(':').map(|(column, _)| column)
}

/// A connector's names for its connection keys, used in error messages.
pub(super) struct ConnectionKeys {
    pub(super) server: &'static str,
    pub(super) user: &'static str,
    pub(super) password: &'static str,
    pub(super) database: &'static str,
    pub(super) tls: &'static str,
}

/// Describes a connection failure and its fix, attributed to the key that needs changing.
pub(super) fn no_connection(
    options: &PgConnectOptions,
    keys: &ConnectionKeys,
    error: sqlx::Error,
) -> ConfigProblem {
    let user = options.get_username();
    let database = options.get_database().unwrap_or(user);
    let code = error.as_database_error().and_then(|error| error.code()).map(|code| code.into_owned());
    let (key, fix) = match code.as_deref() {
        Some("28P01") => {
            let fix = format!("check user and password, or ALTER ROLE {} PASSWORD '…'", quoted(user));
            (keys.password, fix)
        }
        Some("28000") => (
            keys.user,
            "check the user, and that pg_hba.conf allows it from this host with this sslmode".to_owned(),
        ),
        Some("3D000") => (keys.database, format!("check the name, or CREATE DATABASE {}", quoted(database))),
        Some("42501") => {
            (keys.database, format!("GRANT CONNECT ON DATABASE {} TO {}", quoted(database), quoted(user)))
        }
        Some(_) => (keys.server, "the server is running but is not accepting connections".to_owned()),
        None if error.to_string().contains("saslprep") => {
            let fix = "the password has a character that SASLprep (RFC 4013) prohibits, such as an emoji: \
                 choose another";
            (keys.password, fix.to_owned())
        }
        None => match tls_advice(&error.to_string()) {
            Some(fix) => (keys.tls, fix.to_owned()),
            None => (keys.server, "check host and port, and that the server listens there".to_owned()),
        },
    };
    let place = place(options);
    let message = format!(
        "Cannot connect to PostgreSQL at {place}, database {database}: {}; {fix}",
        DescribedError(error)
    );
    ConfigProblem::new(key, message)
}

/// Suggests a fix for a TLS failure, based on the TLS library's message.
fn tls_advice(error: &str) -> Option<&'static str> {
    let advice = [
        ("UnknownIssuer", "set sslrootcert to the certificate of the CA that signed the server certificate"),
        (
            "CaUsedAsEndEntity",
            "the server presents a CA certificate (CA:TRUE): use it to sign a separate server certificate",
        ),
        (
            "not valid for",
            "use a host name from the certificate's subjectAltName, or verify only the CA with \
             sslmode=verify-ca",
        ),
        ("expired", "renew the server's certificate"),
        ("not support TLS", "enable TLS on the server (ssl=on), or set sslmode=disable"),
        ("No such file", "check the paths in sslrootcert, sslcert and sslkey"),
        ("ertificate", "check the server's certificate, and the files in sslrootcert, sslcert and sslkey"),
    ];
    advice.into_iter().find(|(part, _)| error.contains(part)).map(|(_, advice)| advice)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_classified_as_retriable_or_fatal() {
        let [stopped, in_use, too_many_slots, wrong_password] = ["57P01", "55006", "53400", "28P01"];
        assert!(is_transient(stopped) && is_transient(in_use));
        assert!(!is_transient(too_many_slots) && !is_transient(wrong_password));
        let removed_changes = "58P01";
        assert!(!is_transient(removed_changes));
        assert_eq!(ErrorClass::of_sqlstate("22003"), ErrorClass::Refused);
        let broken = sqlx::Error::Io(io::ErrorKind::ConnectionReset.into());
        assert_eq!(ErrorClass::of(&broken), ErrorClass::Transient);
    }

    #[test]
    fn a_query_is_retried_if_an_object_was_dropped_while_it_ran() {
        assert_eq!(
            ErrorClass::of_response("XX000", "cache lookup failed for type 17378"),
            ErrorClass::Transient
        );
        assert_eq!(
            ErrorClass::of_response("XX000", "could not open relation with OID 7"),
            ErrorClass::Transient
        );
        assert_eq!(ErrorClass::of_response("XX000", "missing chunk number 0"), ErrorClass::Fatal);
        assert_eq!(ErrorClass::of_response("P0001", "cache lookup failed"), ErrorClass::Refused);
    }

    #[test]
    fn names_are_quoted() {
        assert_eq!(quoted("Odd \"name\""), "\"Odd \"\"name\"\"\"");
    }
}
