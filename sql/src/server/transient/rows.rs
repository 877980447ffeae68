//! Reads the rows of a transient query for a client, up to its limit or its first failure.

use std::sync::Arc;

use tidemill_sql_ksql::engine::AnswerRow;

use super::open_queries::{ResponseEnd, RowStream};

/// The rows of a query, up to its `LIMIT`.
pub(crate) struct Rows {
    answer: RowStream,
    /// The number of rows that may still be returned.
    left: usize,
    has_failed: bool,
}

impl Rows {
    pub(crate) fn of(answer: RowStream) -> Self {
        let left = answer.limit.map_or(usize::MAX, |limit| limit as usize);
        Self { answer, left, has_failed: false }
    }

    /// Returns the `finalMessage` of a result that has ended.
    pub(crate) fn final_message(&self) -> &'static str {
        if self.has_failed {
            "Query Failed"
        } else if self.left == 0 {
            "Limit Reached"
        } else {
            "Query Completed"
        }
    }

    /// Returns up to `most` rows, or an empty list at the end.
    pub(crate) async fn next(&mut self, most: usize) -> Vec<AnswerRow> {
        let mut rows = Vec::new();
        if self.left > 0 {
            let closed = Arc::clone(&self.answer.closed);
            tokio::select! {
                _ = self.answer.rows.recv_many(&mut rows, self.left.min(most)) => {}
                () = closed.notified() => {
                    // Without an error, a truncated result would look complete.
                    if self.answer.end == ResponseEnd::LastRow {
                        rows.push(AnswerRow::failed("the query was closed before its last row"));
                    }
                }
            }
        }
        // Rows that were computed after a failure are incomplete.
        if let Some(reason) = self.answer.tally.failure().filter(|_| self.left > 0) {
            rows = vec![AnswerRow::failed(reason)];
        }
        let failure = rows.iter().position(|row| matches!(row, AnswerRow::Failed(_)));
        self.left = match failure {
            // Rows of other servers that follow a failure are discarded.
            Some(failure) => {
                rows.truncate(failure + 1);
                self.has_failed = true;
                0
            }
            None => self.left - rows.len(),
        };
        rows
    }
}
