//! `Filter`: drops every record it is applied to, so it is used with a predicate.

use tidemill_connect_api::{DataError, Record, Transform};

use super::kind::TransformKind;

pub(super) const KIND: TransformKind = TransformKind::of_records("Filter", &[], |_, _| Ok(Box::new(Filter)));

struct Filter;

impl Transform for Filter {
    fn apply(&mut self, _record: Record) -> Result<Option<Record>, DataError> {
        Ok(None)
    }
}
