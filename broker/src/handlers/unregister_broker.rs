//! UnregisterBroker (KIP-631): removes a broker from the cluster. Unlike Kafka, this requires that it has no replicas.

use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::unregister_broker::{UnregisterBrokerRequest, UnregisterBrokerResponse};

use super::RequestContext;
use super::refusal::{ApiError, code_and_message, commit};
use crate::broker_state::BrokerState;
use crate::catalog::change::Change;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=0;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: UnregisterBrokerRequest,
) -> UnregisterBrokerResponse {
    let (error_code, error_message) = code_and_message(unregister(broker, context, request.broker_id).await);
    UnregisterBrokerResponse { error_code, error_message, ..UnregisterBrokerResponse::default() }
}

async fn unregister(broker: &BrokerState, context: &RequestContext, id: i32) -> Result<(), ApiError> {
    context.authorize_cluster(AclOperation::Alter)?;
    let unregistered = commit(broker, |image| {
        if !image.brokers().contains_key(&id) {
            return Err(ApiError::new(
                ErrorCode::BrokerIdNotRegistered,
                format!("broker {id} is not registered"),
            ));
        }
        match image
            .topics()
            .flat_map(|topic| &topic.partitions)
            .filter(|state| state.replicas.contains(&id))
            .count()
        {
            0 => Ok((vec![Change::BrokerChanged { id, broker: None }], ())),
            count => Err(ApiError::invalid(format!(
                "broker {id} has {count} replicas; move them with `tidemill cluster decommission {id}`"
            ))),
        }
    });
    unregistered.await
}
