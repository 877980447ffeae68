//! Generates names for columns without an alias: `KSQL_COL_0`, or the name of a struct field.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemill_sql_core::schema::Schema;

use crate::ast::{Expression, ExpressionKind};

const GENERATED: &str = "KSQL_COL";
const SYNTHETIC_KEY: &str = "ROWKEY";

/// Splits `NAME_3` into its name and number. A name without a suffix has the number 0.
fn numbered(name: &str) -> (&str, u32) {
    let split = name.rsplit_once('_').and_then(|(name, number)| Some((name, number.parse().ok()?)));
    split.unwrap_or((name, 0))
}

/// Generates unique column names.
pub(super) struct Aliases {
    used: BTreeMap<String, UsedSuffixes>,
}

/// The numeric suffixes in use for one name.
#[derive(Default)]
struct UsedSuffixes {
    used: BTreeSet<u32>,
    /// No number below it is free.
    next: u32,
}

impl Aliases {
    /// Creates a generator that avoids the column names of these schemas.
    pub(super) fn new<'a>(schemas: impl IntoIterator<Item = &'a Schema>) -> Self {
        let mut used: BTreeMap<String, UsedSuffixes> = BTreeMap::new();
        for column in schemas.into_iter().flat_map(|schema| &schema.columns) {
            let (name, number) = numbered(&column.name);
            used.entry(name.to_owned()).or_default().used.insert(number);
        }
        Self { used }
    }

    fn next(&mut self, name: &str) -> Arc<str> {
        let UsedSuffixes { used, next } = self.used.entry(name.to_owned()).or_default();
        let number = (*next..).find(|number| !used.contains(number)).unwrap_or_default();
        *next = number;
        used.insert(number);
        if number == 0 && name != GENERATED { name.into() } else { format!("{name}_{number}").into() }
    }

    /// Generates a name for an expression.
    pub(super) fn for_expression(&mut self, expression: &Expression) -> Arc<str> {
        match &expression.kind {
            ExpressionKind::Dereference { field, .. } => self.next(numbered(field).0),
            _ => self.next(GENERATED),
        }
    }

    /// Generates a name for a join key that is not a column of either side.
    pub(super) fn synthetic_key(&mut self) -> Arc<str> {
        self.next(SYNTHETIC_KEY)
    }
}

/// Returns whether a column name may refer to the synthetic key of a join.
pub(super) fn may_be_synthetic_key(name: &str) -> bool {
    name.starts_with(SYNTHETIC_KEY)
}

#[cfg(test)]
mod tests {
    use tidemill_sql_core::schema::{Column, SqlType};

    use super::*;

    #[test]
    fn generated_names_are_unique() {
        let schema = Schema::new(vec![
            Column::value("KSQL_COL_0", SqlType::Integer),
            Column::value("A", SqlType::Integer),
        ]);
        let mut aliases = Aliases::new([&schema]);
        assert_eq!(
            [aliases.next("KSQL_COL"), aliases.next("A"), aliases.next("B")].map(|name| name.to_string()),
            ["KSQL_COL_1", "A_1", "B"]
        );
    }
}
