//! DescribeUserScramCredentials (KIP-554): the mechanisms and iteration counts of the named users, or of all users.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::describe_user_scram_credentials::{
    CredentialInfo, DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult,
};

use super::RequestContext;
use crate::broker_state::BrokerState;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=0;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    let users = request.users.unwrap_or_default();
    if let Err(error) = context.authorize_cluster(AclOperation::Describe) {
        return DescribeUserScramCredentialsResponse {
            error_code: error.code(),
            error_message: Some(error.message().to_owned()),
            results: users.iter().map(|_| failed("", error)).collect(),
            ..DescribeUserScramCredentialsResponse::default()
        };
    }
    let image = broker.metadata.image();
    let credentials = &image.security().credentials;
    let mut mentions: BTreeMap<&str, usize> = BTreeMap::new();
    users.iter().for_each(|user| *mentions.entry(&user.name).or_default() += 1);
    if mentions.is_empty() {
        mentions.extend(credentials.keys().map(|user| (user.as_str(), 1)));
    }
    let results = mentions.into_iter().map(|(user, count)| match credentials.get(user) {
        _ if count > 1 => failed(user, ErrorCode::DuplicateResource),
        None => failed(user, ErrorCode::ResourceNotFound),
        Some(own) => DescribeUserScramCredentialsResult {
            user: user.to_owned(),
            error_code: 0,
            error_message: None,
            credential_infos: Vec::from_iter(own.iter().map(|(hash, credential)| CredentialInfo {
                mechanism: hash.code(),
                iterations: credential.iterations.get().cast_signed(),
            })),
        },
    });
    DescribeUserScramCredentialsResponse {
        results: results.collect(),
        ..DescribeUserScramCredentialsResponse::default()
    }
}

fn failed(user: &str, error: ErrorCode) -> DescribeUserScramCredentialsResult {
    DescribeUserScramCredentialsResult {
        user: user.to_owned(),
        error_code: error.code(),
        error_message: Some(error.message().to_owned()),
        credential_infos: Vec::new(),
    }
}
