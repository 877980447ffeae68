//! Decodes Protobuf messages with their `.proto` declaration, and prints them in the text format of the Java
//! library.
//!
//! ```text
//! ID: "a"
//! HEADERS {
//!   KEY: "b"
//! }
//! ```

use std::collections::BTreeMap;

/// The type and name of each field, by message name and field number.
type Fields<'a> = BTreeMap<(&'a str, u64), (&'a str, &'a str)>;

fn fields(declaration: &str) -> Fields<'_> {
    let mut open = Vec::new();
    let mut fields = Fields::new();
    for line in declaration.lines() {
        let words: Vec<&str> = line.trim().trim_end_matches(';').split_whitespace().collect();
        match words[..] {
            ["message", name, "{"] => open.push(name),
            ["}"] => {
                open.pop();
            }
            [.., kind, name, "=", number] => {
                let place = open.last().copied().zip(number.parse().ok());
                fields.extend(place.map(|place| (place, (kind, name))));
            }
            _ => {}
        }
    }
    fields
}

/// Reads a base-128 varint.
fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let (byte, rest) = bytes.split_first()?;
        *bytes = rest;
        value |= u64::from(byte & 0x7F) << shift;
        if *byte < 0x80 {
            return Some(value);
        }
    }
    None
}

fn write(message: &str, mut bytes: &[u8], fields: &Fields<'_>) -> Option<String> {
    let mut text = String::new();
    while !bytes.is_empty() {
        let tag = varint(&mut bytes)?;
        let (kind, name) = fields.get(&(message, tag >> 3))?;
        let value = match tag & 7 {
            0 => format!(": {}", varint(&mut bytes)?.cast_signed()),
            1 => {
                let (number, rest) = bytes.split_first_chunk()?;
                bytes = rest;
                format!(": {:?}", f64::from_le_bytes(*number))
            }
            _ => {
                let length = usize::try_from(varint(&mut bytes)?).ok()?;
                let (part, rest) = bytes.split_at_checked(length)?;
                bytes = rest;
                if ["string", "bytes"].contains(kind) {
                    format!(": {:?}", String::from_utf8_lossy(part))
                } else {
                    let inner = write(kind, part, fields)?;
                    format!(
                        " {{\n{}}}",
                        inner.lines().flat_map(|line| ["  ", line, "\n"]).collect::<String>()
                    )
                }
            }
        };
        text.push_str(&format!("{name}{value}\n"));
    }
    Some(text)
}

/// Returns a row in text format, or `None` if it does not match the declaration.
pub(crate) fn text(declaration: &str, row: &[u8]) -> Option<String> {
    write("ConnectDefault1", row, &fields(declaration))
}
