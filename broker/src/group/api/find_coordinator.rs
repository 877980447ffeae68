//! FindCoordinator: one key before version 4, a batch of keys from version 4 on (KIP-699).

use std::ops::RangeInclusive;

use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::find_coordinator::{
    Coordinator, FindCoordinatorRequest, FindCoordinatorResponse,
};

/// The supported API versions.
pub const VERSIONS: RangeInclusive<i16> = 0..=6;
/// First version with batched keys. It leaves the single-key fields empty.
const KEYS_SINCE: i16 = 4;

/// The type of a coordinator key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CoordinatorKind {
    /// A group: key type 0.
    Group,
    /// A transactional id: key type 1.
    Transaction,
}

/// The address of a coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// The broker id.
    pub node_id: i32,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: i32,
}

/// Handles a request. `find` returns the coordinator of a key.
pub fn handle(
    request: FindCoordinatorRequest,
    version: i16,
    find: impl Fn(CoordinatorKind, &str) -> Result<Endpoint, ErrorCode>,
) -> FindCoordinatorResponse {
    let answer = |key: String| {
        let found = match request.key_type {
            0 => find(CoordinatorKind::Group, &key),
            1 => find(CoordinatorKind::Transaction, &key),
            // Share groups (2) are not supported.
            _ => Err(ErrorCode::InvalidRequest),
        };
        coordinator(key, found)
    };
    if version >= KEYS_SINCE {
        let coordinators = request.coordinator_keys.iter().cloned().map(answer).collect();
        return FindCoordinatorResponse { coordinators, ..FindCoordinatorResponse::default() };
    }
    let found = answer(request.key.clone());
    FindCoordinatorResponse {
        error_code: found.error_code,
        error_message: found.error_message,
        node_id: found.node_id,
        host: found.host,
        port: found.port,
        ..FindCoordinatorResponse::default()
    }
}

fn coordinator(key: String, found: Result<Endpoint, ErrorCode>) -> Coordinator {
    match found {
        Ok(Endpoint { node_id, host, port }) => {
            Coordinator { key, node_id, host, port, error_code: ErrorCode::None.code(), error_message: None }
        }
        Err(error) => Coordinator {
            key,
            node_id: -1,
            host: String::new(),
            port: -1,
            error_code: error.code(),
            error_message: Some(error.message().to_owned()),
        },
    }
}
