//! A blocking HTTP/1.1 client without TLS, independent of the product's client.

use std::fmt::Display;
use std::io::Read;
use std::time::Duration;

use serde_json::Value as Json;
use ureq::Agent;
use ureq::http::Request;

use crate::polling::TIMEOUT;

/// A client of one server. A status of 400 or above is an ordinary response.
#[derive(Debug, Clone)]
pub struct HttpClient {
    agent: Agent,
    url: String,
    headers: Vec<(String, String)>,
}

/// A complete response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpResponse {
    /// The status code.
    pub status: u16,
    /// The body, which must be valid UTF-8.
    pub body: String,
}

/// A response whose body is still arriving.
pub struct StreamingResponse {
    /// The status code.
    pub status: u16,
    /// The body. Dropping it before its end closes the connection.
    pub body: Box<dyn Read + Send>,
}

impl HttpResponse {
    /// Parses the body as JSON. An empty body is null.
    #[track_caller]
    pub fn json(&self) -> Json {
        if self.body.is_empty() {
            return Json::Null;
        }
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("invalid JSON in {self:?}: {error}"))
    }
}

impl HttpClient {
    /// Creates a client of the server at `HOST:PORT` or `http://HOST:PORT`.
    pub fn new(address: impl Display) -> Self {
        Self::with_timeout(address, TIMEOUT)
    }

    /// Like [`Self::new`], with another timeout for each request, including its response body.
    pub fn with_timeout(address: impl Display, timeout: Duration) -> Self {
        let config = Agent::config_builder().http_status_as_error(false).proxy(None);
        let agent = config.timeout_global(Some(timeout)).build().into();
        let url = format!("http://{}", address.to_string().trim_start_matches("http://"));
        Self { agent, url, headers: Vec::new() }
    }

    /// Returns a client that also sends this header with every request.
    #[must_use]
    pub fn with_header(&self, name: &str, value: &str) -> Self {
        let mut client = self.clone();
        client.headers.push((name.to_owned(), value.to_owned()));
        client
    }

    /// Returns `http://HOST:PORT`.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Sends a GET request.
    #[track_caller]
    pub fn get(&self, path: &str) -> HttpResponse {
        self.send("GET", path, "")
    }

    /// Sends a request with a JSON body, or without a body.
    #[track_caller]
    pub fn send_json(&self, method: &str, path: &str, body: Option<&Json>) -> HttpResponse {
        self.send(method, path, &body.map(Json::to_string).unwrap_or_default())
    }

    /// Sends a request and reads the whole response.
    #[track_caller]
    pub fn send(&self, method: &str, path: &str, body: &str) -> HttpResponse {
        match self.try_send(method, path, body) {
            Ok(response) => response,
            Err(error) => panic!("{method} {}{path}: {error}", self.url),
        }
    }

    /// Like [`Self::send`], for a server that may be down.
    ///
    /// # Errors
    /// The connection failed or timed out.
    pub fn try_send(&self, method: &str, path: &str, body: &str) -> Result<HttpResponse, String> {
        let mut response = self.stream(method, path, body)?;
        let mut text = String::new();
        response.body.read_to_string(&mut text).map_err(|error| error.to_string())?;
        Ok(HttpResponse { status: response.status, body: text })
    }

    /// Sends a request and returns as soon as the response headers have arrived.
    ///
    /// # Errors
    /// The connection failed or timed out.
    pub fn stream(&self, method: &str, path: &str, body: &str) -> Result<StreamingResponse, String> {
        let mut request = Request::builder().method(method).uri(format!("{}{path}", self.url));
        for (name, value) in &self.headers {
            request = request.header(name, value);
        }
        let request = request.body(body).map_err(|error| error.to_string())?;
        let response = self.agent.run(request).map_err(|error| error.to_string())?;
        let status = response.status().as_u16();
        Ok(StreamingResponse { status, body: Box::new(response.into_body().into_reader()) })
    }
}
