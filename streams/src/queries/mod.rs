//! Distributed interactive queries: read any key of a store from any instance of the application.
//!
//! Each instance advertises its `application.server` to the group, and every assignment lists the tasks of
//! all instances. `location` maps keys to instances, `finder` looks up a key and `ranges` a key range, locally or
//! from a `peer`, and `server` serves those requests.
//! `shared_store` defines the typed handles, which `application` creates.

mod application;
mod finder;
mod location;
mod peer;
mod ranges;
mod server;
mod shared_store;

pub use finder::QueryError;
pub use location::KeyLocation;
pub use server::QueryServer;
pub use shared_store::{SharedKeyValueStore, SharedSessionStore, SharedWindowStore};

pub(crate) use finder::Finder;
pub(crate) use location::Locations;
