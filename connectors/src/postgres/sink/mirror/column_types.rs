//! Chooses, compares and changes the types of a migrated table's columns.

use std::sync::LazyLock;

use regex::Regex;
use sqlx::Connection;

use super::migration::Migration;
use super::shape::{ShapeColumn, TableShape};
use crate::postgres::connection::{ErrorClass, execute, quoted};
use crate::postgres::sink::catalog::{CatalogError, CatalogProblem};
use crate::postgres::sink::column_text::ColumnKind;
use crate::postgres::sink::database::SessionRole;
use crate::postgres::sink::evolution::is_wider;
use crate::postgres::sink::rounding::{is_misread, unrounded_type};
use crate::postgres::sink::table::{TargetColumn, TargetTable};

/// The foreign keys from or to column `$2` of table `$1`: the table, name and definition of each.
const FOREIGN_KEYS: &str = "
    SELECT c.conrelid::regclass::text, c.conname::text, pg_get_constraintdef(c.oid)
    FROM pg_constraint c JOIN pg_attribute a ON a.attrelid = to_regclass($1) AND a.attname = $2
    WHERE c.contype = 'f' AND c.conparentid = 0
        AND (c.conrelid = a.attrelid AND a.attnum = ANY (c.conkey) OR c.confrelid = a.attrelid AND a.attnum = ANY (c.confkey))";

impl Migration<'_> {
    /// Returns whether the table exists, and differs less from `shape` than from `other`.
    pub(super) async fn is_closer_to(
        &mut self,
        shape: &TableShape,
        other: Option<&TableShape>,
    ) -> Result<bool, sqlx::Error> {
        let Some(table) = TargetTable::read(self.connection, self.name, SessionRole::Origin).await? else {
            return Ok(false);
        };
        let Some(other) = other else { return Ok(false) };
        if other.columns.is_empty() {
            // A tombstone shows only the key. If the table has that, the first row decides.
            return Ok(other.key.iter().any(|column| table.column(&column.name).is_none()));
        }
        Ok(self.differences(&table, shape).await? < self.differences(&table, other).await?)
    }

    /// Counts the columns that only one of them has, or that have different types.
    async fn differences(&mut self, table: &TargetTable, shape: &TableShape) -> Result<usize, sqlx::Error> {
        let mut count = table.columns.len();
        for column in self.written(shape) {
            let Some(existing) = table.column(&column.name) else {
                count += 1;
                continue;
            };
            let type_name = self.type_name(column).await?;
            count = count.saturating_sub(usize::from(self.has_type(existing, &type_name).await?));
        }
        Ok(count)
    }

    /// Returns the standard name of a type, without its modifier.
    async fn base_type(&mut self, type_name: &str) -> Result<Option<String>, sqlx::Error> {
        let query = sqlx::query_scalar("SELECT format_type(to_regtype($1), -1)").bind(type_name);
        query.fetch_one(&mut *self.connection).await
    }

    /// Widens the columns that cannot hold the values of `shape`, except those that have the same type in `checked`.
    /// The new types have no length or scale, so that they also hold the values of the other writers.
    pub(super) async fn widen(
        &mut self,
        shape: &TableShape,
        checked: Option<&TableShape>,
    ) -> Result<(), CatalogError> {
        let Some(table) = TargetTable::read(self.connection, self.name, SessionRole::Origin).await? else {
            return Ok(());
        };
        for column in self.written(shape) {
            let earlier = checked.and_then(|checked| checked.column(&column.name));
            if earlier.is_none_or(|earlier| earlier.exact_type != column.exact_type)
                && let Some(existing) = table.column(&column.name).filter(|found| !found.is_generated)
            {
                self.widen_column(existing, column).await?;
            }
        }
        Ok(())
    }

    async fn widen_column(
        &mut self,
        existing: &TargetColumn,
        column: &ShapeColumn,
    ) -> Result<(), CatalogError> {
        // A SQL query emits a computed `uuid` as a string.
        if !column.is_captured() && existing.type_name == "uuid" {
            return Ok(());
        }
        let type_name = self.type_name(column).await?;
        let Some(base) = self.base_type(&type_name).await? else { return Ok(()) };
        if let Some(wider) = wider_type(existing, &type_name, base) {
            let name = quoted(&existing.name);
            let using =
                if existing.is_float() { format!(" USING {name}::text::{wider}") } else { String::new() };
            let sql = format!("ALTER TABLE {} ALTER COLUMN {name} TYPE {wider}{using}", self.name);
            return self.change_type(existing, &[sql]).await.map_err(CatalogError::Migration);
        }
        if !is_misread(&type_name, existing) {
            return Ok(());
        }
        Err(CatalogError::Record(CatalogProblem::OtherType {
            table: self.name.to_string(),
            column: existing.name.clone(),
            column_type: existing.full_type.clone(),
            source_type: type_name,
        }))
    }

    async fn has_type(&mut self, column: &TargetColumn, type_name: &str) -> Result<bool, sqlx::Error> {
        let base = self.base_type(type_name).await?;
        // The source sends the values of an enum as text.
        let is_enum = column.enum_type.is_some() && type_name.trim_end_matches("[]") == "text";
        Ok(is_enum
            || (base.as_ref() == Some(&column.type_name)
                && modifier(type_name) == modifier(&column.full_type)))
    }

    /// Changes the type of a column. Values that cannot be converted become NULL until the source has sent them again.
    pub(super) async fn convert(
        &mut self,
        existing: &TargetColumn,
        column: &ShapeColumn,
    ) -> Result<(), sqlx::Error> {
        let type_name = self.type_name(column).await?;
        if self.has_type(existing, &type_name).await? {
            return Ok(());
        }
        let name = quoted(&existing.name);
        let alter = format!("ALTER TABLE {}", self.name);
        let change = format!("ALTER COLUMN {name} TYPE {type_name} USING");
        let alternatives = [
            format!("{alter} {change} {name}::{type_name}"),
            format!("{alter} {change} {name}::text::{type_name}"),
            format!("{alter} ALTER COLUMN {name} DROP DEFAULT, {change} {name}::text::{type_name}"),
            format!(
                "{alter} ALTER COLUMN {name} DROP NOT NULL, ALTER COLUMN {name} DROP DEFAULT, {change} NULL"
            ),
        ];
        self.change_type(existing, &alternatives).await
    }

    /// Changes the type of a column with the first of some statements that succeeds.
    ///
    /// Postgres would check the column's foreign keys, which do not hold while topics are read in no common order. They
    /// are therefore created again, without the check if it fails.
    async fn change_type(
        &mut self,
        existing: &TargetColumn,
        alternatives: &[String],
    ) -> Result<(), sqlx::Error> {
        let query = sqlx::query_as::<_, (String, String, String)>(FOREIGN_KEYS)
            .bind(self.name.to_string())
            .bind(&existing.name);
        let foreign_keys = query.fetch_all(&mut *self.connection).await?;
        for (table, constraint, _) in &foreign_keys {
            self.execute(format!("ALTER TABLE {table} DROP CONSTRAINT {}", quoted(constraint))).await?;
        }
        self.execute_any(alternatives).await?;
        for (table, constraint, definition) in &foreign_keys {
            let add = format!("ALTER TABLE {table} ADD CONSTRAINT {} {definition}", quoted(constraint));
            self.execute_any(&[add.clone(), format!("{add} NOT VALID")]).await?;
        }
        Ok(())
    }

    /// Executes the first of some statements that succeeds. Otherwise, returns the error of the first.
    async fn execute_any(&mut self, alternatives: &[String]) -> Result<(), sqlx::Error> {
        let mut first_error = None;
        for sql in alternatives {
            let mut savepoint = self.connection.begin().await?;
            match execute(&mut savepoint, sql.clone()).await {
                Ok(()) => {
                    tracing::info!(table = %self.name, "executed {sql}");
                    return savepoint.commit().await;
                }
                Err(error) if ErrorClass::of(&error) == ErrorClass::Transient => return Err(error),
                Err(error) => first_error = first_error.or(Some(error)),
            }
            savepoint.rollback().await?;
        }
        first_error.map_or(Ok(()), Err)
    }

    /// Returns the exact type if this database has it. Its name comes from a record, so only a plain one is used.
    pub(super) async fn type_name(&mut self, column: &ShapeColumn) -> Result<String, sqlx::Error> {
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
}

/// Returns the text between the parentheses of a type.
fn modifier(type_name: &str) -> Option<&str> {
    type_name.split(['(', ')']).nth(1)
}

/// Returns the type that a column needs for the values of another type, whose standard name is `base`; `None` if it
/// needs no other.
fn wider_type(existing: &TargetColumn, type_name: &str, base: String) -> Option<String> {
    if is_too_narrow(existing, type_name, &base) {
        return Some(base);
    }
    // A number would not keep the spelling of a string.
    if ["text", "character varying"].contains(&base.as_str()) && existing.kind == ColumnKind::Number {
        return Some("text".to_owned());
    }
    unrounded_type(type_name, existing)
}

/// Returns whether a type, whose standard name is `base`, has all values of a column and more.
fn is_too_narrow(existing: &TargetColumn, type_name: &str, base: &str) -> bool {
    if base == existing.type_name {
        return exceeds_modifier(type_name, &existing.full_type);
    }
    if existing.type_name == "character varying" {
        return base == "text" && modifier(&existing.full_type).is_some();
    }
    let short_name = base.replace(" without time zone", "").replace(" with time zone", "tz");
    is_wider(&short_name, &existing.type_name)
}

/// Returns whether a type allows more characters or digits than `existing`, which has the same base type.
pub(in crate::postgres::sink) fn exceeds_modifier(type_name: &str, existing: &str) -> bool {
    // A length or precision, less the scale, and the scale.
    let limits = |type_name: &str| {
        let mut numbers = modifier(type_name)?.split(',').map(|number| number.parse::<i32>().ok());
        let length = numbers.next()??;
        let scale = numbers.next().flatten().unwrap_or(0);
        Some([length - scale, scale])
    };
    let Some(allowed) = limits(existing) else { return false };
    limits(type_name)
        .is_none_or(|wanted| wanted.iter().zip(allowed).any(|(wanted, allowed)| *wanted > allowed))
}
