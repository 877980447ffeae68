//! The broker's partitions: logs, high watermarks, waiting requests and background maintenance.
//!
//! Reading order:
//! * `partition`: one replica with its role and high watermark; `waiters`: the requests parked on it; `fault`: its
//!   storage failures; `accepted_loss`: the records that it was opened without;
//! * `leader`: the operations of a leader; `leadership`: its view of the followers;
//! * `group_commit`: orders appends and syncs; `shard` and `sync_list` own its threads;
//! * `partitions`: the set of all partitions, opened in `parallel` at startup after `strays` are moved aside;
//!   `directories` opens and renames their directories, and `set_aside` names the corrupt ones;
//!   `log_config` configures their logs, and `high_watermarks` stores their high watermarks;
//! * `background`: runs `cleaner` (compaction) and `scrubber`, each throttled by an `io_pace`; see also
//!   `cleaner_checkpoint` and `cleaner_metrics`.
//!
//! Nothing here uses a socket.

pub(crate) mod accepted_loss;
pub(crate) mod background;
pub(crate) mod cleaner;
mod cleaner_checkpoint;
pub(crate) mod cleaner_metrics;
pub(crate) mod directories;
pub(crate) mod fault;
pub(crate) mod group_commit;
pub(crate) mod high_watermarks;
pub(crate) mod io_pace;
pub(crate) mod leader;
pub(crate) mod leadership;
pub(crate) mod log_config;
mod parallel;
#[expect(clippy::module_inception, reason = "holds `Partition`, the main type of this module")]
pub(crate) mod partition;
pub(crate) mod partitions;
mod scrubber;
pub(crate) mod set_aside;
mod shard;
pub(crate) mod strays;
mod sync_list;
pub(crate) mod waiters;
