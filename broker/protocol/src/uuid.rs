//! Sixteen-byte identifiers of topics, log directories and clients.
//!
//! Their string form is 22 characters of URL-safe base64 without padding, as in Kafka (KIP-516).

use std::fmt;
use std::str::FromStr;

use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use base64::{DecodeError, Engine};

const TEXT_LENGTH: usize = 22;

/// A universally unique identifier in network byte order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Uuid(pub [u8; 16]);

/// An error parsing a [`Uuid`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ParseUuidError {
    /// The string has the wrong length.
    #[error("an identifier must have {TEXT_LENGTH} characters, found {length}")]
    Length {
        /// The string's length in bytes.
        length: usize,
    },
    /// A byte is outside the URL-safe base64 alphabet.
    #[error("byte {byte:#04x} at position {position} is not in the URL-safe base64 alphabet")]
    Character {
        /// The byte found.
        byte: u8,
        /// Its zero-based position.
        position: usize,
    },
    /// The last character has nonzero trailing bits.
    #[error("the last character carries bits beyond the sixteenth byte")]
    Padding,
}

impl Uuid {
    /// Kafka's "no identifier".
    pub const ZERO: Self = Self([0; 16]);

    /// Whether this is [`Uuid::ZERO`].
    #[must_use]
    pub fn is_zero(self) -> bool {
        self == Self::ZERO
    }

    /// Creates a version 4 UUID from 128 random bits, overwriting six of them with the version and variant.
    #[must_use]
    pub const fn from_random_bits(bits: u128) -> Self {
        let bits = bits & !(0xf000 << 64) & !(0b11 << 62);
        Self((bits | (0x4000 << 64) | (0b10 << 62)).to_be_bytes())
    }
}

impl fmt::Display for Uuid {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&URL_SAFE_NO_PAD.encode(self.0))
    }
}

impl fmt::Debug for Uuid {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

impl FromStr for Uuid {
    type Err = ParseUuidError;

    fn from_str(text: &str) -> Result<Self, ParseUuidError> {
        if text.len() != TEXT_LENGTH {
            return Err(ParseUuidError::Length { length: text.len() });
        }
        if let Some(position) = text.find('=') {
            return Err(ParseUuidError::Character { byte: b'=', position });
        }
        let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|error| match error {
            DecodeError::InvalidByte(position, byte) => ParseUuidError::Character { byte, position },
            _ => ParseUuidError::Padding,
        })?;
        Ok(Self(bytes.try_into().expect("22 base64 characters are 16 bytes")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::{any, proptest};

    #[test]
    fn kafkas_reserved_identifiers_have_their_known_text() {
        assert_eq!(Uuid::ZERO.to_string(), "AAAAAAAAAAAAAAAAAAAAAA");
        let mut one = [0; 16];
        one[15] = 1;
        assert_eq!(Uuid(one).to_string(), "AAAAAAAAAAAAAAAAAAAAAQ");
        assert_eq!(Uuid([0xff; 16]).to_string(), "_____________________w");
    }

    #[test]
    fn a_malformed_string_returns_a_specific_error() {
        assert_eq!("abc".parse::<Uuid>(), Err(ParseUuidError::Length { length: 3 }));
        assert_eq!(
            "AAAA+AAAAAAAAAAAAAAAAA".parse::<Uuid>(),
            Err(ParseUuidError::Character { byte: b'+', position: 4 })
        );
        assert_eq!("AAAAAAAAAAAAAAAAAAAAAB".parse::<Uuid>(), Err(ParseUuidError::Padding));
    }

    #[test]
    fn random_bits_keep_version_and_variant() {
        assert_eq!(Uuid::from_random_bits(u128::MAX).0[6], 0x4f);
        assert_eq!(Uuid::from_random_bits(u128::MAX).0[8], 0xbf);
        assert_eq!(Uuid::from_random_bits(0).0[6], 0x40);
        assert_eq!(Uuid::from_random_bits(0).0[8], 0x80);
    }

    proptest! {
        #[test]
        fn text_round_trips(bytes in any::<[u8; 16]>()) {
            assert_eq!(Uuid(bytes).to_string().parse(), Ok(Uuid(bytes)));
        }
    }
}
