//! The checks and preparations of an application before its threads start.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tidemill_client::{BlockingAdmin, ConfigError};
use tidemill_config::{Settings, warn};

use super::TopicPlan;
use super::config::StreamsConfig;
use super::deployed::{CheckedTopology, remove_closed_members};
use super::epochs::cut_topic_plan;
use super::errors::kinds::StartError;
use super::errors::undecodable::Undecodable;
use super::task::global_tables::GlobalTables;
use super::thread::shared_context::SharedTaskContext;
use super::topics::guard::TopicGuard;
use super::topics::sources::SourceTopics;
use super::topics::{internal, lost_offsets, offset_backup, purge, validation};
use crate::state::{StateBackend, StateDirectory, StateError, StateMemory, StoreLayout};
use crate::topology::{NodeRole, Topology};

/// The topics of an application that is starting.
pub(super) struct PreparedTopics {
    pub(super) sources: Arc<SourceTopics>,
    pub(super) plan: TopicPlan,
    pub(super) purged_stores: BTreeMap<usize, i64>,
    pub(super) backup_topic_ids: Option<Arc<offset_backup::TopicIds>>,
    pub(super) checked: Option<CheckedTopology>,
}

/// Finds the source topics, and creates or checks the internal ones.
pub(super) fn prepare_topics(
    topology: &Topology,
    config: &StreamsConfig,
    admin: &BlockingAdmin,
    settings: &Settings<'_>,
    guard: Option<&TopicGuard>,
) -> Result<PreparedTopics, StartError> {
    let (sources, mut plan) = SourceTopics::look_up(topology, &config.application_id, admin)?;
    let purged_stores = purge::purged_stores(topology, settings);
    for store in purged_stores.keys() {
        plan.mark_purged(&topology.stores()[*store].changelog_topic(&config.application_id));
    }
    check_features(admin, config, !purged_stores.is_empty() || !plan.repartition_topics().is_empty())?;
    let checked = CheckedTopology::check(topology, config, admin, settings)?;
    let mut created_topics = internal::ensure(admin, &plan.internal, config.replication_factor, settings)?;
    if let Some(checked) = &checked {
        created_topics.retain(|topic| !checked.adds_topic(topic));
    }
    validation::check_source_changelogs(admin, topology)?;
    let has_offset_backup = offset_backup::prepare(admin, config, settings)?;
    if topology.epochs().is_some() {
        internal::ensure(
            admin,
            &[cut_topic_plan(&config.application_id)],
            config.replication_factor,
            settings,
        )?;
    }
    let internal_topics = topology.internal_topics(&config.application_id);
    // The owner of a guard makes these checks itself.
    if guard.is_none() {
        lost_offsets::check(admin, config, &internal_topics, &created_topics, has_offset_backup);
    }
    let mut backup_topic_ids = None;
    if has_offset_backup {
        let ids = offset_backup::topic_ids(admin, internal_topics.iter().map(String::as_str));
        backup_topic_ids = Some(Arc::new(ids.map_err(StartError::admin("describe topics"))?));
    }
    Ok(PreparedTopics { sources: Arc::new(sources), plan, purged_stores, backup_topic_ids, checked })
}

/// Rejects a cluster that lacks a feature which the application needs, and warns about one that it would use.
fn check_features(admin: &BlockingAdmin, config: &StreamsConfig, purges: bool) -> Result<(), StartError> {
    let features = admin.cluster_features().map_err(StartError::admin("list the cluster's features"))?;
    if config.is_exactly_once() && !features.has_transactions {
        let conflict =
            "the cluster does not support transactions; use a cluster that does, or at_least_once".to_owned();
        return Err(StartError::Config(ConfigError::Conflict { key: "processing.guarantee", conflict }));
    }
    if purges && !features.has_record_deletion {
        warn(&format_args!(
            "application {}: its internal topics will keep growing, because the cluster does not support DeleteRecords",
            config.application_id
        ));
    }
    Ok(())
}

pub(super) fn open_globals(
    topology: &Topology,
    config: &StreamsConfig,
    directory: &StateDirectory,
    memory: &StateMemory,
) -> Result<Arc<GlobalTables>, StateError> {
    let open = |layouts: Vec<StoreLayout>| {
        #[cfg(feature = "rocksdb")]
        let database = crate::state::RocksDbBackend::open(&directory.new_global_path()?, &layouts, memory)?;
        #[cfg(not(feature = "rocksdb"))]
        let database = crate::state::MemoryBackend::new(layouts);
        Ok(Arc::new(database) as Arc<dyn StateBackend>)
    };
    let undecodable = Undecodable::from(&config.deserialization_exceptions);
    GlobalTables::new(topology, &config.application_id, undecodable, open).map(Arc::new)
}

/// Records a checked topology as the deployed one, removes closed members from the group, and returns the warnings.
///
/// Every step that can fail must come first.
pub(super) fn record_topology(
    checked: Option<CheckedTopology>,
    config: &StreamsConfig,
    admin: &BlockingAdmin,
    context: &SharedTaskContext,
) -> Result<Vec<String>, StartError> {
    let Some(mut checked) = checked else { return Ok(Vec::new()) };
    let settings = config.extra_settings().map_err(StartError::Config)?;
    let is_recorded = checked.deploy(config, admin, &settings)?;
    context.has_topology_topic.store(is_recorded, Ordering::Relaxed);
    let process_id = context.directory.process_id();
    if let Err(error) = remove_closed_members(admin, config, process_id, &checked.closed_members) {
        tracing::warn!(%error, "cannot remove closed members from the group; tasks may wait for their sessions to expire");
    }
    Ok(checked.warnings)
}

/// Makes the checks that need no cluster.
pub(super) fn check_definition(topology: &Topology, config: &StreamsConfig) -> Result<(), StartError> {
    check_names(topology, config)?;
    if topology.epochs().is_some()
        && (topology.sub_topologies().len() != 1 || topology.patterns().next().is_some())
    {
        let conflict =
            "a topology that runs in epochs must be one sub-topology, without topic patterns".to_owned();
        return Err(StartError::Config(ConfigError::Conflict { key: "application.id", conflict }));
    }
    join_key_warnings(topology).iter().for_each(|warning| warn(warning));
    if cfg!(not(feature = "rocksdb")) {
        check_stores_without_database(topology)?;
    }
    config.warnings().map_err(StartError::Config)?.iter().for_each(|warning| warn(warning));
    Ok(())
}

/// Without RocksDB, a persistent store is kept in memory. That is safe only if a topic can restore it.
fn check_stores_without_database(topology: &Topology) -> Result<(), StartError> {
    let persistent = Vec::from_iter(topology.stores().iter().filter(|store| store.persistent));
    if let Some(store) = persistent.iter().find(|store| !store.is_global && !store.has_changelog()) {
        let conflict = format!(
            "store {} has no changelog, and keeping it on disk needs the Cargo feature `rocksdb`; enable that feature or \
             the store's logging",
            store.name
        );
        return Err(StartError::Config(ConfigError::Conflict { key: "state.dir", conflict }));
    }
    if !persistent.is_empty() {
        warn(&format_args!(
            "without the Cargo feature `rocksdb`, these stores are kept in memory and restored at each start: {}; declare \
             them `in_memory`, or enable the feature",
            Vec::from_iter(persistent.iter().map(|store| &*store.name)).join(", ")
        ));
    }
    Ok(())
}

/// Describes joined topics whose keys have different formats, because equal keys then have different partitions.
fn join_key_warnings(topology: &Topology) -> Vec<String> {
    let mut warnings = Vec::new();
    for sources in topology.copartitioned() {
        let mut formats = BTreeMap::new();
        for source in sources {
            if let NodeRole::Source { topics, formats: source_formats, .. } = &topology.nodes()[*source].role
                && let Some(key) = &source_formats.key
                && let Some(topic) = topics.first()
            {
                formats.insert(key.without_window(), topic);
            }
        }
        if formats.len() > 1 {
            let topics =
                Vec::from_iter(formats.iter().map(|(format, topic)| format!("{topic} has {format} keys")));
            warnings.push(format!(
                "a join misses the matches that are in different partitions: {}; give both sides the same key serde",
                topics.join(", ")
            ));
        }
    }
    warnings
}

fn check_names(topology: &Topology, config: &StreamsConfig) -> Result<(), StartError> {
    let names = topology.generated_names();
    if names.is_empty() {
        return Ok(());
    }
    // The host of a shared runtime, such as the SQL server, generates its topologies: its users cannot name anything.
    if !config.explicit_names && config.runtime.is_some() {
        return Ok(());
    }
    if !config.explicit_names {
        warn(&format_args!(
            "these stores and internal topics have generated names, so changing the topology can lose their state: {}; name \
             them with Materialized::named, Grouped::named, or KTable::named before a foreign-key join. A deployed application \
             then needs a reset",
            names.join(", ")
        ));
        return Ok(());
    }
    Err(StartError::GeneratedNames { names: names.to_vec() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serde::{Serde, json, string};
    use crate::{Consumed, Joined, Materialized, StreamsBuilder};

    fn warnings_of_join(table_keys: impl Serde<String>) -> Vec<String> {
        let builder = StreamsBuilder::new();
        let names =
            builder.table("names", Consumed::with(table_keys, string()), Materialized::named("names"));
        let orders = builder.stream("orders", Consumed::with(string(), string()));
        orders.join_table(&names, |_, name| name.clone(), Joined::inherited()).for_each(|_, _| {});
        join_key_warnings(&builder.build().unwrap())
    }

    #[test]
    fn a_join_of_different_key_formats_gets_a_warning() {
        assert_eq!(warnings_of_join(string()), [""; 0]);
        let warnings = warnings_of_join(json());
        assert!(matches!(&warnings[..], [only] if only.contains("names has JSON")), "{warnings:?}");
    }
}
