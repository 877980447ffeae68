//! Derives the properties of a plan that control its execution: time alignment, batch size, and the
//! partitioning that it relies on.

use std::time::Duration;

use super::{Aggregation, Join, JoinMethod, Node, Step};
use crate::analyzer::windows_per_record;
use crate::ast::{Expression, ExpressionKind, SourceKind, WindowKind};

/// The tolerated drift between servers if the query's own windows allow it. It is well within the default
/// grace period of downstream queries.
const USUAL_DRIFT: Duration = Duration::from_secs(60 * 60);
/// The maximum number of window updates for one batch of records.
const MAX_UPDATES_PER_BATCH: u128 = 100_000;
/// The batch size if one record may grow to the memory limit of a row.
const GROWING_BATCH: usize = 4;
/// Padding to a constant length up to this does not count as growth.
const SHORT_PADDING: i32 = 10_000;

/// How far apart in event time the tasks of a query may be without closing each other's windows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Drift {
    pub ahead: Duration,
    /// Windows end at multiples of this.
    pub step: Duration,
}

impl Node {
    fn nodes(&self) -> Vec<&Self> {
        std::iter::once(self).chain(self.inputs().into_iter().flat_map(Self::nodes)).collect()
    }

    /// Returns the drift that the plan tolerates, or `None` if its result does not depend on event-time
    /// order.
    pub fn drift(&self) -> Option<Drift> {
        let exact = |ahead: Duration| Drift { ahead, step: Duration::from_millis(1) };
        let of_node = |node: &Self| match &node.step {
            Step::Aggregate(Aggregation { window: Some(window), is_final, .. }) => {
                let default =
                    |size| if *is_final { Duration::ZERO } else { (24 * USUAL_DRIFT).saturating_sub(size) };
                Some(match window.kind {
                    WindowKind::Session { gap } => exact(window.grace.unwrap_or(default(gap))),
                    WindowKind::Tumbling { size } => {
                        Drift { ahead: window.grace.unwrap_or(default(size)), step: size }
                    }
                    WindowKind::Hopping { size, advance } => {
                        let is_regular = size.as_millis().is_multiple_of(advance.as_millis());
                        Drift {
                            ahead: window.grace.unwrap_or(default(size)),
                            step: if is_regular { advance } else { Duration::from_millis(1) },
                        }
                    }
                })
            }
            Step::Join(Join { method: JoinMethod::Streams(within), .. }) => {
                Some(exact(within.grace.unwrap_or(USUAL_DRIFT)))
            }
            Step::Join(Join { method: JoinMethod::StreamTable, .. }) => Some(exact(USUAL_DRIFT)),
            _ => None,
        };
        let of_output = (self.kind == SourceKind::Stream).then_some(exact(USUAL_DRIFT));
        self.nodes()
            .into_iter()
            .filter_map(of_node)
            .chain(of_output)
            .min_by_key(|drift| drift.ahead + drift.step)
    }

    /// Returns how many records may be processed together if one record can produce a large result.
    pub fn batch_limit(&self) -> Option<usize> {
        let of_node = |node: &Self| {
            let expressions = match &node.step {
                Step::Select { values: all, .. }
                | Step::SelectKey { keys: all, .. }
                | Step::FlatMap { functions: all, .. } => all,
                Step::Aggregate(Aggregation { window: Some(window), .. }) => {
                    let windows = windows_per_record(*window).ok().filter(|windows| *windows > 100)?;
                    return usize::try_from(MAX_UPDATES_PER_BATCH / windows).ok();
                }
                _ => return None,
            };
            expressions.iter().any(may_grow).then_some(GROWING_BATCH)
        };
        self.nodes().into_iter().filter_map(of_node).min()
    }

    /// Returns the topics that the plan does not repartition, and whose keys it therefore assumes to be in
    /// the partition of their hash.
    pub fn keyed_topics(&self) -> Vec<&str> {
        fn collect<'a>(node: &'a Node, is_keyed: bool, topics: &mut Vec<&'a str>) {
            let is_keyed = match &node.step {
                Step::Source(source) => {
                    if is_keyed && !source.has_schema_in_keys() {
                        topics.push(&*source.topic.name);
                    }
                    return;
                }
                Step::SelectKey { .. } | Step::View(_) => false,
                Step::Aggregate(step) => step.is_keyed,
                Step::Join(_) => true,
                Step::Filter { .. } | Step::Select { .. } | Step::FlatMap { .. } => is_keyed,
            };
            node.inputs().into_iter().for_each(|input| collect(input, is_keyed, topics));
        }
        let mut topics = Vec::new();
        collect(self, self.kind == SourceKind::Table, &mut topics);
        topics
    }
}

/// Returns whether the result of an expression can be far larger than its input.
fn may_grow(expression: &Expression) -> bool {
    let is_short =
        |argument: &Expression| matches!(&argument.kind, ExpressionKind::String(text) if text.len() <= 8);
    let grows = |part: &Expression| match &part.kind {
        ExpressionKind::Call { function, arguments } => match (&**function, &arguments[..]) {
            ("LPAD" | "RPAD", [_, length, _]) => {
                !matches!(length.kind, ExpressionKind::Integer(..=SHORT_PADDING))
            }
            ("REPLACE" | "REGEXP_REPLACE", [text, _, new]) => {
                !is_short(new) || text.parts().iter().any(|inner| !inner.parts().is_empty())
            }
            (name, _) => ["GENERATE_SERIES", "CUBE_EXPLODE", "REDUCE"].contains(&name),
        },
        ExpressionKind::Lambda { body, .. } => body
            .visit(&mut |inner| {
                if matches!(inner.kind, ExpressionKind::Lambda { .. }) { Err(()) } else { Ok(()) }
            })
            .is_err(),
        _ => false,
    };
    expression.visit(&mut |part| if grows(part) { Err(()) } else { Ok(()) }).is_err()
}
