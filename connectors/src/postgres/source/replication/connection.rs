//! Replication protocol connections, which create slots, export snapshots and stream changes.

use bytes::Bytes;
use pgwire_replication::{Lsn, PgWireError, ReplicationClient, ReplicationConfig, ReplicationEvent};
use tidemill_connect_api::ConnectorError;

use super::missed_changes::MissedChanges;
use crate::postgres::connection::{OBJECT_IN_USE, PostgresServer, is_transient, quoted};
use crate::postgres::source::catalog::PAUSE;
use crate::postgres::source::config::options::SourceOptions;
use crate::postgres::tls;

/// Session parameters for all connections: the text formats that the conversions expect, and no server-side
/// timeouts.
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

/// A snapshot exported by a new slot. Other sessions can import it while this value exists.
pub(crate) struct ExportedSnapshot {
    /// Its name, for `SET TRANSACTION SNAPSHOT`.
    pub(crate) name: String,
    /// The slot's consistent point: the snapshot sees exactly the transactions committed before it.
    pub(crate) lsn: u64,
    /// The session that holds it.
    _session: ReplicationClient,
}

/// How long a replication slot exists.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SlotPersistence {
    Persistent,
    /// The slot is dropped with its exported snapshot.
    Temporary,
}

/// Creates a slot and exports its snapshot. A persistent slot becomes a failover slot if `slot.failover` is set and
/// the server supports it.
pub(crate) async fn export_snapshot(
    options: &SourceOptions,
    slot: &str,
    persistence: SlotPersistence,
) -> Result<ExportedSnapshot, ConnectorError> {
    const FAILOVER_SLOTS: u32 = 170_000;
    const DUPLICATE_OBJECT: &str = "42710";
    let action = || format!("create the replication slot {slot}");
    let temporary = if persistence == SlotPersistence::Temporary { "TEMPORARY " } else { "" };
    let create = &format!("CREATE_REPLICATION_SLOT {slot} {temporary}LOGICAL pgoutput");
    let is_failover_slot = options.is_failover_slot && persistence == SlotPersistence::Persistent;
    let open = |config| async move {
        let mut session = ReplicationClient::connect_gated(config).await?;
        let mut form = "EXPORT_SNAPSHOT";
        if is_failover_slot {
            let version = session.simple_query("SHOW server_version_num").await?;
            let version: Option<u32> = text(&version, 0).and_then(|version| version.parse().ok());
            let is_standby =
                text(&session.simple_query("SHOW in_hot_standby").await?, 0).as_deref() == Some("on");
            if version >= Some(FAILOVER_SLOTS) && !is_standby {
                form = "(SNAPSHOT 'export', FAILOVER)";
            }
        }
        let rows = session.simple_query(&format!("{create} {form}")).await?;
        Ok((session, rows))
    };
    let opened = log_in(config(options, 0, 0), open).await;
    let (session, rows) = opened.map_err(|error| match sqlstate(&error) {
        // The session of an earlier task keeps its slot until the server notices that the task has ended.
        Some(DUPLICATE_OBJECT) => ConnectorError::retriable(
            action(),
            "a slot with this name exists, usually for another session that is about to end. If this error lasts, \
             look for the slot in pg_replication_slots and for open transactions in pg_stat_activity",
        ),
        _ => failure(action(), error),
    })?;
    let unexpected =
        || ConnectorError::failed(action(), "the server returned no consistent point or snapshot name");
    let lsn = text(&rows, 1).and_then(|lsn| lsn.parse::<Lsn>().ok()).ok_or_else(unexpected)?.as_u64();
    let name = text(&rows, 2).ok_or_else(unexpected)?;
    Ok(ExportedSnapshot { name, lsn, _session: session })
}

/// Returns the LSN up to which the server has the WAL of an earlier timeline, which is 0 if it has none of it.
pub(crate) async fn end_of_timeline(
    options: &SourceOptions,
    earlier: u32,
    current: u32,
) -> Result<u64, ConnectorError> {
    if current < earlier {
        return Ok(0);
    }
    let read = |config| async move {
        let mut session = ReplicationClient::connect_gated(config).await?;
        session.simple_query(&format!("TIMELINE_HISTORY {current}")).await
    };
    let rows = log_in(config(options, 0, 0), read).await;
    let rows = rows.map_err(|error| failure("read the history of the server's timeline", error))?;
    // Each line has the number of a timeline, the LSN of its end and a reason.
    let end = |line: &str| {
        let mut fields = line.split_whitespace();
        fields.next().filter(|number| number.parse() == Ok(earlier))?;
        fields.next()?.parse::<Lsn>().ok()
    };
    Ok(text(&rows, 1).unwrap_or_default().lines().find_map(end).map_or(0, Lsn::as_u64))
}

/// Returns a column of the first row.
fn text(rows: &[Vec<Option<Bytes>>], column: usize) -> Option<String> {
    let value = rows.first()?.get(column)?.as_deref()?;
    std::str::from_utf8(value).ok().map(str::to_owned)
}

/// A streaming replication connection.
pub(crate) struct ChangeStream(ReplicationClient);

impl ChangeStream {
    /// Starts with the first transaction committed after `lsn`. `stored_lsn` is the committed source offset,
    /// which is confirmed to the server.
    pub(crate) async fn open(
        options: &SourceOptions,
        lsn: u64,
        stored_lsn: u64,
    ) -> Result<Self, ConnectorError> {
        /// Attempts to acquire the slot while a previous session is exiting.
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

    /// Converts a replication error. `unknown` is the meaning of "undefined object", which depends on the
    /// command.
    fn failure(options: &SourceOptions, unknown: MissedChanges, error: PgWireError) -> ConnectorError {
        const UNDEFINED_OBJECT: &str = "42704";
        const UNDEFINED_FILE: &str = "58P01";
        match sqlstate(&error) {
            Some(UNDEFINED_OBJECT) => unknown.into_error(options),
            Some(UNDEFINED_FILE) => MissedChanges::Removed.into_error(options),
            _ => failure(format!("read changes from the replication slot {}", options.slot), error),
        }
    }

    async fn try_open(options: &SourceOptions, lsn: u64, stored_lsn: u64) -> Result<Self, PgWireError> {
        let open = |config| async move {
            let mut client = ReplicationClient::connect(config).await?;
            client.wait_started().await?;
            Ok(Self(client))
        };
        log_in(config(options, lsn, stored_lsn), open).await
    }

    /// Waits for the next event.
    pub(crate) async fn next(&mut self, options: &SourceOptions) -> Result<ReplicationEvent, ConnectorError> {
        // The server looks up the publication only when it has a change to send.
        let failure = |error| Self::failure(options, MissedChanges::NoPublication, error);
        let event = self.0.recv().await.map_err(failure)?;
        event.ok_or_else(|| ConnectorError::retriable("read changes", "the server closed the connection"))
    }

    /// Confirms `lsn` as flushed, which lets the server remove earlier WAL.
    pub(crate) fn confirm(&self, lsn: u64) {
        self.0.update_applied_lsn(Lsn::from_u64(lsn));
    }

    /// Closes the connection, which releases the slot.
    pub(crate) async fn close(mut self) {
        // Errors during shutdown are irrelevant.
        drop(self.0.shutdown().await);
    }
}

/// Opens a session. SCRAM needs the password normalised by SASLprep, which the library omits; MD5 needs it
/// unchanged.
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

fn config(options: &SourceOptions, lsn: u64, stored_lsn: u64) -> ReplicationConfig {
    let PostgresServer { host, port, user, password, database, ssl_mode, tls_files } = &options.server;
    let parameters: Vec<String> =
        PARAMETERS.iter().map(|(name, value)| format!("-c {name}={value}")).collect();
    // The server folds an unquoted name to lower case.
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
        // `Internal` means that the cause was lost while waiting for the session to end. A lasting cause
        // recurs in the next session.
        PgWireError::Io(_) | PgWireError::Task(_) | PgWireError::Internal(_) => true,
        error => sqlstate(error).is_some_and(is_transient),
    };
    if is_retriable {
        ConnectorError::retriable(action, error)
    } else {
        ConnectorError::failed(action, error)
    }
}

/// Extracts the SQLSTATE of a server error, which the library exposes only in the message.
fn sqlstate(error: &PgWireError) -> Option<&str> {
    let PgWireError::Server(text) = error else { return None };
    text.rsplit_once("(SQLSTATE ").and_then(|(_, code)| code.strip_suffix(')'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_active_slot_error_is_retriable() {
        let error = |text: &str| failure("read", PgWireError::Server(text.to_owned()));
        let active = "replication slot \"a\" is active for PID 7 (SQLSTATE 55006)";
        assert!(matches!(error(active), ConnectorError::Retriable { .. }));
        assert!(matches!(error("no such slot (SQLSTATE 42704)"), ConnectorError::Failed { .. }));
    }
}
