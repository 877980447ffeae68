//! Reads a key range of a key-value store from all its partitions, wherever they are active.
//!
//! ```text
//! GET /stores/STORE/range?partition=1&min=KEY&end=KEY&limit=10        keys in hexadecimal; `end` is exclusive and optional
//!     200 {"entries": [{"key": "<hexadecimal>", "stored": "<hexadecimal>"}], "next": "<hexadecimal>"}
//! ```
//!
//! `stored` is the timestamp in 8 bytes and the value. `next` is the `min` of the following page, and null after the last.

use serde::{Deserialize, Serialize};
use tidemill_http::path_segment;

use super::finder::{Finder, QueryError};
use super::server::MAX_ENTRIES;
use crate::state::{KeyRange, StateError};

/// A row as the store keeps it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct StoredRow {
    #[serde(with = "hexadecimal")]
    pub(super) key: Vec<u8>,
    #[serde(with = "hexadecimal")]
    pub(super) stored: Vec<u8>,
}

/// Consecutive rows of one partition.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Page {
    entries: Vec<StoredRow>,
    next: Option<HexKey>,
}

#[derive(Debug, Serialize, Deserialize)]
struct HexKey(#[serde(with = "hexadecimal")] Vec<u8>);

impl Finder {
    /// Returns the first rows of a range in the order of their serialized keys.
    ///
    /// The first `limit` rows of the store are among the first `limit` of each partition. Once that many are known, only
    /// smaller keys can displace them.
    pub(super) fn range(&self, store: &str, mut range: KeyRange) -> Result<Vec<StoredRow>, QueryError> {
        let mut rows = Vec::new();
        for location in self.locations().of_partitions(store)? {
            let mut remaining = range.clone();
            while remaining.limit > 0 {
                let page = match self.page_here(store, location.partition, &remaining) {
                    Err(StateError::NotOpen { .. }) => self
                        .peer(store, &location, None)?
                        .json(&page_path(store, location.partition, &remaining))?,
                    page => page?,
                };
                remaining.limit = remaining.limit.saturating_sub(page.entries.len());
                rows.extend(page.entries);
                let Some(HexKey(next)) = page.next else { break };
                remaining.min = next;
            }
            rows.sort_by(|one, other| one.key.cmp(&other.key));
            rows.truncate(range.limit);
            if let Some(last) = rows.last().filter(|_| rows.len() == range.limit) {
                range.end = Some(last.key.clone());
            }
        }
        Ok(rows)
    }

    /// Reads one page of a local partition.
    pub(super) fn page_here(
        &self,
        store: &str,
        partition: i32,
        range: &KeyRange,
    ) -> Result<Page, StateError> {
        let (kind, _) = self.locations().kind_of(store)?;
        if kind.row_format().is_some() {
            return Err(StateError::UnknownStore { store: store.to_owned(), kind: "key-value" });
        }
        let range = KeyRange { limit: range.limit.min(MAX_ENTRIES), ..range.clone() };
        let mut entries = Vec::new();
        let next = self.published.page(store, partition, &range, |key, stored| {
            entries.push(StoredRow { key: key.to_vec(), stored: stored.to_vec() });
        })?;
        Ok(Page { entries, next: next.map(HexKey) })
    }
}

fn page_path(store: &str, partition: i32, range: &KeyRange) -> String {
    let min = hex::encode(&range.min);
    let end = range.end.as_ref().map(|end| format!("&end={}", hex::encode(end))).unwrap_or_default();
    let limit = range.limit.min(MAX_ENTRIES);
    format!("/stores/{}/range?partition={partition}&min={min}{end}&limit={limit}", path_segment(store))
}

/// Parses the query string of a page into its partition and its range; `None` if it is invalid.
pub(super) fn read_page_query(query: &str) -> Option<(i32, KeyRange)> {
    let mut partition = None;
    let mut range = KeyRange { min: Vec::new(), end: None, limit: MAX_ENTRIES };
    for parameter in query.split('&') {
        match parameter.split_once('=')? {
            ("partition", number) => partition = Some(number.parse().ok()?),
            ("min", key) => range.min = hex::decode(key).ok()?,
            ("end", key) => range.end = Some(hex::decode(key).ok()?),
            ("limit", number) => range.limit = number.parse().ok()?,
            _ => return None,
        }
    }
    Some((partition?, range))
}

/// Bytes as a hexadecimal string.
mod hexadecimal {
    use serde::{Deserialize, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&hex::encode(bytes))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
        hex::decode(String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
    }
}
