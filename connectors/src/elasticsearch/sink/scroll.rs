//! Lists all documents of an index, to apply Debezium's truncate events and to compare it with its topic.
//!
//! The sink deletes each document with the event's offset as the version. On a replay of the event,
//! `_delete_by_query` would also delete newer documents, and their versions would then prevent them from
//! being written again.

use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value as Json, json};
use tidemill_connect_api::ConnectorError;

use crate::elasticsearch::client::{RequestError, SearchClient};

const PAGE_SIZE: usize = 1000;
const KEEP_ALIVE: &str = "5m";

/// A scroll over an index. Unlike a point in time, it exists in every supported server version.
pub(super) struct Scroll {
    index: String,
    has_sources: bool,
    id: Option<String>,
}

/// A document.
#[derive(Deserialize)]
pub(super) struct Hit {
    #[serde(rename = "_id")]
    pub(super) id: String,
    #[serde(rename = "_source", default)]
    pub(super) source: Json,
    #[serde(rename = "_version", default)]
    pub(super) version: i64,
    #[serde(rename = "_seq_no", default)]
    pub(super) sequence_number: i64,
    #[serde(rename = "_primary_term", default)]
    pub(super) primary_term: i64,
}

impl Scroll {
    pub(super) fn new(index: &str, has_sources: bool) -> Self {
        Self { index: index.to_owned(), has_sources, id: None }
    }

    /// Returns the next page, which is empty at the end.
    pub(super) async fn next(&mut self, client: &SearchClient) -> Result<Vec<Hit>, ConnectorError> {
        let action = format!("list the documents of {}", self.index);
        let page = self.page(client).await.map_err(|error| error.during(&action))?;
        let Some(mut page) = page else {
            return Err(ConnectorError::retriable(action, "some shards failed or timed out"));
        };
        self.id = page["_scroll_id"].as_str().map(str::to_owned);
        let hits: Vec<Hit> = serde_json::from_value(page["hits"]["hits"].take())
            .map_err(|error| ConnectorError::failed(action, error))?;
        if hits.is_empty()
            && let Err(error) =
                client.send(Method::DELETE, "/_search/scroll", &json!({ "scroll_id": self.id })).await
        {
            tracing::debug!(self.index, "cannot clear the scroll, which will expire by itself: {error}");
        }
        Ok(hits)
    }

    /// Returns the next page, unless the response is partial.
    async fn page(&self, client: &SearchClient) -> Result<Option<Json>, RequestError> {
        let is_whole = |answer: &Json| answer["_shards"]["failed"] == 0 && answer["timed_out"] != true;
        let (path, body) = match &self.id {
            Some(id) => ("/_search/scroll".to_owned(), json!({ "scroll": KEEP_ALIVE, "scroll_id": id })),
            None => {
                if !is_whole(&client.call(Method::POST, &format!("/{}/_refresh", self.index), None).await?) {
                    return Ok(None);
                }
                let path =
                    format!("/{}/_search?scroll={KEEP_ALIVE}&allow_partial_search_results=false", self.index);
                (
                    path,
                    json!({
                        "size": PAGE_SIZE, "_source": self.has_sources, "version": true,
                        "seq_no_primary_term": true, "sort": ["_doc"],
                    }),
                )
            }
        };
        Ok(Some(client.send(Method::POST, &path, &body).await?).filter(is_whole))
    }
}
