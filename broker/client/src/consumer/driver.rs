//! The consumer's background task: drains the fetch and membership state machines and executes their effects.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::offset_fetch::OffsetFetchRequest;

use super::fetch_call;
use super::fetch_plan::{FetchEffect, FetchTarget, ResetTarget};
use super::membership_calls;
use super::state::ConsumerCore;
use crate::committed;
use crate::connection::CallError;
use crate::list_offsets;
use crate::network;
use crate::{OffsetAndMetadata, OffsetAndTimestamp, TopicPartition};

/// Runs until the consumer is closed.
pub(super) async fn run(shared: Arc<ConsumerCore>) {
    let mut views = shared.cluster.subscribe();
    while !shared.is_closed() {
        let view = views.borrow_and_update().clone();
        let now = network::now();
        let (effects, member_effects, wake_at) = {
            let mut state = shared.state.lock();
            state.follow_view(&view, shared.config.exclude_internal_topics);
            let (effects, wake_at) = state.fetcher.drain(now, &view);
            let (member_effects, member_at) = match &mut state.membership {
                None => (Vec::new(), now.monotonic + shared.idle_interval()),
                Some(member) => member.drain(now.monotonic),
            };
            if state.membership.as_ref().is_some_and(|member| member.has_work()) {
                shared.ready.notify_one();
            }
            (effects, member_effects, wake_at.map_or(member_at, |at| at.min(member_at)))
        };
        for effect in member_effects {
            network::spawn(membership_calls::execute(Arc::clone(&shared), effect));
        }
        for effect in effects {
            match effect {
                FetchEffect::RefreshMetadata => drop(shared.cluster.request_refresh()),
                FetchEffect::Fetch { node, targets, max_wait } => {
                    network::spawn(fetch(Arc::clone(&shared), node, targets, max_wait));
                }
                FetchEffect::ListOffsets { node, targets } => {
                    network::spawn(reset(Arc::clone(&shared), node, targets));
                }
                FetchEffect::FetchCommitted { partitions } => {
                    network::spawn(read_committed(Arc::clone(&shared), partitions));
                }
            }
        }
        let nap = wake_at.saturating_sub(network::now().monotonic);
        tokio::select! {
            () = shared.wake.notified() => {}
            _ = views.changed() => {}
            () = tokio::time::sleep(nap) => {}
        }
    }
}

async fn fetch(shared: Arc<ConsumerCore>, node: i32, targets: Vec<FetchTarget>, max_wait: Duration) {
    let answers = match fetch_call::fetch(&shared.cluster, &shared.config, node, &targets, max_wait).await {
        Ok(answers) => Some(answers),
        Err(error) if error.is_retriable() => {
            tracing::debug!(node, %error, "fetch failed");
            None
        }
        Err(error) => Some(fetch_call::all_failed(&targets, permanent_code(node, &error))),
    };
    let now = network::now().monotonic;
    shared.change(|state| state.fetcher.on_fetch(node, targets, answers, now));
    shared.ready.notify_one();
}

async fn reset(shared: Arc<ConsumerCore>, node: i32, targets: Vec<ResetTarget>) {
    let wanted: Vec<list_offsets::OffsetLookup> = targets
        .iter()
        .map(|target| list_offsets::OffsetLookup {
            partition: target.partition.clone(),
            timestamp: target.timestamp,
            leader_epoch: target.leader_epoch,
        })
        .collect();
    let request = list_offsets::request(&wanted, shared.config.isolation_level);
    let mut answers: HashMap<TopicPartition, Result<Option<OffsetAndTimestamp>, ErrorCode>> =
        match shared.cluster.call_node(node, |_| request).await {
            Err(error) if error.is_retriable() => {
                tracing::debug!(node, %error, "cannot list offsets");
                HashMap::new()
            }
            Err(error) => {
                let code = permanent_code(node, &error);
                targets.iter().map(|target| (target.partition.clone(), Err(code))).collect()
            }
            Ok(answer) => by_partition(list_offsets::answers(answer)),
        };
    let now = network::now().monotonic;
    shared.change(|state| {
        for target in &targets {
            let answer = answers.remove(&target.partition).unwrap_or(Err(ErrorCode::NetworkException));
            state.fetcher.on_reset(target, answer, now);
        }
    });
    shared.ready.notify_one();
}

async fn read_committed(shared: Arc<ConsumerCore>, partitions: Vec<(TopicPartition, u64)>) {
    let Some(group) = &shared.group else { return };
    let asked: Vec<TopicPartition> = partitions.iter().map(|(partition, _)| partition.clone()).collect();
    let build = |version| -> OffsetFetchRequest {
        committed::offset_fetch_request(&group.key, Some(&asked), version, true)
    };
    let answered = group.call(group.ordinary(committed::OFFSET_FETCH_LIMIT), build).await;
    let (whole, rows) = match answered {
        Err(error) => {
            tracing::debug!(group_id = %group.key, %error, "cannot fetch the committed offsets");
            (
                if error.is_retriable() {
                    ErrorCode::NetworkException
                } else {
                    ErrorCode::UnknownServerError
                },
                Vec::new(),
            )
        }
        Ok(answer) => (committed::fetch_error(&answer), committed::fetched_offsets(answer)),
    };
    group.notice(whole);
    let mut answers: HashMap<TopicPartition, Result<Option<OffsetAndMetadata>, ErrorCode>> =
        by_partition(rows);
    let now = network::now().monotonic;
    shared.change(|state| {
        for (partition, generation) in &partitions {
            let answer = match whole {
                ErrorCode::None => answers.remove(partition).unwrap_or(Ok(None)),
                code => Err(code),
            };
            state.fetcher.on_committed(partition, *generation, answer, now);
        }
    });
    shared.ready.notify_one();
}

/// Logs an error that no retry can fix, and returns the code under which `poll` reports it.
fn permanent_code(node: i32, error: &CallError) -> ErrorCode {
    if error.is_authentication() {
        tidemill_config::warn(error);
        return ErrorCode::SaslAuthenticationFailed;
    }
    let cause = std::error::Error::source(error).map(ToString::to_string);
    tracing::error!(node, %error, cause, "the broker is not compatible with this client");
    ErrorCode::UnsupportedVersion
}

/// Indexes the rows of a response by partition.
fn by_partition<T>(
    rows: impl IntoIterator<Item = (TopicPartition, ErrorCode, T)>,
) -> HashMap<TopicPartition, Result<T, ErrorCode>> {
    rows.into_iter()
        .map(|(partition, code, found)| {
            (partition, if code == ErrorCode::None { Ok(found) } else { Err(code) })
        })
        .collect()
}
