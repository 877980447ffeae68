//! IncrementalAlterConfigs: sets, deletes, and changes elements of lists, key by key (KIP-339).

use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterConfigsResourceResponse, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
};

use super::RequestContext;
use super::configs::ConfigTarget;
use super::refusal::code_and_message;
use crate::broker_state::BrokerState;
use crate::config::alter::{self, Alteration};
use crate::config::describe::BrokerResource;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=1;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: IncrementalAlterConfigsRequest,
) -> IncrementalAlterConfigsResponse {
    let validate_only = request.validate_only;
    let mut responses = Vec::with_capacity(request.resources.len());
    for resource in request.resources {
        responses.push(alter(broker, context, resource, validate_only).await);
    }
    IncrementalAlterConfigsResponse { responses, ..IncrementalAlterConfigsResponse::default() }
}

async fn alter(
    broker: &BrokerState,
    context: &RequestContext,
    resource: AlterConfigsResource,
    validate_only: bool,
) -> AlterConfigsResourceResponse {
    let alterations: Vec<Alteration> = resource
        .configs
        .into_iter()
        .map(|config| Alteration {
            name: config.name,
            operation: config.config_operation,
            value: config.value,
        })
        .collect();
    let target = ConfigTarget::authorized(
        broker,
        context,
        AclOperation::AlterConfigs,
        resource.resource_type,
        &resource.resource_name,
    );
    let result = async {
        let target = target?;
        let changed = target.change(broker, validate_only, |current, layers| match target {
            ConfigTarget::Topic(_) => alter::alter_topic(current, &alterations, layers),
            ConfigTarget::ThisBroker => {
                alter::alter_broker(BrokerResource::ThisBroker, current, &alterations)
            }
            ConfigTarget::ClusterDefault => {
                alter::alter_broker(BrokerResource::ClusterDefault, current, &alterations)
            }
        });
        changed.await
    };
    let (error_code, error_message) = code_and_message(result.await);
    AlterConfigsResourceResponse {
        error_code,
        error_message,
        resource_type: resource.resource_type,
        resource_name: resource.resource_name,
    }
}
