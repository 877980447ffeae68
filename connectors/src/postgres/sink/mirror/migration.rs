//! Creates a table from a shape, and alters it from one shape to the next. The caller has a transaction open.

use std::collections::BTreeSet;

use sqlx::PgConnection;

use super::shape::{ShapeColumn, TableShape};
use crate::postgres::connection::{execute, quoted};
use crate::postgres::sink::database::SessionRole;
use crate::postgres::sink::options::SinkOptions;
use crate::postgres::sink::table::{TargetColumn, TargetTable};
use crate::postgres::sink::table_name::TableName;

/// The DDL for one table.
pub(super) struct Migration<'a> {
    pub(super) connection: &'a mut PgConnection,
    pub(super) name: &'a TableName,
    pub(super) topic: &'a str,
    pub(super) options: &'a SinkOptions,
    /// If set, no column is dropped, renamed or converted, so that the rows of the other writers keep their values.
    pub(super) has_other_writers: bool,
}

impl Migration<'_> {
    /// Returns whether the migration deletes all rows. Records with another name for the key cannot delete them, so a
    /// rename also counts as a new key.
    pub(super) fn empties_table(&self, old: Option<&TableShape>, new: &TableShape) -> bool {
        self.options.adds_columns && old.is_some_and(|old| !old.has_keys_of(new))
    }

    /// Makes the table fit `new`. `old` is the shape that it has followed so far.
    pub(super) async fn run(
        &mut self,
        old: Option<&TableShape>,
        new: &TableShape,
    ) -> Result<(), sqlx::Error> {
        let Some(mut table) = TargetTable::read(self.connection, self.name, SessionRole::Origin).await?
        else {
            return if self.options.creates_tables { self.create(new).await } else { Ok(()) };
        };
        if !self.options.adds_columns {
            return Ok(());
        }
        if self.has_other_writers {
            return self.follow_columns(&table, old, new).await;
        }
        if self.empties_table(old, new) {
            // The lock waits for the rows that other tasks are writing with the old key.
            self.execute(format!("LOCK {0} IN EXCLUSIVE MODE; DELETE FROM {0}", table.rows(self.options)))
                .await?;
        }
        if let Some(old) = old {
            self.rename_columns(&mut table, old, new).await?;
        }
        let renamed = old.map(|old| old.renamed(new));
        let old = renamed.as_ref();
        // The user may have replaced the key already.
        let has_new_key =
            old.is_some_and(|old| old.key_names() != new.key_names()) && !has_only_key_of(&table, old, new);
        if let Some(old) = old.filter(|_| has_new_key) {
            self.drop_key(&table, old).await?;
        }
        self.follow_columns(&table, old, new).await?;
        for removed in old.map(|old| self.written(old)).unwrap_or_default() {
            if let Some(existing) =
                table.column(&removed.name).filter(|_| new.column(&removed.name).is_none())
            {
                self.alter(&format!("DROP COLUMN {}", quoted(&existing.name))).await?;
            }
        }
        match self.key_constraint(new).filter(|_| has_new_key) {
            Some(constraint) => self.alter(&format!("ADD {constraint}")).await,
            None => Ok(()),
        }
    }

    async fn follow_columns(
        &mut self,
        table: &TargetTable,
        old: Option<&TableShape>,
        new: &TableShape,
    ) -> Result<(), sqlx::Error> {
        for column in self.written(new) {
            let earlier = old.and_then(|old| old.column(&column.name));
            self.follow_column(table.column(&column.name), earlier, column).await?;
        }
        Ok(())
    }

    /// Adds or alters a column of the table. `earlier` is the source's column that it has followed so far.
    async fn follow_column(
        &mut self,
        existing: Option<&TargetColumn>,
        earlier: Option<&ShapeColumn>,
        column: &ShapeColumn,
    ) -> Result<(), sqlx::Error> {
        let Some(existing) = existing else {
            let definition = self.definition(column).await?;
            return self.alter(&format!("ADD COLUMN {definition}")).await;
        };
        let Some(earlier) = earlier else { return Ok(()) };
        if existing.is_generated {
            if !column.has_other_generation(earlier) {
                return Ok(());
            }
            // The column takes the values of the records from now on.
            self.alter(&format!("ALTER COLUMN {} DROP EXPRESSION", quoted(&existing.name))).await?;
        }
        if self.has_other_writers || earlier.exact_type == column.exact_type {
            return Ok(());
        }
        self.convert(existing, column).await
    }

    /// Returns the columns that pass the sink's field filter.
    pub(super) fn written<'s>(&self, shape: &'s TableShape) -> Vec<&'s ShapeColumn> {
        let is_key = |column: &ShapeColumn| shape.key.iter().any(|key| key.name == column.name);
        shape
            .columns
            .iter()
            .filter(|column| is_key(column) || self.options.fields.keeps(self.topic, &column.name))
            .collect()
    }

    async fn create(&mut self, shape: &TableShape) -> Result<(), sqlx::Error> {
        if let Some(schema) = &self.name.schema {
            let exists = sqlx::query("SELECT FROM pg_namespace WHERE nspname = $1").bind(schema);
            if exists.fetch_optional(&mut *self.connection).await?.is_none() {
                self.execute(format!("CREATE SCHEMA {}", quoted(schema))).await?;
            }
        }
        let mut parts = Vec::new();
        for column in self.written(shape) {
            parts.push(self.definition(column).await?);
        }
        parts.extend(self.key_constraint(shape));
        self.execute(format!("CREATE TABLE {} ({})", self.name, parts.join(", "))).await
    }

    fn key_constraint(&self, shape: &TableShape) -> Option<String> {
        let names: Vec<String> = shape.key.iter().map(|column| self.column_name(column)).collect();
        (!names.is_empty()).then(|| format!("PRIMARY KEY ({})", names.join(", ")))
    }

    fn column_name(&self, column: &ShapeColumn) -> String {
        quoted(&self.options.tables.cased(&column.name))
    }

    async fn rename_columns(
        &mut self,
        table: &mut TargetTable,
        old: &TableShape,
        new: &TableShape,
    ) -> Result<(), sqlx::Error> {
        for column in self.written(old) {
            let written = self.written(new);
            let is_needed = |name: &&str| {
                table.column(name).is_none() && written.iter().any(|column| column.name == *name)
            };
            let Some(name) = old.new_name(&column.name, new).filter(is_needed) else { continue };
            let Some(existing) = table.column(&column.name).map(|existing| existing.name.clone()) else {
                continue;
            };
            let name = self.options.tables.cased(name).into_owned();
            self.alter(&format!("RENAME {} TO {}", quoted(&existing), quoted(&name))).await?;
            if let Some(renamed) = table.columns.iter_mut().find(|column| column.name == existing) {
                renamed.name = name;
            }
        }
        Ok(())
    }

    /// Drops the constraint on the old key.
    async fn drop_key(&mut self, table: &TargetTable, old: &TableShape) -> Result<(), sqlx::Error> {
        const SQL: &str = "SELECT conname::text FROM pg_constraint c WHERE conrelid = to_regclass($1) AND (contype = 'p' \
             OR contype = 'u' AND (SELECT array_agg(attname::text) <@ $2 AND array_agg(attname::text) @> $2 \
             FROM pg_attribute WHERE attrelid = conrelid AND attnum = ANY (conkey)))";
        let columns: Vec<&str> =
            old.key.iter().filter_map(|key| Some(table.column(&key.name)?.name.as_str())).collect();
        let query = sqlx::query_scalar::<_, String>(SQL).bind(self.name.to_string()).bind(columns);
        for constraint in query.fetch_all(&mut *self.connection).await? {
            self.alter(&format!("DROP CONSTRAINT {}", quoted(&constraint))).await?;
        }
        Ok(())
    }

    async fn definition(&mut self, column: &ShapeColumn) -> Result<String, sqlx::Error> {
        Ok(format!("{} {}", self.column_name(column), self.type_name(column).await?))
    }

    async fn alter(&mut self, clauses: &str) -> Result<(), sqlx::Error> {
        self.execute(format!("ALTER TABLE {} {clauses}", self.name)).await
    }

    pub(super) async fn execute(&mut self, sql: String) -> Result<(), sqlx::Error> {
        tracing::info!(table = %self.name, "executing {sql}");
        execute(self.connection, sql).await
    }
}

/// Returns whether a table is unique on the key of `new`, and not on that of `old`.
fn has_only_key_of(table: &TargetTable, old: Option<&TableShape>, new: &TableShape) -> bool {
    let is_unique_on = |shape: &TableShape| {
        let key: BTreeSet<&str> =
            shape.key.iter().filter_map(|key| Some(table.column(&key.name)?.name.as_str())).collect();
        key.len() == shape.key.len()
            && table
                .unique_keys
                .iter()
                .any(|unique| unique.iter().map(String::as_str).collect::<BTreeSet<_>>() == key)
    };
    is_unique_on(new) && !old.is_some_and(is_unique_on)
}
