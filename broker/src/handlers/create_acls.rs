//! CreateAcls (KIP-140). Without an authorizer it fails with SECURITY_DISABLED, because the ACLs would not be enforced.

use std::net::IpAddr;
use std::ops::RangeInclusive;

use tidemill_access::{
    AclBinding, AclEntry, AclOperation, CLUSTER_NAME, PatternType, Permission, ResourcePattern, ResourceType,
    WILDCARD,
};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::create_acls::{
    AclCreation, AclCreationResult, CreateAclsRequest, CreateAclsResponse,
};

use super::RequestContext;
use super::refusal::{ApiError, code_and_message, commit_entries};
use crate::broker_state::BrokerState;
use crate::catalog::change::Change;

pub(super) const VERSIONS: RangeInclusive<i16> = 1..=3;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: CreateAclsRequest,
) -> CreateAclsResponse {
    let allowed = context
        .authorize_cluster(AclOperation::Alter)
        .map_err(ApiError::from)
        .and(require_authorizer(broker));
    let created = commit_entries(broker, &request.creations, |_, creation| {
        allowed.clone()?;
        Ok((vec![Change::AclCreated { acl: binding(creation)? }], ()))
    })
    .await;
    let results = created.into_iter().map(code_and_message);
    let results = results.map(|(error_code, error_message)| AclCreationResult { error_code, error_message });
    CreateAclsResponse { results: results.collect(), ..CreateAclsResponse::default() }
}

pub(super) fn require_authorizer(broker: &BrokerState) -> Result<(), ApiError> {
    let missing = || {
        ApiError::new(ErrorCode::SecurityDisabled, "the broker has no authorizer; set authorizer.class.name")
    };
    broker.policy.as_ref().map(drop).ok_or_else(missing)
}

fn binding(creation: &AclCreation) -> Result<AclBinding, ApiError> {
    let pattern = ResourcePattern {
        resource_type: ResourceType::from_code(creation.resource_type).map_err(ApiError::invalid)?,
        pattern_type: PatternType::from_code(creation.resource_pattern_type).map_err(ApiError::invalid)?,
        name: creation.resource_name.clone(),
    };
    let entry = AclEntry {
        principal: creation.principal.clone(),
        host: creation.host.clone(),
        operation: AclOperation::from_code(creation.operation).map_err(ApiError::invalid)?,
        permission: Permission::from_code(creation.permission_type).map_err(ApiError::invalid)?,
    };
    if pattern.name.is_empty() {
        return Err(ApiError::invalid("the resource name is empty"));
    }
    if pattern.resource_type == ResourceType::Cluster && pattern.name != CLUSTER_NAME {
        return Err(ApiError::invalid(format!("the name of the cluster resource must be {CLUSTER_NAME}")));
    }
    if !entry.principal.contains(':') {
        return Err(ApiError::invalid(format!(
            "the principal {:?} has no type; write User:name",
            entry.principal
        )));
    }
    // Kafka stores any host, but a DENY for a host name or a network would silently deny nothing.
    if entry.permission == Permission::Deny && entry.host != WILDCARD && entry.host.parse::<IpAddr>().is_err()
    {
        return Err(ApiError::invalid(format!("the host {:?} is neither an IP address nor *", entry.host)));
    }
    Ok(AclBinding { pattern, entry })
}
