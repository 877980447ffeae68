//! Reads keys and values whose producer has put the schema id in a record header.

use std::borrow::Cow;

use tidemill_registry_client::wire;
use tidemill_streams::serde::{Input, Serde, SerdeError};

/// Returns the bytes in the form that `serde` reads: after the schema id of the header, if its format has one.
#[inline]
pub(in crate::engine) fn with_schema_id<'a, T: 'static>(
    serde: &impl Serde<T>,
    bytes: Option<&'a [u8]>,
    input: Input<'_>,
) -> Result<Option<Cow<'a, [u8]>>, SerdeError> {
    let header = input.schema_header.filter(|_| serde.has_schema_id());
    bytes.map(|bytes| wire::prefixed(header, bytes).map_err(SerdeError::unavailable)).transpose()
}
