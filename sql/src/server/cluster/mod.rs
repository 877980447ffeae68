//! The servers that share one `ksql.service.id`: `membership` reports their status, `forwarding` sends them requests,
//! and `forwarded_rows` is the format in which they return rows.

pub(super) mod forwarded_rows;
pub(super) mod forwarding;
pub(super) mod membership;
