//! The replication protocol: sessions that make slots, export snapshots and receive changes.

use bytes::Bytes;
use pgwire_replication::{Lsn, PgWireError, ReplicationClient, ReplicationConfig, ReplicationEvent};
use tidemill_connect_api::ConnectorError;

use super::missed_changes::MissedChanges;
use crate::postgres::connection::{OBJECT_IN_USE, Server, may_pass, quoted};
use crate::postgres::source::catalog::PAUSE;
use crate::postgres::source::config::options::Options;
use crate::postgres::tls;

/// What holds for every session: the texts that the conversions read, and no end by a timeout of the server.
pub(crate) const PARAMETERS: [(&str, &str); 9] = [
    ("TimeZone", "UTC"),
    ("DateStyle", "ISO"),
    ("IntervalStyle", "postgres"),
    ("bytea_output", "hex"),
    ("extra_float_digits", "1"),
    // A policy that would hide rows from the snapshot causes an error instead.
    ("row_security", "off"),
    ("idle_session_timeout", "0"),
    ("statement_timeout", "0"),
    ("idle_in_transaction_session_timeout", "0"),
];

/// The rows of one moment. Others see them while this exists.
pub(crate) struct ExportedSnapshot {
    /// Its name, for `SET TRANSACTION SNAPSHOT`.
    pub(crate) name: String,
    /// It has every transaction that was committed before this place, and no other.
    pub(crate) lsn: u64,
    /// The session that holds it.
    _session: ReplicationClient,
}

/// Makes a slot and exports the snapshot of the moment at which it begins. A temporary slot ends with the snapshot; others are
/// copied to standbys if that is asked for and the server can do it.
pub(crate) async fn export_snapshot(
    options: &Options,
    slot: &str,
    is_temporary: bool,
) -> Result<ExportedSnapshot, ConnectorError> {
    const FAILOVER_SLOTS: u32 = 170_000;
    let action = || format!("make the replication slot {slot}");
    let temporary = if is_temporary { "TEMPORARY " } else { "" };
    let create = &format!("CREATE_REPLICATION_SLOT {slot} {temporary}LOGICAL pgoutput");
    let is_for_standbys = options.is_for_standbys && !is_temporary;
    let open = |config| async move {
        let mut session = ReplicationClient::connect_gated(config).await?;
        let mut form = "EXPORT_SNAPSHOT";
        if is_for_standbys {
            let version = session.simple_query("SHOW server_version_num").await?;
            let version: Option<u32> = text(&version, 0).and_then(|version| version.parse().ok());
            if version >= Some(FAILOVER_SLOTS) {
                form = "(SNAPSHOT 'export', FAILOVER)";
            }
        }
        let rows = session.simple_query(&format!("{create} {form}")).await?;
        Ok((session, rows))
    };
    let opened = log_in(config(options, 0, 0), open).await;
    let (session, rows) = opened.map_err(|error| failure(action(), error))?;
    let unexpected = || ConnectorError::failed(action(), "the server does not say where it begins");
    let lsn = text(&rows, 1).and_then(|lsn| lsn.parse::<Lsn>().ok()).ok_or_else(unexpected)?.as_u64();
    let name = text(&rows, 2).ok_or_else(unexpected)?;
    Ok(ExportedSnapshot { name, lsn, _session: session })
}

/// Returns a column of the first row.
fn text(rows: &[Vec<Option<Bytes>>], column: usize) -> Option<String> {
    let value = rows.first()?.get(column)?.as_deref()?;
    std::str::from_utf8(value).ok().map(str::to_owned)
}

/// Changes as they come.
pub(crate) struct ChangeStream(ReplicationClient);

impl ChangeStream {
    /// Begins with the first transaction that was committed after `lsn`; everything before `stored_lsn` is stored.
    pub(crate) async fn open(options: &Options, lsn: u64, stored_lsn: u64) -> Result<Self, ConnectorError> {
        /// How often it tries to get the slot from a session that is ending.
        const ATTEMPTS: usize = 30;
        for _ in 1..ATTEMPTS {
            match Self::try_open(options, lsn, stored_lsn).await {
                Err(PgWireError::Server(text)) if text.contains(OBJECT_IN_USE) => {
                    tokio::time::sleep(PAUSE).await
                }
                opened => {
                    return opened.map_err(|error| Self::failure(options, MissedChanges::NoSlot, error));
                }
            }
        }
        let opened = Self::try_open(options, lsn, stored_lsn).await;
        opened.map_err(|error| Self::failure(options, MissedChanges::NoSlot, error))
    }

    /// Makes the error of the task. What the server does not know any more depends on what it was asked for.
    fn failure(options: &Options, unknown: MissedChanges, error: PgWireError) -> ConnectorError {
        const UNDEFINED_OBJECT: &str = "42704";
        const UNDEFINED_FILE: &str = "58P01";
        match sqlstate(&error) {
            Some(UNDEFINED_OBJECT) => unknown.into_error(options),
            Some(UNDEFINED_FILE) => MissedChanges::Removed.into_error(options),
            _ => failure(format!("read changes from the replication slot {}", options.slot), error),
        }
    }

    async fn try_open(options: &Options, lsn: u64, stored_lsn: u64) -> Result<Self, PgWireError> {
        let open = |config| async move {
            let mut client = ReplicationClient::connect(config).await?;
            client.wait_started().await?;
            Ok(Self(client))
        };
        log_in(config(options, lsn, stored_lsn), open).await
    }

    /// Waits for the next event.
    pub(crate) async fn next(&mut self, options: &Options) -> Result<ReplicationEvent, ConnectorError> {
        // The server looks for the publication when there is something to send.
        let failure = |error| Self::failure(options, MissedChanges::NoPublication, error);
        let event = self.0.recv().await.map_err(failure)?;
        event.ok_or_else(|| ConnectorError::retriable("read changes", "the server has ended the connection"))
    }

    /// Tells the server that it need not keep the changes before `lsn` for us.
    pub(crate) fn confirm(&self, lsn: u64) {
        self.0.update_applied_lsn(Lsn::from_u64(lsn));
    }

    /// Ends the session, so that others can have the slot.
    pub(crate) async fn close(mut self) {
        // What it has to say about its end changes nothing.
        drop(self.0.shutdown().await);
    }
}

/// Opens a session. SCRAM needs the password normalised by SASLprep, which the library omits; MD5 needs it as it is.
async fn log_in<T, F: Future<Output = Result<T, PgWireError>>>(
    config: ReplicationConfig,
    open: impl Fn(ReplicationConfig) -> F + Copy,
) -> Result<T, PgWireError> {
    const INVALID_PASSWORD: &str = "28P01";
    let normalised = stringprep::saslprep(&config.password).ok().map(String::from);
    if let Some(password) = normalised.filter(|normalised| *normalised != config.password) {
        let mut for_scram = config.clone();
        for_scram.password = password;
        match tls::open(for_scram, open).await {
            Err(error) if error.to_string().contains(INVALID_PASSWORD) => {}
            opened => return opened,
        }
    }
    tls::open(config, open).await
}

fn config(options: &Options, lsn: u64, stored_lsn: u64) -> ReplicationConfig {
    let Server { host, port, user, password, database, ssl_mode, tls_files } = &options.server;
    let parameters: Vec<String> =
        PARAMETERS.iter().map(|(name, value)| format!("-c {name}={value}")).collect();
    // Unquoted, the server takes the name in lower case.
    let publication = quoted(&options.publication.name);
    ReplicationConfig::new(host, user, password, database, &options.slot, publication)
        .with_port(*port)
        .with_tls(tls::config(host, *ssl_mode, tls_files))
        .with_start_lsn(Lsn::from_u64(lsn))
        .with_ack_lsn(Lsn::from_u64(stored_lsn))
        .with_status_interval(options.status_interval)
        .with_buffer_size(options.max_queue)
        .with_options(parameters.join(" "))
        .with_application_name(options.application_name())
}

fn failure(action: impl Into<String>, error: PgWireError) -> ConnectorError {
    let is_retriable = match &error {
        // Internal is an error whose reason was lost, with a wait for the end of its session: the next session has it too.
        PgWireError::Io(_) | PgWireError::Task(_) | PgWireError::Internal(_) => true,
        error => sqlstate(error).is_some_and(may_pass),
    };
    if is_retriable {
        ConnectorError::retriable(action, error)
    } else {
        ConnectorError::failed(action, error)
    }
}

/// Returns the code of a server's error. The library keeps it in the text alone.
fn sqlstate(error: &PgWireError) -> Option<&str> {
    let PgWireError::Server(text) = error else { return None };
    text.rsplit_once("(SQLSTATE ").and_then(|(_, code)| code.strip_suffix(')'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slot_that_another_session_has_may_be_free_later() {
        let error = |text: &str| failure("read", PgWireError::Server(text.to_owned()));
        let active = "replication slot \"a\" is active for PID 7 (SQLSTATE 55006)";
        assert!(matches!(error(active), ConnectorError::Retriable { .. }));
        assert!(matches!(error("no such slot (SQLSTATE 42704)"), ConnectorError::Failed { .. }));
    }
}
