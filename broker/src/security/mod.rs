//! Authentication, authorization and quotas.
//!
//! Reading order: `listeners` holds the TLS and SASL settings of each listener and reloads them; `mechanisms` reads
//! the SASL settings and `exchange` runs a mechanism; `authorizer` reads the ACL policy; `initial_users` creates the
//! first SCRAM credentials; `unused_keys` finds settings without effect; `quotas` computes throttle times.
//!
//! ACLs, SCRAM credentials and quota limits are metadata (`catalog::security`). `network::authentication` drives the
//! exchange over a socket, and each handler checks the permissions that its API needs (`handlers::context`).

pub(crate) mod authorizer;
pub(crate) mod exchange;
pub(crate) mod initial_users;
pub(crate) mod listeners;
pub(crate) mod mechanisms;
pub(crate) mod outgoing;
pub(crate) mod quotas;
pub(crate) mod unused_keys;
