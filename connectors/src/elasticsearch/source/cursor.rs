//! Tracks the read position in an index by the incrementing field.
//!
//! ```text
//! ──────────────┬──── overlap ────┬──────►  value of the field
//!   never reread│ reread, deduped │ position
//! ```
//!
//! A document becomes searchable some time after it is written, possibly after documents with greater values
//! have been read. Each round therefore starts `overlap` before the position and skips the documents that it
//! has already emitted.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use serde_json::{Value as Json, json};

/// Limit on the deduplication set. Beyond it, the set is cleared and values up to the position are not read
/// again.
const MAX_KNOWN: usize = 1_000_000;

/// The type of the incrementing field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FieldKind {
    /// Sorted by milliseconds since the Unix epoch.
    Date,
    Number,
    /// `unsigned_long`, for which the server rejects negative bounds.
    Unsigned,
    Text,
}

impl FieldKind {
    /// Classifies a mapping type.
    pub(super) fn of(name: &str) -> Self {
        match name {
            "date" | "date_nanos" => Self::Date,
            "keyword" | "constant_keyword" | "wildcard" | "text" | "ip" | "version" => Self::Text,
            "unsigned_long" => Self::Unsigned,
            _ => Self::Number,
        }
    }
}

/// The read position in one index, and the documents already emitted within the overlap.
#[derive(Debug)]
pub(super) struct Cursor {
    field: String,
    kind: FieldKind,
    overlap: i64,
    /// The greatest value that was read.
    position: Option<Json>,
    /// Values up to this one are never read again, regardless of the overlap.
    closed: Option<Json>,
    /// The field value of each emitted document version, keyed by a hash of its identity.
    known: HashMap<u64, Json>,
    max_known: usize,
}

impl Cursor {
    /// Starts at a committed position, or at the beginning.
    pub(super) fn new(field: &str, kind: FieldKind, overlap: i64, stored: Option<&str>) -> Self {
        let position = stored.map(|text| match kind {
            FieldKind::Text => json!(text),
            FieldKind::Date | FieldKind::Number | FieldKind::Unsigned => {
                match serde_json::from_str::<Json>(text) {
                    Ok(number) if number.is_number() => number,
                    // A formatted date, as in the documents.
                    _ => json!(text),
                }
            }
        });
        Self {
            field: field.to_owned(),
            kind,
            overlap,
            position,
            closed: None,
            known: HashMap::new(),
            max_known: MAX_KNOWN,
        }
    }

    /// Returns the position in its source offset format.
    pub(super) fn position(&self) -> Option<String> {
        self.position.as_ref().map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned))
    }

    /// Returns the query for the next round.
    pub(super) fn query(&self) -> Json {
        let range = |bound: &str, value: &Json| {
            let mut range = json!({ bound: value });
            if self.kind == FieldKind::Date && value.is_number() {
                range["format"] = json!("epoch_millis");
            }
            json!({ "range": { &self.field: range } })
        };
        let begin = self.begin();
        let bounds =
            [begin.map(|value| range("gte", &value)), self.closed.as_ref().map(|value| range("gt", value))];
        let mut filters: Vec<Json> = bounds.into_iter().flatten().collect();
        // Documents without the field cannot be ordered.
        filters.push(json!({ "exists": { "field": self.field } }));
        json!({ "bool": { "filter": filters } })
    }

    /// Returns the sort clause.
    pub(super) fn sort(&self) -> Json {
        match self.kind {
            FieldKind::Date => json!({ &self.field: { "order": "asc", "numeric_type": "date" } }),
            FieldKind::Number | FieldKind::Unsigned | FieldKind::Text => json!({ &self.field: "asc" }),
        }
    }

    /// Records a search hit, in sort order. Returns whether it has not been seen before.
    pub(super) fn take(&mut self, hit: &Json) -> bool {
        let value = &hit["sort"][0];
        let mut document = DefaultHasher::new();
        // Ids repeat across the indexes of an alias, and versions start again after a deletion.
        (hit["_index"].as_str(), hit["_id"].as_str(), hit["_version"].as_i64(), hit["_seq_no"].as_i64())
            .hash(&mut document);
        let is_new = self.known.insert(document.finish(), value.clone()).is_none();
        if self.position.as_ref().is_none_or(|position| is_less(position, value)) {
            self.position = Some(value.clone());
        }
        is_new
    }

    /// Evicts the documents that precede the overlap.
    pub(super) fn forget(&mut self) {
        if self.known.len() > self.max_known {
            self.known.clear();
            self.closed.clone_from(&self.position);
            tracing::warn!(
                self.field,
                "too many documents in incrementing.field.overlap; late documents in that range will be \
                 missed"
            );
        }
        if let Some(begin) = self.begin() {
            self.known.retain(|_, value| !is_less(value, &begin));
        }
    }

    /// Returns the value with which the next round begins.
    fn begin(&self) -> Option<Json> {
        let position = self.position.as_ref()?;
        if let (FieldKind::Unsigned, Some(number)) = (self.kind, position.as_u64()) {
            return Some(json!(number.saturating_sub(self.overlap.unsigned_abs())));
        }
        Some(match (position.as_i64(), position.as_f64()) {
            (Some(number), _) => json!(number.saturating_sub(self.overlap)),
            #[expect(clippy::cast_precision_loss, reason = "the field is floating-point")]
            (None, Some(number)) => json!(number - self.overlap as f64),
            (None, None) => position.clone(),
        })
    }
}

fn integer(value: &Json) -> Option<i128> {
    value.as_number()?.as_i128()
}

fn is_less(one: &Json, other: &Json) -> bool {
    match (one, other) {
        (Json::String(one), Json::String(other)) => one < other,
        _ => match (integer(one), integer(other)) {
            (Some(one), Some(other)) => one < other,
            // A string here is an offset stored by another connector; any number that is read replaces it.
            _ => one.as_f64().unwrap_or(f64::NEG_INFINITY) < other.as_f64().unwrap_or(f64::NEG_INFINITY),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hit(id: &str, version: i64, value: impl Into<Json>) -> Json {
        json!({ "_id": id, "_version": version, "sort": [value.into(), 0] })
    }

    #[test]
    fn late_documents_are_found_without_repeating_others() {
        let mut cursor = Cursor::new("at", FieldKind::Date, 10, None);
        assert!(cursor.take(&hit("a", 1, 100)) && cursor.take(&hit("b", 1, 105)));
        cursor.forget();
        assert_eq!(cursor.position().unwrap(), "105");
        let range = json!({ "range": { "at": { "gte": 95, "format": "epoch_millis" } } });
        assert_eq!(cursor.query()["bool"]["filter"][0], range);
        let round = [hit("a", 1, 100), hit("late", 1, 101), hit("b", 2, 105)].map(|hit| cursor.take(&hit));
        assert_eq!(round, [false, true, true]);
        assert!(cursor.take(&hit("c", 1, 200)));
        cursor.forget();
        assert_eq!(cursor.known.len(), 1);
    }

    #[test]
    fn overflow_of_the_deduplication_set_closes_the_overlap() {
        let mut cursor = Cursor::new("n", FieldKind::Number, 10, None);
        cursor.max_known = 2;
        assert!((1..=3).all(|n| cursor.take(&hit(&n.to_string(), 1, n))));
        cursor.forget();
        let query = cursor.query();
        let bounds = [&query["bool"]["filter"][0], &query["bool"]["filter"][1]];
        assert_eq!(
            bounds.map(|bound| bound["range"]["n"].clone()),
            [json!({ "gte": -7 }), json!({ "gt": 3 })]
        );
    }

    #[test]
    fn a_stored_position_is_parsed_by_field_type() {
        let bound = |kind, stored| {
            let query = Cursor::new("f", kind, 5, Some(stored)).query();
            query["bool"]["filter"][0]["range"]["f"].clone()
        };
        assert_eq!(bound(FieldKind::Number, "17"), json!({ "gte": 12 }));
        assert_eq!(bound(FieldKind::Number, "1.5"), json!({ "gte": -3.5 }));
        assert_eq!(bound(FieldKind::Text, "0017"), json!({ "gte": "0017" }));
        assert_eq!(bound(FieldKind::Date, "2026-01-01T00:00:00Z"), json!({ "gte": "2026-01-01T00:00:00Z" }));
    }

    #[test]
    fn an_unsigned_field_has_no_negative_bound_and_keeps_all_64_bits() {
        let mut cursor = Cursor::new("n", FieldKind::of("unsigned_long"), 5000, Some("1"));
        assert_eq!(cursor.begin(), Some(json!(0)));
        for value in [u64::MAX - 1, u64::MAX] {
            assert!(cursor.take(&json!({ "_id": value.to_string(), "sort": [value] })));
        }
        assert_eq!(cursor.begin(), Some(json!(u64::MAX - 5000)));
    }
}
