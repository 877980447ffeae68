//! The functions of sections 9.26 and 9.27 of the Postgres manual that clients call: those of the connection, and those that
//! describe the catalog.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use tidemill_access::AclOperation;
use tidemill_sql_core::exact::type_oids;
use tidemill_sql_core::schema::{ExactType, SqlType, StructField};
use tidemill_sql_core::value::Value;
use tidemill_sql_standard::SystemFunction;

use super::super::settings::{Lifetime, SERVER_VERSION};
use super::object_names::{KEYWORDS, ObjectKind, format_type, name_parts, number_of, oid_of, quoted};
use super::relations::{Relation, Schema};
use super::snapshot::{ROLE_OID, SystemCatalog};
use crate::postgres::settings::TIME_ZONE;

type Outcome = Result<Value, String>;

/// How soon `pg_sleep` notices that its client has canceled it.
const SLEEP_STEP: Duration = Duration::from_millis(10);
const OBJECT_KINDS: [(ObjectKind, [&str; 4]); 5] = [
    (ObjectKind::Relation, ["regclassin", "regclassout", "regclassarray", "to_regclass"]),
    (ObjectKind::Type, ["regtypein", "regtypeout", "regtypearray", "to_regtype"]),
    (ObjectKind::Function, ["regprocin", "regprocout", "regprocarray", "to_regproc"]),
    (ObjectKind::Schema, ["regnamespacein", "regnamespaceout", "regnamespacearray", "to_regnamespace"]),
    (ObjectKind::Role, ["regrolein", "regroleout", "regrolearray", "to_regrole"]),
];
/// They describe comments, and kinds of objects that do not exist here. Postgres returns NULL for an unknown OID too.
const OF_ABSENT_OBJECTS: [&str; 14] = [
    "obj_description",
    "col_description",
    "shobj_description",
    "pg_get_serial_sequence",
    "pg_get_triggerdef",
    "pg_get_ruledef",
    "pg_get_partkeydef",
    "pg_get_functiondef",
    "pg_get_function_result",
    "pg_get_function_arguments",
    "pg_get_function_identity_arguments",
    "pg_get_statisticsobjdef",
    "pg_get_statisticsobjdef_columns",
    "pg_tablespace_location",
];

struct Registry<'a> {
    catalog: &'a Arc<SystemCatalog>,
    functions: Vec<SystemFunction>,
}

impl Registry<'_> {
    fn add(
        &mut self,
        name: &'static str,
        argument_count: RangeInclusive<usize>,
        result: SqlType,
        body: impl Fn(&SystemCatalog, &[Value]) -> Outcome + Send + Sync + 'static,
    ) {
        let catalog = Arc::clone(self.catalog);
        let body = Arc::new(move |arguments: &[Value]| body(&catalog, arguments));
        self.functions.push(SystemFunction { name, argument_count, result, returns_set: false, body });
    }

    /// Adds a function that returns text, or NULL.
    fn text(
        &mut self,
        name: &'static str,
        argument_count: RangeInclusive<usize>,
        body: fn(&SystemCatalog, &[Value]) -> Option<String>,
    ) {
        self.add(name, argument_count, SqlType::String, move |catalog, arguments| {
            Ok(body(catalog, arguments).map_or(Value::Null, Value::text))
        });
    }

    fn flag(
        &mut self,
        name: &'static str,
        argument_count: RangeInclusive<usize>,
        body: fn(&SystemCatalog, &[Value]) -> Option<bool>,
    ) {
        self.add(name, argument_count, SqlType::Boolean, move |catalog, arguments| {
            Ok(body(catalog, arguments).map_or(Value::Null, Value::Boolean))
        });
    }

    /// Adds a function that returns a set. `body` returns its rows.
    fn set(
        &mut self,
        name: &'static str,
        argument_count: usize,
        row: SqlType,
        body: fn(&[Value]) -> Vec<Value>,
    ) {
        self.functions.push(SystemFunction {
            name,
            argument_count: argument_count..=argument_count,
            result: SqlType::Array(Box::new(row)),
            returns_set: true,
            body: Arc::new(move |arguments| Ok(Value::Array(Arc::new(body(arguments))))),
        });
    }
}

pub(super) fn all(catalog: &Arc<SystemCatalog>) -> Vec<SystemFunction> {
    let mut registry = Registry { catalog, functions: Vec::new() };
    add_connection_functions(&mut registry);
    add_descriptions(&mut registry);
    add_inquiries(&mut registry);
    add_conversions(&mut registry);
    add_sets(&mut registry);
    registry.functions
}

fn text_of(value: &Value) -> &str {
    if let Value::String(text) = value { text } else { "" }
}

fn is_true(value: Option<&Value>) -> bool {
    matches!(value, Some(Value::Boolean(true)))
        || value.is_some_and(|value| ["t", "true", "on"].contains(&text_of(value)))
}

fn add_connection_functions(registry: &mut Registry<'_>) {
    registry.text("version", 0..=0, |_, _| {
        Some(format!("PostgreSQL {SERVER_VERSION} (Tidemill {})", env!("CARGO_PKG_VERSION")))
    });
    for name in ["current_user", "session_user", "current_role", "user"] {
        registry.text(name, 0..=0, |catalog, _| Some(catalog.login.user.clone()));
    }
    for name in ["current_database", "current_catalog"] {
        registry.text(name, 0..=0, |catalog, _| Some(catalog.login.database.clone()));
    }
    registry.text("current_schema", 0..=0, |catalog, _| {
        catalog.searches(Schema::Public).then(|| Schema::Public.name().to_owned())
    });
    registry.add(
        "current_schemas",
        1..=1,
        SqlType::Array(Box::new(SqlType::String)),
        |catalog, arguments| {
            let is_listed = |schema: &Schema| {
                catalog.searches(*schema) && (*schema != Schema::PgCatalog || is_true(arguments.first()))
            };
            Ok(Value::Array(Arc::new(
                Schema::ALL.into_iter().filter(is_listed).map(|schema| Value::text(schema.name())).collect(),
            )))
        },
    );
    registry.add("current_setting", 1..=2, SqlType::String, |catalog, arguments| {
        let name = text_of(&arguments[0]);
        match catalog.settings.lock().get(name) {
            Ok(_) if name.eq_ignore_ascii_case(TIME_ZONE) && catalog.dialect.is_ksqldb() => {
                Ok(Value::text("UTC"))
            }
            Ok(value) => Ok(Value::text(value)),
            Err(_) if is_true(arguments.get(1)) => Ok(Value::Null),
            Err(error) => Err(error.to_string()),
        }
    });
    registry.add("set_config", 3..=3, SqlType::String, |catalog, arguments| {
        let name = text_of(&arguments[0]);
        let value = (!arguments[1].is_null()).then(|| text_of(&arguments[1]));
        let lifetime = if is_true(arguments.get(2)) { Lifetime::Transaction } else { Lifetime::Session };
        let mut settings = catalog.settings.lock();
        settings.set(name, value, lifetime).map_err(|error| error.to_string())?;
        Ok(Value::text(settings.value(name)))
    });
    registry.add("pg_backend_pid", 0..=0, SqlType::Integer, |catalog, _| {
        Ok(Value::Integer(catalog.login.process_id))
    });
    registry.flag("pg_is_in_recovery", 0..=0, |_, _| Some(false));
    // Connection pools call it. No function takes such a lock.
    registry.text("pg_advisory_unlock_all", 0..=0, |_, _| Some(String::new()));
    registry.add("pg_sleep", 1..=1, SqlType::String, sleep);
}

fn sleep(catalog: &SystemCatalog, arguments: &[Value]) -> Outcome {
    let seconds = match &arguments[0] {
        Value::Double(seconds) => Some(*seconds),
        Value::Decimal(seconds) => seconds.to_string().parse().ok(),
        Value::String(seconds) => seconds.parse().ok(),
        other => number_of(other).map(|seconds| seconds as f64),
    };
    let seconds = seconds.ok_or("pg_sleep needs a number of seconds")?;
    let mut remaining = Duration::try_from_secs_f64(seconds.max(0.0)).unwrap_or(Duration::MAX);
    while !remaining.is_zero() {
        if catalog.client_token.as_ref().is_none_or(|token| token.strong_count() == 0) {
            return Err("canceling statement due to user request".to_owned());
        }
        std::thread::sleep(remaining.min(SLEEP_STEP));
        remaining = remaining.saturating_sub(SLEEP_STEP);
    }
    Ok(Value::text(""))
}

fn relation<'a>(catalog: &'a SystemCatalog, given: &Value) -> Option<&'a Relation> {
    catalog.class(catalog.find(ObjectKind::Relation, given)?)
}

/// Takes the smallest unit in which the rounded number is below 10,240.
fn pretty_size(bytes: i64) -> String {
    let in_unit = |power: i32| (bytes as f64 / 1_024_f64.powi(power)).round();
    let units = ["bytes", "kB", "MB", "GB", "TB"].into_iter().zip(0..);
    let (unit, power) =
        units.into_iter().find(|(_, power)| in_unit(*power).abs() < 10_240.0).unwrap_or(("PB", 5));
    format!("{} {unit}", in_unit(power))
}

fn add_descriptions(registry: &mut Registry<'_>) {
    for name in OF_ABSENT_OBJECTS {
        registry.text(name, 1..=2, |_, _| None);
    }
    // The size of a relation is not known. psql asks for it in `\d+`.
    for name in
        ["pg_table_size", "pg_relation_size", "pg_total_relation_size", "pg_indexes_size", "pg_database_size"]
    {
        registry.add(name, 1..=1, SqlType::Bigint, |_, _| Ok(Value::Null));
    }
    registry.text("pg_size_pretty", 1..=1, |_, arguments| number_of(&arguments[0]).map(pretty_size));
    registry.text("quote_ident", 1..=1, |_, arguments| Some(quoted(text_of(&arguments[0]))));
    registry.add("parse_ident", 1..=1, SqlType::Array(Box::new(SqlType::String)), |_, arguments| {
        Ok(Value::array(name_parts(text_of(&arguments[0])).into_iter().map(Value::text).collect()))
    });
    registry.text("format_type", 2..=2, |_, arguments| {
        Some(format_type(oid_of(&arguments[0])?, number_of(&arguments[1])))
    });
    registry.text("pg_encoding_to_char", 1..=1, |_, _| Some("UTF8".to_owned()));
    registry.text("pg_get_userbyid", 1..=1, |catalog, arguments| match oid_of(&arguments[0])? {
        ROLE_OID => Some(catalog.login.user.clone()),
        oid => Some(format!("unknown (OID={oid})")),
    });
    registry.text("pg_get_expr", 2..=3, |_, arguments| Some(text_of(&arguments[0]).to_owned()));
    registry.text("pg_get_viewdef", 1..=2, |catalog, arguments| {
        catalog.view_query(relation(catalog, &arguments[0])?)
    });
    registry.text("pg_get_indexdef", 1..=3, |catalog, arguments| {
        let (table, key) = catalog.keys().find(|(_, key)| Some(key.oid) == oid_of(&arguments[0]))?;
        match arguments.get(1).and_then(oid_of).unwrap_or(0) {
            0 => table.index_definition(),
            number => Some(
                key.attributes
                    .get(number as usize - 1)
                    .map_or(String::new(), |attribute| quoted(&attribute.column.name)),
            ),
        }
    });
    registry.text("pg_get_constraintdef", 1..=2, |catalog, arguments| {
        let (_, key) = catalog.keys().find(|(_, key)| Some(key.constraint_oid()) == oid_of(&arguments[0]))?;
        Some(format!("PRIMARY KEY ({})", key.column_list()))
    });
}

/// Answers from the ACLs of the topics. The last argument lists privileges, of which one is enough.
fn has_privilege(catalog: &SystemCatalog, table: &Value, arguments: &[Value]) -> Option<bool> {
    let relation = relation(catalog, table)?;
    let topics = catalog.topics_of(&relation.catalog_name);
    let allows =
        |operation: AclOperation| topics.iter().all(|topic| catalog.caller.allows_acl(operation, topic));
    let is_granted = |privilege: &str| match privilege.trim() {
        "SELECT" => allows(AclOperation::Read),
        "INSERT" => {
            relation.source.as_ref().is_some_and(|source| !source.is_read_only) && allows(AclOperation::Write)
        }
        "UPDATE" | "DELETE" | "TRUNCATE" => {
            relation.source.as_ref().is_some_and(|source| source.is_owned()) && allows(AclOperation::Write)
        }
        _ => false,
    };
    Some(text_of(arguments.last()?).to_ascii_uppercase().split(',').any(is_granted))
}

fn add_inquiries(registry: &mut Registry<'_>) {
    registry.flag("pg_table_is_visible", 1..=1, |catalog, arguments| {
        Some(catalog.searches(relation(catalog, &arguments[0])?.schema))
    });
    registry.flag("pg_type_is_visible", 1..=1, |_, arguments| {
        type_oids::builtin_type(oid_of(&arguments[0])?).map(|_| true)
    });
    for name in [
        "pg_function_is_visible",
        "pg_collation_is_visible",
        "pg_opclass_is_visible",
        "pg_statistics_obj_is_visible",
    ] {
        registry.flag(name, 1..=1, |_, _| Some(true));
    }
    for name in ["pg_relation_is_publishable", "pg_is_other_temp_schema"] {
        registry.flag(name, 1..=1, |_, _| Some(false));
    }
    registry.add("pg_my_temp_schema", 0..=0, SqlType::Bigint, |_, _| Ok(Value::Bigint(0)));
    for name in ["has_schema_privilege", "has_database_privilege", "pg_has_role"] {
        registry.flag(name, 2..=3, |_, _| Some(true));
    }
    for name in ["has_table_privilege", "has_any_column_privilege"] {
        registry.flag(name, 2..=3, |catalog, arguments| {
            has_privilege(catalog, &arguments[arguments.len() - 2], arguments)
        });
    }
    registry.flag("has_column_privilege", 3..=4, |catalog, arguments| {
        has_privilege(catalog, &arguments[arguments.len() - 3], arguments)
    });
}

fn add_conversions(registry: &mut Registry<'_>) {
    for (kind, [input, output, array, optional]) in OBJECT_KINDS {
        let named = SqlType::Exact(ExactType::Opaque(optional.trim_start_matches("to_").into()));
        let name = move |catalog: &SystemCatalog, arguments: &[Value]| {
            Ok(catalog
                .find(kind, &arguments[0])
                .map_or(Value::Null, |oid| Value::text(catalog.name(kind, oid))))
        };
        registry.add(input, 1..=1, SqlType::Bigint, move |catalog, arguments| {
            Ok(Value::Bigint(catalog.require(kind, &arguments[0])?.into()))
        });
        registry.add(array, 1..=1, SqlType::Array(Box::new(named.clone())), move |catalog, arguments| {
            let Value::Array(items) = &arguments[0] else {
                return Err("only an array can be cast to an array of object names".to_owned());
            };
            items
                .iter()
                .map(|item| name(catalog, std::slice::from_ref(item)))
                .collect::<Result<_, _>>()
                .map(Value::array)
        });
        registry.add(output, 1..=1, named.clone(), name);
        registry.add(optional, 1..=1, named, name);
    }
}

fn add_sets(registry: &mut Registry<'_>) {
    let row = |fields: [(&str, SqlType); 2]| {
        SqlType::Struct(fields.map(|(name, kind)| StructField { name: name.into(), kind }).into())
    };
    registry.set(
        "pg_get_keywords",
        0,
        row([("WORD", SqlType::String), ("CATCODE", SqlType::String)]),
        |_| {
            KEYWORDS
                .split_whitespace()
                .map(|word| Value::Struct([Value::text(word), Value::text("R")].into()))
                .collect()
        },
    );
    // JDBC numbers the columns of an index with it.
    registry.set(
        "_pg_expandarray",
        1,
        row([("X", SqlType::SMALLINT), ("N", SqlType::Integer)]),
        |arguments| {
            let Value::Array(items) = &arguments[0] else { return Vec::new() };
            items
                .iter()
                .zip(1..)
                .map(|(item, number)| Value::Struct([item.clone(), Value::Integer(number)].into()))
                .collect()
        },
    );
    // No table has partitions in Postgres's sense.
    registry.set("pg_partition_ancestors", 1, SqlType::Bigint, |_| Vec::new());
}
