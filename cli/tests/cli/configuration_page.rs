//! Generates `docs/configuration.md` from the key declarations, and checks that the page is up to date.

use std::fmt::Write;
use std::path::Path;

use tidemill_broker::config::registry;
use tidemill_client::keys;
use tidemill_config::Catalog;
use tidemill_connect_api::DefaultValue;

const MARKER: &str =
    "<!-- Generated from here on: UPDATE_DOCS=1 cargo test --workspace --test cli configuration_page -->\n";

fn generated() -> String {
    let sections: [(&str, &Catalog); 16] = [
        ("Broker", &registry::BROKER),
        ("Topic", &registry::TOPIC),
        ("Client connection", &keys::CONNECTION),
        ("Producer", &keys::PRODUCER),
        ("Consumer", &keys::CONSUMER),
        ("Admin client", &keys::ADMIN),
        ("Streams", &tidemill_streams::CONFIG_KEYS),
        ("SQL server", &tidemill_sql::CONFIG_KEYS),
        ("Connect worker", &tidemill_connect::CONFIG_KEYS),
        ("Schema Registry", &tidemill_registry::KEYS),
        ("Console", &tidemill_console::KEYS),
        ("Schema Registry client", &tidemill_registry_client::CLIENT_KEYS),
        ("Schema serdes", &tidemill_registry_client::SERDE_KEYS),
        ("HTTP listeners", &tidemill_http::KEYS),
        ("REST API security", &tidemill_http_server::KEYS),
        ("Connectors", &Catalog::new("")),
    ];
    let mut page = String::new();
    for (title, catalog) in sections {
        write!(page, "\n## {title}\n{}", catalog.reference()).unwrap();
    }
    for connector in tidemill_connectors::all(Some(Path::new("."))) {
        write!(page, "\n### `{}`\n\n| Key | Default | Meaning |\n|---|---|---|\n", connector.class())
            .unwrap();
        for key in connector.keys() {
            let default = match key.default {
                DefaultValue::Required => "required".to_owned(),
                DefaultValue::None | DefaultValue::Text("") => String::new(),
                DefaultValue::Text(text) => format!("`{text}`"),
            };
            let cells = [&default, key.documentation].map(|cell| cell.replace('|', "\\|"));
            writeln!(page, "| `{}` | {} |", key.name, cells.join(" | ")).unwrap();
        }
    }
    page
}

#[test]
fn the_page_lists_every_declared_key() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/configuration.md");
    let page = std::fs::read_to_string(&path).unwrap();
    let expected = [page.split_once(MARKER).unwrap().0, MARKER, &generated()].concat();
    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(&path, &expected).unwrap();
    }
    assert!(
        std::fs::read_to_string(&path).unwrap() == expected,
        "docs/configuration.md is outdated. {MARKER}"
    );
}
