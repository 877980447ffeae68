//! Configuration keys specific to Aiven's `OpenSearchSinkConnector`.

use std::sync::LazyLock;

use tidemill_connect_api::{ConfigKey, ConfigProblem, ConfigType, Settings};

use super::config::{DocumentTarget, IdWithoutKey, OnBadRecord, SinkConfig, WriteMethod};
use super::connector::CompatibleConnector;
use super::keys::{self, FlavorSettings};
use crate::elasticsearch::connection::{PemFile, Tls};

const TRUSTSTORE: &str = "connection.ssl.truststore.location";
const KEYSTORE: &str = "connection.ssl.keystore.location";
const HOST_CHECK: &str = "connection.ssl.endpoint.identification.algorithm";
const TRUST_ALL: &str = "connection.trust.all.certificates";
const STRATEGY: &str = "key.ignore.id.strategy";
const MALFORMED: &str = "behavior.on.malformed.documents";
const RESOURCE_TYPE: &str = "existing.resource.type";
const RESOURCES: &str = "topic.to.existing.resource.mapping";

const fn key(name: &'static str, kind: ConfigType, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, kind, documentation).group("OpenSearch")
}

const OWN_KEYS: &[ConfigKey] = &[
    key(TRUSTSTORE, ConfigType::String, "PEM file with the trusted CA certificates.").optional(),
    key(KEYSTORE, ConfigType::String, "PEM file with the client certificate and private key.").optional(),
    key(HOST_CHECK, ConfigType::String, "An empty value disables host name verification.").or("https"),
    key(TRUST_ALL, ConfigType::Boolean, "Disables certificate verification. For tests only.").or("false"),
    key("aws.region", ConfigType::String, "Not supported.").optional(),
    key("aws.access_key_id", ConfigType::String, "Not supported.").optional(),
    key("aws.sts.role.arn", ConfigType::String, "Not supported.").optional(),
    key("routing.type", ConfigType::String, "Custom shard routing. Only the value none is supported.")
        .or("none")
        .one_of(&["none"]),
    key(
        "index.write.method",
        ConfigType::String,
        "With insert, a record replaces the document; with upsert, its fields are merged into it.",
    )
    .or("insert")
    .one_of(&["insert", "upsert"]),
    key(STRATEGY, ConfigType::String, "How document IDs are generated when key.ignore is true.")
        .or("topic.partition.offset")
        .one_of(&["none", "record.key", "topic.partition.offset"]),
    key("behavior.on.null.values", ConfigType::String, "How to handle records with a null value.")
        .or("ignore")
        .one_of(&["ignore", "delete", "fail"]),
    key(MALFORMED, ConfigType::String, "How to handle documents that the server rejects as malformed.")
        .or("fail")
        .one_of(&["ignore", "warn", "report", "fail"]),
    key("data.stream.enabled", ConfigType::Boolean, "Whether to write to data streams.").or("false"),
    key("data.stream.prefix", ConfigType::String, "PREFIX in the data stream name PREFIX-TOPIC.").or(""),
    key(
        "data.stream.timestamp.field",
        ConfigType::String,
        "Field to use as @timestamp. If a document lacks it, the record timestamp is used.",
    )
    .or("@timestamp"),
    key(RESOURCE_TYPE, ConfigType::String, "Type of the resources in topic.to.existing.resource.mapping.")
        .or("none")
        .one_of(&["index", "data_stream", "index_alias", "data_stream_alias", "none"]),
    key(RESOURCES, ConfigType::List, "Existing index, data stream or alias per topic, as topic:name.").or(""),
];

/// Aiven's class name and keys.
pub(super) static FLAVOR: CompatibleConnector = CompatibleConnector {
    class: "io.aiven.kafka.connect.opensearch.OpenSearchSinkConnector",
    aliases: &[],
    keys: LazyLock::new(|| [keys::KEYS, OWN_KEYS].concat()),
    defaults: crate::preset::null_keeping_defaults,
    read,
};

fn read(settings: &Settings) -> Result<SinkConfig, ConfigProblem> {
    let is = |key: &str, value: &str| keys::is(settings, key, value);
    let aws = ["aws.region", "aws.access_key_id", "aws.sts.role.arn"];
    keys::refuse(settings, &aws, "AWS request signing is unavailable; use connection.username")?;
    let existing = keys::existing(settings, RESOURCES)?;
    if existing.is_some() == is(RESOURCE_TYPE, "none") {
        let message = format!("{RESOURCE_TYPE} and {RESOURCES} depend on each other: set both or neither");
        return Err(ConfigProblem::new(RESOURCE_TYPE, message));
    }
    let to_existing_stream = ["data_stream", "data_stream_alias"].iter().any(|kind| is(RESOURCE_TYPE, kind));
    let has_streams = settings.is_set("data.stream.enabled");
    let choices = FlavorSettings {
        tls: Tls {
            trusted: PemFile::named(TRUSTSTORE, settings.text(TRUSTSTORE)),
            identity: PemFile::named(KEYSTORE, settings.text(KEYSTORE)),
            checks_host: !settings.text(HOST_CHECK).trim().is_empty(),
            checks_certificate: !settings.is_set(TRUST_ALL),
        },
        target: match existing {
            Some(names) => DocumentTarget::Existing(names),
            None if has_streams => DocumentTarget::DataStream {
                prefix: settings.text("data.stream.prefix").trim().to_owned(),
                namespace: "${topic}".to_owned(),
            },
            None => DocumentTarget::Index,
        },
        is_stream: to_existing_stream || has_streams,
        time_fields: vec![settings.text("data.stream.timestamp.field").trim().to_owned()],
        method: if is("index.write.method", "upsert") { WriteMethod::Upsert } else { WriteMethod::Insert },
        id_without_key: if is(STRATEGY, "none") { IdWithoutKey::Generated } else { IdWithoutKey::Position },
        on_null: keys::on_null(settings),
        on_malformed: match () {
            () if is(MALFORMED, "warn") || is(MALFORMED, "report") => OnBadRecord::Warn,
            () if is(MALFORMED, "fail") => OnBadRecord::Report,
            () => OnBadRecord::Ignore,
        },
    };
    let is_stream = choices.is_stream;
    let mut config = keys::config(settings, choices)?;
    if is(STRATEGY, "record.key") && !is_stream {
        config.documents.key_ignored = super::config::TopicSelection::default();
    }
    Ok(config)
}
