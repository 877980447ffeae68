//! Authorization of REST requests. Every request is authorized before it is handled or forwarded; the
//! receiving worker authorizes a forwarded request again.

use std::sync::Arc;

use axum::RequestExt;
use axum::extract::{FromRequest, RawPathParams, Request, State};
use axum::http::{HeaderMap, Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde_json::Value as Json;
use tidemill_access::{Access, Operation, Resource};

use super::connectors::name_in;
use super::response::ErrorResponse;
use crate::worker::Herder;

/// Middleware that rejects unauthorized requests with 403.
pub(super) async fn check(State(herder): State<Arc<Herder>>, mut request: Request, next: Next) -> Response {
    let changes = !matches!(*request.method(), Method::GET | Method::HEAD);
    let params = request.extract_parts::<RawPathParams>().await.ok();
    let named = params.as_ref().and_then(|params| params.iter().find(|(key, _)| *key == "name"));
    let mut connector = named.map(|(_, name)| name.to_owned());
    if connector.is_none() && changes && request.uri().path().starts_with("/connector") {
        // The connector does not exist yet, so its name is in the request body.
        let (head, body) = request.into_parts();
        let text = match String::from_request(Request::from_parts(head.clone(), body), &()).await {
            Ok(text) => text,
            Err(unreadable) => return unreadable.into_response(),
        };
        let json: Json = serde_json::from_str(&text).unwrap_or_default();
        connector = Some(name_in(&json).to_owned()).filter(|name| !name.is_empty());
        request = Request::from_parts(head, text.into());
    }
    let operation = if changes { Operation::Alter } else { Operation::Describe };
    let resource = connector.as_deref().map_or(Resource::Server, Resource::Connector);
    match authorize(&herder, request.headers(), operation, resource) {
        Ok(()) => next.run(request).await,
        Err(refused) => refused.into_response(),
    }
}

/// Returns whether the caller with these headers may see a connector in listings.
pub(super) fn may_describe(herder: &Herder, headers: &HeaderMap, connector: &str) -> bool {
    authorize(herder, headers, Operation::Describe, Resource::Connector(connector)).is_ok()
}

fn authorize(
    herder: &Herder,
    headers: &HeaderMap,
    operation: Operation,
    resource: Resource<'_>,
) -> Result<(), ErrorResponse> {
    let authorization = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    let checked = herder.authorizer.check(&Access { authorization, operation, resource });
    checked.map_err(ErrorResponse::forbidden)
}
