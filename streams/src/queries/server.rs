//! The HTTP server for interactive queries and metrics.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::mpsc::sync_channel;

use axum::extract::{Path, RawPathParams, RawQuery, Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{RequestExt, Router};
use tidemill_access::{Operation, Resource};
use tidemill_http_server::{Caller, RunningServer, without_delay};
use tidemill_recovery::{Recoverable, Recovery};

use super::finder::{EMPTY_KEY, Finder, QueryError, write_response};
use super::peer::NO_SUCH_KEY;
use super::ranges::read_page_query;
use crate::async_runtime::{async_runtime, unblock};
use crate::runtime::{Application, MetricsCollector};
use crate::state::{KeySpan, StateError};

/// The content type of OpenMetrics 1.0, which Prometheus requests.
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The maximum number of windows or sessions in one response.
pub(super) const MAX_ENTRIES: usize = 1_000;

/// Serves interactive queries over HTTP until it is dropped. Set `application.server` to its address. To use your own server
/// instead, mount [`Application::query_router`].
///
/// ```text
/// GET /stores/counts/text/tide                   the value of a string key, from any instance
/// GET /stores/counts/hex/74696465                the same for any serialized key
/// GET /stores/by-hour/text/tide?from=0&to=99     its windows that start, or sessions that end, within these milliseconds
/// GET /hosts                                     the instances of the application and their tasks
/// GET /metrics                                   the Prometheus metrics of this instance
/// ```
///
/// A response is JSON: `{"partition":1,"entries":[{"timestamp":17,"value":"<hexadecimal>"}]}`. Windows and
/// sessions also have `start` and `end`; `limit` caps their number, at most 1000. The server rejects foreign
/// web origins (see `access.control.allow.origin`).
///
/// It uses TLS if `listeners.https.ssl.keystore.location` is set. With `authentication.method`, a caller needs `Read` on a
/// store's changelog topic, and `DescribeConfigs` on the group `tidemill:streams:<application.id>` for the other routes.
pub struct QueryServer {
    address: SocketAddr,
    /// Dropping it stops the server.
    _server: RunningServer,
}

impl QueryServer {
    /// Starts serving `application` on `listen`, a `host:port`. Port 0 picks a free port.
    ///
    /// # Errors
    /// If the address cannot be bound, or if authentication is enabled and the cluster's ACLs cannot be read.
    pub fn start(application: &Application, listen: &str) -> io::Result<Self> {
        let runtime = async_runtime()?;
        let listener = TcpListener::bind(listen)?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        let entered = runtime.enter();
        let listener = tokio::net::TcpListener::from_std(listener)?;
        drop(entered);
        let http = application.finder().http.clone().allowing_host(listen);
        let router = routes(application);
        // The caller may itself be on a runtime's thread, where `block_on` would panic.
        let (started, result) = sync_channel(1);
        runtime
            .spawn(async move { drop(started.send(http.serve(without_delay(listener), router, 0).await)) });
        let server = result.recv().map_err(io::Error::other)?.map_err(io::Error::other)?;
        Ok(Self { address, _server: server })
    }

    /// Returns the bound address.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

/// Returns the routes, which expect a [`Caller`] in each request.
pub(super) fn routes(application: &Application) -> Router {
    let collector = application.metrics_collector();
    let id: Arc<str> = collector.application_id.as_str().into();
    Router::new()
        .route("/stores/{store}/{form}/{key}", get(value))
        .route("/stores/{store}/range", get(page))
        .route("/hosts", get(hosts))
        .with_state(application.finder())
        .merge(Router::new().route("/metrics", get(metrics)).with_state(collector))
        .layer(from_fn_with_state(id, authorize))
}

/// The query string parameters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Parameters {
    partition: Option<i32>,
    min_ms: i64,
    last_ms: i64,
    limit: usize,
}

impl Parameters {
    /// Parses `name=number&name=number`; the error is the invalid parameter.
    fn read(query: &str) -> Result<Self, &str> {
        let mut read = Self { partition: None, min_ms: 0, last_ms: i64::MAX, limit: MAX_ENTRIES };
        for part in query.split('&').filter(|part| !part.is_empty()) {
            let (name, value) = part.split_once('=').ok_or(part)?;
            let number: i64 = value.parse().map_err(|_| part)?;
            match name {
                "partition" => read.partition = Some(i32::try_from(number).map_err(|_| part)?),
                "from" => read.min_ms = number,
                "to" => read.last_ms = number,
                "limit" => read.limit = usize::try_from(number).map_err(|_| part)?.min(MAX_ENTRIES),
                _ => return Err(part),
            }
        }
        Ok(read)
    }
}

/// Middleware that rejects unauthorized requests with 403.
async fn authorize(
    State(application_id): State<Arc<str>>,
    caller: Caller,
    mut request: Request,
    next: Next,
) -> Response {
    let server = format!("tidemill:streams:{application_id}");
    let parameters = request.extract_parts::<RawPathParams>().await.ok();
    let allowed =
        match parameters.as_ref().and_then(|parameters| parameters.iter().find(|(name, _)| *name == "store"))
        {
            Some((_, store)) => caller.check(
                &server,
                Operation::Read,
                Resource::Topic(&format!("{application_id}-{store}-changelog")),
            ),
            None => caller.check(&server, Operation::Describe, Resource::Server),
        };
    match allowed {
        Ok(()) => next.run(request).await,
        Err(denial) => (StatusCode::FORBIDDEN, format!("{denial}\n")).into_response(),
    }
}

async fn value(
    caller: Caller,
    State(finder): State<Arc<Finder>>,
    Path((store, form, key)): Path<(String, String, String)>,
    RawQuery(query): RawQuery,
) -> impl IntoResponse {
    let key = match form.as_str() {
        "text" => Some(key.into_bytes()),
        "hex" if key == EMPTY_KEY => Some(Vec::new()),
        "hex" => hex::decode(&key).ok(),
        _ => None,
    };
    let Some(key) = key else {
        return (
            StatusCode::BAD_REQUEST,
            "invalid key: use text/KEY, or hex/KEY in hexadecimal\n".to_owned(),
        );
    };
    let parameters = match Parameters::read(query.as_deref().unwrap_or_default()) {
        Ok(parameters) => parameters,
        Err(parameter) => {
            let known = "expected partition, from, to or limit with an integer value";
            return (StatusCode::BAD_REQUEST, format!("invalid parameter {parameter}: {known}\n"));
        }
    };
    let find = move || {
        let Parameters { partition, min_ms, last_ms, limit } = parameters;
        let span = KeySpan { key: &key, min_ms, last_ms, limit };
        match partition {
            // A forwarded request names the partition and is not forwarded again.
            Some(partition) => finder.find_here(&store, &span, partition),
            None => finder.find(&store, &span, &key, Some(&caller)),
        }
    };
    // The lookup blocks on RocksDB or on another instance.
    match tokio::task::spawn_blocking(find).await {
        Ok(Ok(found)) if found.entries.is_empty() => (StatusCode::NOT_FOUND, NO_SUCH_KEY.to_owned()),
        Ok(Ok(found)) => (StatusCode::OK, write_response(&found)),
        Ok(Err(error)) => (status_of(&error), format!("{error}\n")),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")),
    }
}

async fn page(
    State(finder): State<Arc<Finder>>,
    Path(store): Path<String>,
    RawQuery(query): RawQuery,
) -> impl IntoResponse {
    let Some((partition, range)) = read_page_query(query.as_deref().unwrap_or_default()) else {
        let expected = "expected partition=N, and optionally min and end in hexadecimal and limit=N";
        return (StatusCode::BAD_REQUEST, format!("invalid parameters: {expected}\n"));
    };
    match unblock(move || finder.page_here(&store, partition, &range)).await.map_err(QueryError::from) {
        Ok(page) => (StatusCode::OK, serde_json::json!(page).to_string()),
        Err(error) => (status_of(&error), format!("{error}\n")),
    }
}

fn status_of(error: &QueryError) -> StatusCode {
    match error {
        QueryError::State(StateError::UnknownStore { .. }) => StatusCode::NOT_FOUND,
        error if error.recovery() == Recovery::Retry => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

async fn metrics(State(collector): State<Arc<MetricsCollector>>) -> impl IntoResponse {
    // Reading RocksDB properties blocks.
    match tokio::task::spawn_blocking(move || collector.render()).await {
        Ok(Ok(text)) => Ok(([(header::CONTENT_TYPE, OPEN_METRICS)], text)),
        _ => Err((StatusCode::INTERNAL_SERVER_ERROR, "cannot write metrics\n")),
    }
}

async fn hosts(State(finder): State<Arc<Finder>>) -> impl IntoResponse {
    let names = |tasks: &[crate::TaskId]| tasks.iter().map(ToString::to_string).collect::<Vec<_>>();
    let hosts = finder.locations().hosts().into_iter().map(|host| {
        serde_json::json!({
            "endpoint": host.endpoint,
            "active": names(&host.active),
            "standby": names(&host.standby),
        })
    });
    serde_json::Value::from_iter(hosts).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_parameter_is_reported() {
        let all = Parameters { partition: None, min_ms: 0, last_ms: i64::MAX, limit: MAX_ENTRIES };
        assert_eq!(Parameters::read(""), Ok(all));
        let some = Parameters { partition: Some(2), min_ms: 5, last_ms: 9, limit: 3 };
        assert_eq!(Parameters::read("partition=2&from=5&to=9&limit=3"), Ok(some));
        assert_eq!(Parameters::read("limit=1000000"), Ok(all));
        for wrong in ["from=soon", "until=5", "limit=-1", "7"] {
            assert_eq!(Parameters::read(&format!("to=9&{wrong}")), Err(wrong));
        }
    }
}
