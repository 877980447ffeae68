//! Decodes records for display, and selects those with a key or a condition.

use serde::Serialize;
use serde_json::json;
use tidemill_client::{ConsumedBatch, RecordRef};
use tidemill_registry_client::{RecordError, RegistryClient, Side, wire};
use tidemill_schemas::Json;

use super::condition::Condition;
use super::envelope;
use crate::error::{ApiError, ApiResult};

/// The length of a key or value in a list of records.
const PREVIEW_BYTES: usize = 4 << 10;
/// The number and the length of the headers in a list of records.
const PREVIEW_HEADERS: usize = 32;
const PREVIEW_HEADER_BYTES: usize = 256;

/// A key, a value or a header as text.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Part {
    /// `json`, `text`, `int32`, `int64`, `hex`, `connect`, or the type of a schema.
    format: String,
    text: String,
    bytes: usize,
    is_truncated: bool,
    schema_id: Option<i32>,
    /// Why bytes that start like a schema id are not decoded.
    problem: Option<String>,
    /// The stored text of a `connect` record, including its schema. A list of records omits it.
    envelope: Option<String>,
    #[serde(skip)]
    json: Json,
}

impl Part {
    /// Guesses the format of bytes without a schema.
    fn guess(bytes: &[u8]) -> Self {
        let is_printable =
            |text: &&str| !text.contains(|symbol: char| symbol.is_control() && !symbol.is_whitespace());
        let number = |format, number: i64| (format, number.to_string(), Json::Number(number.to_string()));
        let (format, text, json) =
            match (std::str::from_utf8(bytes).ok().filter(is_printable), Json::parse(bytes)) {
                (Some(text), Ok(json)) => ("json", text.to_owned(), json),
                (Some(text), _) => ("text", text.to_owned(), Json::String(text.to_owned())),
                _ if let Ok(bytes) = bytes.try_into() => number("int32", i32::from_be_bytes(bytes).into()),
                _ if let Ok(bytes) = bytes.try_into() => number("int64", i64::from_be_bytes(bytes)),
                _ => ("hex", hex::encode(bytes), Json::String(hex::encode(bytes))),
            };
        Self {
            format: format.to_owned(),
            text,
            bytes: bytes.len(),
            is_truncated: false,
            schema_id: None,
            problem: None,
            envelope: None,
            json,
        }
    }

    fn unwrapped(self) -> Self {
        match envelope::payload(&self.json) {
            Some(json) => {
                let format = "connect".to_owned();
                let text = json.to_string();
                Self { format, text, envelope: Some(self.text), json, ..self }
            }
            None => self,
        }
    }

    fn decode(
        bytes: &[u8],
        schema_header: Option<&[u8]>,
        subject: &str,
        registry: Option<&RegistryClient>,
    ) -> ApiResult<Self> {
        // A small 64-bit integer starts with five zero bytes, and no schema has the id 0.
        let has_prefix =
            matches!(bytes, [0, id @ ..] if id.first_chunk::<4>().is_some_and(|id| *id != [0; 4]));
        let Some(registry) = registry.filter(|_| has_prefix || schema_header.is_some()) else {
            return Ok(Self::guess(bytes).unwrapped());
        };
        let decode = || -> Result<Self, RecordError> {
            let prefixed = wire::prefixed(schema_header, bytes)?;
            let (writer, payload) = registry.writer_in(Some(subject), &prefixed, None)?;
            let json = writer.schema.payload_to_json(payload)?;
            let format = writer.schema.schema_type().to_string().to_lowercase();
            let schema_id = Some(writer.id);
            Ok(Self {
                format,
                text: json.to_string(),
                bytes: bytes.len(),
                is_truncated: false,
                schema_id,
                problem: None,
                envelope: None,
                json,
            })
        };
        match decode() {
            Err(error) if error.is_outage() => Err(ApiError::upstream(error)),
            Err(error) => Ok(Self { problem: Some(error.to_string()), ..Self::guess(bytes) }),
            Ok(part) => Ok(part),
        }
    }

    fn truncated(mut self, max_bytes: usize) -> Self {
        self.envelope.take_if(|_| max_bytes < usize::MAX);
        self.is_truncated = self.text.len() > max_bytes;
        self.text.truncate(self.text.floor_char_boundary(max_bytes));
        self
    }
}

/// The place of a record in its topic.
#[derive(Clone, Copy)]
pub(super) struct Position {
    pub(super) partition: i32,
    pub(super) offset: i64,
    pub(super) timestamp: i64,
}

/// A record that has matched.
pub(super) struct MatchedRecord {
    pub(super) position: Position,
    pub(super) line: String,
}

/// The result of examining some batches.
#[derive(Default)]
pub(super) struct Selection {
    pub(super) matches: Vec<MatchedRecord>,
    /// The first and the last examined record of each batch.
    pub(super) extremes: Vec<Position>,
}

/// The criteria of a search.
pub(super) struct Selector {
    pub(super) registry: Option<RegistryClient>,
    /// The key as it is displayed.
    pub(super) key: Option<String>,
    pub(super) condition: Option<Condition>,
    pub(super) is_whole: bool,
}

impl Selector {
    /// Examines the records before the offset `end`. It blocks while it fetches a schema.
    pub(super) fn select(&self, batch: &ConsumedBatch, end: i64, selection: &mut Selection) -> ApiResult<()> {
        let mut first = None;
        let mut last = None;
        for record in batch.records() {
            let record = record
                .map_err(|error| ApiError::upstream(format_args!("{}: {error}", batch.topic_partition())))?;
            if record.offset < end {
                let position = Position {
                    partition: batch.partition(),
                    offset: record.offset,
                    timestamp: record.timestamp,
                };
                first = first.or(Some(position));
                last = Some(position);
                selection.matches.extend(self.one(batch.topic(), position, record)?);
            }
        }
        selection.extremes.extend(first.into_iter().chain(last));
        Ok(())
    }

    fn one(
        &self,
        topic: &str,
        position: Position,
        record: RecordRef<'_>,
    ) -> ApiResult<Option<MatchedRecord>> {
        let decode = |side: Side, bytes: Option<&[u8]>| {
            let header = wire::schema_header(&record, side);
            let part = |bytes| Part::decode(bytes, header, &side.subject(topic), self.registry.as_ref());
            bytes.map(part).transpose()
        };
        let mut key = decode(Side::Key, record.key)?;
        let is_key = |wanted: &String| {
            key.as_ref().is_some_and(|key| {
                key.text == *wanted || matches!(&key.json, Json::String(text) if text == wanted)
            })
        };
        if !self.key.as_ref().is_none_or(is_key) {
            return Ok(None);
        }
        let mut value = decode(Side::Value, record.value)?;
        let Position { partition, offset, timestamp } = position;
        let mut headers: Vec<_> = record
            .headers
            .map(|header| (header.key_text().into_owned(), header.value.map(Part::guess)))
            .collect();
        if let Some(condition) = &self.condition {
            let take = |part: &mut Option<Part>| {
                part.as_mut().map(|part| std::mem::take(&mut part.json)).unwrap_or_default()
            };
            let columns = [
                ("key", take(&mut key)),
                ("value", take(&mut value)),
                (
                    "headers",
                    Json::Object(
                        headers.iter_mut().rev().map(|(name, value)| (name.clone(), take(value))).collect(),
                    ),
                ),
                ("partition", Json::Number(partition.to_string())),
                ("offset", Json::Number(offset.to_string())),
                ("timestamp", Json::Number(timestamp.to_string())),
            ];
            if !condition.holds(&Json::Object(columns.map(|(name, value)| (name.to_owned(), value)).into())) {
                return Ok(None);
            }
        }
        let limit = |preview: usize| if self.is_whole { usize::MAX } else { preview };
        let shown = |part: Option<Part>, preview: usize| part.map(|part| part.truncated(limit(preview)));
        let headers = headers.into_iter().take(limit(PREVIEW_HEADERS)).map(|(name, value)| {
            (
                name[..name.floor_char_boundary(limit(PREVIEW_HEADER_BYTES))].to_owned(),
                shown(value, PREVIEW_HEADER_BYTES),
            )
        });
        let record = json!({
            "partition": partition, "offset": offset.to_string(), "timestamp": timestamp.to_string(),
            "key": shown(key, PREVIEW_BYTES), "value": shown(value, PREVIEW_BYTES), "headers": headers.collect::<Vec<_>>(),
        });
        Ok(Some(MatchedRecord { position, line: format!("{}\n", json!({ "record": record })) }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_of_plain_bytes_is_guessed_and_numbers_keep_their_digits() {
        for (bytes, format, text) in [
            (&b"{\"id\": 9007199254740993}"[..], "json", "{\"id\": 9007199254740993}"),
            (b"<b>tea</b>\n", "text", "<b>tea</b>\n"),
            (b"", "text", ""),
            (&(-2_i32).to_be_bytes(), "int32", "-2"),
            (&i64::MAX.to_be_bytes(), "int64", "9223372036854775807"),
            (b"\x00\xff\x10", "hex", "00ff10"),
        ] {
            let part = Part::guess(bytes);
            assert_eq!((&*part.format, &*part.text), (format, text));
        }
    }

    #[test]
    fn a_preview_ends_between_characters() {
        let part = Part::guess("aé".as_bytes()).truncated(2);
        assert_eq!((&*part.text, part.is_truncated, part.bytes), ("a", true, 3));
    }
}
