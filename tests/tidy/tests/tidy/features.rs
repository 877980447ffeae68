//! Checks Cargo features: the development commands compile each dependency once, and applications can omit the heavy ones.

use std::collections::BTreeSet;
use std::process::Command;

use super::tree;

/// Returns each crate of a selection of packages with its features, once for each feature set.
fn crate_lines(selection: &[&str]) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["tree", "--locked", "--prefix=none", "--format={p} [{f}]"]).args(selection);
    // The variable would replace the flags of development builds.
    let output = cargo.env_remove("RUSTFLAGS").current_dir(tree::root()).output().expect("cargo runs");
    assert!(output.status.success(), "cargo tree failed: {}", String::from_utf8_lossy(&output.stderr));
    let lines = String::from_utf8(output.stdout).expect("the output is UTF-8");
    let crates = lines.lines().filter(|line| !line.is_empty());
    crates.map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

/// Like [`crate_lines`], without the packages of the workspace, which have a path.
fn crates_with_features(selection: &[&str]) -> BTreeSet<String> {
    crate_lines(selection).into_iter().filter(|line| !line.contains(" (/")).collect()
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

#[test]
fn a_minimal_application_needs_few_crates_and_no_cpp_compiler() {
    const MAX_CRATES: usize = 120;
    let minimal =
        crate_lines(&["--package=tidemill-streams", "--edges=normal,build", "--no-default-features"]);
    let crates: BTreeSet<Vec<&str>> = minimal.iter().map(|line| line.split(' ').take(2).collect()).collect();
    assert!(crates.iter().any(|name| name[0] == "tidemill-client"), "{crates:?}");
    assert!(crates.len() <= MAX_CRATES, "{} crates: {crates:?}", crates.len());
    let is_heavy = |name: &&Vec<&str>| ["bindgen", "clang-sys", "cmake", "librocksdb-sys"].contains(&name[0]);
    assert_eq!(crates.iter().find(is_heavy), None);
}

#[test]
fn only_one_feature_selects_a_provider_for_rustls() {
    let features = "--features=avro,cdc,json-schema,key-stores,oauth,protobuf,query-server,rocksdb,scram,tls";
    let crates =
        crate_lines(&["--package=tidemill-streams", "--edges=normal", "--no-default-features", features]);
    let rustls = crates.iter().find(|line| line.starts_with("rustls v")).expect("the features use rustls");
    assert!(!rustls.contains("aws") && !rustls.contains("ring"), "{rustls}");
}
