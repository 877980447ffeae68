//! Restores state stores from their changelog topics, for active and standby tasks.
//!
//! `pending_tasks` holds the tasks that are not running yet. `changelogs` looks up end offsets, `restorer` consumes
//! the changelogs, `restored_rows` applies their records, and `progress` reports the remaining lag.
//! `expired_changelogs` reports a changelog that has lost records, by the rules in `changelog_gaps`.

mod changelog_gaps;
pub(super) mod changelogs;
pub(super) mod expired_changelogs;
pub(super) mod pending_tasks;
pub(super) mod progress;
pub(super) mod restored_rows;
pub(super) mod restorer;
