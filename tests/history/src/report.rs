//! The checker's result: anomalies, statistics, and a text report with the operations involved.

use std::collections::BTreeMap;
use std::fmt;

use crate::history::{History, Operation};

/// Maximum findings of each kind that the text report shows in full.
const EXAMPLES: usize = 5;
/// Operations shown for one finding.
const SHOWN_OPERATIONS: usize = 12;
/// Characters shown of one operation.
const SHOWN_CHARACTERS: usize = 400;

/// A kind of consistency violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Anomaly {
    /// An offset holds two values.
    InconsistentOffsets,
    /// A value appears at two offsets.
    Duplicate,
    /// A value was polled at an offset other than the acknowledged one.
    AcknowledgedElsewhere,
    /// A polled value was never sent to that partition.
    NeverSent,
    /// G1a: a value of a failed operation was polled.
    AbortedRead,
    /// An operation polled a value that it wrote itself.
    PrecommittedRead,
    /// All readers skipped a committed value.
    LostWrite,
    /// An acknowledged value was not polled even at the end.
    Unseen,
    /// Polls within one operation skipped a value.
    InternalPollSkip,
    /// One operation polled backwards.
    InternalNonmonotonicPoll,
    /// Consecutive polls skipped a value.
    PollSkip,
    /// Consecutive polls went backwards.
    NonmonotonicPoll,
    /// One operation's sends are stored out of order.
    InternalNonmonotonicSend,
    /// One producer's sends are stored out of order.
    NonmonotonicSend,
    /// G1c: write-read dependencies form a cycle.
    CircularFlow,
    /// Write-read and real-time dependencies form a cycle.
    CircularFlowInTime,
    /// The log end is not above an acknowledged offset.
    EndBehindAcknowledged,
    /// A watermark decreased.
    WatermarkWentBack,
    /// Log start, last stable offset, high watermark and log end are out of order.
    WatermarksDisagree,
    /// A group's committed offset decreased within a generation.
    GroupOffsetWentBack,
    /// Two members own one partition in one generation.
    TwoOwners,
}

impl Anomaly {
    /// Returns the name used in reports, which is Jepsen's where one exists.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::InconsistentOffsets => "inconsistent-offsets",
            Self::Duplicate => "duplicate",
            Self::AcknowledgedElsewhere => "acknowledged-elsewhere",
            Self::NeverSent => "never-sent",
            Self::AbortedRead => "G1a",
            Self::PrecommittedRead => "precommitted-read",
            Self::LostWrite => "lost-write",
            Self::Unseen => "unseen",
            Self::InternalPollSkip => "int-poll-skip",
            Self::InternalNonmonotonicPoll => "int-nonmonotonic-poll",
            Self::PollSkip => "poll-skip",
            Self::NonmonotonicPoll => "nonmonotonic-poll",
            Self::InternalNonmonotonicSend => "int-nonmonotonic-send",
            Self::NonmonotonicSend => "nonmonotonic-send",
            Self::CircularFlow => "G1c",
            Self::CircularFlowInTime => "G1c-realtime",
            Self::EndBehindAcknowledged => "end-behind-acknowledged",
            Self::WatermarkWentBack => "watermark-went-back",
            Self::WatermarksDisagree => "watermarks-disagree",
            Self::GroupOffsetWentBack => "group-offset-went-back",
            Self::TwoOwners => "two-owners",
        }
    }
}

/// One occurrence of an anomaly.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The kind of anomaly.
    pub anomaly: Anomaly,
    /// A description with the keys, offsets and values involved.
    pub message: String,
    /// Positions of the operations concerned in [`History::operations`].
    pub operations: Vec<usize>,
}

/// Counts of operations and values, which show how much a clean report covers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Statistics {
    /// Successful operations.
    pub ok: u64,
    /// Operations that definitely failed.
    pub fail: u64,
    /// Indeterminate operations.
    pub info: u64,
    /// Values that were acknowledged.
    pub acknowledged: u64,
    /// Values whose send failed.
    pub failed: u64,
    /// Values whose send was indeterminate.
    pub unknown: u64,
    /// Values returned by at least one successful poll.
    pub read: u64,
}

/// The result of checking a history.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// The violations, sorted by [`Anomaly`].
    pub findings: Vec<Finding>,
    /// Occurrences of permitted phenomena, by name.
    pub allowed: BTreeMap<&'static str, u64>,
    /// Histogram for subscribed consumers: maps n to the number of values that one process polled n times.
    pub consume_counts: BTreeMap<u64, u64>,
    /// Counts of operations and values.
    pub statistics: Statistics,
}

impl Report {
    /// Returns whether no anomaly was found.
    #[must_use]
    pub fn is_clean(&self) -> bool {
        self.findings.is_empty()
    }

    /// Returns the number of findings of each kind.
    #[must_use]
    pub fn counts(&self) -> BTreeMap<Anomaly, usize> {
        let mut counts = BTreeMap::new();
        self.findings.iter().for_each(|finding| *counts.entry(finding.anomaly).or_default() += 1);
        counts
    }

    /// Formats the report with the first findings of each kind and their operations.
    #[must_use]
    pub fn text(&self, history: &History) -> String {
        let mut text = format!("{self}\n");
        let mut shown: BTreeMap<Anomaly, usize> = BTreeMap::new();
        for finding in &self.findings {
            let count = shown.entry(finding.anomaly).or_default();
            *count += 1;
            if *count > EXAMPLES {
                continue;
            }
            text += &format!("\n{}: {}\n", finding.anomaly.name(), finding.message);
            let operations =
                finding.operations.iter().filter_map(|position| history.operations().get(*position));
            operations
                .take(SHOWN_OPERATIONS)
                .for_each(|operation| text += &format!("    {}\n", line(operation)));
        }
        text
    }
}

impl fmt::Display for Report {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Statistics { ok, fail, info, acknowledged, failed, unknown, read } = self.statistics;
        write!(
            formatter,
            "operations: {ok} ok, {fail} failed, {info} unknown; values: {acknowledged} acknowledged, {failed} failed, \
             {unknown} unknown, {read} read"
        )?;
        if !self.allowed.is_empty() {
            let seen: Vec<String> =
                self.allowed.iter().map(|(name, count)| format!("{name} {count}")).collect();
            write!(formatter, "\nallowed: {}", seen.join(", "))?;
        }
        if !self.consume_counts.is_empty() {
            let counts: Vec<String> =
                self.consume_counts.iter().map(|(times, values)| format!("{values} x{times}")).collect();
            write!(formatter, "\nvalues polled by one subscribed process: {}", counts.join(", "))?;
        }
        if self.is_clean() {
            return write!(formatter, "\nclean");
        }
        let counts: Vec<String> =
            self.counts().iter().map(|(anomaly, count)| format!("{} {count}", anomaly.name())).collect();
        write!(formatter, "\nFOUND: {}", counts.join(", "))
    }
}

/// Formats an operation on one line.
fn line(operation: &Operation) -> String {
    let end = operation.completed.map_or_else(|| "never".to_owned(), |completed| completed.to_string());
    let content = if operation.micro_operations.is_empty() {
        format!("{:?} {:?}", operation.partitions, operation.group)
    } else {
        serde_json::to_string(&operation.micro_operations).unwrap_or_else(|error| error.to_string())
    };
    let mut shown: String = content.chars().take(SHOWN_CHARACTERS).collect();
    if shown.len() < content.len() {
        shown.push_str(" ..");
    }
    format!(
        "events {}..{end} process {} {:?} {:?} {shown}",
        operation.invoked, operation.process, operation.function, operation.outcome
    )
}
