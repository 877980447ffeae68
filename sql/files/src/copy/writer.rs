//! Writes one row of a `COPY` format.

use bytes::BufMut;
use tidemill_sql_core::exact::binary::put_cell;

use super::{CopyFormat, CopyOptions, is_null_marker};

pub const BINARY_TRAILER: &[u8] = &[0xff, 0xff];

/// Appends a row. A field is `None` for NULL.
pub fn write_row<'a>(
    output: &mut Vec<u8>,
    options: &CopyOptions,
    fields: impl ExactSizeIterator<Item = Option<&'a [u8]>>,
) {
    if options.format == CopyFormat::Binary {
        output.put_i16(fields.len().try_into().unwrap_or(i16::MAX));
        return fields.for_each(|field| put_cell(output, field));
    }
    for (position, field) in fields.enumerate() {
        if position > 0 {
            output.push(options.delimiter);
        }
        match field {
            None => output.extend_from_slice(options.null.as_bytes()),
            Some(field) if options.format == CopyFormat::Csv => write_csv(output, options, field),
            Some(field) => write_text(output, options.delimiter, field),
        }
    }
    output.push(b'\n');
}

pub(crate) fn write_text(output: &mut Vec<u8>, delimiter: u8, field: &[u8]) {
    // Without an early exit, the compiler tests many bytes at once.
    if !field
        .iter()
        .fold(false, |found, byte| found | (*byte < b' ') | (*byte == b'\\') | (*byte == delimiter))
    {
        return output.extend_from_slice(field);
    }
    for &byte in field {
        let escaped = match byte {
            8..=13 => b"btnvfr"[usize::from(byte - 8)],
            _ if byte == b'\\' || byte == delimiter => byte,
            _ => {
                output.push(byte);
                continue;
            }
        };
        output.extend([b'\\', escaped]);
    }
}

fn write_csv(output: &mut Vec<u8>, options: &CopyOptions, field: &[u8]) {
    let is_special = |byte: &u8| [options.delimiter, options.quote, b'\n', b'\r'].contains(byte);
    let is_ambiguous =
        field == options.null.as_bytes() || field == b"\\." || (options.is_foreign && is_null_marker(field));
    if !options.quotes_all && !is_ambiguous && !field.iter().any(is_special) {
        return output.extend_from_slice(field);
    }
    output.push(options.quote);
    for &byte in field {
        if byte == options.quote || byte == options.escape {
            output.push(options.escape);
        }
        output.push(byte);
    }
    output.push(options.quote);
}
