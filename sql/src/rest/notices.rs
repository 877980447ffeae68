//! Reports skipped and late records to the client of a query.
//!
//! A client that sends `Tidemill-Warnings: inline` gets `{"warning": ".."}` objects between the rows. ksqlDB's clients would reject
//! them, so others get the warnings beside the `finalMessage` of `/query`.

use std::sync::Arc;
use std::time::Duration;

use axum::http::HeaderMap;
use tidemill_sql_ksql::engine::Tally;

use crate::server::Request;

/// The minimum interval between the inline warnings of a running query.
pub(super) const INTERVAL: Duration = Duration::from_secs(2);

/// The warnings of one query response.
pub(super) struct Notices {
    own: Arc<Tally>,
    inherited: Arc<Tally>,
    pub(super) is_inline: bool,
    is_forwarded: bool,
    sent: Vec<String>,
}

impl Notices {
    pub(super) fn new(request: &Request, headers: &HeaderMap) -> Self {
        Self {
            own: Arc::clone(&request.tally),
            inherited: Arc::clone(&request.inherited),
            is_inline: headers.get("tidemill-warnings").is_some_and(|value| value == "inline"),
            is_forwarded: request.is_forwarded(),
            sent: Vec::new(),
        }
    }

    /// Returns the inline warnings that have changed since the last call.
    pub(super) fn take_new(&mut self) -> Vec<String> {
        if !self.is_inline {
            return Vec::new();
        }
        let all = [self.own.warnings(), self.inherited.warnings()].concat();
        let sent = std::mem::replace(&mut self.sent, all.clone());
        all.into_iter().filter(|warning| !sent.contains(warning)).collect()
    }

    /// Returns the warnings for the final message.
    pub(super) fn at_end(&self) -> Vec<String> {
        if self.is_inline || self.is_forwarded { Vec::new() } else { self.own.warnings() }
    }
}
