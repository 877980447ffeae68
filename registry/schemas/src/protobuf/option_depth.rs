//! Limits the nesting of option values, which the compiler builds and encodes recursively.
//!
//! The check runs on a parsed file, where the options are still uninterpreted, so it covers text and serialized
//! descriptors alike. The parser itself limits the nesting of messages.

use prost::Message as _;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DynamicMessage, ReflectMessage as _, Value};

/// The maximum number of nested messages in the value of one option. Clients compile schemas on threads with small stacks.
pub(super) const MAX_OPTION_DEPTH: usize = 32;

/// Checks all options of a file.
pub(super) fn check(file: &FileDescriptorProto) -> Result<(), protox::Error> {
    let file =
        DynamicMessage::decode(file.descriptor(), &file.encode_to_vec()[..]).map_err(protox::Error::new)?;
    if deepest_option(&file) > MAX_OPTION_DEPTH {
        return Err(protox::Error::new(format!(
            "an option is nested more than {MAX_OPTION_DEPTH} levels deep"
        )));
    }
    Ok(())
}

/// Returns the depth of the deepest option within a part of a descriptor.
fn deepest_option(part: &DynamicMessage) -> usize {
    if part.descriptor().full_name() == "google.protobuf.UninterpretedOption" {
        // In `(a).b.c = { d {} }`, each dot and each open brace is a level.
        let name_parts = part.get_field_by_name("name").and_then(|name| Some(name.as_list()?.len()));
        let value =
            part.get_field_by_name("aggregate_value").filter(|_| part.has_field_by_name("aggregate_value"));
        let value_depth = value.and_then(|value| Some(1 + text_depth(value.as_str()?)));
        return name_parts.unwrap_or(0).saturating_sub(1) + value_depth.unwrap_or(0);
    }
    let values = part.fields().flat_map(|(_, value)| value.as_list().unwrap_or(std::slice::from_ref(value)));
    values.filter_map(Value::as_message).map(deepest_option).max().unwrap_or(0)
}

/// Returns the nesting of messages in Protobuf's text format, in which only strings and `#` comments hide a bracket.
fn text_depth(text: &str) -> usize {
    let mut bytes = text.bytes();
    let mut depth = 0_usize;
    let mut deepest = 0;
    while let Some(byte) = bytes.next() {
        match byte {
            b'{' | b'<' => depth += 1,
            b'}' | b'>' => depth = depth.saturating_sub(1),
            b'#' => _ = bytes.find(|byte| *byte == b'\n'),
            b'"' | b'\'' => skip_string(&mut bytes, byte),
            _ => {}
        }
        deepest = deepest.max(depth);
    }
    deepest
}

fn skip_string(bytes: &mut impl Iterator<Item = u8>, quote: u8) {
    while let Some(byte) = bytes.next().filter(|byte| *byte != quote) {
        if byte == b'\\' {
            bytes.next();
        }
    }
}
