//! `tidemill dev`: runs a broker, a Schema Registry, a Connect worker and a SQL server in one process, with
//! generated sample data.

mod brokers;
mod secure;

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use serde_json::json;
use tidemill_broker::config::environment;
use tidemill_client::Properties;
use tidemill_connect::{Worker, WorkerConfig};

use self::secure::Secured;
use crate::connector;
use crate::interrupt::Termination;
use crate::logging;
use crate::output;
use crate::rest_access::client_of;
use crate::sql::embedded::{self, FOLDER, start_registry, start_sql};
use crate::sql::{Service, Settings, postgres_field};

/// Declares the streams and the table over the sample topics.
const SOURCES: &str = "
    CREATE STREAM IF NOT EXISTS orders (
        orderid INT KEY, ordertime BIGINT, itemid STRING, orderunits DOUBLE,
        address STRUCT<city STRING, state STRING, zipcode BIGINT>
    ) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON', PARTITIONS=1);
    CREATE STREAM IF NOT EXISTS pageviews (userid STRING KEY, viewtime BIGINT, pageid STRING)
        WITH (KAFKA_TOPIC='pageviews', VALUE_FORMAT='JSON', PARTITIONS=1);
    CREATE SOURCE TABLE IF NOT EXISTS users (
        userid STRING PRIMARY KEY, registertime BIGINT, regionid STRING, gender STRING
    ) WITH (KAFKA_TOPIC='users', VALUE_FORMAT='JSON', PARTITIONS=1);";
/// The command id of the first statement in `SOURCES`.
const FIRST_COMMAND: &str = "stream/ORDERS/create";
/// Marker file that exists while the samples are being created, so that the next start resumes an interrupted
/// setup.
const SETUP_MARKER: &str = "begun";
/// The sample topics, each with its key field and key converter.
const TOPICS: [(&str, &str, &str); 3] = [
    ("orders", "orderid", "org.apache.kafka.connect.converters.IntegerConverter"),
    ("pageviews", "userid", "org.apache.kafka.connect.storage.StringConverter"),
    ("users", "userid", "org.apache.kafka.connect.storage.StringConverter"),
];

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
    check_free(kafka_listen, "--kafka-listen")?;
    check_free(connect_listen, "--connect-listen")?;
    check_free(sql_listen, "--sql-listen")?;
    arguments.registry_listen.iter().try_for_each(|address| check_free(address, "--registry-listen"))?;
    arguments.pg_listen.iter().try_for_each(|address| check_free(address, "--pg-listen"))?;
    warn_about_variables();
    let secured = arguments.secure.then(|| Secured::open(data_dir, arguments.host_names())).transpose()?;
    let server_keys = |listen: &str| {
        let mut keys =
            secured.as_ref().map(|secured| secured.server(listen)).transpose()?.unwrap_or_default();
        keys.extend(embedded::properties([
            ("access.control.allow.origin", &arguments.allowed_origins),
            ("tidemill.http.allowed.hosts", &arguments.allowed_hosts),
        ]));
        anyhow::Ok(keys)
    };
    let mut termination = Termination::watch()?;
    // If a server fails to start, the earlier ones are dropped in reverse order.
    let broker_keys = secured.as_ref().map(|secured| secured.broker(kafka_listen)).transpose()?;
    let brokers = brokers::start(data_dir, kafka_listen, arguments.brokers, broker_keys.unwrap_or_default())?;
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
    let worker = start_worker(&bootstrap_servers, connect_listen, worker_keys)?;
    let mut sql_keys = server_keys(sql_listen)?;
    sql_keys.insert("ksql.connect.url".to_owned(), local(&worker.url()));
    sql_keys.insert("tidemill.postgres.listener".to_owned(), arguments.postgres_address().to_owned());
    sql_keys.extend(registry_keys.into_iter().map(|(key, value)| (format!("ksql.{key}"), value)));
    let sql = start_sql(&bootstrap_servers, data_dir, sql_listen, sql_keys)?;
    let admin = secured.as_ref().map(Secured::client).transpose()?.unwrap_or_default();
    let service = Service::with_client(&local(&sql.url()), &client_of(&admin)?);
    let samples = (!arguments.no_samples).then(|| create_samples(data_dir, &worker, &service));
    secured.iter().try_for_each(|secured| secured.write_client_file(&bootstrap_servers))?;
    let more =
        registry.as_ref().map(|registry| format!(" registry={}", registry.address())).unwrap_or_default();
    output::write(&format!(
        "READY kafka={} connect={} sql={}{more}{}\n",
        brokers[0].address(),
        worker.address(),
        sql.address(),
        postgres_field(&sql)
    ))?;
    let client_file = secured.as_ref().map(|secured| secured.client_file().display().to_string());
    client_file.iter().for_each(|file| eprintln!("The client file of the user admin is {file}"));
    let file_option = client_file.map(|file| format!(" --client-config {file}")).unwrap_or_default();
    if let Some(samples) = samples {
        report_samples(samples, &bootstrap_servers, &sql.url(), &worker.url(), &file_option);
    }
    termination.wait();
    sql.shutdown();
    worker.shutdown();
    drop(registry);
    drop(brokers);
    Ok(ExitCode::SUCCESS)
}

fn report_samples(
    created: anyhow::Result<()>,
    bootstrap_servers: &str,
    sql_url: &str,
    connect_url: &str,
    file_option: &str,
) {
    match created {
        Ok(()) => eprintln!(
            "Generating sample orders, page views and users. Try in another terminal:\n  \
             tidemill sql --server {}{file_option} -e 'SELECT * FROM orders EMIT CHANGES LIMIT 3;'\n  \
             tidemill consume users --bootstrap-server {bootstrap_servers}{file_option} --follow\n  \
             tidemill connector list --connect-url {}{file_option}",
            local(sql_url),
            local(connect_url)
        ),
        // A topic of the same name may already exist with other contents.
        Err(error) => eprintln!("cannot create the sample data: {}", output::error_line(&error)),
    }
}

fn warn_about_variables() {
    let variables = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in variables.filter(|name| !environment::read([(name.as_str(), "")]).properties.is_empty()) {
        output::warn(&format_args!("{name} has no effect on `tidemill dev`; `tidemill broker` reads it"));
    }
}

impl DevArguments {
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

    /// Only the process that has the usual SQL port tries the usual Postgres port, so that two cannot race for it.
    fn postgres_address(&self) -> &str {
        const USUAL: &str = "127.0.0.1:8432";
        let is_free = || self.sql_listen.ends_with(":8088") && TcpListener::bind(USUAL).is_ok();
        self.pg_listen.as_deref().unwrap_or_else(|| if is_free() { USUAL } else { "127.0.0.1:0" })
    }

    /// Returns the names under which clients may reach the listeners.
    fn host_names(&self) -> Vec<String> {
        let listeners = [&self.kafka_listen, &self.connect_listen, &self.sql_listen]
            .into_iter()
            .chain(&self.registry_listen)
            .chain(&self.pg_listen);
        let listened =
            listeners.filter_map(|address| Some(address.rsplit_once(':')?.0.trim_matches(['[', ']'])));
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

/// Detects a port in use before any server starts.
fn check_free(address: &str, option: &str) -> anyhow::Result<()> {
    let listener = TcpListener::bind(address);
    listener.map(drop).with_context(|| {
        format!("cannot listen on {address}: choose another address with {option} HOST:PORT")
    })
}

fn start_worker(bootstrap_servers: &str, listen: &str, more: Properties) -> anyhow::Result<Worker> {
    let mut properties = embedded::properties([
        ("bootstrap.servers", bootstrap_servers),
        ("listeners", listen),
        ("offset.storage.partitions", "1"),
        ("status.storage.partitions", "1"),
    ]);
    properties.extend(more);
    let config = WorkerConfig::from_properties(&properties)?;
    let worker = Worker::builder(config).plugins(tidemill_connectors::all(None));
    worker.log_filter(logging::change).start().context("cannot start the Connect worker")
}

/// Creates the sample sources and their datagen connectors, once per data directory, so that dropped samples
/// stay dropped.
fn create_samples(data_dir: &Path, worker: &Worker, service: &Service) -> anyhow::Result<()> {
    let begun = data_dir.join(SETUP_MARKER);
    if !begun.exists() && service.has_executed(FIRST_COMMAND)? {
        return Ok(());
    }
    let context = || format!("cannot write {}", begun.display());
    fs::write(&begun, "").with_context(context)?;
    // A rejected request has created nothing. Remove the marker, because the user may take these names before
    // the next start.
    service.execute(SOURCES, &Settings::default()).inspect_err(|_| drop(fs::remove_file(&begun)))?;
    TOPICS.iter().try_for_each(|(topic, key, key_converter)| {
        let config = json!({
            "connector.class": "io.confluent.kafka.connect.datagen.DatagenConnector",
            "kafka.topic": topic,
            "quickstart": topic,
            "schema.keyfield": key,
            "max.interval": "200",
            "key.converter": key_converter,
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter.schemas.enable": "false",
        });
        connector::put(worker, &format!("datagen-{topic}"), &config)
    })?;
    fs::remove_file(&begun).with_context(context)
}
