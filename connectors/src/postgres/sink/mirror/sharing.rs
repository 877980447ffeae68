//! Finds out whether other topics write to the table of a topic, which must then never empty it.

use sqlx::PgConnection;

use super::registry::{self, Entry};
use crate::postgres::sink::catalog::CatalogProblem;

/// The other topics of a table, under both spellings of its name.
pub(super) struct Sharing {
    table: String,
    /// Another topic that has an entry for the table.
    owner: Option<String>,
    /// Another topic that has written to the table of this topic's entry.
    other_topic: Option<String>,
    /// Whether one of the entries is that of a topic without keys.
    pub(super) has_keyless_topic: bool,
}

impl Sharing {
    /// Reads the registry for the table of `entry`, and notes there that `topic` writes to it.
    pub(super) async fn register(
        connection: &mut PgConnection,
        topic: &str,
        entry: &Entry,
    ) -> Result<Self, sqlx::Error> {
        if entry.topic != topic && entry.other_topic.is_none() {
            registry::note_other_topic(connection, entry, topic).await?;
        }
        let alias = registry::find_alias(connection, entry).await?;
        let entries = || std::iter::once(entry).chain(&alias);
        Ok(Self {
            table: entry.name.clone(),
            owner: entries().find(|entry| entry.topic != topic).map(|entry| entry.topic.clone()),
            other_topic: entries().find_map(|entry| entry.other_topic.clone()),
            has_keyless_topic: entries().any(|entry| entry.is_keyless),
        })
    }

    pub(super) fn is_shared(&self) -> bool {
        self.owner.is_some() || self.other_topic.is_some()
    }

    /// Returns an error that names the other topic, if there is one.
    pub(super) fn require_unshared(&self) -> Result<(), CatalogProblem> {
        let table = self.table.clone();
        if let Some(owner) = self.owner.clone() {
            return Err(CatalogProblem::SharedTable { table, owner });
        }
        match self.other_topic.clone() {
            Some(other) => Err(CatalogProblem::OtherTopicRows { table, other }),
            None => Ok(()),
        }
    }
}
