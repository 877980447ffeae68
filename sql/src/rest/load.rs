//! The handler for `/load`, which writes one part of a file to a stream or table.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::State;
use axum::http::HeaderMap;
use tidemill_sql_core::Dialect;
use tidemill_sql_core::exact::type_name;
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::Column;
use tidemill_sql_files::load::TargetColumn;

use super::response::{HandlerResult, ok};
use crate::responses::{LoadRequest, LoadResponse};
use crate::server::{Caller, Instance, Request, RequestError, blocking, set_property};

pub(super) async fn load(
    State(instance): State<Arc<Instance>>,
    caller: Caller,
    headers: HeaderMap,
    body: Bytes,
) -> HandlerResult {
    let response = blocking(move || {
        let (head, rows) =
            body.split_at(body.iter().position(|byte| *byte == b'\n').map_or(body.len(), |end| end + 1));
        let head: LoadRequest = serde_json::from_slice(head).map_err(|error| {
            RequestError::BadRequest(format!("Could not parse the first line of the request: {error}"))
        })?;
        let mut request = Request { caller, ..Request::default() };
        if let Some(zone) = &head.time_zone {
            set_property(&mut request.properties, Dialect::TIME_ZONE, zone)?;
        }
        let target = instance.changes.import_target(&head.target, &head.columns, &request)?;
        let (written, rejected) =
            if rows.is_empty() { (0, Vec::new()) } else { instance.changes.load(&target, rows, &request)? };
        let describe = |column: &Column| TargetColumn {
            name: field_name(&column.name),
            type_name: type_name(&column.kind),
        };
        let columns = target.columns.iter().map(describe).collect();
        Ok(LoadResponse { columns, written, rejected, warnings: request.tally.warnings() })
    });
    ok(&headers, &response.await?)
}
