//! Key catalogs, properties files, config providers, and the small conversions of the support crates.

use std::path::Path;
use std::time::Duration;

use tidemill_config::{Catalog, Kind, Status, parse_properties, resolve_references};
use tidemill_connect_api::{Moment, date_of_days};
use tidemill_streams::StreamsConfig;

use super::properties;

const KEYS: &str = "\
timeout.ms long 500 >=0 honoured The timeout.
old.timeout.ms - - - honoured,alias:timeout.ms
topics list - - honoured The topics.
";

pub fn catalogs() {
    let catalog = Catalog::new(KEYS);
    let key = catalog.find("timeout.ms").unwrap();
    assert_eq!(key.kind, Kind::Long);
    assert_eq!(key.status, Status::Honoured);
    assert_eq!(catalog.read(&properties(&[])).unwrap().millis("timeout.ms"), Duration::from_millis(500));

    let given = properties(&[("old.timeout.ms", "7"), ("topics", "a, b"), ("misspelt", "1")]);
    let settings = catalog.read(&given).unwrap();
    assert_eq!(settings.integer::<i64>("timeout.ms"), 7);
    assert_eq!(settings.list("topics"), ["a", "b"]);
    assert!(settings.warnings().iter().any(|warning| warning.key == "misspelt"));
    assert_eq!(catalog.read(&properties(&[("timeout.ms", "-1")])).err().unwrap().key, "timeout.ms");
}

pub fn files_and_providers(folder: &Path) {
    let parsed = parse_properties("# comment\na = 1\nb: two \\\n  lines\n").unwrap();
    assert_eq!(parsed, properties(&[("a", "1"), ("b", "two lines")]));

    let file = folder.join("application.properties");
    std::fs::write(&file, "application.id=counts\nbootstrap.servers=127.0.0.1:1\n").unwrap();
    assert_eq!(tidemill_client::load_properties(&file).unwrap()["application.id"], "counts");
    assert!(StreamsConfig::from_file(&file).unwrap().warnings().unwrap().is_empty());
    let reference = format!("${{file:{}:application.id}}", file.display());
    let resolved =
        resolve_references(&properties(&[("config.providers", "file"), ("client.id", &reference)]));
    assert_eq!(resolved.unwrap()["client.id"], "counts");
}

pub fn conversions() {
    assert_eq!(date_of_days(19_782), (2024, 2, 29));
    assert_eq!(Moment::of_days(19_782).iso_text(false), "2024-02-29");
    assert_eq!(tidemill_text::nearest("ordres", ["users", "orders"], |name| name), Some("orders"));
    assert_eq!(tidemill_http::basic_authorization("name:password"), "Basic bmFtZTpwYXNzd29yZA==");
    assert_eq!(tidemill_http::path_segment("a/b c"), "a%2Fb%20c");
    assert!(tidemill_config::is_secret_name("ssl.keystore.password"));
}
