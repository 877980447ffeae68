//! `docs/compatibility/streams.md` and the guide cover every public method of Kafka Streams.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// Methods that Java provides for every class or enum.
const OF_EVERY_CLASS: [&str; 5] = ["equals", "hashCode", "toString", "values", "valueOf"];
/// The prefix of the description classes; `describe` returns a string instead.
const DESCRIPTION: &str = "TopologyDescription";

fn read(path: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap()
}

/// Returns the public methods of Kafka Streams that are absent from the `listed` text of their class.
fn missing(listed: &BTreeMap<&str, &str>) -> Vec<String> {
    let methods = read("tests/java_dsl_methods.txt");
    let is_missing = |name: &&str| {
        let (class, method) = name.rsplit_once('.').unwrap();
        !class.starts_with(DESCRIPTION)
            && !OF_EVERY_CLASS.contains(&method)
            && !listed.get(class).is_some_and(|text| text.contains(&format!("`{method}`")))
    };
    let names = methods.lines().filter_map(|line| line.split('(').next());
    let mut missing: Vec<String> = names.filter(is_missing).map(str::to_owned).collect();
    missing.dedup();
    println!("methods of Kafka Streams: {}, {} missing", methods.lines().count(), missing.len());
    missing
}

#[test]
fn every_method_of_kafka_streams_is_in_the_documentation() {
    let documentation = read("../docs/compatibility/streams.md");
    let rows = documentation.lines().filter_map(|line| line.strip_prefix("| ")?.split_once(" | "));
    assert_eq!(missing(&rows.collect()), [] as [&str; 0], "not in docs/compatibility/streams.md");
}

#[test]
fn every_method_of_kafka_streams_is_in_the_guide() {
    let guide = read("src/guide.md");
    let mut sections: BTreeMap<&str, &str> =
        guide.split("\n### ").filter_map(|section| section.split_once('\n')).collect();
    // The guide has one section for all three.
    for kind in ["Suppressed.EagerBufferConfig", "Suppressed.StrictBufferConfig"] {
        sections.insert(kind, sections["Suppressed.BufferConfig"]);
    }
    assert_eq!(missing(&sections), [] as [&str; 0], "not in src/guide.md");
}

#[test]
fn the_guide_names_only_items_that_exist() {
    fn sources(directory: &std::path::Path) -> String {
        let paths = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
        let code = paths.filter(|path| path.extension().is_none_or(|extension| extension == "rs"));
        code.map(|path| if path.is_dir() { sources(&path) } else { std::fs::read_to_string(path).unwrap() })
            .collect()
    }
    let code = sources(&std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("src"));
    let guide = read("src/guide.md");
    assert!(!guide.contains("](crate::"), "such a link works only in rustdoc");
    for path in regex::Regex::new(r"`(?:[A-Z]\w+|serde)::(\w+)`").unwrap().captures_iter(&guide) {
        let item = &path[1];
        let declarations =
            [format!("fn {item}("), format!("fn {item}<"), format!("pub {item}:"), format!("trait {item}<")];
        assert!(declarations.iter().any(|declaration| code.contains(declaration)), "{}", &path[0]);
    }
}
