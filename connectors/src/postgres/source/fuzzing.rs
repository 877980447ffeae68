//! The entry point of the `pgoutput` target of `make fuzz`. It is not part of the public API.

use super::column_types::conversion::{BinaryHandling, MoneyHandling};
use super::column_types::mapping::{ColumnTypes, PostgresType, Representation, TimeMode, TypeKind};
use super::replication::pgoutput::{Cell, DecodeError, PgoutputMessage, changes_rows, decode};

const TYPE_NAMES: &str = "bool int2 int4 int8 float4 float8 numeric money vector halfvec sparsevec date time timetz \
    timestamp timestamptz interval text hstore bytea varbit point line lseg box path polygon circle geometry geography";
const TIME_MODES: [TimeMode; 7] = [
    TimeMode::Adaptive,
    TimeMode::AdaptiveTimeMicroseconds,
    TimeMode::Connect,
    TimeMode::IsoString,
    TimeMode::Microseconds,
    TimeMode::Nanoseconds,
    TimeMode::Structured,
];
/// No modifier, a precision of 3, a length of 1, and `numeric(10, 2)`.
const MODIFIERS: [i32; 4] = [-1, 3, 1, (10 << 16 | 2) + 4];
const BASE_OID: u32 = 1;
const ARRAY_OID: u32 = 2;

/// Decodes a message, and converts each of its values as a scalar and as an array.
///
/// The last three bytes of the relation id select the type modifier, the representation and the type.
///
/// # Panics
/// If the decoder or a conversion mishandles the input.
pub fn check_pgoutput(input: &[u8]) {
    let Ok(message) = decode(input) else { return };
    let (relation, old, new) = match message {
        PgoutputMessage::Insert { relation, new } => (relation, None, Some(new)),
        PgoutputMessage::Update { relation, old, new } => (relation, old, Some(new)),
        PgoutputMessage::Delete { relation, old } => (relation, Some(old), None),
        PgoutputMessage::Truncate { relations } => {
            return assert!(relations.iter().all(|relation| changes_rows(input, *relation)));
        }
        PgoutputMessage::Relation(_) | PgoutputMessage::Origin { .. } | PgoutputMessage::Type(_) => return,
    };
    assert_eq!(changes_rows(input, relation), !input.starts_with(b"I"));
    let [_, modifier, representation, name] = relation.to_be_bytes().map(usize::from);
    let types = column_types(representation, name);
    let columns = [BASE_OID, ARRAY_OID].map(|id| types.resolve(id, MODIFIERS[modifier % MODIFIERS.len()]));
    for cell in old.map(|old| old.row).into_iter().chain(new).flat_map(|row| row.cells()) {
        match cell {
            Ok(Cell::Text(text)) => {
                columns.iter().flatten().for_each(|column| drop(column.conversion.read(&text)))
            }
            Ok(Cell::Null | Cell::Unchanged) => {}
            Err(error) => {
                assert_eq!(error, DecodeError::InvalidUtf8, "`decode` validates the row's structure")
            }
        }
    }
}

fn column_types(representation: usize, name: usize) -> ColumnTypes {
    let binaries = [
        BinaryHandling::Bytes,
        BinaryHandling::Base64,
        BinaryHandling::Base64UrlSafe,
        BinaryHandling::Hexadecimal,
    ];
    let representation = Representation {
        decimals: [MoneyHandling::Precise, MoneyHandling::Double, MoneyHandling::Text][representation % 3],
        times: TIME_MODES[representation % TIME_MODES.len()],
        binary: binaries[representation % binaries.len()],
        has_maps: representation.is_multiple_of(2),
        has_interval_texts: representation.is_multiple_of(2),
        money_scale: Some([2, 0, 4, 2, 2][representation % 5]),
        is_exact: representation > 127,
        includes_unknown: true,
    };
    let name = TYPE_NAMES.split(' ').nth(name).unwrap_or("unknown");
    let known =
        [(BASE_OID, TypeKind::Base), (ARRAY_OID, TypeKind::Array { element: BASE_OID, delimiter: ',' })];
    let known = known.map(|(id, kind)| (id, PostgresType { name: name.to_owned(), kind }));
    ColumnTypes { representation, server_money_scale: 2, known: known.into() }
}
