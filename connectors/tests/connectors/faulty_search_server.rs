//! A mock Elasticsearch server with one index, which injects faults that a real server cannot produce on
//! demand.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Map, Value as Json, json};
use tidemill_environment::{Random, SeededRandom};
use tokio::runtime::Runtime;

/// Configuration of the mock.
pub(crate) struct Behaviour {
    pub(crate) version: &'static str,
    /// The required `Authorization` header, if any.
    pub(crate) authorization: Option<&'static str>,
    /// Whether requests fail.
    pub(crate) has_faults: bool,
    /// Delay after which some requests take effect, long after the client has timed out.
    pub(crate) lateness: Option<Duration>,
    /// How long a mapping update or a refresh takes.
    pub(crate) index_delay: Duration,
}

/// The running mock. It stops on drop.
pub(crate) struct FaultySearchServer {
    address: SocketAddr,
    index: Arc<Index>,
    _runtime: Runtime,
}

struct Index {
    behaviour: Behaviour,
    random: Mutex<SeededRandom>,
    /// How many requests have failed.
    failures: AtomicUsize,
    /// The ending of the IDs whose operations are rejected, if any.
    blocked: Mutex<Option<String>>,
    /// The `_meta` object of the mapping.
    meta: Mutex<Json>,
    /// Version and source by document ID. The source of a deleted document is `None`.
    documents: Mutex<BTreeMap<String, (i64, Option<Json>)>>,
}

impl FaultySearchServer {
    /// Starts a server; the same seed chooses the same faults.
    pub(crate) fn start(behaviour: Behaviour, seed: u64) -> Self {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let random = Mutex::new(SeededRandom::new(seed));
        let index = Arc::new(Index {
            behaviour,
            random,
            failures: AtomicUsize::new(0),
            blocked: Mutex::default(),
            meta: Mutex::default(),
            documents: Mutex::default(),
        });
        let router = Router::new().fallback(answer).with_state(Arc::clone(&index));
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        runtime.spawn(async move { axum::serve(listener, router).await });
        Self { address, index, _runtime: runtime }
    }

    /// Returns the server's URL.
    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Returns how many requests have failed, at least in part.
    pub(crate) fn failures(&self) -> usize {
        self.index.failures.load(Ordering::Relaxed)
    }

    /// Rejects the operations on IDs with this ending from now on, as an overloaded shard does.
    pub(crate) fn block(&self, ending: Option<&str>) {
        *self.index.blocked.lock().unwrap() = ending.map(str::to_owned);
    }

    /// Returns the documents by their ids, as one object.
    pub(crate) fn documents(&self) -> Json {
        let documents = self.index.documents.lock().unwrap();
        let present =
            documents.iter().filter_map(|(id, (_, document))| Some((id.clone(), document.clone()?)));
        Json::Object(present.collect())
    }
}

async fn answer(
    State(index): State<Arc<Index>>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let given = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    if index.behaviour.authorization.is_some_and(|expected| given != Some(expected)) {
        let error = json!({ "type": "security_exception", "reason": "unable to authenticate" });
        return (StatusCode::UNAUTHORIZED, json!({ "error": error }).to_string()).into_response();
    }
    match uri.path() {
        "/" => json!({ "version": { "number": index.behaviour.version } }).to_string().into_response(),
        "/_bulk" => index.bulk(&body).await,
        path if path.ends_with("/_mget") => index.versions(&body).to_string().into_response(),
        path if path.ends_with("/_refresh") => {
            tokio::time::sleep(index.behaviour.index_delay).await;
            json!({ "_shards": { "failed": 0 } }).to_string().into_response()
        }
        // A search finds nothing.
        path if path.contains("/_search") => {
            json!({ "_shards": { "failed": 0 }, "hits": { "hits": [] } }).to_string().into_response()
        }
        // Every index exists and has a mapping.
        _ => {
            if method == Method::PUT {
                tokio::time::sleep(index.behaviour.index_delay).await;
            }
            index.mapping(&body).to_string().into_response()
        }
    }
}

impl Index {
    fn chance(&self, bound: u64) -> u64 {
        if self.behaviour.has_faults { self.random.lock().unwrap().below(bound) } else { bound - 1 }
    }

    /// Returns the mapping, after storing the `_meta` object of a request that has one.
    fn mapping(&self, body: &[u8]) -> Json {
        let mut request: Json = serde_json::from_slice(body).unwrap_or_default();
        let mut meta = self.meta.lock().unwrap();
        if request["_meta"].is_object() {
            *meta = request["_meta"].take();
        }
        json!({ "any": { "mappings": { "_meta": *meta, "properties": { "n": {} } } } })
    }

    fn versions(&self, body: &[u8]) -> Json {
        let request: Json = serde_json::from_slice(body).unwrap();
        let documents = self.documents.lock().unwrap();
        let version = |id: &Json| match documents.get(id.as_str().unwrap()) {
            Some((version, Some(_))) => json!({ "found": true, "_version": version }),
            _ => json!({ "found": false }),
        };
        json!({ "docs": Json::from_iter(request["ids"].as_array().unwrap().iter().map(version)) })
    }

    async fn bulk(&self, body: &[u8]) -> Response {
        // Half of all requests fail. With more, the retry backoff occasionally grows to minutes.
        let fault = self.chance(16);
        self.failures.fetch_add(usize::from(fault < 8), Ordering::Relaxed);
        let status = match fault {
            0 => Some(StatusCode::TOO_MANY_REQUESTS),
            1 => Some(StatusCode::INTERNAL_SERVER_ERROR),
            2 => Some(StatusCode::SERVICE_UNAVAILABLE),
            _ => None,
        };
        if let Some(status) = status {
            return (status, "no").into_response();
        }
        if let (3, Some(lateness)) = (fault, self.behaviour.lateness) {
            tokio::time::sleep(lateness).await;
        }
        let answer = json!({ "items": self.apply(body, fault == 4 || fault == 5) }).to_string();
        match fault {
            6 => "<html>".into_response(),
            // A truncated response: the client cannot tell which operations were applied.
            7 => {
                let start = Body::from(answer[..answer.len() / 2].to_owned()).into_data_stream();
                let length = [(header::CONTENT_LENGTH, answer.len().to_string())];
                (length, Body::from_stream(start)).into_response()
            }
            _ => answer.into_response(),
        }
    }

    /// Applies a bulk request, or a random subset of it, and returns the result of each operation.
    fn apply(&self, body: &[u8], in_part: bool) -> Vec<Json> {
        let mut lines = body.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        let mut items = Vec::new();
        while let Some(line) = lines.next() {
            let action: Map<String, Json> = serde_json::from_slice(line).unwrap();
            let (name, place) = action.iter().next().unwrap();
            let document =
                (name != "delete").then(|| serde_json::from_slice::<Json>(lines.next().unwrap()).unwrap());
            let status = if in_part && self.chance(2) == 0 { 429 } else { self.write(name, place, document) };
            items.push(json!({ name: { "status": status } }));
        }
        items
    }

    fn write(&self, action: &str, place: &Json, document: Option<Json>) -> u16 {
        let id = place["_id"].as_str().unwrap();
        if self.blocked.lock().unwrap().as_ref().is_some_and(|ending| id.ends_with(ending)) {
            self.failures.fetch_add(1, Ordering::Relaxed);
            return 429;
        }
        let mut documents = self.documents.lock().unwrap();
        let stored = documents.entry(id.to_owned()).or_insert((-1, None));
        let version = place["version"].as_i64().unwrap_or(stored.0 + 1);
        if version <= stored.0 {
            return 409;
        }
        let document = match (action, document) {
            ("update", Some(change)) => {
                let mut merged = stored.1.take().unwrap_or_else(|| json!({}));
                merged.as_object_mut().unwrap().extend(change["doc"].as_object().unwrap().clone());
                Some(merged)
            }
            (_, document) => document,
        };
        *stored = (version, document);
        200
    }
}
