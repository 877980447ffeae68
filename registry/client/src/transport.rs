//! Sends requests to the registry's instances, with authentication, failover and retries.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use percent_encoding::percent_decode_str;
use serde::de::DeserializeOwned;
use tidemill_config::{InvalidSetting, Properties, Settings};
use tidemill_credentials::TlsKeys;
use tidemill_http::{Client, Method, Timeouts, basic_authorization};

use crate::token::TokenSource;
use crate::{RegistryError, mock};

const URL: &str = "schema.registry.url";
const CONTENT_TYPE: &str = "application/vnd.schemaregistry.v1+json";

pub(crate) struct Transport {
    /// Without credentials and without a trailing slash.
    pub(crate) urls: Vec<String>,
    /// The index of the URL that responded last.
    preferred: AtomicUsize,
    http: Client,
    headers: Vec<(&'static str, String)>,
    tokens: Option<TokenSource>,
    retries: u32,
    first_wait: Duration,
    max_wait: Duration,
}

#[derive(serde::Deserialize)]
struct ErrorBody {
    error_code: i32,
    message: String,
}

/// Splits a URL into the URL without credentials and its `user:password`.
fn split_url(url: &str) -> Result<(String, Option<String>), InvalidSetting> {
    let (scheme, rest) = url.split_once("://").unwrap_or(("", url));
    let (credentials, address) =
        rest.rsplit_once('@').map_or((None, rest), |(user, address)| (Some(user), address));
    if !["http", "https", mock::SCHEME].contains(&scheme.to_ascii_lowercase().as_str()) || address.is_empty()
    {
        return Err(InvalidSetting::new(URL, address, "http://host:port or https://host:port"));
    }
    if scheme.eq_ignore_ascii_case("https") && !tidemill_http::HAS_HTTPS {
        return Err(InvalidSetting::new(
            URL,
            address,
            "http://host:port, because https needs the Cargo feature `tls`",
        ));
    }
    let credentials = credentials.map(|text| percent_decode_str(text).decode_utf8_lossy().into_owned());
    Ok((format!("{scheme}://{}", address.trim_end_matches('/')), credentials))
}

fn http_client(settings: &Settings<'_>) -> Result<Client, InvalidSetting> {
    let tls = settings.values().iter().filter(|(key, _)| key.starts_with("schema.registry.ssl."));
    let tls: Properties =
        tls.map(|(key, value)| (key.replacen("schema.registry.", "", 1), value.clone())).collect();
    let client = Client::new(Timeouts::default());
    if tls.is_empty() {
        return Ok(client);
    }
    client.with_tls(TlsKeys(&tls)).map_err(|error| {
        InvalidSetting::new(
            &format!("schema.registry.{}", error.key),
            "[hidden]",
            format!("a usable value: {}", error.reason),
        )
    })
}

impl Transport {
    /// Creates the transport. `http` replaces the client that the TLS keys describe.
    pub(crate) fn new(settings: &Settings<'_>, http: Option<Client>) -> Result<Self, InvalidSetting> {
        let urls = settings.list(URL).into_iter().filter(|url| !url.is_empty()).map(split_url);
        let (urls, credentials): (Vec<String>, Vec<Option<String>>) = urls.collect::<Result<_, _>>()?;
        if urls.is_empty() {
            return Err(InvalidSetting::new(URL, "", "the registry's URL, such as http://127.0.0.1:8081"));
        }
        let is_of_url = settings.text("basic.auth.credentials.source").eq_ignore_ascii_case("URL");
        let user = settings.optional("basic.auth.user.info").filter(|_| !is_of_url).map(str::to_owned);
        let basic =
            user.or_else(|| credentials.into_iter().flatten().next()).map(|user| basic_authorization(&user));
        let bearer = settings.optional("bearer.auth.token").map(|token| format!("Bearer {token}"));
        let has_oauth = settings.text("bearer.auth.credentials.source").eq_ignore_ascii_case("OAUTHBEARER");
        let headers = [
            ("Authorization", bearer.or(basic).filter(|_| !has_oauth)),
            ("target-sr-cluster", settings.optional("bearer.auth.logical.cluster").map(str::to_owned)),
            (
                "Confluent-Identity-Pool-Id",
                settings.optional("bearer.auth.identity.pool.id").map(str::to_owned),
            ),
        ];
        let mut timeouts = Timeouts::total(Duration::from_millis(settings.integer("http.read.timeout.ms")));
        timeouts.connect = Some(Duration::from_millis(settings.integer("http.connect.timeout.ms")));
        Ok(Self {
            urls,
            preferred: AtomicUsize::new(0),
            http: http.map_or_else(|| http_client(settings), Ok)?.with_timeouts(timeouts),
            headers: headers.into_iter().filter_map(|(name, value)| Some((name, value?))).collect(),
            tokens: has_oauth.then(|| TokenSource::new(settings)).transpose()?,
            retries: settings.integer("max.retries"),
            first_wait: Duration::from_millis(settings.integer("retries.wait.ms")),
            max_wait: Duration::from_millis(settings.integer("retries.max.wait.ms")),
        })
    }

    /// Sends a request. After a connection failure or a server error, it tries the other URLs, and then retries.
    pub(crate) fn call<T: DeserializeOwned>(
        &self,
        method: &Method,
        path: &str,
        body: Option<&str>,
    ) -> Result<T, RegistryError> {
        let first = self.preferred.load(Ordering::Relaxed);
        let mut attempt = 0;
        let mut wait = self.first_wait;
        loop {
            let index = (first + attempt) % self.urls.len();
            let error = match self.send(&self.urls[index], method, path, body) {
                Err(error @ RegistryError::Unavailable { .. }) => error,
                response => {
                    self.preferred.store(index, Ordering::Relaxed);
                    return response;
                }
            };
            tracing::debug!(%error, "a registry request failed");
            attempt += 1;
            if attempt / self.urls.len() > self.retries as usize {
                return Err(error);
            }
            if attempt.is_multiple_of(self.urls.len()) {
                std::thread::sleep(wait.min(self.max_wait));
                wait = wait.saturating_mul(2);
            }
        }
    }

    fn send<T: DeserializeOwned>(
        &self,
        url: &str,
        method: &Method,
        path: &str,
        body: Option<&str>,
    ) -> Result<T, RegistryError> {
        let unavailable = |reason: String| RegistryError::Unavailable { url: url.to_owned(), reason };
        if url.split_once("://").is_some_and(|(scheme, _)| scheme.eq_ignore_ascii_case(mock::SCHEME)) {
            let response = mock::respond(url, method, path, body)?;
            return serde_json::from_value(response).map_err(|error| unavailable(error.to_string()));
        }
        let mut request =
            self.http.request(method.clone(), &format!("{url}{path}")).header("Accept", CONTENT_TYPE);
        request = self.headers.iter().fold(request, |request, (name, value)| request.header(name, value));
        if let Some(tokens) = &self.tokens {
            request = request.header(
                "Authorization",
                format!(
                    "Bearer {}",
                    tokens.token(&self.http).map_err(|error| unavailable(error.to_string()))?
                ),
            );
        }
        if let Some(body) = body {
            request = request.body(CONTENT_TYPE, body.to_owned());
        }
        let mut response = request.send().map_err(|error| unavailable(error.to_string()))?;
        let text = response.text().map_err(|error| unavailable(error.to_string()))?;
        let status = response.status;
        if status.is_success() {
            return serde_json::from_str(&text)
                .map_err(|error| unavailable(format!("its response is invalid: {error}")));
        }
        if status.as_u16() == 401 {
            self.tokens.iter().for_each(TokenSource::discard);
        }
        let ErrorBody { error_code, message } = serde_json::from_str(&text).unwrap_or_else(|_| ErrorBody {
            error_code: status.as_u16().into(),
            message: format!(
                "{url} responded with {status}: {}",
                text.chars().take(200).collect::<String>().escape_debug()
            ),
        });
        if status.is_server_error() || [408, 429].contains(&status.as_u16()) {
            return Err(unavailable(message));
        }
        Err(RegistryError::Rejected { status: status.as_u16(), code: error_code, message })
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Read, Write};
    use std::net::TcpListener;

    use super::*;
    use crate::RegistryClient;

    /// Answers one request, and returns its head in lower case and its body.
    fn answer(listener: &TcpListener, body: &str) -> String {
        let (mut stream, _) = listener.accept().unwrap();
        let mut reader = BufReader::new(stream.try_clone().unwrap());
        let mut request = String::new();
        while !request.ends_with("\r\n\r\n") {
            reader.read_line(&mut request).unwrap();
        }
        request.make_ascii_lowercase();
        let length = request.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        reader.take(length.unwrap_or(0)).read_to_string(&mut request).unwrap();
        let length = body.len();
        write!(stream, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}")
            .unwrap();
        request
    }

    #[test]
    fn one_oauth_token_authorizes_several_requests() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let grant = r#"{"access_token":"granted","expires_in":"3599"}"#;
        let server = std::thread::spawn(move || [grant, "[]", "[]"].map(|body| answer(&listener, body)));
        let properties = [
            (URL, &*url),
            ("bearer.auth.credentials.source", "OAUTHBEARER"),
            ("bearer.auth.issuer.endpoint.url", &format!("{url}/token")),
            ("bearer.auth.client.id", "app"),
            ("bearer.auth.client.secret", "secret"),
            ("bearer.auth.scope", "a b"),
        ];
        let client = RegistryClient::from_properties(
            &properties.map(|(key, value)| (key.into(), value.into())).into(),
        );
        let client = client.unwrap();
        assert!(client.subjects(false).unwrap().is_empty() && client.subjects(false).unwrap().is_empty());
        let [token, requests @ ..] = server.join().unwrap();
        assert!(
            token.starts_with("post /token") && token.ends_with("grant_type=client_credentials&scope=a+b"),
            "{token}"
        );
        assert!(
            requests.iter().all(|request| request.contains("authorization: bearer granted")),
            "{requests:?}"
        );
    }

    #[test]
    fn credentials_are_removed_from_urls_and_from_errors() {
        assert_eq!(
            split_url("https://me:p%40ss@host:1/"),
            Ok(("https://host:1".to_owned(), Some("me:p@ss".to_owned())))
        );
        assert_eq!(
            split_url("me:secret@host:1").unwrap_err().to_string(),
            "schema.registry.url=host:1: expected http://host:port or https://host:port"
        );
    }
}
