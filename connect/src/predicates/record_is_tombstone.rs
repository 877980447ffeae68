//! `RecordIsTombstone`: matches records with a null value.

use tidemill_connect_api::{Predicate, Record};

use super::PredicateKind;

pub(super) const KIND: PredicateKind = PredicateKind {
    class: "org.apache.kafka.connect.transforms.predicates.RecordIsTombstone",
    keys: &[],
    build: |_| Ok(Box::new(RecordIsTombstone)),
};

struct RecordIsTombstone;

impl Predicate for RecordIsTombstone {
    fn test(&self, record: &Record) -> bool {
        record.value.value.is_null()
    }
}
