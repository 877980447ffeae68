//! Finds out whether a promoted standby or a restored server lacks changes that the topics have.

use sqlx::PgConnection;
use tidemill_connect_api::ConnectorError;

use super::tracker::DriftTracker;
use crate::postgres::connection::failure;
use crate::postgres::source::replication::connection::end_of_timeline;

/// The server's timeline in hexadecimal. A standby has no function for it.
pub(super) const TIMELINE: &str =
    "CASE WHEN NOT pg_is_in_recovery() THEN left(pg_walfile_name(pg_current_wal_insert_lsn()), 8) END";

impl DriftTracker {
    /// Notes whether the server left the timeline of the last check before `lsn`, at which the task resumes.
    pub(crate) async fn compare_timelines(
        &mut self,
        connection: &mut PgConnection,
        lsn: u64,
    ) -> Result<(), ConnectorError> {
        let number = |timeline: &str| u32::from_str_radix(timeline, 16).ok();
        let stored = self.shared.server.as_ref().and_then(|server| server.timeline.as_deref());
        let Some(earlier) = stored.and_then(number) else { return Ok(()) };
        let current = current_timeline(connection).await?;
        if let Some(current) = current.as_deref().and_then(number).filter(|current| *current != earlier) {
            self.is_ahead_of_server = end_of_timeline(&self.options, earlier, current).await? < lsn;
        }
        Ok(())
    }

    /// Returns the `restart_lsn` of the slot at the last check, or 0 if the server has changed its timeline since.
    ///
    /// Postgres writes that LSN to disk whenever it advances, so a crash does not take it back. A lower one shows
    /// that the server's files were restored from a backup.
    pub(crate) async fn last_restart_lsn(
        &self,
        connection: &mut PgConnection,
    ) -> Result<u64, ConnectorError> {
        let server = self.shared.server.as_ref().filter(|server| server.slot == self.options.slot);
        let Some(server) = server else { return Ok(0) };
        let timeline = current_timeline(connection).await?;
        let is_same_timeline = timeline.is_some() && timeline == server.timeline;
        Ok(server.restart_lsn.filter(|_| is_same_timeline).map_or(0, i64::cast_unsigned))
    }

    /// Returns whether a new timeline may lack changes that the topics have.
    ///
    /// Records after the stored offset may have been written too. A repair covers that doubt, unless the standbys
    /// received each change before the connector. A mere report needs evidence.
    pub(super) fn has_lost_changes(&self, timeline: Option<&String>) -> bool {
        let Some(server) = &self.shared.server else { return false };
        let is_new =
            server.timeline.as_ref().zip(timeline).is_some_and(|(earlier, current)| earlier != current);
        is_new && (self.is_ahead_of_server || (self.options.repairs_drift && !server.waits_for_standbys))
    }
}

async fn current_timeline(connection: &mut PgConnection) -> Result<Option<String>, ConnectorError> {
    let query = sqlx::query_scalar(sqlx::AssertSqlSafe(format!("SELECT {TIMELINE}")));
    query.fetch_one(connection).await.map_err(|error| failure("read the server's timeline", error))
}
