//! Middleware that checks whether the caller may describe the server. Handlers authorize specific operations
//! themselves.

use std::sync::Arc;

use axum::extract::{FromRequestParts, Request, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use tidemill_access::{Operation, Resource};

use crate::server::{Caller, Instance};

impl<S: Sync> FromRequestParts<S> for Caller {
    type Rejection = StatusCode;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, StatusCode> {
        tidemill_http_server::Caller::from_request_parts(parts, state).await.map(Self::Client)
    }
}

/// Rejects a request whose caller may not describe the server.
pub(super) async fn check(
    State(instance): State<Arc<Instance>>,
    caller: Caller,
    request: Request,
    next: Next,
) -> Response {
    match instance.context.access.authorize(&caller, Operation::Describe, Resource::Server) {
        Ok(()) => next.run(request).await,
        Err(refused) => refused.into_response(),
    }
}
