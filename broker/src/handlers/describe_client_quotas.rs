//! DescribeClientQuotas (KIP-546): the quotas of the entities that a filter selects.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::describe_client_quotas::{
    ComponentData, DescribeClientQuotasRequest, DescribeClientQuotasResponse, EntityData, EntryData,
    ValueData,
};

use super::RequestContext;
use super::refusal::ApiError;
use crate::broker_state::BrokerState;
use crate::catalog::security::QuotaEntity;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=1;
const MATCH_EXACT: i8 = 0;
const MATCH_DEFAULT: i8 = 1;
const MATCH_ANY: i8 = 2;
/// A valid entity type, which has no quotas here.
const IP: &str = "ip";

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: DescribeClientQuotasRequest,
) -> DescribeClientQuotasResponse {
    let allowed = context.authorize_cluster(AclOperation::DescribeConfigs).map_err(ApiError::from);
    if let Err(refusal) = allowed.and_then(|()| validate(&request.components)) {
        return DescribeClientQuotasResponse {
            error_code: refusal.error.code(),
            error_message: Some(refusal.message),
            entries: None,
            ..DescribeClientQuotasResponse::default()
        };
    }
    let image = broker.metadata.image();
    let selected = image.security().quotas.iter().filter(|(entity, _)| is_selected(&request, entity));
    let entries = selected.map(|(entity, limits)| EntryData {
        entity: Vec::from_iter(entity.parts().map(|(entity_type, name)| EntityData {
            entity_type: entity_type.to_owned(),
            entity_name: name.map(str::to_owned),
        })),
        values: limits
            .iter()
            .map(|(kind, limit)| ValueData { key: kind.key().to_owned(), value: *limit })
            .collect(),
    });
    DescribeClientQuotasResponse {
        entries: Some(entries.collect()),
        ..DescribeClientQuotasResponse::default()
    }
}

fn validate(components: &[ComponentData]) -> Result<(), ApiError> {
    let mut types = BTreeSet::new();
    for ComponentData { entity_type, match_type, r#match: name } in components {
        if entity_type.is_empty() || !types.insert(entity_type.as_str()) {
            return Err(ApiError::invalid("each filter component needs its own entity type"));
        }
        if ![QuotaEntity::USER, QuotaEntity::CLIENT_ID, IP].contains(&entity_type.as_str()) {
            return Err(ApiError::new(
                ErrorCode::UnsupportedVersion,
                format!("unknown entity type {entity_type:?}"),
            ));
        }
        if !matches!((*match_type, name), (MATCH_EXACT, Some(_)) | (MATCH_DEFAULT | MATCH_ANY, None)) {
            return Err(ApiError::invalid(
                "an exact match needs a name, and the other match types take none",
            ));
        }
    }
    if types.contains(IP) && types.len() > 1 {
        return Err(ApiError::invalid("an ip filter cannot be combined with others"));
    }
    Ok(())
}

fn is_selected(request: &DescribeClientQuotasRequest, entity: &QuotaEntity) -> bool {
    let has_match = |component: &ComponentData| {
        entity.parts().any(|(entity_type, name)| {
            entity_type == component.entity_type
                && (component.match_type == MATCH_ANY || name == component.r#match.as_deref())
        })
    };
    request.components.iter().all(has_match)
        && (!request.strict || entity.parts().count() == request.components.len())
}
