//! The handler for `/ksql`, which executes statements and returns their response entities.

use std::sync::Arc;

use axum::extract::State;
use axum::http::HeaderMap;
use serde_json::{Value as Json, json};

use super::response::{HandlerResult, ok, with_warnings};
use crate::server::{Caller, Instance, Request, blocking};

pub(super) async fn execute(
    State(instance): State<Arc<Instance>>,
    caller: Caller,
    headers: HeaderMap,
    body: String,
) -> HandlerResult {
    // Dropped with this future when the client disconnects.
    let client_token = Arc::new(());
    let request =
        Request { client_token: Some(Arc::downgrade(&client_token)), ..Request::read(&body, caller)? };
    let mut executed = blocking(move || instance.statements.execute(&request)).await?;
    if let Some(Json::Array(listed)) =
        executed.entities.first_mut().and_then(|first| first.get_mut("warnings"))
    {
        listed.extend(executed.warnings.iter().map(|warning| json!({ "message": warning })));
    }
    Ok(with_warnings(ok(&headers, &Json::Array(executed.entities))?, &executed.warnings))
}
