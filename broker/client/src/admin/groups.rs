//! Admin calls that list, describe and delete groups, and remove their members.

use std::time::Duration;

use bytes::Bytes;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::consumer_group_describe::{
    self, ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse,
};
use tidemill_protocol::messages::delete_groups::DeleteGroupsRequest;
use tidemill_protocol::messages::describe_groups::{DescribeGroupsRequest, DescribedGroup};
use tidemill_protocol::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse, MemberIdentity};
use tidemill_protocol::messages::list_groups::ListGroupsRequest;

use super::{Admin, AdminError, ItemResults};
use crate::connection::CallError;
use crate::consumer::decode_assignment;
use crate::network::within;
use crate::{ConsumerGroupMetadata, TopicPartition};

/// A group as returned by [`Admin::list_groups`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupListing {
    /// `group.id`.
    pub group_id: String,
    /// The protocol type, such as `consumer` or `connect`.
    pub protocol_type: String,
    /// State, for example `Stable`; empty if the broker does not report it.
    pub state: String,
    /// Type, for example `classic`; empty if the broker does not report it.
    pub group_type: String,
}

/// The state and members of a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupDescription {
    /// `group.id`.
    pub group_id: String,
    /// State, for example `Stable` or `Dead`.
    pub state: String,
    /// The protocol type, such as `consumer` or `connect`.
    pub protocol_type: String,
    /// Assignor in use.
    pub assignor: String,
    /// Members.
    pub members: Vec<GroupMember>,
}

/// A member of a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupMember {
    /// Member id.
    pub member_id: String,
    /// `group.instance.id` of a static member.
    pub group_instance_id: Option<String>,
    /// `client.id`.
    pub client_id: String,
    /// The host that the member connects from.
    pub client_host: String,
    /// The assigned partitions; empty unless the protocol type is `consumer`.
    pub assignment: Vec<TopicPartition>,
    /// The serialized assignment; may be empty in a group of the consumer protocol.
    pub assignment_bytes: Bytes,
}

impl Admin {
    /// Lists the groups of all brokers, sorted by id.
    ///
    /// # Errors
    /// [`AdminError`] if a broker did not respond.
    pub async fn list_groups(&self) -> Result<Vec<GroupListing>, AdminError> {
        within(self.list_groups_of_all()).await
    }

    async fn list_groups_of_all(&self) -> Result<Vec<GroupListing>, AdminError> {
        let cluster = self.describe_cluster().await?;
        let mut groups = Vec::new();
        for broker in cluster.brokers {
            let subject = format!("groups of broker {}", broker.node_id);
            let answer = self
                .request_node(
                    &subject,
                    broker.node_id,
                    |_| ListGroupsRequest::default(),
                    |answer| answer.error_code,
                )
                .await?;
            AdminError::check(&subject, answer.error_code, None)?;
            groups.extend(answer.groups.into_iter().map(|group| GroupListing {
                group_id: group.group_id,
                protocol_type: group.protocol_type,
                state: group.group_state,
                group_type: group.group_type,
            }));
        }
        groups.sort_unstable_by(|one, other| one.group_id.cmp(&other.group_id));
        groups.dedup_by(|one, other| one.group_id == other.group_id);
        Ok(groups)
    }

    /// Describes groups.
    ///
    /// # Errors
    /// [`AdminError`] if a coordinator could not be reached. Each group has its own result.
    pub async fn describe_groups(
        &self,
        groups: &[&str],
    ) -> Result<ItemResults<String, GroupDescription>, AdminError> {
        within(async {
            let mut results = Vec::with_capacity(groups.len());
            for group in groups {
                let request = DescribeGroupsRequest {
                    groups: vec![(*group).to_owned()],
                    include_authorized_operations: false,
                };
                let first_code =
                    |answer: &<DescribeGroupsRequest as tidemill_protocol::Request>::Response| {
                        answer.groups.first().map_or(0, |group| group.error_code)
                    };
                let answer = self.request_coordinator(group, |_| request.clone(), first_code).await?;
                for row in answer.groups {
                    let is_unknown =
                        row.error_code == ErrorCode::GroupIdNotFound.code() || row.group_state == "Dead";
                    let other = if is_unknown { self.describe_consumer_group(group).await? } else { None };
                    results.push((row.group_id.clone(), other.unwrap_or_else(|| described(row))));
                }
            }
            Ok(results)
        })
        .await
    }

    /// Apache Kafka describes a group of the consumer protocol only through this request. Returns `None` for any other group.
    async fn describe_consumer_group(
        &self,
        group: &str,
    ) -> Result<Option<Result<GroupDescription, AdminError>>, AdminError> {
        let request = ConsumerGroupDescribeRequest {
            group_ids: vec![group.to_owned()],
            include_authorized_operations: false,
        };
        let first_code = |answer: &ConsumerGroupDescribeResponse| {
            answer.groups.first().map_or(0, |group| group.error_code)
        };
        let answer = match self.request_coordinator(group, |_| request.clone(), first_code).await {
            Err(AdminError::Call { source: CallError::Unsupported { .. }, .. }) => return Ok(None),
            answer => answer?,
        };
        let absent = [ErrorCode::GroupIdNotFound, ErrorCode::UnsupportedVersion].map(ErrorCode::code);
        Ok(answer.groups.into_iter().find(|row| !absent.contains(&row.error_code)).map(described_consumers))
    }

    /// Removes a static member whose consumer has closed, so that its group does not wait for the session timeout.
    ///
    /// # Errors
    /// [`AdminError`] if the coordinator does not respond within `timeout`, or if the member is gone, is replaced
    /// or has never joined.
    pub async fn remove_static_member(
        &self,
        member: &ConsumerGroupMetadata,
        timeout: Duration,
    ) -> Result<(), AdminError> {
        let subject = format!("member {} of group {}", member.member_id, member.group_id);
        // Without a member id, the coordinator would remove whichever member has the instance id now.
        if member.member_id.is_empty() {
            return AdminError::check(&subject, ErrorCode::UnknownMemberId.code(), None);
        }
        let identity = MemberIdentity {
            member_id: member.member_id.clone(),
            group_instance_id: member.group_instance_id.clone(),
            reason: None,
        };
        let request = LeaveGroupRequest {
            group_id: member.group_id.to_string(),
            member_id: String::new(),
            members: vec![identity],
        };
        let code_of = |answer: &LeaveGroupResponse| match answer.error_code {
            0 => answer.members.first().map_or(0, |member| member.error_code),
            code => code,
        };
        let leaving = self.request_coordinator(&member.group_id, |_| request.clone(), code_of);
        match within(async { tokio::time::timeout(timeout, leaving).await }).await {
            Ok(answer) => AdminError::check(&subject, code_of(&answer?), None),
            Err(elapsed) => Err(AdminError::Timeout { subject, timeout, last: elapsed.to_string() }),
        }
    }

    /// Deletes groups that have no members, with their offsets.
    ///
    /// # Errors
    /// [`AdminError`] if a coordinator could not be reached. Each group has its own result.
    pub async fn delete_groups(&self, groups: &[&str]) -> Result<ItemResults<String, ()>, AdminError> {
        within(async {
            let mut results = Vec::with_capacity(groups.len());
            for group in groups {
                let request = DeleteGroupsRequest { groups_names: vec![(*group).to_owned()] };
                let first_code = |answer: &<DeleteGroupsRequest as tidemill_protocol::Request>::Response| {
                    answer.results.first().map_or(0, |group| group.error_code)
                };
                let answer = self.request_coordinator(group, |_| request.clone(), first_code).await?;
                results.extend(answer.results.into_iter().map(|row| {
                    let result = AdminError::check(&format!("group {}", row.group_id), row.error_code, None);
                    (row.group_id, result)
                }));
            }
            Ok(results)
        })
        .await
    }
}

fn described(group: DescribedGroup) -> Result<GroupDescription, AdminError> {
    AdminError::check(&format!("group {}", group.group_id), group.error_code, group.error_message)?;
    let of_consumers = group.protocol_type == "consumer";
    let members = group.members.into_iter().map(|member| GroupMember {
        member_id: member.member_id,
        group_instance_id: member.group_instance_id,
        client_id: member.client_id,
        client_host: member.client_host,
        assignment: if of_consumers {
            decode_assignment(member.member_assignment.clone()).map(|found| found.0).unwrap_or_default()
        } else {
            Vec::new()
        },
        assignment_bytes: member.member_assignment,
    });
    Ok(GroupDescription {
        members: members.collect(),
        group_id: group.group_id,
        state: group.group_state,
        protocol_type: group.protocol_type,
        assignor: group.protocol_data,
    })
}

fn described_consumers(
    group: consumer_group_describe::DescribedGroup,
) -> Result<GroupDescription, AdminError> {
    AdminError::check(&format!("group {}", group.group_id), group.error_code, group.error_message)?;
    let of_topic = |topic: consumer_group_describe::TopicPartitions| {
        topic.partitions.into_iter().map(move |partition| TopicPartition::new(&*topic.topic_name, partition))
    };
    let members = group.members.into_iter().map(|member| GroupMember {
        member_id: member.member_id,
        group_instance_id: member.instance_id,
        client_id: member.client_id,
        client_host: member.client_host,
        assignment: member.assignment.topic_partitions.into_iter().flat_map(of_topic).collect(),
        assignment_bytes: Bytes::new(),
    });
    Ok(GroupDescription {
        members: members.collect(),
        group_id: group.group_id,
        state: group.group_state,
        protocol_type: "consumer".to_owned(),
        assignor: group.assignor_name,
    })
}
