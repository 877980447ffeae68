//! Names the topic of each table `PREFIX.SCHEMA.TABLE`.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use parking_lot::Mutex;

use super::selection::TableName;
use crate::preset::with_suffix;

const MAX_LENGTH: usize = 249;

/// The topics of a connector's tables.
#[derive(Clone)]
pub(crate) struct TopicNames {
    prefix: String,
    delimiter: String,
    /// The names so far, if colliding names get a suffix.
    assigned: Option<Arc<Mutex<AssignedTopics>>>,
}

#[derive(Default)]
struct AssignedTopics {
    topics: HashMap<TableName, String>,
    taken: HashSet<String>,
}

/// Returns the form in which a broker compares topic names.
pub(crate) fn collision_form(topic: &str) -> String {
    topic.replace('.', "_")
}

impl TopicNames {
    pub(super) fn new(prefix: &str, delimiter: &str, avoids_collisions: bool) -> Self {
        let assigned = avoids_collisions.then(Arc::default);
        Self { prefix: prefix.to_owned(), delimiter: delimiter.to_owned(), assigned }
    }

    /// Returns the topic of a table. The first table to ask for a name keeps it.
    pub(crate) fn of(&self, table: &TableName) -> String {
        let plain = self.plain(table);
        let Some(assigned) = &self.assigned else { return plain };
        let mut assigned = assigned.lock();
        if let Some(topic) = assigned.topics.get(table) {
            return topic.clone();
        }
        let is_taken = assigned.taken.contains(&collision_form(&plain));
        let topic = if is_taken { with_suffix(&plain, &table.quoted(), MAX_LENGTH) } else { plain };
        assigned.add(table, &topic);
        topic
    }

    /// Gives a table the topic that it had in an earlier run, unless the naming has changed.
    pub(crate) fn restore(&self, table: &TableName, topic: &str) {
        let plain = self.plain(table);
        if let Some(assigned) = &self.assigned
            && (topic == plain || topic == with_suffix(&plain, &table.quoted(), MAX_LENGTH))
        {
            assigned.lock().add(table, topic);
        }
    }

    /// Characters that are invalid in topic names become `_`.
    fn plain(&self, table: &TableName) -> String {
        let Self { prefix, delimiter, .. } = self;
        let name = format!("{prefix}{delimiter}{}{delimiter}{}", table.schema, table.table);
        let is_allowed = |letter: &char| letter.is_ascii_alphanumeric() || "._-".contains(*letter);
        name.chars().map(|letter| if is_allowed(&letter) { letter } else { '_' }).take(MAX_LENGTH).collect()
    }
}

impl AssignedTopics {
    fn add(&mut self, table: &TableName, topic: &str) {
        self.taken.insert(collision_form(topic));
        self.topics.insert(table.clone(), topic.to_owned());
    }
}
