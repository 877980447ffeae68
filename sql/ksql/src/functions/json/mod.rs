//! Functions on JSON strings, in `compose`, `field` and `query`; `document` is their parser. Invalid JSON is
//! an error unless a function specifies otherwise.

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
        description: "Returns the value at a JSON path such as $.orders[0].id, or NULL if the path does not \
                      exist.",
        overloads: &[Overload::made(&[string("input"), string("path")], TEXT, |_| field::extract())],
    },
    Function {
        name: "IS_JSON_STRING",
        description: "Returns whether a string is valid JSON.",
        overloads: &[Overload::plain(&[string("input")], ParameterKind::Boolean, query::is_json)],
    },
    Function {
        name: "JSON_ARRAY_CONTAINS",
        description: "Returns whether a JSON array contains an element with the same type and value.",
        overloads: &[Overload::plain(
            &[string("jsonArray"), generic("val")],
            ParameterKind::Boolean,
            query::contains,
        )],
    },
    Function {
        name: "JSON_ARRAY_LENGTH",
        description: "Returns the number of elements in a JSON array, or NULL if the input is not an array.",
        overloads: &[Overload::strict(&[string("jsonArray")], ParameterKind::Integer, query::length)],
    },
    Function {
        name: "JSON_CONCAT",
        description: "Merges JSON objects; for duplicate keys, the last value wins. If any input is not an \
                      object, concatenates the inputs into a JSON array instead.",
        overloads: &[Overload::strict(&[string("jsonStrings")], TEXT, compose::concat).variadic()],
    },
    Function {
        name: "JSON_ITEMS",
        description: "Returns the elements of a JSON array, each as a JSON string.",
        overloads: &[Overload::strict(&[string("jsonItems")], ParameterKind::Array(&TEXT), query::items)],
    },
    Function {
        name: "JSON_KEYS",
        description: "Returns the keys of a JSON object, or NULL if the input is not an object.",
        overloads: &[Overload::strict(&[string("jsonObj")], ParameterKind::Array(&TEXT), query::keys)],
    },
    Function {
        name: "JSON_RECORDS",
        description: "Returns the keys and values of a JSON object as a map, or NULL if the input is not an \
                      object.",
        overloads: &[Overload::strict(
            &[string("jsonObj")],
            ParameterKind::Map(&TEXT, &TEXT),
            query::records,
        )],
    },
    Function {
        name: "TO_JSON_STRING",
        description: "Serializes a value of any type as a JSON string.",
        overloads: &[Overload::made(&[generic("input")], TEXT, compose::to_json)],
    },
];
