//! DescribeAcls (KIP-140): the ACLs that a filter selects, grouped by resource pattern.

use std::ops::RangeInclusive;

use tidemill_access::{AclBinding, AclFilter, AclOperation, FilterCodes};
use tidemill_protocol::messages::describe_acls::{
    AclDescription, DescribeAclsRequest, DescribeAclsResource, DescribeAclsResponse,
};

use super::RequestContext;
use super::create_acls::require_authorizer;
use super::refusal::ApiError;
use crate::broker_state::BrokerState;

pub(super) const VERSIONS: RangeInclusive<i16> = 1..=3;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: DescribeAclsRequest,
) -> DescribeAclsResponse {
    match find(broker, context, request) {
        Ok(acls) => DescribeAclsResponse {
            resources: acls.chunk_by(|one, other| one.pattern == other.pattern).map(resource).collect(),
            error_message: None,
            ..DescribeAclsResponse::default()
        },
        Err(refusal) => DescribeAclsResponse {
            error_code: refusal.error.code(),
            error_message: Some(refusal.message),
            ..DescribeAclsResponse::default()
        },
    }
}

fn find(
    broker: &BrokerState,
    context: &RequestContext,
    request: DescribeAclsRequest,
) -> Result<Vec<AclBinding>, ApiError> {
    context.authorize_cluster(AclOperation::Describe)?;
    require_authorizer(broker)?;
    let codes = FilterCodes {
        resource_type: request.resource_type_filter,
        pattern_type: request.pattern_type_filter,
        operation: request.operation,
        permission: request.permission_type,
    };
    // As in Kafka, a value from a newer client selects nothing.
    let Ok(mut filter) = AclFilter::from_codes(codes) else { return Ok(Vec::new()) };
    filter.name = request.resource_name_filter;
    filter.principal = request.principal_filter;
    filter.host = request.host_filter;
    Ok(broker.metadata.image().security().acls.iter().filter(|acl| filter.matches(acl)).collect())
}

/// `acls` is not empty and has one pattern.
fn resource(acls: &[AclBinding]) -> DescribeAclsResource {
    let description = |AclBinding { entry, .. }: &AclBinding| AclDescription {
        principal: entry.principal.clone(),
        host: entry.host.clone(),
        operation: entry.operation.code(),
        permission_type: entry.permission.code(),
    };
    let pattern = &acls[0].pattern;
    DescribeAclsResource {
        resource_type: pattern.resource_type.code(),
        resource_name: pattern.name.clone(),
        pattern_type: pattern.pattern_type.code(),
        acls: acls.iter().map(description).collect(),
    }
}
