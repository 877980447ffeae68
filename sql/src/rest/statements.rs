//! The handler for `/ksql`, which executes statements and returns their response entities.

use std::sync::Arc;

use axum::extract::State;
use axum::http::HeaderMap;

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
    let mut executed = blocking(move || instance.statements.execute_script(&request)).await?;
    if let Some(first) = executed.responses.first_mut() {
        first.add_warnings(executed.warnings.iter().cloned());
    }
    Ok(with_warnings(ok(&headers, &executed.responses)?, &executed.warnings))
}
