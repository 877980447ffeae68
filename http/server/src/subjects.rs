//! Authorizes the Schema Registry subjects that a server reads for a caller. The server calls the registry with its own
//! credentials, so the registry does not check the caller.

use std::collections::BTreeSet;
use std::error::Error;
use std::sync::Weak;
use std::sync::mpsc::sync_channel;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_access::{AclOperation, Identity, Permissions, ResourceType};

use crate::authentication::Rejection;
use crate::config::{AuthenticationConfig, ServerConfig};

/// Stored queries and connectors start shortly before the REST API.
const START_TIMEOUT: Duration = Duration::from_secs(10);

type Checked = Result<bool, Box<dyn Error>>;

/// Returns whether the ACLs allow `DescribeConfigs` on a subject, as the registry requires, or `Read` or `Write` on its topic.
#[must_use]
pub fn may_read_subject(permissions: &Permissions, subject: &str) -> bool {
    let topic = subject.strip_suffix("-key").or_else(|| subject.strip_suffix("-value"));
    let group = format!("schema-registry/{subject}");
    let allows =
        |operation| topic.is_some_and(|topic| permissions.allows(operation, ResourceType::Topic, topic));
    allows(AclOperation::Read)
        || allows(AclOperation::Write)
        || permissions.allows(AclOperation::DescribeConfigs, ResourceType::Group, &group)
}

impl ServerConfig {
    /// Returns a function that tells whether the submitter of a query or connector may read one of a schema's subjects.
    /// It uses the current ACLs, so that a later grant lets the work continue, and blocks while they are refreshed.
    /// It logs each denial once.
    pub fn subject_check(
        &self,
        submitter: Identity,
    ) -> impl Fn(&BTreeSet<String>) -> Checked + Send + Sync + use<> {
        let authentication = self.authentication.clone();
        let logged_denials = Mutex::new(BTreeSet::new());
        move |subjects| {
            let Some(authentication) = &authentication else { return Ok(true) };
            let permissions = current_permissions(authentication, submitter.clone())?;
            let is_allowed = permissions.is_unrestricted()
                || subjects.iter().any(|subject| may_read_subject(&permissions, subject));
            if !is_allowed && logged_denials.lock().insert(subjects.clone()) {
                let principal = submitter.principal();
                tracing::info!(target: "tidemill::authorizer", ?principal, ?subjects, "denied: the schema of a record");
            }
            Ok(is_allowed)
        }
    }
}

fn current_permissions(config: &AuthenticationConfig, identity: Identity) -> Result<Permissions, Rejection> {
    let not_running =
        || Rejection::Unavailable("the REST API, which loads the ACLs, is not running".to_owned());
    let mut running = config.authenticator.lock();
    config.started.wait_while_for(&mut running, |running| running.is_none(), START_TIMEOUT);
    let authenticator = running.as_ref().and_then(Weak::upgrade).ok_or_else(not_running)?;
    drop(running);
    let (sender, receiver) = sync_channel(1);
    // The calling thread may be within another runtime, where `block_on` panics.
    authenticator.runtime.clone().spawn(async move { drop(sender.send(authenticator.acls.current().await)) });
    let acls = receiver.recv().map_err(|_| not_running())??;
    Ok(config.permissions(identity, acls))
}
