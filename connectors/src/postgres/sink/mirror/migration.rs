//! Creates a table from a shape, and alters it from one shape to the next. The caller has a transaction open.

use std::sync::LazyLock;

use regex::Regex;
use sqlx::{Connection, PgConnection};

use super::shape::{Shape, ShapeColumn};
use crate::postgres::connection::{Verdict, execute, quoted};
use crate::postgres::sink::options::Options;
use crate::postgres::sink::table::Table;
use crate::postgres::sink::table_name::TableName;

/// The DDL for one table.
pub(super) struct Migration<'a> {
    pub(super) connection: &'a mut PgConnection,
    pub(super) name: &'a TableName,
    pub(super) topic: &'a str,
    pub(super) options: &'a Options,
}

impl Migration<'_> {
    /// Makes the table fit `new`. `old` is the shape that it has followed so far.
    pub(super) async fn run(&mut self, old: Option<&Shape>, new: &Shape) -> Result<(), sqlx::Error> {
        let Some(table) = Table::read(self.connection, self.name, false).await? else {
            return if self.options.creates_tables { self.create(new).await } else { Ok(()) };
        };
        if !self.options.adds_columns {
            return Ok(());
        }
        let has_new_key = old.is_some_and(|old| !old.has_keys_of(new));
        if let Some(old) = old.filter(|_| has_new_key) {
            self.drop_key(&table, old).await?;
        }
        for column in self.written(new) {
            let earlier = old.and_then(|old| old.column(&column.name));
            match table.column(&column.name) {
                None => {
                    let definition = self.definition(column).await?;
                    self.alter(&format!("ADD COLUMN {definition}")).await?;
                }
                Some(existing)
                    if !existing.is_generated
                        && earlier.is_some_and(|earlier| earlier.exact_type != column.exact_type) =>
                {
                    self.convert(&existing.name, column).await?;
                }
                Some(_) => {}
            }
        }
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

    /// Returns the columns that pass the sink's field filter.
    fn written<'s>(&self, shape: &'s Shape) -> Vec<&'s ShapeColumn> {
        let is_key = |column: &ShapeColumn| shape.key.iter().any(|key| key.name == column.name);
        shape
            .columns
            .iter()
            .filter(|column| is_key(column) || self.options.fields.keeps(self.topic, &column.name))
            .collect()
    }

    async fn create(&mut self, shape: &Shape) -> Result<(), sqlx::Error> {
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

    fn key_constraint(&self, shape: &Shape) -> Option<String> {
        let names: Vec<String> = shape.key.iter().map(|column| self.column_name(column)).collect();
        (!names.is_empty()).then(|| format!("PRIMARY KEY ({})", names.join(", ")))
    }

    fn column_name(&self, column: &ShapeColumn) -> String {
        quoted(&self.options.tables.cased(&column.name))
    }

    /// Deletes the rows, which the source sends again under their new keys, and drops the constraint on the old key.
    async fn drop_key(&mut self, table: &Table, old: &Shape) -> Result<(), sqlx::Error> {
        const SQL: &str = "SELECT conname::text FROM pg_constraint c WHERE conrelid = to_regclass($1) AND (contype = 'p' \
             OR contype = 'u' AND (SELECT array_agg(attname::text) <@ $2 AND array_agg(attname::text) @> $2 \
             FROM pg_attribute WHERE attrelid = conrelid AND attnum = ANY (conkey)))";
        self.execute(format!("DELETE FROM {}", self.name)).await?;
        let columns: Vec<&str> =
            old.key.iter().filter_map(|key| Some(table.column(&key.name)?.name.as_str())).collect();
        let query = sqlx::query_scalar::<_, String>(SQL).bind(self.name.to_string()).bind(columns);
        for constraint in query.fetch_all(&mut *self.connection).await? {
            self.alter(&format!("DROP CONSTRAINT {}", quoted(&constraint))).await?;
        }
        Ok(())
    }

    /// Changes the type of a column. Values that cannot be converted become NULL until the source has sent them again.
    async fn convert(&mut self, existing: &str, column: &ShapeColumn) -> Result<(), sqlx::Error> {
        let name = quoted(existing);
        let type_name = self.type_name(column).await?;
        let change = format!("ALTER COLUMN {name} TYPE {type_name} USING");
        for clauses in
            [format!("{change} {name}::{type_name}"), format!("{change} {name}::text::{type_name}")]
        {
            let mut savepoint = self.connection.begin().await?;
            match execute(&mut savepoint, format!("ALTER TABLE {} {clauses}", self.name)).await {
                Ok(()) => return savepoint.commit().await,
                Err(error) if Verdict::of(&error) == Verdict::Transient => return Err(error),
                Err(_) => savepoint.rollback().await?,
            }
        }
        self.alter(&format!(
            "ALTER COLUMN {name} DROP NOT NULL, ALTER COLUMN {name} DROP DEFAULT, {change} NULL"
        ))
        .await
    }

    async fn definition(&mut self, column: &ShapeColumn) -> Result<String, sqlx::Error> {
        Ok(format!("{} {}", self.column_name(column), self.type_name(column).await?))
    }

    /// Returns the exact type if this database has it. Its name comes from a record, so only a plain one is used.
    async fn type_name(&mut self, column: &ShapeColumn) -> Result<String, sqlx::Error> {
        static PLAIN: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(r#"^([a-z][a-z0-9_]*|"char")(\([0-9]+(,-?[0-9]+)?\))?(\[\])?$"#)
                .expect("the pattern is valid")
        });
        let ShapeColumn { exact_type, fallback_type, .. } = column;
        if exact_type == fallback_type || !PLAIN.is_match(exact_type) {
            return Ok(fallback_type.clone());
        }
        let mut savepoint = self.connection.begin().await?;
        let exists = execute(&mut savepoint, format!("SELECT NULL::{exact_type}")).await.is_ok();
        savepoint.rollback().await?;
        Ok(if exists { exact_type } else { fallback_type }.clone())
    }

    async fn alter(&mut self, clauses: &str) -> Result<(), sqlx::Error> {
        self.execute(format!("ALTER TABLE {} {clauses}", self.name)).await
    }

    async fn execute(&mut self, sql: String) -> Result<(), sqlx::Error> {
        tracing::info!(table = %self.name, "executing {sql}");
        execute(self.connection, sql).await
    }
}
