//! Two sources of one query that have the same topic.
//!
//! A topology decodes each record once, with the definition of the first source that reads its topic. The other sources
//! get the same key, row and timestamp, so their definitions must agree.

use std::sync::Arc;

use tidemill_sql_core::formats::{Wrapping, registered};
use tidemill_sql_core::schema::Column;

use super::{KeyFormat, Source, TimestampColumn, Topic};

pub struct SharedTopic<'a> {
    pub first: &'a Source,
    pub second: &'a Source,
}

impl<'a> SharedTopic<'a> {
    /// Returns each pair of `sources` with the same topic, in their order.
    pub fn among(sources: impl IntoIterator<Item = &'a Arc<Source>>) -> Vec<Self> {
        let sources: Vec<&Source> = sources.into_iter().map(Arc::as_ref).collect();
        let mut pairs = Vec::new();
        for (index, second) in sources.iter().enumerate() {
            let earlier = sources[..index].iter().filter(|first| first.topic.name == second.topic.name);
            pairs.extend(earlier.map(|first| Self { first, second }));
        }
        pairs
    }

    /// Returns an error message if the records that are decoded for the first source are wrong for the second.
    pub fn conflict(&self) -> Option<String> {
        if !self.has_same_key() || !self.has_leading_value_columns() {
            Some(self.message("columns"))
        } else if !self.has_same_formats() {
            Some(self.message("formats"))
        } else {
            (event_time(self.first) != event_time(self.second)).then(|| self.message("event times"))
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

    fn has_same_key(&self) -> bool {
        let first_key: Vec<&Column> = self.first.schema.key().collect();
        let second_key: Vec<&Column> = self.second.schema.key().collect();
        match (&first_key[..], &second_key[..]) {
            ([first], [second]) if has_no_column_names(&self.first.topic.key) => {
                first.kind.has_values_of(&second.kind)
            }
            _ => first_key == second_key,
        }
    }

    /// Returns whether the value columns of the first source begin with those of the second.
    fn has_leading_value_columns(&self) -> bool {
        let count = self.second.schema.value().count();
        self.first.schema.value().take(count).eq(self.second.schema.value())
    }

    fn has_same_formats(&self) -> bool {
        for_reading(&self.first.topic) == for_reading(&self.second.topic)
    }
}

fn has_no_column_names(format: &KeyFormat) -> bool {
    format.wrapping == Some(Wrapping::Unwrapped) || ["KAFKA", "DELIMITED"].contains(&&*format.info.name)
}

/// Removes the settings that affect only the writing of records, or that repeat a default.
fn for_reading(topic: &Topic) -> Topic {
    let mut topic = topic.clone();
    for info in [&mut topic.key.info, &mut topic.value.info] {
        info.properties.remove(registered::FULL_NAME);
        info.properties.remove(registered::SCHEMA_ID);
    }
    topic.value.wrapping.take_if(|wrapping| *wrapping == Wrapping::Wrapped);
    topic
}

/// Returns the `TIMESTAMP` column, without its name if it is the only key column.
fn event_time(source: &Source) -> Option<TimestampColumn> {
    let mut column = source.timestamp.clone()?;
    if source.schema.key().map(|key| &key.name).eq([&column.name]) {
        column.name = Arc::default();
    }
    Some(column)
}
