//! Chooses the subject and the schema with which a serializer writes.

use std::fmt;

use tidemill_config::{InvalidSetting, Properties, Settings, warn};
use tidemill_schemas::{CompatibilityLevel, InvalidSchema, SchemaDefinition};

use crate::{RegisteredSchema, RegistryClient, RegistryError, SERDE_KEYS, Version};

/// The part of a record that a serializer writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Side {
    /// The record key.
    Key,
    /// The record value.
    Value,
}

impl fmt::Display for Side {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(if *self == Self::Key { "key" } else { "value" })
    }
}

impl Side {
    /// Returns the subject of a topic under `TopicNameStrategy`.
    #[must_use]
    pub fn subject(self, topic: &str) -> String {
        format!("{topic}-{self}")
    }

    /// Returns the name of the record header in which a producer may name the schema.
    #[must_use]
    pub fn schema_header(self) -> &'static str {
        if self == Self::Key {
            tidemill_schemas::KEY_SCHEMA_HEADER
        } else {
            tidemill_schemas::VALUE_SCHEMA_HEADER
        }
    }
}

/// Derives a subject from a topic and a schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum SubjectNameStrategy {
    /// `<topic>-key` or `<topic>-value`.
    TopicName,
    /// The full name of the record.
    RecordName,
    /// `<topic>-<full name of the record>`.
    TopicRecordName,
}

/// The settings of serializers and deserializers. Each field has the meaning of the key that it names.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct SerdeConfig {
    /// The registry.
    pub client: RegistryClient,
    /// `auto.register.schemas`.
    pub auto_register: bool,
    /// `normalize.schemas`.
    pub normalize: bool,
    /// `use.latest.version`.
    pub use_latest_version: bool,
    /// `use.schema.id`.
    pub use_schema_id: Option<i32>,
    /// `latest.compatibility.strict` or `id.compatibility.strict`.
    pub is_strict: bool,
    /// `key.subject.name.strategy`.
    pub key_strategy: SubjectNameStrategy,
    /// `value.subject.name.strategy`.
    pub value_strategy: SubjectNameStrategy,
    /// `json.fail.invalid.schema`.
    pub validates_json_input: bool,
}

fn strategy(settings: &Settings<'_>, key: &str) -> Result<SubjectNameStrategy, InvalidSetting> {
    match settings.text(key).rsplit('.').next() {
        Some("TopicNameStrategy") => Ok(SubjectNameStrategy::TopicName),
        Some("RecordNameStrategy") => Ok(SubjectNameStrategy::RecordName),
        Some("TopicRecordNameStrategy") => Ok(SubjectNameStrategy::TopicRecordName),
        _ => {
            let expected = "TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy";
            Err(InvalidSetting::new(key, settings.text(key), expected))
        }
    }
}

impl SerdeConfig {
    /// Returns the default settings.
    #[must_use]
    pub fn new(client: RegistryClient) -> Self {
        Self {
            client,
            auto_register: true,
            normalize: false,
            use_latest_version: false,
            use_schema_id: None,
            is_strict: true,
            key_strategy: SubjectNameStrategy::TopicName,
            value_strategy: SubjectNameStrategy::TopicName,
            validates_json_input: false,
        }
    }

    /// Returns the default settings for the registry at `url`.
    ///
    /// # Errors
    /// [`InvalidSetting`] if the URL is malformed.
    pub fn for_url(url: &str) -> Result<Self, InvalidSetting> {
        Self::from_properties(&Properties::from([("schema.registry.url".to_owned(), url.to_owned())]))
    }

    /// Reads the keys in [`SERDE_KEYS`], and logs a warning for any other key.
    ///
    /// # Errors
    /// [`InvalidSetting`] if a value is invalid or `schema.registry.url` is missing.
    pub fn from_properties(properties: &Properties) -> Result<Self, InvalidSetting> {
        let settings = SERDE_KEYS.read(properties)?;
        settings.warnings().iter().for_each(|warning| warn(warning));
        let use_schema_id = Some(settings.integer("use.schema.id")).filter(|id| *id >= 0);
        let of_choice =
            if use_schema_id.is_some() { "id.compatibility.strict" } else { "latest.compatibility.strict" };
        let config = Self {
            client: RegistryClient::from_settings(&settings, None)?,
            auto_register: settings.boolean("auto.register.schemas"),
            normalize: settings.boolean("normalize.schemas"),
            use_latest_version: settings.boolean("use.latest.version"),
            use_schema_id,
            is_strict: settings.boolean(of_choice),
            key_strategy: strategy(&settings, "key.subject.name.strategy")?,
            value_strategy: strategy(&settings, "value.subject.name.strategy")?,
            validates_json_input: settings.boolean("json.fail.invalid.schema"),
        };
        if config.auto_register && (config.use_latest_version || use_schema_id.is_some()) {
            warn(
                &"use.latest.version and use.schema.id have no effect unless auto.register.schemas is false",
            );
        }
        Ok(config)
    }

    /// Returns the subject for a topic and a schema with this record name.
    ///
    /// # Errors
    /// [`InvalidSchema`] if the strategy needs a record name and there is none.
    pub fn subject(
        &self,
        topic: &str,
        side: Side,
        record_name: Option<&str>,
    ) -> Result<String, InvalidSchema> {
        let name = record_name.ok_or_else(|| {
            InvalidSchema::new(format!(
                "{side}.subject.name.strategy needs a record, message or title with a name"
            ))
        });
        Ok(match if side == Side::Key { self.key_strategy } else { self.value_strategy } {
            SubjectNameStrategy::TopicName => side.subject(topic),
            SubjectNameStrategy::RecordName => name?.to_owned(),
            SubjectNameStrategy::TopicRecordName => format!("{topic}-{}", name?),
        })
    }

    /// Returns the schema with which to write values that `own` describes. It registers `own` if that is configured.
    ///
    /// # Errors
    /// [`RegistryError`] if the registry is unavailable, rejects the schema, or has no usable one.
    pub fn writer_schema(
        &self,
        subject: &str,
        own: &SchemaDefinition,
    ) -> Result<RegisteredSchema, RegistryError> {
        self.choose(subject, own)?.for_writing()
    }

    fn choose(&self, subject: &str, own: &SchemaDefinition) -> Result<RegisteredSchema, RegistryError> {
        let client = &self.client;
        let chosen = match self.use_schema_id {
            _ if self.auto_register => {
                return client.schema(client.register(subject, own, self.normalize)?);
            }
            Some(id) => client.schema(id)?,
            None if self.use_latest_version => {
                client.schema(client.version(subject, Version::Latest, false)?.id)?
            }
            None => {
                let found = client.lookup(subject, own, self.normalize).map_err(|error| match error {
                    RegistryError::Rejected { status: status @ 404, code, .. } if error.is_not_found() => {
                        let message = format!("the schema is not registered under subject {subject}, and auto.register.schemas is false");
                        RegistryError::Rejected { status, code, message }
                    }
                    error => error,
                });
                return client.schema(found?.id);
            }
        };
        let is_checked = self.is_strict || chosen.schema.schema_type() != own.schema_type;
        let level = if is_checked { CompatibilityLevel::Backward } else { CompatibilityLevel::None };
        match level.violations(&chosen.schema, &client.parse(own)?).join("; ").as_str() {
            "" => Ok(chosen),
            reasons => {
                let reason = format!(
                    "schema {} (new) cannot read the values of the serializer's schema (old): {reasons}",
                    chosen.id
                );
                Err(InvalidSchema::new(reason).into())
            }
        }
    }
}
