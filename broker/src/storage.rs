//! Operations on the identity and the data directory of a node that is not running.

use std::io;
use std::path::Path;
use std::sync::Arc;

use tidemill_environment::{Clock, SeededRandom, SystemClock};
use tidemill_log::{Disk, Storage};

use crate::StartError;
use crate::data_dir::{DirectoryLock, random_id};
use crate::disk::watch::DiskWatch;
use crate::opening::metadata_error;
use crate::quorum::files::VoterFiles;
use crate::quorum::starts::VoterStarts;
use crate::quorum::stored::{DIRECTORY, VoterId};

/// Returns a new cluster id, in Kafka's format.
#[must_use]
pub fn random_cluster_id() -> String {
    random_id(&mut SeededRandom::new(rand::random())).to_string()
}

/// Makes the voter in `data_dir` the only one, and returns its node id. Everything in its log then counts as committed, and
/// later changes are lost. Producer ids and epochs continue above any that those changes can have issued. The other voters
/// must never start with their old logs again.
///
/// # Errors
/// [`StartError`] if the directory is in use or has no voter, or on an I/O error.
pub fn recover_quorum(data_dir: &Path) -> Result<i32, StartError> {
    let storage: Arc<dyn Storage> = Arc::new(Disk::new(16));
    if storage.list(&data_dir.join(DIRECTORY)).is_err() {
        return Err(metadata_error(
            data_dir,
            format!("it is not the data directory of a controller, because it has no {DIRECTORY}"),
        ));
    }
    let _lock = DirectoryLock::acquire(data_dir)?;
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
    recover(&storage, data_dir, &clock).map_err(|error| metadata_error(data_dir, error))
}

/// Recovers the quorum from a directory that no node is using.
pub(crate) fn recover(
    storage: &Arc<dyn Storage>,
    data_dir: &Path,
    clock: &Arc<dyn Clock>,
) -> io::Result<i32> {
    let files = VoterFiles::open(storage, &DiskWatch::new(data_dir), VoterId::default(), clock)?;
    let starts = VoterStarts::open(Arc::clone(storage), data_dir).map_err(io::Error::other)?;
    files.recover(&starts, clock.now().wall_ms)?;
    Ok(files.log.id().node_id)
}
