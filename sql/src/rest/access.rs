//! Middleware that checks whether the caller may describe the server. Handlers authorize specific operations
//! themselves.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{HeaderMap, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use tidemill_access::{Operation, Resource};

use crate::server::{Caller, Instance};

/// Returns the caller that the `Authorization` header identifies.
pub(super) fn caller(headers: &HeaderMap) -> Caller {
    let authorization = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    Caller::Client(authorization.map(str::to_owned))
}

/// Rejects a request whose caller may not describe the server.
pub(super) async fn check(State(instance): State<Arc<Instance>>, request: Request, next: Next) -> Response {
    match instance.context.access.authorize(&caller(request.headers()), Operation::Describe, Resource::Server)
    {
        Ok(()) => next.run(request).await,
        Err(refused) => refused.into_response(),
    }
}
