//! `tidemill sql`: a shell for SQL; with `--listen` or `--config` a server.
//!
//! ```text
//! editor, a file or -e -> script -> shell -> request -> a server: elsewhere, or here (embedded)
//!                                   shell <- rendering, rows
//! ```
//!
//! `script` knows where statements end, `shell` carries them out, `request` asks the server. `rendering` writes what it says of
//! statements, `rows` what it answers to queries, in place by `live_table`, and `refusal` what it refuses. `editor` is the prompt, with
//! its `completion`. `server` runs a server for others; `migrate` applies numbered files once.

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

pub(crate) use self::request::{Service, Settings};
use self::shell::Shell;
use crate::arguments::{Output, ServerOptions};
use crate::interrupt::Interrupt;

/// Takes a free port.
const ANYWHERE: &str = "127.0.0.1:0";

/// Arguments of `tidemill sql`.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "Without --server, it has a server of its own: on the cluster that --bootstrap-server names, otherwise \
    with a broker and all data in ./.tidemill. With --listen or --config it is a server for others."
)]
pub(crate) struct SqlArguments {
    #[command(subcommand)]
    command: Option<SqlCommand>,
    /// Carry out these statements, in place of what is typed or piped in
    #[arg(short, long, value_name = "STATEMENTS", conflicts_with = "file", allow_hyphen_values = true)]
    execute: Option<String>,
    /// Carry out the statements of a file
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    #[command(flatten)]
    output: Output,
    /// The server to ask, ours or one of ksqlDB
    #[arg(long, env = "TIDEMILL_SQL_URL", value_name = "URL")]
    server: Option<String>,
    /// A file of the form of ksqlDB's ksql-server.properties
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    options: ServerOptions,
}

#[derive(Debug, Subcommand)]
enum SqlCommand {
    /// Apply statements in numbered files, each once
    Migrate(migrate::MigrateArguments),
}

impl SqlArguments {
    /// Whether they ask for a server.
    pub(crate) fn is_server(&self) -> bool {
        self.options.listen.is_some() || self.config.is_some()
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
        return converse(arguments, interrupt, url, &state_folder().join("history"));
    }
    let folder = Path::new(embedded::FOLDER);
    // Both end with this function, the server first.
    let (broker, bootstrap_servers) = match &arguments.options.bootstrap_server {
        Some(servers) => (None, servers.clone()),
        None => {
            let broker = embedded::start_broker(folder, ANYWHERE)?;
            let servers = broker.bootstrap_servers();
            (Some(broker), servers)
        }
    };
    let server = embedded::start_sql(&bootstrap_servers, folder, ANYWHERE, &arguments.options.properties)?;
    let result = converse(arguments, interrupt, &server.address().to_string(), &folder.join("history"));
    server.shutdown();
    drop(broker);
    result
}

/// Asks a server whatever is to be asked.
fn converse(
    arguments: &SqlArguments,
    interrupt: Interrupt,
    url: &str,
    history: &Path,
) -> anyhow::Result<ExitCode> {
    let mut shell = Shell::new(Service::at(url), arguments.output.format, interrupt);
    // An embedded server has taken the properties as its own configuration.
    for (name, value) in arguments.options.properties.iter().filter(|_| arguments.server.is_some()) {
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
        eprintln!("Asking the server at {}. `help` says how; Ctrl-D leaves.", Service::at(url).url());
        editor::converse(&mut shell, history).map(ControlFlow::Break)
    };
    ended.map(|_| ExitCode::SUCCESS)
}

/// Where programs keep what is theirs, by the XDG specification.
fn state_folder() -> PathBuf {
    let variable = |name: &str| std::env::var_os(name).map(PathBuf::from);
    let home = || variable("HOME").unwrap_or_default().join(".local/state");
    variable("XDG_STATE_HOME").unwrap_or_else(home).join("tidemill")
}
