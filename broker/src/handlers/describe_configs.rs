//! DescribeConfigs: every key of a topic or broker with value, source, type and synonyms.
//!
//! Defaults are listed too, because read-modify-write tools would otherwise lose the keys they do not see.

use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult, DescribeConfigsResponse,
    DescribeConfigsResult, DescribeConfigsSynonym,
};

use super::RequestContext;
use super::configs::{ConfigTarget, TOPIC};
use crate::broker_state::BrokerState;
use crate::config::describe::DescribedConfig;
use crate::config::registry;

pub(super) const VERSIONS: RangeInclusive<i16> = 1..=4;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: DescribeConfigsRequest,
) -> DescribeConfigsResponse {
    let synonyms = request.include_synonyms;
    let mut results: Vec<DescribeConfigsResult> =
        request.resources.into_iter().map(|resource| describe(broker, context, resource, synonyms)).collect();
    if request.include_documentation {
        results.iter_mut().for_each(document);
    }
    DescribeConfigsResponse { results, ..DescribeConfigsResponse::default() }
}

fn document(result: &mut DescribeConfigsResult) {
    let catalog = if result.resource_type == TOPIC { &registry::TOPIC } else { &registry::BROKER };
    for config in &mut result.configs {
        config.documentation = registry::documentation(catalog, &config.name);
    }
}

fn describe(
    broker: &BrokerState,
    context: &RequestContext,
    resource: DescribeConfigsResource,
    synonyms: bool,
) -> DescribeConfigsResult {
    let target = ConfigTarget::authorized(
        broker,
        context,
        AclOperation::DescribeConfigs,
        resource.resource_type,
        &resource.resource_name,
    );
    let described = target.and_then(|target| {
        target.describe(broker, resource.configuration_keys.as_deref().filter(|keys| !keys.is_empty()))
    });
    let mut result = DescribeConfigsResult {
        resource_type: resource.resource_type,
        resource_name: resource.resource_name,
        ..DescribeConfigsResult::default()
    };
    match described {
        Ok(configs) => result.configs = configs.into_iter().map(|config| entry(config, synonyms)).collect(),
        Err(refused) => {
            result.error_code = refused.error.code();
            result.error_message = Some(refused.message);
        }
    }
    result
}

fn entry(config: DescribedConfig, with_synonyms: bool) -> DescribeConfigsResourceResult {
    let synonyms = if with_synonyms { config.synonyms } else { Vec::new() };
    DescribeConfigsResourceResult {
        name: config.name,
        value: config.value,
        read_only: config.read_only,
        config_source: config.source.wire_id(),
        is_sensitive: config.sensitive,
        synonyms: synonyms
            .into_iter()
            .map(|synonym| DescribeConfigsSynonym {
                name: synonym.name,
                value: synonym.value,
                source: synonym.source.wire_id(),
            })
            .collect(),
        config_type: config.kind_id,
        documentation: None,
    }
}
