//! The cluster's part of the metadata: registered brokers, and the replicas and leader of each partition.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The replicas of a partition and their roles.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PartitionImage {
    /// The first one is the preferred leader.
    pub(crate) replicas: Vec<i32>,
    /// The in-sync replicas. The high watermark advances only to an offset that all of them have reached.
    pub(crate) isr: Vec<i32>,
    /// A member of the ISR; `None` if the partition is offline.
    pub(crate) leader: Option<i32>,
    /// Increases when the leader changes, or a follower gives up its log.
    pub(crate) leader_epoch: i32,
    /// Increases with every change.
    pub(crate) partition_epoch: i32,
    /// The eligible leader replicas (KIP-966). They left the ISR when it fell below `min.insync.replicas`, which stops the
    /// high watermark, so they still have every committed record.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) elr: Vec<i32>,
    /// Replicas that were eligible until an unclean shutdown, in which they may have lost unsynced records.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) last_known_elr: Vec<i32>,
    /// After a recovery of the quorum, the number of logs in `last_known_elr` among which one has every committed record.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) required_logs: usize,
    /// Replicas that a reassignment is adding.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) adding: Vec<i32>,
    /// Replicas that a reassignment will remove when it completes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) removing: Vec<i32>,
}

impl PartitionImage {
    /// Creates an empty partition, whose replicas are all in sync.
    pub(crate) fn new(replicas: Vec<i32>, leader_epoch: i32) -> Self {
        Self {
            isr: replicas.clone(),
            leader: replicas.first().copied(),
            replicas,
            leader_epoch,
            partition_epoch: 0,
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            required_logs: 0,
            adding: Vec::new(),
            removing: Vec::new(),
        }
    }

    /// Returns the number of replicas, without those that a reassignment is adding.
    pub(crate) fn replication_factor(&self) -> usize {
        self.replicas.len() - self.adding.len()
    }

    /// Returns whether every replica but `broker` is still being added, and has never been in sync.
    pub(crate) fn is_only_copy(&self, broker: i32) -> bool {
        let mut eligible = self.isr.iter().chain(&self.elr).chain(&self.last_known_elr);
        without(&self.replicas, &self.adding) == [broker] && eligible.all(|replica| *replica == broker)
    }

    /// Caps a topic's `min.insync.replicas` at the replication factor, as Kafka does.
    pub(crate) fn min_isr(&self, configured: usize) -> usize {
        configured.min(self.replication_factor())
    }

    pub(crate) fn is_reassigning(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }

    /// Returns the replicas after the current reassignment, if there is one.
    pub(crate) fn target_replicas(&self) -> Vec<i32> {
        without(&self.replicas, &self.removing)
    }
}

fn is_zero(count: &usize) -> bool {
    *count == 0
}

/// Returns the elements of `brokers` that are not in `excluded`, in order.
pub(crate) fn without(brokers: &[i32], excluded: &[i32]) -> Vec<i32> {
    brokers.iter().copied().filter(|broker| !excluded.contains(broker)).collect()
}

/// A registered broker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BrokerImage {
    /// The metadata offset of the registration.
    pub(crate) epoch: i64,
    pub(crate) registration: Registration,
    pub(crate) status: BrokerStatus,
    /// The latest epoch in which the broker was active with this directory. Release 0.2 does not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) active_epoch: Option<i64>,
    /// Set from the first registration until `auto.partition.rebalance.enable` has given the broker its share.
    #[serde(default)]
    pub(crate) awaits_replicas: bool,
}

/// The facts that a broker process reports when it registers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Registration {
    /// Differs for every start of the process.
    pub(crate) incarnation: u64,
    /// Differs for every data directory.
    pub(crate) directory_id: String,
    /// The advertised address of each listener, by name.
    pub(crate) listeners: std::collections::BTreeMap<String, Address>,
    /// The advertised address of the inter-broker listener.
    pub(crate) inter_broker: Address,
    pub(crate) rack: Option<String>,
}

/// Whether a broker may lead partitions and be in an ISR.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum BrokerStatus {
    Active,
    /// It is starting, or its session has expired. A heartbeat can make it active.
    Fenced,
    /// It has shut down in a controlled way, and stays fenced until it registers again.
    ShutDown,
}

/// The host and port of a listener.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Address {
    pub(crate) host: String,
    pub(crate) port: u16,
}

impl Address {
    /// Parses `host:port`. An IPv6 address is in brackets.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (host, port) = text.trim().rsplit_once(':')?;
        let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
        Some(Self { host: host.to_owned(), port: port.parse().ok()? })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') {
            write!(formatter, "[{host}]:{port}")
        } else {
            write!(formatter, "{host}:{port}")
        }
    }
}
