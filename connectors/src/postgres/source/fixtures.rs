//! Settings, types and tables for the unit tests of the Postgres source.

use tidemill_connect_api::{Config, Settings};

use super::column_types::conversion::{BinaryHandling, MoneyHandling};
use super::column_types::mapping::{ColumnTypes, PostgresType, Representation, TimeMode, TypeKind};
use super::config::keys::KEYS;
use super::config::options::SourceOptions;
use super::config::selection::TableName;
use super::events::table::{ColumnDefinition, TableDefinition, TableSchema};

/// The OID of an enum with the labels `sad` and `happy`.
pub(super) const MOOD: u32 = 20_000;

/// Returns settings with the required keys plus `pairs`.
pub(super) fn settings(pairs: &[(&str, &str)]) -> Settings {
    let required = ["database.hostname", "database.user", "database.dbname", "topic.prefix"];
    let pairs = required.map(|key| (key, "x")).into_iter().chain(pairs.iter().copied());
    let config: Config = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    Settings::read(KEYS, &config).unwrap()
}

/// Returns a table of nullable columns with the given type OIDs. The first is the key if `has_key`.
pub(super) fn table(columns: &[(&str, u32)], has_key: bool, options: &SourceOptions) -> TableSchema {
    let column = |(name, type_id): &(&str, u32)| ColumnDefinition {
        name: (*name).to_owned(),
        type_id: *type_id,
        type_modifier: -1,
        is_nullable: true,
        default: None,
        generation: None,
        number: None,
        unique_indexes: None,
    };
    let definition = TableDefinition {
        name: TableName { schema: "public".to_owned(), table: "people".to_owned() },
        columns: columns.iter().map(column).collect(),
        key: if has_key { vec![columns[0].0.to_owned()] } else { Vec::new() },
    };
    TableSchema::new(definition, &types(), options, &tidemill_connect_api::Placeholder::new("?"))
}

/// Returns common types by OID, with Debezium's default representation.
pub(super) fn types() -> ColumnTypes {
    let base = |(id, name): (u32, &str)| (id, PostgresType { name: name.to_owned(), kind: TypeKind::Base });
    let known = [(16, "bool"), (20, "int8"), (23, "int4"), (25, "text"), (1700, "numeric"), (790, "money")];
    let times = [(1082, "date"), (1083, "time"), (1114, "timestamp"), (1184, "timestamptz"), (1560, "bit")];
    let representation = Representation {
        decimals: MoneyHandling::Precise,
        times: TimeMode::Adaptive,
        binary: BinaryHandling::Bytes,
        has_maps: false,
        has_interval_texts: false,
        money_scale: Some(2),
        is_exact: false,
        includes_unknown: false,
    };
    let mood = TypeKind::Enum(vec!["sad".to_owned(), "happy".to_owned()]);
    let mood = (MOOD, PostgresType { name: "mood".to_owned(), kind: mood });
    let known = known.into_iter().chain(times).map(base).chain([mood]).collect();
    ColumnTypes { representation, server_money_scale: 2, known }
}
