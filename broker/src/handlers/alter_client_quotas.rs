//! AlterClientQuotas (KIP-546): sets and removes the produce, fetch and request quotas of users and client ids.
//!
//! Quotas that the broker would not enforce, per IP address or on controller mutations, are rejected.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasRequestEntityData as RequestEntity, AlterClientQuotasResponse,
    AlterClientQuotasResponseEntityData as ResponseEntity,
    AlterClientQuotasResponseEntryData as ResponseEntry, OpData,
};

use super::RequestContext;
use super::refusal::{ApiError, code_and_message, commit_entries};
use crate::broker_state::BrokerState;
use crate::catalog::change::Change;
use crate::catalog::security::{EntityName, QuotaEntity, QuotaKind};

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=1;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    mut request: AlterClientQuotasRequest,
) -> AlterClientQuotasResponse {
    let allowed = context.authorize_cluster(AclOperation::AlterConfigs);
    let mut mentions: BTreeMap<QuotaEntity, usize> = BTreeMap::new();
    for entity in request.entries.iter().filter_map(|entry| entity(&entry.entity).ok()) {
        *mentions.entry(entity).or_default() += 1;
    }
    // Kafka returns one result per entity, but one denial per entry.
    if allowed.is_ok() {
        let mut answered = BTreeSet::new();
        request
            .entries
            .retain(|entry| entity(&entry.entity).ok().is_none_or(|entity| answered.insert(entity)));
    }
    let altered = commit_entries(broker, &request.entries, |_, entry| {
        allowed?;
        let entity = entity(&entry.entity)?;
        let keys: BTreeSet<&str> = entry.ops.iter().map(|operation| operation.key.as_str()).collect();
        if mentions[&entity] > 1 || keys.len() < entry.ops.len() {
            return Err(ApiError::invalid("a request may name each entity, and each of its keys, only once"));
        }
        let changes =
            entry.ops.iter().map(|operation| change(&entity, operation)).collect::<Result<_, _>>()?;
        Ok((if request.validate_only { Vec::new() } else { changes }, ()))
    })
    .await;
    let entries = request.entries.into_iter().zip(altered).map(|(entry, altered)| {
        let (error_code, error_message) = code_and_message(altered);
        let part = |RequestEntity { entity_type, entity_name }| ResponseEntity { entity_type, entity_name };
        ResponseEntry { error_code, error_message, entity: entry.entity.into_iter().map(part).collect() }
    });
    AlterClientQuotasResponse { entries: entries.collect(), ..AlterClientQuotasResponse::default() }
}

fn entity(parts: &[RequestEntity]) -> Result<QuotaEntity, ApiError> {
    let invalid =
        || ApiError::invalid("expected a user, a client-id or one of each, with names that are not empty");
    let mut entity = QuotaEntity::default();
    for part in parts {
        let slot = match part.entity_type.as_str() {
            QuotaEntity::USER => &mut entity.user,
            QuotaEntity::CLIENT_ID => &mut entity.client_id,
            _ => return Err(invalid()),
        };
        let name = part.entity_name.clone().map_or(EntityName::Default, EntityName::Named);
        if part.entity_name.as_deref() == Some("") || slot.replace(name).is_some() {
            return Err(invalid());
        }
    }
    if parts.is_empty() { Err(invalid()) } else { Ok(entity) }
}

fn change(entity: &QuotaEntity, OpData { key, value, remove }: &OpData) -> Result<Change, ApiError> {
    let kind = QuotaKind::ALL.into_iter().find(|kind| kind.key() == key).ok_or_else(|| {
        let supported = QuotaKind::ALL.map(QuotaKind::key).join(", ");
        ApiError::invalid(format!("the quota {key:?} is not supported; expected one of {supported}"))
    })?;
    let is_rate = kind != QuotaKind::RequestPercentage;
    let is_valid = *value > 0.0 && *value <= i64::MAX as f64 && (!is_rate || value.fract() == 0.0);
    if !remove && !is_valid {
        let expected = if is_rate { "a positive integer" } else { "a positive number" };
        return Err(ApiError::invalid(format!("{key}={value}: expected {expected}")));
    }
    Ok(Change::QuotaChanged { entity: entity.clone(), key: kind, limit: (!remove).then_some(*value) })
}
