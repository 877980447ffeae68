//! Authorization of REST requests. Every request is authorized before it is handled or forwarded; the
//! receiving worker authorizes a forwarded request again.

use std::sync::Arc;

use axum::RequestExt;
use axum::extract::{FromRequest, RawPathParams, Request, State};
use axum::http::Method;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde_json::Value as Json;
use tidemill_access::{Access, Denial, Operation, Resource};
use tidemill_connect_api::Config;
use tidemill_http_server::Caller;

use super::connectors::name_in;
use super::response::ErrorResponse;
use super::{resource_access, topic_access};
use crate::plugins::with_defaults;
use crate::worker::Herder;

/// Middleware that rejects unauthorized requests with 403.
pub(super) async fn check(
    State(herder): State<Arc<Herder>>,
    caller: Caller,
    mut request: Request,
    next: Next,
) -> Response {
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
    let operation = if changes || super::verification::is_path(request.uri().path()) {
        Operation::Alter
    } else {
        Operation::Describe
    };
    let resource = connector.as_deref().map_or(Resource::Server, Resource::Connector);
    match authorize(&herder, &caller, operation, resource) {
        Ok(()) => next.run(request).await,
        Err(refused) => refused.into_response(),
    }
}

/// Returns whether the caller may see a connector in listings.
pub(super) fn may_describe(herder: &Herder, caller: &Caller, connector: &str) -> bool {
    let operation = Operation::Describe;
    let resource = Resource::Connector(connector);
    caller.may_describe(&server_name(herder), resource)
        && herder
            .authorizer
            .check(&Access { authorization: caller.authorization(), operation, resource })
            .is_ok()
}

/// Checks that the caller may use the topics, subjects and files of a new configuration, and logs the caller as the connector's owner.
pub(super) fn authorize_config(
    herder: &Herder,
    caller: &Caller,
    config: &Config,
) -> Result<(), ErrorResponse> {
    authorize_topics(herder, caller, config)?;
    authorize_resources(herder, caller, config)?;
    let principal = caller.permissions().identity().principal();
    let name = config.get("name");
    tracing::info!(target: "tidemill::authorizer", ?principal, connector = ?name, "authorized a connector configuration");
    Ok(())
}

/// Checks that the caller may use the subjects and files of a configuration. Even its validation reads the files.
pub(super) fn authorize_resources(
    herder: &Herder,
    caller: &Caller,
    config: &Config,
) -> Result<(), ErrorResponse> {
    let forbidden = |denial: Denial| ErrorResponse::forbidden(denial.to_string());
    resource_access::check_files(caller.permissions(), config).map_err(forbidden)?;
    if !herder.is_sink(config) {
        resource_access::check_subjects(caller.permissions(), config, herder.config()).map_err(forbidden)?;
    }
    Ok(())
}

/// Checks that the caller may use the topics of a configuration.
pub(super) fn authorize_topics(
    herder: &Herder,
    caller: &Caller,
    config: &Config,
) -> Result<(), ErrorResponse> {
    // Validation rejects an unknown class.
    let Some(connector) = config.get("connector.class").and_then(|class| herder.plugins().find(class)) else {
        return Ok(());
    };
    let config = with_defaults(connector.as_ref(), config);
    let checked = topic_access::check(caller.permissions(), connector.as_ref(), &config);
    checked.map_err(|denial| ErrorResponse::forbidden(denial.to_string()))
}

fn authorize(
    herder: &Herder,
    caller: &Caller,
    operation: Operation,
    resource: Resource<'_>,
) -> Result<(), ErrorResponse> {
    let checked = caller.authorize(&herder.authorizer, &server_name(herder), operation, resource);
    checked.map_err(ErrorResponse::forbidden)
}

/// Returns the group name that stands for this Connect cluster in ACLs.
fn server_name(herder: &Herder) -> String {
    format!("tidemill:connect:{}", herder.config().identity())
}
