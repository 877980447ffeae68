//! Request handlers, one file per Kafka API. The `registry!` table dispatches requests and defines what
//! ApiVersions advertises. `call`, `context`, `group_access`, `throttle`, `refusal`, `configs` and `errors` hold shared code.
//!
//! A handler takes a decoded request, authorizes it as Kafka does, and returns a response. It works through partitions, metadata and
//! coordinators, and never uses sockets or files directly. Most errors are returned in the response;
//! [`RequestError`] covers the cases in which Kafka closes the connection.

use std::ops::RangeInclusive;

use bytes::Bytes;
use tidemill_protocol::ApiKey;

use self::call::Call;
use self::throttle::Throttle;
use crate::broker_state::BrokerState;
use crate::catalog::security::QuotaKind;
use crate::network::connection::{Pending, RequestOutcome};
use crate::network::response_writer::EncodedResponse;

mod add_offsets_to_txn;
mod add_partitions_to_txn;
mod alter_client_quotas;
mod alter_configs;
mod alter_partition_reassignments;
mod alter_replica_log_dirs;
mod alter_user_scram_credentials;
pub(crate) mod api_versions;
pub(crate) mod call;
mod configs;
mod consumer_group_describe;
mod consumer_group_heartbeat;
mod context;
mod create_acls;
mod create_partitions;
mod create_topics;
mod delete_acls;
mod delete_groups;
mod delete_records;
mod delete_topics;
mod describe_acls;
mod describe_client_quotas;
mod describe_cluster;
mod describe_configs;
mod describe_groups;
mod describe_log_dirs;
mod describe_producers;
mod describe_quorum;
mod describe_topic_partitions;
mod describe_transactions;
mod describe_user_scram_credentials;
mod elect_leaders;
mod end_txn;
pub(crate) mod errors;
mod fetch;
mod fetch_reader;
mod fetch_selection;
mod find_coordinator;
mod group_access;
mod heartbeat;
mod incremental_alter_configs;
mod init_producer_id;
mod join_group;
mod leader_hints;
mod leave_group;
mod list_config_resources;
mod list_groups;
mod list_offsets;
mod list_partition_reassignments;
mod list_transactions;
mod metadata;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod offset_for_leader_epoch;
mod peer;
mod produce;
mod raft_voters;
mod refusal;
mod sasl_authenticate;
mod sasl_handshake;
mod sync_group;
mod throttle;
mod txn_offset_commit;
mod unregister_broker;
mod write_txn_markers;

pub(crate) use call::RequestError;
pub(crate) use context::RequestContext;

/// The listed APIs that a controller listener serves.
const ON_CONTROLLERS: [ApiKey; 5] = [
    ApiKey::ApiVersions,
    ApiKey::DescribeCluster,
    ApiKey::DescribeQuorum,
    ApiKey::SaslHandshake,
    ApiKey::SaslAuthenticate,
];

/// Declares the supported APIs and the module that handles each. The responses of the second list have no throttle time.
macro_rules! registry {
    ($($api:ident => $module:path),*; $($free_api:ident => $free_module:path),* $(,)?) => {
        /// Returns the APIs and versions that ApiVersions advertises.
        pub(crate) fn served() -> Vec<(ApiKey, RangeInclusive<i16>)> {
            let mut served = vec![
                (ApiKey::Produce, produce::ADVERTISED),
                (ApiKey::Fetch, fetch::VERSIONS),
                (ApiKey::ApiVersions, api_versions::VERSIONS),
            ];
            $({ use $module as module; served.push((ApiKey::$api, module::VERSIONS)); })*
            $({ use $free_module as module; served.push((ApiKey::$free_api, module::VERSIONS)); })*
            served.sort_by_key(|(key, _)| key.code());
            served
        }

        async fn answer(broker: &BrokerState, context: &RequestContext, call: Call) -> Result<EncodedResponse, RequestError> {
            match call.api {
                ApiKey::Fetch => {
                    let reply = fetch::handle(broker, context, call.decode()?).await;
                    call.encode(&reply.response, reply.fillings)
                }
                $(ApiKey::$api => {
                    use $module as module;
                    let request = call.decode_in(&module::VERSIONS)?;
                    let mut throttle = Throttle::new(broker, context);
                    let mut response = throttle.timing(module::handle(broker, context, request)).await;
                    response.throttle_time_ms = throttle.finish();
                    call.encode(&response, Vec::new())
                })*
                $(ApiKey::$free_api => {
                    use $free_module as module;
                    let request = call.decode_in(&module::VERSIONS)?;
                    call.encode(&module::handle(broker, context, request).await, Vec::new())
                })*
                _ => Err(call.unsupported()),
            }
        }
    };
}

registry! {
    Metadata => self::metadata,
    ListOffsets => list_offsets,
    OffsetForLeaderEpoch => offset_for_leader_epoch,
    InitProducerId => init_producer_id,
    CreateTopics => create_topics,
    DeleteTopics => delete_topics,
    CreatePartitions => create_partitions,
    DeleteRecords => delete_records,
    DescribeConfigs => describe_configs,
    AlterConfigs => alter_configs,
    IncrementalAlterConfigs => incremental_alter_configs,
    DescribeCluster => describe_cluster,
    DescribeTopicPartitions => describe_topic_partitions,
    DescribeLogDirs => describe_log_dirs,
    DescribeProducers => describe_producers,
    FindCoordinator => find_coordinator,
    JoinGroup => join_group,
    SyncGroup => sync_group,
    Heartbeat => heartbeat,
    LeaveGroup => leave_group,
    ConsumerGroupHeartbeat => consumer_group_heartbeat,
    ConsumerGroupDescribe => consumer_group_describe,
    OffsetCommit => offset_commit,
    OffsetFetch => offset_fetch,
    OffsetDelete => offset_delete,
    TxnOffsetCommit => txn_offset_commit,
    DescribeGroups => describe_groups,
    ListGroups => list_groups,
    DeleteGroups => delete_groups,
    AlterClientQuotas => alter_client_quotas,
    AlterUserScramCredentials => alter_user_scram_credentials,
    AlterPartitionReassignments => alter_partition_reassignments,
    AlterReplicaLogDirs => alter_replica_log_dirs,
    CreateAcls => create_acls,
    DeleteAcls => delete_acls,
    DescribeAcls => describe_acls,
    DescribeClientQuotas => describe_client_quotas,
    DescribeUserScramCredentials => describe_user_scram_credentials,
    ElectLeaders => elect_leaders,
    ListConfigResources => list_config_resources,
    ListPartitionReassignments => list_partition_reassignments,
    AddPartitionsToTxn => add_partitions_to_txn,
    AddOffsetsToTxn => add_offsets_to_txn,
    EndTxn => end_txn,
    UnregisterBroker => unregister_broker,
    DescribeTransactions => describe_transactions,
    ListTransactions => list_transactions;
    DescribeQuorum => describe_quorum,
    WriteTxnMarkers => write_txn_markers,
    SaslHandshake => sasl_handshake,
    SaslAuthenticate => sasl_authenticate,
}

/// Returns whether `frame` is a request of `api`.
pub(crate) fn is_request_of(api: ApiKey, frame: &Bytes) -> bool {
    frame.first_chunk::<2>().is_some_and(|key| i16::from_be_bytes(*key) == api.code())
}

/// Returns the name of the API of a request.
pub(crate) fn api_name(frame: &Bytes) -> &'static str {
    frame
        .first_chunk::<2>()
        .and_then(|key| ApiKey::from_code(i16::from_be_bytes(*key)))
        .map_or("Other", ApiKey::name)
}

/// Starts the request in `frame`.
///
/// For a Produce request, the append order in each partition is fixed when this returns. All other work
/// happens in the returned future.
pub(crate) async fn start<'a>(
    broker: &'a BrokerState,
    context: &mut RequestContext,
    frame: Bytes,
) -> Result<Pending<'a>, RequestError> {
    let size_bytes = frame.len();
    if let Some(pending) = start_unlisted(broker, context, &frame) {
        return Ok(pending);
    }
    let mut call = Call::read(frame)?;
    if context.endpoint.is_controller && !ON_CONTROLLERS.contains(&call.api) {
        return Err(call.unsupported());
    }
    #[cfg(test)]
    assert!(call.client_id() != Some("planted"), "a bug, planted by a test");
    context.begin(broker, &call);
    match call.api {
        ApiKey::ApiVersions => {
            let response = api_versions::answer(call);
            Ok(Box::pin(async move { outcome(response) }))
        }
        ApiKey::Produce => {
            let request = call.decode()?;
            let mut throttle = Throttle::new(broker, context);
            let submitted = throttle.timing(produce::submit(broker, context, request)).await;
            throttle.count_bytes(QuotaKind::ProducerByteRate, size_bytes);
            let throttle_time_ms = throttle.finish();
            call.forget_body();
            Ok(Box::pin(async move {
                match submitted.answer(broker, throttle_time_ms).await {
                    produce::ProduceOutcome::Respond(response) => outcome(call.encode(&response, Vec::new())),
                    produce::ProduceOutcome::NoResponse => RequestOutcome::Silence,
                    produce::ProduceOutcome::Close => {
                        RequestOutcome::Close(RequestError::UnacknowledgedProduce)
                    }
                }
            }))
        }
        _ => {
            let context = context.clone();
            Ok(Box::pin(async move { outcome(answer(broker, &context, call).await) }))
        }
    }
}

/// Starts a request whose API is not in [`ApiKey`]. Programs match that enum exhaustively, so it cannot grow.
fn start_unlisted<'a>(
    broker: &'a BrokerState,
    context: &mut RequestContext,
    frame: &Bytes,
) -> Option<Pending<'a>> {
    let is_peer = frame.starts_with(&crate::peer::messages::PREFIX);
    if !is_peer && !raft_voters::is_request(frame) {
        return None;
    }
    context.update_permissions(broker);
    let context = context.clone();
    let frame = frame.clone();
    Some(Box::pin(async move {
        let response = match is_peer {
            true => Ok(peer::handle(broker, &context, &frame).await),
            false => raft_voters::handle(broker, &context, frame).await,
        };
        response.map_or_else(RequestOutcome::Close, RequestOutcome::RespondRaw)
    }))
}

fn outcome(response: Result<EncodedResponse, RequestError>) -> RequestOutcome {
    match response {
        Ok(response) => RequestOutcome::Respond(response),
        Err(error) => RequestOutcome::Close(error),
    }
}
