//! Finds the other writers of a table. A topic must neither delete their rows nor change their values.

use sqlx::PgConnection;
use tidemill_connect_api::{Record, TopicBinding};

use super::registry::{self, RegistryEntry, TopicRoute};
use crate::change_event::DatumView;
use crate::postgres::sink::catalog::CatalogProblem;
use crate::postgres::sink::table_name::TableName;

const MERGE_RULES: &str = "Its columns are only added and widened. A key must never occur in two sources, not even one \
     after the other, because a delete in one removes the row of the other";

/// The writers of a table, as one of its topics sees them.
pub(super) struct TableWriters {
    /// The topic's own entry.
    pub(super) entry: RegistryEntry,
    /// Whether that entry was found in the registry.
    pub(super) is_registered: bool,
    /// The entries of the other topics, under both spellings of the table's name.
    others: Vec<RegistryEntry>,
    /// Whether the table exists, and the configuration declares other writers.
    has_declared_writers: bool,
    /// An SQL condition that holds until a second topic or source table writes to the table.
    pub(super) only_writer_condition: String,
}

impl TableWriters {
    /// Reads the registry for the table of a record, and notes the record's source table in its entry.
    pub(super) async fn read(
        connection: &mut PgConnection,
        table: &TableName,
        record: &Record,
        binding: &TopicBinding,
    ) -> Result<Self, sqlx::Error> {
        let name = table.to_string();
        let route = TopicRoute::of(record);
        let spellings = registry::spellings(connection, table).await?;
        let mut others = registry::entries(connection, &spellings).await?;
        let stored = others.iter().find(|entry| entry.route == route && entry.name == name).cloned();
        others.retain(|entry| entry.route != route);
        let has_declared_writers = binding.has_other_writers && registry::exists(connection, &name).await?;
        let is_registered = stored.is_some();
        if !is_registered && !others.is_empty() {
            tracing::warn!(topic = %route.topic, "table {name} also has rows of another topic. {MERGE_RULES}");
        }
        let entry = stored.unwrap_or_else(|| RegistryEntry::new(name, route));
        let only_writer_condition = registry::only_writer_condition(&spellings);
        let mut sharing = Self { entry, is_registered, others, has_declared_writers, only_writer_condition };
        if let Some(source) = SourceTable::of(record) {
            sharing.note_source(&source.name());
        }
        Ok(sharing)
    }

    /// Notes the source table of one of the topic's records.
    pub(super) fn note_source(&mut self, source: &str) {
        let first = self.entry.source_table.get_or_insert_with(|| source.to_owned());
        if !self.entry.has_several_sources && first != source {
            let RegistryEntry { name, route, .. } = &self.entry;
            tracing::warn!(
                topic = %route.topic,
                "table {name} gets rows of a second source table, {source}. {MERGE_RULES}"
            );
            self.entry.has_several_sources = true;
        }
    }

    /// Returns whether the table has rows of other topics or source tables, whose columns can have other types.
    pub(super) fn is_merged(&self) -> bool {
        !self.others.is_empty() || self.entry.has_several_sources
    }

    pub(super) fn has_other_writers(&self) -> bool {
        self.is_merged() || self.has_declared_writers
    }

    /// Returns whether the second delivery of one of the table's topics empties it.
    pub(super) fn has_keyless_topic(&self) -> bool {
        self.entry.is_keyless || self.others.iter().any(|other| other.is_keyless)
    }

    /// Rejects a table that has rows which a second delivery of the topic would not restore.
    pub(super) fn require_only_topic(&self) -> Result<(), CatalogProblem> {
        let table = self.entry.name.clone();
        match self.others.first() {
            Some(other) => Err(CatalogProblem::OtherTopicRows {
                table,
                other: other.route.topic.to_string(),
                routed: other.route.routed_topic.to_string(),
            }),
            None if self.has_declared_writers => Err(CatalogProblem::OtherWritersRows { table }),
            None => Ok(()),
        }
    }

    /// Rejects a table that has rows which a snapshot of one source table would not restore.
    pub(super) fn require_only_source(&self) -> Result<(), CatalogProblem> {
        self.require_only_topic()?;
        if self.entry.has_several_sources {
            return Err(CatalogProblem::OtherSourceRows { table: self.entry.name.clone() });
        }
        Ok(())
    }
}

/// The table from which a change event was captured.
pub(super) struct SourceTable<'a> {
    /// The topic prefix of the connector, the schema and the table.
    parts: [&'a str; 3],
}

impl<'a> SourceTable<'a> {
    /// Returns `None` for other records, including the events of a view.
    pub(super) fn of(record: &'a Record) -> Option<Self> {
        let fields = DatumView::of(&record.value).envelope()?.source.fields()?;
        let text = |name: &str| fields.iter().find(|(field, _)| *field == name)?.1.value.as_text();
        if text("connector") == Some("tidemill") {
            return None;
        }
        Some(Self { parts: [text("name")?, text("schema").or_else(|| text("db"))?, text("table")?] })
    }

    pub(super) fn name(&self) -> String {
        self.parts.join(".")
    }

    /// Returns whether the table has this [`name`](Self::name).
    pub(super) fn is(&self, name: &str) -> bool {
        self.parts.iter().flat_map(|part| part.split('.')).eq(name.split('.'))
    }
}
