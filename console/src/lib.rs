//! A web console for any Kafka cluster, and for the Connect, SQL and Schema Registry servers beside it.
//!
//! ```text
//! browser -> pages (embedded)
//!         -> read_only -> api, browse -> Kafka protocol      both with the credentials of the signed-in user
//!                      -> proxy       -> REST APIs
//! ```
//!
//! The console has no identity and makes no authorization decision of its own. `session` turns a request's credentials into
//! clients, `config` reads the keys, and `service` starts the server. The pages' source is in `web`.

mod api;
mod browse;
mod config;
mod error;
mod pages;
mod proxy;
mod read_only;
mod service;
mod session;

pub use config::{ConsoleConfig, KEYS};
pub use service::{Console, StartError};
