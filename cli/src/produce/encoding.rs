//! `produce --schema`: encodes JSON keys and values with a registered schema.

use std::path::Path;

use anyhow::Context;
use bytes::Bytes;
use clap::Args;
use tidemill_registry_client::{RegisteredSchema, RegistryClient, Side, Version, wire};
use tidemill_schemas::Json;

use crate::connection::ClientFiles;
use crate::registry_access::RegistryAccess;
use crate::schema;

/// The options that select encoding.
#[derive(Debug, Args)]
pub(super) struct EncodeOptions {
    /// Encode JSON values with a schema: `latest` of the subject TOPIC-value, a schema id, or a file to register
    #[arg(long, value_name = "latest|ID|FILE")]
    schema: Option<String>,
    /// Encode JSON keys in the same way, with the subject TOPIC-key
    #[arg(long, value_name = "latest|ID|FILE")]
    key_schema: Option<String>,
    /// The Protobuf message of the values [default: the first]
    #[arg(long, value_name = "NAME", requires = "schema")]
    message: Option<String>,
    #[command(flatten)]
    registry: RegistryAccess,
}

/// Encodes keys or values, or passes them through if no schema was given.
pub(super) struct Encoder {
    side: Side,
    writer: Option<RegisteredSchema>,
    message: Option<String>,
}

fn writer(client: &RegistryClient, subject: &str, argument: &str) -> anyhow::Result<RegisteredSchema> {
    if argument == "latest" {
        return Ok(client.schema_of(&client.version(subject, Version::Latest, false)?)?.for_writing()?);
    }
    let id = match argument.parse() {
        Ok(id) => id,
        Err(_) => client.register(subject, &schema::file::read(Path::new(argument))?, false)?,
    };
    Ok(client.schema(id)?.for_writing()?)
}

impl EncodeOptions {
    pub(super) fn encoder(&self, topic: &str, side: Side, files: &ClientFiles) -> anyhow::Result<Encoder> {
        let (argument, message) =
            if side == Side::Key { (&self.key_schema, None) } else { (&self.schema, self.message.clone()) };
        let writer = argument
            .as_ref()
            .map(|argument| writer(&self.registry.client(files)?, &side.subject(topic), argument));
        Ok(Encoder { side, writer: writer.transpose()?, message })
    }
}

impl Encoder {
    pub(super) fn has_schema(&self) -> bool {
        self.writer.is_some()
    }

    pub(super) fn encode(&self, text: Option<Bytes>) -> anyhow::Result<Option<Bytes>> {
        let (Some(writer), Some(json)) = (&self.writer, &text) else { return Ok(text) };
        let side = self.side;
        let mut output = wire::header(writer.id).to_vec();
        let json = Json::parse(json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(json));
        let json = json.with_context(|| format!("the {side} is not JSON"))?;
        let encoded = writer.schema.json_to_payload(&json, self.message.as_deref(), &mut output);
        encoded.with_context(|| format!("the {side} does not match schema {}", writer.id))?;
        Ok(Some(output.into()))
    }
}
