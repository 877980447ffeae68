//! The consumer: fetching, positions, offset commits and group membership.
//!
//! * Public API: `handle`, `subscribe`, `positions`, `offsets`, `commits`, `polled`, `listener`, `errors`,
//!   and the wrappers `blocking` and `typed`.
//! * Fetching: `fetcher` is the state machine, with `partition_state`, `fetch_plan`, `fetch_responses` and
//!   `buffered`. `fetch_call` sends the requests, unless `shared_fetches` can serve them.
//! * Groups: `membership` is the state machine, with `membership_responses`. `membership_calls` sends the
//!   requests, `rebalance` runs the listener and the `assignors` inside `poll`, and `group_protocol` encodes
//!   subscriptions and assignments.
//! * `state` holds both state machines, and `driver` executes their effects.

mod assignors;
mod blocking;
mod buffered;
#[cfg(test)]
mod buffered_tests;
mod commits;
mod driver;
mod errors;
mod fetch_call;
mod fetch_plan;
mod fetch_responses;
mod fetcher;
#[cfg(test)]
mod fetcher_tests;
mod group_protocol;
mod handle;
mod listener;
mod membership;
mod membership_calls;
mod membership_responses;
#[cfg(test)]
mod membership_tests;
mod offsets;
mod partition_state;
mod polled;
mod positions;
mod range;
mod rebalance;
mod shared_fetches;
mod state;
mod subscribe;
mod typed;

pub use assignors::{
    AssignError, Assignor, CooperativeStickyAssignor, MemberAssignment, MemberSubscription, RangeAssignor,
    RoundRobinAssignor, StickyAssignor,
};
pub use blocking::BlockingConsumer;
pub use errors::{CommitError, OffsetError, PollError, SubscribeError};
pub(crate) use group_protocol::decode_assignment;
pub use handle::Consumer;
pub use listener::RebalanceListener;
pub use polled::{ConsumedBatch, Polled};
pub(crate) use shared_fetches::SharedFetches;
pub use typed::{TypedRecord, TypedRecordError, TypedRecords};
