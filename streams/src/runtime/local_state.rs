//! Opens the state directory, and marks the stores in it that cannot continue from their checkpoints.
//!
//! A checkpoint is an offset in one changelog. It is void if that topic was replaced, as by a reset. It is also void once the
//! store has been in memory, in another task or absent, because the changelog may have lost tombstones in that time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemill_client::{AdminError, BlockingAdmin};

use super::config::StreamsConfig;
use super::topics::offset_backup::topic_ids;
use crate::state::{StateDirectory, StateError, TaskDirectory};
use crate::task_id::TaskId;
use crate::topology::{StoreSpec, Topology};

/// The id of the topic that restores each store, by the store's name.
pub(super) type ChangelogIds = BTreeMap<String, String>;

/// Omits the stores whose topic has no known id.
pub(super) fn changelog_ids(
    topology: &Topology,
    application_id: &str,
    admin: &BlockingAdmin,
) -> Result<ChangelogIds, AdminError> {
    let stores = Vec::from_iter(task_stores(topology).filter(|store| store.has_changelog()));
    let topics = BTreeSet::from_iter(stores.iter().map(|store| store.changelog_topic(application_id)));
    let ids = topic_ids(admin, topics.iter().map(String::as_str))?;
    let id_of = |store: &StoreSpec| ids.get(store.changelog_topic(application_id).as_str()).cloned();
    Ok(stores.into_iter().filter_map(|store| Some((store.name.to_string(), id_of(store)?))).collect())
}

/// Fails if an existing store has another kind than in the topology.
pub(super) fn open_directory(
    topology: &Topology,
    config: &StreamsConfig,
    changelog_ids: &ChangelogIds,
) -> Result<Arc<StateDirectory>, StateError> {
    let directory = Arc::new(StateDirectory::open(&config.state_dir, &config.application_id)?);
    directory.check_stores(task_stores(topology).map(|store| (&*store.name, store.kind_name())))?;
    let saved_ids = directory.changelog_ids()?;
    let mut replaced = BTreeSet::new();
    for task in directory.tasks_with_state()? {
        let task_directory = directory.claim(task).expect("no thread has started");
        for store in stores_on_disk(topology, &task_directory)? {
            let is_replaced =
                saved_ids.get(&store).zip(changelog_ids.get(&store)).is_some_and(|(saved, id)| saved != id);
            if is_replaced || !stays_on_disk(topology, task, &store) {
                task_directory.mark_outdated(&store)?;
            }
            if is_replaced {
                replaced.insert(store);
            }
        }
    }
    for store in replaced {
        tidemill_config::warn(&format_args!(
            "application {}: the changelog of store {store} is a new topic, so its local state is discarded. Unless the \
             application was reset or migrated, the result may be wrong",
            config.application_id
        ));
    }
    // The new ids are saved last, so that an interrupted start marks the stores again.
    let mut all_ids = saved_ids.clone();
    all_ids.extend(changelog_ids.clone());
    if all_ids != saved_ids {
        directory.save_changelog_ids(&all_ids)?;
    }
    Ok(directory)
}

fn task_stores(topology: &Topology) -> impl Iterator<Item = &StoreSpec> {
    topology.stores().iter().filter(|store| !store.is_global)
}

/// A database that cannot be read may have any store.
fn stores_on_disk(topology: &Topology, directory: &TaskDirectory) -> Result<Vec<String>, StateError> {
    #[cfg(feature = "rocksdb")]
    if let Some(stores) = crate::state::RocksDbBackend::list_stores(&directory.database_path()?) {
        return Ok(stores);
    }
    Ok(task_stores(topology).map(|store| store.name.to_string()).collect())
}

fn stays_on_disk(topology: &Topology, task: TaskId, name: &str) -> bool {
    let Some(part) = topology.sub_topologies().get(task.sub_topology) else { return false };
    let mut stores = part.stores.iter().map(|store| &topology.stores()[*store]);
    cfg!(feature = "rocksdb")
        && !part.is_global
        && stores.any(|store| store.persistent && *store.name == *name)
}
