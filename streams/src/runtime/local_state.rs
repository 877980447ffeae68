//! Opens the state directory, and marks the stores in it that cannot continue from their checkpoints.
//!
//! A checkpoint is an offset in one changelog. It is void if that topic was replaced, as by a reset. It is in doubt once the
//! store has been in memory, in another task or not in the topology, because the age of the task then says nothing about it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemill_client::{AdminError, BlockingAdmin};

use super::config::StreamsConfig;
use super::errors::kinds::StartError;
use super::topics::offset_backup::topic_ids;
use crate::state::{StateDirectory, StateError, StoreMark, TaskDirectory};
use crate::task_id::TaskId;
use crate::topology::{StoreSpec, Topology};

/// The id of the topic that restores each store, by the store's name.
type ChangelogIds = BTreeMap<String, String>;

/// Fails if an existing store has another kind than in the topology.
pub(super) fn open_directory(
    topology: &Topology,
    config: &StreamsConfig,
    admin: &BlockingAdmin,
) -> Result<Arc<StateDirectory>, StartError> {
    let application_id = &config.application_id;
    let ids = changelog_ids(topology, application_id, admin).map_err(StartError::admin("describe topics"))?;
    let directory =
        Arc::new(StateDirectory::open(&config.state_dir, application_id).map_err(StartError::State)?);
    check_state(&directory, topology, config, ids).map_err(StartError::State)?;
    Ok(directory)
}

fn check_state(
    directory: &Arc<StateDirectory>,
    topology: &Topology,
    config: &StreamsConfig,
    ids: ChangelogIds,
) -> Result<(), StateError> {
    let saved_ids = directory.changelog_ids()?;
    let is_replaced =
        |store: &str| saved_ids.get(store).zip(ids.get(store)).is_some_and(|(saved, id)| saved != id);
    let kinds = task_stores(topology).map(|store| (&*store.name, store.kind_name()));
    directory.check_stores(kinds, is_replaced)?;
    mark_stores(directory, topology, config, is_replaced)?;
    // The new ids are saved last, so that an interrupted start marks the stores again.
    let mut all_ids = saved_ids.clone();
    all_ids.extend(ids);
    if all_ids == saved_ids { Ok(()) } else { directory.save_changelog_ids(&all_ids) }
}

/// Omits the stores whose topic has no known id.
fn changelog_ids(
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

fn mark_stores(
    directory: &Arc<StateDirectory>,
    topology: &Topology,
    config: &StreamsConfig,
    is_replaced: impl Fn(&str) -> bool,
) -> Result<(), StateError> {
    let mut replaced = BTreeSet::new();
    for task in directory.tasks_with_state()? {
        let task_directory = directory.claim(task).expect("no thread has started");
        let planned = planned_stores(topology, task);
        let mut needs_wipe = false;
        for store in stores_on_disk(topology, &task_directory)? {
            let is_planned = planned.iter().any(|planned| *planned.name == *store);
            if is_replaced(&store) {
                task_directory.mark(&store, StoreMark::Outdated)?;
                // A store without a changelog must not outlive a reset.
                needs_wipe |= is_planned && planned.iter().any(|planned| !planned.has_changelog());
                replaced.insert(store);
            } else if !is_planned {
                task_directory.mark(&store, StoreMark::Absent)?;
            }
        }
        if needs_wipe {
            warn_of_wipe(topology, &config.application_id, task);
            task_directory.wipe()?;
        }
    }
    for store in replaced {
        tidemill_config::warn(&format_args!(
            "application {}: the changelog of store {store} is a new topic, so its local state is discarded. Unless the \
             application was reset or migrated, the result may be wrong",
            config.application_id
        ));
    }
    Ok(())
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

/// Returns the stores that the topology keeps in the database of `task`.
fn planned_stores(topology: &Topology, task: TaskId) -> Vec<&StoreSpec> {
    let part = topology.sub_topologies().get(task.sub_topology).filter(|part| !part.is_global);
    let stores = part.iter().flat_map(|part| &part.stores).map(|store| &topology.stores()[*store]);
    stores.filter(|store| is_on_disk(store)).collect()
}

pub(super) fn is_on_disk(store: &StoreSpec) -> bool {
    cfg!(feature = "rocksdb") && store.persistent
}

/// Names the stores that cannot be restored after the database of `task` is deleted.
pub(super) fn warn_of_wipe(topology: &Topology, application_id: &str, task: TaskId) {
    for store in planned_stores(topology, task).into_iter().filter(|store| !store.has_changelog()) {
        tidemill_config::warn(&format_args!(
            "application {application_id}, task {task}: store {} starts empty, because it has no changelog and the local \
             state of its task is outdated",
            store.name
        ));
    }
}
