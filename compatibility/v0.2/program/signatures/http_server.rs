//! The public items of `tidemill_http_server`, one on each line. Compiled, never called.

use super::foreign;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::net::{IpAddr, SocketAddr};
use std::sync::LazyLock;
use tidemill_access::{Authorizer, Denial, Operation, Permissions, Resource};
use tidemill_client::{AdminError, ConfigError};
use tidemill_config::{Catalog, InvalidSetting, Properties, Warning};
use tidemill_credentials::UnusableKey;
use tidemill_http::metrics::Registry;
use tidemill_http::{Client, Timeouts};
use tidemill_http_server::{
    Caller, Endpoint, Logins, RequestMetrics, RunningServer, ServeError, ServerConfig, Socket,
};

fn caller_authorization(this: &Caller) { let _: Option<&str> = <Caller>::authorization(this); }
fn caller_permissions(this: &Caller) { let _: &Permissions = <Caller>::permissions(this); }
fn caller_client(this: &Caller, client: Client) { let _: Client = <Caller>::client(this, client); }
fn caller_authorize(this: &Caller, hook: &Authorizer, server: &str, operation: Operation, resource: Resource<'_>) { let _: Result<(), String> = <Caller>::authorize(this, hook, server, operation, resource); }
fn caller_ask_hook(this: &Caller, hook: &Authorizer, operation: Operation, resource: Resource<'_>) { let _: Result<(), String> = <Caller>::ask_hook(this, hook, operation, resource); }
fn caller_check(this: &Caller, server: &str, operation: Operation, resource: Resource<'_>) { let _: Result<(), Denial> = <Caller>::check(this, server, operation, resource); }
fn caller_may_describe(this: &Caller, server: &str, resource: Resource<'_>) { let _: bool = <Caller>::may_describe(this, server, resource); }
fn caller_traits() where Caller: Send + Sync + Clone {}
fn endpoint_fields(this: Endpoint) { let _: String = this.address; let _: bool = this.is_https; }
fn endpoint_first_of(key: &str, listeners: &str, warnings: &mut Vec<Warning>) { let _: Result<Endpoint, InvalidSetting> = <Endpoint>::first_of(key, listeners, warnings); }
fn endpoint_traits() where Endpoint: Send + Sync + Debug + Clone + PartialEq + Eq {}
fn keys_static() { let _: &LazyLock<Catalog> = &tidemill_http_server::KEYS; }
fn server_config_read(properties: &Properties, kafka: Properties, is_https: bool) { let _: Result<ServerConfig, ConfigError> = <ServerConfig>::read(properties, kafka, is_https); }
fn server_config_has_key_store(properties: &Properties) { let _: bool = <ServerConfig>::has_key_store(properties); }
fn server_config_allowing_host(this: ServerConfig, address: &str) { let _: ServerConfig = <ServerConfig>::allowing_host(this, address); }
fn server_config_delegating_authentication(this: ServerConfig) { let _: ServerConfig = <ServerConfig>::delegating_authentication(this); }
fn server_config_warnings(this: &ServerConfig) { let _: &[Warning] = <ServerConfig>::warnings(this); }
fn server_config_url(this: &ServerConfig, address: &str) { let _: String = <ServerConfig>::url(this, address); }
fn server_config_peer_client(this: &ServerConfig, timeouts: Timeouts) { let _: Client = <ServerConfig>::peer_client(this, timeouts); }
fn server_config_traits() where ServerConfig: Send + Sync + Clone {}
fn call_without_delay() { let _: _ = tidemill_http_server::without_delay(foreign()); }
fn logins_new(config: &ServerConfig, rest: &RunningServer, protocol: &'static str, address: SocketAddr) { let _: Result<Logins, ServeError> = <Logins>::new(config, rest, protocol, address); }
fn logins_has_tls(this: &Logins) { let _: bool = <Logins>::has_tls(this); }
fn logins_needs_password(this: &Logins) { let _: bool = <Logins>::needs_password(this); }
async fn logins_encrypt(this: &Logins, socket: Box<dyn Socket>) { let _: std::io::Result<Box<dyn Socket>> = <Logins>::encrypt(this, socket).await; }
async fn logins_caller(this: &Logins, user: &str, password: &str, host: IpAddr) { let _: Result<Caller, String> = <Logins>::caller(this, user, password, host).await; }
fn logins_traits() where Logins: Send + Sync {}
fn request_metrics_respond(this: &RequestMetrics, role: &Registry) { let _: _ = <RequestMetrics>::respond(this, role); }
fn request_metrics_traits() where RequestMetrics: Send + Sync + Clone {}
fn call_with_password(kafka: &Properties, user: &str, password: &str) { let _: Properties = tidemill_http_server::with_password(kafka, user, password); }
fn running_server_local_client(this: &RunningServer) { let _: &Client = <RunningServer>::local_client(this); }
fn running_server_traits() where RunningServer: Send + Sync {}
fn serve_error_variants(this: ServeError) { match this { ServeError::Listener(field0) => { let _: std::io::Error = field0; } ServeError::Tls(field0) => { let _: UnusableKey = field0; } ServeError::Client(field0) => { let _: ConfigError = field0; } ServeError::Acls(field0) => { let _: AdminError = field0; } _ => {} } }
fn serve_error_traits() where ServeError: Send + Sync + Debug + Error + Display {}
