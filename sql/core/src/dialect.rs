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
        properties.get(Self::PROPERTY).map(|name| Self::named(name)).unwrap_or_default()
    }

    /// Returns the dialect of a name that the configuration has accepted.
    pub fn named(name: &str) -> Self {
        if name.eq_ignore_ascii_case(Self::Postgres.name()) { Self::Postgres } else { Self::Ksqldb }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Ksqldb => "ksqldb",
            Self::Postgres => "postgres",
        }
    }

    pub fn is_ksqldb(&self) -> bool {
        *self == Self::Ksqldb
    }
}
