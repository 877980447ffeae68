//! A UTF-8 serde for any type that implements `Display` and `FromStr`.

use std::fmt::{self, Display};
use std::io::Write;
use std::marker::PhantomData;
use std::str::FromStr;

use super::sink_scope::is_in_sink;
use super::{Presence, Serde, SerdeError, StoredFormat, invalid, present};

/// The serde of a type with `Display` and `FromStr`; see [`parsed`].
pub struct Parsed<T> {
    value: PhantomData<fn() -> T>,
}

/// Serializes with `Display` and deserializes with `FromStr`. Writing to a store or an internal topic fails if `FromStr`
/// rejects the text.
///
/// ```
/// use std::net::Ipv4Addr;
/// use tidemill_streams::serde::{Serde, parsed};
///
/// let address = parsed::<Ipv4Addr>().deserialize(Some(b"127.0.0.1"));
/// assert_eq!(address, Ok(Ipv4Addr::LOCALHOST));
/// ```
#[must_use]
pub fn parsed<T>() -> Parsed<T> {
    Parsed { value: PhantomData }
}

impl<T> Clone for Parsed<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Parsed<T> {}

impl<T> fmt::Debug for Parsed<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Parsed<{}>", std::any::type_name::<T>())
    }
}

impl<T> Serde<T> for Parsed<T>
where
    T: Display + FromStr<Err: Display> + 'static,
{
    fn serialize(&self, value: &T, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        let start = output.len();
        write!(output, "{value}").map_err(invalid::<T>)?;
        if is_in_sink() {
            return Ok(Presence::Present);
        }
        let text = std::str::from_utf8(&output[start..]).map_err(invalid::<T>)?;
        text.parse::<T>().map_err(|error| invalid::<T>(format!("its text cannot be read back: {error}")))?;
        Ok(Presence::Present)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<T, SerdeError> {
        let text = std::str::from_utf8(present(bytes, std::any::type_name::<T>())?).map_err(invalid::<T>)?;
        text.parse::<T>().map_err(invalid::<T>)
    }

    fn stored_format(&self) -> Option<StoredFormat> {
        super::string().stored_format()
    }
}
