//! The node and store names of a stream-stream join.

use super::join_spec::OuterSides;
use crate::topology::TopologyGraph;

/// The names of a join's nodes and stores, identical to those of Kafka Streams.
pub(super) struct StreamJoinNames {
    pub(super) left_windowed: String,
    pub(super) right_windowed: String,
    pub(super) left_join: String,
    pub(super) right_join: String,
    pub(super) merge: String,
    pub(super) left_store: String,
    pub(super) right_store: String,
    pub(super) outer_store: String,
}

impl StreamJoinNames {
    /// Generates the names that the user did not set.
    pub(super) fn new(
        graph: &mut TopologyGraph,
        name: Option<&str>,
        store_name: Option<&str>,
        outer: OuterSides,
    ) -> Self {
        let left_windowed = graph.suffix_or_generate(name, "-this-windowed", "KSTREAM-WINDOWED-");
        let right_windowed = graph.suffix_or_generate(name, "-other-windowed", "KSTREAM-WINDOWED-");
        let (left_prefix, left_suffix) = if outer.right {
            ("KSTREAM-OUTERTHIS-", "-outer-this-join")
        } else {
            ("KSTREAM-JOINTHIS-", "-this-join")
        };
        let (right_prefix, right_suffix) = if outer.left {
            ("KSTREAM-OUTEROTHER-", "-outer-other-join")
        } else {
            ("KSTREAM-JOINOTHER-", "-other-join")
        };
        let left_generated = graph.generate_name(left_prefix);
        let right_generated = graph.generate_name(right_prefix);
        let merge = graph.suffix_or_generate(name, "-merge", "KSTREAM-MERGE-");
        let named = |base: Option<&str>, suffix: &str, generated: &str| {
            base.map_or_else(|| generated.to_owned(), |base| format!("{base}{suffix}"))
        };
        let outer_suffix = if outer.right { "-outer-shared-join" } else { "-left-shared-join" };
        let number = &left_generated[left_prefix.len()..];
        let shared = named(store_name, outer_suffix, &format!("KSTREAM-OUTERSHARED-{number}"));
        Self {
            left_windowed,
            right_windowed,
            left_join: named(name, left_suffix, &left_generated),
            right_join: named(name, right_suffix, &right_generated),
            merge,
            left_store: format!("{}-store", named(store_name, left_suffix, &left_generated)),
            right_store: format!("{}-store", named(store_name, right_suffix, &right_generated)),
            outer_store: format!("{shared}-store"),
        }
    }
}
