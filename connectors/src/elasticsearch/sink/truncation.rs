//! Lists all document IDs of an index, to apply Debezium's truncate events.
//!
//! The sink deletes each document with the event's offset as the version. On a replay of the event,
//! `_delete_by_query` would also delete newer documents, and their versions would then prevent them from
//! being written again.

use reqwest::Method;
use serde_json::{Value as Json, json};
use tidemill_connect_api::ConnectorError;

use crate::elasticsearch::client::{RequestError, SearchClient};

const PAGE_SIZE: usize = 1000;
const KEEP_ALIVE: &str = "5m";

/// A scroll over an index. Unlike a point in time, it exists in every supported server version.
pub(super) struct DocumentIds<'a> {
    client: &'a SearchClient,
    index: &'a str,
    scroll: Option<Json>,
}

impl<'a> DocumentIds<'a> {
    pub(super) fn new(client: &'a SearchClient, index: &'a str) -> Self {
        Self { client, index, scroll: None }
    }

    /// Returns the next page of IDs, which is empty at the end.
    pub(super) async fn next(&mut self) -> Result<Vec<String>, ConnectorError> {
        let action = format!("list the documents of {} to truncate it", self.index);
        let page = self.page().await.map_err(|error| error.during(&action))?;
        let Some(page) = page else {
            return Err(ConnectorError::retriable(action, "some shards failed or timed out"));
        };
        self.scroll = Some(page["_scroll_id"].clone());
        let hits = page["hits"]["hits"].as_array().into_iter().flatten();
        let ids: Vec<String> = hits.filter_map(|hit| hit["_id"].as_str().map(str::to_owned)).collect();
        if ids.is_empty()
            && let Err(error) = self
                .client
                .send(Method::DELETE, "/_search/scroll", &json!({ "scroll_id": self.scroll }))
                .await
        {
            tracing::debug!(self.index, "cannot clear the scroll, which will expire by itself: {error}");
        }
        Ok(ids)
    }

    /// Returns the next page, unless the response is partial.
    async fn page(&self) -> Result<Option<Json>, RequestError> {
        let is_whole = |answer: &Json| answer["_shards"]["failed"] == 0 && answer["timed_out"] != true;
        let (path, body) = match &self.scroll {
            Some(id) => ("/_search/scroll".to_owned(), json!({ "scroll": KEEP_ALIVE, "scroll_id": id })),
            None => {
                if !is_whole(
                    &self.client.call(Method::POST, &format!("/{}/_refresh", self.index), None).await?,
                ) {
                    return Ok(None);
                }
                let path =
                    format!("/{}/_search?scroll={KEEP_ALIVE}&allow_partial_search_results=false", self.index);
                (path, json!({ "size": PAGE_SIZE, "_source": false, "sort": ["_doc"] }))
            }
        };
        Ok(Some(self.client.send(Method::POST, &path, &body).await?).filter(is_whole))
    }
}
