//! The Schema Registry of one case, and the conversion of records to and from its wire format.

use std::error::Error;
use std::sync::Arc;

use tidemill_converters::{Decoder, Encoder, Options};
use tidemill_registry::{Registry, RegistryConfig};
use tidemill_registry_client::{
    CompatibilityLevel, ParsedSchema, Reference, RegistryClient, SchemaDefinition, SchemaType, Side, Version,
    wire,
};
use tidemill_sql::Session;
use tidemill_testkit::{HttpClient, TestBroker};

use crate::case::{Case, CaseReference, CaseTopic};
use crate::connect::{json_of, value_of};
use crate::json::Json;

/// The formats whose schemas are in the registry.
pub(crate) const FORMATS: [&str; 3] = ["AVRO", "PROTOBUF", "JSON_SR"];

/// The setting with the URL of the registry.
pub(crate) const URL: &str = "ksql.schema.registry.url";

type Fallible<T> = Result<T, Box<dyn Error>>;

/// A registry on a broker of its own.
pub(crate) struct Schemas {
    client: RegistryClient,
    /// Stopped before the broker.
    server: Registry,
    _broker: TestBroker,
}

/// A schema that a case gives for a topic.
struct Given<'a> {
    subject: String,
    id: Option<i32>,
    definition: SchemaDefinition,
    references: &'a [CaseReference],
}

fn definition(format: Option<&Json>, schema: &Json) -> SchemaDefinition {
    match format.map(Json::plain).as_deref() {
        Some("PROTOBUF") => SchemaDefinition::new(SchemaType::Protobuf, schema.plain()),
        Some("JSON" | "JSON_SR") => SchemaDefinition::new(SchemaType::Json, schema.to_string()),
        _ => SchemaDefinition::new(SchemaType::Avro, schema.to_string()),
    }
}

fn given(topic: &CaseTopic, side: Side) -> Option<Given<'_>> {
    let (format, schema, id, references) = match side {
        Side::Key => (&topic.key_format, &topic.key_schema, topic.key_schema_id, &[][..]),
        _ => {
            (&topic.value_format, &topic.value_schema, topic.value_schema_id, &*topic.value_schema_references)
        }
    };
    let names = references.iter().map(|reference| Reference {
        name: reference.name.clone(),
        subject: reference.name.clone(),
        version: 1,
    });
    let definition = definition(format.as_ref(), schema.as_ref()?).with_references(names.collect());
    Some(Given { subject: side.subject(&topic.name), id, definition, references })
}

fn options() -> Options {
    let mut options = Options::default();
    options.wrapper_for_nullables = true;
    options.decimals_as_text = true;
    options.numeric_decimals = true;
    options
}

impl Schemas {
    /// Starts a registry with the schemas of a case. Like ksqlDB's mock registry, it checks no compatibility.
    pub(crate) fn start(case: &Case) -> Fallible<Self> {
        let broker = TestBroker::start();
        let server = Registry::start(RegistryConfig::new(&broker.bootstrap_servers(), "127.0.0.1:0")?)?;
        let client = RegistryClient::from_properties(
            &[("schema.registry.url".to_owned(), server.url().to_owned())].into(),
        )?;
        client.set_compatibility(None, CompatibilityLevel::None)?;
        let schemas = Self { client, server, _broker: broker };
        let sides = case.topics.iter().flat_map(|topic| [given(topic, Side::Key), given(topic, Side::Value)]);
        let (fixed, others): (Vec<_>, Vec<_>) = sides.flatten().partition(|given| given.id.is_some());
        fixed.iter().try_for_each(|given| schemas.register(given))?;
        // Cases name ids in the order in which ksqlDB's runner assigns them: the first source's schemas come first.
        let is_given = |statement: &&String| {
            case.topics.iter().any(|topic| statement.contains(&format!("'{}'", topic.name)))
        };
        if let Some(first) = case.statements.first().filter(|first| !is_given(first)) {
            // The run of the case reports an error.
            drop(Session::new(&[(URL.to_owned(), schemas.url().to_owned())].into()).execute(first));
        }
        others.iter().try_for_each(|given| schemas.register(given))?;
        Ok(schemas)
    }

    pub(crate) fn url(&self) -> &str {
        self.server.url()
    }

    fn register(&self, given: &Given<'_>) -> Fallible<()> {
        for reference in given.references {
            let definition = definition(Some(&reference.format), &reference.schema);
            self.client.register(&reference.name, &definition, false)?;
        }
        let Some(id) = given.id else {
            return Ok(self.client.register(&given.subject, &given.definition, false).map(drop)?);
        };
        let http = HttpClient::new(self.url()).with_header("Content-Type", "application/json");
        let send = |method: &str, path: &str, body: &str| {
            let response = http.try_send(method, path, body)?;
            if response.status == 200 { Ok(()) } else { Err(format!("{method} {path}: {response:?}")) }
        };
        let mode = format!("/mode/{}", given.subject);
        let mut body = serde_json::to_value(&given.definition)?;
        body["id"] = id.into();
        body["version"] = 1.into();
        send("PUT", &mode, r#"{"mode":"IMPORT"}"#)?;
        send("POST", &format!("/subjects/{}/versions", given.subject), &body.to_string())?;
        send("DELETE", &mode, "")?;
        Ok(())
    }

    /// Serializes JSON with the latest schema of a subject. `message` names a Protobuf message.
    pub(crate) fn encode(&self, subject: &str, message: Option<&str>, json: &[u8]) -> Fallible<Vec<u8>> {
        let id = self.client.version(subject, Version::Latest, false)?.id;
        let registered = self.client.schema(id)?.schema;
        let message = message.filter(|_| registered.schema_type() == SchemaType::Protobuf);
        let schema = Arc::clone(Decoder::new(&registered, message, options())?.schema());
        let value = value_of(&Json::read(std::str::from_utf8(json)?)?, &schema)?;
        let encoder = Encoder::new(schema, &registered, message, options())?;
        let mut bytes = [&wire::header(id)[..], &encoder.prefix()].concat();
        encoder.encode(&value, &mut bytes)?;
        Ok(bytes)
    }

    /// Deserializes a key or value to JSON, with the schema that it names.
    pub(crate) fn decode(&self, bytes: &[u8]) -> Fallible<Vec<u8>> {
        let (writer, mut payload) = self.client.writer_of(bytes, None)?;
        let mut message = None;
        if let ParsedSchema::Protobuf(schema) = &writer.schema {
            let (found, rest) = schema.split(payload)?;
            message = Some(found.full_name().to_owned());
            payload = rest;
        }
        let decoder = Decoder::new(&writer.schema, message.as_deref(), options())?;
        Ok(json_of(&decoder.decode(payload)?, decoder.schema()).to_string().into_bytes())
    }

    /// Compares the latest schemas of a topic with the expected ones.
    pub(crate) fn check(&self, topic: &CaseTopic) -> Fallible<()> {
        for (side, expected) in [(Side::Key, &topic.key_schema), (Side::Value, &topic.value_schema)] {
            let Some(expected) = expected else { continue };
            let id = self.client.version(&side.subject(&topic.name), Version::Latest, false)?.id;
            let found = self.client.definition(id)?;
            let tree = |text: &str| serde_json::from_str::<serde_json::Value>(text);
            let is_same = match found.schema_type {
                SchemaType::Protobuf => found.schema == expected.plain(),
                _ => tree(&found.schema)? == tree(&expected.to_string())?,
            };
            if !is_same {
                let name = &topic.name;
                let found = found.schema;
                return Err(format!("the {side} schema of {name} is {found}, expected {expected}").into());
            }
        }
        Ok(())
    }
}
