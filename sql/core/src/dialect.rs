//! The two dialects of SQL. A session selects one, and a view or table keeps the one that created it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Decides what a name, cast or operator means if both Postgres and ksqlDB define it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Dialect {
    #[default]
    Ksqldb,
    Postgres,
}

impl Dialect {
    /// The property that selects the dialect.
    pub const PROPERTY: &str = "tidemill.dialect";
    /// The property that holds the session's time zone, which only the `postgres` dialect uses.
    pub const TIME_ZONE: &str = "tidemill.time.zone";

    pub fn of(properties: &BTreeMap<String, String>) -> Self {
        let is_postgres =
            properties.get(Self::PROPERTY).is_some_and(|name| name.eq_ignore_ascii_case("postgres"));
        if is_postgres { Self::Postgres } else { Self::Ksqldb }
    }

    pub fn is_ksqldb(&self) -> bool {
        *self == Self::Ksqldb
    }
}
