//! The security part of the metadata: ACLs, SCRAM credentials and quota limits, and their stored forms.

use std::collections::BTreeMap;
use std::fmt;
use std::num::NonZeroU32;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidemill_access::AclSet;
use tidemill_credentials::{ScramCredential, ScramHash};

use super::change::Change;

/// The limits of each entity that has any.
pub(crate) type QuotaLimits = BTreeMap<QuotaEntity, BTreeMap<QuotaKind, f64>>;

/// ACLs, SCRAM credentials and quota limits as of one offset of the metadata log.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct SecurityImage {
    pub(crate) acls: Arc<AclSet>,
    /// By user.
    pub(crate) credentials: BTreeMap<String, BTreeMap<ScramHash, ScramCredential>>,
    /// Stays true after the last credential is deleted, so that a restart does not recreate the initial users.
    pub(crate) has_had_credentials: bool,
    pub(crate) quotas: QuotaLimits,
}

/// The clients that a quota applies to. At least one part is set.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct QuotaEntity {
    pub(crate) user: Option<EntityName>,
    pub(crate) client_id: Option<EntityName>,
}

/// One part of a [`QuotaEntity`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum EntityName {
    /// Every name that has no quota of its own.
    Default,
    Named(String),
}

/// The resource that a quota limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum QuotaKind {
    ProducerByteRate,
    ConsumerByteRate,
    RequestPercentage,
}

/// A SCRAM mechanism, stored by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "&str")]
pub(crate) struct StoredMechanism(pub(crate) ScramHash);

/// A SCRAM credential, stored in hexadecimal. It contains no password.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredCredential {
    salt: HexBytes,
    iterations: NonZeroU32,
    stored_key: HexBytes,
    server_key: HexBytes,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
struct HexBytes(Vec<u8>);

impl SecurityImage {
    /// Returns changes that rebuild this image from an empty one.
    pub(crate) fn to_changes(&self) -> Vec<Change> {
        let mut changes: Vec<Change> = self.acls.iter().map(|acl| Change::AclCreated { acl }).collect();
        if self.has_had_credentials {
            // No user has an empty name, so this removal only sets the flag.
            changes.push(Change::scram_credential("", ScramHash::Sha256, None));
        }
        for (user, own) in &self.credentials {
            changes.extend(
                own.iter().map(|(hash, stored)| Change::scram_credential(user, *hash, Some(stored.clone()))),
            );
        }
        for (entity, limits) in &self.quotas {
            let set =
                |(&key, &limit)| Change::QuotaChanged { entity: entity.clone(), key, limit: Some(limit) };
            changes.extend(limits.iter().map(set));
        }
        changes
    }

    pub(super) fn set_credential(
        &mut self,
        user: &str,
        hash: ScramHash,
        credential: Option<StoredCredential>,
    ) {
        self.has_had_credentials = true;
        set_nested(&mut self.credentials, user.to_owned(), hash, credential.map(Into::into));
    }

    pub(super) fn set_quota(&mut self, entity: &QuotaEntity, kind: QuotaKind, limit: Option<f64>) {
        set_nested(&mut self.quotas, entity.clone(), kind, limit);
    }
}

/// Sets or removes a value, and leaves no empty inner map.
fn set_nested<A: Ord, B: Ord, V>(
    map: &mut BTreeMap<A, BTreeMap<B, V>>,
    outer: A,
    inner: B,
    value: Option<V>,
) {
    let mut values = map.remove(&outer).unwrap_or_default();
    match value {
        Some(value) => values.insert(inner, value),
        None => values.remove(&inner),
    };
    if !values.is_empty() {
        map.insert(outer, values);
    }
}

impl QuotaEntity {
    /// Kafka's entity type for users.
    pub(crate) const USER: &str = "user";
    /// Kafka's entity type for client ids.
    pub(crate) const CLIENT_ID: &str = "client-id";

    /// Returns the entity type and the name of each part that is set; `None` is the default.
    pub(crate) fn parts(&self) -> impl Iterator<Item = (&'static str, Option<&str>)> {
        [(Self::USER, &self.user), (Self::CLIENT_ID, &self.client_id)].into_iter().filter_map(
            |(entity_type, name)| match name.as_ref()? {
                EntityName::Default => Some((entity_type, None)),
                EntityName::Named(name) => Some((entity_type, Some(name.as_str()))),
            },
        )
    }
}

impl QuotaKind {
    pub(crate) const ALL: [Self; 3] =
        [Self::ProducerByteRate, Self::ConsumerByteRate, Self::RequestPercentage];

    /// Returns Kafka's configuration key.
    pub(crate) fn key(self) -> &'static str {
        match self {
            Self::ProducerByteRate => "producer_byte_rate",
            Self::ConsumerByteRate => "consumer_byte_rate",
            Self::RequestPercentage => "request_percentage",
        }
    }
}

impl From<StoredMechanism> for &str {
    fn from(mechanism: StoredMechanism) -> Self {
        mechanism.0.mechanism()
    }
}

impl TryFrom<String> for StoredMechanism {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        ScramHash::from_mechanism(&name).map(Self).ok_or_else(|| format!("{name:?} is not a SCRAM mechanism"))
    }
}

impl From<ScramCredential> for StoredCredential {
    fn from(ScramCredential { salt, iterations, stored_key, server_key }: ScramCredential) -> Self {
        Self {
            salt: HexBytes(salt),
            iterations,
            stored_key: HexBytes(stored_key),
            server_key: HexBytes(server_key),
        }
    }
}

impl From<StoredCredential> for ScramCredential {
    fn from(StoredCredential { salt, iterations, stored_key, server_key }: StoredCredential) -> Self {
        Self { salt: salt.0, iterations, stored_key: stored_key.0, server_key: server_key.0 }
    }
}

impl From<HexBytes> for String {
    fn from(bytes: HexBytes) -> Self {
        hex::encode(bytes.0)
    }
}

impl TryFrom<String> for HexBytes {
    type Error = hex::FromHexError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        hex::decode(text).map(Self)
    }
}

impl fmt::Debug for StoredCredential {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("StoredCredential").finish_non_exhaustive()
    }
}
