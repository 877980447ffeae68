//! Converts between the names of objects and their OIDs, for `regclass` and its siblings.

use tidemill_sql_core::exact::type_oids::{self, BUILTIN_TYPES};
use tidemill_sql_core::value::Value;
use tidemill_sql_ksql::parser::token_texts;

use super::super::statement::name_of;
use super::relations::{Relation, Schema, hashed_oid};
use super::snapshot::{ROLE_OID, SystemCatalog};

/// The words that Postgres writes in quotes if they are names (appendix C of its manual).
pub(super) const KEYWORDS: &str = include_str!("keywords.txt");
/// The types whose functions have an underscore in their names, such as `date_recv`.
const TYPES_WITH_UNDERSCORE: [&str; 12] = [
    "array",
    "enum",
    "date",
    "time",
    "timestamp",
    "timestamptz",
    "interval",
    "numeric",
    "uuid",
    "json",
    "jsonb",
    "record",
];
/// The result types by which clients recognize a kind of function.
const PSEUDO_TYPES: [(u32, &str); 5] =
    [(2_275, "cstring"), (2_278, "void"), (2_279, "trigger"), (2_281, "internal"), (3_838, "event_trigger")];
const TYPE_ALIASES: [(&str, &str); 4] =
    [("int", "int4"), ("decimal", "numeric"), ("float", "float8"), ("char", "bpchar")];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ObjectKind {
    Relation,
    Type,
    Function,
    Schema,
    Role,
}

/// Returns the name of a type's function for `in`, `out`, `recv` or `send`. Drivers recognize a type by these names.
pub(super) fn type_function(type_name: &str, purpose: &str) -> String {
    format!("{type_name}{}{purpose}", if TYPES_WITH_UNDERSCORE.contains(&type_name) { "_" } else { "" })
}

fn type_functions() -> impl Iterator<Item = String> {
    let names = BUILTIN_TYPES.iter().map(|kind| kind.name).chain(["array", "enum"]);
    names.flat_map(|name| ["in", "out", "recv", "send"].map(|purpose| type_function(name, purpose)))
}

/// Returns a name as `quote_ident` does.
pub(super) fn quoted(name: &str) -> String {
    let is_plain = name.starts_with(|first: char| first.is_ascii_lowercase() || first == '_')
        && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_');
    if is_plain && !KEYWORDS.split_whitespace().any(|word| word == name) {
        return name.to_owned();
    }
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Splits a qualified name, and folds its parts.
pub(super) fn name_parts(written: &str) -> Vec<String> {
    token_texts(written)
        .into_iter()
        .filter(|(_, token)| *token != ".")
        .map(|(_, token)| name_of(token))
        .collect()
}

/// Returns the number in an argument, which may be a string.
pub(super) fn number_of(value: &Value) -> Option<i64> {
    match value {
        Value::Integer(number) => Some((*number).into()),
        Value::Bigint(number) => Some(*number),
        Value::String(text) => text.parse().ok(),
        _ => None,
    }
}

pub(super) fn oid_of(value: &Value) -> Option<u32> {
    number_of(value)?.try_into().ok()
}

/// Returns the name of a type as `format_type` does. `modifier` is `atttypmod`.
pub(super) fn format_type(oid: u32, modifier: Option<i64>) -> String {
    let Some(kind) = type_oids::builtin_type(oid) else {
        return if oid == 0 { "-" } else { "???" }.to_owned();
    };
    let name = match (kind.name, modifier.map(|modifier| modifier - 4)) {
        ("numeric", Some(packed @ 0..)) => format!("numeric({},{})", packed >> 16, packed & 0xffff),
        ("bpchar" | "varchar", Some(length @ 0..)) => format!("{}({length})", kind.sql_name),
        ("bpchar", Some(_)) => kind.name.to_owned(),
        _ => kind.sql_name.to_owned(),
    };
    if kind.array_oid == oid { name + "[]" } else { name }
}

fn type_named(written: &str) -> Option<u32> {
    let lower = written.trim().to_ascii_lowercase();
    let name = lower.trim_start_matches("pg_catalog.");
    if let Some((oid, _)) = PSEUDO_TYPES.iter().find(|(_, known)| *known == name) {
        return Some(*oid);
    }
    let element = name.strip_suffix("[]").or(name.strip_prefix('_'));
    let name = element.unwrap_or(name).split('(').next()?;
    let name = TYPE_ALIASES.iter().find(|(alias, _)| *alias == name).map_or(name, |(_, known)| known);
    let kind =
        BUILTIN_TYPES.iter().find(|kind| kind.sql_name == name || kind.name == name.trim_matches('"'))?;
    Some(if element.is_some() { kind.array_oid } else { kind.oid })
}

impl SystemCatalog {
    /// Finds an object by a name as a statement would write it, or by its OID.
    pub(super) fn find(&self, kind: ObjectKind, given: &Value) -> Option<u32> {
        let (None, Value::String(written)) = (oid_of(given), given) else { return oid_of(given) };
        let parts = name_parts(written);
        let (name, qualifiers) = parts.split_last()?;
        match kind {
            _ if &**written == "-" => Some(0),
            ObjectKind::Relation => {
                let is_in = |schema: Schema| {
                    qualifiers.last().map_or(self.searches(schema), |given| given == schema.name())
                };
                self.classes()
                    .find(|relation| relation.name == *name && is_in(relation.schema))
                    .map(|relation| relation.oid)
            }
            ObjectKind::Type => type_named(written),
            ObjectKind::Function => type_functions().any(|known| known == *name).then(|| hashed_oid(name)),
            ObjectKind::Schema => Schema::named(name).map(Schema::oid),
            ObjectKind::Role => (*name == self.login.user).then_some(ROLE_OID),
        }
    }

    pub(super) fn require(&self, kind: ObjectKind, given: &Value) -> Result<u32, String> {
        self.find(kind, given).ok_or_else(|| {
            let name = if let Value::String(name) = given { &**name } else { "?" };
            format!("{} \"{name}\" does not exist", format!("{kind:?}").to_lowercase())
        })
    }

    /// Returns the name of an object, or its OID if there is none.
    pub(super) fn name(&self, kind: ObjectKind, oid: u32) -> String {
        let qualified = |relation: &Relation| match self.searches(relation.schema) {
            true => quoted(&relation.name),
            false => format!("{}.{}", relation.schema.name(), quoted(&relation.name)),
        };
        let name = match kind {
            _ if oid == 0 => Some("-".to_owned()),
            ObjectKind::Relation => self.class(oid).map(qualified),
            ObjectKind::Type => {
                let pseudo =
                    PSEUDO_TYPES.iter().find(|(known, _)| *known == oid).map(|(_, name)| (*name).to_owned());
                type_oids::builtin_type(oid).map(|_| format_type(oid, None)).or(pseudo)
            }
            ObjectKind::Function => type_functions().find(|name| hashed_oid(name) == oid),
            ObjectKind::Schema => {
                Schema::ALL.iter().find(|schema| schema.oid() == oid).map(|schema| schema.name().to_owned())
            }
            ObjectKind::Role => (oid == ROLE_OID).then(|| quoted(&self.login.user)),
        };
        name.unwrap_or_else(|| oid.to_string())
    }
}
