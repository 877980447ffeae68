//! Checks a topology against the deployed one before any topic is created, and records it once it can start.
//!
//! A change matters only if data exists: records in a changelog, or unprocessed records in a repartition topic. Local
//! state is assumed to exist, because another instance may have it. A running instance can write data at any time.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::ops::ControlFlow;
use std::slice;

use tidemill_client::{
    AdminError, BlockingAdmin, ConsumerConfig, ErrorCode, IsolationLevel, OffsetAndMetadata, OffsetSpec,
    TopicPartition,
};
use tidemill_config::{Settings, warn};

use super::changes::{DataChange, change_of, listed};
use super::description::{DeployedState, DeployedTopology, StateStorage};
use super::members::has_running_members;
use super::topic::{
    DeployedApplication, is_lasting, is_outage, planned_topic, topology_topic, write_topology,
};
use crate::runtime::config::StreamsConfig;
use crate::runtime::errors::kinds::StartError;
use crate::runtime::topics::internal;
use crate::runtime::topics::lost_offsets::reset_advice;
use crate::runtime::topics::reading::read_to_end;
use crate::topology::Topology;

/// The configuration key that selects the response to a changed topology.
pub const TOPOLOGY_CHECK_KEY: &str = "tidemill.topology.check";

/// A topology that may start.
pub(crate) struct CheckedTopology {
    deployed: Option<DeployedTopology>,
    pub(crate) closed_members: BTreeSet<String>,
    topology: DeployedTopology,
    /// Whether the record on the cluster could be read, and so may be replaced.
    is_compared: bool,
    /// The changes that lose data, or the reason that they are unknown.
    pub(crate) warnings: Vec<String>,
}

/// A change that gives existing data another meaning.
struct Misreading {
    topic: Option<String>,
    message: String,
    /// Whether the data can be valid after all, as when its topic was renamed.
    may_be_valid: bool,
}

impl CheckedTopology {
    /// Returns `None` if the check is off.
    ///
    /// # Errors
    /// [`StartError::InternalTopic`] if a change would misread data, and [`StartError::Admin`] during an outage.
    pub(crate) fn check(
        topology: &Topology,
        config: &StreamsConfig,
        admin: &BlockingAdmin,
        settings: &Settings<'_>,
    ) -> Result<Option<Self>, StartError> {
        if settings.text(TOPOLOGY_CHECK_KEY) == "off" {
            return Ok(None);
        }
        let application_id = &config.application_id;
        let reader = config.restore_consumer().map_err(StartError::Config)?;
        // The open transaction of a crashed instance must not delay the start.
        let reader = ConsumerConfig { isolation_level: IsolationLevel::ReadUncommitted, ..reader };
        let topology = DeployedTopology::new(topology, application_id);
        let mut checked = Self {
            deployed: None,
            closed_members: BTreeSet::new(),
            topology,
            is_compared: true,
            warnings: Vec::new(),
        };
        let outage =
            |error: &dyn Error| outage("compare the topology with the deployed one", application_id, error);
        match DeployedApplication::read(admin, &reader, application_id) {
            Ok(application) => {
                checked.deployed = application.topology;
                checked.closed_members = application.closed_members;
            }
            Err(error) if error.is_lasting => checked.note_unchecked(application_id, &error),
            Err(error) => return Err(outage(&error)),
        }
        let misreadings = checked.compare(admin, &reader, application_id).map_err(|error| outage(&*error))?;
        let Some(first) = misreadings.first() else { return Ok(Some(checked)) };
        let messages = misreadings.iter().map(|misreading| misreading.message.clone());
        if settings.text(TOPOLOGY_CHECK_KEY) == "warn" {
            checked.warnings.extend(messages);
            return Ok(Some(checked));
        }
        let mut mismatch =
            format!("{}. Under a new name, a store starts empty. ", Vec::from_iter(messages).join("; "));
        if misreadings.iter().all(|misreading| misreading.may_be_valid) {
            mismatch +=
                &format!("If the existing data is still valid, start once with {TOPOLOGY_CHECK_KEY}=warn. ");
        }
        mismatch += &reset_advice(application_id);
        let topic = first.topic.clone().unwrap_or_else(|| topology_topic(application_id));
        Err(StartError::InternalTopic { topic, mismatch })
    }

    fn compare(
        &mut self,
        admin: &BlockingAdmin,
        reader: &ConsumerConfig,
        application_id: &str,
    ) -> Result<Vec<Misreading>, Box<dyn Error>> {
        let mut misreadings = Vec::new();
        let Some(deployed) = self.deployed.as_ref().filter(|deployed| **deployed != self.topology) else {
            return Ok(misreadings);
        };
        let data = ExistingData { admin, reader, offsets: admin.list_group_offsets(application_id, None)? };
        for old in deployed.state.iter().chain(&deployed.orphaned) {
            let Some(change) = change_of(old, deployed, &self.topology) else { continue };
            let is_deployed = deployed.state.contains(old);
            let has_data = data.exists_in(old)?;
            // An instance with an earlier topology can write to an empty topic until it is redeployed.
            let may_get_data = !has_data
                && data.has_topic(old)?
                && has_running_members(admin, application_id, &self.closed_members)?;
            if (has_data || may_get_data) && !self.topology.continues(old) {
                self.topology.orphaned.push(old.clone());
            }
            let message = explain(&change, old);
            let topic = old.topic.clone();
            let may_be_valid = change != DataChange::LoggingEnabled;
            match change {
                _ if change.is_rejected() && has_data => {
                    misreadings.push(Misreading { topic, message, may_be_valid })
                }
                DataChange::Misread(_) if may_get_data && is_deployed => {
                    let message = format!(
                        "{message}, and other instances may still write it; stop them first. One that has crashed counts \
                         as running for its session.timeout.ms"
                    );
                    misreadings.push(Misreading { topic, message, may_be_valid });
                }
                // No command removes the rows of a store without a topic, so its warning would never end.
                DataChange::Orphaned if topic.is_none() && !is_deployed => {}
                _ if has_data => self.warnings.push(message),
                _ => {}
            }
        }
        for new in &self.topology.state {
            if !data.is_missing_from(new, deployed)? {
                continue;
            }
            self.warnings.push(format!(
                "{} lacks the records of {} that were processed without it. {}",
                new.title(),
                listed(&new.inputs),
                reset_advice(application_id)
            ));
        }
        Ok(misreadings)
    }

    /// Returns whether the comparison has covered `topic` as one that the deployed topology did not have.
    pub(crate) fn adds_topic(&self, topic: &str) -> bool {
        let lacks_topic = |deployed: &DeployedTopology| {
            deployed.state.iter().all(|old| old.topic.as_deref() != Some(topic))
        };
        self.deployed.as_ref().is_some_and(lacks_topic)
    }

    /// Records the topology as the deployed one, and logs the warnings. Returns whether it is recorded.
    ///
    /// # Errors
    /// [`StartError::Admin`] during an outage, because the next start would compare with an outdated record.
    pub(crate) fn deploy(
        &mut self,
        config: &StreamsConfig,
        admin: &BlockingAdmin,
        settings: &Settings<'_>,
    ) -> Result<bool, StartError> {
        let application_id = &config.application_id;
        if self.is_compared && self.deployed.as_ref() != Some(&self.topology) {
            let topic = planned_topic(application_id);
            let ensured =
                internal::ensure(admin, slice::from_ref(&topic), config.replication_factor, settings);
            match ensured.map_err(Box::from).and_then(|_| write_topology(config, &self.topology)) {
                Ok(()) => {}
                Err(error) if is_outage(&*error) => {
                    return Err(outage("record the topology", application_id, &*error));
                }
                Err(error) => self.note_unchecked(application_id, &*error),
            }
        }
        for warning in &self.warnings {
            warn(&format_args!("application {application_id}: {warning}"));
        }
        Ok(self.is_compared)
    }

    /// An application that has run without the record may lack the permissions for its topic.
    fn note_unchecked(&mut self, application_id: &str, error: &dyn Error) {
        self.is_compared = false;
        if self.topology.state.is_empty() {
            tracing::info!(application_id, %error, "the topology is not recorded");
            return;
        }
        self.warnings.push(format!(
            "changes of its topology are not checked: {error}. Let it create, read and write topic {}, or set \
             {TOPOLOGY_CHECK_KEY}=off",
            topology_topic(application_id)
        ));
    }
}

/// Returns an error that callers retry. `StartError` is exhaustive, so it cannot gain a variant for this.
fn outage(action: &'static str, application_id: &str, cause: &dyn Error) -> StartError {
    StartError::admin(action)(AdminError::Refused {
        subject: format!("topic {}", topology_topic(application_id)),
        code: ErrorCode::RequestTimedOut,
        message: Some(format!("{cause}; retry the start")),
    })
}

fn explain(change: &DataChange, old: &DeployedState) -> String {
    let title = old.title();
    match (change, old.storage, &old.topic) {
        (DataChange::Misread(difference), ..) => format!("{title} would be misread, because {difference}"),
        (DataChange::LoggingEnabled, ..) => format!(
            "{title} cannot turn its logging on, because its new changelog lacks the rows on disk, which a restore would lose"
        ),
        (DataChange::LoggingDisabled, _, topic) => format!(
            "{title} has its logging turned off, so it has only the rows on this disk, and cannot turn logging on again \
             without a reset. To remove its outdated changelog, run: tidemill topic delete {}",
            topic.as_deref().unwrap_or_default()
        ),
        (DataChange::DroppedFields(fields), ..) => format!(
            "the values in {title} have fields that are no longer read: {}. Each update of a row erases them, so a \
             rollback needs defaults for them",
            fields.join(", ")
        ),
        (DataChange::Regrouped, ..) => format!(
            "a repartition topic before {title} was added or removed. If its key has changed, it now mixes old and new keys; \
             give it a new name, or reset the application"
        ),
        (DataChange::Renumbered, ..) => format!(
            "{title} starts empty, because it has no changelog and its sub-topology has a new number. Under an earlier number, it \
             has the rows of that time. To keep it, add new sources after the existing ones"
        ),
        (DataChange::Orphaned, StateStorage::Repartition, _) => format!(
            "{title} has unprocessed records that the topology no longer reads. Run the previous topology until it has no \
             lag, or delete the topic"
        ),
        (DataChange::Orphaned, _, Some(topic)) => format!(
            "the topology no longer reads the changelog of {title}. To keep that state, bring the store back under its old \
             name and with logging; otherwise run: tidemill topic delete {topic}"
        ),
        (DataChange::Orphaned, _, None) => format!(
            "{title} was removed or has changed its storage, and has no changelog. To keep its state, undo that change"
        ),
    }
}

/// Looks up the data of an application.
struct ExistingData<'a> {
    admin: &'a BlockingAdmin,
    reader: &'a ConsumerConfig,
    offsets: BTreeMap<TopicPartition, OffsetAndMetadata>,
}

impl ExistingData<'_> {
    /// Returns whether `state` has data, or may have some that the application is not allowed to see.
    fn exists_in(&self, state: &DeployedState) -> Result<bool, Box<dyn Error>> {
        self.look_up(state).or_else(|error| if is_lasting(&*error) { Ok(true) } else { Err(error) })
    }

    fn has_topic(&self, state: &DeployedState) -> Result<bool, AdminError> {
        let Some(topic) = &state.topic else { return Ok(false) };
        Ok(self.admin.has_had_records(topic)?.is_some())
    }

    fn look_up(&self, state: &DeployedState) -> Result<bool, Box<dyn Error>> {
        let Some(topic) = &state.topic else { return Ok(state.storage != StateStorage::None) };
        let has_had_records = self.admin.has_had_records(topic)? == Some(true);
        if !has_had_records || state.storage == StateStorage::Changelog {
            return Ok(has_had_records);
        }
        // An offset beyond the committed one may be only a transaction marker.
        let mut has_unprocessed = false;
        for partition in self.admin.topic_offsets(&[topic], OffsetSpec::Latest)?.keys() {
            let committed = self.offsets.get(partition).map_or(0, |next| next.offset);
            read_to_end(self.admin, self.reader, partition, committed, |_| {
                has_unprocessed = true;
                ControlFlow::Break(())
            })?;
        }
        Ok(has_unprocessed)
    }

    /// Returns whether the tasks continue after records that `store` has never received. A store that returns with its data
    /// has missed only what was read in its absence.
    fn is_missing_from(
        &self,
        store: &DeployedState,
        deployed: &DeployedTopology,
    ) -> Result<bool, Box<dyn Error>> {
        let is_among = |all: &[DeployedState]| all.iter().any(|old| old.shares_data_with(store));
        if !matches!(store.storage, StateStorage::Changelog | StateStorage::LocalDisk)
            || is_among(&deployed.state)
        {
            return Ok(false);
        }
        // A store that changes its logging keeps its rows on disk, and has a message of its own.
        if deployed.state.iter().any(|old| store.takes_over(old) && old.storage != StateStorage::SourceTopic)
        {
            return Ok(false);
        }
        if is_among(&deployed.orphaned)
            && store.topic.is_some()
            && store.inputs.is_disjoint(&deployed.inputs)
            && self.exists_in(store)?
        {
            return Ok(false);
        }
        let has_pattern = store.inputs.iter().any(|input| input.starts_with('/'));
        let mut processed = self.offsets.iter().filter(|(_, next)| next.offset > 0);
        Ok(processed.any(|(partition, _)| has_pattern || store.inputs.contains(&*partition.topic)))
    }
}
