//! SCRAM users and ACLs.

use std::collections::BTreeMap;

use axum::extract::Path;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tidemill_client::acl::{AclBinding, AclEntry, AclFilter, PatternFilter, ResourcePattern};
use tidemill_client::{SaltedPassword, ScramHash};

use crate::error::{ApiError, ApiResult, blocking, changed, ok, parse};
use crate::session::Session;

pub(super) async fn users(Session(user): Session) -> ApiResult {
    let mut users = BTreeMap::<String, Vec<&str>>::new();
    for listing in user.admin.list_scram_credentials().await? {
        users.entry(listing.user).or_default().push(listing.mechanism.mechanism());
    }
    ok(&users.iter().map(|(name, mechanisms)| json!({ "name": name, "mechanisms": mechanisms })).collect())
}

/// The body is the password, as a JSON string.
pub(super) async fn set_password(Session(user): Session, Path(name): Path<String>, body: Bytes) -> ApiResult {
    let password: String = parse(&body)?;
    if password.is_empty() {
        return Err(ApiError::invalid("the password must not be empty"));
    }
    let salt = move || {
        Ok(ScramHash::ALL.map(|hash| SaltedPassword::new(hash, &password, ScramHash::DEFAULT_ITERATIONS)))
    };
    for salted in blocking(salt).await? {
        user.admin.set_scram_credential(&name, &salted).await?;
    }
    ok(&json!({}))
}

pub(super) async fn delete_user(Session(user): Session, Path(name): Path<String>) -> ApiResult {
    for listing in
        user.admin.list_scram_credentials().await?.into_iter().filter(|listing| listing.user == name)
    {
        user.admin.delete_scram_credential(&name, listing.mechanism).await?;
    }
    ok(&json!({}))
}

/// An ACL, with the names of its enumerations.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Acl {
    principal: String,
    permission: String,
    operation: String,
    resource_type: String,
    pattern_type: String,
    name: String,
    host: String,
}

impl Acl {
    fn of(AclBinding { pattern, entry }: AclBinding) -> Self {
        Self {
            principal: entry.principal,
            permission: entry.permission.to_string(),
            operation: entry.operation.to_string(),
            resource_type: pattern.resource_type.to_string(),
            pattern_type: pattern.pattern_type.to_string(),
            name: pattern.name,
            host: entry.host,
        }
    }

    fn into_binding(self) -> ApiResult<AclBinding> {
        let pattern = ResourcePattern {
            resource_type: self.resource_type.parse().map_err(ApiError::invalid)?,
            pattern_type: self.pattern_type.parse().map_err(ApiError::invalid)?,
            name: self.name,
        };
        let entry = AclEntry {
            principal: self.principal,
            host: self.host,
            operation: self.operation.parse().map_err(ApiError::invalid)?,
            permission: self.permission.parse().map_err(ApiError::invalid)?,
        };
        Ok(AclBinding { pattern, entry })
    }
}

pub(super) async fn acls(Session(user): Session) -> ApiResult {
    let mut acls = user.admin.describe_acls(&AclFilter::default()).await?;
    acls.sort();
    ok(&json!(acls.into_iter().map(Acl::of).collect::<Vec<_>>()))
}

pub(super) async fn add_acl(Session(user): Session, body: Bytes) -> ApiResult {
    changed(user.admin.create_acls(vec![parse::<Acl>(&body)?.into_binding()?]).await?)
}

pub(super) async fn delete_acl(Session(user): Session, body: Bytes) -> ApiResult {
    let AclBinding { pattern, entry } = parse::<Acl>(&body)?.into_binding()?;
    let mut filter = AclFilter::default();
    filter.resource_type = Some(pattern.resource_type);
    filter.name = Some(pattern.name);
    filter.pattern = PatternFilter::Only(pattern.pattern_type);
    filter.principal = Some(entry.principal);
    filter.host = Some(entry.host);
    filter.operation = Some(entry.operation);
    filter.permission = Some(entry.permission);
    user.admin.delete_acls(&[filter]).await?;
    ok(&json!({}))
}
