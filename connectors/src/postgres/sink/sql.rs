//! The text of the sink's DML statements.

use std::fmt::Write;

use super::special_indexes::SpecialIndex;
use super::table::TargetColumn;
use super::unique_keys::SharedColumn;
use crate::postgres::connection::quoted;

/// Builds SQL fragments. Rows are passed as one text array per column.
pub(super) struct SqlBuilder<'a> {
    pub(super) table: &'a str,
    /// The `FROM` item for the rows of the table.
    pub(super) stored_rows: &'a str,
    pub(super) columns: &'a [&'a TargetColumn],
    pub(super) keys: usize,
    /// For each key column, whether its value is NULL.
    pub(super) null_keys: &'a [bool],
}

impl SqlBuilder<'_> {
    fn list(
        columns: &[&TargetColumn],
        between: &str,
        write: impl Fn(usize, &TargetColumn) -> String,
    ) -> String {
        columns
            .iter()
            .enumerate()
            .map(|(index, column)| write(index, column))
            .collect::<Vec<_>>()
            .join(between)
    }

    pub(super) fn names(&self, prefix: &str) -> String {
        Self::list(self.columns, ", ", |_, column| format!("{prefix}{}", quoted(&column.name)))
    }

    /// A subquery that yields the rows, with column names and types.
    fn rows(&self) -> String {
        let values = Self::list(self.columns, ", ", |index, column| {
            format!("c{index}::{} AS {}", column.type_name, quoted(&column.name))
        });
        format!("(SELECT {values} FROM {}) AS r", texts(self.columns.len()))
    }

    fn same_key(&self) -> String {
        self.has_key(|_, column| format!("r.{}", quoted(&column.name)))
    }

    /// Returns a condition that the row of the table `t` has a key, given the SQL for each of its values.
    fn has_key(&self, value: impl Fn(usize, &TargetColumn) -> String) -> String {
        Self::list(&self.columns[..self.keys], " AND ", |index, column| {
            let stored = format!("t.{}", quoted(&column.name));
            if self.null_keys[index] {
                format!("{stored} IS NULL")
            } else {
                column.comparison.equal(&stored, &value(index, column))
            }
        })
    }

    pub(super) fn delete(&self) -> String {
        format!("DELETE FROM {} AS t USING {} WHERE {}", self.stored_rows, self.rows(), self.same_key())
    }

    /// Deletes the other rows that have a row's values in one of `unique_keys`, while `condition` holds. Returns `None`
    /// if there is no such key apart from the primary key.
    pub(super) fn delete_conflicts(
        &self,
        unique_keys: &[Vec<SharedColumn<'_>>],
        condition: &str,
    ) -> Option<String> {
        let is_other = |key: &&Vec<SharedColumn<'_>>| {
            let is_in_key =
                |column: &&TargetColumn| key.iter().any(|shared| shared.column.name == column.name);
            key.iter().all(|shared| self.columns.contains(&shared.column))
                && !self.columns[..self.keys].iter().all(is_in_key)
        };
        let equal =
            |key: &Vec<SharedColumn<'_>>| key.iter().map(same_in_source).collect::<Vec<_>>().join(" AND ");
        let conflicts: Vec<String> = unique_keys.iter().filter(is_other).map(equal).collect();
        let Self { stored_rows, .. } = self;
        (!conflicts.is_empty()).then(|| {
            format!(
                "DELETE FROM {stored_rows} AS t USING {} WHERE ({}) AND NOT ({}) AND {condition}",
                self.rows(),
                conflicts.join(" OR "),
                self.same_key()
            )
        })
    }

    /// Like [`Self::delete_conflicts`], for one special index. Returns `None` if the rows lack one of its columns.
    ///
    /// The expressions of the index are evaluated twice: for the new rows in a subquery, and for the table. The subquery
    /// renames its results, so that a column name outside it refers to the table.
    pub(super) fn delete_special_conflicts(&self, index: &SpecialIndex, condition: &str) -> Option<String> {
        let is_written = |name: &String| self.columns.iter().any(|column| column.name == *name);
        if !index.collations.keys().all(is_written) {
            return None;
        }
        let collated = Self::list(self.columns, ", ", |_, column| {
            let name = quoted(&column.name);
            match index.collations.get(&column.name) {
                Some(Some(collation)) => format!("{name} COLLATE {collation} AS {name}"),
                _ => name,
            }
        });
        let mut results = Self::list(&self.columns[..self.keys], ", ", |place, column| {
            format!("{} AS __key{place}", quoted(&column.name))
        });
        let mut collides = format!("({})", index.condition);
        for (place, part) in index.parts.iter().enumerate() {
            results += &format!(", {} AS __part{place}", part.expression);
            collides += &format!(" AND {} {} r.__part{place}", part.expression, part.equality);
        }
        Some(format!(
            "DELETE FROM {} AS t USING (SELECT {results} FROM (SELECT {collated} FROM {}) AS r WHERE {}) AS r \
             WHERE {collides} AND NOT ({}) AND {condition}",
            self.stored_rows,
            self.rows(),
            index.condition,
            self.has_key(|place, _| format!("r.__key{place}"))
        ))
    }

    /// Updates or deletes one of the rows that equal the key columns. They are compared as text, because some types
    /// have no equality.
    pub(super) fn replace(&self) -> String {
        let Self { stored_rows, columns, keys, .. } = *self;
        let is_equal = Self::list(&columns[..keys], " AND ", |index, column| {
            format!(
                "o.{}::text IS NOT DISTINCT FROM texts.c{index}::{}::text",
                quoted(&column.name),
                column.full_type
            )
        });
        let texts = texts(columns.len());
        let found = format!(
            "(SELECT o.tableoid AS part, o.ctid AS place, texts.* FROM {texts}, {stored_rows} AS o WHERE {is_equal} LIMIT 1) AS r"
        );
        let is_found = "t.ctid = r.place AND t.tableoid = r.part";
        if columns.len() == keys {
            return format!("DELETE FROM {stored_rows} AS t USING {found} WHERE {is_found}");
        }
        let assignments = Self::list(&columns[keys..], ", ", |index, column| {
            format!("{} = r.c{}::{}", quoted(&column.name), keys + index, column.type_name)
        });
        format!("UPDATE {stored_rows} AS t SET {assignments} FROM {found} WHERE {is_found}")
    }

    pub(super) fn insert(&self, condition: &str) -> String {
        let table = self.table;
        let names = self.names("");
        let rows = self.rows();
        format!(
            "INSERT INTO {table} ({names}) OVERRIDING SYSTEM VALUE SELECT {} FROM {rows}{condition}",
            self.names("r.")
        )
    }

    fn updatable(&self) -> Vec<&TargetColumn> {
        self.columns[self.keys..].iter().copied().filter(|column| !column.is_identity).collect()
    }

    fn assignments(&self, from: &str) -> String {
        let rest = self.updatable();
        let columns = if rest.is_empty() { &self.columns[..self.keys] } else { &rest };
        Self::list(columns, ", ", |_, column| {
            let name = quoted(&column.name);
            format!("{name} = {from}.{name}")
        })
    }

    pub(super) fn upsert(&self, condition: &str) -> String {
        let keys = Self::list(&self.columns[..self.keys], ", ", |_, column| quoted(&column.name));
        let mut sql = format!("{} ON CONFLICT ({keys}) DO ", self.insert(condition));
        if self.updatable().is_empty() {
            sql.push_str("NOTHING");
        } else {
            write!(sql, "UPDATE SET {}", self.assignments("EXCLUDED"))
                .expect("writing to a String cannot fail");
        }
        sql
    }

    pub(super) fn update(&self) -> String {
        format!(
            "UPDATE {} AS t SET {} FROM {} WHERE {}",
            self.stored_rows,
            self.assignments("r"),
            self.rows(),
            self.same_key()
        )
    }

    /// `ON CONFLICT` checks `NOT NULL` before it looks for a conflict, so rows that lack a required column
    /// are updated first.
    pub(super) fn update_or_insert(&self) -> String {
        let keys =
            Self::list(&self.columns[..self.keys], ", ", |_, column| format!("t.{}", quoted(&column.name)));
        let condition = format!(" WHERE NOT EXISTS (SELECT FROM updated AS t WHERE {})", self.same_key());
        format!("WITH updated AS ({} RETURNING {keys}) {}", self.update(), self.upsert(&condition))
    }
}

/// Returns a condition that a column is equal in the table `t` and in the rows `r`, for the source too.
fn same_in_source(shared: &SharedColumn<'_>) -> String {
    let name = quoted(&shared.column.name);
    let is_equal = shared.column.comparison.equal(&format!("t.{name}"), &format!("r.{name}"));
    if !shared.needs_identical_text {
        return is_equal;
    }
    format!("{is_equal} AND t.{name}::text COLLATE \"C\" = r.{name}::text")
}

/// Returns a `FROM` item with the text columns `c0`, `c1` and so on, from one array parameter each.
pub(super) fn texts(count: usize) -> String {
    let arrays: Vec<String> = (1..=count).map(|number| format!("${number}::text[]")).collect();
    let names: Vec<String> = (0..count).map(|index| format!("c{index}")).collect();
    format!("unnest({}) AS texts({})", arrays.join(", "), names.join(", "))
}
