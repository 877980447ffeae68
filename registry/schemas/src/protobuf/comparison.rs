//! Decides whether a reader's Protobuf file can read the messages of a writer's, with the rules of Confluent's registry.
//!
//! Fields are matched by number and messages by name.

use std::collections::BTreeSet;

use prost_reflect::{
    Cardinality, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, OneofDescriptor, Syntax,
};

use crate::Incompatibility;
use crate::compatibility::Memo;

type Findings = Vec<Incompatibility>;

struct ProtobufComparison {
    memo: Memo<[String; 2]>,
}

pub(super) fn incompatibilities(reader: &FileDescriptor, writer: &FileDescriptor) -> Findings {
    let own = reader.package_name();
    let other = writer.package_name();
    let reason = format!("the package is '{own}' in the reader, but '{other}' in the writer");
    let mut findings =
        Vec::from_iter((own != other).then(|| Incompatibility::new("PACKAGE_CHANGED", reason)));
    findings
        .extend(ProtobufComparison { memo: Memo::new() }.declarations(reader.messages(), writer.messages()));
    findings
}

fn oneof(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    field.containing_oneof().filter(|oneof| !oneof.is_synthetic())
}

/// Returns the label, if the source has one.
fn label(field: &FieldDescriptor) -> Option<Cardinality> {
    let is_written = field.is_list()
        || field.field_descriptor_proto().proto3_optional()
        || (field.parent_file().syntax() == Syntax::Proto2 && field.containing_oneof().is_none());
    is_written.then(|| field.cardinality())
}

/// Returns the group of scalar types that share an encoding.
fn encoding(kind: &Kind) -> Option<&'static str> {
    Some(match kind {
        Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => "varint",
        Kind::Sint32 | Kind::Sint64 => "zigzag",
        Kind::String | Kind::Bytes => "bytes",
        Kind::Fixed32 | Kind::Sfixed32 => "fixed32",
        Kind::Fixed64 | Kind::Sfixed64 => "fixed64",
        Kind::Float => "float",
        Kind::Double => "double",
        Kind::Message(_) => return None,
    })
}

/// Returns whether a message is the entry of a map, also in the explicit form that Connect's converter writes.
fn is_entry(message: &MessageDescriptor) -> bool {
    let names: Vec<_> = message.fields().map(|field| (field.number(), field.name().to_owned())).collect();
    message.name().ends_with("Entry") && names == [(1, "key".to_owned()), (2, "value".to_owned())]
}

fn local_name(message: &MessageDescriptor) -> &str {
    message.full_name()[message.package_name().len()..].trim_start_matches('.')
}

/// Finds a oneof of the reader with fields that a writer may have set together.
fn merged_fields(oneof_of_reader: &OneofDescriptor, writer: &MessageDescriptor) -> Option<Incompatibility> {
    let written: Vec<_> =
        oneof_of_reader.fields().filter_map(|field| writer.get_field(field.number())).collect();
    let origin =
        |field: &FieldDescriptor| oneof(field).map(|oneof| oneof.name().to_owned()).ok_or(field.number());
    let origins: BTreeSet<_> = written.iter().map(origin).collect();
    let is_new = origins.iter().filter(|origin| origin.is_err()).count() > 1;
    let code = if is_new { "MULTIPLE_FIELDS_MOVED_TO_ONEOF" } else { "FIELD_MOVED_TO_EXISTING_ONEOF" };
    let names = Vec::from_iter(written.iter().map(FieldDescriptor::name)).join(", ");
    let reason = format!("the reader has {names} in one oneof, but the writer can set them together");
    (origins.len() > 1).then(|| Incompatibility::new(code, reason).in_field(oneof_of_reader.name()))
}

fn removed_field(field: &FieldDescriptor, reader: &MessageDescriptor) -> Option<Incompatibility> {
    let remains = |oneof: OneofDescriptor| {
        reader.oneofs().any(|own| own.name() == oneof.name())
            || oneof.fields().any(|member| reader.get_field(member.number()).is_some())
    };
    if oneof(field).is_some_and(remains) {
        return Some(Incompatibility::new("ONEOF_FIELD_REMOVED", "the reader lacks this member of a oneof"));
    }
    let reason = "the writer requires it, and the reader lacks it";
    field.is_required().then(|| Incompatibility::new("REQUIRED_FIELD_REMOVED", reason))
}

impl ProtobufComparison {
    fn declarations(
        &mut self,
        readers: impl Iterator<Item = MessageDescriptor>,
        writers: impl Iterator<Item = MessageDescriptor>,
    ) -> Findings {
        let readers: std::collections::HashMap<_, _> =
            readers.map(|reader| (reader.name().to_owned(), reader)).collect();
        let mut findings = Vec::new();
        for writer in writers.filter(|writer| !is_entry(writer)) {
            let found = match readers.get(writer.name()) {
                Some(reader) => self.messages(reader, &writer),
                None => vec![Incompatibility::new("MESSAGE_REMOVED", "the reader lacks this message")],
            };
            findings.extend(found.into_iter().map(|finding| finding.in_field(writer.name())));
        }
        findings
    }

    fn messages(&mut self, reader: &MessageDescriptor, writer: &MessageDescriptor) -> Findings {
        let pair = [reader, writer].map(|message| message.full_name().to_owned());
        Memo::compare(self, |this| &mut this.memo, pair, |this| this.members(reader, writer))
    }

    fn members(&mut self, reader: &MessageDescriptor, writer: &MessageDescriptor) -> Findings {
        let mut findings: Findings =
            reader.oneofs().filter_map(|oneof| merged_fields(&oneof, writer)).collect();
        for field in writer.fields() {
            let found = match reader.get_field(field.number()) {
                Some(own) => self.fields(&own, &field),
                None => Vec::from_iter(removed_field(&field, reader)),
            };
            findings.extend(found.into_iter().map(|finding| finding.in_field(field.name())));
        }
        for field in
            reader.fields().filter(|field| field.is_required() && writer.get_field(field.number()).is_none())
        {
            let reason = "the reader requires it, and the writer lacks it";
            findings.push(Incompatibility::new("REQUIRED_FIELD_ADDED", reason).in_field(field.name()));
        }
        findings.extend(self.declarations(reader.child_messages(), writer.child_messages()));
        findings
    }

    fn fields(&mut self, reader: &FieldDescriptor, writer: &FieldDescriptor) -> Findings {
        let own = reader.kind();
        let other = writer.kind();
        let code = match (&own, &other) {
            (Kind::Message(own), Kind::Message(other)) if is_entry(own) != is_entry(other) => {
                "FIELD_KIND_CHANGED"
            }
            (Kind::Message(own), Kind::Message(other))
                if is_entry(own) || local_name(own) == local_name(other) =>
            {
                return self.messages(own, other);
            }
            (Kind::Message(_), Kind::Message(_)) => "FIELD_NAMED_TYPE_CHANGED",
            (Kind::Message(_), _) | (_, Kind::Message(_)) => "FIELD_KIND_CHANGED",
            _ if encoding(&own) != encoding(&other) => "FIELD_SCALAR_KIND_CHANGED",
            _ => {
                let changed = label(reader).zip(label(writer)).filter(|(own, other)| own != other);
                let finding = changed.filter(|_| encoding(&own) != Some("bytes")).map(|(own, other)| {
                    let reason =
                        format!("it is {own:?} in the reader, but {other:?} in the writer").to_lowercase();
                    Incompatibility::new("FIELD_NUMERIC_LABEL_CHANGED", reason)
                });
                return Vec::from_iter(finding);
            }
        };
        vec![Incompatibility::new(
            code,
            format!("its type is {own:?} in the reader, but {other:?} in the writer"),
        )]
    }
}
