//! Admin calls that create, list and delete ACLs (KIP-140).

use tidemill_access::{
    AclBinding, AclEntry, AclFilter, AclOperation, PatternType, Permission, ResourcePattern, ResourceType,
};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::create_acls::{AclCreation, CreateAclsRequest};
use tidemill_protocol::messages::delete_acls::{DeleteAclsFilter, DeleteAclsMatchingAcl, DeleteAclsRequest};
use tidemill_protocol::messages::describe_acls::DescribeAclsRequest;

use super::{Admin, AdminError, ItemResults};
use crate::network::within;

impl Admin {
    /// Creates ACLs. Creating an existing ACL succeeds.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed. Each ACL has its own result.
    pub async fn create_acls(
        &self,
        acls: Vec<AclBinding>,
    ) -> Result<ItemResults<AclBinding, ()>, AdminError> {
        const SUBJECT: &str = "create ACLs";
        let creation = |AclBinding { pattern, entry }: &AclBinding| AclCreation {
            resource_type: pattern.resource_type.code(),
            resource_name: pattern.name.clone(),
            resource_pattern_type: pattern.pattern_type.code(),
            principal: entry.principal.clone(),
            host: entry.host.clone(),
            operation: entry.operation.code(),
            permission_type: entry.permission.code(),
        };
        let request = CreateAclsRequest { creations: acls.iter().map(creation).collect() };
        let sent = self.send_change(
            SUBJECT,
            None,
            |_| request.clone(),
            |response| Some(response.results.first()?.error_code),
        );
        let results = within(sent).await?.results.into_iter();
        let results =
            results.map(|result| AdminError::check(SUBJECT, result.error_code, result.error_message));
        Ok(acls.into_iter().zip(results).collect())
    }

    /// Lists the ACLs that `filter` selects.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed, with `SECURITY_DISABLED` if the cluster has no authorizer.
    pub async fn describe_acls(&self, filter: &AclFilter) -> Result<Vec<AclBinding>, AdminError> {
        const SUBJECT: &str = "describe ACLs";
        let codes = filter.codes();
        let request = DescribeAclsRequest {
            resource_type_filter: codes.resource_type,
            resource_name_filter: filter.name.clone(),
            pattern_type_filter: codes.pattern_type,
            principal_filter: filter.principal.clone(),
            host_filter: filter.host.clone(),
            operation: codes.operation,
            permission_type: codes.permission,
        };
        let response = within(self.request_any(SUBJECT, |_| request.clone())).await?;
        AdminError::check(SUBJECT, response.error_code, response.error_message)?;
        let acls = response.resources.into_iter().flat_map(|resource| {
            resource.acls.into_iter().map(move |acl| DeleteAclsMatchingAcl {
                resource_type: resource.resource_type,
                resource_name: resource.resource_name.clone(),
                pattern_type: resource.pattern_type,
                principal: acl.principal,
                host: acl.host,
                operation: acl.operation,
                permission_type: acl.permission_type,
                ..DeleteAclsMatchingAcl::default()
            })
        });
        bindings(SUBJECT, acls)
    }

    /// Deletes the ACLs that any of `filters` selects, and returns them.
    ///
    /// # Errors
    /// [`AdminError`] if the call, a filter or a deletion failed. Other ACLs may then have been deleted.
    pub async fn delete_acls(&self, filters: &[AclFilter]) -> Result<Vec<AclBinding>, AdminError> {
        const SUBJECT: &str = "delete ACLs";
        let filter = |filter: &AclFilter| DeleteAclsFilter {
            resource_type_filter: filter.codes().resource_type,
            resource_name_filter: filter.name.clone(),
            pattern_type_filter: filter.codes().pattern_type,
            principal_filter: filter.principal.clone(),
            host_filter: filter.host.clone(),
            operation: filter.codes().operation,
            permission_type: filter.codes().permission,
        };
        let request = DeleteAclsRequest { filters: filters.iter().map(filter).collect() };
        let sent = self.send_change(
            SUBJECT,
            None,
            |_| request.clone(),
            |response| Some(response.filter_results.first()?.error_code),
        );
        let mut deleted = Vec::new();
        for result in within(sent).await?.filter_results {
            AdminError::check(SUBJECT, result.error_code, result.error_message)?;
            deleted.extend(bindings(SUBJECT, result.matching_acls.into_iter())?);
        }
        deleted.sort();
        deleted.dedup();
        Ok(deleted)
    }
}

/// Converts ACLs from their protocol form.
fn bindings(
    subject: &str,
    acls: impl Iterator<Item = DeleteAclsMatchingAcl>,
) -> Result<Vec<AclBinding>, AdminError> {
    // Skipping such an ACL could drop a DENY.
    let unknown = |error: tidemill_access::UnknownValue| AdminError::Refused {
        subject: subject.to_owned(),
        code: ErrorCode::UnsupportedVersion,
        message: Some(format!("the cluster has an ACL with an {error}")),
    };
    let binding = |acl: DeleteAclsMatchingAcl| {
        AdminError::check(subject, acl.error_code, acl.error_message)?;
        let pattern = ResourcePattern {
            resource_type: ResourceType::from_code(acl.resource_type).map_err(unknown)?,
            pattern_type: PatternType::from_code(acl.pattern_type).map_err(unknown)?,
            name: acl.resource_name,
        };
        let entry = AclEntry {
            principal: acl.principal,
            host: acl.host,
            operation: AclOperation::from_code(acl.operation).map_err(unknown)?,
            permission: Permission::from_code(acl.permission_type).map_err(unknown)?,
        };
        Ok(AclBinding { pattern, entry })
    };
    acls.map(binding).collect()
}
