//! Gaps in the change stream, such as a dropped or invalidated slot. A gap is never skipped silently: the
//! task fails with recovery steps.

use tidemill_connect_api::ConnectorError;

use crate::postgres::source::config::options::SourceOptions;

/// Why changes are missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum MissedChanges {
    #[error(
        "the replication slot no longer exists: it was dropped, or the database failed over to a server \
         without it"
    )]
    NoSlot,
    #[error(
        "the replication slot was invalidated because the server removed WAL that it needed \
         (wal_status=lost, max_slot_wal_keep_size)"
    )]
    Removed,
    #[error(
        "the replication slot is {0} bytes of WAL ahead of the stored offset: another client consumed or \
         recreated it"
    )]
    Skipped(u64),
    #[error("the stored offset is beyond the end of the WAL: this is a different server, or an older backup")]
    OtherServer,
    #[error("the replication slot has moved backwards: the server was restored from a backup")]
    Restored,
    #[error("the publication did not exist when the next changes were made")]
    NoPublication,
    #[error("the publication was dropped, and the server skips the changes that are made without it")]
    PublicationDropped,
}

impl MissedChanges {
    /// Converts the gap to a fatal error with recovery steps.
    pub(crate) fn into_error(self, options: &SourceOptions) -> ConnectorError {
        if options.recovers_from_gaps() {
            // The next start of the task takes a new snapshot.
            return ConnectorError::retriable("continue without a new snapshot", self);
        }
        let slot = &options.slot;
        let publication = &options.publication.name;
        let first = match self {
            Self::NoSlot => {
                "To survive a failover, the slot must be synchronised to the standby (slot.failover=true, \
                 Postgres 17). "
                    .to_owned()
            }
            Self::Removed => "Raise max_slot_wal_keep_size. ".to_owned(),
            Self::NoPublication => format!(
                "Restart the task, which creates the publication {publication} unless \
                 publication.autocreate.mode=disabled. If tables changed while it was missing, this error \
                 recurs. "
            ),
            Self::Skipped(_) | Self::OtherServer | Self::Restored | Self::PublicationDropped => String::new(),
        };
        let action = format!(
            "continue without losing changes. {first}To take a new snapshot and delete the rows that are gone, set \
             snapshot.mode=when_needed and tidemill.drift.action=repair. To only take a snapshot, stop the connector, \
             delete its offsets, run SELECT pg_drop_replication_slot('{slot}') if the slot exists, and resume the connector"
        );
        ConnectorError::failed(action, self)
    }
}
