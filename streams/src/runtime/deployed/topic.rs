//! The compacted topic in which an application describes itself to its next start and to tools.
//!
//! ```text
//! topology   {"version":1,"description":"Topologies:..","inputs":[..],"state":[..],"orphaned":[..]}
//! closed     the member id of a static member that has closed, and so remains in its group until its session expires
//! ```
//!
//! Every value of `closed` counts. The compaction lag keeps them for longer than any session.

use std::collections::BTreeSet;
use std::error::Error;
use std::ops::ControlFlow;
use std::time::Duration;

use serde::Deserialize;
use tidemill_client::{
    AdminError, BlockingAdmin, ConsumerConfig, DeliveryError, OffsetError, PollError, Producer,
    ProducerRecord, Properties, SendError, TopicPartition,
};
use tidemill_recovery::{Recoverable, Recovery};

use super::description::{DeployedTopology, VERSION};
use crate::runtime::config::StreamsConfig;
use crate::runtime::errors::kinds::StartError;
use crate::runtime::topics::internal::{InternalTopic, SMALL_SEGMENT_BYTES};
use crate::runtime::topics::reading::read_to_end;

const TOPOLOGY_KEY: &[u8] = b"topology";
const CLOSED_KEY: &[u8] = b"closed";
/// Twice the default of `group.max.session.timeout.ms`.
const COMPACTION_LAG_MS: &str = "3600000";
const TOPOLOGY_TIMEOUT: Duration = Duration::from_secs(60);
/// The note of a closed member is a convenience, and must not hold up the close.
const CLOSED_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the topic in which an application records its topology.
///
/// The name has the form of a changelog, so that a reset of the application deletes the topic.
#[must_use]
pub fn topology_topic(application_id: &str) -> String {
    format!("{application_id}-tidemill-topology-changelog")
}

pub(super) fn planned_topic(application_id: &str) -> InternalTopic {
    InternalTopic {
        name: topology_topic(application_id),
        partitions: 1,
        configs: vec![
            ("cleanup.policy", "compact".to_owned()),
            ("segment.bytes", SMALL_SEGMENT_BYTES.to_owned()),
        ],
        overrides: Properties::from([("min.compaction.lag.ms".to_owned(), COMPACTION_LAG_MS.to_owned())]),
        is_purged: false,
    }
}

/// The content of an application's [`topology_topic`].
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct DeployedApplication {
    /// `None` if no instance has recorded one.
    pub topology: Option<DeployedTopology>,
    /// The member ids of threads that have closed without leaving the group.
    pub closed_members: BTreeSet<String>,
}

/// The [`topology_topic`] cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("cannot read topic {topic}: {reason}")]
pub struct DeploymentReadError {
    topic: String,
    reason: String,
    /// Whether a retry would fail too.
    pub(super) is_lasting: bool,
}

impl DeployedApplication {
    /// Reads the record of an application with the connection settings of `reader`. It is empty without the topic.
    ///
    /// # Errors
    /// [`DeploymentReadError`] without access to the topic, or if a later release has written it.
    pub fn read(
        admin: &BlockingAdmin,
        reader: &ConsumerConfig,
        application_id: &str,
    ) -> Result<Self, DeploymentReadError> {
        let topic = topology_topic(application_id);
        Self::read_topic(admin, reader, &topic).map_err(|error| DeploymentReadError {
            topic,
            reason: error.to_string(),
            is_lasting: is_lasting(&*error),
        })
    }

    fn read_topic(
        admin: &BlockingAdmin,
        reader: &ConsumerConfig,
        topic: &str,
    ) -> Result<Self, Box<dyn Error>> {
        if admin.has_had_records(topic)? != Some(true) {
            return Ok(Self::default());
        }
        let mut topology = None;
        let mut closed_members = BTreeSet::new();
        read_to_end(admin, reader, &TopicPartition::new(topic, 0), 0, |record| {
            match record.key {
                Some(TOPOLOGY_KEY) => topology = record.value.map(<[u8]>::to_vec),
                Some(CLOSED_KEY) => {
                    closed_members.extend(record.value.map(|id| String::from_utf8_lossy(id).into_owned()));
                }
                _ => {}
            }
            ControlFlow::Continue(())
        })?;
        Ok(Self { topology: topology.as_deref().map(parse).transpose()?, closed_members })
    }
}

/// Returns whether an error is a missing permission or an unreadable record, as opposed to an outage.
pub(super) fn is_lasting(error: &(dyn Error + 'static)) -> bool {
    error.is::<serde_json::Error>() || (recovery_of(error).is_some() && !is_outage(error))
}

/// Returns whether an error is known to end by itself.
pub(super) fn is_outage(error: &(dyn Error + 'static)) -> bool {
    // `write` closes its producer at its timeout.
    let is_write_timeout = matches!(error.downcast_ref(), Some(DeliveryError::Closed { .. }));
    is_write_timeout || matches!(recovery_of(error), Some(Recovery::Retry | Recovery::Refresh))
}

fn recovery_of(error: &(dyn Error + 'static)) -> Option<Recovery> {
    if let Some(StartError::Admin { source, .. }) = error.downcast_ref() {
        return Some(source.recovery());
    }
    let admin = error.downcast_ref::<AdminError>().map(Recoverable::recovery);
    admin
        .or_else(|| error.downcast_ref::<PollError>().map(Recoverable::recovery))
        .or_else(|| error.downcast_ref::<OffsetError>().map(Recoverable::recovery))
        .or_else(|| error.downcast_ref::<SendError>().map(Recoverable::recovery))
        .or_else(|| error.downcast_ref::<DeliveryError>().map(Recoverable::recovery))
}

fn parse(json: &[u8]) -> serde_json::Result<DeployedTopology> {
    #[derive(Deserialize)]
    struct Header {
        version: u32,
    }
    let Header { version } = serde_json::from_slice(json)?;
    if version != VERSION {
        return Err(serde::de::Error::custom(format_args!(
            "the topology has version {version}, and this release reads {VERSION}"
        )));
    }
    serde_json::from_slice(json)
}

pub(super) fn write_topology(
    config: &StreamsConfig,
    topology: &DeployedTopology,
) -> Result<(), Box<dyn Error>> {
    write(config, TOPOLOGY_KEY, serde_json::to_vec(topology)?, TOPOLOGY_TIMEOUT)
}

/// Records that a static member has closed, so that a reset need not wait for its session to expire.
pub(crate) fn note_closed_member(config: &StreamsConfig, member_id: &str) {
    if let Err(error) = write(config, CLOSED_KEY, member_id.into(), CLOSED_TIMEOUT) {
        tracing::debug!(%error, "cannot record that the thread has closed");
    }
}

fn write(
    config: &StreamsConfig,
    key: &'static [u8],
    value: Vec<u8>,
    timeout: Duration,
) -> Result<(), Box<dyn Error>> {
    let mut producer_config = config.plain_producer()?;
    producer_config.max_block = producer_config.max_block.min(timeout);
    let producer = Producer::connect_without_topic_creation(producer_config)?.blocking();
    let record =
        ProducerRecord::new(topology_topic(&config.application_id)).partition(0).key(key).value(value);
    let delivery = producer.send(record)?;
    producer.close(timeout)?;
    delivery.wait()?;
    Ok(())
}
