//! Reads the document that supplies the fields which a record marks as unchanged.

use std::collections::BTreeMap;

use reqwest::Method;
use serde_json::json;
use tidemill_connect_api::ConnectorError;

use super::operation::RawFields;
use crate::elasticsearch::client::SearchClient;

/// Returns the `_source` of a document, or no fields if the document does not exist.
pub(super) async fn current_document(
    client: &SearchClient,
    index: &str,
    id: &str,
) -> Result<RawFields, ConnectorError> {
    const ACTION: &str = "read a document to keep its unchanged fields";
    let parse = |text: &[u8]| {
        serde_json::from_slice::<BTreeMap<String, Vec<RawFields>>>(text).ok()?.remove("docs")?.pop()
    };
    let request = json!({ "ids": [id] }).to_string().into_bytes();
    let found = client.call_with(Method::POST, &format!("/{index}/_mget"), Some(request), parse).await;
    let document = found.map_err(|error| error.during(ACTION))?;
    let field = |name: &str| document.get(name).map_or("", |value| value.get());
    match field("found") {
        "true" => serde_json::from_str(field("_source")).map_err(|_| {
            ConnectorError::failed(
                ACTION,
                format!("{index} stores no _source: set REPLICA IDENTITY FULL on the source table"),
            )
        }),
        "false" => {
            tracing::warn!(
                index,
                id,
                "new document lacks an unchanged TOAST value that the change event omits; set REPLICA \
                 IDENTITY FULL"
            );
            Ok(RawFields::new())
        }
        _ => Err(ConnectorError::retriable(ACTION, field("error").to_owned())),
    }
}
