//! Binds the types and functions that queries of `pg_catalog` use.
//!
//! ```text
//! oid                          bigint
//! name, "char"                 text
//! regclass, regtype, ..        the name of the object; compared, sorted and passed to functions as its id
//! int2vector                   its text, such as `1 2`; used as a smallint[] whose first index is 0
//! ```
//!
//! The system functions `regclassin` and `regclassout`, and those of the other types, convert between names and ids.
//! `regclassarray` names the elements of an array.

use tidemill_sql_core::exact::{opaque, type_name};
use tidemill_sql_core::schema::{ExactType, SqlType};
use tidemill_sql_core::value::Value;
use tidemill_sql_postgres::{ResolutionError, widened};

use super::binder::{Binder, Bound, error};
use super::calls::{CallResult, no_overload};
use super::typed::{Typed, array_of};
use crate::system_functions::SystemFunction;

const OBJECT_TYPES: [&str; 5] = ["regclass", "regtype", "regproc", "regnamespace", "regrole"];
const VECTOR_TYPES: [&str; 2] = ["int2vector", "oidvector"];

fn opaque_type(name: &str) -> SqlType {
    SqlType::Exact(ExactType::Opaque(name.into()))
}

/// Finds a type by its name in upper case.
pub(super) fn system_type(name: &str) -> Option<SqlType> {
    let lower = name.to_ascii_lowercase();
    Some(match lower.trim_start_matches("information_schema.") {
        "oid" | "xid" => SqlType::Bigint,
        "name" | "sql_identifier" | "character_data" | "yes_or_no" | "pg_node_tree" => SqlType::String,
        "cardinal_number" => SqlType::Integer,
        name if OBJECT_TYPES.contains(&name) || VECTOR_TYPES.contains(&name) => opaque_type(name),
        _ => return None,
    })
}

/// Returns the name of a type such as `regclass`.
fn object_type(kind: Option<&SqlType>) -> Option<&str> {
    kind.and_then(opaque::name_of).filter(|name| OBJECT_TYPES.contains(name))
}

pub(super) fn is_vector(value: &Typed) -> bool {
    value.kind.as_ref().and_then(opaque::name_of).is_some_and(|name| VECTOR_TYPES.contains(&name))
}

impl Binder<'_> {
    /// Returns `None` if no system function has the name.
    pub(super) fn system_call(&self, name: &str, arguments: &[Typed]) -> Bound<Option<CallResult>> {
        if let ("pg_typeof", [value]) = (name, arguments) {
            let kind = value.kind.as_ref().map_or("unknown".to_owned(), |kind| type_name(&widened(kind)));
            return Ok(Some(CallResult::Value(Typed::literal(&Value::text(kind), opaque_type("regtype"))?)));
        }
        let Some(function) = self.environment.user_functions.system(name) else { return Ok(None) };
        if !function.argument_count.contains(&arguments.len()) {
            return no_overload(name, arguments, ResolutionError::NoMatch);
        }
        let plain = |argument: &Typed| {
            let settled = self.convert(argument.clone(), &argument.settled_kind())?;
            self.as_array(self.as_oid(settled)?)
        };
        let result = self.evaluated(function, arguments.iter().map(plain).collect::<Bound<_>>()?)?;
        Ok(Some(if function.returns_set { CallResult::Set(result) } else { CallResult::Value(result) }))
    }

    fn evaluated(&self, function: &SystemFunction, arguments: Vec<Typed>) -> Bound<Typed> {
        let result = function.result.clone();
        match arguments.iter().map(Typed::constant).collect::<Option<Vec<_>>>() {
            Some(_) if self.environment.query.bindings.is_description => Typed::literal(&Value::Null, result),
            Some(values) => Typed::literal(&function.evaluate(&values).or_else(error)?, result),
            None => {
                let arguments = arguments.into_iter().map(|argument| argument.expr).collect();
                Ok(Typed::new(function.to_udf().call(arguments), result))
            }
        }
    }

    fn converted_object(&self, type_name: &str, direction: &str, value: Typed) -> Bound<Typed> {
        match self.environment.user_functions.system(&format!("{type_name}{direction}")) {
            Some(function) => self.evaluated(function, vec![value]),
            None => error(format!(
                "the type {type_name} is not supported here, only in queries on the Postgres port"
            )),
        }
    }

    /// Replaces a value of a type such as `regclass` by its id.
    pub(super) fn as_oid(&self, value: Typed) -> Bound<Typed> {
        match object_type(value.kind.as_ref()) {
            Some(name) => self.converted_object(name, "in", value.clone()),
            None => Ok(value),
        }
    }

    /// Replaces the operands of a comparison by ids, if one of them names an object. A string beside it names one too.
    pub(super) fn as_oids(&self, values: Vec<Typed>) -> Bound<Vec<Typed>> {
        let Some(kind) = values.iter().find_map(|value| object_type(value.kind.as_ref())).map(opaque_type)
        else {
            return Ok(values);
        };
        let id = |value: Typed| {
            self.as_oid(if value.kind.is_none() { self.convert(value, &kind)? } else { value })
        };
        values.into_iter().map(id).collect()
    }

    /// Replaces a vector by its array.
    pub(super) fn as_array(&self, value: Typed) -> Bound<Typed> {
        if !is_vector(&value) {
            return Ok(value);
        }
        let element =
            if value.kind == Some(opaque_type("oidvector")) { SqlType::Bigint } else { SqlType::SMALLINT };
        let text = Typed::new(value.expr, SqlType::String);
        self.convert(self.resolved("string_to_array", vec![text, Typed::text(" ")])?, &array_of(element))
    }

    /// Returns `None` unless the cast is from or to one of these types.
    pub(super) fn system_cast(&self, value: &Typed, to: &SqlType) -> Bound<Option<Typed>> {
        if let Some(name) = object_type(Some(to)) {
            let given = self.as_oid(self.convert(value.clone(), &value.settled_kind())?)?;
            let id = self.converted_object(name, "in", given)?;
            return self.converted_object(name, "out", id).map(Some);
        }
        match to {
            SqlType::Integer | SqlType::Bigint if object_type(value.kind.as_ref()).is_some() => {
                self.convert(self.as_oid(value.clone())?, to).map(Some)
            }
            SqlType::Array(element) if let Some(name) = object_type(Some(element)) => {
                let given = self.as_array(self.convert(value.clone(), &value.settled_kind())?)?;
                self.converted_object(name, "array", given).map(Some)
            }
            SqlType::Array(_) if is_vector(value) => {
                self.convert(self.as_array(value.clone())?, to).map(Some)
            }
            _ => Ok(None),
        }
    }
}
