//! The record header in which a foreign-key join response carries its foreign key (decision 0016).
//!
//! Kafka Streams recognises a current response by a hash of the serialized left value. That hash changes although the value
//! has not if the serde is not deterministic, as with a `HashMap`. The foreign key does not depend on the value's bytes.

use bytes::Bytes;

use crate::operator::ProcessError;
use crate::record::{Header, Headers};
use crate::serde::{Presence, Serde};

const NAME: &str = "__tidemill.foreign.key";

/// Returns the serialized key; `None` for a missing or null key.
pub(super) fn key_bytes<KO: 'static>(
    serde: &dyn Serde<KO>,
    key: Option<&KO>,
) -> Result<Option<Bytes>, ProcessError> {
    let mut bytes = Vec::new();
    let presence = key.map_or(Ok(Presence::Null), |key| serde.serialize(key, &mut bytes));
    let presence = presence.map_err(|source| ProcessError::Serialize { part: "key", source })?;
    Ok((presence == Presence::Present).then(|| bytes.into()))
}

/// Appends the header.
pub(super) fn with_foreign_key(headers: &Headers, value: Option<Bytes>) -> Headers {
    let header = Header { key: NAME.to_owned(), value };
    Headers::from_list(headers.as_slice().iter().cloned().chain([header]).collect())
}

/// Removes and returns the header. Responses from Kafka Streams and from version 0.1.0 have none.
pub(super) fn take_foreign_key(headers: &mut Headers) -> Option<Header> {
    let (last, others) = headers.as_slice().split_last().filter(|(last, _)| last.key == NAME)?;
    let last = last.clone();
    *headers = Headers::from_list(others.to_vec());
    Some(last)
}
