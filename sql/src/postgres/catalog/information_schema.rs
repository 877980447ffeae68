//! The rows of the views in `information_schema`. As in Postgres, they omit materialized views.

use serde_json::{Value as Json, json};
use tidemill_sql_core::exact::type_oids;
use tidemill_sql_core::schema::{ExactType, SqlType};

use super::relations::{Attribute, Relation, RelationKind, Schema};
use super::snapshot::SystemCatalog;

fn yes_or_no(is_so: bool) -> &'static str {
    if is_so { "YES" } else { "NO" }
}

fn merged(mut row: Json, more: Json) -> Json {
    if let (Some(row), Json::Object(more)) = (row.as_object_mut(), more) {
        row.extend(more);
    }
    row
}

pub(super) fn rows(catalog: &SystemCatalog, view: &str) -> Vec<Json> {
    let database = &catalog.login.database;
    let of_table = |table: &Relation, more: Json| {
        merged(
            json!({ "table_catalog": database, "table_schema": table.schema.name(), "table_name": table.name }),
            more,
        )
    };
    let of_key = |table: &Relation, key: &Relation, more: Json| {
        let names = json!({ "constraint_catalog": database, "constraint_schema": key.schema.name(), "constraint_name": key.name });
        of_table(table, merged(names, more))
    };
    let relations =
        catalog.relations().iter().filter(|relation| relation.kind != RelationKind::MaterializedView);
    let mut rows = Vec::new();
    match view {
        "schemata" => rows.extend(Schema::ALL.map(|schema| {
            json!({ "catalog_name": database, "schema_name": schema.name(), "schema_owner": catalog.login.user })
        })),
        "tables" => rows.extend(relations.map(|relation| of_table(relation, table(relation)))),
        "views" => rows.extend(catalog.of_kind(RelationKind::View).map(|view| {
            of_table(view, json!({ "view_definition": catalog.view_query(view), "check_option": "NONE", "is_updatable": "NO", "is_insertable_into": "NO" }))
        })),
        "columns" => {
            for relation in relations {
                rows.extend(relation.attributes.iter().map(|attribute| of_table(relation, column(relation, attribute, database))));
            }
        }
        "table_constraints" => rows.extend(catalog.keys().map(|(table, key)| {
            of_key(table, key, json!({ "constraint_type": "PRIMARY KEY", "is_deferrable": "NO", "initially_deferred": "NO", "enforced": "YES" }))
        })),
        "key_column_usage" | "constraint_column_usage" => {
            for (table, key) in catalog.keys() {
                for (position, attribute) in key.attributes.iter().enumerate() {
                    let mut usage = json!({ "column_name": attribute.column.name });
                    if view == "key_column_usage" {
                        usage["ordinal_position"] = json!(position + 1);
                    }
                    rows.push(of_key(table, key, usage));
                }
            }
        }
        _ => {}
    }
    rows
}

fn is_writable(relation: &Relation) -> bool {
    relation.source.as_ref().is_some_and(|source| !source.is_read_only)
}

fn table(relation: &Relation) -> Json {
    json!({
        "table_type": if relation.kind == RelationKind::View { "VIEW" } else { "BASE TABLE" },
        "is_insertable_into": yes_or_no(is_writable(relation)), "is_typed": "NO",
    })
}

/// Returns the columns that describe the size of a type.
fn dimensions(kind: &SqlType) -> Json {
    let binary = |bits: u8, scale: Option<u8>| json!({ "numeric_precision": bits, "numeric_precision_radix": 2, "numeric_scale": scale });
    match *kind {
        SqlType::SMALLINT => binary(16, Some(0)),
        SqlType::Integer => binary(32, Some(0)),
        SqlType::Bigint => binary(64, Some(0)),
        SqlType::REAL => binary(24, None),
        SqlType::Double => binary(53, None),
        SqlType::NUMERIC => json!({ "numeric_precision_radix": 10 }),
        SqlType::Decimal { precision, scale } => {
            json!({ "numeric_precision": precision, "numeric_precision_radix": 10, "numeric_scale": scale })
        }
        SqlType::Exact(ExactType::Char(length) | ExactType::Varchar(length)) => {
            json!({ "character_maximum_length": length })
        }
        SqlType::Date => json!({ "datetime_precision": 0 }),
        SqlType::Time | SqlType::Timestamp => json!({ "datetime_precision": 3 }),
        SqlType::EXACT_TIME | SqlType::EXACT_TIMESTAMP | SqlType::TIMESTAMPTZ | SqlType::INTERVAL => {
            json!({ "datetime_precision": 6 })
        }
        _ => json!({}),
    }
}

fn column(relation: &Relation, attribute: &Attribute, database: &str) -> Json {
    let oid = attribute.column.oid();
    let builtin = type_oids::builtin_type(oid).expect("a column has a built-in type");
    let is_array = builtin.array_oid == oid;
    let row = json!({
        "column_name": attribute.column.name, "ordinal_position": attribute.number, "column_default": attribute.default,
        "is_nullable": yes_or_no(!attribute.is_required), "data_type": if is_array { "ARRAY" } else { builtin.sql_name },
        "udt_catalog": database, "udt_schema": Schema::PgCatalog.name(),
        "udt_name": format!("{}{}", if is_array { "_" } else { "" }, builtin.name),
        "dtd_identifier": attribute.number.to_string(), "is_self_referencing": "NO", "is_identity": "NO", "identity_cycle": "NO",
        "is_generated": "NEVER", "is_updatable": yes_or_no(is_writable(relation)),
    });
    merged(row, dimensions(&attribute.column.shown_kind()))
}
