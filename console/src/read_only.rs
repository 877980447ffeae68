//! Enforces `read.only` in front of all routes of the API. Only the requests that are listed here pass.

use std::sync::{Arc, LazyLock};

use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use regex::Regex;
use serde::Deserialize;
use serde_json::json;

use crate::error::{ApiError, ApiResult, parse};
use crate::service::ConsoleState;

const MAX_STATEMENT_BYTES: usize = 1 << 20;

/// One statement that only describes. It has no further semicolon, not even in a literal, so that no parser can find a second one.
static DESCRIBING: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?i)\A\s*(SHOW|LIST|DESCRIBE|EXPLAIN)\s[^;]*;?\s*\z").expect("the pattern is valid")
});

#[derive(Deserialize)]
struct Statements {
    ksql: String,
}

fn rejected() -> ApiError {
    ApiError::new(StatusCode::FORBIDDEN, "this console is read-only (read.only=true)")
}

pub(crate) async fn check(
    State(service): State<Arc<ConsoleState>>,
    request: Request,
    next: Next,
) -> ApiResult {
    if !service.config.is_read_only || request.method() == Method::GET {
        return Ok(next.run(request).await);
    }
    match request.uri().path() {
        // These routes only run queries.
        "/sql/query-stream" | "/records/search" => Ok(next.run(request).await),
        "/sql/ksql" => {
            let (parts, body) = request.into_parts();
            let Statements { ksql } =
                parse(&to_bytes(body, MAX_STATEMENT_BYTES).await.map_err(ApiError::invalid)?)?;
            if !DESCRIBING.is_match(&ksql) {
                return Err(rejected());
            }
            // The new body has no variables, whose values could hold further statements.
            Ok(next.run(Request::from_parts(parts, Body::from(json!({ "ksql": ksql }).to_string()))).await)
        }
        _ => Err(rejected()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_single_describing_statement_passes() {
        for text in
            ["SHOW QUERIES;", " explain\nCREATE STREAM s AS SELECT * FROM t", "DESCRIBE `a b` EXTENDED; \n"]
        {
            assert!(DESCRIBING.is_match(text), "{text}");
        }
        for text in [
            "DROP STREAM s;",
            "SHOW QUERIES; DROP STREAM s;",
            "SHOW QUERIES;\nTERMINATE ALL",
            "/* SHOW */ DROP TABLE t;",
        ] {
            assert!(!DESCRIBING.is_match(text), "{text}");
        }
    }
}
