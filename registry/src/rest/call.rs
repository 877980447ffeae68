//! One request: its parameters, its authorization and its response.
//!
//! For ACLs, the registry is the group `schema-registry`, and a subject is the group `schema-registry/<subject>`.
//! Reading needs `DescribeConfigs`, and changing needs `AlterConfigs`.

use std::collections::HashMap;
use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{FromRequest, FromRequestParts, Path, Request};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};
use tidemill_access::{AclOperation, Operation, ResourceType};
use tidemill_http_server::Caller;

use crate::config::RegistryRules;
use crate::error::ApiError;
use crate::state::{LATEST, RegistryState, check_subject};
use crate::store::Store;

const CONTENT_TYPE: [(header::HeaderName, &str); 1] =
    [(header::CONTENT_TYPE, "application/vnd.schemaregistry.v1+json")];

pub(crate) struct RestState {
    pub(crate) store: Store,
    pub(crate) rules: RegistryRules,
    /// The group name that stands for the registry in ACLs.
    pub(crate) name: String,
}

pub(super) type Handler = fn(&RestCall) -> Result<Json, ApiError>;

pub(super) struct RestCall {
    pub(super) service: Arc<RestState>,
    /// The pattern of the route.
    pub(super) route: &'static str,
    caller: Caller,
    path: HashMap<String, String>,
    query: HashMap<String, String>,
    body: Bytes,
}

pub(super) fn respond(outcome: Result<Json, ApiError>) -> Response {
    let error = match outcome {
        Ok(body) => return (CONTENT_TYPE, body.to_string()).into_response(),
        Err(error) => error,
    };
    let code = error.code();
    let status =
        StatusCode::from_u16(if code < 1_000 { code } else { code / 100 }).unwrap_or(StatusCode::BAD_REQUEST);
    if status.is_server_error() {
        tracing::warn!(%error, "a request to the registry failed");
    }
    (status, CONTENT_TYPE, json!({ "error_code": code, "message": error.to_string() }).to_string())
        .into_response()
}

impl FromRequest<Arc<RestState>> for RestCall {
    type Rejection = Response;

    async fn from_request(request: Request, service: &Arc<RestState>) -> Result<Self, Response> {
        let (mut parts, body) = request.into_parts();
        let caller =
            Caller::from_request_parts(&mut parts, service).await.map_err(IntoResponse::into_response)?;
        let path = Path::from_request_parts(&mut parts, service).await;
        let Path(path) = path.map_err(|error| respond(Err(ApiError::BadRequest(error.body_text()))))?;
        let query =
            form_urlencoded::parse(parts.uri.query().unwrap_or_default().as_bytes()).into_owned().collect();
        let body = Bytes::from_request(Request::from_parts(parts, body), service).await.map_err(|error| {
            respond(Err(match error.status() {
                StatusCode::PAYLOAD_TOO_LARGE => {
                    ApiError::TooLarge(format!("the request exceeds {} bytes", super::MAX_BODY_BYTES))
                }
                _ => ApiError::BadRequest(error.body_text()),
            }))
        })?;
        Ok(Self { service: Arc::clone(service), route: "", caller, path, query, body })
    }
}

fn acl_operation(operation: Operation) -> AclOperation {
    if operation == Operation::Describe { AclOperation::DescribeConfigs } else { AclOperation::AlterConfigs }
}

impl RestCall {
    /// Runs a handler on a thread that may block. A route that ends in `/schema` returns only the schema's text.
    pub(super) async fn run(mut self, route: &'static str, handler: Handler) -> Response {
        self.route = route;
        let is_text = self.route.ends_with("/schema");
        // Consumers can fetch known schemas even while all threads wait for the cluster.
        let is_known = |state: &RegistryState| {
            self.id(state).is_ok_and(|id| super::schemas::is_readable(&self, state, id))
        };
        let is_cached = ["/schemas/ids/{id}", "/schemas/guids/{guid}", "/schemas/guids/{guid}/ids"]
            .contains(&route)
            && self.parameter("format").is_none()
            && is_known(&self.service.store.cached());
        let outcome = match is_cached {
            true => handler(&self),
            false => tokio::task::spawn_blocking(move || handler(&self))
                .await
                .unwrap_or_else(|error| Err(ApiError::Store(error.to_string()))),
        };
        match outcome {
            Ok(body) if is_text => {
                (CONTENT_TYPE, body["schema"].as_str().unwrap_or_default().to_owned()).into_response()
            }
            outcome => respond(outcome),
        }
    }

    fn resource(&self, subject: Option<&str>) -> String {
        subject
            .map_or_else(|| self.service.name.clone(), |subject| format!("{}/{subject}", self.service.name))
    }

    /// Checks that the caller may describe or alter a subject, or the registry.
    pub(super) fn authorize(&self, subject: Option<&str>, operation: Operation) -> Result<(), ApiError> {
        let checked = self.caller.permissions().check(
            acl_operation(operation),
            ResourceType::Group,
            &self.resource(subject),
        );
        checked.map_err(|denial| ApiError::Denied(denial.to_string()))
    }

    /// Returns whether a subject may appear in a listing.
    pub(super) fn may_describe(&self, subject: &str) -> bool {
        self.caller.permissions().allows(
            AclOperation::DescribeConfigs,
            ResourceType::Group,
            &self.resource(Some(subject)),
        )
    }

    /// Returns the subject in the path, if the route has one, and authorizes the operation on it or on the registry.
    pub(super) fn scope(&self, operation: Operation) -> Result<Option<&str>, ApiError> {
        let subject = self.path.get("subject").map(|subject| subject.strip_prefix(":.:").unwrap_or(subject));
        subject.into_iter().try_for_each(check_subject)?;
        self.authorize(subject, operation).map(|()| subject)
    }

    /// Returns the subject in the path, or the subject for which it is an alias, and authorizes the operation on both.
    pub(super) fn subject<'a>(
        &'a self,
        state: &'a RegistryState,
        operation: Operation,
    ) -> Result<&'a str, ApiError> {
        let subject = crate::settings::aliased(state, self.scope(operation)?.unwrap_or_default());
        self.authorize(Some(subject), operation).map(|()| subject)
    }

    /// Returns the id in the path, or that of the GUID in the path.
    pub(super) fn id(&self, state: &RegistryState) -> Result<i32, ApiError> {
        let id = match self.path.get("guid") {
            Some(guid) => guid.parse().ok().and_then(|guid| state.id_with_guid(guid)),
            None => self.path.get("id").and_then(|id| id.parse().ok()),
        };
        id.ok_or(ApiError::NoSchema)
    }

    /// Returns the version in the path, if the route has one.
    pub(super) fn version(&self) -> Result<Option<i32>, ApiError> {
        let parse = |text: &String| {
            let number = if text.eq_ignore_ascii_case("latest") { Some(LATEST) } else { text.parse().ok() };
            number
                .filter(|number| *number > 0 || *number == LATEST)
                .ok_or_else(|| ApiError::InvalidVersion(text.clone()))
        };
        self.path.get("version").map(parse).transpose()
    }

    pub(super) fn parameter(&self, name: &str) -> Option<&str> {
        self.query.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    pub(super) fn flag(&self, name: &str) -> bool {
        self.parameter(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Returns whether the parameters `deleted` and `deletedOnly` select an item.
    pub(super) fn selects(&self, is_deleted: bool) -> bool {
        if self.flag("deletedOnly") || self.flag("deleted_only") {
            is_deleted
        } else {
            !is_deleted || self.flag("deleted")
        }
    }

    /// Returns whether `subjectPrefix` and the caller's ACLs select a subject.
    pub(super) fn lists(&self, subject: &str) -> bool {
        let prefix = self.parameter("subjectPrefix").unwrap_or_default();
        let prefix = [":*:", ":.:"].iter().find_map(|context| prefix.strip_prefix(context)).unwrap_or(prefix);
        subject.starts_with(prefix) && self.may_describe(subject)
    }

    /// Applies the parameters `offset` and `limit`.
    pub(super) fn paged<T>(&self, items: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
        let number = |name| self.parameter(name).and_then(|text| text.parse::<usize>().ok());
        items.into_iter().skip(number("offset").unwrap_or(0)).take(number("limit").unwrap_or(usize::MAX))
    }

    pub(super) fn body<T: DeserializeOwned>(&self) -> Result<T, ApiError> {
        serde_json::from_slice(&self.body).map_err(|error| ApiError::BadRequest(error.to_string()))
    }
}
