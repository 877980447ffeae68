//! What logic may ask of the world: time, randomness, memory, who may do what, and how an error is recovered from. And what has to be
//! the same everywhere: how a number with a fraction prints, how much of a text JSON has as it is, and which name was meant.
//!
//! State machines take these as parameters and never reach for the world themselves, so that a whole broker
//! runs in a seeded simulation. Only [`SystemClock`] reads the machine's clocks.

mod access;
mod clock;
mod json_text;
mod memory;
mod nearest;
mod number_text;
mod random;
mod recovery;
mod stack;
mod warning;

pub use access::{Access, Authorizer, Operation, Resource};
pub use clock::{Clock, ManualClock, Now, SystemClock};
pub use json_text::plain_json_length;
pub use memory::{MemoryBudget, Reservation};
pub use nearest::nearest;
pub use number_text::NumberText;
pub use random::{Random, SeededRandom};
pub use recovery::{Recoverable, Recovery};
pub use stack::THREAD_STACK_BYTES;
pub use warning::warn;
