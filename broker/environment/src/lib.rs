//! Clocks, randomness and memory budgets as injectable dependencies.
//!
//! State machines receive these as parameters, so tests can run them deterministically from a seed. Only
//! [`SystemClock`] reads the operating system's clocks.

mod clock;
mod control_group;
mod memory;
mod random;

pub use clock::{Clock, ManualClock, Now, SystemClock};
pub use control_group::memory_limit_bytes;
pub use memory::{MemoryBudget, Reservation};
pub use random::{Random, SeededRandom};

// Aliases for programs written against release 0.1.
#[doc(hidden)]
pub use {
    tidemill_access::{Access, Authorizer, Operation, Resource},
    tidemill_recovery::{Recoverable, Recovery},
    tidemill_text::{NumberText, nearest, plain_json_length},
};
