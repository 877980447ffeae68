//! ListConfigResources (KIP-1142): lists the resources that have a configuration.
//!
//! These are the topics and this broker. Groups, client metrics and broker loggers are valid types with no
//! instances. Version 0 covers only client metrics (KIP-1000).

use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::list_config_resources::{
    ConfigResource, ListConfigResourcesRequest, ListConfigResourcesResponse,
};

use super::RequestContext;
use super::configs::{BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, TOPIC};
use crate::broker_state::BrokerState;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=1;
const KINDS: [i8; 5] = [TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP];

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: ListConfigResourcesRequest,
) -> ListConfigResourcesResponse {
    if let Err(error) = context.authorize_cluster(AclOperation::DescribeConfigs) {
        return ListConfigResourcesResponse {
            error_code: error.code(),
            ..ListConfigResourcesResponse::default()
        };
    }
    let known: &[i8] = if context.version == 0 { &[CLIENT_METRICS] } else { &KINDS };
    if context.version > 0 && request.resource_types.iter().any(|kind| !known.contains(kind)) {
        return ListConfigResourcesResponse {
            error_code: ErrorCode::UnsupportedVersion.code(),
            ..ListConfigResourcesResponse::default()
        };
    }
    let wants = |kind: i8| {
        known.contains(&kind) && (request.resource_types.is_empty() || request.resource_types.contains(&kind))
    };
    let mut config_resources = Vec::new();
    if wants(TOPIC) {
        let image = broker.metadata.image();
        config_resources.extend(image.topics().map(|topic| resource(TOPIC, topic.name.to_string())));
    }
    if wants(BROKER) {
        config_resources.push(resource(BROKER, broker.node_id.to_string()));
    }
    ListConfigResourcesResponse { config_resources, ..ListConfigResourcesResponse::default() }
}

fn resource(resource_type: i8, resource_name: String) -> ConfigResource {
    ConfigResource { resource_name, resource_type }
}
