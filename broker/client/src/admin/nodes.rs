//! Admin calls on the members of a cluster: the registered brokers, and the voters of the metadata quorum.

use tidemill_protocol::messages::describe_cluster::DescribeClusterRequest;
use tidemill_protocol::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumRequestPartitionData, DescribeQuorumRequestTopicData, ReplicaState,
};
use tidemill_protocol::messages::raft_voter::{
    AddRaftVoterRequest, RaftVoterResponse, RemoveRaftVoterRequest,
};
use tidemill_protocol::messages::unregister_broker::UnregisterBrokerRequest;
use tidemill_protocol::{ErrorCode, Message, unlisted};

use super::handle::{call_error, metadata_request};
use super::{Admin, AdminError};
use crate::cluster::{BrokerMetadata, Lane};
use crate::network::within;

/// First DescribeCluster version that lists fenced brokers (KIP-1073).
const FENCED_SINCE: i16 = 2;

/// A broker that the controller knows.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RegisteredBroker {
    /// Its id, address and rack.
    pub broker: BrokerMetadata,
    /// Whether it is down, cut off or starting.
    pub is_fenced: bool,
}

/// The state of the metadata quorum.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct QuorumDescription {
    /// The node id of the active controller.
    pub leader_id: i32,
    /// The term of the active controller.
    pub leader_epoch: i32,
    /// The voters.
    pub voters: Vec<QuorumReplica>,
    /// The other nodes that copy the metadata.
    pub observers: Vec<QuorumReplica>,
}

/// A node that copies the metadata log.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct QuorumReplica {
    /// `node.id`.
    pub node_id: i32,
    /// The number of committed entries that it lacks.
    pub lag: i64,
    /// The time since the leader last heard from it, in milliseconds; `None` if it never has.
    pub silent_ms: Option<i64>,
    /// The `HOST:PORT` of a voter's controller listener.
    pub address: Option<String>,
}

impl Admin {
    /// Returns the registered brokers. Clusters before Kafka 4.0 omit the fenced ones.
    ///
    /// # Errors
    /// [`AdminError`] if the request fails.
    pub async fn list_brokers(&self) -> Result<Vec<RegisteredBroker>, AdminError> {
        const SUBJECT: &str = "list brokers";
        let build = |version| DescribeClusterRequest {
            include_fenced_brokers: version >= FENCED_SINCE,
            ..Default::default()
        };
        let answer = within(self.request_any(SUBJECT, build)).await?;
        AdminError::check(SUBJECT, answer.error_code, answer.error_message)?;
        let brokers = answer.brokers.into_iter().map(|one| RegisteredBroker {
            broker: BrokerMetadata {
                node_id: one.broker_id,
                host: one.host,
                port: u16::try_from(one.port).unwrap_or(0),
                rack: one.rack,
            },
            is_fenced: one.is_fenced,
        });
        Ok(brokers.collect())
    }

    /// Removes a broker's registration.
    ///
    /// # Errors
    /// [`AdminError`] if the request fails, or if a Tidemill broker still has replicas.
    pub async fn unregister_broker(&self, broker_id: i32) -> Result<(), AdminError> {
        let subject = format!("broker {broker_id}");
        let answer =
            within(self.send_change(&subject, None, |_| UnregisterBrokerRequest { broker_id }, |_| None))
                .await?;
        AdminError::check(&subject, answer.error_code, answer.error_message)
    }

    /// Describes the metadata quorum.
    ///
    /// # Errors
    /// [`AdminError`] if the request fails; REQUEST_TIMED_OUT if there is no active controller.
    pub async fn describe_quorum(&self) -> Result<QuorumDescription, AdminError> {
        const SUBJECT: &str = "metadata quorum";
        let partitions = vec![DescribeQuorumRequestPartitionData { partition_index: 0 }];
        let topics =
            vec![DescribeQuorumRequestTopicData { topic_name: "__cluster_metadata".to_owned(), partitions }];
        let answer =
            within(self.request_any(SUBJECT, |_| DescribeQuorumRequest { topics: topics.clone() })).await?;
        AdminError::check(SUBJECT, answer.error_code, answer.error_message)?;
        let log = answer.topics.into_iter().flat_map(|topic| topic.partitions).next();
        let missing = AdminError::Refused {
            subject: SUBJECT.to_owned(),
            code: ErrorCode::UnknownTopicOrPartition,
            message: None,
        };
        let log = log.ok_or(missing)?;
        AdminError::check(SUBJECT, log.error_code, log.error_message)?;
        // The leader's own entry has the time of the response, on the same clock as the others.
        let now_ms = log.current_voters.iter().map(|voter| voter.last_fetch_timestamp).max().unwrap_or(0);
        let replica = |state: ReplicaState| {
            let listener = answer
                .nodes
                .iter()
                .find(|node| node.node_id == state.replica_id)
                .and_then(|node| node.listeners.first());
            QuorumReplica {
                node_id: state.replica_id,
                lag: log.high_watermark.saturating_sub(state.log_end_offset).max(0),
                silent_ms: (state.last_fetch_timestamp >= 0)
                    .then(|| now_ms.saturating_sub(state.last_fetch_timestamp).max(0)),
                address: listener.map(|listener| format!("{}:{}", listener.host, listener.port)),
            }
        };
        let voters = log.current_voters.into_iter().map(replica).collect();
        Ok(QuorumDescription {
            leader_id: log.leader_id,
            leader_epoch: log.leader_epoch,
            voters,
            observers: log.observers.into_iter().map(replica).collect(),
        })
    }

    /// Makes a running controller of a Tidemill cluster a voter.
    ///
    /// # Errors
    /// [`AdminError`] if the request fails.
    pub async fn add_voter(&self, voter_id: i32) -> Result<(), AdminError> {
        let request = AddRaftVoterRequest {
            cluster_id: None,
            timeout_ms: self.timeout_ms(),
            voter_id,
            ..Default::default()
        };
        within(self.change_voters(voter_id, unlisted::ADD_RAFT_VOTER, &request)).await
    }

    /// Removes a voter from the quorum of a Tidemill cluster.
    ///
    /// # Errors
    /// [`AdminError`] if the request fails.
    pub async fn remove_voter(&self, voter_id: i32) -> Result<(), AdminError> {
        let request = RemoveRaftVoterRequest { cluster_id: None, voter_id, ..Default::default() };
        within(self.change_voters(voter_id, unlisted::REMOVE_RAFT_VOTER, &request)).await
    }

    async fn change_voters(
        &self,
        voter_id: i32,
        api_key: i16,
        request: &impl Message,
    ) -> Result<(), AdminError> {
        let subject = format!("voter {voter_id}");
        let node = self.request_any(&subject, |_| metadata_request(&[])).await?.controller_id;
        self.ensure_node_known(node).await;
        let call = async {
            let channel = self.cluster.channel(node, Lane::Control).await?;
            channel.call_unlisted::<RaftVoterResponse>(api_key, request, self.cluster.request_timeout()).await
        };
        let answer = call.await.map_err(|error| call_error(&subject, error))?;
        AdminError::check(&subject, answer.error_code, answer.error_message)
    }
}
