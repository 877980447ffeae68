//! `pg_catalog` and `information_schema`: ordinary tables of a batch query, computed for one caller.
//!
//! * `tables.txt` lists their columns, and `definitions` reads that list.
//! * `relations` describes a stream, table or view in Postgres's terms, and `snapshot` has those that the caller may see.
//! * `pg_catalog` and `information_schema` have the rows. A table of a kind of object that does not exist here is empty.
//! * `functions` has the system functions, and `object_names` the conversions between names and OIDs.

mod definitions;
mod functions;
mod information_schema;
mod object_names;
mod pg_catalog;
mod relations;
mod snapshot;

pub(super) use relations::Relation;
pub(super) use snapshot::SystemCatalog;
