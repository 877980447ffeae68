//! `tidemill dev`: runs a broker, a Schema Registry, a Connect worker, a SQL server and the console in one process, with
//! generated sample data.

mod brokers;
mod samples;
mod secure;

use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use tidemill_broker::Broker;
use tidemill_broker::config::environment;
use tidemill_client::Properties;
use tidemill_connect::Worker;
use tidemill_console::Console;
use tidemill_registry::Registry;
use tidemill_sql::SqlServer;

use self::secure::Secured;
use crate::interrupt::Termination;
use crate::output;
use crate::rest_access::client_of;
use crate::sql::embedded::{self, FOLDER, start_console, start_registry, start_sql, start_worker};
use crate::sql::{SqlClient, postgres_field};

/// Arguments of `tidemill dev`.
#[derive(Debug, Args)]
#[command(after_help = "Data persists in --data-dir.")]
pub(crate) struct DevArguments {
    /// Data directory
    #[arg(long, value_name = "DIR", default_value = FOLDER)]
    data_dir: PathBuf,
    /// Listen address of the broker; port 0 selects a free port
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:9092")]
    kafka_listen: String,
    /// Listen address of the Connect REST API
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:8083")]
    connect_listen: String,
    /// Listen address of the SQL REST API
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:8088")]
    sql_listen: String,
    /// Listen address of the Schema Registry [default: 127.0.0.1:8081, or a free port if that is in use or another listener has port 0]
    #[arg(long, value_name = "HOST:PORT")]
    registry_listen: Option<String>,
    /// Listen address of the Postgres wire protocol [default: 127.0.0.1:8432, or a free port if that is in use or --sql-listen is changed]
    #[arg(long, value_name = "HOST:PORT")]
    pg_listen: Option<String>,
    /// Listen address of the web console [default: 127.0.0.1:8080, or a free port if that is in use or --sql-listen is changed]
    #[arg(long, value_name = "HOST:PORT")]
    console_listen: Option<String>,
    /// Listen address of the first broker's /metrics and /health [default: 127.0.0.1:9404, or a free port as for the console; none with --secure]
    #[arg(long, value_name = "HOST:PORT")]
    metrics_listen: Option<String>,
    /// Run a cluster of this many brokers, on consecutive ports; a data directory keeps the brokers that it has
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=9), conflicts_with = "secure")]
    brokers: u16,
    /// Do not start the Schema Registry
    #[arg(long, conflicts_with = "registry_listen")]
    no_registry: bool,
    /// Do not create the sample streams orders and pageviews and the table users
    #[arg(long)]
    no_samples: bool,
    /// Use TLS, authentication and ACLs; creates a certificate, the user admin and its client file in --data-dir
    #[arg(long)]
    secure: bool,
    /// Origins whose web pages may call the REST APIs (access.control.allow.origin)
    #[arg(long, value_name = "ORIGIN,...", default_value = "", hide_default_value = true)]
    allowed_origins: String,
    /// Additional host names that the REST APIs accept (tidemill.http.allowed.hosts); also put into a new certificate
    #[arg(long, value_name = "NAME,...", default_value = "", hide_default_value = true)]
    allowed_hosts: String,
}

pub(crate) fn run(arguments: &DevArguments) -> anyhow::Result<ExitCode> {
    let DevArguments { data_dir, kafka_listen, connect_listen, sql_listen, .. } = arguments;
    arguments.check_addresses()?;
    warn_about_variables();
    let secured = arguments.secure.then(|| Secured::open(data_dir, arguments.host_names())).transpose()?;
    let server_keys = |listen: &str| arguments.server_keys(secured.as_ref(), listen);
    let mut termination = Termination::watch()?;
    // If a server fails to start, the earlier ones are dropped in reverse order.
    let broker_keys = secured.as_ref().map(|secured| secured.broker(kafka_listen)).transpose()?;
    let security = broker_keys.unwrap_or_default();
    let metrics_listen = arguments.metrics_address();
    let brokers = brokers::start(data_dir, kafka_listen, arguments.brokers, security, metrics_listen)?;
    for broker in &brokers {
        if !termination.wait_for(broker)? {
            return Ok(ExitCode::SUCCESS);
        }
    }
    let bootstrap_servers = local(&brokers[0].bootstrap_servers());
    let registry_listen = arguments.registry_address();
    let keys = (!arguments.no_registry).then(|| server_keys(registry_listen)).transpose()?;
    let registry = keys.and_then(|keys| start_registry(&bootstrap_servers, registry_listen, keys));
    let mut registry_keys = Properties::new();
    if let Some(registry) = &registry {
        registry_keys = secured.as_ref().map(Secured::registry_client).transpose()?.unwrap_or_default();
        registry_keys.insert("schema.registry.url".to_owned(), local(registry.url()));
    }
    let mut worker_keys = server_keys(connect_listen)?;
    worker_keys.extend(registry_keys.clone());
    let worker = start_worker(&bootstrap_servers, connect_listen, None, worker_keys)?;
    let mut sql_keys = server_keys(sql_listen)?;
    sql_keys.insert("ksql.connect.url".to_owned(), local(&worker.url()));
    sql_keys.insert("tidemill.postgres.listener".to_owned(), arguments.postgres_address().to_owned());
    sql_keys.extend(secured.as_ref().map(Secured::postgres_login));
    sql_keys.extend(registry_keys.into_iter().map(|(key, value)| (format!("ksql.{key}"), value)));
    let sql = start_sql(&bootstrap_servers, data_dir, sql_listen, sql_keys)?;
    let admin = secured.as_ref().map(Secured::client).transpose()?.unwrap_or_default();
    let service = SqlClient::with_client(&local(&sql.url()), &client_of(&admin)?);
    let samples = (!arguments.no_samples).then(|| samples::create(data_dir, &worker, &service));
    secured.iter().try_for_each(|secured| secured.write_client_file(&bootstrap_servers))?;
    let console_listen = arguments.console_address();
    let mut console_keys = server_keys(console_listen)?;
    console_keys.extend(embedded::properties([
        ("bootstrap.servers", &*bootstrap_servers),
        ("sql.url", &local(&sql.url())),
        ("connect.url", &local(&worker.url())),
    ]));
    console_keys.extend(registry.iter().map(|one| ("schema.registry.url".to_owned(), local(one.url()))));
    let console = start_console(console_keys, console_listen)?;
    output::write(&ready_line(&brokers[0], &worker, &sql, registry.as_ref(), &console))?;
    eprintln!("The console is at {}", local(console.url()));
    let client_file = secured.as_ref().map(|secured| secured.client_file().display().to_string());
    client_file.iter().for_each(|file| eprintln!("The client file of the user admin is {file}"));
    let file_option = client_file.map(|file| format!(" --client-config {file}")).unwrap_or_default();
    if let Some(samples) = samples {
        samples::report(samples, &bootstrap_servers, &sql.url(), &worker.url(), &file_option);
    }
    termination.wait();
    drop(console);
    sql.shutdown();
    worker.shutdown();
    drop(registry);
    drop(brokers);
    Ok(ExitCode::SUCCESS)
}

fn ready_line(
    broker: &Broker,
    worker: &Worker,
    sql: &SqlServer,
    registry: Option<&Registry>,
    console: &Console,
) -> String {
    let optional = |name: &str, address: Option<SocketAddr>| {
        address.map(|address| format!(" {name}={address}")).unwrap_or_default()
    };
    format!(
        "READY kafka={} connect={} sql={}{}{} console={}{}\n",
        broker.address(),
        worker.address(),
        sql.address(),
        optional("registry", registry.map(Registry::address)),
        postgres_field(sql),
        console.address(),
        optional("metrics", broker.http_address())
    )
}

fn warn_about_variables() {
    let variables = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in variables.filter(|name| !environment::read([(name.as_str(), "")]).properties.is_empty()) {
        output::warn(&format_args!("{name} has no effect on `tidemill dev`; `tidemill broker` reads it"));
    }
}

impl DevArguments {
    /// Returns the keys that every HTTP server gets.
    fn server_keys(&self, secured: Option<&Secured>, listen: &str) -> anyhow::Result<Properties> {
        let mut keys = secured.map(|secured| secured.server(listen)).transpose()?.unwrap_or_default();
        keys.extend(embedded::properties([
            ("access.control.allow.origin", &self.allowed_origins),
            ("tidemill.http.allowed.hosts", &self.allowed_hosts),
        ]));
        Ok(keys)
    }

    /// Returns the registry's listen address. Without the option, a command line must not fail because of it.
    fn registry_address(&self) -> &str {
        const USUAL: &str = "127.0.0.1:8081";
        let is_taken = || {
            [&self.kafka_listen, &self.connect_listen, &self.sql_listen]
                .iter()
                .any(|other| other.ends_with(":8081") || other.ends_with(":0"))
                || TcpListener::bind(USUAL).is_err()
        };
        self.registry_listen.as_deref().unwrap_or_else(|| if is_taken() { "127.0.0.1:0" } else { USUAL })
    }

    /// Only the process that has the usual SQL port tries the other usual ports, so that two cannot race for them.
    fn given_or_usual<'a>(&'a self, given: Option<&'a str>, usual: &'a str) -> &'a str {
        let is_free = || {
            let port = usual.trim_start_matches("127.0.0.1");
            self.sql_listen.ends_with(":8088")
                && !self.addresses().any(|(_, other)| other.ends_with(port))
                && TcpListener::bind(usual).is_ok()
        };
        given.unwrap_or_else(|| if is_free() { usual } else { "127.0.0.1:0" })
    }

    fn postgres_address(&self) -> &str {
        self.given_or_usual(self.pg_listen.as_deref(), "127.0.0.1:8432")
    }

    fn console_address(&self) -> &str {
        self.given_or_usual(self.console_listen.as_deref(), "127.0.0.1:8080")
    }

    /// That listener has no authentication, so `--secure` opens it only on request.
    fn metrics_address(&self) -> Option<&str> {
        (!self.secure || self.metrics_listen.is_some())
            .then(|| self.given_or_usual(self.metrics_listen.as_deref(), "127.0.0.1:9404"))
    }

    /// Returns each listener's option and its address, unless it has neither a value nor a fixed default.
    fn addresses(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = [
            ("--kafka-listen", Some(&self.kafka_listen)),
            ("--connect-listen", Some(&self.connect_listen)),
            ("--sql-listen", Some(&self.sql_listen)),
            ("--registry-listen", self.registry_listen.as_ref()),
            ("--pg-listen", self.pg_listen.as_ref()),
            ("--console-listen", self.console_listen.as_ref()),
            ("--metrics-listen", self.metrics_listen.as_ref()),
        ];
        all.into_iter().filter_map(|(option, address)| Some((option, address?.as_str())))
    }

    /// Detects a port in use before any server starts.
    fn check_addresses(&self) -> anyhow::Result<()> {
        self.addresses().try_for_each(|(option, address)| {
            let context =
                || format!("cannot listen on {address}: choose another address with {option} HOST:PORT");
            TcpListener::bind(address).map(drop).with_context(context)
        })
    }

    /// Returns the names under which clients may reach the listeners.
    fn host_names(&self) -> Vec<String> {
        let listened = self
            .addresses()
            .filter_map(|(_, address)| Some(address.rsplit_once(':')?.0.trim_matches(['[', ']'])));
        let names = listened.chain(self.allowed_hosts.split(',').map(str::trim));
        names.filter(|name| !["", "*", "0.0.0.0", "::"].contains(name)).map(str::to_owned).collect()
    }
}

/// Replaces a wildcard address, which no certificate names, by the loopback address.
fn local(address: &str) -> String {
    let (scheme, rest) = address.split_at(address.find("//").map_or(0, |index| index + 2));
    match rest.rsplit_once(':') {
        Some(("0.0.0.0", port)) => format!("{scheme}127.0.0.1:{port}"),
        Some(("[::]", port)) => format!("{scheme}[::1]:{port}"),
        _ => address.to_owned(),
    }
}
