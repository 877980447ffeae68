//! The entry point of the `postgres-messages` target of `make fuzz`.

use bytes::Bytes;
use tidemill_sql_core::Dialect;
use tidemill_sql_core::exact::TimeZone;
use tidemill_sql_core::exact::binary::{parse_binary, to_binary};
use tidemill_sql_core::exact::type_oids::{BUILTIN_TYPES, kind_of};
use tidemill_sql_ksql::parser::{split_statements, without_nested_comments};

use super::frontend::{Frame, Message};
use super::statement::Statement;

/// Decodes a tag and a body. The statements of the message are classified, and its parameters are read as each type.
///
/// # Panics
/// If a decoder does, or the binary form of a value cannot be read again.
pub fn check_postgres_message(input: &[u8]) {
    let Some((&tag, body)) = input.split_first() else { return };
    match (Frame { tag, body: Bytes::copy_from_slice(body) }).decode() {
        Ok(Message::Query(text) | Message::Parse { text, .. }) => {
            for statement in split_statements(&without_nested_comments(&text)) {
                drop([Dialect::Ksqldb, Dialect::Postgres].map(|dialect| Statement::read(statement, dialect)));
            }
        }
        Ok(Message::Bind(bind)) => bind.parameters.iter().flatten().for_each(|bytes| check_binary(bytes)),
        _ => {}
    }
}

fn check_binary(bytes: &[u8]) {
    for oid in BUILTIN_TYPES.iter().flat_map(|known| [known.oid, known.array_oid]) {
        let (Ok(value), Some(kind)) = (parse_binary(bytes, oid), kind_of(oid)) else { continue };
        let written = to_binary(&value, &kind, &TimeZone::UTC).expect("the value is not NULL");
        let read = parse_binary(&written, tidemill_sql_core::exact::type_oids::oid_of(&kind));
        // Compared as text, because NaN is not equal to itself.
        assert_eq!(format!("{:?}", read.ok()), format!("{:?}", Some(value)), "type {oid}");
    }
}
