//! The public items of `tidemill_http`, one on each line. Compiled, never called.

use super::foreign;
use bytes::Bytes;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::net::SocketAddr;
use std::sync::LazyLock;
use std::time::Duration;
use tidemill_config::{Catalog, Properties, Settings};
use tidemill_credentials::{TlsKeys, UnusableKey};
use tidemill_http::metrics::{Labels, Registry};
use tidemill_http::{
    Client, HttpError, Method, Request, RequestGuard, Response, StatusCode, Timeouts, TokenError,
    TokenValidator, ValidToken,
};

fn reexport_metrics_registry() { use tidemill_http::metrics::Registry; }
fn metrics_content_type_constant() { let _: &&str = &tidemill_http::metrics::CONTENT_TYPE; }
fn metrics_labels_alias(this: Labels) { let _: Vec<(&'static str, String)> = this; }
fn call_metrics_gauge(registry: &mut Registry, name: &str, help: &str, series: impl IntoIterator<Item = (Labels, f64)>) { let _: () = tidemill_http::metrics::gauge(registry, name, help, series); }
fn call_metrics_counter(registry: &mut Registry, name: &str, help: &str, series: impl IntoIterator<Item = (Labels, f64)>) { let _: () = tidemill_http::metrics::counter(registry, name, help, series); }
fn call_metrics_single(value: impl Into<Option<f64>>) { let _: Option<(Labels, f64)> = tidemill_http::metrics::single(value); }
fn call_metrics_respond(registries: &[&Registry]) { let _: _ = tidemill_http::metrics::respond(registries); }
fn client_new(timeouts: Timeouts) { let _: Client = <Client>::new(timeouts); }
fn client_with_timeout(total: Duration) { let _: Client = <Client>::with_timeout(total); }
fn client_with_timeouts(this: &Client, timeouts: Timeouts) { let _: Client = <Client>::with_timeouts(this, timeouts); }
fn client_with_tls(this: Client, keys: TlsKeys<'_>) { let _: Result<Client, UnusableKey> = <Client>::with_tls(this, keys); }
fn client_with_authorization(this: Client, value: Option<&str>) { let _: Client = <Client>::with_authorization(this, value); }
fn client_request(this: &Client, method: Method, url: &str) { let _: Request = <Client>::request(this, method, url); }
fn client_traits() where Client: Send + Sync + Debug + Clone {}
fn http_error_variants(this: HttpError) { match this { HttpError::Transport(field0) => { let _: _ = field0; } HttpError::ResponseTimeout(field0) => { let _: Duration = field0; } HttpError::Body(field0) => { let _: std::io::Error = field0; } _ => {} } }
fn http_error_traits() where HttpError: Send + Sync + Debug + Error + Display {}
fn request_header(this: Request, name: &str, value: impl AsRef<[u8]>) { let _: Request = <Request>::header(this, name, value); }
fn request_body(this: Request, content_type: &str, body: impl Into<Bytes>) { let _: Request = <Request>::body(this, content_type, body); }
async fn request_stream(this: Request) { let _: Result<_, HttpError> = <Request>::stream(this).await; }
fn request_send(this: Request) { let _: Result<Response, HttpError> = <Request>::send(this); }
fn request_traits() where Request: Send + Sync + Debug {}
fn response_fields(this: Response) { let _: StatusCode = this.status; let _: _ = this.headers; }
fn response_text(this: &mut Response) { let _: Result<String, HttpError> = <Response>::text(this); }
fn response_text_up_to(this: &mut Response, max_bytes: u64) { let _: Result<String, HttpError> = <Response>::text_up_to(this, max_bytes); }
fn response_traits() where Response: Send + Sync + Debug + std::io::Read {}
fn timeouts_fields(this: Timeouts) { let _: Option<Duration> = this.total; let _: Option<Duration> = this.connect; let _: Option<Duration> = this.response; let _: Option<Duration> = this.read; }
fn timeouts_total(limit: Duration) { let _: Timeouts = <Timeouts>::total(limit); }
fn timeouts_traits() where Timeouts: Send + Sync + Debug + Clone + Copy + Default {}
fn call_basic_authorization(credentials: &str) { let _: String = tidemill_http::basic_authorization(credentials); }
fn call_path_segment(name: &str) { let _: String = tidemill_http::path_segment(name); }
fn call_warn_if_exposed(listener: &str, address: SocketAddr, risk: &str) { let _: () = tidemill_http::warn_if_exposed(listener, address, risk); }
fn keys_static() { let _: &LazyLock<Catalog> = &tidemill_http::KEYS; }
fn request_guard_new(properties: &Properties) { let _: RequestGuard = <RequestGuard>::new(properties); }
fn request_guard_allowing_host(this: RequestGuard, address: &str) { let _: RequestGuard = <RequestGuard>::allowing_host(this, address); }
fn request_guard_protect(this: RequestGuard, address: SocketAddr) { let _: _ = <RequestGuard>::protect(this, foreign(), address); }
fn request_guard_traits() where RequestGuard: Send + Sync + Debug + Clone {}
fn token_error_variants(this: TokenError) { match this { TokenError::Invalid(field0) => { let _: String = field0; } TokenError::KeySet(field0) => { let _: String = field0; } _ => {} } }
fn token_error_traits() where TokenError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn token_validator_new(settings: &Settings<'_>) { let _: Result<TokenValidator, UnusableKey> = <TokenValidator>::new(settings); }
fn token_validator_validate(this: &TokenValidator, token: &str, now: Duration) { let _: Result<ValidToken, TokenError> = <TokenValidator>::validate(this, token, now); }
fn token_validator_traits() where TokenValidator: Send + Sync {}
fn valid_token_fields(this: ValidToken) { let _: String = this.subject; let _: i64 = this.expires_ms; }
fn valid_token_traits() where ValidToken: Send + Sync + Debug + Clone + PartialEq + Eq {}
fn reexport_method() { use tidemill_http::Method; }
fn reexport_status_code() { use tidemill_http::StatusCode; }
