//! Operations on the identity and the data directory of a node that is not running.

use std::path::Path;
use std::sync::Arc;

use tidemill_environment::{SeededRandom, SystemClock};
use tidemill_log::{Disk, Storage};

use crate::StartError;
use crate::data_dir::{DirectoryLock, random_id};
use crate::opening::metadata_error;
use crate::quorum::log_store::LogStore;
use crate::quorum::state_machine::StateMachine;
use crate::quorum::stored::{DIRECTORY, VoterId};

/// Returns a new cluster id, in Kafka's format.
#[must_use]
pub fn random_cluster_id() -> String {
    random_id(&mut SeededRandom::new(rand::random())).to_string()
}

/// Makes the voter in `data_dir` the only one, and returns its node id. Everything in its log then counts as committed, and
/// later changes are lost. The other voters must never start with their old directories again.
///
/// # Errors
/// [`StartError`] if the directory is in use or has no voter, or on an I/O error.
pub fn recover_quorum(data_dir: &Path) -> Result<i32, StartError> {
    let storage: Arc<dyn Storage> = Arc::new(Disk::new(16));
    if storage.list(&data_dir.join(DIRECTORY)).is_err() {
        return Err(metadata_error(data_dir, "it is not the data directory of a controller"));
    }
    let _lock = DirectoryLock::acquire(data_dir)?;
    let recover = || {
        let log =
            LogStore::open(Arc::clone(&storage), data_dir, VoterId::default(), Arc::new(SystemClock::new()))?;
        log.become_only_voter(StateMachine::open(Arc::clone(&storage), data_dir)?.members())?;
        Ok::<_, std::io::Error>(log.id().node_id)
    };
    recover().map_err(|error| metadata_error(data_dir, error))
}
