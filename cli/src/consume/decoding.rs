//! `consume --decode`: converts keys and values with a schema id to JSON.

use clap::Args;
use tidemill_client::{ConsumedBatch, RecordRef};
use tidemill_registry_client::{RecordError, RegistryClient, Side, wire};

use crate::connection::ClientFiles;
use crate::output;
use crate::registry_access::RegistryAccess;

/// The options that select decoding.
#[derive(Debug, Args)]
pub(super) struct DecodeOptions {
    /// Decode Avro, Protobuf and JSON Schema values with the Schema Registry, and print them as JSON
    #[arg(long)]
    decode: bool,
    /// Decode keys in the same way
    #[arg(long)]
    decode_keys: bool,
    #[command(flatten)]
    registry: RegistryAccess,
}

/// The JSON of a record's key and value; `None` for a part that is printed as it is.
#[derive(Debug, Default)]
pub(super) struct Decoded {
    pub(super) key: Option<String>,
    pub(super) value: Option<String>,
}

#[derive(Debug, Default)]
pub(super) struct Decoder {
    of_keys: Option<RegistryClient>,
    of_values: Option<RegistryClient>,
    /// The number of keys and values that could not be decoded.
    pub(super) failures: u64,
}

impl Decoder {
    pub(super) fn new(options: &DecodeOptions, files: &ClientFiles) -> anyhow::Result<Self> {
        let client =
            (options.decode || options.decode_keys).then(|| options.registry.client(files)).transpose()?;
        Ok(Self {
            of_keys: client.clone().filter(|_| options.decode_keys),
            of_values: client.filter(|_| options.decode),
            failures: 0,
        })
    }

    /// Decodes a record, and warns about a part that is malformed.
    ///
    /// # Errors
    /// Fails if the registry is unavailable.
    pub(super) fn decode(
        &mut self,
        batch: &ConsumedBatch,
        record: &RecordRef<'_>,
    ) -> anyhow::Result<Decoded> {
        let mut part = |side: Side, client: &Option<RegistryClient>| match client
            .as_ref()
            .map_or(Ok(None), |client| to_json(client, batch.topic(), record, side))
        {
            Err(error) if !error.is_outage() => {
                let partition = batch.topic_partition();
                let offset = record.offset;
                output::warn(&format_args!(
                    "cannot decode the {side} at offset {offset} of {partition}: {error}"
                ));
                self.failures += 1;
                Ok(None)
            }
            decoded => decoded,
        };
        Ok(Decoded { key: part(Side::Key, &self.of_keys)?, value: part(Side::Value, &self.of_values)? })
    }
}

fn to_json(
    client: &RegistryClient,
    topic: &str,
    record: &RecordRef<'_>,
    side: Side,
) -> Result<Option<String>, RecordError> {
    let Some(bytes) = wire::of_record(record, side)? else { return Ok(None) };
    let (writer, payload) = client.writer_in(Some(&side.subject(topic)), &bytes, None)?;
    Ok(Some(writer.schema.payload_to_json(payload)?.to_string()))
}
