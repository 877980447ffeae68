//! `PRINT`: streams the raw records of a topic, guessing the formats of keys and values.
//!
//! ```text
//! Key format: KAFKA_STRING
//! Value format: JSON
//! rowtime: 2022/12/02 17:22:02.556 Z, key: a, value: {"V":1}, partition: 0
//! ```

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use tidemill_client::{Consumer, Properties, RecordRef};
use tidemill_date_format::{DateFormat, Dialect, TimeZone};
use tidemill_registry_client::wire::{self, SchemaIdentifier};
use tidemill_registry_client::{RegistryClient, SchemaCache, SchemaGuard, Side};
use tidemill_sql_core::formats::registered::{format_name, with_registry};
use tidemill_sql_ksql::ast::PrintTopic;
use tokio::sync::mpsc;

use super::push::begin;
use crate::server::Caller;
use crate::server::context::ServerContext;
use crate::server::persistent::topic_offsets::ends;
use crate::server::request::RequestError;
use crate::server::statements::topics::{find, suggestion};

/// The poll timeout. A client's disconnect interrupts the poll.
const POLL: Duration = Duration::from_secs(30);
/// The number of lines buffered for the client.
const LINES: usize = 1_000;
const UNKNOWN: &str = "UNRECOGNIZED_BYTES";
/// The upper bound of plausible window times. The last eight bytes of a string decode to a larger number.
const MAX_TIME_MS: i64 = 1 << 56;

static TIME: LazyLock<DateFormat> = LazyLock::new(|| {
    DateFormat::new("yyyy/MM/dd HH:mm:ss.SSS", Dialect::DateTimeFormatter).expect("the pattern is valid")
});

/// Guesses the format of a key or value, and returns its name and the decoded text.
fn guess(bytes: Option<&[u8]>) -> (&'static str, String) {
    let Some(bytes) = bytes else { return ("KAFKA_STRING", "<null>".to_owned()) };
    let text = std::str::from_utf8(bytes)
        .ok()
        .filter(|text| !text.chars().any(|character| character.is_control() && !character.is_whitespace()));
    match (text, bytes) {
        (Some(text), _)
            if text.starts_with(['{', '['])
                && serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok() =>
        {
            ("JSON", text.to_owned())
        }
        (Some(text), _) => ("KAFKA_STRING", text.to_owned()),
        (None, bytes) => match (<[u8; 4]>::try_from(bytes), <[u8; 8]>::try_from(bytes)) {
            (Ok(number), _) => ("KAFKA_INT", i32::from_be_bytes(number).to_string()),
            (_, Ok(number)) => ("KAFKA_BIGINT", i64::from_be_bytes(number).to_string()),
            _ => (UNKNOWN, hex::encode_upper(bytes)),
        },
    }
}

/// Splits a window start or end off the end of a key, or returns `None` if it has none.
fn bound(key: &[u8]) -> Option<(&[u8], i64)> {
    let (rest, bound) = key.split_last_chunk::<8>()?;
    let time_ms = i64::from_be_bytes(*bound);
    (!rest.is_empty() && (0..MAX_TIME_MS).contains(&time_ms)).then_some((rest, time_ms))
}

/// Like [`guess`], but also recognizes windowed keys: `[a@1600000000000/-]`, or `[a@start/end]` for a
/// session.
fn guess_key(bytes: Option<&[u8]>) -> (String, String) {
    let (format, text) = guess(bytes);
    let window = bytes.filter(|_| format == UNKNOWN).and_then(bound);
    let known = window.and_then(|(rest, start)| {
        let session = bound(rest).filter(|(_, end)| *end >= start);
        let (format, text) = guess(Some(session.map_or(rest, |(key, _)| key)));
        (format != UNKNOWN).then(|| match session {
            Some((_, end)) => (format!("SESSION({format})"), format!("[{text}@{start}/{end}]")),
            // Hopping and tumbling keys have the same layout, without an end time.
            None => (format!("HOPPING({format}) or TUMBLING({format})"), format!("[{text}@{start}/-]")),
        })
    });
    known.unwrap_or_else(|| (format.to_owned(), text))
}

/// Decodes the keys and values that have a registered schema.
struct SchemaDecoders {
    registry: Option<RegistryClient>,
    topic: String,
    guard: Option<Arc<SchemaGuard>>,
    /// Whether a schema exists and the caller may read it. Numbers in the `KAFKA` format often look as if they had an id.
    usable: SchemaCache<SchemaIdentifier, bool>,
    /// The reason why a schema is not used, until it has been printed.
    problem: Option<String>,
}

impl SchemaDecoders {
    /// Returns the name of the format and the JSON.
    fn decode(&mut self, record: &RecordRef<'_>, side: Side) -> Option<(&'static str, String)> {
        let bytes = wire::of_record(record, side).ok()??;
        wire::apparent_id(&bytes).map(drop).or_else(|| wire::schema_header(record, side).map(drop))?;
        let (identifier, _) = wire::split_identifier(&bytes).ok()?;
        if self.usable.get(&identifier) == Some(false) {
            return None;
        }
        let writer = with_registry(self.registry.as_ref(), |registry| {
            if let Some(guard) = &self.guard {
                guard.check(registry, &self.topic, side, &bytes)?;
            }
            registry.writer_in(Some(&side.subject(&self.topic)), &bytes, None)
        });
        self.usable.insert(identifier, writer.is_ok(), 0);
        let problem = match writer {
            Ok((writer, payload)) => {
                let json = writer.schema.payload_to_json(payload).ok()?;
                return Some((format_name(writer.schema.schema_type()), json.to_string()));
            }
            Err(error) if error.is_retriable() && self.registry.is_some() => error.to_string(),
            Err(_) => return None,
        };
        self.problem.get_or_insert(problem);
        None
    }
}

fn line(record: &RecordRef<'_>, partition: i32, is_first: bool, schemas: &mut SchemaDecoders) -> String {
    let (key_format, key) = schemas
        .decode(record, Side::Key)
        .map_or_else(|| guess_key(record.key), |(format, key)| (format.to_owned(), key));
    let (value_format, value) = schemas.decode(record, Side::Value).unwrap_or_else(|| guess(record.value));
    let time = TIME.format(record.timestamp, &TimeZone::UTC).unwrap_or_default();
    let head = if is_first {
        format!("Key format: {key_format}\nValue format: {value_format}\n")
    } else {
        String::new()
    };
    format!("{head}rowtime: {time} Z, key: {key}, value: {value}, partition: {partition}\n")
}

async fn print_records(
    consumer: Consumer,
    print: PrintTopic,
    mut schemas: SchemaDecoders,
    lines: mpsc::Sender<String>,
) {
    let mut seen = 0_u64;
    let mut printed = 0_u32;
    loop {
        let polled = tokio::select! {
            polled = consumer.poll(POLL) => polled,
            () = lines.closed() => return,
        };
        let polled = match polled {
            Ok(polled) => polled,
            Err(error) => {
                tracing::warn!(%error, topic = %print.topic, "cannot read the topic of a PRINT statement");
                return;
            }
        };
        for batch in polled.batches() {
            let records = batch.records().map_while(Result::ok);
            let texts: Vec<String> =
                records.map(|record| line(&record, batch.partition(), false, &mut schemas)).collect();
            let first = batch.records().map_while(Result::ok).next().filter(|_| seen == 0);
            let first = first.map(|record| line(&record, batch.partition(), true, &mut schemas));
            if let Some(reason) = schemas.problem.take() {
                let warning =
                    format!("Warning: the formats of records with a schema are guessed: {reason}\n");
                drop(lines.send(warning).await);
            }
            for (index, text) in texts.into_iter().enumerate() {
                let is_meant = seen.is_multiple_of(u64::from(print.interval.max(1)));
                seen += 1;
                if !is_meant {
                    continue;
                }
                if print.limit.is_some_and(|limit| printed >= limit) {
                    return;
                }
                printed += 1;
                let text = first.clone().filter(|_| index == 0).unwrap_or(text);
                if lines.send(text).await.is_err() {
                    return;
                }
            }
        }
        if print.limit.is_some_and(|limit| printed >= limit) {
            return;
        }
    }
}

/// Starts printing a topic, and returns the receiver of its lines.
pub(crate) fn print_topic(
    context: &ServerContext,
    caller: &Caller,
    print: &PrintTopic,
    text: &str,
    properties: &Properties,
) -> Result<mpsc::Receiver<String>, RequestError> {
    let refused = |message: String| RequestError::Statement { message, text: text.to_owned() };
    if find(&context.admin, &print.topic)?.is_none() {
        return Err(refused(format!(
            "Could not find topic '{}', or the KSQL user does not have permissions to list the topic. Topic names are case-sensitive.{}",
            print.topic,
            suggestion(&context.admin, caller, &print.topic)
        )));
    }
    let consumer = context
        .config
        .consumer(properties)
        .and_then(Consumer::connect)
        .map_err(|error| refused(error.to_string()))?;
    begin(&consumer, &ends(&context.admin, &[&print.topic])?, !print.from_beginning)
        .map_err(|error| refused(error.to_string()))?;
    let (sender, lines) = mpsc::channel(LINES);
    let schemas = SchemaDecoders {
        registry: context.config.registry.clone(),
        topic: print.topic.to_string(),
        guard: context.schema_guard(caller.submitter()),
        usable: SchemaCache::new(LINES),
        problem: None,
    };
    tokio::spawn(print_records(consumer, print.clone(), schemas, sender));
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_are_guessed_from_the_bytes() {
        for (bytes, expected) in [
            (&b"{\"a\":1}"[..], ("JSON", "{\"a\":1}")),
            (b"{a", ("KAFKA_STRING", "{a")),
            (&7_i32.to_be_bytes(), ("KAFKA_INT", "7")),
            (&7_i64.to_be_bytes(), ("KAFKA_BIGINT", "7")),
            (&[0, 255, 1], ("UNRECOGNIZED_BYTES", "00FF01")),
        ] {
            let (format, text) = guess(Some(bytes));
            assert_eq!((format, &*text), expected);
        }
    }

    #[test]
    fn windowed_keys_are_printed_with_their_bounds() {
        const START: i64 = 1_600_000_000_000;
        let key = |key: &[u8], bounds: &[i64]| -> Vec<u8> {
            key.iter().copied().chain(bounds.iter().flat_map(|bound| bound.to_be_bytes())).collect()
        };
        for (bytes, format, text) in [
            (key(b"a", &[START]), "HOPPING(KAFKA_STRING) or TUMBLING(KAFKA_STRING)", "[a@1600000000000/-]"),
            (
                key(b"a long name", &[START]),
                "HOPPING(KAFKA_STRING) or TUMBLING(KAFKA_STRING)",
                "[a long name@1600000000000/-]",
            ),
            (
                key(&7_i32.to_be_bytes(), &[START + 5, START]),
                "SESSION(KAFKA_INT)",
                "[7@1600000000000/1600000000005]",
            ),
            (key(b"a long name", &[]), "KAFKA_STRING", "a long name"),
            (key(&[0, 255, 1], &[]), "UNRECOGNIZED_BYTES", "00FF01"),
        ] {
            assert_eq!(guess_key(Some(&bytes)), (format.to_owned(), text.to_owned()));
        }
    }
}
