//! DeleteAcls (KIP-140): deletes and returns the ACLs that each filter selects.

use std::ops::RangeInclusive;

use tidemill_access::{AclBinding, AclFilter, AclOperation, FilterCodes};
use tidemill_protocol::messages::delete_acls::{
    DeleteAclsFilter, DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsRequest, DeleteAclsResponse,
};

use super::RequestContext;
use super::create_acls::require_authorizer;
use super::refusal::{ApiError, commit_entries};
use crate::broker_state::BrokerState;
use crate::catalog::change::Change;

pub(super) const VERSIONS: RangeInclusive<i16> = 1..=3;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: DeleteAclsRequest,
) -> DeleteAclsResponse {
    let allowed = context
        .authorize_cluster(AclOperation::Alter)
        .map_err(ApiError::from)
        .and(require_authorizer(broker));
    let deleted = commit_entries(broker, &request.filters, |image, wanted| {
        allowed.clone()?;
        let filter = filter(wanted)?;
        let acls: Vec<AclBinding> = image.security().acls.iter().filter(|acl| filter.matches(acl)).collect();
        Ok((acls.iter().cloned().map(|acl| Change::AclDeleted { acl }).collect(), acls))
    })
    .await;
    let filter_results = deleted.into_iter().map(|deleted| match deleted {
        Ok(acls) => DeleteAclsFilterResult {
            error_code: 0,
            error_message: None,
            matching_acls: acls.into_iter().map(matching_acl).collect(),
        },
        Err(refusal) => DeleteAclsFilterResult {
            error_code: refusal.error.code(),
            error_message: Some(refusal.message),
            matching_acls: Vec::new(),
        },
    });
    DeleteAclsResponse { filter_results: filter_results.collect(), ..DeleteAclsResponse::default() }
}

fn filter(wanted: &DeleteAclsFilter) -> Result<AclFilter, ApiError> {
    let codes = FilterCodes {
        resource_type: wanted.resource_type_filter,
        pattern_type: wanted.pattern_type_filter,
        operation: wanted.operation,
        permission: wanted.permission_type,
    };
    let mut filter = AclFilter::from_codes(codes).map_err(ApiError::invalid)?;
    filter.name.clone_from(&wanted.resource_name_filter);
    filter.principal.clone_from(&wanted.principal_filter);
    filter.host.clone_from(&wanted.host_filter);
    Ok(filter)
}

fn matching_acl(AclBinding { pattern, entry }: AclBinding) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl {
        error_code: 0,
        error_message: None,
        resource_type: pattern.resource_type.code(),
        resource_name: pattern.name,
        pattern_type: pattern.pattern_type.code(),
        principal: entry.principal,
        host: entry.host,
        operation: entry.operation.code(),
        permission_type: entry.permission.code(),
    }
}
