//! Lists the cases whose output intentionally differs from Kafka Streams, or that cannot be expressed.

use super::case::{Case, areas, read};

/// Cases with different output, each with the reason. A name that ends with `*` matches by prefix.
const DIFFERENT: &[(&str, &str)] = &[
    ("foreign_key_join_then_group: edges, cached", COMMITS_BETWEEN),
    ("foreign_key_join_then_group: random, cached", COMMITS_BETWEEN),
    ("suppress_then_group limit=10 records=2: random, cached", COMMITS_BETWEEN),
    ("stream_versioned_table_left_join_with_grace history=50 grace=0: no key*", FAILS_WITHOUT_KEY),
    ("stream_versioned_table_left_join_with_grace history=50 grace=10: no key*", FAILS_WITHOUT_KEY),
    ("session_window_aggregate gap=5 grace=5 retention=10 emit=update: edges*", FORGETS_WINDOWS),
    ("session_window_aggregate gap=5 grace=5 retention=10 emit=close: *", FORGETS_WINDOWS),
    ("sliding_window_aggregate difference=10 grace=5 retention=25 emit=close: edges*", FORGETS_WINDOWS),
    ("time_window_aggregate size=10 advance=10 grace=5 retention=15 emit=close: edges", FORGETS_WINDOWS),
    ("time_window_aggregate size=10 advance=5 grace=0 retention=10 emit=close: random", FORGETS_WINDOWS),
];

const COMMITS_BETWEEN: &str = "Kafka's test driver commits, and so flushes caches, after each record of a repartition \
                               topic; an application does not";
const FAILS_WITHOUT_KEY: &str =
    "Kafka Streams ends with a `NullPointerException`, where a left join has a result";
const FORGETS_WINDOWS: &str = "the store of Kafka Streams drops windows that are still open when it keeps them no \
                               longer than their size and grace";

/// Topologies that the DSL cannot express, each with the reason. If only some parameters are affected, they
/// follow the name.
const WITHOUT_COUNTERPART: &[(&str, &str)] = &[
    ("punctuate_from", "a punctuation has no start time"),
    ("unlimited_window_count start=20", "an unlimited window begins at zero"),
];

/// Returns why the output of a case differs.
pub(super) fn reason_to_differ(case: &str) -> Option<&'static str> {
    DIFFERENT.iter().find(|(listed, _)| is_named(listed, case)).map(|(_, reason)| *reason)
}

/// Returns whether the topology of a case can be written.
pub(super) fn has_counterpart(case: &str) -> bool {
    !WITHOUT_COUNTERPART.iter().any(|(listed, _)| is_variant(listed, case))
}

fn is_named(listed: &str, case: &str) -> bool {
    listed.strip_suffix('*').map_or(listed == case, |beginning| case.starts_with(beginning))
}

/// Returns whether a case has the topology and the parameters of `listed`. Its name has them before the colon.
fn is_variant(listed: &str, case: &str) -> bool {
    let (variant, _) = case.split_once(':').unwrap_or((case, ""));
    listed.split(' ').all(|word| variant.split(' ').any(|part| part == word))
}

#[test]
fn every_listed_exception_matches_a_case() {
    let cases: Vec<Case> = areas().iter().flat_map(|area| read(area)).collect();
    let is_used =
        |listed: &str, covers: fn(&str, &str) -> bool| cases.iter().any(|case| covers(listed, &case.name));
    for (listed, _) in DIFFERENT {
        assert!(is_used(listed, is_named), "there is no case {listed}");
    }
    for (listed, _) in WITHOUT_COUNTERPART {
        assert!(is_used(listed, is_variant), "there is no case of {listed}");
    }
}
