//! Global tables and stores: fully replicated in every instance and read-only for ordinary tasks.
//!
//! A global table copies the records of its topic into the store without deserializing them. A global store
//! with a user processor is updated by dedicated tasks, one per partition of its topic.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_client::TopicPartition;

use super::state::{TaskState, layout};
use super::stream_task::{Task, TaskOptions};
use crate::drop_reason::DropReason;
use crate::operator::TaskError;
use crate::operator::drop_log::DropLog;
use crate::operator::failure_handlers::FailureHandlers;
use crate::operator::partition_queue::SourceRecord;
use crate::runtime::errors::undecodable::Undecodable;
use crate::state::{
    ChangelogRecord, Changes, Emission, MemoryBackend, PublishedState, PublishedStore, ScanSnapshots,
    StateBackend, StateError, StoreCheckpoint, StoreKind, StoreLayout, restore_change,
};
use crate::task_id::TaskId;
use crate::topology::{NodeRole, Topology};

/// The run size for the processor of a global store.
const MAX_RUN_RECORDS: usize = 1_000;

/// The global tables and stores of an application, which share one backend.
pub(crate) struct GlobalTables {
    topology: Topology,
    application_id: String,
    undecodable: Undecodable,
    tables: Vec<GlobalTable>,
    backend: Arc<dyn StateBackend>,
}

struct GlobalTable {
    topic: String,
    store: usize,
    sub_topology: usize,
    /// The tasks of the user processor by partition, if there is one.
    tasks: Mutex<BTreeMap<i32, Task>>,
    drops: Mutex<DropLog>,
}

impl GlobalTables {
    /// Finds the global tables of a topology; `open` creates their backend.
    ///
    /// # Errors
    /// The error of `open`.
    pub(crate) fn new(
        topology: &Topology,
        application_id: &str,
        undecodable: Undecodable,
        open: impl FnOnce(Vec<StoreLayout>) -> Result<Arc<dyn StateBackend>, StateError>,
    ) -> Result<Self, StateError> {
        let mut tables = Vec::new();
        for (number, part) in topology.sub_topologies().iter().enumerate().filter(|(_, part)| part.is_global)
        {
            for (source, store) in part.sources.iter().zip(&part.stores) {
                if let NodeRole::Source { topics, .. } = &topology.nodes()[*source].role {
                    tables.extend(topics.iter().map(|topic| GlobalTable {
                        topic: topic.resolve(application_id),
                        store: *store,
                        sub_topology: number,
                        tasks: Mutex::default(),
                        drops: Mutex::default(),
                    }));
                }
            }
        }
        let backend = if tables.is_empty() {
            Arc::new(MemoryBackend::new(Vec::new()))
        } else {
            open(tables.iter().map(|table| layout(topology, table.store)).collect())?
        };
        let topology = topology.clone();
        let application_id = application_id.to_owned();
        Ok(Self { topology, application_id, undecodable, tables, backend })
    }

    /// Returns the topics to read.
    pub(crate) fn topics(&self) -> impl Iterator<Item = &str> {
        self.tables.iter().map(|table| table.topic.as_str())
    }

    pub(crate) fn backend(&self) -> &Arc<dyn StateBackend> {
        &self.backend
    }

    /// Lets other threads query the tables.
    pub(crate) fn publish(&self, published: &PublishedState) {
        for table in &self.tables {
            let backend = Arc::clone(&self.backend);
            let store = PublishedStore {
                index: table.store,
                backend,
                expiry: None,
                lag: None,
                views: ScanSnapshots::default(),
            };
            published.publish(&self.topology.stores()[table.store].name, 0, store);
        }
    }

    /// Applies records of a partition and makes them visible. `end_offset` is the offset after the last
    /// record, `wall_ms` the wall-clock time.
    ///
    /// # Errors
    /// [`TaskError`] if a record cannot be read or processed, or rows cannot be written.
    pub(crate) fn apply(
        &self,
        partition: &TopicPartition,
        records: &[SourceRecord<'_>],
        end_offset: i64,
        wall_ms: i64,
    ) -> Result<(), TaskError> {
        let Some(table) = self.tables.iter().find(|table| table.topic == *partition.topic) else {
            return Ok(());
        };
        let id = TaskId { sub_topology: table.sub_topology, partition: partition.partition };
        let failed = |source| TaskError::State { task: id, source };
        if !self.topology.stores()[table.store].is_processed {
            let mut changes = Changes::default();
            let mut drops = table.drops.lock();
            drops.topic = Some(Arc::clone(&partition.topic));
            drops.partition = Some(partition.partition);
            drops.wall_ms = wall_ms;
            for record in records {
                let Some(key) = record.key else {
                    drops.warn(DropReason::NullKey, record.offset);
                    continue;
                };
                let record = ChangelogRecord { key, value: record.value, timestamp: record.timestamp };
                restore_change(&mut changes, table.store, StoreKind::KeyValue, record);
            }
            return self
                .backend
                .apply(&changes, &[(table.store, StoreCheckpoint::default())])
                .map_err(failed);
        }
        let mut tasks = table.tasks.lock();
        let task = match tasks.entry(partition.partition) {
            Entry::Occupied(task) => task.into_mut(),
            Entry::Vacant(place) => place.insert(self.open(id, wall_ms)?),
        };
        task.advance_wall_clock(wall_ms)?;
        task.push(&partition.topic, records, end_offset)?;
        while task.process(MAX_RUN_RECORDS)? > 0 {}
        let prepared = task.prepare_commit()?;
        // The processor has no downstream nodes.
        task.take_output();
        // Cache nothing, since the tasks of other partitions may change the same rows.
        task.finish_commit(&prepared, &[], 0)
    }

    fn open(&self, id: TaskId, wall_ms: i64) -> Result<Task, TaskError> {
        let options = TaskOptions {
            application_id: &self.application_id,
            emission: Emission::EveryUpdate,
            wall_ms,
            globals: &self.backend,
            undecodable: &self.undecodable,
            failure_handlers: &FailureHandlers::default(),
            one_by_one: 0,
        };
        let state = TaskState::on_backend(&self.topology, id, &self.backend);
        Task::new(
            &self.topology,
            id,
            &options,
            state.map_err(|source| TaskError::State { task: id, source })?,
        )
    }
}
