//! Two sources of one query that have the same topic.
//!
//! A topology decodes each record once, with the definition of the first source that reads its topic. The other sources
//! get the same key, row and timestamp, so their definitions must agree.

use std::sync::Arc;

use tidemill_sql_core::formats::Wrapping;
use tidemill_sql_core::schema::Column;

use super::{KeyFormat, Source};

pub struct SharedTopic<'a> {
    pub first: &'a Source,
    pub second: &'a Source,
}

impl<'a> SharedTopic<'a> {
    /// Returns each pair of `sources` with the same topic.
    pub fn among(sources: impl IntoIterator<Item = &'a Arc<Source>>) -> Vec<Self> {
        let sources: Vec<&Source> = sources.into_iter().map(Arc::as_ref).collect();
        let mut pairs = Vec::new();
        for (index, second) in sources.iter().enumerate() {
            let earlier = sources[..index].iter().filter(|first| first.topic.name == second.topic.name);
            pairs.extend(earlier.map(|first| Self { first, second }));
        }
        pairs
    }

    /// Returns an error message if the definitions disagree.
    pub fn conflict(&self) -> Option<String> {
        if !self.has_same_columns() {
            Some(self.message("columns"))
        } else if self.first.topic != self.second.topic {
            Some(self.message("formats"))
        } else {
            (self.first.timestamp != self.second.timestamp).then(|| self.message("event times"))
        }
    }

    /// Returns the error message for definitions with this `difference`.
    pub fn message(&self, difference: &str) -> String {
        format!(
            "{} and {} both read the topic {}, but with different {difference}, which one query cannot do. Copy one \
             of them to a topic of its own with CREATE .. AS SELECT, and read the copy",
            self.first.name, self.second.name, self.first.topic.name
        )
    }

    fn has_same_columns(&self) -> bool {
        let first_key: Vec<&Column> = self.first.schema.key().collect();
        let second_key: Vec<&Column> = self.second.schema.key().collect();
        let has_same_key = match (&first_key[..], &second_key[..]) {
            ([first], [second]) if has_no_column_names(&self.first.topic.key) => first.kind == second.kind,
            _ => first_key == second_key,
        };
        has_same_key && self.first.schema.value().eq(self.second.schema.value())
    }
}

fn has_no_column_names(format: &KeyFormat) -> bool {
    format.wrapping == Some(Wrapping::Unwrapped) || ["KAFKA", "DELIMITED"].contains(&&*format.info.name)
}
