//! The servers that share one `ksql.service.id`: `membership` reports their status, and `forwarding` sends them requests.

pub(super) mod forwarding;
pub(super) mod membership;
