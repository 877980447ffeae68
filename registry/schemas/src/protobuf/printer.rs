//! Prints a compiled Protobuf file as `.proto` text without comments, in the layout of Confluent's registry.

use std::collections::HashSet;

use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::Label;
use prost_reflect::{
    DynamicMessage, EnumDescriptor, ExtensionDescriptor, FieldDescriptor, FileDescriptor, Kind,
    MessageDescriptor, ServiceDescriptor, Syntax,
};

use super::options::{assignments, bracketed, of_field, quoted};

const MAX_FIELD_NUMBER: i64 = (1 << 29) - 1;

struct Printer {
    is_proto3: bool,
    /// Whether declarations are sorted and type names are fully qualified.
    is_normalized: bool,
    /// Whether the entries of maps are declared as messages, to keep their positions.
    declares_entries: bool,
    /// The full names of all packages, messages, enums and fields, any of which can shadow a type.
    symbols: HashSet<String>,
}

/// Returns whether the file has groups, a deprecated form of nested messages.
pub(super) fn is_unprintable(file: &FileDescriptor) -> bool {
    let pool = file.parent_pool();
    pool.all_messages()
        .any(|message| message.parent_file() == *file && message.fields().any(|field| field.is_group()))
        || pool.all_extensions().any(|extension| extension.parent_file() == *file && extension.is_group())
}

/// Returns whether the entry of a map precedes a declared message, and so affects that message's index in payloads.
pub(super) fn has_leading_entries(file: &FileDescriptor) -> bool {
    let mut messages = file.parent_pool().all_messages().filter(|message| message.parent_file() == *file);
    messages.any(|message| !message.child_messages().is_sorted_by_key(|child| child.is_map_entry()))
}

pub(super) fn print(file: &FileDescriptor, is_normalized: bool) -> String {
    let printer = Printer {
        is_proto3: file.syntax() == Syntax::Proto3,
        is_normalized,
        declares_entries: has_leading_entries(file),
        symbols: symbols(file),
    };
    let proto = file.file_descriptor_proto();
    let package = file.package_name();
    let mut head = format!("syntax = \"{}\";\n", if printer.is_proto3 { "proto3" } else { "proto2" });
    if !package.is_empty() {
        head.push_str(&format!("package {package};\n"));
    }
    let import = |(index, path): (i32, &String)| {
        let modifier = if proto.public_dependency.contains(&index) { "public " } else { "" };
        format!("import {modifier}{};\n", quoted(path.as_bytes()))
    };
    let mut imports: Vec<String> = (0..).zip(&proto.dependency).map(import).collect();
    if is_normalized {
        imports.sort();
    }
    let messages = file.messages().map(|message| printer.message(&message));
    let types = messages.chain(file.enums().map(|known| printer.enumeration(&known))).collect();
    let extensions = file.extensions().map(|extension| printer.extension(&extension, package)).collect();
    let services = file.services().map(|service| printer.service(&service)).collect();
    joined(&[head, imports.concat(), options(&file.options()), types, extensions, services])
}

fn symbols(file: &FileDescriptor) -> HashSet<String> {
    let pool = file.parent_pool();
    let mut symbols: HashSet<String> = pool.all_enums().map(|known| known.full_name().to_owned()).collect();
    for message in pool.all_messages() {
        symbols.insert(message.full_name().to_owned());
        symbols.extend(message.fields().map(|field| field.full_name().to_owned()));
    }
    pool.files().for_each(|file| symbols.extend(scopes(file.package_name()).map(str::to_owned)));
    symbols
}

/// Returns a scope and the scopes that enclose it, ending with the empty one.
fn scopes(scope: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(scope), |scope| {
        (!scope.is_empty()).then(|| scope.rsplit_once('.').map_or("", |(outer, _)| outer))
    })
}

/// Joins the sections that are not empty with blank lines.
fn joined(sections: &[String]) -> String {
    Vec::from_iter(sections.iter().map(String::as_str).filter(|section| !section.is_empty())).join("\n")
}

fn block(head: &str, body: &str) -> String {
    let indented = body.lines().flat_map(|line| [if line.is_empty() { "" } else { "  " }, line, "\n"]);
    if body.is_empty() {
        format!("{head} {{}}\n")
    } else {
        format!("{head} {{\n{}}}\n", indented.collect::<String>())
    }
}

fn options(options: &DynamicMessage) -> String {
    assignments(options).iter().map(|assignment| format!("option {assignment};\n")).collect()
}

fn range(first: i64, last: i64, max: i64) -> String {
    match last {
        _ if first == last => first.to_string(),
        _ if last >= max => format!("{first} to max"),
        _ => format!("{first} to {last}"),
    }
}

impl Printer {
    /// Returns the shortest name that denotes a type within `scope`.
    fn type_name(&self, full_name: &str, scope: &str) -> String {
        let within = |outer: &str, name: &str| {
            if outer.is_empty() { name.to_owned() } else { format!("{outer}.{name}") }
        };
        let denotes = |name: &&str| {
            let first = name.split('.').next().unwrap_or(name);
            let outer = scopes(scope).find(|outer| self.symbols.contains(&within(outer, first)));
            outer.is_some_and(|outer| within(outer, name) == full_name)
        };
        let suffixes =
            full_name.rmatch_indices('.').map(|(index, _)| &full_name[index + 1..]).chain([full_name]);
        let shortest = suffixes.filter(|_| !self.is_normalized).find(denotes);
        shortest.map_or_else(|| format!(".{full_name}"), str::to_owned)
    }

    fn kind(&self, kind: &Kind, scope: &str) -> String {
        match kind {
            Kind::Message(entry) if entry.is_map_entry() && !self.declares_entries => {
                let [key, value] = [entry.map_entry_key_field(), entry.map_entry_value_field()]
                    .map(|field| self.kind(&field.kind(), scope));
                format!("map<{key}, {value}>")
            }
            Kind::Message(message) => self.type_name(message.full_name(), scope),
            Kind::Enum(known) => self.type_name(known.full_name(), scope),
            scalar => format!("{scalar:?}"),
        }
    }

    fn declaration(&self, field: &FieldDescriptorProto, kind: &str, options: &DynamicMessage) -> String {
        let label = match field.label() {
            _ if kind.starts_with("map<") => "",
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional
                if field.proto3_optional() || (!self.is_proto3 && field.oneof_index.is_none()) =>
            {
                "optional "
            }
            Label::Optional => "",
        };
        format!("{label}{kind} {} = {}{};\n", field.name(), field.number(), of_field(field, options))
    }

    fn fields(&self, fields: impl Iterator<Item = FieldDescriptor>) -> String {
        let mut fields: Vec<FieldDescriptor> = fields.collect();
        if self.is_normalized {
            fields.sort_by_key(FieldDescriptor::number);
        } else {
            fields.sort_by(|left, right| left.path().cmp(right.path()));
        }
        let declaration = |field: &FieldDescriptor| {
            let kind = self.kind(&field.kind(), field.parent_message().full_name());
            self.declaration(field.field_descriptor_proto(), &kind, &field.options())
        };
        fields.iter().map(declaration).collect()
    }

    fn reserved<'a>(
        &self,
        ranges: impl Iterator<Item = String>,
        names: impl Iterator<Item = &'a str>,
    ) -> String {
        let mut items: Vec<String> = ranges.chain(names.map(|name| quoted(name.as_bytes()))).collect();
        if self.is_normalized {
            items.sort_by_key(|item| {
                (
                    item.starts_with('"'),
                    item.split(' ').next().and_then(|first| first.parse::<i64>().ok()),
                    item.clone(),
                )
            });
        }
        items.iter().map(|item| format!("reserved {item};\n")).collect()
    }

    fn message(&self, message: &MessageDescriptor) -> String {
        let numbers = |numbers: std::ops::Range<u32>| {
            range(numbers.start.into(), i64::from(numbers.end) - 1, MAX_FIELD_NUMBER)
        };
        let is_plain =
            |field: &FieldDescriptor| field.containing_oneof().is_none_or(|oneof| oneof.is_synthetic());
        let oneofs = message.oneofs().filter(|oneof| !oneof.is_synthetic()).map(|oneof| {
            block(
                &format!("oneof {}", oneof.name()),
                &joined(&[options(&oneof.options()), self.fields(oneof.fields())]),
            )
        });
        let nested = message
            .child_messages()
            .filter(|child| self.declares_entries || !child.is_map_entry())
            .map(|child| self.message(&child));
        let sections = [
            self.reserved(message.reserved_ranges().map(numbers), message.reserved_names()),
            options(&message.options()),
            self.fields(message.fields().filter(is_plain)),
            oneofs.collect(),
            message.extension_ranges().map(|known| format!("extensions {};\n", numbers(known))).collect(),
            message
                .child_extensions()
                .map(|extension| self.extension(&extension, message.full_name()))
                .collect(),
            nested.chain(message.child_enums().map(|known| self.enumeration(&known))).collect(),
        ];
        block(&format!("message {}", message.name()), &joined(&sections))
    }

    fn enumeration(&self, known: &EnumDescriptor) -> String {
        let mut constants: Vec<_> = known.values().collect();
        if self.is_normalized {
            // The first constant is the default, so it stays in place.
            constants.sort_by_key(|constant| {
                (constant.path().last() != Some(&0), constant.number(), constant.name().to_owned())
            });
        } else {
            constants.sort_by(|left, right| left.path().cmp(right.path()));
        }
        let constants = constants.iter().map(|constant| {
            format!(
                "{} = {}{};\n",
                constant.name(),
                constant.number(),
                bracketed(&assignments(&constant.options()))
            )
        });
        let ranges = known
            .reserved_ranges()
            .map(|numbers| range((*numbers.start()).into(), (*numbers.end()).into(), i32::MAX.into()));
        let body = self.reserved(ranges, known.reserved_names()) + &options(&known.options());
        block(&format!("enum {}", known.name()), &(body + &constants.collect::<String>()))
    }

    fn extension(&self, extension: &ExtensionDescriptor, scope: &str) -> String {
        let kind = self.kind(&extension.kind(), scope);
        let field = FieldDescriptorProto { json_name: None, ..extension.field_descriptor_proto().clone() };
        let head = format!("extend {}", self.type_name(extension.containing_message().full_name(), scope));
        block(&head, &self.declaration(&field, &kind, &extension.options()))
    }

    fn service(&self, service: &ServiceDescriptor) -> String {
        let argument = |message: MessageDescriptor, is_stream: bool| {
            // A method's name can shadow a type, and methods are not among the symbols.
            let is_shadowed = service.methods().any(|method| method.name() == message.name());
            let name = if is_shadowed {
                format!(".{}", message.full_name())
            } else {
                self.type_name(message.full_name(), service.package_name())
            };
            format!("({}{name})", if is_stream { "stream " } else { "" })
        };
        let methods = service.methods().map(|method| {
            let input = argument(method.input(), method.is_client_streaming());
            let head = format!(
                "rpc {} {input} returns {}",
                method.name(),
                argument(method.output(), method.is_server_streaming())
            );
            match options(&method.options()) {
                options if options.is_empty() => format!("{head};\n"),
                options => block(&head, &options),
            }
        });
        block(
            &format!("service {}", service.name()),
            &joined(&[options(&service.options()), methods.collect()]),
        )
    }
}
