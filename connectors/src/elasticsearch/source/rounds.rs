//! The source's polling loop. Every `poll.interval.ms`, a round pages through each index within a point in
//! time (PIT).

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use reqwest::Method;
use serde_json::{Map, Value as Json, json};
use tidemill_connect_api::{
    ConnectorError, Datum, OffsetMap, Record, Schema, SchemaKind, SourceBatch, SourceOffset, StoredOffsets,
    Value,
};
use tokio::time::{Interval, MissedTickBehavior};

use super::config::{IndexSelection, SourceConfig};
use super::cursor::{Cursor, FieldKind};
use super::document::DocumentConverter;
use crate::elasticsearch::client::{RequestError, SearchClient};
use crate::elasticsearch::server::{ServerProduct, within};

/// The state of the polling loop.
pub(super) struct PollingRounds {
    config: SourceConfig,
    client: SearchClient,
    dialect: ServerProduct,
    offsets: Arc<dyn StoredOffsets>,
    documents: DocumentConverter,
    key_schema: Arc<Schema>,
    interval: Interval,
    cursors: HashMap<String, Cursor>,
    /// The indexes that remain to be read in this round.
    waiting: VecDeque<String>,
    view: Option<PointInTime>,
}

/// An open PIT on an index.
struct PointInTime {
    index: String,
    id: String,
    /// The query, which is the same for all pages.
    query: Json,
    /// Sort values of the last hit, for `search_after`.
    after: Option<Json>,
}

impl PollingRounds {
    pub(super) fn new(
        config: SourceConfig,
        client: SearchClient,
        dialect: ServerProduct,
        offsets: Arc<dyn StoredOffsets>,
    ) -> Self {
        let mut interval = tokio::time::interval(config.interval);
        interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self {
            config,
            client,
            dialect,
            offsets,
            documents: DocumentConverter::default(),
            key_schema: Arc::new(Schema::new(SchemaKind::String)),
            interval,
            cursors: HashMap::new(),
            waiting: VecDeque::new(),
            view: None,
        }
    }

    /// Returns the next page of documents, or an empty batch if none is ready.
    pub(super) async fn next(&mut self, timeout: Duration) -> Result<SourceBatch, ConnectorError> {
        if let Some(view) = self.view.take() {
            let action = format!("read {}", view.index);
            return self.read_page(view).await.map_err(|error| error.during(action));
        }
        if let Some(index) = self.waiting.pop_front() {
            let opened = self.open_pit(&index).await;
            self.view = opened.map_err(|error| error.during(format!("open a point in time on {index}")))?;
        } else if tokio::time::timeout(timeout, self.interval.tick()).await.is_ok() {
            let names = self.index_names().await;
            self.waiting = names.map_err(|error| error.during("list the indexes"))?;
        }
        Ok(SourceBatch::default())
    }

    async fn index_names(&self) -> Result<VecDeque<String>, RequestError> {
        let prefix = match &self.config.indexes {
            IndexSelection::Named(names) => return Ok(names.iter().cloned().collect()),
            IndexSelection::Beginning(prefix) => prefix,
        };
        let path = format!("/_cat/indices/{prefix}*?format=json&h=index&expand_wildcards=open");
        let answer = self.client.call(Method::GET, &path, None).await?;
        let names = answer.as_array().into_iter().flatten().filter_map(|index| index["index"].as_str());
        // Names that start with a dot belong to system indexes.
        let names = names.filter(|name| !name.starts_with('.') || prefix.starts_with('.'));
        Ok(names.map(str::to_owned).chain(self.data_streams(prefix).await?).collect())
    }

    /// Lists the data streams with a prefix; the listing of indexes has only their hidden backing indexes.
    async fn data_streams(&self, prefix: &str) -> Result<Vec<String>, RequestError> {
        let answer = match self.client.call(Method::GET, &format!("/_resolve/index/{prefix}*"), None).await {
            Err(error) if error.status() == Some(403) => {
                tracing::warn!(
                    prefix,
                    "skipping data streams: listing them requires the view_index_metadata privilege: {error}"
                );
                return Ok(Vec::new());
            }
            answer => answer?,
        };
        let names = answer["data_streams"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|stream| stream["name"].as_str());
        Ok(names.filter(|name| !name.starts_with('.')).map(str::to_owned).collect())
    }

    /// Opens a PIT on an index. Returns `None` if the index does not exist or the field is not mapped yet.
    async fn open_pit(&mut self, index: &str) -> Result<Option<PointInTime>, RequestError> {
        if !self.cursors.contains_key(index) {
            let Some(kind) = found(self.field_kind(index).await)?.flatten() else { return Ok(None) };
            let stored = self.offsets.get(&partition(index));
            let stored = stored.as_ref().and_then(|offset| offset.get("position")?.as_str());
            let cursor = Cursor::new(&self.config.field, kind, self.config.overlap, stored);
            self.cursors.insert(index.to_owned(), cursor);
        }
        let id = found(self.dialect.open_pit(&self.client, index).await)?;
        let query = self.cursors.get(index).map(Cursor::query);
        Ok(id.zip(query).map(|(id, query)| PointInTime { index: index.to_owned(), id, query, after: None }))
    }

    async fn field_kind(&self, index: &str) -> Result<Option<FieldKind>, RequestError> {
        let field = &self.config.field;
        let path = format!("/{index}/_field_caps?fields={field}");
        let answer = self.client.call(Method::GET, &path, None).await?;
        let kinds = answer["fields"][field].as_object();
        Ok(kinds.and_then(|kinds| kinds.keys().next()).map(|kind| FieldKind::of(kind)))
    }

    async fn read_page(&mut self, mut view: PointInTime) -> Result<SourceBatch, RequestError> {
        let Some(cursor) = self.cursors.get_mut(&view.index) else { return Ok(SourceBatch::default()) };
        let mut sort = vec![cursor.sort()];
        sort.extend(self.config.secondary_field.as_ref().map(|field| json!({ field: "asc" })));
        sort.push(json!({ self.dialect.tie_breaker(): "asc" }));
        let mut search = json!({
            "size": self.config.page_size, "pit": within(&view.id), "query": view.query, "sort": sort,
            "version": true, "seq_no_primary_term": true, "track_total_hits": false,
        });
        if let Some(after) = view.after.take() {
            search["search_after"] = after;
        }
        // Otherwise an unavailable shard would appear to be empty.
        let path = "/_search?allow_partial_search_results=false";
        let Some(mut answer) = found(self.client.send(Method::POST, path, &search).await)? else {
            // The PIT has expired. Reopen it and resume from the cursor.
            self.waiting.push_front(view.index);
            return Ok(SourceBatch::default());
        };
        let hits = match answer.pointer_mut("/hits/hits").map(Json::take) {
            Some(Json::Array(hits)) => hits,
            _ => Vec::new(),
        };
        let is_last = hits.len() < self.config.page_size;
        view.after = hits.last().map(|hit| hit["sort"].clone());
        if let Some(id) = answer["pit_id"].as_str() {
            id.clone_into(&mut view.id);
        }
        let new: Vec<Json> = hits.into_iter().filter(|hit| cursor.take(hit)).collect();
        cursor.forget();
        let position = cursor.position();
        let records: Vec<Record> = new.into_iter().map(|hit| self.record(&view.index, hit)).collect();
        let offset = position.filter(|_| !records.is_empty()).map(|position| SourceOffset {
            partition: Arc::new(partition(&view.index)),
            offset: OffsetMap::from_iter([("position".to_owned(), position.into())]),
        });
        self.view = Some(view);
        if is_last {
            self.close_pit().await;
        }
        Ok(SourceBatch { records, offsets: offset.into_iter().collect() })
    }

    fn record(&mut self, index: &str, mut hit: Json) -> Record {
        let mut taken = |name: &str| hit.get_mut(name).map_or(Json::Null, Json::take);
        let mut document = match taken("_source") {
            Json::Object(document) => document,
            _ => Map::new(),
        };
        let fields = [Some(&self.config.field), self.config.secondary_field.as_ref()];
        let values = fields.into_iter().flatten().map(|field| text_at(&document, field));
        let key = [index.to_owned()].into_iter().chain(values).collect::<Vec<_>>().join("_");
        document.insert("es-id".to_owned(), taken("_id"));
        document.insert("es-index".to_owned(), taken("_index"));
        let document = self.config.rules.apply(document);
        let value = self.documents.datum(&self.config.rules.name(index), &document);
        let topic = format!("{}{index}", self.config.topic_prefix);
        Record {
            key: Datum::new(Arc::clone(&self.key_schema), Value::from(key)),
            ..Record::new(topic.into(), value)
        }
    }

    /// Closes the PIT, which would otherwise expire after a few minutes.
    pub(super) async fn close_pit(&mut self) {
        if let Some(view) = self.view.take()
            && let Err(error) = self.dialect.close_pit(&self.client, &view.id).await
        {
            tracing::debug!(view.index, "cannot close the point in time, which will expire: {error}");
        }
    }
}

/// Maps a 404 to `None`.
fn found<T>(answer: Result<T, RequestError>) -> Result<Option<T>, RequestError> {
    match answer {
        Err(error) if error.status() == Some(404) => Ok(None),
        answer => answer.map(Some),
    }
}

fn partition(index: &str) -> OffsetMap {
    OffsetMap::from_iter([("index".to_owned(), index.into())])
}

/// Returns the value at a dot-separated path, or of a field with that literal name.
fn text_at(document: &Map<String, Json>, path: &str) -> String {
    let value = document.get(path).or_else(|| {
        let mut names = path.split('.');
        let first = document.get(names.next()?)?;
        names.try_fold(first, |value, name| value.get(name))
    });
    value.map_or_else(String::new, |value| value.as_str().map_or_else(|| value.to_string(), str::to_owned))
}
