//! An order service with axum and interactive queries. `README.md` describes its API.

mod routes;
mod topology;

use anyhow::{Context, bail};
use tidemill_client::Producer;
use tidemill_streams::prelude::*;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (file, address, has_credit_limits) = match &arguments[..] {
        [file, address] => (file, address, false),
        [file, address, option] if option == "--credit-limits" => (file, address, true),
        _ => bail!("usage: order-service FILE.properties HOST:PORT [--credit-limits]"),
    };
    let listener = TcpListener::bind(address).await.with_context(|| format!("cannot listen on {address}"))?;
    let address = listener.local_addr()?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;

    // The other instances query this one under /streams.
    let mut config = StreamsConfig::from_file(file)?;
    config.application_server.get_or_insert(format!("{address}/streams"));
    let application = Application::start_async(&topology::topology(has_credit_limits)?, &config).await?;
    let routes = routes::routes(&application, Producer::connect(config.plain_producer()?)?)?
        .nest("/streams", application.query_router(address).await?);
    tokio::spawn(axum::serve(listener, routes).into_future());
    println!("READY http={address}");

    let shutdown = async {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    };
    Ok(application.run(shutdown).await?)
}
