//! Sets up logging to stderr, filtered by `RUST_LOG`.

use std::io::IsTerminal;
use std::sync::OnceLock;

use tracing_subscriber::EnvFilter;

use crate::arguments::LogFormat;

/// Replaces the filter.
static FILTER: OnceLock<Box<dyn Fn(EnvFilter) + Send + Sync>> = OnceLock::new();

/// Replaces the log filter with `directives`, such as `info,tidemill_connect::worker=debug`.
pub(crate) fn change(directives: &str) {
    if let Some(replace) = FILTER.get() {
        replace(without_raft_retries(EnvFilter::new(directives)));
    }
}

/// Silences the Raft library unless the filter names it. It warns of every retry, and the broker reports the causes itself.
fn without_raft_retries(filter: EnvFilter) -> EnvFilter {
    if filter.to_string().contains("openraft") {
        return filter;
    }
    filter.add_directive("openraft=off".parse().expect("a valid directive"))
}

/// Starts logging. The default level is `info` for servers and `warn` for other commands.
pub(crate) fn start(format: LogFormat, server: bool) {
    let default = if server { "info" } else { "warn" };
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new(default));
    let subscriber = tracing_subscriber::fmt()
        .with_env_filter(without_raft_retries(filter))
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none());
    let replace: Box<dyn Fn(EnvFilter) + Send + Sync> = match format {
        LogFormat::Text => {
            let subscriber = subscriber.with_target(false).with_filter_reloading();
            let filter = subscriber.reload_handle();
            subscriber.init();
            Box::new(move |new| drop(filter.reload(new)))
        }
        LogFormat::Json => {
            let subscriber = subscriber.json().with_filter_reloading();
            let filter = subscriber.reload_handle();
            subscriber.init();
            Box::new(move |new| drop(filter.reload(new)))
        }
    };
    drop(FILTER.set(replace));
}
