//! Admin calls for client quotas (KIP-546).

use std::collections::BTreeMap;

use tidemill_protocol::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasRequestEntityData, AlterClientQuotasRequestEntryData, OpData,
};
use tidemill_protocol::messages::describe_client_quotas::DescribeClientQuotasRequest;

use super::{Admin, AdminError};
use crate::network::within;

/// The clients that a quota applies to: a name for each entity type, such as `user` and `client-id`. `None` is the
/// default for all names that have no quota of their own.
pub type QuotaEntity = BTreeMap<String, Option<String>>;

impl Admin {
    /// Lists all quotas, by entity and key.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed.
    pub async fn list_client_quotas(
        &self,
    ) -> Result<BTreeMap<QuotaEntity, BTreeMap<String, f64>>, AdminError> {
        const SUBJECT: &str = "list quotas";
        let response = within(self.request_any(SUBJECT, |_| DescribeClientQuotasRequest::default())).await?;
        AdminError::check(SUBJECT, response.error_code, response.error_message)?;
        let entries = response.entries.into_iter().flatten().map(|entry| {
            let entity = entry.entity.into_iter().map(|part| (part.entity_type, part.entity_name));
            (entity.collect(), entry.values.into_iter().map(|quota| (quota.key, quota.value)).collect())
        });
        Ok(entries.collect())
    }

    /// Sets (`Some`) and removes (`None`) quotas of one entity. The keys are Kafka's, such as `producer_byte_rate`.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed; no quota has then changed.
    pub async fn alter_client_quotas(
        &self,
        entity: &QuotaEntity,
        quotas: &BTreeMap<String, Option<f64>>,
    ) -> Result<(), AdminError> {
        const SUBJECT: &str = "alter quotas";
        let entity = entity.clone().into_iter();
        let entity = entity.map(|(entity_type, entity_name)| AlterClientQuotasRequestEntityData {
            entity_type,
            entity_name,
        });
        let ops = quotas.iter().map(|(key, limit)| OpData {
            key: key.clone(),
            value: limit.unwrap_or_default(),
            remove: limit.is_none(),
        });
        let entry = AlterClientQuotasRequestEntryData { entity: entity.collect(), ops: ops.collect() };
        let request = AlterClientQuotasRequest { entries: vec![entry], validate_only: false };
        let sent = self.send_change(
            SUBJECT,
            None,
            |_| request.clone(),
            |response| Some(response.entries.first()?.error_code),
        );
        let mut entries = within(sent).await?.entries.into_iter();
        entries.try_for_each(|entry| AdminError::check(SUBJECT, entry.error_code, entry.error_message))
    }
}
