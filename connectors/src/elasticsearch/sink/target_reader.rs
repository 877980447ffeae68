//! Reads the sink's indexes for their comparison with its topics. A record and a document are equal if their JSON is,
//! apart from null fields and the order of fields.

use std::sync::Arc;
use std::time::Duration;

use reqwest::Method;
use serde_json::{Value as Json, json};
use tidemill_connect_api::{
    BoxFuture, ConfigProblem, ConnectorError, OpenTarget, Record, RowChange, TargetKind, TargetReader,
    TargetRow,
};

use super::change_rows::ChangeRows;
use super::config::SinkConfig;
use super::document::id_of;
use super::indexes::{PreparedIndexes, mappings};
use super::scroll::{Hit, Scroll};
use super::{keyless, mapping};
use crate::change_event::{DatumView, is_truncate};
use crate::elasticsearch::client::{RequestError, SearchClient};

/// The refresh of an index and its first page can take much longer than a write, and a comparison is not retried.
const MIN_READ_TIMEOUT: Duration = Duration::from_secs(60);

/// A client that compares one index at a time.
pub(super) struct IndexComparer {
    config: Arc<SinkConfig>,
    client: Arc<SearchClient>,
    indexes: PreparedIndexes,
    rows: ChangeRows,
    open: Option<OpenIndex>,
}

struct OpenIndex {
    name: String,
    raw_fields: Vec<Arc<str>>,
    is_keyless: bool,
    scroll: Scroll,
}

impl IndexComparer {
    pub(super) fn new(mut config: SinkConfig) -> Result<Self, ConfigProblem> {
        config.connection.read_timeout = config.connection.read_timeout.max(MIN_READ_TIMEOUT);
        let client = Arc::new(SearchClient::new(&config.connection)?);
        let config = Arc::new(config);
        let indexes = PreparedIndexes::new(Arc::clone(&client), Arc::clone(&config));
        Ok(Self { rows: ChangeRows::new(config.is_preset), config, client, indexes, open: None })
    }

    async fn open_index(&mut self, newest: &Record) -> Result<OpenTarget, ConnectorError> {
        let name = self.indexes.find(&newest.topic).await?;
        let found = match mappings(&self.client, &name).await {
            Err(RequestError::Refused { status: 404, .. }) => None,
            found => Some(found.map_err(|error| error.during(format!("read the mapping of {name}")))?),
        };
        let row =
            self.rows.unwrap(newest).map_or_else(|| newest.value.schema.clone(), |row| row.value.schema);
        let fields =
            row.iter().flat_map(|row| row.fields()).filter(|_| !self.indexes.is_owned(&newest.topic));
        let raw = fields.filter(|field| {
            found
                .as_ref()
                .is_some_and(|found| mapping::is_raw(&field.schema, &found["properties"][&*field.name]))
        });
        self.open = Some(OpenIndex {
            raw_fields: raw.map(|field| Arc::clone(&field.name)).collect(),
            is_keyless: keyless::is_row_change(newest, &self.config),
            scroll: Scroll::new(&name, true),
            name: name.clone(),
        });
        Ok(OpenTarget::new(name, self.config.documents.kind(&newest.topic), found.is_some()))
    }

    fn reduce(&mut self, record: &Record) -> Vec<RowChange> {
        let documents = &self.config.documents;
        let applies_deletes = documents.kind(&record.topic) == TargetKind::Table;
        if keyless::is_row_change(record, &self.config) {
            // The table has gained a key since.
            if self.open.as_ref().is_some_and(|open| !open.is_keyless) {
                return Vec::new();
            }
            let changes =
                keyless::row_changes(record, &mut self.rows, documents).unwrap_or_default().into_iter();
            return changes
                .map(|change| {
                    if change.is_added { RowChange::Add(change.hash) } else { RowChange::Remove(change.hash) }
                })
                .collect();
        }
        if is_truncate(record) {
            return Vec::from_iter(applies_deletes.then_some(RowChange::Clear));
        }
        let unwrapped = self.rows.unwrap(record);
        let row = unwrapped.as_ref().unwrap_or(record);
        let Ok(key) = id_of(&row.key) else { return Vec::new() };
        if row.value.value.is_null() {
            return Vec::from_iter(applies_deletes.then_some(RowChange::Delete(key)));
        }
        let raw_fields = self.open.as_ref().map_or(&[][..], |open| &open.raw_fields);
        let is_partial = DatumView::of(&row.value)
            .fields()
            .into_iter()
            .flatten()
            .any(|(_, field)| documents.placeholder.matches(field.value));
        let document = keyless::document(row, documents, raw_fields).filter(|_| !is_partial);
        vec![RowChange::Put { key, digest: document.as_ref().map(digest) }]
    }
}

fn digest(document: &Json) -> u64 {
    u64::from_str_radix(&keyless::row_hash(document)[..16], 16).unwrap_or_default()
}

impl TargetReader for IndexComparer {
    fn open<'a>(
        &'a mut self,
        newest: &'a Record,
        _last_target: Option<&'a str>,
    ) -> BoxFuture<'a, Result<OpenTarget, ConnectorError>> {
        Box::pin(self.open_index(newest))
    }

    fn changes<'a>(
        &'a mut self,
        records: &'a [Record],
    ) -> BoxFuture<'a, Result<Vec<RowChange>, ConnectorError>> {
        Box::pin(std::future::ready(Ok(records.iter().flat_map(|record| self.reduce(record)).collect())))
    }

    fn rows(&mut self) -> BoxFuture<'_, Result<Vec<TargetRow>, ConnectorError>> {
        Box::pin(async {
            let Some(open) = &mut self.open else { return Ok(Vec::new()) };
            let hits = open.scroll.next(&self.client).await?;
            let row = |hit: Hit| {
                let version = json!({ "_id": hit.id, "if_seq_no": hit.sequence_number, "if_primary_term": hit.primary_term });
                let key = if open.is_keyless { keyless::row_hash(&hit.source) } else { hit.id };
                TargetRow::new(key, digest(&hit.source), version.to_string())
            };
            Ok(hits.into_iter().map(row).collect())
        })
    }

    fn delete<'a>(&'a mut self, rows: &'a [TargetRow]) -> BoxFuture<'a, Result<(), ConnectorError>> {
        Box::pin(async {
            let Some(OpenIndex { name, .. }) = &self.open else { return Ok(()) };
            let action = format!("delete extra documents of {name}");
            let body: String = rows.iter().map(|row| format!("{{\"delete\":{}}}\n", row.version)).collect();
            let response =
                self.client.call(Method::POST, &format!("/{name}/_bulk"), Some(body.into_bytes())).await;
            let response = response.map_err(|error| error.during(&action))?;
            // A conflict means that the sink has written the document since.
            let mut items = response["items"].as_array().into_iter().flatten().map(|item| &item["delete"]);
            match items.find(|item| ![200, 404, 409].iter().any(|status| item["status"] == *status)) {
                Some(failed) => Err(ConnectorError::failed(action, failed["error"].to_string())),
                None => Ok(()),
            }
        })
    }
}
