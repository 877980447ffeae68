//! AlterConfigs: replaces all overrides of a resource. Omitted keys revert to their defaults.

use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::messages::alter_configs::{
    AlterConfigsRequest, AlterConfigsResource, AlterConfigsResourceResponse, AlterConfigsResponse,
};

use super::RequestContext;
use super::configs::{BROKER_LOGGER, ConfigTarget, unsupported_resource};
use super::refusal::code_and_message;
use crate::broker_state::BrokerState;
use crate::config::alter;
use crate::config::describe::BrokerResource;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=2;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: AlterConfigsRequest,
) -> AlterConfigsResponse {
    let validate_only = request.validate_only;
    let mut responses = Vec::with_capacity(request.resources.len());
    for resource in request.resources {
        responses.push(replace(broker, context, resource, validate_only).await);
    }
    AlterConfigsResponse { responses, ..AlterConfigsResponse::default() }
}

async fn replace(
    broker: &BrokerState,
    context: &RequestContext,
    resource: AlterConfigsResource,
    validate_only: bool,
) -> AlterConfigsResourceResponse {
    let wanted = || resource.configs.iter().map(|config| (config.name.as_str(), config.value.as_deref()));
    let target = match resource.resource_type {
        // As in Kafka, this request rejects loggers before it checks permissions.
        BROKER_LOGGER => Err(unsupported_resource(BROKER_LOGGER, &resource.resource_name)),
        _ => ConfigTarget::authorized(
            broker,
            context,
            AclOperation::AlterConfigs,
            resource.resource_type,
            &resource.resource_name,
        ),
    };
    let result = async {
        let target = target?;
        let changed = target.change(broker, validate_only, |_, layers| match target {
            ConfigTarget::Topic(_) => alter::replace_topic(wanted(), layers),
            ConfigTarget::ThisBroker => alter::replace_broker(BrokerResource::ThisBroker, wanted()),
            ConfigTarget::ClusterDefault => alter::replace_broker(BrokerResource::ClusterDefault, wanted()),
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
