//! Reports the columns of the preset's tables that round the values of their source.

use std::collections::BTreeMap;

use sqlx::PgConnection;

use super::registry::{RegistryEntry, TopicRoute};
use super::shape::TableShape;
use crate::postgres::sink::database::SessionRole;
use crate::postgres::sink::options::SinkOptions;
use crate::postgres::sink::rounding::unrounded_type;
use crate::postgres::sink::table::TargetTable;

/// The tables that have such columns, by name and topic.
#[derive(Default)]
pub(in crate::postgres::sink) struct RoundedColumns(BTreeMap<(String, TopicRoute), RoundingTable>);

#[derive(Clone)]
struct RoundingTable {
    entry: RegistryEntry,
    shape: TableShape,
    warnings: Vec<String>,
}

impl RoundedColumns {
    /// Compares the table of an entry with a shape of its topic.
    pub(super) async fn check(
        &mut self,
        connection: &mut PgConnection,
        entry: &RegistryEntry,
        shape: &TableShape,
        options: &SinkOptions,
    ) -> Result<(), sqlx::Error> {
        let Ok(name) = options.tables.parse(&entry.name) else { return Ok(()) };
        let table = TargetTable::read(connection, &name, SessionRole::Origin).await?;
        let mut warnings = Vec::new();
        for source in shape.columns.iter().filter(|column| column.is_captured()) {
            let Some(column) = table.as_ref().and_then(|table| table.column(&source.name)) else { continue };
            if options.fields.keeps(&entry.route.routed_topic, &source.name)
                && unrounded_type(&source.exact_type, column).is_some()
            {
                warnings.push(format!(
                    "column {} of table {name} rounds its values, because it has the type {} and its source {}. Change \
                     its type, and repair the sink with tidemill connector verify --repair",
                    column.name, column.full_type, source.exact_type
                ));
            }
        }
        let key = (entry.name.clone(), entry.route.clone());
        if warnings.is_empty() {
            self.0.remove(&key);
        } else {
            let table = RoundingTable { entry: entry.clone(), shape: shape.clone(), warnings };
            self.0.insert(key, table);
        }
        Ok(())
    }

    /// Checks the reported tables again, which the user may have altered.
    pub(in crate::postgres::sink) async fn refresh(
        &mut self,
        connection: &mut PgConnection,
        options: &SinkOptions,
    ) -> Result<(), sqlx::Error> {
        let tables: Vec<RoundingTable> = self.0.values().cloned().collect();
        for table in &tables {
            self.check(connection, &table.entry, &table.shape, options).await?;
        }
        Ok(())
    }

    pub(in crate::postgres::sink) fn warnings(&self) -> impl Iterator<Item = String> {
        self.0.values().flat_map(|table| table.warnings.clone())
    }
}
