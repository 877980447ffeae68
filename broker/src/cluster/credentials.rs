//! The SCRAM users of a node that does not have the cluster's metadata yet, and the check that nodes cannot lock themselves
//! out.

use std::error::Error;

use tidemill_access::{
    AclBinding, AclEntry, AclOperation, CLUSTER_NAME, PatternType, Permission, ResourcePattern, ResourceType,
};
use tidemill_credentials::{SaltedPassword, ScramHash};

use super::health::Problem;
use super::node::Cluster;
use crate::catalog::change::Change;
use crate::catalog::image::MetadataImage;
use crate::catalog::metadata::Metadata;
use crate::config::properties::Properties;
use crate::peer::pool::Peers;
use crate::security::initial_users;
use crate::security::outgoing::Login;

type AnyError = Box<dyn Error + Send + Sync>;

/// A node's SCRAM login that the cluster would reject.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LoginError {
    #[error(
        "it logs in as {user}, but the cluster would have no {mechanism} credential for that user; add it to \
         sasl.scram.initial.credentials, or, if it was deleted, set it again on the standalone broker"
    )]
    UnknownUser { user: String, mechanism: &'static str },
    #[error(
        "it logs in as {user}, but the cluster would have another {mechanism} password for that user; correct \
         sasl.jaas.config, or the password on the standalone broker or in sasl.scram.initial.credentials"
    )]
    WrongPassword { user: String, mechanism: &'static str },
}

/// Checks that the users of `image` accept the login of `peers`, if it uses SCRAM.
pub(crate) fn check_login(peers: &Peers, image: &MetadataImage) -> Result<(), LoginError> {
    let credentials = peers.security().current();
    let Some(Login { scram: Some(hash), username, password }) = &credentials.login else { return Ok(()) };
    let user = username.clone();
    let mechanism = hash.mechanism();
    match image.security().credentials.get(username).and_then(|own| own.get(hash)) {
        Some(stored) if stored.is_of(*hash, password) => Ok(()),
        Some(_) => Err(LoginError::WrongPassword { user, mechanism }),
        None => Err(LoginError::UnknownUser { user, mechanism }),
    }
}

/// Returns the connections on which this node logs in to others.
fn outgoing(cluster: &Cluster) -> impl Iterator<Item = &Peers> {
    cluster.broker.iter().map(|role| &role.peers).chain([cluster.control.peers()])
}

/// Returns whether this node logs in to others with a SCRAM credential.
pub(crate) fn logs_in_with(cluster: &Cluster, user: &str, hash: ScramHash) -> bool {
    outgoing(cluster).any(|peers| {
        let credentials = peers.security().current();
        credentials.login.as_ref().is_some_and(|login| login.username == user && login.scram == Some(hash))
    })
}

/// Reports a login that `image` rejects. Open connections continue, so nothing else would fail before the next restart.
pub(super) fn report_rejected_login(cluster: &Cluster, image: &MetadataImage) {
    let Err(LoginError::UnknownUser { user, .. } | LoginError::WrongPassword { user, .. }) =
        outgoing(cluster).try_for_each(|peers| check_login(peers, image))
    else {
        return cluster.health.clear(Problem::Login);
    };
    let message = format!(
        "other nodes reject this node's login as {user}; set that user's password as in sasl.jaas.config, or restart all \
         nodes with the login of a super user that the cluster has"
    );
    cluster.health.report(Problem::Login, message);
}

/// Returns the metadata with which a standalone broker starts a cluster: its own, and the configured initial credentials
/// that it has never had. Fails if this node could not log in to that cluster.
pub(super) fn for_growth(
    metadata: &Metadata,
    fixed: &Properties,
    cluster: &Cluster,
) -> Result<MetadataImage, AnyError> {
    let past = metadata.past_credentials()?;
    let mut added = initial_users::changes(fixed)?;
    added.retain(|change| {
        !matches!(change, Change::ScramCredentialChanged { user, mechanism, .. } if past.contains(&(user.clone(), mechanism.0)))
    });
    let image = metadata.image().after(&added)?;
    for peers in outgoing(cluster) {
        check_login(peers, &image).map_err(|error| format!("this node cannot start a cluster: {error}"))?;
    }
    Ok(image)
}

/// Returns the users and ACLs for the time before the node has the cluster's. Only super users are authorized.
///
/// The users are those of the node's `stored` metadata, or the configured initial ones if it has never had any. The node's
/// own login is added, which lets a voter with an empty or outdated log accept other nodes that log in as it does.
pub(super) fn provisional_image(
    fixed: &Properties,
    stored: Option<&MetadataImage>,
    cluster: &Cluster,
) -> Result<MetadataImage, AnyError> {
    let has_had_users = stored.is_some_and(|image| image.security().has_had_credentials);
    let mut changes = if has_had_users { Vec::new() } else { initial_users::changes(fixed)? };
    let stored = stored.map(|image| image.security().to_changes()).unwrap_or_default();
    changes
        .extend(stored.into_iter().filter(|change| matches!(change, Change::ScramCredentialChanged { .. })));
    if let Some(Login { scram: Some(hash), username, password }) =
        &cluster.control.peers().security().current().login
    {
        let credential = SaltedPassword::new(*hash, password, ScramHash::DEFAULT_ITERATIONS).credential();
        changes.push(Change::scram_credential(username, *hash, Some(credential)));
    }
    let pattern = ResourcePattern {
        resource_type: ResourceType::Cluster,
        pattern_type: PatternType::Literal,
        name: CLUSTER_NAME.to_owned(),
    };
    let entry = AclEntry {
        principal: "User:*".to_owned(),
        host: "*".to_owned(),
        operation: AclOperation::All,
        permission: Permission::Deny,
    };
    changes.push(Change::AclCreated { acl: AclBinding { pattern, entry } });
    Ok(MetadataImage::from_changes(&changes, 0)?)
}
