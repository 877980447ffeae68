//! A fake Connect worker. It stores connectors and reports each as running with one task.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::State;
use axum::http::{Method, StatusCode, Uri};
use serde_json::{Value as Json, json};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

/// The configurations of connectors, by name.
type Connectors = Arc<Mutex<BTreeMap<String, Json>>>;

pub(crate) struct Worker {
    pub(crate) url: String,
    /// Dropping it stops the worker.
    _runtime: Runtime,
}

impl Worker {
    pub(crate) fn start() -> Self {
        let runtime = Runtime::new().unwrap();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let router = Router::new().fallback(answer).with_state(Connectors::default());
        runtime.spawn(async move { axum::serve(listener, router).await.unwrap() });
        Self { url, _runtime: runtime }
    }
}

async fn answer(
    State(connectors): State<Connectors>,
    method: Method,
    uri: Uri,
    body: String,
) -> (StatusCode, String) {
    let mut connectors = connectors.lock().unwrap();
    let body: Json = serde_json::from_str(&body).unwrap_or_default();
    let path: Vec<&str> = uri.path().trim_matches('/').split('/').collect();
    let answer = match (method.as_str(), &path[..]) {
        ("GET", ["connectors"]) if uri.query().is_some() => {
            let all = connectors.iter().map(|(name, config)| {
                (name.clone(), json!({ "info": info(name, config), "status": status(name) }))
            });
            Json::Object(all.collect())
        }
        ("GET", ["connectors"]) => json!(connectors.keys().collect::<Vec<_>>()),
        ("POST", ["connectors"]) => {
            let name = body["name"].as_str().unwrap();
            connectors.insert(name.to_owned(), body["config"].clone());
            info(name, &body["config"])
        }
        ("PUT", ["connector-plugins", "Garbled", "config", "validate"]) => json!({ "configs": 7 }),
        ("PUT", ["connector-plugins", _, "config", "validate"]) => {
            // A Java plugin reports an exception without a message as null.
            let errors = if body["topics"].is_null() { json!([null, "no topics"]) } else { json!([]) };
            json!({ "configs": [{ "value": { "name": "topics", "errors": errors } }] })
        }
        ("GET", ["connector-plugins"]) => json!([{ "class": "X", "type": "source", "version": "1" }]),
        ("GET", ["connectors", name, rest @ ..]) if connectors.contains_key(*name) => match rest {
            ["status"] => status(name),
            ["topics"] => json!({ *name: { "topics": ["flights"] } }),
            _ => info(name, &connectors[*name]),
        },
        ("DELETE", ["connectors", name]) if connectors.remove(*name).is_some() => Json::Null,
        _ => {
            let message = json!({ "error_code": 404, "message": format!("{} is not there", uri.path()) });
            return (StatusCode::NOT_FOUND, message.to_string());
        }
    };
    (StatusCode::OK, answer.to_string())
}

fn info(name: &str, config: &Json) -> Json {
    json!({ "name": name, "config": config, "tasks": [{ "connector": name, "task": 0 }], "type": "source" })
}

fn status(name: &str) -> Json {
    let running = |id: i32| json!({ "id": id, "state": "RUNNING", "worker_id": "w" });
    json!({ "name": name, "connector": running(0), "tasks": [running(0)], "type": "source" })
}
