//! The HTTP client for Elasticsearch and OpenSearch, with failover between nodes.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use regex::bytes::{Captures, Regex};
use reqwest::{Client, Method, RequestBuilder, header};
use serde_json::Value as Json;
use tidemill_connect_api::{ConfigProblem, ConnectorError};

use super::connection::{ConnectionConfig, Credentials};

/// Maximum length of the excerpt of a non-JSON response in an error.
const SHOWN_CHARS: usize = 200;

/// Why a request did not succeed.
#[derive(Debug, thiserror::Error)]
pub(super) enum RequestError {
    /// The connection failed, or the response was incomplete.
    #[error("no response from {node}")]
    Unreachable { node: String, source: reqwest::Error },
    /// The server returned an error status.
    #[error("{node} returned HTTP {status}: {reason}")]
    Refused { node: String, status: u16, reason: String },
    /// The response body could not be parsed.
    #[error("{node} returned a response that is not from Elasticsearch or OpenSearch: {text}")]
    Unreadable { node: String, text: String },
}

impl RequestError {
    /// Returns whether a retry may succeed.
    pub(super) fn is_temporary(&self) -> bool {
        match self {
            Self::Unreachable { .. } | Self::Unreadable { .. } => true,
            Self::Refused { status, .. } => is_temporary(*status),
        }
    }

    /// Returns the HTTP status of an error response.
    pub(super) fn status(&self) -> Option<u16> {
        match self {
            Self::Refused { status, .. } => Some(*status),
            _ => None,
        }
    }

    /// Converts the error to a retriable or fatal [`ConnectorError`] for `action`.
    pub(super) fn during(self, action: impl Into<String>) -> ConnectorError {
        if self.is_temporary() {
            ConnectorError::retriable(action, self)
        } else {
            ConnectorError::failed(action, self)
        }
    }
}

/// Returns whether an HTTP status indicates overload or temporary unavailability.
pub(super) fn is_temporary(status: u16) -> bool {
    matches!(status, 408 | 429 | 500 | 502..=504)
}

/// Formats the type and reason of a response's `error` object.
pub(super) fn reason_of(error: &Json) -> String {
    match (error["type"].as_str(), error["reason"].as_str()) {
        (Some(kind), Some(reason)) => match &error["root_cause"][0] {
            // The error itself only says "all shards failed".
            cause if cause["reason"].as_str().is_some_and(|cause| cause != reason) => {
                format!("{kind}: {reason}: {}", reason_of(cause))
            }
            _ => format!("{kind}: {reason}"),
        },
        _ => error.as_str().map_or_else(|| error.to_string(), str::to_owned),
    }
}

/// A client for the nodes of one cluster.
pub(super) struct SearchClient {
    http: Client,
    nodes: Vec<String>,
    /// Selects the current node. Incremented whenever a node is unreachable.
    turn: AtomicUsize,
    credentials: Option<Credentials>,
    compresses: bool,
}

impl SearchClient {
    /// Creates a client without connecting.
    pub(super) fn new(config: &ConnectionConfig) -> Result<Self, ConfigProblem> {
        let http = config.http_client()?;
        Ok(Self {
            http,
            turn: AtomicUsize::new(rand::random_range(0..config.nodes.len().max(1))),
            nodes: config.nodes.clone(),
            credentials: config.credentials.clone(),
            compresses: config.compresses,
        })
    }

    /// Sends a request, failing over to the next node until one responds, and parses the JSON response.
    pub(super) async fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<Vec<u8>>,
    ) -> Result<Json, RequestError> {
        self.call_with(method, path, body, |text| serde_json::from_slice(text).ok()).await
    }

    /// Like [`call`](Self::call), with a custom response parser.
    pub(super) async fn call_with<T>(
        &self,
        method: Method,
        path: &str,
        body: Option<Vec<u8>>,
        parse: fn(&[u8]) -> Option<T>,
    ) -> Result<T, RequestError> {
        let body = body.map(|body| if self.compresses { gzip(&body) } else { body.into() });
        let mut silent = 1;
        loop {
            let turn = self.turn.load(Ordering::Relaxed);
            let node = &self.nodes[turn % self.nodes.len()];
            let request = self.build_request(node, method.clone(), path, body.clone());
            let result = execute(request, node, parse).await;
            if matches!(result, Err(RequestError::Unreachable { .. })) {
                let next = turn.wrapping_add(1);
                // Another request may have failed over already.
                let _ = self.turn.compare_exchange(turn, next, Ordering::Relaxed, Ordering::Relaxed);
                if silent < self.nodes.len() {
                    silent += 1;
                    continue;
                }
            }
            return result;
        }
    }

    /// Sends a request with a JSON body.
    pub(super) async fn send(&self, method: Method, path: &str, body: &Json) -> Result<Json, RequestError> {
        self.call(method, path, Some(body.to_string().into_bytes())).await
    }

    fn build_request(&self, node: &str, method: Method, path: &str, body: Option<Bytes>) -> RequestBuilder {
        let mut request = self.http.request(method, format!("{node}{path}"));
        request = match &self.credentials {
            None => request,
            Some(Credentials::Basic { user, password }) => request.basic_auth(user, Some(password)),
            Some(Credentials::ApiKey(key)) => request.header(header::AUTHORIZATION, format!("ApiKey {key}")),
            Some(Credentials::Bearer(token)) => request.bearer_auth(token),
        };
        if let Some(body) = body {
            request = request.header(header::CONTENT_TYPE, "application/json").body(body);
            if self.compresses {
                request = request.header(header::CONTENT_ENCODING, "gzip");
            }
        }
        request
    }
}

/// Sends a request once and parses the response. `node` is the address to report in errors.
async fn execute<T>(
    request: RequestBuilder,
    node: &str,
    parse: fn(&[u8]) -> Option<T>,
) -> Result<T, RequestError> {
    let unreachable = |source: reqwest::Error| RequestError::Unreachable {
        node: shown(node),
        source: source.without_url(),
    };
    let response = request.send().await.map_err(unreachable)?;
    let status = response.status();
    let text = response.bytes().await.map_err(unreachable)?;
    let excerpt = || String::from_utf8_lossy(&text).chars().take(SHOWN_CHARS).collect::<String>();
    if !status.is_success() {
        let reason = match serde_json::from_slice::<Json>(&without_lone_surrogates(&text)) {
            Ok(json) if !json["error"].is_null() => reason_of(&json["error"]),
            _ => excerpt(),
        };
        return Err(RequestError::Refused { node: shown(node), status: status.as_u16(), reason });
    }
    let parsed = parse(&text).or_else(|| parse(&without_lone_surrogates(&text)));
    parsed.ok_or_else(|| RequestError::Unreadable { node: shown(node), text: excerpt() })
}

/// Replaces the escape of half a surrogate pair, which the servers accept and `serde_json` does not, by U+FFFD.
fn without_lone_surrogates(json: &[u8]) -> Vec<u8> {
    static ESCAPE: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(?i)\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f]..)|\\.").expect("the pattern is valid")
    });
    let replace =
        |found: &Captures<'_>| if found.get(1).is_some() { br"\ufffd".to_vec() } else { found[0].to_vec() };
    ESCAPE.replace_all(json, replace).into_owned()
}

/// Returns a node's address without the password that it may have.
fn shown(node: &str) -> String {
    match (node.split_once("://"), node.rsplit_once('@')) {
        (Some((scheme, _)), Some((_, address))) => format!("{scheme}://{address}"),
        _ => node.to_owned(),
    }
}

fn gzip(body: &[u8]) -> Bytes {
    use std::io::Write;
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    let written = encoder.write_all(body).and_then(|()| encoder.finish());
    written.expect("writing to a Vec cannot fail").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_shown_without_passwords() {
        assert_eq!(shown("http://me:s@cret@search:9200"), "http://search:9200");
        assert_eq!(shown("http://search:9200"), "http://search:9200");
    }
}
