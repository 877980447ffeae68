//! Changes that cannot be read any more. They are never skipped: each kind has its error, which says what to do.

use tidemill_connect_api::ConnectorError;

use crate::postgres::source::config::options::Options;

/// Why changes are missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum MissedChanges {
    #[error(
        "the replication slot does not exist any more: somebody has dropped it, or another server has taken over without it"
    )]
    NoSlot,
    #[error(
        "the server has removed changes that the slot still needed (wal_status=lost, max_slot_wal_keep_size)"
    )]
    Removed,
    #[error(
        "the slot begins {0} bytes of changes behind the last one that was read: somebody else has used it, or made it anew"
    )]
    Skipped(u64),
    #[error("the server has not yet written what was read from it before: it is another, or an older copy")]
    OtherServer,
    #[error("the publication did not exist when the next changes were made")]
    NoPublication,
    #[error("the publication was dropped, and the server skips the changes that are made without it")]
    PublicationDropped,
}

impl MissedChanges {
    /// Makes the error of the task.
    pub(crate) fn into_error(self, options: &Options) -> ConnectorError {
        let (slot, publication) = (&options.slot, &options.publication.name);
        let first = match self {
            Self::NoSlot => {
                "If a standby has taken over, a slot is there in time only if the server copies it \
                 (failover slots, Postgres 17). "
                    .to_owned()
            }
            Self::Removed => "Raise max_slot_wal_keep_size. ".to_owned(),
            Self::NoPublication => format!(
                "Restart the task, which makes the publication {publication} unless publication.autocreate.mode=disabled. If \
                 tables have changed while there was none, the same is said again. "
            ),
            Self::Skipped(_) | Self::OtherServer | Self::PublicationDropped => String::new(),
        };
        let action = format!(
            "go on without a gap. {first}To read all rows anew, stop the connector, delete its offsets, run SELECT \
             pg_drop_replication_slot('{slot}') if the slot exists, and resume the connector (snapshot.mode=when_needed does so \
             by itself where it can)"
        );
        ConnectorError::failed(action, self)
    }
}
