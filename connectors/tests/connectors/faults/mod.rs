//! Fault tests: delivery guarantees hold when workers or servers crash, and unrecoverable data loss is
//! reported.
//!
//! Each test prints a line of results, which `make faults` collects.
//!
//! * `worker_process`: a worker in a child process; `mortal`: source tasks that kill it at a chosen step;
//! * `worker_kills`: workers killed while they read Postgres;
//! * `postgres_restarts`: repeated Postgres crashes under a write load;
//! * `lost_changes`: dropped and invalidated replication slots;
//! * `dead_letters`: the dead letter queue;
//! * `canaries`: password leaks.

mod canaries;
mod dead_letters;
mod lost_changes;
mod mortal;
mod postgres_restarts;
pub(crate) mod worker_kills;
pub(crate) mod worker_process;
