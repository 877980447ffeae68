//! The keys of the converters that use a Schema Registry.

use tidemill_connect_api::{ConfigKey, ConfigType, Settings};
use tidemill_converters::Options;

const fn flag(name: &'static str, default: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::Boolean, documentation).or(default)
}

const fn text(name: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::String, documentation).optional()
}

/// One list serves all three converters, because configurations often keep the keys of another format.
pub(super) const KEYS: &[ConfigKey] = &[
    text(
        "schema.registry.url",
        "The URLs of the Schema Registry. The default is the worker's schema.registry.url.",
    ),
    ConfigKey::new("basic.auth.user.info", ConfigType::Password, "user:password for the registry.")
        .optional(),
    text("basic.auth.credentials.source", "URL or USER_INFO."),
    text("bearer.auth.*", "Bearer authentication at the registry."),
    text("schema.registry.*", "TLS settings for the registry, under schema.registry.ssl."),
    text("max.retries", "How often a request is retried before the task restarts."),
    text("retries.*", "The waits between retries."),
    text("http.*", "The timeouts of a request."),
    text("max.schemas.per.subject", "The number of schemas that the client caches."),
    text("schemas.enable", "Has no effect: records always have a schema."),
    text("rule.*", "Not supported: data contract rules are not executed."),
    flag(
        "auto.register.schemas",
        "true",
        "Whether new schemas are registered. If false, they must already exist.",
    ),
    flag(
        "normalize.schemas",
        "false",
        "Whether schemas are normalized when they are registered or looked up.",
    ),
    flag(
        "tidemill.accept.incompatible.schemas",
        "false",
        "Whether a subject's compatibility is set to NONE when it rejects a new schema.",
    ),
    flag("use.latest.version", "false", "Whether records are written with the subject's latest version."),
    flag(
        "latest.compatibility.strict",
        "true",
        "Whether that version must be backward compatible with the records.",
    ),
    text("use.schema.id", "The id of the schema with which records are written."),
    flag(
        "id.compatibility.strict",
        "true",
        "Whether that schema must be backward compatible with the records.",
    ),
    text("key.subject.name.strategy", "TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy."),
    text("value.subject.name.strategy", "TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy."),
    ConfigKey::new(
        "schemas.cache.config",
        ConfigType::Int,
        "The number of converted schemas that are cached.",
    )
    .or("1000")
    .at_least(1),
    flag(
        "ignore.default.for.nullables",
        "false",
        "Whether a null stays null although its schema has a default.",
    ),
    flag(
        "scrub.invalid.names",
        "false",
        "Whether characters that Avro and Protobuf forbid in names are replaced.",
    ),
    flag(
        "connect.meta.data",
        "true",
        "Whether an Avro schema carries Connect's names, versions and parameters.",
    ),
    flag(
        "enhanced.avro.schema.support",
        "false",
        "Whether Avro enums are kept, and union members have full names.",
    ),
    flag("enhanced.protobuf.schema.support", "false", "Whether structs and enums have full Protobuf names."),
    flag("optional.for.nullables", "false", "Whether optional fields have Protobuf's optional label."),
    flag("wrapper.for.nullables", "false", "Whether optional scalars are Protobuf wrapper messages."),
    ConfigKey::new(
        "decimal.format",
        ConfigType::String,
        "Whether JSON decimals are numbers or base64 strings.",
    )
    .or("BASE64")
    .one_of(&["BASE64", "NUMERIC"]),
    flag("object.additional.properties", "true", "Whether a JSON schema allows undeclared properties."),
    flag(
        "use.optional.for.nonrequired",
        "false",
        "Whether JSON properties that are not required are optional.",
    ),
    flag(
        "json.fail.invalid.schema",
        "false",
        "Whether records are validated against their JSON schema when read.",
    ),
];

pub(super) fn options(settings: &Settings) -> Options {
    let mut options = Options::default();
    options.omits_metadata = !settings.is_set("connect.meta.data");
    options.is_enhanced = settings.is_set("enhanced.avro.schema.support")
        || settings.is_set("enhanced.protobuf.schema.support");
    options.ignores_defaults = settings.is_set("ignore.default.for.nullables");
    options.optional_for_nullables = settings.is_set("optional.for.nullables");
    options.wrapper_for_nullables = settings.is_set("wrapper.for.nullables");
    options.numeric_decimals = settings.text("decimal.format").trim().eq_ignore_ascii_case("NUMERIC");
    options.closed_objects = !settings.is_set("object.additional.properties");
    options.optional_for_nonrequired = settings.is_set("use.optional.for.nonrequired");
    options
}
