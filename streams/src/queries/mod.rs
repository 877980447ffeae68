//! Distributed interactive queries: read any key of a store from any instance of the application.
//!
//! Each instance advertises its `application.server` to the group, and every assignment lists the tasks of
//! all instances. `location` maps keys to instances, `finder` looks up a key and `ranges` a key range, locally or
//! from a `peer`, and `server` serves those requests.
//! `shared_store` defines the typed handles, which `across_instances` creates; `application` has the local queries.

#[cfg(feature = "query-server")]
mod across_instances;
mod application;
#[cfg(feature = "query-server")]
mod finder;
mod location;
#[cfg(feature = "query-server")]
mod peer;
#[cfg(feature = "query-server")]
mod ranges;
#[cfg(feature = "query-server")]
mod server;
#[cfg(feature = "query-server")]
mod shared_store;

#[cfg(feature = "query-server")]
pub use finder::QueryError;
pub use location::KeyLocation;
#[cfg(feature = "query-server")]
pub use server::QueryServer;
#[cfg(feature = "query-server")]
pub use shared_store::{SharedKeyValueStore, SharedSessionStore, SharedWindowStore};

#[cfg(feature = "query-server")]
pub(crate) use finder::Finder;
pub(crate) use location::Locations;
