//! Stores that have no changelog, or that change their logging.

use tidemill_streams::prelude::*;

use super::{Define, Deployments, aggregate, assert_rejected, count, grouped, unlogged};

#[test]
fn a_change_of_logging_does_not_hide_a_misreading() {
    assert_rejected(&[
        (aggregate::<i64>, unlogged, "values changed from JSON to i64"),
        (unlogged, aggregate::<i64>, "values changed from i64 to JSON"),
        (unlogged, count, "its new changelog lacks the rows on disk"),
    ]);
}

#[test]
fn reenabling_logging_requires_a_reset() {
    let deployments = Deployments::new();
    deployments.deploy("shop", count);
    for _ in 0..2 {
        let warnings = deployments.warnings("shop", unlogged);
        assert!(
            warnings.starts_with("store state has its logging turned off") && !warnings.contains('\n'),
            "{warnings}"
        );
    }
    let error = deployments.start("shop", count, "fail").err().unwrap().to_string();
    assert!(error.contains("cannot turn its logging on") && !error.contains("=warn"), "{error}");
}

#[test]
fn a_store_without_a_changelog_keeps_its_format_while_it_is_absent() {
    let other: Define = |builder| drop(grouped(builder, "returns").count(Materialized::named("returned")));
    let deployments = Deployments::new();
    deployments.deploy("shop", unlogged);
    assert!(deployments.warnings("shop", other).contains("store state was removed"));
    assert_eq!(deployments.warnings("shop", other), "");
    let error = deployments.start("shop", count, "fail").err().unwrap().to_string();
    assert!(error.contains("its new changelog lacks the rows on disk"), "{error}");
    assert!(deployments.warnings("shop", unlogged).contains("store state lacks the records of orders"));
}
