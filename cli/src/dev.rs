//! `tidemill dev`: broker, Connect worker and SQL server in one process, with data to try them on.

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use serde_json::json;
use tidemill_broker::config::environment;
use tidemill_connect::{Worker, WorkerConfig};

use crate::arguments::Pair;
use crate::connector;
use crate::interrupt::Termination;
use crate::logging;
use crate::output;
use crate::sql::embedded::{self, FOLDER, start_broker, start_sql};
use crate::sql::{Service, Settings};

/// The topics with data that is made up, as streams and a table that can be asked.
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
/// The command of the first of them.
const FIRST_COMMAND: &str = "stream/ORDERS/create";
/// A file that is there while data is begun: who finds it goes on with what somebody else was killed at.
const BEGUN: &str = "begun";
/// The topics, each with the field that is its key, and how that becomes bytes.
const TOPICS: [(&str, &str, &str); 3] = [
    ("orders", "orderid", "org.apache.kafka.connect.converters.IntegerConverter"),
    ("pageviews", "userid", "org.apache.kafka.connect.storage.StringConverter"),
    ("users", "userid", "org.apache.kafka.connect.storage.StringConverter"),
];

/// Arguments of `tidemill dev`.
#[derive(Debug, Args)]
#[command(after_help = "Data persists in --data-dir.")]
pub(crate) struct DevArguments {
    /// Where all data lies
    #[arg(long, value_name = "DIR", default_value = FOLDER)]
    data_dir: PathBuf,
    /// Where the broker listens; port 0 takes a free one
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:9092")]
    kafka_listen: String,
    /// Where the REST API of Connect listens
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:8083")]
    connect_listen: String,
    /// Where the REST API for SQL listens
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:8088")]
    sql_listen: String,
    /// Do not create the sample streams orders and pageviews and the table users
    #[arg(long)]
    no_samples: bool,
    /// Origins whose web pages may call the REST APIs (access.control.allow.origin)
    #[arg(long, value_name = "ORIGIN,...", default_value = "", hide_default_value = true)]
    allowed_origins: String,
    /// Further host names that the REST APIs accept (tidemill.http.allowed.hosts)
    #[arg(long, value_name = "NAME,...", default_value = "", hide_default_value = true)]
    allowed_hosts: String,
}

pub(crate) fn run(arguments: &DevArguments) -> anyhow::Result<ExitCode> {
    let DevArguments {
        data_dir,
        kafka_listen,
        connect_listen,
        sql_listen,
        no_samples,
        allowed_origins,
        allowed_hosts,
    } = arguments;
    let guard =
        [("access.control.allow.origin", allowed_origins), ("tidemill.http.allowed.hosts", allowed_hosts)];
    let guard = guard.map(|(key, value)| (key.to_owned(), value.clone()));
    check_free(kafka_listen, "--kafka-listen")?;
    check_free(connect_listen, "--connect-listen")?;
    check_free(sql_listen, "--sql-listen")?;
    let variables = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in variables.filter(|name| !environment::read([(name.as_str(), "")]).properties.is_empty()) {
        output::warn(&format_args!("{name} has no effect on `tidemill dev`; `tidemill broker` reads it"));
    }
    let termination = Termination::watch()?;
    // Where one does not start, those before it end in the right order.
    let broker = start_broker(data_dir, kafka_listen)?;
    let bootstrap_servers = broker.bootstrap_servers();
    let worker = start_worker(&bootstrap_servers, connect_listen, &guard)?;
    let connect_url = ("ksql.connect.url".to_owned(), format!("http://{}", worker.address()));
    let sql = start_sql(&bootstrap_servers, data_dir, sql_listen, &[&guard[..], &[connect_url]].concat())?;
    let made_up = (!no_samples).then(|| make_data_up(data_dir, worker.address(), sql.address()));
    output::write(&format!(
        "READY kafka={} connect={} sql={}\n",
        broker.address(),
        worker.address(),
        sql.address()
    ))?;
    match made_up {
        None => {}
        Some(Ok(())) => eprintln!("{}", proposals(&bootstrap_servers, worker.address(), sql.address())),
        // A topic of that name may be there already, and be something else.
        Some(Err(error)) => eprintln!("no data is made up: {}", output::sentence(&error)),
    }
    termination.wait();
    sql.shutdown();
    worker.shutdown();
    broker.shutdown();
    Ok(ExitCode::SUCCESS)
}

/// Finds a port in use before anything has started.
fn check_free(address: &str, option: &str) -> anyhow::Result<()> {
    let listener = TcpListener::bind(address);
    listener
        .map(drop)
        .with_context(|| format!("cannot listen on {address}: choose another with {option} HOST:PORT"))
}

fn start_worker(bootstrap_servers: &str, listen: &str, more: &[Pair]) -> anyhow::Result<Worker> {
    let mut properties = embedded::properties([
        ("bootstrap.servers", bootstrap_servers),
        ("listeners", listen),
        ("offset.storage.partitions", "1"),
        ("status.storage.partitions", "1"),
    ]);
    properties.extend(more.iter().cloned());
    let config = WorkerConfig::from_properties(&properties)?;
    let worker = Worker::builder(config).plugins(tidemill_connectors::all(None));
    worker.log_filter(logging::change).start().context("the worker does not start")
}

/// Makes up orders, page views and users from now on, unless that was ever done here: nobody wants back what he has dropped.
fn make_data_up(data_dir: &Path, worker: SocketAddr, sql: SocketAddr) -> anyhow::Result<()> {
    let (service, begun) = (Service::at(&sql.to_string()), data_dir.join(BEGUN));
    if !begun.exists() && service.has_executed(FIRST_COMMAND)? {
        return Ok(());
    }
    let context = || format!("cannot write {}", begun.display());
    fs::write(&begun, "").with_context(context)?;
    // What is refused as a whole has not begun: these names may be somebody's own until the next start.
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

/// Three things to try.
fn proposals(bootstrap_servers: &str, worker: SocketAddr, sql: SocketAddr) -> String {
    format!(
        "Orders, page views and users are being made up. Try in another terminal:\n  \
         tidemill sql --server http://{sql} -e 'SELECT * FROM orders EMIT CHANGES LIMIT 3;'\n  \
         tidemill consume users --bootstrap-server {bootstrap_servers} --follow\n  \
         tidemill connector list --connect-url http://{worker}"
    )
}
