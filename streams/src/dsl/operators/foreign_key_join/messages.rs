//! The subscription and response records of a foreign-key join, in the wire format of Kafka Streams.
//!
//! ```text
//! subscription   u8 version 1, high bit: no hash | u8 instruction | 16-byte hash | left key | i32 left partition
//! response       u8 version 0, high bit: no hash | 16-byte hash | right value, absent if there is no row
//! stored key     i32 length | foreign key | left key
//! ```
//!
//! The hash is the 128-bit murmur3 of the serialized left value. Numbers are big-endian.

use std::sync::Arc;

use crate::record::Data;
use crate::serde::{Presence, Serde, SerdeError, StoredFormat};

const SUBSCRIPTION_VERSION: u8 = 1;
const RESPONSE_VERSION: u8 = 0;
const NO_HASH: u8 = 0x80;
const HASH_BYTES: usize = 16;
/// The seed that Kafka Streams uses.
const HASH_SEED: u32 = 104_729;

/// Identifies the left value that a message refers to.
pub(super) type ValueHash = [u8; HASH_BYTES];

/// Hashes a serialized value.
pub(super) fn hash_of(mut value: &[u8]) -> ValueHash {
    let hash = murmur3::murmur3_x64_128(&mut value, HASH_SEED).expect("reading a slice cannot fail");
    // Two numbers of 64 bits, the first one in the lower half.
    hash.rotate_left(64).to_be_bytes()
}

/// How the right side handles a subscription.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Instruction {
    /// Delete the subscription (`DELETE_KEY_NO_PROPAGATE`).
    Delete,
    /// Delete the subscription and respond with no row (`DELETE_KEY_AND_PROPAGATE`).
    DeleteAndPropagate,
    /// Respond even if there is no right row (`PROPAGATE_NULL_IF_NO_FK_VAL_AVAILABLE`).
    PropagateAlways,
    /// Respond only if there is a right row (`PROPAGATE_ONLY_IF_FK_VAL_AVAILABLE`).
    PropagateIfFound,
}

impl Instruction {
    const ALL: [Self; 4] =
        [Self::Delete, Self::DeleteAndPropagate, Self::PropagateAlways, Self::PropagateIfFound];
}

/// A left row's subscription to the right row that it references.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Subscription<K> {
    /// The hash of the left value; `None` if the row was deleted.
    pub(super) hash: Option<ValueHash>,
    pub(super) instruction: Instruction,
    /// The key of the left row.
    pub(super) key: K,
    /// Its partition.
    pub(super) partition: i32,
}

/// The referenced right row, sent back to a subscriber.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Response<VO> {
    /// The hash of the left value that subscribed.
    pub(super) hash: Option<ValueHash>,
    pub(super) value: Option<VO>,
    /// The destination partition; it is not serialized.
    pub(super) partition: i32,
}

fn write_hash(version: u8, hash: Option<&ValueHash>, output: &mut Vec<u8>) -> usize {
    output.push(if hash.is_some() { version } else { version | NO_HASH });
    output.len() - 1
}

/// The serde of subscriptions.
pub(super) struct SubscriptionSerde<K>(pub(super) Arc<dyn Serde<K>>);

impl<K: Data> Serde<Subscription<K>> for SubscriptionSerde<K> {
    fn serialize(
        &self,
        subscription: &Subscription<K>,
        output: &mut Vec<u8>,
    ) -> Result<Presence, SerdeError> {
        write_hash(SUBSCRIPTION_VERSION, subscription.hash.as_ref(), output);
        let instruction = Instruction::ALL.iter().position(|known| *known == subscription.instruction);
        output.push(instruction.unwrap_or_default() as u8);
        output.extend_from_slice(subscription.hash.as_ref().map_or(&[][..], |hash| &hash[..]));
        self.0.serialize(&subscription.key, output)?;
        output.extend_from_slice(&subscription.partition.to_be_bytes());
        Ok(Presence::Present)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Subscription<K>, SerdeError> {
        const TYPE_NAME: &str = "a subscription of a foreign-key join";
        let read = || {
            let ([version, instruction], rest) = bytes?.split_first_chunk::<2>()?;
            let instruction = *Instruction::ALL.get(usize::from(*instruction))?;
            let (hash, rest) = read_hash(*version, rest)?;
            let (key, partition) = rest.split_last_chunk::<4>()?;
            (version & !NO_HASH == SUBSCRIPTION_VERSION)
                .then(|| (hash, instruction, key, i32::from_be_bytes(*partition)))
        };
        let (hash, instruction, key, partition) = read().ok_or_else(|| unknown(TYPE_NAME))?;
        Ok(Subscription { hash, instruction, key: self.0.deserialize(Some(key))?, partition })
    }

    fn stored_format(&self) -> Option<StoredFormat> {
        self.0.stored_format()
    }
}

/// The serde of responses.
pub(super) struct ResponseSerde<VO>(pub(super) Arc<dyn Serde<VO>>);

impl<VO: Data> Serde<Response<VO>> for ResponseSerde<VO> {
    fn serialize(&self, response: &Response<VO>, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        write_hash(RESPONSE_VERSION, response.hash.as_ref(), output);
        output.extend_from_slice(response.hash.as_ref().map_or(&[][..], |hash| &hash[..]));
        if let Some(value) = &response.value {
            self.0.serialize(value, output)?;
        }
        Ok(Presence::Present)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Response<VO>, SerdeError> {
        const TYPE_NAME: &str = "a response of a foreign-key join";
        let read = || {
            let (version, rest) = bytes?.split_first()?;
            let (hash, value) = read_hash(*version, rest)?;
            (version & !NO_HASH == RESPONSE_VERSION).then_some((hash, value))
        };
        let (hash, value) = read().ok_or_else(|| unknown(TYPE_NAME))?;
        let value = if value.is_empty() { None } else { Some(self.0.deserialize(Some(value))?) };
        Ok(Response { hash, value, partition: 0 })
    }

    fn stored_format(&self) -> Option<StoredFormat> {
        self.0.stored_format()
    }
}

fn read_hash(version: u8, bytes: &[u8]) -> Option<(Option<ValueHash>, &[u8])> {
    if version & NO_HASH != 0 {
        return Some((None, bytes));
    }
    let (hash, rest) = bytes.split_first_chunk::<HASH_BYTES>()?;
    Some((Some(*hash), rest))
}

fn unknown(type_name: &'static str) -> SerdeError {
    SerdeError::Invalid { type_name, reason: "truncated, or an unsupported version".to_owned() }
}

/// The key of the subscription store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct CombinedKey<KO, K> {
    /// The key of the referenced right row.
    pub(super) foreign: KO,
    /// The key of the subscribing left row.
    pub(super) own: K,
}

/// The key serde of the subscription store. Subscriptions to the same foreign key share a prefix.
pub(super) struct CombinedKeySerde<KO, K> {
    pub(super) foreign: Arc<dyn Serde<KO>>,
    pub(super) own: Arc<dyn Serde<K>>,
}

impl<KO, K> Clone for CombinedKeySerde<KO, K> {
    fn clone(&self) -> Self {
        Self { foreign: Arc::clone(&self.foreign), own: Arc::clone(&self.own) }
    }
}

impl<KO: Data, K: Data> CombinedKeySerde<KO, K> {
    /// Appends the key prefix of all subscriptions to `foreign`.
    pub(super) fn write_prefix(&self, foreign: &KO, output: &mut Vec<u8>) -> Result<(), SerdeError> {
        let start = output.len();
        output.extend_from_slice(&[0; 4]);
        self.foreign.serialize(foreign, output)?;
        let length = i32::try_from(output.len() - start - 4).unwrap_or(i32::MAX);
        output[start..start + 4].copy_from_slice(&length.to_be_bytes());
        Ok(())
    }
}

impl<KO: Data, K: Data> Serde<CombinedKey<KO, K>> for CombinedKeySerde<KO, K> {
    fn serialize(&self, key: &CombinedKey<KO, K>, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        self.write_prefix(&key.foreign, output)?;
        self.own.serialize(&key.own, output)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<CombinedKey<KO, K>, SerdeError> {
        let parts = bytes.and_then(<[u8]>::split_first_chunk::<4>).and_then(|(length, keys)| {
            keys.split_at_checked(usize::try_from(i32::from_be_bytes(*length)).ok()?)
        });
        let (foreign, own) = parts.ok_or_else(|| unknown("a key of a foreign-key join"))?;
        Ok(CombinedKey {
            foreign: self.foreign.deserialize(Some(foreign))?,
            own: self.own.deserialize(Some(own))?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serde::string;

    #[test]
    fn the_hash_is_kafkas() {
        let hash =
            |text: &str, seed| murmur3::murmur3_x64_128(&mut text.as_bytes(), seed).unwrap().rotate_left(64);
        let longs = |hash: u128| [(hash >> 64) as u64 as i64, hash as u64 as i64];
        assert_eq!(longs(hash("21", 123)), [5_857_341_059_704_281_894, -5_288_187_638_297_930_763]);
        assert_eq!(longs(hash("foobar", 123)), [-351_361_463_397_418_609, 8_959_716_011_862_540_668]);
    }

    #[test]
    fn messages_read_back() {
        let strings = || Arc::new(string()) as Arc<dyn Serde<String>>;
        for hash in [None, Some([7; 16])] {
            let subscription = Subscription {
                hash,
                instruction: Instruction::PropagateAlways,
                key: "k".to_owned(),
                partition: 3,
            };
            let mut bytes = Vec::new();
            SubscriptionSerde(strings()).serialize(&subscription, &mut bytes).unwrap();
            assert_eq!(SubscriptionSerde(strings()).deserialize(Some(&bytes)), Ok(subscription));
            let response = Response { hash, value: Some("v".to_owned()), partition: 0 };
            let mut bytes = Vec::new();
            ResponseSerde(strings()).serialize(&response, &mut bytes).unwrap();
            assert_eq!(ResponseSerde(strings()).deserialize(Some(&bytes)), Ok(response));
        }
        let keys = CombinedKeySerde { foreign: strings(), own: strings() };
        let mut bytes = Vec::new();
        let key = CombinedKey { foreign: "fk".to_owned(), own: "k".to_owned() };
        keys.serialize(&key, &mut bytes).unwrap();
        assert_eq!(bytes, b"\0\0\0\x02fkk");
        assert_eq!(keys.deserialize(Some(&bytes)), Ok(key));
    }
}
