//! Runs a topology without a broker, for tests: `driver` runs the production tasks, and `topics` provides the
//! typed input and output topics.

mod driver;
mod initial_state;
mod topics;

pub use driver::{CommitRule, RunSize, TestDriverError, TestDriverOptions, TopologyTestDriver};
pub use initial_state::TestState;
pub use topics::{TestInputTopic, TestOutputTopic};
