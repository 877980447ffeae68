//! The brokers of `tidemill dev`: a standalone one, or a cluster inside this process.

use std::net::TcpListener;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use tidemill_broker::Broker;
use tidemill_client::Properties;

use crate::sql::embedded::{broker_config, properties, start_configured};

/// The largest number of voters, and the replication factor of a cluster that has as many brokers.
const MAX_VOTERS: u16 = 3;

/// Starts at least `wanted` brokers. The first one has the directory of a standalone broker, so its topics are kept.
pub(super) fn start(
    data_dir: &Path,
    listen: &str,
    wanted: u16,
    security: Properties,
    http_listener: Option<&str>,
) -> anyhow::Result<Vec<Broker>> {
    let count = (2..).take_while(|id| directory(data_dir, *id).exists()).last().unwrap_or(1).max(wanted);
    let of_first =
        Properties::from_iter(http_listener.map(|address| ("http.listener".to_owned(), address.to_owned())));
    if count == 1 {
        return Ok(vec![start_configured(data_dir, broker_config(data_dir, listen, security, of_first)?)?]);
    }
    ensure!(
        security.is_empty(),
        "{} has several brokers, which --secure does not support",
        data_dir.display()
    );
    let address = listen.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
    let (host, first_port) = address.with_context(|| format!("--kafka-listen {listen} is not HOST:PORT"))?;
    let voters = count.min(MAX_VOTERS);
    let sockets = (0..voters).map(|_| TcpListener::bind("127.0.0.1:0")).collect::<Result<Vec<_>, _>>()?;
    let controllers = sockets.iter().map(TcpListener::local_addr).collect::<Result<Vec<_>, _>>()?;
    let voter_list: Vec<String> =
        (1..).zip(&controllers).map(|(id, address)| format!("{id}@{address}")).collect();
    let stored = tidemill_config::read_properties(directory(data_dir, 1).join("meta.properties")).ok();
    let cluster_id = stored
        .and_then(|mut stored| stored.remove("cluster.id"))
        .unwrap_or_else(tidemill_broker::storage::random_cluster_id);
    let mut sockets = sockets.into_iter();
    let start = |id: u16| {
        let port = if first_port == 0 { 0 } else { first_port.saturating_add(id - 1) };
        let controller =
            controllers.get(usize::from(id - 1)).map(|address| format!(",CONTROLLER://{address}"));
        let mut keys = properties([
            ("node.id", &id.to_string()),
            ("process.roles", if controller.is_some() { "broker,controller" } else { "broker" }),
            ("listeners", &format!("PLAINTEXT://{host}:{port}{}", controller.unwrap_or_default())),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.voters", &voter_list.join(",")),
            ("controller.quorum.auto.join.enable", "true"),
            ("offsets.topic.replication.factor", &voters.to_string()),
            // All brokers stop together, so there is no broker to hand partitions to.
            ("controlled.shutdown.enable", "false"),
        ]);
        keys.extend(of_first.clone().into_iter().filter(|_| id == 1));
        let mut config = broker_config(data_dir, listen, Properties::new(), keys)?;
        config.log_dirs = vec![directory(data_dir, id)];
        config.cluster_id = Some(cluster_id.clone());
        drop(sockets.next());
        start_configured(data_dir, config)
    };
    (1..=count).map(start).collect()
}

fn directory(data_dir: &Path, id: u16) -> PathBuf {
    data_dir.join(if id == 1 { "broker".to_owned() } else { format!("broker-{id}") })
}
