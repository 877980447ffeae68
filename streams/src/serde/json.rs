//! JSON for any type that implements serde's `Serialize` and `Deserialize`.

use std::any::type_name;
use std::fmt;
use std::marker::PhantomData;

use ::serde::Serialize;
use ::serde::de::DeserializeOwned;
use tidemill_schemas::apparent_id;

use super::sink_scope::is_in_sink;
use super::{Presence, Serde, SerdeError, StoredFormat, invalid, present};

/// The JSON serde of `T`; see [`json`].
pub struct Json<T> {
    value: PhantomData<fn() -> T>,
}

/// Reads and writes values as JSON. Wrap it in [`nullable`](super::nullable) to receive tombstones.
///
/// Keys are compared by their bytes, so a key type must not contain a `HashMap` or `HashSet`.
///
/// Writing fails for NaN and the infinities. A value for a store or an internal topic is also read back, so writing fails for
/// `Some(None)`, a skipped field without a default, or an untagged variant that is read with other fields. Untagged variants with
/// the same JSON cannot be told apart.
///
/// ```
/// use tidemill_streams::serde::{Serde, json};
///
/// #[derive(Debug, PartialEq, serde::Serialize, serde::Deserialize)]
/// struct Order {
///     item: String,
/// }
///
/// assert_eq!(json().deserialize(Some(br#"{"item":"tea"}"#)), Ok(Order { item: "tea".to_owned() }));
/// assert!(json::<Order>().deserialize(Some(b"{oops")).is_err());
/// assert!(json().serialize(&f64::NAN, &mut Vec::new()).is_err());
/// ```
#[must_use]
pub fn json<T>() -> Json<T> {
    Json { value: PhantomData }
}

impl<T> Clone for Json<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Json<T> {}

impl<T> fmt::Debug for Json<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Json<{}>", type_name::<T>())
    }
}

impl<T: Serialize + DeserializeOwned + 'static> Serde<T> for Json<T> {
    fn serialize(&self, value: &T, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        let write = if is_in_sink() { tidemill_json::write_for_others } else { tidemill_json::write };
        write(value, output).map(|()| Presence::Present).map_err(invalid::<T>)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<T, SerdeError> {
        let bytes = present(bytes, type_name::<T>())?;
        serde_json::from_slice(bytes).map_err(|error| match apparent_id(bytes) {
            Some(id) => invalid::<T>(format!(
                "the record starts with the schema id {id}; read it with serde::registered"
            )),
            None => invalid::<T>(error),
        })
    }

    fn stored_format(&self) -> Option<StoredFormat> {
        Some(StoredFormat::of_type::<T>(super::stored_format::JSON))
    }
}
