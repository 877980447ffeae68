//! `docs/compatibility/broker.md` matches the APIs, versions and KIPs of the broker.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use tidemill_protocol::messages::api_versions::ApiVersionsRequest;
use tidemill_protocol::{ApiKey, unlisted};
use tidemill_testkit::TestBroker;

const STATES: [&str; 4] = ["supported", "partial", "not applicable", "unsupported"];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

fn page() -> String {
    fs::read_to_string(root().join("docs/compatibility/broker.md")).unwrap()
}

/// Returns the cells of the first table under `heading`, without its header.
fn table(page: &str, heading: &str) -> Vec<Vec<String>> {
    let (_, section) = page.split_once(&format!("\n{heading}\n")).unwrap();
    let lines =
        section.lines().skip_while(|line| !line.starts_with('|')).take_while(|line| line.starts_with('|'));
    lines
        .skip(2)
        .map(|line| line.trim_matches('|').split('|').map(|cell| cell.trim().to_owned()).collect())
        .collect()
}

/// Returns the documented APIs and their version ranges; an unsupported API has no range.
fn documented_apis(page: &str) -> BTreeMap<String, Option<(i16, i16)>> {
    let mut documented = BTreeMap::new();
    for row in table(page, "## Kafka APIs") {
        let names: Vec<&str> = row[0].split(", ").collect();
        let ranges: Vec<Option<(i16, i16)>> = match row[1].as_str() {
            "-" => vec![None; names.len()],
            versions => versions.split(", ").map(|text| Some(range(text))).collect(),
        };
        assert_eq!(names.len(), ranges.len(), "as many version ranges as names: {}", row[0]);
        assert!(STATES.contains(&row[2].as_str()), "the state of {} is one of {STATES:?}", row[0]);
        assert_eq!(row[1] == "-", row[2] == "unsupported", "only unsupported APIs lack versions: {}", row[0]);
        for (name, range) in names.into_iter().zip(ranges) {
            assert!(documented.insert(name.to_owned(), range).is_none(), "{name} has two rows");
        }
    }
    documented
}

fn range(text: &str) -> (i16, i16) {
    let (min, max) = text.split_once('-').unwrap_or((text, text));
    (min.parse().unwrap(), max.parse().unwrap())
}

#[test]
fn page_lists_every_api_with_its_advertised_versions() {
    let broker = TestBroker::start();
    let request = ApiVersionsRequest {
        client_software_name: "compatibility-test".into(),
        client_software_version: "1".into(),
    };
    let response = broker.connect().newest(&request);
    assert_eq!(response.error_code, 0);
    let mut advertised: BTreeMap<i16, (i16, i16)> =
        response.api_keys.iter().map(|api| (api.api_key, (api.min_version, api.max_version))).collect();
    for (name, key) in
        [("AddRaftVoter", unlisted::ADD_RAFT_VOTER), ("RemoveRaftVoter", unlisted::REMOVE_RAFT_VOTER)]
    {
        let versions = match advertised.remove(&key).unwrap() {
            (0, 0) => "0".to_owned(),
            (min, max) => format!("{min}-{max}"),
        };
        assert!(page().contains(&format!("{name} ({versions})")), "{name} in docs/compatibility/broker.md");
    }
    let served: BTreeMap<String, Option<(i16, i16)>> =
        ApiKey::ALL.iter().map(|key| (format!("{key:?}"), advertised.get(&key.code()).copied())).collect();
    assert_eq!(advertised.len(), served.values().flatten().count(), "an API without a name is advertised");
    let documented = documented_apis(&page());
    for (name, versions) in &served {
        assert_eq!(documented.get(name), Some(versions), "{name} in docs/compatibility/broker.md");
    }
    let invented: Vec<&String> = documented.keys().filter(|name| !served.contains_key(*name)).collect();
    assert!(invented.is_empty(), "unknown APIs: {invented:?}");
}

/// Returns the KIP numbers mentioned in `text`.
fn kips(text: &str) -> BTreeSet<u32> {
    let number = |rest: &str| rest.chars().take_while(char::is_ascii_digit).collect::<String>().parse().ok();
    text.split("KIP-").skip(1).filter_map(number).collect()
}

fn sources(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let path = entry.path();
        if path.is_dir() {
            sources(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

#[test]
fn the_page_has_a_row_for_every_kip_that_the_code_names() {
    let mut documented = BTreeSet::new();
    let mut last = 0;
    for row in table(&page(), "## KIPs") {
        let number = *kips(&row[0]).first().unwrap();
        assert!(number > last, "KIP-{number} is out of order");
        assert!(STATES.contains(&row[2].as_str()), "the state of KIP-{number} is one of {STATES:?}");
        documented.insert(number);
        last = number;
    }
    let mut files = Vec::new();
    for folder in ["broker/src", "broker/log/src", "broker/client/src"] {
        sources(&root().join(folder), &mut files);
    }
    assert!(files.len() > 100, "{} files", files.len());
    let named: BTreeSet<u32> =
        files.iter().flat_map(|file| kips(&fs::read_to_string(file).unwrap())).collect();
    let missing: Vec<&u32> = named.difference(&documented).collect();
    assert!(missing.is_empty(), "add rows for these KIPs to docs/compatibility/broker.md: {missing:?}");
}
