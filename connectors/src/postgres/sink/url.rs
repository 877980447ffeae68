//! Parses `connection.url`, which is a JDBC or libpq URL.

use reqwest::Url;
use sqlx::postgres::{PgConnectOptions, PgSslMode};
use tidemill_connect_api::{ConfigProblem, Settings};

use crate::postgres::connection::TlsFiles;
use crate::postgres::hosts;

const KEY: &str = "connection.url";

/// Returns the key that has the URL, and its value. The preset also has the short name `url`.
fn given(settings: &Settings) -> (&'static str, &str) {
    match settings.text(KEY).trim() {
        "" if settings.declares("url") => ("url", settings.text("url").trim()),
        url => (KEY, url),
    }
}

/// Returns the servers of the URL, of which there is at least one, with `connection.password` and the dialect's key
/// for the user.
pub(super) fn servers(user: &str, settings: &Settings) -> Result<Vec<PgConnectOptions>, ConfigProblem> {
    let (key, url) = given(settings);
    let server = |url: &String| {
        let mut options = parse(url).map_err(|message| ConfigProblem::new(key, message))?;
        // The keys take precedence over the URL, as with a JDBC driver.
        if !settings.text(user).is_empty() {
            options = options.username(settings.text(user));
        }
        if !settings.text("connection.password").is_empty() {
            options = options.password(settings.text("connection.password"));
        }
        Ok(options)
    };
    hosts::split(url).iter().map(server).collect()
}

/// Returns the TLS files that the URL names.
pub(super) fn tls_files(settings: &Settings) -> TlsFiles {
    let query = given(settings).1.split_once('?').unwrap_or_default().1;
    let url = Url::parse(&format!("postgres:?{query}")).ok();
    let file = |key: &str| {
        Some(url.as_ref()?.query_pairs().filter(|(name, _)| name == key).last()?.1.into_owned().into())
    };
    TlsFiles { roots: file("sslrootcert"), certificate: file("sslcert"), key: file("sslkey") }
}

fn parse(text: &str) -> Result<PgConnectOptions, String> {
    const EXPECTED: &str = "expected jdbc:postgresql://HOST:PORT/DATABASE";
    let text = text.trim();
    let text = text.strip_prefix("jdbc:").unwrap_or(text);
    let Some((scheme @ ("postgresql" | "postgres"), place)) = text.split_once(':') else {
        let scheme = text.split_once(':').map_or("no scheme", |(scheme, _)| scheme);
        return Err(format!("this sink supports only PostgreSQL, but the URL has {scheme}: {EXPECTED}"));
    };
    // JDBC's short forms contain only the database name.
    let place = if place.starts_with("//") {
        place.to_owned()
    } else {
        format!("//localhost/{}", place.trim_matches('/'))
    };
    // Neither the URL nor the parser's error is shown, because they may contain a password.
    let unreadable = || format!("invalid URL: {EXPECTED}, with special characters percent-encoded");
    let mut url = Url::parse(&format!("{scheme}:{place}")).map_err(|_| unreadable())?;
    let mut parameters: Vec<(String, String)> = url.query_pairs().into_owned().collect();
    // `sslmode` takes precedence over `ssl`, in either order.
    parameters.sort_by_key(|(name, _)| name == "sslmode");
    url.set_query(None);
    let options: PgConnectOptions = url.as_str().parse().map_err(|_| unreadable())?;
    // The sink reads no floats, and PgBouncer rejects this startup parameter.
    let options = options.extra_float_digits(None);
    parameters.into_iter().try_fold(options, |options, (name, value)| with_parameter(options, &name, &value))
}

/// Applies a JDBC driver parameter that affects the session, or a libpq TLS parameter.
fn with_parameter(options: PgConnectOptions, name: &str, value: &str) -> Result<PgConnectOptions, String> {
    let ssl_mode = |mode: &str| {
        mode.parse::<PgSslMode>().map_err(|_| format!("invalid sslmode {mode}: use require or verify-full"))
    };
    Ok(match name {
        "user" => options.username(value),
        "password" => options.password(value),
        "ssl" if value != "false" => options.ssl_mode(ssl_mode("verify-full")?),
        "sslmode" => options.ssl_mode(ssl_mode(value)?),
        // `tls_files` reads it.
        "sslrootcert" => options,
        // No named statements, for a pooler in transaction mode.
        "prepareThreshold" if value == "0" => options.statement_cache_capacity(0),
        "sslcert" => options.ssl_client_cert(value),
        "sslkey" => options.ssl_client_key(value),
        "ApplicationName" | "application_name" => options.application_name(value),
        "currentSchema" => options.options([("search_path", value)]),
        _ => {
            tracing::debug!(name, "ignoring unsupported parameter of connection.url");
            options
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::connection::place;

    #[test]
    fn urls_of_jdbc_and_of_libpq_are_read() {
        let read = |text: &str| {
            let options = parse(text).unwrap();
            (place(&options), options.get_database().map(str::to_owned))
        };
        for url in [
            "jdbc:postgresql://db:5433/shop?reWriteBatchedInserts=true&ssl=false",
            "postgres://ann:a%40b@db:5433/shop",
            "postgresql://db:5433/shop?sslmode=require",
        ] {
            assert_eq!(read(url), ("db:5433".to_owned(), Some("shop".to_owned())), "{url}");
        }
        assert_eq!(read("jdbc:postgresql:shop").1.as_deref(), Some("shop"));
        let options = parse("jdbc:postgresql://db/shop?user=ann&currentSchema=sales").unwrap();
        assert_eq!((options.get_username(), options.get_options()), ("ann", Some("-c search_path=sales")));
    }

    #[test]
    fn url_errors_do_not_reveal_the_url() {
        for (url, expected) in [
            ("jdbc:mysql://root:secret@db/shop", "the URL has mysql"),
            ("jdbc:postgresql://ann:secret@db:port/shop", "invalid URL"),
            ("jdbc:postgresql://db/shop?sslmode=maybe", "invalid sslmode maybe"),
        ] {
            let message = parse(url).unwrap_err();
            assert!(message.contains(expected) && !message.contains("secret"), "{message}");
        }
    }
}
