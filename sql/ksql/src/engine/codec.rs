//! Converts record values between JSON and the value format of a topic, for tools and tests.

use tidemill_sql_core::formats::{self, FormatInfo, RowFormat};

use super::{LoweringError, SqlError};
use crate::catalog::Source;

/// Converts the values of a stream or table between the format of its topic and a JSON object with one field
/// per column.
pub struct ValueCodec {
    json: Box<dyn RowFormat>,
    topic: Box<dyn RowFormat>,
}

impl ValueCodec {
    #[doc(hidden)]
    pub fn new(source: &Source) -> Result<Self, LoweringError> {
        let columns = super::source::columns(source);
        let format = &source.topic_with_subjects().value;
        Ok(Self {
            json: formats::rows(&columns, &FormatInfo::new("JSON"), None)?,
            topic: formats::rows(&columns, &format.info, format.wrapping)?,
        })
    }

    /// Serializes a JSON object in the format of the topic. Returns `None` for a null value.
    ///
    /// # Errors
    /// [`SqlError`] if the input is not a JSON object, or a field does not match the type of its column.
    pub fn encode(&self, json: &[u8]) -> Result<Option<Vec<u8>>, SqlError> {
        translated(json, &*self.json, &*self.topic)
    }

    /// Deserializes a record value to a JSON object. Returns `None` if the format reads the value as null.
    ///
    /// # Errors
    /// [`SqlError`] if the bytes are not valid in the format of the topic.
    pub fn decode(&self, bytes: &[u8]) -> Result<Option<Vec<u8>>, SqlError> {
        translated(bytes, &*self.topic, &*self.json)
    }
}

fn translated(bytes: &[u8], from: &dyn RowFormat, to: &dyn RowFormat) -> Result<Option<Vec<u8>>, SqlError> {
    let failed = |error: formats::FormatError| SqlError(error.to_string());
    let Some(values) = from.read(Some(bytes)).map_err(failed)? else { return Ok(None) };
    let mut output = Vec::new();
    Ok(to.write(&values, &mut output).map_err(failed)?.then_some(output))
}
