//! Refreshes the cluster metadata on request, and when it is older than `metadata.max.age.ms`.
//!
//! Refresh requests are numbered, and each snapshot records the latest request that it satisfies. A caller
//! can thus ignore a response that was already in flight when it requested the refresh.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tidemill_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};

use super::calls::ClusterState;
use crate::connection::{Backoff, CallError};
use crate::network;

/// The metadata that a client needs.
#[derive(Debug, Default)]
pub(super) struct MetadataInterest {
    /// Topics by name.
    pub(super) topics: BTreeSet<Arc<str>>,
    /// Every topic of the cluster, for subscriptions by pattern.
    pub(super) all_topics: bool,
    /// Whether the broker may create the topics that do not exist.
    pub(super) may_create: bool,
    /// Number of the latest refresh request.
    pub(super) requests: u64,
}

/// Runs until the client is dropped.
pub(super) async fn keep_fresh(shared: Weak<ClusterState>, max_age: Duration, backoff: Backoff) {
    let mut failures = 0;
    let mut random = network::random();
    loop {
        let Some(client) = shared.upgrade() else { return };
        let answered = client.published.borrow().answers;
        let wanted = Arc::clone(&client.wanted);
        let due = client.interest.lock().requests > answered;
        drop(client);
        if !due {
            tokio::select! {
                () = wanted.notified() => {}
                () = tokio::time::sleep(max_age) => {
                    let Some(client) = shared.upgrade() else { return };
                    client.interest.lock().requests += 1;
                }
            }
            continue;
        }
        let Some(client) = shared.upgrade() else { return };
        let refreshed = refresh(&client).await;
        drop(client);
        failures = if refreshed { 0 } else { failures + 1 };
        // Limits refreshes to one per backoff interval, however many are requested.
        tokio::time::sleep(backoff.delay(failures.max(1), &mut random)).await;
    }
}

/// Fetches the metadata once and publishes it. Returns whether that succeeded.
async fn refresh(client: &ClusterState) -> bool {
    let (request, number) = {
        let interest = client.interest.lock();
        (metadata_request(&interest), interest.requests)
    };
    client.unanswered_since.lock().get_or_insert(network::now().monotonic);
    let answer: Result<MetadataResponse, CallError> = client.call_any(|_| request.clone()).await;
    let rejection = answer.as_ref().err().filter(|error| error.is_authentication()).cloned();
    if let (None, Some(error)) = (client.rejection.send_replace(rejection.clone()), rejection) {
        tidemill_config::warn(&error);
    }
    match answer {
        // A broker that is starting or shutting down may know no brokers yet.
        Ok(response) if response.brokers.is_empty() => {
            *client.last_error.lock() = Some("the metadata response lists no brokers".to_owned());
            false
        }
        Ok(response) => {
            *client.unanswered_since.lock() = None;
            client.published.send_modify(|view| *view = Arc::new(view.succeeded_by(response, number)));
            true
        }
        Err(error) => {
            tracing::debug!(%error, "cannot refresh metadata");
            *client.last_error.lock() = Some(error.to_string());
            false
        }
    }
}

fn metadata_request(interest: &MetadataInterest) -> MetadataRequest {
    let named = |name: &Arc<str>| MetadataRequestTopic {
        name: Some(name.to_string()),
        ..MetadataRequestTopic::default()
    };
    let topics = (!interest.all_topics).then(|| interest.topics.iter().map(named).collect());
    MetadataRequest { topics, allow_auto_topic_creation: interest.may_create, ..MetadataRequest::default() }
}
