//! Looks up a key in the local store, or over HTTP in the instance that owns its partition.
//!
//! ```text
//! GET /stores/STORE/hex/KEY?partition=1&from=0&to=60000&limit=10
//!     200 {"partition": 1, "entries": [{"start": 0, "end": 60000, "timestamp": 17, "value": "<hexadecimal>"}]}
//!     404 "no such key", or an unknown store    503 the partition is not active in this instance
//! ```
//!
//! Only entries of windows and sessions have a start and an end.

use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use tidemill_client::keys::CONNECTION;
use tidemill_http::{Client, Timeouts, path_segment};
use tidemill_http_server::{Caller, ServerConfig};
use tidemill_recovery::{Recoverable, Recovery};

use super::location::{KeyLocation, Locations};
use super::peer::Peer;
use crate::runtime::{StartError, StreamsConfig};
use crate::state::{KeySpan, PublishedState, RowFormat, RowTime, StateError};
use crate::windows::Window;

/// The timeout of a request to another instance.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Represents the empty key, because a URL path segment cannot be empty.
pub(super) const EMPTY_KEY: &str = "-";

/// The error of a distributed interactive query.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// The local store cannot be read.
    #[error(transparent)]
    State(#[from] StateError),
    /// The owner of the partition is unknown: a rebalance is in progress, or the owner has no
    /// `application.server`.
    #[error(
        "partition {partition} of store {store} is not local, and its owner is unknown: retry, and check \
         that every instance sets application.server"
    )]
    NoHost {
        /// The store.
        store: String,
        /// The partition.
        partition: i32,
    },
    /// The request to the owner of the partition failed.
    #[error("cannot query store {store} on {host}: {reason}")]
    Remote {
        /// The owner's `application.server`.
        host: String,
        /// The store.
        store: String,
        /// The error response or the connection error.
        reason: String,
    },
}

impl Recoverable for QueryError {
    fn recovery(&self) -> Recovery {
        match self {
            Self::State(source) => source.recovery(),
            Self::NoHost { .. } | Self::Remote { .. } => Recovery::Retry,
        }
    }
}

/// The result of a lookup: the partition and the key's entries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FoundEntries {
    pub(super) partition: i32,
    /// One value at most, or windows or sessions in the order of time.
    pub(super) entries: Vec<FoundEntry>,
}

/// A serialized value with its window and timestamp.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FoundEntry {
    pub(super) window: Option<Window>,
    pub(super) timestamp: i64,
    pub(super) value: Vec<u8>,
}

impl FoundEntry {
    pub(super) fn read(window: Option<Window>, stored: &[u8]) -> Option<Self> {
        let (timestamp, value) = stored.split_first_chunk()?;
        Some(Self { window, timestamp: i64::from_be_bytes(*timestamp), value: value.to_vec() })
    }
}

/// Reads the settings of the query server, which requests to other instances also use.
fn http_config(config: &StreamsConfig) -> Result<ServerConfig, StartError> {
    let properties = &config.client_properties;
    let kafka = CONNECTION.select(properties, &["", "admin."]);
    let http = ServerConfig::read(properties, kafka, ServerConfig::has_key_store(properties))
        .map_err(StartError::Config)?;
    http.warnings().iter().for_each(|warning| tidemill_config::warn(warning));
    let endpoint = config.application_server.as_deref().unwrap_or_default();
    Ok(http.allowing_host(endpoint.split_once('/').map_or(endpoint, |(address, _)| address)))
}

/// Routes key lookups to the local stores or to other instances.
pub(crate) struct Finder {
    pub(super) published: Arc<PublishedState>,
    locations: Arc<Locations>,
    pub(super) http: ServerConfig,
    client: Client,
}

impl Finder {
    pub(crate) fn new(
        published: Arc<PublishedState>,
        locations: Arc<Locations>,
        config: &StreamsConfig,
    ) -> Result<Self, StartError> {
        let http = http_config(config)?;
        Ok(Self { published, locations, client: http.peer_client(Timeouts::total(TIMEOUT)), http })
    }

    pub(crate) fn locations(&self) -> &Locations {
        &self.locations
    }

    /// Looks up a serialized key in `store`; `partitioning_part` determines its partition. Without a `caller`, another
    /// instance is asked with the application's own credentials.
    pub(super) fn find(
        &self,
        store: &str,
        span: &KeySpan<'_>,
        partitioning_part: &[u8],
        caller: Option<&Caller>,
    ) -> Result<FoundEntries, QueryError> {
        let location = self.locations.of_key(store, partitioning_part)?;
        match self.find_here(store, span, location.partition) {
            Err(QueryError::State(StateError::NotOpen { .. })) => {
                ask(&self.peer(store, &location, caller)?, span, location.partition)
            }
            found => found,
        }
    }

    /// Returns the instance in which a partition is active.
    pub(super) fn peer<'a>(
        &self,
        store: &'a str,
        location: &KeyLocation,
        caller: Option<&Caller>,
    ) -> Result<Peer<'a>, QueryError> {
        let no_host = || QueryError::NoHost { store: store.to_owned(), partition: location.partition };
        let host = location.host.clone().ok_or_else(no_host)?;
        let client = caller.map_or_else(|| self.client.clone(), |caller| caller.client(self.client.clone()));
        Ok(Peer { client, url: self.http.url(host.trim_end_matches('/')), host, store })
    }

    /// Looks up a serialized key in a local partition.
    pub(super) fn find_here(
        &self,
        store: &str,
        span: &KeySpan<'_>,
        partition: i32,
    ) -> Result<FoundEntries, QueryError> {
        let (kind, window_size_ms) = self.locations.kind_of(store)?;
        let entries = match kind.row_format() {
            None => {
                let stored = self.published.get(store, partition, span.key)?;
                stored.and_then(|stored| FoundEntry::read(None, &stored)).into_iter().collect()
            }
            Some(RowFormat::Version) => {
                let kind = "key-value, window or session";
                return Err(StateError::UnknownStore { store: store.to_owned(), kind }.into());
            }
            Some(format) => {
                let rows = self.published.rows(store, partition, format, span)?.into_iter();
                let entry = |(row, stored): (RowTime, Vec<u8>)| {
                    FoundEntry::read(Some(format.window(row, window_size_ms)), &stored)
                };
                rows.filter_map(entry).collect()
            }
        };
        Ok(FoundEntries { partition, entries })
    }
}

fn ask(peer: &Peer<'_>, span: &KeySpan<'_>, partition: i32) -> Result<FoundEntries, QueryError> {
    let store = path_segment(peer.store);
    let key = if span.key.is_empty() { EMPTY_KEY.to_owned() } else { hex::encode(span.key) };
    let KeySpan { min_ms, last_ms, limit, .. } = span;
    let path =
        format!("/stores/{store}/hex/{key}?partition={partition}&from={min_ms}&to={last_ms}&limit={limit}");
    match peer.get(&path)? {
        Some(text) => read_response(&text).ok_or_else(|| peer.malformed(&text)),
        None => Ok(FoundEntries { partition, entries: Vec::new() }),
    }
}

/// Encodes the JSON response body.
pub(super) fn write_response(found: &FoundEntries) -> String {
    let entry = |entry: &FoundEntry| {
        let mut json =
            serde_json::json!({ "timestamp": entry.timestamp, "value": hex::encode(&entry.value) });
        if let Some(Window { start_ms, end_ms }) = entry.window {
            json["start"] = start_ms.into();
            json["end"] = end_ms.into();
        }
        json
    };
    let entries: Vec<Value> = found.entries.iter().map(entry).collect();
    serde_json::json!({ "partition": found.partition, "entries": entries }).to_string()
}

fn read_response(text: &str) -> Option<FoundEntries> {
    let answer: Value = serde_json::from_str(text).ok()?;
    let entry = |entry: &Value| {
        let window = entry["start"].as_i64().zip(entry["end"].as_i64());
        Some(FoundEntry {
            window: window.map(|(start_ms, end_ms)| Window { start_ms, end_ms }),
            timestamp: entry["timestamp"].as_i64()?,
            value: hex::decode(entry["value"].as_str()?).ok()?,
        })
    };
    Some(FoundEntries {
        partition: i32::try_from(answer["partition"].as_i64()?).ok()?,
        entries: answer["entries"].as_array()?.iter().map(entry).collect::<Option<_>>()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_round_trips_and_malformed_json_is_rejected() {
        let value = FoundEntry { window: None, timestamp: -1, value: vec![0, 255, 16] };
        let window = FoundEntry { window: Some(Window { start_ms: 0, end_ms: 9 }), ..value.clone() };
        let found = FoundEntries { partition: 1, entries: vec![value, window] };
        let expected = concat!(
            r#"{"entries":[{"timestamp":-1,"value":"00ff10"},"#,
            r#"{"end":9,"start":0,"timestamp":-1,"value":"00ff10"}],"partition":1}"#
        );
        assert_eq!(write_response(&found), expected);
        assert_eq!(read_response(&write_response(&found)), Some(found));
        assert_eq!(read_response("{}"), None);
        for digits in ["0", "0g", "é"] {
            assert_eq!(read_response(&expected.replace("00ff10", digits)), None);
        }
    }
}
