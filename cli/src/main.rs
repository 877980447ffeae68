//! The `tidemill` binary, with one module per subcommand.
//!
//! Data goes to stdout, everything else to stderr. Exit codes: 0 success, 1 failure, 2 usage error, 10
//! unhealthy.

mod acl;
mod arguments;
mod broker;
mod cluster;
mod config;
mod connect;
mod connection;
mod connector;
mod console;
mod consume;
mod csv_output;
mod demo;
mod dev;
mod drawing;
mod group;
mod health;
mod hint;
mod interrupt;
mod load;
mod logging;
mod output;
mod produce;
mod quota;
#[cfg(test)]
mod reference;
mod registry;
mod registry_access;
mod rest_access;
mod schema;
mod sql;
mod storage;
mod streams;
mod timestamp;
mod topic;
mod user;

use std::os::unix::process::CommandExt as _;
use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};
// Linking mimalloc overrides the C library's `malloc` for both RocksDB and Rust; topologies and connectors
// spend a fifth of their time in that allocator.
use mimalloc as _;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
// Cargo.toml explains this dependency.
#[cfg(tokio_unstable)]
use turmoil as _;

use arguments::LogFormat;

/// Stream processing in one binary: a Kafka-compatible broker, connectors, streaming SQL and their tools.
#[derive(Debug, Parser)]
#[command(name = "tidemill", version, propagate_version = true, subcommand_required = true)]
struct Cli {
    /// Format of the log on stderr; set RUST_LOG to filter it
    #[arg(long, global = true, value_enum, default_value_t = LogFormat::Text, env = "TIDEMILL_LOG_FORMAT")]
    log_format: LogFormat,
    #[command(subcommand)]
    command: Command,
}

/// The subcommands.
#[derive(Debug, Subcommand)]
enum Command {
    /// Run a broker
    Broker(broker::BrokerArguments),
    /// Run a worker that is compatible with the Kafka Connect REST API
    Connect(connect::ConnectArguments),
    /// List, validate, apply, pause, restart and delete connectors
    Connector(connector::ConnectorArguments),
    /// Run a Schema Registry that is compatible with Confluent's REST API
    Registry(registry::RegistryArguments),
    /// Serve the web console for a cluster
    Console(console::ConsoleArguments),
    /// List, show, register, check, compare and delete schemas
    Schema(schema::SchemaArguments),
    /// Create, list, describe, alter and delete topics
    Topic(topic::TopicArguments),
    /// Show and change the configuration of the cluster, a broker or a topic
    Config(config::ConfigArguments),
    /// Write records to a topic, one per line of stdin
    Produce(produce::ProduceArguments),
    /// Read records from a topic
    Consume(consume::ConsumeArguments),
    /// List, describe, reset and delete consumer groups
    Group(group::GroupArguments),
    /// Add, list and remove ACLs
    Acl(acl::AclArguments),
    /// Create, list and delete SCRAM users
    User(user::UserArguments),
    /// Show the nodes of a cluster, move partitions, and add or remove nodes
    Cluster(cluster::ClusterArguments),
    /// Create a cluster id, or recover a quorum from one voter's data directory
    Storage(storage::StorageArguments),
    /// Set, list and delete produce, fetch and request quotas
    Quota(quota::QuotaArguments),
    /// List and reset Tidemill Streams and Kafka Streams applications
    Streams(streams::StreamsArguments),
    /// Open a SQL shell, or start a ksqlDB-compatible server
    Sql(sql::SqlArguments),
    /// Create a stream or table from a CSV, TSV or JSON Lines file
    Load(load::LoadArguments),
    /// Run a broker, a Schema Registry, a Connect worker and a SQL server in one process, with sample data
    Dev(dev::DevArguments),
    /// Check that the cluster responds, every partition has a leader and no disk is full
    Health(health::HealthArguments),
    /// Read real flight data with a connector, aggregate it with a topology and a SQL view, and verify both results
    Demo(demo::DemoArguments),
    /// Print a shell completion script, for example: source <(tidemill completion bash)
    Completion {
        /// Shell to generate the script for
        shell: clap_complete::Shell,
    },
    /// Print the version
    Version,
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    let is_server = match &cli.command {
        Command::Broker(_) | Command::Connect(_) | Command::Registry(_) | Command::Console(_) => true,
        Command::Sql(arguments) => arguments.is_server(),
        _ => false,
    };
    logging::start(cli.log_format, is_server);
    if is_server && matches!(cli.command, Command::Sql(_)) {
        shorten_purge_delay();
    }
    raise_open_file_limit();
    let result = match cli.command {
        Command::Broker(arguments) => broker::run(&arguments),
        Command::Connect(arguments) => connect::run(&arguments),
        Command::Connector(arguments) => connector::run(&arguments),
        Command::Registry(arguments) => registry::run(&arguments),
        Command::Console(arguments) => console::run(&arguments),
        Command::Schema(arguments) => schema::run(&arguments),
        Command::Topic(arguments) => topic::run(&arguments),
        Command::Config(arguments) => config::run(&arguments),
        Command::Produce(arguments) => produce::run(&arguments),
        Command::Consume(arguments) => consume::run(&arguments),
        Command::Group(arguments) => group::run(&arguments),
        Command::Acl(arguments) => acl::run(&arguments),
        Command::User(arguments) => user::run(&arguments),
        Command::Cluster(arguments) => cluster::run(&arguments),
        Command::Storage(arguments) => storage::run(&arguments),
        Command::Quota(arguments) => quota::run(&arguments),
        Command::Streams(arguments) => streams::run(&arguments),
        Command::Sql(arguments) => sql::run(&arguments),
        Command::Load(arguments) => load::run(&arguments),
        Command::Dev(arguments) => dev::run(&arguments),
        Command::Health(arguments) => health::run(&arguments),
        Command::Demo(arguments) => demo::run(&arguments),
        Command::Completion { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "tidemill", &mut script);
            output::write(&script).map(|()| ExitCode::SUCCESS)
        }
        Command::Version => output::write(&Cli::command().render_version()).map(|()| ExitCode::SUCCESS),
    };
    result.unwrap_or_else(|error| {
        output::print_error(&error);
        ExitCode::FAILURE
    })
}

/// Makes mimalloc return free memory to the system after 25 ms. With a delay of a second, the buffers of commits and
/// compactions keep 50 MiB more resident. It reads its options only at startup, so the process replaces itself.
fn shorten_purge_delay() {
    // By default, mimalloc multiplies the delay by four for most memory.
    let mut options = vec![("MIMALLOC_PURGE_DELAY", "25"), ("MIMALLOC_ARENA_PURGE_MULT", "1")];
    options.retain(|option| std::env::var_os(option.0).is_none());
    let mut arguments = std::env::args_os();
    if !options.is_empty()
        && let Ok(program) = std::env::current_exe()
        && let Some(name) = arguments.next()
    {
        let error = std::process::Command::new(program).arg0(name).args(arguments).envs(options).exec();
        tracing::warn!(%error, "cannot restart with MIMALLOC_PURGE_DELAY set; the server may use more memory");
    }
}

/// Raises the soft limit on open files to the hard limit, as the JVM does for Kafka.
fn raise_open_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit }) {
        tracing::debug!(%error, "cannot raise the open file limit");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }
}
