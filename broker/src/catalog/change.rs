//! Record format of the metadata log. Each record in `__cluster_metadata-0` is an atomic list of changes.
//!
//! ```text
//! {"version":1,"oldest_reader":1,"changes":[{"type":"topic_created","name":"orders",...}, ...]}
//! ```
//!
//! Records are JSON because metadata is small and operators should be able to read a dump of the log. A
//! reader rejects a record whose `oldest_reader` is above its own version. Within a version, fields are only
//! added, with a default.
//!
//! Version 2 adds ACLs, SCRAM credentials and quotas. Only records with such changes are written in it, so an older
//! release opens the directory of a broker that has never had any, and cannot silently drop the ACLs of one that has.
//! Version 3 adds the changes of a cluster; a standalone broker writes none of them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tidemill_access::AclBinding;
use tidemill_credentials::{ScramCredential, ScramHash};
use tidemill_protocol::Uuid;

use super::cluster::{BrokerImage, PartitionImage};
use super::security::{QuotaEntity, QuotaKind, StoredCredential, StoredMechanism};

/// The highest version that this program reads and writes.
const VERSION: u16 = 3;

/// A single metadata change. Changes within a record apply in order.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Change {
    /// A topic was created, with no partitions yet.
    TopicCreated { name: String, id: TopicId },
    /// A partition was added to a topic. Indexes are dense from 0.
    PartitionAdded { topic: TopicId, index: i32, replicas: Vec<i32> },
    /// A topic and its partitions were deleted. The id is never reused.
    TopicDeleted { id: TopicId },
    /// A configuration override was set (`Some`) or removed (`None`).
    ConfigChanged { resource: Resource, key: String, value: Option<String> },
    /// Producer ids below `end` may have been allocated.
    ProducerIdsReserved { end: i64 },
    /// The broker started after an unclean shutdown, which increments every leader epoch.
    LeaderEpochsRaised,
    /// An ACL was added.
    AclCreated { acl: AclBinding },
    /// An ACL was removed.
    AclDeleted { acl: AclBinding },
    /// A user's SCRAM credential was set (`Some`) or removed (`None`).
    ScramCredentialChanged { user: String, mechanism: StoredMechanism, credential: Option<StoredCredential> },
    /// A quota was set (`Some`) or removed (`None`).
    QuotaChanged { entity: QuotaEntity, key: QuotaKind, limit: Option<f64> },
    /// The last record of a local metadata log: the directory now belongs to a cluster, whose quorum stores the metadata.
    MovedToQuorum,
    /// A quorum was formed. Its random id tells it from an earlier quorum with the same cluster id.
    QuorumFormed { quorum_id: String },
    /// A broker registered or changed its status (`Some`), or was unregistered (`None`).
    BrokerChanged { id: i32, broker: Option<BrokerImage> },
    /// The replicas of a partition, or their roles, changed.
    PartitionChanged { topic: TopicId, index: i32, state: PartitionImage },
    /// The controller accepted a broker's proposal. A broker that repeats it learns that it is committed.
    ProposalAccepted { broker: i32, id: u64 },
}

impl Change {
    /// Creates the change that sets or removes a SCRAM credential.
    pub(crate) fn scram_credential(user: &str, hash: ScramHash, credential: Option<ScramCredential>) -> Self {
        let user = user.to_owned();
        let mechanism = StoredMechanism(hash);
        Self::ScramCredentialChanged { user, mechanism, credential: credential.map(Into::into) }
    }

    /// Returns the format version that introduced this kind of change.
    fn version(&self) -> u16 {
        match self {
            Self::TopicCreated { .. }
            | Self::PartitionAdded { .. }
            | Self::TopicDeleted { .. }
            | Self::ConfigChanged { .. }
            | Self::ProducerIdsReserved { .. }
            | Self::LeaderEpochsRaised => 1,
            Self::AclCreated { .. }
            | Self::AclDeleted { .. }
            | Self::ScramCredentialChanged { .. }
            | Self::QuotaChanged { .. } => 2,
            Self::MovedToQuorum
            | Self::QuorumFormed { .. }
            | Self::BrokerChanged { .. }
            | Self::PartitionChanged { .. }
            | Self::ProposalAccepted { .. } => 3,
        }
    }
}

/// The resource that a configuration override applies to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Resource {
    /// One topic, by id.
    Topic(TopicId),
    /// One broker.
    Broker(i32),
    /// All brokers (`--entity-default`).
    ClusterDefault,
}

/// A topic id, serialized in Kafka's base64 form.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct TopicId(pub(crate) Uuid);

impl From<TopicId> for String {
    fn from(id: TopicId) -> Self {
        id.0.to_string()
    }
}

impl TryFrom<String> for TopicId {
    type Error = String;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse().map(Self).map_err(|_| format!("{text:?} is not a topic id"))
    }
}

#[derive(Serialize, Deserialize)]
struct ChangeRecord {
    version: u16,
    oldest_reader: u16,
    changes: Vec<Change>,
}

#[derive(Deserialize)]
struct ChangeRecordVersion {
    version: u16,
    oldest_reader: u16,
}

/// An error decoding a metadata record.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChangeError {
    /// The record was written by a newer release in an incompatible format.
    #[error("record version {version} needs a reader of version {oldest_reader}, this one is {VERSION}")]
    TooNew { version: u16, oldest_reader: u16 },
    /// The record is malformed.
    #[error("record is not a list of metadata changes")]
    Malformed(#[source] serde_json::Error),
}

/// Encodes one atomic list of changes as a record value.
pub(crate) fn encode(changes: &[Change]) -> Vec<u8> {
    let version = changes.iter().map(Change::version).max().unwrap_or(1);
    let record = ChangeRecord { version, oldest_reader: version, changes: changes.to_vec() };
    serde_json::to_vec(&record).expect("metadata changes serialize to JSON")
}

/// Decodes a record value written by [`encode`].
pub(crate) fn decode(value: &[u8]) -> Result<Vec<Change>, ChangeError> {
    let head: ChangeRecordVersion = serde_json::from_slice(value).map_err(ChangeError::Malformed)?;
    if head.oldest_reader > VERSION {
        return Err(ChangeError::TooNew { version: head.version, oldest_reader: head.oldest_reader });
    }
    let record: ChangeRecord = serde_json::from_slice(value).map_err(ChangeError::Malformed)?;
    Ok(record.changes)
}

/// Configuration overrides by key.
pub(crate) type Overrides = BTreeMap<String, String>;

#[cfg(test)]
mod tests {
    use super::*;

    /// A version 1 record. Every release must be able to read it.
    const GOLDEN_V1: &str = r#"{"version":1,"oldest_reader":1,"changes":[
        {"type":"topic_created","name":"orders","id":"AAAAAAAAAAAAAAAAAAAABw"},
        {"type":"partition_added","topic":"AAAAAAAAAAAAAAAAAAAABw","index":0,"replicas":[1]},
        {"type":"config_changed","resource":{"topic":"AAAAAAAAAAAAAAAAAAAABw"},"key":"retention.ms","value":"1"},
        {"type":"config_changed","resource":"cluster_default","key":"num.partitions","value":null},
        {"type":"producer_ids_reserved","end":1000},
        {"type":"leader_epochs_raised"},
        {"type":"topic_deleted","id":"AAAAAAAAAAAAAAAAAAAABw"}]}"#;

    /// A version 2 record. Every later release must be able to read it.
    const GOLDEN_V2: &str = r#"{"version":2,"oldest_reader":2,"changes":[
        {"type":"acl_created","acl":{
            "pattern":{"resource_type":"transactional_id","pattern_type":"prefixed","name":"shop-"},
            "entry":{"principal":"User:ann","host":"*","operation":"describe_configs","permission":"deny"}}},
        {"type":"acl_deleted","acl":{
            "pattern":{"resource_type":"topic","pattern_type":"literal","name":"*"},
            "entry":{"principal":"User:*","host":"10.0.0.1","operation":"all","permission":"allow"}}},
        {"type":"scram_credential_changed","user":"ann","mechanism":"SCRAM-SHA-512",
            "credential":{"salt":"01","iterations":4096,"stored_key":"02","server_key":"ff"}},
        {"type":"scram_credential_changed","user":"bob","mechanism":"SCRAM-SHA-256","credential":null},
        {"type":"quota_changed","entity":{"user":{"named":"ann"},"client_id":"default"},
            "key":"producer_byte_rate","limit":1024.0},
        {"type":"quota_changed","entity":{"user":"default","client_id":null},
            "key":"request_percentage","limit":null}]}"#;

    /// A version 3 record. Every later release must be able to read it.
    const GOLDEN_V3: &str = r#"{"version":3,"oldest_reader":3,"changes":[
        {"type":"moved_to_quorum"},
        {"type":"quorum_formed","quorum_id":"q"},
        {"type":"broker_changed","id":1,"broker":{"epoch":4,"status":"shut_down","awaits_replicas":true,
            "registration":{"incarnation":9,"directory_id":"d","listeners":{"PLAINTEXT":{"host":"a","port":9092}},
                "inter_broker":{"host":"a","port":9092},"rack":"r"}}},
        {"type":"broker_changed","id":2,"broker":null},
        {"type":"partition_changed","topic":"AAAAAAAAAAAAAAAAAAAABw","index":0,"state":{"replicas":[1,2,3,4],"isr":[1],
            "leader":1,"leader_epoch":2,"partition_epoch":5,"elr":[2],"last_known_elr":[3],"adding":[4],"removing":[3]}},
        {"type":"proposal_accepted","broker":1,"id":7}]}"#;

    #[test]
    fn a_record_is_written_in_the_oldest_version_that_has_its_changes() {
        let json = |bytes: &[u8]| serde_json::from_slice::<serde_json::Value>(bytes).unwrap();
        for golden in [GOLDEN_V1, GOLDEN_V2, GOLDEN_V3].map(str::as_bytes) {
            assert_eq!(json(&encode(&decode(golden).unwrap())), json(golden));
        }
    }

    #[test]
    fn a_record_of_version_1_stays_readable_and_round_trips() {
        let changes = decode(GOLDEN_V1.as_bytes()).unwrap();
        assert_eq!(changes.len(), 7);
        assert_eq!(decode(&encode(&changes)).unwrap(), changes);
    }

    #[test]
    fn record_for_newer_readers_is_rejected_before_parsing_changes() {
        let newer = br#"{"version":9,"oldest_reader":4,"changes":[{"type":"moon_phase"}]}"#;
        assert!(matches!(decode(newer), Err(ChangeError::TooNew { version: 9, oldest_reader: 4 })));
    }

    #[test]
    fn a_malformed_record_is_rejected() {
        for damaged in
            [&b""[..], b"{}", b"null", b"{\"version\":1,\"oldest_reader\":1,\"changes\":[{\"type\":\"x\"}]}"]
        {
            assert!(matches!(decode(damaged), Err(ChangeError::Malformed(_))));
        }
    }
}
