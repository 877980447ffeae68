//! Detects the server's product and version, and wraps the point-in-time (PIT) API, which differs between
//! Elasticsearch and OpenSearch.

use std::time::Duration;

use reqwest::Method;
use serde_json::{Value as Json, json};
use tidemill_connect_api::ConfigProblem;
use tidemill_text::root_cause;

use super::client::{RequestError, SearchClient};
use super::connection::ConnectionConfig;

/// How long an unused PIT stays open.
const KEEP_ALIVE: &str = "5m";
/// A validation must report a silent node before its own client gives up.
const MAX_VALIDATION_READ_TIMEOUT: Duration = Duration::from_secs(5);

/// The server product.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ServerProduct {
    Elasticsearch,
    OpenSearch,
}

/// The product and version reported by `GET /`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ServerVersion {
    pub(super) dialect: ServerProduct,
    version: String,
}

/// A connector's names for its connection keys, used in error messages.
pub(super) struct ConnectionKeys {
    pub(super) address: &'static str,
    pub(super) user: &'static str,
    pub(super) password: &'static str,
}

impl ServerVersion {
    /// Fetches the server's product and version.
    pub(super) async fn ask(client: &SearchClient) -> Result<Self, RequestError> {
        let answer = client.call(Method::GET, "/", None).await?;
        Ok(Self::of(&answer))
    }

    fn of(answer: &Json) -> Self {
        let version = &answer["version"];
        let dialect = match version["distribution"].as_str() {
            Some("opensearch") => ServerProduct::OpenSearch,
            // With compatibility.override_main_response_version it poses as Elasticsearch 7.10.2.
            _ if answer["tagline"].as_str().is_some_and(|tagline| tagline.contains("OpenSearch")) => {
                return Self { dialect: ServerProduct::OpenSearch, version: "unknown".to_owned() };
            }
            _ => ServerProduct::Elasticsearch,
        };
        Self { dialect, version: version["number"].as_str().unwrap_or("unknown").to_owned() }
    }

    /// Returns an error message if the server is older than the minimum `[major, minor]` version of its
    /// product.
    pub(super) fn is_too_old(&self, elasticsearch: [u32; 2], opensearch: [u32; 2]) -> Option<String> {
        let (name, least) = match self.dialect {
            ServerProduct::Elasticsearch => ("Elasticsearch", elasticsearch),
            ServerProduct::OpenSearch => ("OpenSearch", opensearch),
        };
        let mut numbers = self.version.split('.').map_while(|part| part.parse::<u32>().ok());
        let version = [numbers.next()?, numbers.next().unwrap_or(0)];
        let [major, minor] = least;
        (version < least)
            .then(|| format!("{name} {} is too old: {major}.{minor} or later is required", self.version))
    }
}

/// Checks connectivity, credentials and version during validation. Returns the problem and its fix, if any.
pub(super) async fn problem(
    mut connection: ConnectionConfig,
    keys: &ConnectionKeys,
    elasticsearch: [u32; 2],
    opensearch: [u32; 2],
) -> Option<ConfigProblem> {
    let ConnectionKeys { address, user, password } = keys;
    connection.read_timeout = connection.read_timeout.min(MAX_VALIDATION_READ_TIMEOUT);
    let client = match SearchClient::new(&connection) {
        Ok(client) => client,
        Err(problem) => return Some(problem),
    };
    let (key, message) = match ServerVersion::ask(&client).await {
        Ok(server) => (address, server.is_too_old(elasticsearch, opensearch)?),
        // A user who may write to an index is not necessarily allowed to read the version.
        Err(RequestError::Refused { status: 403, .. }) => return None,
        Err(error @ RequestError::Refused { status: 401, .. }) => {
            (password, format!("{error}; check {user} and {password}"))
        }
        Err(error @ RequestError::Unreachable { .. }) => {
            let cause = root_cause(&error);
            let advice = if cause.contains("certificate") {
                "set truststore.location to a PEM file with the CA that signed the server certificate"
            } else {
                "the server must accept connections from this host"
            };
            (address, format!("{error}: {cause}; check {address}: {advice}"))
        }
        Err(error) => (address, format!("{error}; check {address}")),
    };
    Some(ConfigProblem::new(key, message))
}

impl ServerProduct {
    /// Opens a PIT on an index and returns its ID.
    pub(super) async fn open_pit(self, client: &SearchClient, index: &str) -> Result<String, RequestError> {
        let (path, name) = match self {
            Self::Elasticsearch => ("_pit", "id"),
            Self::OpenSearch => ("_search/point_in_time", "pit_id"),
        };
        // By default OpenSearch omits an unavailable shard, whose documents would be skipped permanently.
        let whole = if self == Self::OpenSearch { "&allow_partial_pit_creation=false" } else { "" };
        let path = format!("/{index}/{path}?keep_alive={KEEP_ALIVE}{whole}");
        let answer = client.call(Method::POST, &path, None).await?;
        Ok(answer[name].as_str().unwrap_or_default().to_owned())
    }

    /// Returns the sort field that orders documents with otherwise equal sort values.
    pub(super) fn tie_breaker(self) -> &'static str {
        match self {
            Self::Elasticsearch => "_shard_doc",
            Self::OpenSearch => "_id",
        }
    }

    /// Closes a PIT before it expires.
    pub(super) async fn close_pit(self, client: &SearchClient, view: &str) -> Result<(), RequestError> {
        let (path, body) = match self {
            Self::Elasticsearch => ("/_pit", json!({ "id": view })),
            Self::OpenSearch => ("/_search/point_in_time", json!({ "pit_id": [view] })),
        };
        client.send(Method::DELETE, path, &body).await.map(drop)
    }
}

/// Returns the `pit` parameter of a search request. Each search extends the keep-alive.
pub(super) fn within(view: &str) -> Json {
    json!({ "id": view, "keep_alive": KEEP_ALIVE })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn products_are_detected_and_old_versions_rejected() {
        let server = |answer: &Json| ServerVersion::of(answer);
        let opensearch = server(&json!({ "version": { "distribution": "opensearch", "number": "2.19.6" } }));
        assert_eq!(opensearch.dialect, ServerProduct::OpenSearch);
        assert_eq!(opensearch.is_too_old([7, 0], [1, 0]), None);
        assert_eq!(
            opensearch.is_too_old([7, 0], [3, 1]).unwrap(),
            "OpenSearch 2.19.6 is too old: 3.1 or later is required"
        );
        let elasticsearch = server(&json!({ "version": { "number": "6.8.23" } }));
        assert_eq!(elasticsearch.dialect, ServerProduct::Elasticsearch);
        assert!(elasticsearch.is_too_old([7, 0], [1, 0]).is_some());
    }

    #[test]
    fn opensearch_is_recognised_when_it_poses_as_elasticsearch() {
        let server = ServerVersion::of(
            &json!({ "version": { "number": "7.10.2" }, "tagline": "The OpenSearch Project: https://opensearch.org/" }),
        );
        assert_eq!((server.dialect, server.is_too_old([7, 12], [2, 4])), (ServerProduct::OpenSearch, None));
    }
}
