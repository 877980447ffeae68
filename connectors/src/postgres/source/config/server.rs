//! Reads the address and credentials of the database, from the `database.*` keys and the preset's `url`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use percent_encoding::percent_decode_str;
use reqwest::Url;
use sqlx::postgres::PgSslMode;
use tidemill_connect_api::{ConfigProblem, Settings};

use crate::postgres::connection::{PostgresServer, TlsFiles};
use crate::postgres::hosts;

const URL: &str = "url";
const EXPECTED: &str =
    "expected postgres://USER:PASSWORD@HOST:PORT/DATABASE, with special characters percent-encoded";
/// The parameters that a URL may have.
const PARAMETERS: [&str; 10] = [
    "host",
    "port",
    "user",
    "password",
    "dbname",
    "sslmode",
    "sslrootcert",
    "sslcert",
    "sslkey",
    "target_session_attrs",
];

/// Returns the servers of the configuration, of which there is at least one. A key takes precedence over the URL.
pub(super) fn servers(settings: &Settings) -> Result<Vec<PostgresServer>, ConfigProblem> {
    let url = if settings.declares(URL) { settings.text(URL).trim() } else { "" };
    if url.is_empty() && settings.declares(URL) && settings.text("database.hostname").is_empty() {
        return Err(ConfigProblem::new(URL, format!("url is required: {EXPECTED}")));
    }
    if url.is_empty() {
        return Ok(vec![server(settings, &BTreeMap::new())?]);
    }
    let urls = hosts::split(url.strip_prefix("jdbc:").unwrap_or(url));
    urls.iter()
        .map(|url| server(settings, &parts(url).map_err(|message| ConfigProblem::new(URL, message))?))
        .collect()
}

/// Returns the parts of a URL under the names of libpq's parameters. An error does not show the URL.
fn parts(url: &str) -> Result<BTreeMap<String, String>, String> {
    let url = Url::parse(url).ok().filter(|url| ["postgres", "postgresql"].contains(&url.scheme()));
    let url = url.ok_or_else(|| format!("invalid URL: {EXPECTED}"))?;
    let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
    let mut parts = BTreeMap::from([
        ("host".to_owned(), decoded(url.host_str().unwrap_or_default().trim_matches(['[', ']']))),
        ("port".to_owned(), url.port().map(|port| port.to_string()).unwrap_or_default()),
        ("user".to_owned(), decoded(url.username())),
        ("password".to_owned(), decoded(url.password().unwrap_or_default())),
        ("dbname".to_owned(), decoded(url.path().trim_start_matches('/'))),
    ]);
    for (name, value) in url.query_pairs() {
        if !PARAMETERS.contains(&&*name) {
            return Err(format!(
                "the URL has the unsupported parameter {name}: use only {}",
                PARAMETERS.join(", ")
            ));
        }
        parts.insert(name.into_owned(), value.into_owned());
    }
    parts.retain(|_, value| !value.is_empty());
    Ok(parts)
}

fn server(settings: &Settings, url: &BTreeMap<String, String>) -> Result<PostgresServer, ConfigProblem> {
    let text = |key: &str, part: &str| {
        Some(settings.text(key).to_owned()).filter(|text| !text.is_empty()).or_else(|| url.get(part).cloned())
    };
    let file = |part: &str| text(&format!("database.{part}"), part).map(PathBuf::from);
    let invalid = |part: &str| ConfigProblem::new(URL, format!("the URL has an invalid {part}"));
    let port = match settings.optional_integer("database.port") {
        Some(port) => u16::try_from(port).unwrap_or_default(),
        None => url.get("port").map_or(Ok(5432), |port| port.parse().map_err(|_| invalid("port")))?,
    };
    let ssl_mode = text("database.sslmode", "sslmode");
    let user = text("database.user", "user").unwrap_or_else(|| "postgres".to_owned());
    Ok(PostgresServer {
        host: text("database.hostname", "host").unwrap_or_else(|| "localhost".to_owned()),
        port,
        password: text("database.password", "password").unwrap_or_default(),
        database: text("database.dbname", "dbname").unwrap_or_else(|| user.clone()),
        user,
        ssl_mode: ssl_mode
            .map_or(Ok(PgSslMode::Prefer), |mode| mode.trim().parse().map_err(|_| invalid("sslmode")))?,
        tls_files: TlsFiles { roots: file("sslrootcert"), certificate: file("sslcert"), key: file("sslkey") },
    })
}
