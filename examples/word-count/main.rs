//! A complete Streams application: counts the words of a topic until SIGINT or SIGTERM.
//!
//! Usage: `word_count FILE.properties [INPUT_TOPIC OUTPUT_TOPIC]`. `README.md` beside this file has its `Cargo.toml`.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use tidemill_streams::serde::{json, nullable, string};
use tidemill_streams::{
    Application, ApplicationState, Consumed, Grouped, Materialized, Produced, StreamsBuilder, StreamsConfig,
    Topology, TopologyError,
};
use tokio::signal::unix::{SignalKind, signal};

const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

fn topology(input: &str, output: &str) -> Result<Topology, TopologyError> {
    let builder = StreamsBuilder::new();
    builder
        .stream(input, Consumed::keyless(string()))
        .flat_map_values(|line: String| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
        .group_by(|(), word| word.clone(), Grouped::with(string(), string()).named("words"))
        .count(Materialized::named("counts"))
        .to_stream()
        // A table's updates are optional values: `None` is a deletion.
        .to(output, Produced::with(string(), nullable(json::<i64>())));
    builder.build()
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    // Streams logs through `tracing`.
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();

    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (file, topology) = match &arguments[..] {
        [file] => (file, topology("lines", "word-counts")?),
        [file, input, output] => (file, topology(input, output)?),
        _ => bail!("usage: word_count FILE.properties [INPUT_TOPIC OUTPUT_TOPIC]"),
    };
    let config = StreamsConfig::from_file(file)?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;

    // Starting checks and creates topics, which blocks.
    let application = tokio::task::spawn_blocking(move || Application::start(&topology, &config)).await??;
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
        _ = application.stopped() => {}
    }

    // Closing commits the work in progress.
    let state = application.close_async(CLOSE_TIMEOUT).await;
    if let Some(failure) = application.failure() {
        return Err(failure).context("the application failed");
    }
    ensure!(state == ApplicationState::Stopped, "the application did not stop within {CLOSE_TIMEOUT:?}");
    Ok(())
}
