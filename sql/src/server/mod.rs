//! A server: several with one `ksql.service.id` share their statements, and the work of their queries.
//!
//! ```text
//! statement -> checked on a copy of the session -> command log -> read back by every server -> session -> its queries run
//! ```
//!
//! `config` is what a server is told, `service` starts and stops it. `instance` is the server itself: `command_log` has the
//! statements that count, or `headless` takes them from a file, and `command_status` is what became of them. `running_query` runs what
//! they started, `topics` makes what is missing, `query_errors` has why that failed, and `processing_log` what went wrong with single
//! records. `rebuilds` has a query take the place of another once it has caught up.
//!
//! `statements` executes what is asked, with the properties that `settings` lets pass; `inserts` writes records, `assertions` waits for
//! topics. Statements that change nothing are answered by `descriptions`, `listings`, `query_descriptions` and `functions`, with what
//! `offsets` finds out; those about connectors by a Connect worker (`connectors`). `queries` answers with rows (of tables by `table_rows`,
//! those of other servers too, by `shared_table` and `forwarding`; in full SQL by `history`; at once by `lookups`), `print` with records as
//! they lie in a topic; `silence` says why a query has no rows yet. `cluster` is about all servers. Before anything comes of a request,
//! `access` finds out whether it may.

mod access;
mod assertions;
mod cluster;
mod command_log;
mod command_status;
mod config;
mod connectors;
mod descriptions;
mod forwarding;
mod functions;
mod headless;
mod history;
mod inference;
mod inserts;
mod instance;
mod keys;
mod listings;
mod lookups;
mod offsets;
mod print;
mod processing_log;
mod queries;
mod query_descriptions;
mod query_errors;
mod rebuilds;
mod request;
mod running_query;
mod service;
mod settings;
mod shared_table;
mod silence;
mod statements;
mod table_rows;
mod topics;

pub(crate) use access::Caller;
pub use config::SqlServerConfig;
pub(crate) use descriptions::kind_json;
pub(crate) use instance::Instance;
pub use keys::SERVER_KEYS as CONFIG_KEYS;
pub(crate) use queries::{Answer, AnswerEnd, Answered};
pub(crate) use request::{Request, RequestError};
pub use service::{SqlServer, SqlServerBuilder, StartError};
pub(crate) use settings::check_name;
