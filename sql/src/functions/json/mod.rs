//! Functions of texts that hold JSON. Invalid JSON is an error, unless a function says otherwise.

mod compose;
mod document;
mod field;
mod query;
#[cfg(test)]
mod tests;

pub(super) use field::path;

use super::overload::{generic, string};
use super::signature::{Function, Overload, ParameterKind};

const TEXT: ParameterKind = ParameterKind::String;

pub(super) const FUNCTIONS: &[Function] = &[
    Function {
        name: "EXTRACTJSONFIELD",
        description: "Returns the value at a path such as $.orders[0].id, or null if there is none.",
        overloads: &[Overload::made(&[string("input"), string("path")], TEXT, |_| field::extract())],
    },
    Function {
        name: "IS_JSON_STRING",
        description: "Says whether a text is JSON.",
        overloads: &[Overload::plain(&[string("input")], ParameterKind::Boolean, query::is_json)],
    },
    Function {
        name: "JSON_ARRAY_CONTAINS",
        description: "Says whether an array contains a value of the same type.",
        overloads: &[Overload::plain(
            &[string("jsonArray"), generic("val")],
            ParameterKind::Boolean,
            query::contains,
        )],
    },
    Function {
        name: "JSON_ARRAY_LENGTH",
        description: "Returns how many elements an array has, or null if it is none.",
        overloads: &[Overload::strict(&[string("jsonArray")], ParameterKind::Integer, query::length)],
    },
    Function {
        name: "JSON_CONCAT",
        description: "Makes one object of several; the last value of a name counts. If not all are objects, makes an array of their elements.",
        overloads: &[Overload::strict(&[string("jsonStrings")], TEXT, compose::concat).variadic()],
    },
    Function {
        name: "JSON_ITEMS",
        description: "Returns the elements of an array as JSON.",
        overloads: &[Overload::strict(&[string("jsonItems")], ParameterKind::Array(&TEXT), query::items)],
    },
    Function {
        name: "JSON_KEYS",
        description: "Returns the names in an object, or null if it is none.",
        overloads: &[Overload::strict(&[string("jsonObj")], ParameterKind::Array(&TEXT), query::keys)],
    },
    Function {
        name: "JSON_RECORDS",
        description: "Returns the names and values of an object, or null if it is none.",
        overloads: &[Overload::strict(
            &[string("jsonObj")],
            ParameterKind::Map(&TEXT, &TEXT),
            query::records,
        )],
    },
    Function {
        name: "TO_JSON_STRING",
        description: "Returns any value as JSON.",
        overloads: &[Overload::made(&[generic("input")], TEXT, compose::to_json)],
    },
];
