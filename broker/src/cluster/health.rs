//! The problems that keep a node from working in its cluster. Each is logged when it changes, and shown by the health check.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The kinds of problem. A node has at most one of each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Problem {
    /// The quorum cannot be formed.
    Formation,
    /// Raft has stopped on this node.
    StoppedVoter,
    /// This broker has seen metadata that the quorum has lost.
    QuorumBehind,
    /// This controller cannot reach the active one.
    Quorum,
    /// This broker cannot register or send heartbeats.
    Registration,
    /// The cluster's users do not include this node's login.
    Login,
    /// A replica cannot be opened.
    Replicas,
    /// The configured voters are not the actual ones. The node is ready nevertheless.
    Voters,
}

/// The current problems.
#[derive(Debug)]
pub(crate) struct Health {
    /// The time for which a problem may last unreported, such as the absence of a controller during an election.
    grace: Duration,
    problems: Mutex<BTreeMap<Problem, Occurrence>>,
}

#[derive(Debug)]
struct Occurrence {
    since: Instant,
    /// The time of the last log line, and the current message. `None` during the grace period.
    reported: Option<(Instant, String)>,
}

impl Health {
    pub(crate) fn new(grace: Duration) -> Self {
        Self { grace, problems: Mutex::default() }
    }

    pub(crate) fn report(&self, problem: Problem, message: String) {
        self.report_after(Duration::ZERO, problem, message);
    }

    /// Reports a problem once it has lasted for the grace period.
    pub(crate) fn report_if_lasting(&self, problem: Problem, message: String) {
        self.report_after(self.grace, problem, message);
    }

    fn report_after(&self, delay: Duration, problem: Problem, message: String) {
        let mut problems = self.problems.lock();
        let occurrence =
            problems.entry(problem).or_insert_with(|| Occurrence { since: Instant::now(), reported: None });
        // A message that changes with every retry must not flood the log.
        let is_news = match &occurrence.reported {
            Some((at, known)) => *known != message && at.elapsed() >= self.grace,
            None => occurrence.since.elapsed() >= delay,
        };
        if is_news {
            tracing::warn!("{message}");
            occurrence.reported = Some((Instant::now(), message));
        }
    }

    pub(crate) fn clear(&self, problem: Problem) {
        if let Some((_, message)) =
            self.problems.lock().remove(&problem).and_then(|occurrence| occurrence.reported)
        {
            tracing::info!("resolved: {}", message.split([';', ':']).next().unwrap_or_default());
        }
    }

    /// Returns the reported problems.
    pub(crate) fn problems(&self) -> Vec<(Problem, String)> {
        let problems = self.problems.lock();
        problems
            .iter()
            .filter_map(|(problem, occurrence)| Some((*problem, occurrence.reported.clone()?.1)))
            .collect()
    }
}
