//! A Postgres server: how to reach it, what its errors mean for a task, and how to mend what is behind them.

use std::path::PathBuf;
use std::time::Duration;
use std::{fmt, io};

use sqlx::postgres::{PgConnectOptions, PgConnection, PgDatabaseError, PgSslMode};
use sqlx::{AssertSqlSafe, ConnectOptions};
use tidemill_connect_api::{ConfigProblem, ConnectorError};

use super::tls_relay;

/// The SQLSTATE of a slot that another session has.
pub(super) const OBJECT_IN_USE: &str = "55006";
/// How long a server may take to let somebody in.
const PATIENCE: Duration = Duration::from_secs(15);

/// Where a database is, and who asks.
#[derive(Clone)]
pub(super) struct Server {
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) user: String,
    pub(super) password: String,
    pub(super) database: String,
    /// As `sslmode` of libpq.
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

impl Server {
    /// Connects; `parameters` hold for the session. The server shows who it is by `application`.
    pub(super) async fn connect(
        &self,
        application: &str,
        parameters: &[(&str, &str)],
    ) -> Result<PgConnection, sqlx::Error> {
        let options = self.options().application_name(application).options(parameters.iter().copied());
        connect(&options, &self.tls_files).await
    }

    /// Returns what [`connect`] takes.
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

/// Connects, in time or not at all.
pub(super) async fn connect(
    options: &PgConnectOptions,
    files: &TlsFiles,
) -> Result<PgConnection, sqlx::Error> {
    // Dependencies enable two providers, so rustls panics in sqlx's `verify-ca` unless one is the default.
    // The call fails only if a default is already installed.
    drop(rustls::crypto::aws_lc_rs::default_provider().install_default());
    let options = options.clone().disable_statement_logging();
    let late = || io::Error::new(io::ErrorKind::TimedOut, format!("no answer for {} s", PATIENCE.as_secs()));
    let is_relayed = files.roots.is_some()
        && matches!(options.get_ssl_mode(), PgSslMode::VerifyCa | PgSslMode::VerifyFull)
        && options.get_socket().is_none()
        && !options.get_host().starts_with('/');
    let connecting = async {
        if is_relayed { tls_relay::connect(&options, files).await } else { options.connect().await }
    };
    let connected = tokio::time::timeout(PATIENCE, connecting).await;
    connected.unwrap_or_else(|_| Err(late().into()))
}

/// Names a server for people.
pub(super) fn place(options: &PgConnectOptions) -> String {
    format!("{}:{}", options.get_host(), options.get_port())
}

/// Runs statements whose text is made here, of quoted names.
pub(super) async fn execute(connection: &mut PgConnection, sql: String) -> Result<(), sqlx::Error> {
    sqlx::raw_sql(AssertSqlSafe(sql)).execute(connection).await.map(drop)
}

/// Quotes a name for SQL.
pub(super) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// What to do about an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// It is about a row: others may be written.
    Refused,
    /// The same may succeed later, without anybody doing something.
    Passing,
    /// Somebody has to do something about it.
    Lasting,
}

impl Verdict {
    /// Judges an error.
    pub(super) fn of(error: &sqlx::Error) -> Self {
        match error {
            sqlx::Error::Database(error) => {
                error.code().map_or(Self::Lasting, |code| Self::of_sqlstate(&code))
            }
            // So a certificate is refused.
            sqlx::Error::Io(error) if error.kind() == io::ErrorKind::InvalidData => Self::Lasting,
            sqlx::Error::Io(_) | sqlx::Error::Protocol(_) | sqlx::Error::BeginFailed => Self::Passing,
            _ => Self::Lasting,
        }
    }

    /// Judges by the code (PostgreSQL manual, appendix A).
    fn of_sqlstate(code: &str) -> Self {
        match (code, code.get(..2)) {
            // A value is wrong, breaks a constraint or the condition of a view, is too large, meets its like in one statement, or a
            // trigger does not want it.
            (_, Some("22" | "23" | "44" | "54" | "21" | "P0")) => Self::Refused,
            // More than the configuration allows.
            ("53400", _) => Self::Lasting,
            // The connection, a conflict with others, resources, an operator; the disk, a lock, a transaction that waited for too
            // long, a server that is a standby for the moment.
            (_, Some("08" | "40" | "53" | "57")) => Self::Passing,
            (OBJECT_IN_USE | "58030" | "55P03" | "25P03" | "25006", _) => Self::Passing,
            _ => Self::Lasting,
        }
    }
}

/// Says whether an error, by its SQLSTATE, may pass without anybody doing something.
pub(super) fn may_pass(sqlstate: &str) -> bool {
    Verdict::of_sqlstate(sqlstate) == Verdict::Passing
}

/// Makes the error of a task whose `action` a server did not do.
pub(super) fn failure(action: impl Into<String>, error: sqlx::Error) -> ConnectorError {
    match Verdict::of(&error) {
        Verdict::Passing => ConnectorError::retriable(action, Refusal(error)),
        Verdict::Refused | Verdict::Lasting => ConnectorError::failed(action, Refusal(error)),
    }
}

/// Why a server did not do something: all that it says about it but the row itself, and what helps.
#[derive(Debug)]
pub(super) struct Refusal(pub(super) sqlx::Error);

impl std::error::Error for Refusal {}

impl fmt::Display for Refusal {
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
        // Of other errors it may be the row.
        if let (Some(detail), "23505" | "23503") = (error.detail(), error.code()) {
            write!(formatter, ": {detail}")?;
        }
        let advice = match error.code() {
            "42P10" => ": an upsert needs a primary key or a unique index on just these columns",
            "42501" => ": the connector's user needs the right to that",
            "22P05" => ": jsonb has no place for the character NUL",
            "53300" => ": raise max_connections, or lower tasks.max",
            _ => "",
        };
        formatter.write_str(advice)?;
        error.hint().map_or(Ok(()), |hint| write!(formatter, " ({hint})"))
    }
}

/// Finds the column in what `COPY` says of the place of an error: `COPY orders, line 1, column total: …`.
fn copied_column(place: &str) -> Option<&str> {
    let (_, column) = place.lines().find_map(|line| line.strip_prefix("COPY ")?.split_once(", column "))?;
    column.split_once(':').map(|(column, _)| column)
}

/// What a connector calls the parts of a connection.
pub(super) struct ConnectionKeys {
    pub(super) server: &'static str,
    pub(super) user: &'static str,
    pub(super) password: &'static str,
    pub(super) database: &'static str,
    pub(super) tls: &'static str,
}

/// Says why there is no connection, at the key to change, and how to mend it.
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
        Some("28000") => {
            (keys.user, "check the user, and that pg_hba.conf lets them in from here this way".to_owned())
        }
        Some("3D000") => (keys.database, format!("check the name, or CREATE DATABASE {}", quoted(database))),
        Some("42501") => {
            (keys.database, format!("GRANT CONNECT ON DATABASE {} TO {}", quoted(database), quoted(user)))
        }
        Some(_) => (keys.server, "the server is there, but takes no connection now".to_owned()),
        None if error.to_string().contains("saslprep") => {
            let fix = "the password has a character that SASLprep (RFC 4013) prohibits, such as an emoji: choose another";
            (keys.password, fix.to_owned())
        }
        None => match tls_advice(&error.to_string()) {
            Some(fix) => (keys.tls, fix.to_owned()),
            None => (keys.server, "check host and port, and that the server listens there".to_owned()),
        },
    };
    let place = place(options);
    let message =
        format!("Cannot connect to PostgreSQL at {place}, database {database}: {}; {fix}", Refusal(error));
    ConfigProblem::new(key, message)
}

/// Says what helps if TLS fails, by what the library says of it.
fn tls_advice(error: &str) -> Option<&'static str> {
    let advice = [
        (
            "UnknownIssuer",
            "name the certificate of the authority that has signed the server's in sslrootcert",
        ),
        (
            "CaUsedAsEndEntity",
            "the server shows the certificate of an authority (CA:TRUE): sign one for the server with it",
        ),
        (
            "not valid for",
            "name the server as its certificate does (subjectAltName), or check the authority alone with sslmode=verify-ca",
        ),
        ("expired", "renew the server's certificate"),
        ("not support TLS", "switch it on at the server (ssl=on), or do without: sslmode=disable"),
        ("No such file", "check the paths in sslrootcert, sslcert and sslkey"),
        ("ertificate", "check the server's certificate, and the files in sslrootcert, sslcert and sslkey"),
    ];
    advice.into_iter().find(|(part, _)| error.contains(part)).map(|(_, advice)| advice)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_passes_by_itself_is_tried_again_and_the_rest_is_for_people() {
        let [stopped, in_use, too_many_slots, wrong_password] = ["57P01", "55006", "53400", "28P01"];
        assert!(may_pass(stopped) && may_pass(in_use));
        assert!(!may_pass(too_many_slots) && !may_pass(wrong_password));
        let removed_changes = "58P01";
        assert!(!may_pass(removed_changes));
        assert_eq!(Verdict::of_sqlstate("22003"), Verdict::Refused);
        let broken = sqlx::Error::Io(io::ErrorKind::ConnectionReset.into());
        assert_eq!(Verdict::of(&broken), Verdict::Passing);
    }

    #[test]
    fn names_are_quoted() {
        assert_eq!(quoted("Odd \"name\""), "\"Odd \"\"name\"\"\"");
    }
}
