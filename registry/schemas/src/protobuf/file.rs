//! Compiles a Protobuf file from `.proto` text, or from a base64 `FileDescriptorProto` as Python's and Node's
//! serializers send it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost::Message as _;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DynamicMessage, FileDescriptor, MessageDescriptor, ReflectMessage as _, Value};
use protox::Compiler;
use protox::file::{File, FileResolver, GoogleFileResolver};

use super::built_in::{self, META_PATH};
use super::undefined_options::without_custom_options;
use super::{comparison, option_depth, printer};
use crate::{Dependency, Incompatibility, InvalidSchema};

/// The name of the compiled file, which Confluent's registry also uses.
const NAME: &str = "default";

/// A compiled Protobuf file.
#[derive(Debug)]
pub struct ProtobufSchema {
    file: FileDescriptor,
    /// The source, if it has a construct that `printer` cannot reproduce.
    verbatim: Option<String>,
}

struct ProtoSources {
    files: Vec<Dependency>,
    options: CustomOptions,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum CustomOptions {
    Resolved,
    Ignored,
}

/// Returns an encoded `FileDescriptorProto` with its name replaced; the last occurrence of a field wins.
fn renamed(mut encoded: Vec<u8>, name: &str) -> Vec<u8> {
    encoded.extend(FileDescriptorProto { name: Some(name.to_owned()), ..Default::default() }.encode_to_vec());
    encoded
}

fn from_source(name: &str, text: &str) -> Result<File, protox::Error> {
    let file = File::from_source(name, text)?;
    // Confluent's converter uses these options without importing them.
    let lacks_import = text.contains("(confluent.") && !text.contains(META_PATH);
    if lacks_import { File::from_source(name, &format!("{text}\nimport \"{META_PATH}\";")) } else { Ok(file) }
}

impl FileResolver for ProtoSources {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        if let Ok(file) = GoogleFileResolver::new().open_file(name) {
            return Ok(file);
        }
        let Some(Dependency { schema, .. }) = self.files.iter().find(|source| source.name == name) else {
            let text = built_in::source(name).ok_or_else(|| protox::Error::file_not_found(name))?;
            return File::from_source(name, &text);
        };
        let file = match STANDARD.decode(schema.trim()) {
            Ok(encoded) => {
                File::decode_file_descriptor_proto(&renamed(encoded, name)[..]).map_err(|error| {
                    protox::Error::new(format!(
                        "the schema is neither .proto text nor a serialized descriptor: {error}"
                    ))
                })?
            }
            Err(_) => from_source(name, schema)?,
        };
        option_depth::check(file.file_descriptor_proto())?;
        if self.options == CustomOptions::Ignored { without_custom_options(&file) } else { Ok(file) }
    }
}

fn compile(
    text: &str,
    dependencies: &[Dependency],
    options: CustomOptions,
) -> Result<FileDescriptor, InvalidSchema> {
    let own = Dependency { name: NAME.to_owned(), schema: text.to_owned() };
    let mut compiler =
        Compiler::with_file_resolver(ProtoSources { files: [&[own], dependencies].concat(), options });
    // The `Debug` form has the line and column.
    compiler.open_file(NAME).map_err(|error| {
        let hint = match error.is_file_not_found() {
            true => "; add a reference with that name",
            false if error.to_string().ends_with("found 'edition'") => {
                "; editions are not supported, use proto2 or proto3"
            }
            false => "",
        };
        let message = format!("{error:?}{hint}");
        InvalidSchema::new(
            message.strip_prefix("default:").map_or(message.clone(), |rest| format!("line {rest}")),
        )
    })?;
    compiler.descriptor_pool().get_file_by_name(NAME).ok_or_else(|| InvalidSchema::new("the schema is empty"))
}

/// Reorders the `DescriptorProto` messages under `field`, and recursively those nested in them.
fn move_entries_last(parent: &mut DynamicMessage, field: &str) {
    let Some(messages) = parent.get_field_by_name_mut(field).and_then(Value::as_list_mut) else { return };
    let is_entry = |message: &Value| {
        message
            .as_message()?
            .get_field_by_name("options")?
            .as_message()?
            .get_field_by_name("map_entry")?
            .as_bool()
    };
    messages.sort_by_key(|message| is_entry(message) == Some(true));
    messages
        .iter_mut()
        .filter_map(Value::as_message_mut)
        .for_each(|message| move_entries_last(message, "nested_type"));
}

impl ProtobufSchema {
    /// Compiles a file.
    ///
    /// # Errors
    /// [`InvalidSchema`] if the file is malformed, uses editions, or imports a file that is not a dependency.
    pub fn parse(text: &str, dependencies: &[Dependency]) -> Result<Self, InvalidSchema> {
        let mut options = CustomOptions::Resolved;
        let mut file = compile(text, dependencies, options).or_else(|error| {
            if !error.to_string().contains("is not defined") {
                return Err(error);
            }
            options = CustomOptions::Ignored;
            compile(text, dependencies, options).map_err(|_| error)
        })?;
        // In text, a map declares no message, so its entry must not shift the indexes of the declared ones.
        if printer::has_leading_entries(&file)
            && STANDARD.decode(text.trim()).is_err()
            && !text.contains("map_entry")
        {
            let descriptor = FileDescriptorProto::default().descriptor();
            let mut encoded =
                DynamicMessage::decode(descriptor, &file.encode_to_vec()[..]).map_err(InvalidSchema::new)?;
            move_entries_last(&mut encoded, "message_type");
            file = compile(&STANDARD.encode(encoded.encode_to_vec()), dependencies, options)?;
        }
        let verbatim =
            (options == CustomOptions::Ignored || printer::is_unprintable(&file)).then(|| text.to_owned());
        Ok(Self { file, verbatim })
    }

    /// Returns the descriptor of the file.
    #[must_use]
    pub fn file(&self) -> &FileDescriptor {
        &self.file
    }

    /// Finds a message by its full or simple name. The default is the first message.
    ///
    /// # Errors
    /// [`InvalidSchema`] lists the messages that exist.
    pub fn message(&self, name: Option<&str>) -> Result<MessageDescriptor, InvalidSchema> {
        let nested = name.and_then(|name| self.file.parent_pool().get_message_by_name(name));
        let found = nested.filter(|message| message.parent_file() == self.file);
        let found = found
            .or_else(|| self.file.messages().find(|message| name.is_none_or(|name| message.name() == name)));
        found.ok_or_else(|| {
            let known: Vec<String> =
                self.file.messages().map(|message| message.full_name().to_owned()).collect();
            let name = name.unwrap_or("at all");
            InvalidSchema::new(format!("the schema has no message {name}; it has [{}]", known.join(", ")))
        })
    }

    /// Returns the base64 `FileDescriptorProto` that `format=serialized` requests.
    #[must_use]
    pub fn serialized(&self) -> String {
        STANDARD.encode(self.file.encode_to_vec())
    }

    pub(crate) fn canonical_text(&self, is_normalized: bool) -> String {
        self.verbatim.clone().unwrap_or_else(|| printer::print(&self.file, is_normalized))
    }

    pub(crate) fn incompatibilities(&self, writer: &Self) -> Vec<Incompatibility> {
        comparison::incompatibilities(&self.file, &writer.file)
    }
}
