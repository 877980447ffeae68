//! Sends a query about a store to another instance.

use serde::de::DeserializeOwned;
use tidemill_http::{Client, Method};

use super::finder::QueryError;

const NOT_FOUND: u16 = 404;
/// The body that tells an absent key from a missing store or route.
pub(super) const NO_SUCH_KEY: &str = "no such key\n";
/// The response size limit, which fits the largest record in hexadecimal.
const MAX_RESPONSE_BYTES: u64 = 256 * 1024 * 1024;

/// The instance in which a partition of `store` is active.
pub(super) struct Peer<'a> {
    pub(super) client: Client,
    /// Its `application.server`.
    pub(super) host: String,
    pub(super) url: String,
    pub(super) store: &'a str,
}

impl Peer<'_> {
    /// Returns the body of a successful response; `None` for an absent key.
    pub(super) fn get(&self, path: &str) -> Result<Option<String>, QueryError> {
        let request = self.client.request(Method::GET, &format!("{}{path}", self.url));
        let mut response = request.send().map_err(|error| self.failed(error.to_string()))?;
        let text = response.text_up_to(MAX_RESPONSE_BYTES).map_err(|error| self.failed(error.to_string()))?;
        match response.status.as_u16() {
            200 => Ok(Some(text)),
            NOT_FOUND if text == NO_SUCH_KEY => Ok(None),
            NOT_FOUND => Err(self.failed(format!(
                "404 {}; check that a QueryServer of an instance with this store listens on its application.server, or that \
                 the setting ends with the path of its query router",
                text.trim_end()
            ))),
            status => Err(self.failed(format!("{status} {}", text.trim_end()))),
        }
    }

    pub(super) fn json<T: DeserializeOwned>(&self, path: &str) -> Result<T, QueryError> {
        let text = self.get(path)?.unwrap_or_default();
        serde_json::from_str(&text).map_err(|_| self.malformed(&text))
    }

    pub(super) fn malformed(&self, response: &str) -> QueryError {
        self.failed(format!("malformed response: {response}"))
    }

    fn failed(&self, reason: String) -> QueryError {
        QueryError::Remote { host: self.host.clone(), store: self.store.to_owned(), reason }
    }
}
