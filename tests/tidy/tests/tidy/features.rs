//! Checks that the development commands compile each dependency once, which needs equal features in all of them.

use std::collections::BTreeSet;
use std::process::Command;

use super::tree;

/// Returns each third-party crate of a selection of packages with its features, once for each feature set.
fn crates_with_features(selection: &[&str]) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["tree", "--locked", "--prefix=none", "--format={p} [{f}]"]).args(selection);
    // The variable would replace the flags of development builds.
    let output = cargo.env_remove("RUSTFLAGS").current_dir(tree::root()).output().expect("cargo runs");
    assert!(output.status.success(), "cargo tree failed: {}", String::from_utf8_lossy(&output.stderr));
    let lines = String::from_utf8(output.stdout).expect("the output is UTF-8");
    let crates = lines.lines().filter(|line| !line.is_empty() && !line.starts_with("tidemill"));
    crates.map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn tests_use_the_dependency_features_of_the_binary() {
    let binary = crates_with_features(&["--package=tidemill", "--edges=normal,build"]);
    let tests = crates_with_features(&["--workspace", "--edges=normal,build,dev"]);
    assert!(binary.iter().any(|line| line.starts_with("tokio ")), "{binary:?}");
    let describe = |in_binary: &String| {
        let (name_and_version, _) = in_binary.split_once('[').expect("the format has a bracket");
        let in_tests: Vec<&String> = tests.iter().filter(|line| line.starts_with(name_and_version)).collect();
        format!("the binary has {in_binary}, the tests {in_tests:?}")
    };
    let findings: Vec<String> = binary.difference(&tests).map(describe).collect();
    tree::assert_none(
        &findings,
        "these crates and their dependents are compiled twice; enable the tests' features in [workspace.dependencies]",
    );
}
