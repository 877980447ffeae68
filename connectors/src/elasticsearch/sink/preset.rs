//! The keys and defaults of `tidemill.ElasticsearchSink`, which keeps an index equal to each topic's table.

use std::sync::LazyLock;

use tidemill_connect_api::{ConfigProblem, Settings};

use super::config::SinkConfig;
use super::connector::CompatibleConnector;
use super::elasticsearch;
use crate::preset;

pub(super) static FLAVOR: CompatibleConnector = CompatibleConnector {
    class: "tidemill.ElasticsearchSink",
    aliases: &[],
    keys: LazyLock::new(|| {
        preset::keys(
            &elasticsearch::FLAVOR.keys,
            "Comma-separated URLs of the nodes of an Elasticsearch or OpenSearch cluster, such as http://host:9200.",
            &[
                ("connection.url", ""),
                ("behavior.on.null.values", "DELETE"),
                // A busy server takes up to 30 s to confirm a new index or a mapping update.
                ("read.timeout.ms", "60000"),
            ],
        )
    }),
    defaults: preset::sink_defaults,
    read,
};

/// The names that the server reserves for its own fields.
const RESERVED_FIELDS: [&str; 16] = [
    "_id",
    "_index",
    "_type",
    "_source",
    "_routing",
    "_version",
    "_seq_no",
    "_primary_term",
    "_field_names",
    "_ignored",
    "_ignored_source",
    "_nested_path",
    "_data_stream_timestamp",
    "_doc_count",
    "_tier",
    "_feature",
];

fn read(settings: &Settings) -> Result<SinkConfig, ConfigProblem> {
    let mut config = (elasticsearch::FLAVOR.read)(settings)?;
    config.is_preset = true;
    config.documents.has_copy_ids = true;
    Ok(config)
}

/// Returns the field for a column. A reserved name gets a trailing `_`.
pub(super) fn field_name(column: &str) -> String {
    if RESERVED_FIELDS.contains(&column) { format!("{column}_") } else { column.to_owned() }
}
