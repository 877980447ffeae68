//! Every file in a registry folder is declared in its `mod.rs`, and every Kafka API is handled or documented.

use super::tree;

/// Folders with one handler or operator per file, and the module that must declare them.
const REGISTRIES: [(&str, &str); 2] = [
    ("broker/src/handlers/", "broker/src/handlers/mod.rs"),
    ("streams/src/dsl/operators/", "streams/src/dsl/operators/mod.rs"),
];

#[test]
fn every_file_of_a_registry_is_registered() {
    let mut findings = Vec::new();
    for (folder, list) in REGISTRIES {
        let registered = tree::read(list);
        for path in tree::files(".rs") {
            let Some(name) = path.strip_prefix(folder).and_then(|file| file.strip_suffix(".rs")) else {
                continue;
            };
            let own_module = !name.contains('/') && name != "mod";
            if own_module
                && !registered
                    .lines()
                    .any(|line| line.trim_end_matches(';').ends_with(&format!("mod {name}")))
            {
                findings.push(format!("{path} is not in {list}"));
            }
        }
    }
    tree::assert_none(&findings, "add a `mod` declaration for each of these files");
}

#[test]
fn every_kafka_api_has_a_handler_or_is_declared_unserved() {
    let compatibility = tree::read("docs/compatibility/broker.md");
    let handlers = tree::read("broker/src/handlers/mod.rs");
    let keys = tree::read("broker/protocol/src/api_key.rs");
    let mut findings = Vec::new();
    for line in keys.lines() {
        let Some((name, _)) = line.trim().split_once(" = ") else {
            continue;
        };
        let is_variant = name.chars().all(char::is_alphanumeric) && name.starts_with(char::is_uppercase);
        if is_variant
            && !handlers.contains(&format!("{name} =>"))
            && !handlers.contains(&format!("ApiKey::{name}"))
            && !compatibility.contains(name)
        {
            findings.push(name.to_owned());
        }
    }
    tree::assert_none(&findings, "handle these APIs or list them in docs/compatibility/broker.md");
}
