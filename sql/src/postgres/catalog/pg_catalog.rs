//! The rows of the tables in `pg_catalog`.

use serde_json::{Value as Json, json};
use tidemill_sql_core::exact::type_oids::{self, BUILTIN_TYPES, BuiltinType};
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_views::ViewIndex;

use super::object_names::{quoted, type_function};
use super::relations::{Attribute, Relation, RelationKind, Schema, hashed_oid};
use super::snapshot::{DATABASE_OID, ROLE_OID, SystemCatalog};

const HEAP_OID: u32 = 2;
const BTREE_OID: u32 = 403;
const DEFAULT_COLLATION_OID: u32 = 100;
const DEFAULT_TABLESPACE_OID: u32 = 1_663;
const UTF8: u32 = 6;

pub(super) fn rows(catalog: &SystemCatalog, table: &str) -> Vec<Json> {
    let user = &catalog.login.user;
    let system = Schema::PgCatalog.oid();
    match table {
        "pg_class" => catalog.classes().map(class).collect(),
        "pg_attribute" => catalog.classes().flat_map(attributes).collect(),
        "pg_attrdef" => catalog.relations().iter().flat_map(defaults).collect(),
        "pg_index" => catalog.keys().map(|(table, key)| index(table, key)).collect(),
        "pg_constraint" => catalog.keys().map(|(table, key)| constraint(table, key)).collect(),
        "pg_type" => BUILTIN_TYPES.iter().flat_map(|kind| [element_type(kind), array_type(kind)]).collect(),
        "pg_namespace" => Schema::ALL
            .map(|schema| json!({ "oid": schema.oid(), "nspname": schema.name(), "nspowner": ROLE_OID }))
            .into(),
        "pg_database" => vec![json!({
            "oid": DATABASE_OID, "datname": catalog.login.database, "datdba": ROLE_OID, "encoding": UTF8,
            "datlocprovider": "c", "datallowconn": true, "datconnlimit": -1, "dattablespace": DEFAULT_TABLESPACE_OID,
            "datcollate": "C.UTF-8", "datctype": "C.UTF-8",
        })],
        "pg_roles" => vec![
            json!({ "oid": ROLE_OID, "rolname": user, "rolinherit": true, "rolcanlogin": true, "rolconnlimit": -1 }),
        ],
        "pg_user" => vec![json!({ "usesysid": ROLE_OID, "usename": user })],
        "pg_am" => vec![
            json!({ "oid": HEAP_OID, "amname": "heap", "amtype": "t" }),
            json!({ "oid": BTREE_OID, "amname": "btree", "amtype": "i" }),
        ],
        "pg_collation" => vec![json!({
            "oid": DEFAULT_COLLATION_OID, "collname": "default", "collnamespace": system, "collowner": ROLE_OID,
            "collprovider": "d", "collisdeterministic": true, "collencoding": -1,
        })],
        "pg_tablespace" => {
            vec![json!({ "oid": DEFAULT_TABLESPACE_OID, "spcname": "pg_default", "spcowner": ROLE_OID })]
        }
        "pg_settings" => {
            let settings = catalog.settings.lock();
            settings
                .all()
                .map(|(name, value)| json!({ "name": name, "setting": value, "context": "user" }))
                .collect()
        }
        _ => listing(catalog, table),
    }
}

/// Returns the rows of the views that list one kind of relation.
fn listing(catalog: &SystemCatalog, view: &str) -> Vec<Json> {
    let user = &catalog.login.user;
    match view {
        "pg_tables" => {
            let row = |table: &Relation| {
                json!({
                    "schemaname": table.schema.name(), "tablename": table.name, "tableowner": user, "hasindexes": table.key.is_some(),
                })
            };
            catalog.of_kind(RelationKind::Table).map(row).collect()
        }
        "pg_views" => {
            let row = |view: &Relation| {
                json!({
                    "schemaname": view.schema.name(), "viewname": view.name, "viewowner": user, "definition": catalog.view_query(view),
                })
            };
            catalog.of_kind(RelationKind::View).map(row).collect()
        }
        "pg_matviews" => {
            let row = |view: &Relation| {
                json!({
                    "schemaname": view.schema.name(), "matviewname": view.name, "matviewowner": user, "ispopulated": true,
                    "definition": catalog.view_query(view),
                })
            };
            catalog.of_kind(RelationKind::MaterializedView).map(row).collect()
        }
        "pg_indexes" => {
            let row = |table: &Relation, key: &Relation| {
                json!({
                    "schemaname": table.schema.name(), "tablename": table.name, "indexname": key.name,
                    "indexdef": table.index_definition(),
                })
            };
            let mut rows: Vec<_> = catalog.keys().map(|(table, key)| row(table, key)).collect();
            for view in catalog.of_kind(RelationKind::MaterializedView) {
                rows.extend(catalog.indexes_of(view).iter().map(|index| index_row(view, index)));
            }
            rows
        }
        _ => Vec::new(),
    }
}

fn index_row(view: &Relation, index: &ViewIndex) -> Json {
    let name = field_name(&index.name);
    let columns: Vec<String> = index.columns.iter().map(|column| quoted(&field_name(column))).collect();
    let definition = format!(
        "CREATE INDEX {} ON public.{} USING btree ({})",
        quoted(&name),
        quoted(&view.name),
        columns.join(", ")
    );
    json!({ "schemaname": view.schema.name(), "tablename": view.name, "indexname": name, "indexdef": definition })
}

fn class(relation: &Relation) -> Json {
    let method = match relation.kind {
        RelationKind::Table | RelationKind::MaterializedView => HEAP_OID,
        RelationKind::Index => BTREE_OID,
        RelationKind::View => 0,
    };
    json!({
        "oid": relation.oid, "relname": relation.name, "relnamespace": relation.schema.oid(), "relowner": ROLE_OID,
        "relam": method, "reltuples": -1, "relhasindex": relation.key.is_some(), "relpersistence": "p",
        "relkind": relation.kind.code(), "relnatts": relation.attributes.len(), "relispopulated": true,
        "relreplident": if method == HEAP_OID { "d" } else { "n" },
    })
}

fn collation(type_oid: u32) -> u32 {
    let is_text = type_oids::builtin_type(type_oid).is_some_and(|kind| kind.category == 'S');
    if is_text { DEFAULT_COLLATION_OID } else { 0 }
}

fn storage(type_oid: u32) -> &'static str {
    if type_oids::length_of(type_oid) < 0 { "x" } else { "p" }
}

fn attributes(relation: &Relation) -> impl Iterator<Item = Json> {
    relation.attributes.iter().enumerate().map(|(position, attribute)| {
        let type_oid = attribute.column.oid();
        let is_array = type_oids::builtin_type(type_oid).is_some_and(|kind| kind.array_oid == type_oid);
        json!({
            "attrelid": relation.oid, "attname": attribute.column.name, "atttypid": type_oid, "attstattarget": -1,
            "attlen": type_oids::length_of(type_oid), "attnum": position + 1, "attndims": u8::from(is_array),
            "atttypmod": type_oids::modifier_of(&attribute.column.shown_kind()), "attstorage": storage(type_oid),
            "attnotnull": attribute.is_required, "atthasdef": attribute.default.is_some(), "attislocal": true,
            "attcollation": collation(type_oid),
        })
    })
}

/// `adbin` has the text of the expression, which `pg_get_expr` returns.
fn defaults(table: &Relation) -> impl Iterator<Item = Json> {
    table.attributes.iter().filter(|attribute| attribute.default.is_some()).map(|attribute| {
        let oid = hashed_oid(&format!("default {} of {}", attribute.number, table.oid));
        json!({ "oid": oid, "adrelid": table.oid, "adnum": attribute.number, "adbin": attribute.default })
    })
}

fn index(table: &Relation, key: &Relation) -> Json {
    let vector = |item: fn(&Attribute) -> usize| {
        key.attributes.iter().map(|attribute| item(attribute).to_string()).collect::<Vec<_>>().join(" ")
    };
    json!({
        "indexrelid": key.oid, "indrelid": table.oid, "indnatts": key.attributes.len(), "indnkeyatts": key.attributes.len(),
        "indisunique": true, "indisprimary": true, "indimmediate": true, "indisvalid": true, "indisready": true,
        "indislive": true, "indkey": vector(|attribute| attribute.number), "indcollation": vector(|_| 0),
        "indclass": vector(|_| 0), "indoption": vector(|_| 0),
    })
}

fn constraint(table: &Relation, key: &Relation) -> Json {
    json!({
        "oid": key.constraint_oid(), "conname": key.name, "connamespace": table.schema.oid(), "contype": "p",
        "convalidated": true, "conrelid": table.oid, "conindid": key.oid, "confupdtype": " ", "confdeltype": " ",
        "confmatchtype": " ", "conislocal": true, "connoinherit": true,
        "conkey": key.attributes.iter().map(|attribute| attribute.number).collect::<Vec<_>>(),
    })
}

fn element_type(kind: &BuiltinType) -> Json {
    json!({
        "oid": kind.oid, "typname": kind.name, "typnamespace": Schema::PgCatalog.oid(), "typowner": ROLE_OID,
        "typlen": kind.length, "typbyval": (1..=8).contains(&kind.length), "typtype": if kind.category == 'P' { "p" } else { "b" },
        "typcategory": kind.category, "typisdefined": true, "typdelim": ",", "typarray": kind.array_oid,
        "typinput": type_function(kind.name, "in"), "typoutput": type_function(kind.name, "out"),
        "typreceive": type_function(kind.name, "recv"), "typsend": type_function(kind.name, "send"),
        "typstorage": storage(kind.oid), "typtypmod": -1, "typcollation": collation(kind.oid),
    })
}

fn array_type(element: &BuiltinType) -> Json {
    json!({
        "oid": element.array_oid, "typname": format!("_{}", element.name), "typnamespace": Schema::PgCatalog.oid(),
        "typowner": ROLE_OID, "typlen": -1, "typtype": "b", "typcategory": "A", "typisdefined": true, "typdelim": ",",
        "typelem": element.oid, "typinput": "array_in", "typoutput": "array_out", "typreceive": "array_recv",
        "typsend": "array_send", "typstorage": "x", "typtypmod": -1,
        "typcollation": collation(element.oid),
    })
}
