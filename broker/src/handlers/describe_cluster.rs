//! DescribeCluster: the cluster's id, and its brokers (KIP-700) or, on a controller listener, its voters (KIP-919).

use std::ops::RangeInclusive;

use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::describe_cluster::{
    DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse,
};

use super::RequestContext;
use super::describe_quorum::quorum_status;
use super::refusal::ApiError;
use crate::broker_state::{Advertised, BrokerState};

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=2;
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: DescribeClusterRequest,
) -> DescribeClusterResponse {
    let described = match (request.endpoint_type, context.endpoint.is_controller) {
        (BROKERS, false) => Ok(brokers(broker, context, request.include_fenced_brokers)),
        (CONTROLLERS, true) => controllers(broker, context).await,
        (BROKERS | CONTROLLERS, _) => Err(ErrorCode::MismatchedEndpointType.into()),
        _ => Err(ErrorCode::UnsupportedEndpointType.into()),
    };
    let mut response = match described {
        Ok(response) => DescribeClusterResponse { cluster_id: broker.cluster_id().to_owned(), ..response },
        Err(ApiError { error, message }) => DescribeClusterResponse {
            error_code: error.code(),
            error_message: Some(message),
            ..Default::default()
        },
    };
    response.endpoint_type = request.endpoint_type;
    if request.include_cluster_authorized_operations && response.error_message.is_none() {
        response.cluster_authorized_operations = context.cluster_operations();
    }
    response
}

fn brokers(broker: &BrokerState, context: &RequestContext, include_fenced: bool) -> DescribeClusterResponse {
    let image = broker.metadata.image();
    let listed = broker
        .candidates(&image)
        .into_iter()
        .filter(|known| known.is_active || include_fenced)
        .filter_map(|known| {
            let Advertised { node_id, rack, host, port } =
                broker.advertised(&image, known.id, &context.endpoint)?;
            Some(DescribeClusterBroker { broker_id: node_id, host, port, rack, is_fenced: !known.is_active })
        });
    let controller_id = broker.admin_broker(&broker.active_brokers(&image, &context.endpoint));
    DescribeClusterResponse { controller_id, brokers: listed.collect(), ..DescribeClusterResponse::default() }
}

async fn controllers(
    broker: &BrokerState,
    context: &RequestContext,
) -> Result<DescribeClusterResponse, ApiError> {
    let status = quorum_status(broker, context).await?;
    let voters = status.voters.into_iter().map(|(id, voter, _)| DescribeClusterBroker {
        broker_id: id.node_id,
        host: voter.address.host,
        port: voter.address.port.into(),
        ..DescribeClusterBroker::default()
    });
    Ok(DescribeClusterResponse {
        controller_id: status.leader,
        brokers: voters.collect(),
        ..Default::default()
    })
}
