//! `tidemill sql`: a SQL shell or, with `--listen` or `--config`, a SQL server.
//!
//! ```text
//! editor, a file or -e -> script -> shell -> request -> a remote or embedded server
//!                                   shell <- rendering, rows
//! ```
//!
//! * `editor`, `completion`: the interactive prompt;
//! * `script`: splits the input into statements and shell commands;
//! * `shell`: executes them;
//! * `request`: the REST client;
//! * `rendering`: formats statement responses;
//! * `rows`, `live_table`: format query results;
//! * `refusal`: formats statement errors;
//! * `embedded`: the in-process broker and server;
//! * `server`: the standalone server;
//! * `migrate`: schema migrations.

mod completion;
mod editor;
pub(crate) mod embedded;
mod live_table;
mod migrate;
mod refusal;
mod rendering;
mod request;
mod rows;
mod script;
mod server;
mod shell;

use std::io::{self, IsTerminal, Read};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Subcommand};
use tidemill_client::{Properties, keys};

pub(crate) use self::request::{Settings, SqlClient};
pub(crate) use self::server::postgres_field;
use self::shell::Shell;
use crate::arguments::{Output, ServerOptions};
use crate::interrupt::Interrupt;
use crate::rest_access::RestAccess;

/// A loopback address with an ephemeral port.
const EPHEMERAL_ADDRESS: &str = "127.0.0.1:0";

/// Arguments of `tidemill sql`.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "Without --server, the shell runs an embedded SQL server, on the cluster given by \
                  --bootstrap-server or the client file, or else on an embedded broker with its data in ./.tidemill. With --listen or \
                  --config, the command runs a SQL server instead of a shell."
)]
pub(crate) struct SqlArguments {
    #[command(subcommand)]
    command: Option<SqlCommand>,
    /// Execute these statements instead of reading stdin
    #[arg(short, long, value_name = "STATEMENTS", conflicts_with = "file", allow_hyphen_values = true)]
    execute: Option<String>,
    /// Execute the statements in this file
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// The SQL dialect of the shell, or the default of a server (tidemill.dialect)
    #[arg(long, value_parser = ["ksqldb", "postgres"])]
    dialect: Option<String>,
    #[command(flatten)]
    output: Output,
    /// URL of a Tidemill or ksqlDB server to connect to
    #[arg(long, env = "TIDEMILL_SQL_URL", value_name = "URL")]
    server: Option<String>,
    /// Run a server with this configuration file, in the format of ksqlDB's ksql-server.properties
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    options: ServerOptions,
    #[command(flatten)]
    access: RestAccess,
}

#[derive(Debug, Subcommand)]
enum SqlCommand {
    /// Manage schema migrations: numbered SQL files that are each applied once
    Migrate(migrate::MigrateArguments),
}

impl SqlArguments {
    /// Whether the arguments select a server instead of a shell.
    pub(crate) fn is_server(&self) -> bool {
        self.options.listen.is_some() || self.config.is_some()
    }

    /// Returns the property that `--dialect` stands for.
    fn dialect_property(&self) -> Option<(String, String)> {
        self.dialect.clone().map(|dialect| ("tidemill.dialect".to_owned(), dialect))
    }

    /// Returns the properties of `-X`, followed by that of `--dialect`.
    fn properties(&self) -> impl Iterator<Item = (String, String)> {
        self.options.properties.iter().cloned().chain(self.dialect_property())
    }
}

pub(crate) fn run(arguments: &SqlArguments) -> anyhow::Result<ExitCode> {
    if let Some(SqlCommand::Migrate(arguments)) = &arguments.command {
        return migrate::run(arguments);
    }
    if arguments.is_server() {
        return server::run(arguments);
    }
    let interrupt = Interrupt::watch()?;
    if let Some(url) = &arguments.server {
        return run_shell(arguments, interrupt, url, &state_folder().join("history"));
    }
    let mut properties = arguments.access.files.properties(&keys::CONNECTION)?;
    let from_file = properties.remove("bootstrap.servers");
    properties.extend(arguments.properties());
    let history = Path::new(embedded::FOLDER).join("history");
    let cluster = arguments.options.bootstrap_server.clone().or(from_file);
    with_embedded_server(cluster, properties, |url| run_shell(arguments, interrupt, url, &history))
}

/// Calls `act` with the address of a SQL server in this process. Without a `cluster`, a broker and a registry run too.
pub(crate) fn with_embedded_server<T>(
    cluster: Option<String>,
    mut properties: Properties,
    act: impl FnOnce(&str) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let folder = Path::new(embedded::FOLDER);
    // All stop when this function returns, the SQL server first.
    let (broker, bootstrap_servers) = match cluster {
        Some(servers) => (None, servers),
        None => {
            let broker = embedded::start_broker(folder, EPHEMERAL_ADDRESS, Properties::new())?;
            let servers = broker.bootstrap_servers();
            (Some(broker), servers)
        }
    };
    const REGISTRY_URL: &str = "ksql.schema.registry.url";
    let has_own_registry = broker.is_some() && !properties.contains_key(REGISTRY_URL);
    let registry = has_own_registry
        .then(|| embedded::start_registry(&bootstrap_servers, EPHEMERAL_ADDRESS, Properties::new()))
        .flatten();
    properties.extend(registry.as_ref().map(|registry| (REGISTRY_URL.to_owned(), registry.url().to_owned())));
    let server = embedded::start_sql(&bootstrap_servers, folder, EPHEMERAL_ADDRESS, properties)?;
    let result = act(&server.address().to_string());
    server.shutdown();
    drop((registry, broker));
    result
}

/// Runs a shell against the server at `url`, with input from `-e`, `-f`, a pipe or the terminal.
fn run_shell(
    arguments: &SqlArguments,
    interrupt: Interrupt,
    url: &str,
    history: &Path,
) -> anyhow::Result<ExitCode> {
    let mut shell = Shell::new(
        SqlClient::with_client(url, &arguments.access.client(url)?),
        arguments.output.format,
        interrupt,
    );
    // An embedded server has already received the properties as its configuration.
    for (name, value) in arguments.properties().filter(|_| arguments.server.is_some()) {
        let [name, value] = [name, value].map(|text| text.replace('\'', "''"));
        let _ = shell.run(&format!("SET '{name}'='{value}';"))?;
    }
    let ended = if let Some(statements) = &arguments.execute {
        shell.run(statements)
    } else if let Some(file) = &arguments.file {
        shell.run_file(file)
    } else if !io::stdin().is_terminal() {
        let mut bytes = Vec::new();
        io::stdin().read_to_end(&mut bytes)?;
        shell.run(&tidemill_config::decode(&bytes))
    } else {
        eprintln!("Using the server at {}. Type `help` for help, Ctrl-D to exit.", SqlClient::at(url).url());
        editor::run_shell(&mut shell, history).map(ControlFlow::Break)
    };
    ended.map(|_| ExitCode::SUCCESS)
}

/// Returns Tidemill's XDG state directory.
fn state_folder() -> PathBuf {
    let variable = |name: &str| std::env::var_os(name).map(PathBuf::from);
    let home = || variable("HOME").unwrap_or_default().join(".local/state");
    variable("XDG_STATE_HOME").unwrap_or_else(home).join("tidemill")
}
