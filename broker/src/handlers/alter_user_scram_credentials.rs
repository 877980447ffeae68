//! AlterUserScramCredentials (KIP-554): sets or deletes one credential per user. Open connections are not affected.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_credentials::{SaltedPassword, ScramHash};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, AlterUserScramCredentialsResult,
    ScramCredentialDeletion, ScramCredentialUpsertion,
};

use super::RequestContext;
use super::refusal::{ApiError, code_and_message, commit_entries};
use crate::broker_state::BrokerState;
use crate::catalog::change::Change;
use crate::catalog::image::MetadataImage;
use crate::cluster::credentials;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=0;

/// The alterations of one user.
#[derive(Default)]
struct Alterations<'a> {
    deletions: Vec<&'a ScramCredentialDeletion>,
    upsertions: Vec<&'a ScramCredentialUpsertion>,
}

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: AlterUserScramCredentialsRequest,
) -> AlterUserScramCredentialsResponse {
    let allowed = context.authorize_cluster(AclOperation::Alter);
    let mut by_user: BTreeMap<&str, Alterations<'_>> = BTreeMap::new();
    request.deletions.iter().for_each(|one| by_user.entry(&one.name).or_default().deletions.push(one));
    request.upsertions.iter().for_each(|one| by_user.entry(&one.name).or_default().upsertions.push(one));
    let users = Vec::from_iter(by_user);
    let altered = commit_entries(broker, &users, |image, (user, alterations)| {
        allowed?;
        if user.is_empty() {
            return Err(ApiError::new(ErrorCode::UnacceptableCredential, "the user name is empty"));
        }
        let deletions = alterations.deletions.iter().map(|deletion| delete(broker, image, deletion));
        let changes: Vec<Change> =
            deletions.chain(alterations.upsertions.iter().copied().map(upsert)).collect::<Result<_, _>>()?;
        if changes.len() > 1 {
            return Err(ApiError::new(
                ErrorCode::DuplicateResource,
                "a request may alter each user only once",
            ));
        }
        Ok((changes, ()))
    })
    .await;
    let results = users.iter().zip(altered).map(|((user, _), altered)| {
        let (error_code, error_message) = code_and_message(altered);
        AlterUserScramCredentialsResult { user: (*user).to_owned(), error_code, error_message }
    });
    AlterUserScramCredentialsResponse {
        results: results.collect(),
        ..AlterUserScramCredentialsResponse::default()
    }
}

fn delete(
    broker: &BrokerState,
    image: &MetadataImage,
    deletion: &ScramCredentialDeletion,
) -> Result<Change, ApiError> {
    let hash = ScramHash::from_code(deletion.mechanism).ok_or(ErrorCode::UnsupportedSaslMechanism)?;
    if !image.security().credentials.get(&deletion.name).is_some_and(|own| own.contains_key(&hash)) {
        return Err(ApiError::new(
            ErrorCode::ResourceNotFound,
            format!("the user has no {} credential", hash.mechanism()),
        ));
    }
    if broker.cluster.as_ref().is_some_and(|cluster| credentials::logs_in_with(cluster, &deletion.name, hash))
    {
        let message = format!(
            "node {} logs in to other nodes as this user; first restart all nodes with another user in sasl.jaas.config",
            broker.node_id
        );
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    Ok(Change::scram_credential(&deletion.name, hash, None))
}

fn upsert(upsertion: &ScramCredentialUpsertion) -> Result<Change, ApiError> {
    let hash = ScramHash::from_code(upsertion.mechanism).ok_or(ErrorCode::UnsupportedSaslMechanism)?;
    let iterations =
        u32::try_from(upsertion.iterations).ok().filter(|count| ScramHash::ITERATIONS.contains(count));
    let iterations = iterations.and_then(NonZeroU32::new).ok_or_else(|| {
        let (min, max) = ScramHash::ITERATIONS.into_inner();
        ApiError::new(ErrorCode::UnacceptableCredential, format!("expected {min} to {max} iterations"))
    })?;
    let password = SaltedPassword {
        hash,
        salt: upsertion.salt.to_vec(),
        iterations,
        salted: upsertion.salted_password.to_vec(),
    };
    Ok(Change::scram_credential(&upsertion.name, hash, Some(password.credential())))
}
