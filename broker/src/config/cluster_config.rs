//! The configuration of a node in a cluster: its roles, the voters, and the timing of heartbeats and replication.

use std::time::Duration;

use super::broker_config::{duration, invalid};
use super::error::ConfigError;
use super::layers::BrokerLayers;
use super::listeners::{Listener, Listeners, SecurityProtocol};
use super::properties::Properties;
use crate::catalog::cluster::Address;
use crate::catalog::image::MIN_ISR;

const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP: &str = "controller.quorum.bootstrap.servers";
const OFFSETS_FACTOR: &str = "offsets.topic.replication.factor";
const DEFAULT_FACTOR: &str = "default.replication.factor";
const FACTORS: [&str; 3] = [OFFSETS_FACTOR, DEFAULT_FACTOR, "transaction.state.log.replication.factor"];

/// A voter as the configuration names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ConfiguredVoter {
    /// `None` in `controller.quorum.bootstrap.servers`.
    pub(crate) id: Option<i32>,
    pub(crate) address: Address,
}

impl std::fmt::Display for ConfiguredVoter {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.id.map_or(Ok(()), |id| write!(formatter, "{id}@"))?;
        self.address.fmt(formatter)
    }
}

/// The settings of a node in a cluster. `broker_keys.txt` describes the keys.
#[derive(Debug, Clone)]
pub(crate) struct ClusterConfig {
    pub(crate) is_broker: bool,
    pub(crate) is_controller: bool,
    pub(crate) voters: Vec<ConfiguredVoter>,
    /// The name and protocol of the listener through which nodes reach the controllers.
    pub(crate) quorum_listener: Listener,
    /// The controller listeners that this node opens.
    pub(crate) controller_listeners: Vec<Listener>,
    /// The advertised controller listeners.
    pub(crate) advertised_controllers: Vec<Listener>,
    /// `None` on a node without the broker role.
    pub(crate) inter_broker_listener: Option<Listener>,
    pub(crate) election_timeout: Duration,
    pub(crate) snapshot_interval_bytes: usize,
    pub(crate) joins_quorum: bool,
    pub(crate) heartbeat_interval: Duration,
    pub(crate) session_timeout: Duration,
    pub(crate) has_controlled_shutdown: bool,
    /// `None` if leaders are not handed back.
    pub(crate) leader_rebalance_interval: Option<Duration>,
    pub(crate) rebalances_partitions: bool,
    pub(crate) max_lag: Duration,
    pub(crate) fetch_wait: Duration,
    pub(crate) fetch_backoff: Duration,
    pub(crate) fetch_partition_bytes: i32,
    pub(crate) fetch_response_bytes: i32,
    pub(crate) checkpoint_interval: Duration,
}

impl ClusterConfig {
    /// Reads the settings; `None` if they describe a standalone broker.
    pub(crate) fn new(fixed: &Properties, node_id: i32) -> Result<Option<Self>, ConfigError> {
        let layers = BrokerLayers::of_static(fixed);
        if !is_cluster(layers, node_id)? {
            return Ok(None);
        }
        let is_broker = has_role(layers, "broker")?;
        let is_controller = has_role(layers, "controller")?;
        let listeners = Listeners::new(fixed)?;
        let config = Self {
            is_broker,
            is_controller,
            voters: voters(layers)?,
            quorum_listener: listeners.quorum.clone().ok_or_else(|| {
                invalid(
                    "controller.listener.names",
                    "",
                    "the name of the controllers' listener, such as CONTROLLER, because process.roles and \
                     controller.quorum.voters describe a cluster",
                )
            })?,
            inter_broker_listener: is_broker
                .then(|| inter_broker_listener(layers, &listeners.clients))
                .transpose()?,
            controller_listeners: listeners.controllers,
            advertised_controllers: listeners.advertised_controllers,
            election_timeout: duration(layers, "controller.quorum.election.timeout.ms")?,
            snapshot_interval_bytes: layers.integer("metadata.log.max.record.bytes.between.snapshots")?,
            joins_quorum: layers.boolean("controller.quorum.auto.join.enable")?,
            heartbeat_interval: duration(layers, "broker.heartbeat.interval.ms")?,
            session_timeout: duration(layers, "broker.session.timeout.ms")?,
            has_controlled_shutdown: layers.boolean("controlled.shutdown.enable")?,
            leader_rebalance_interval: layers
                .boolean("auto.leader.rebalance.enable")?
                .then_some(Duration::from_secs(layers.integer("leader.imbalance.check.interval.seconds")?)),
            rebalances_partitions: layers.boolean("auto.partition.rebalance.enable")?,
            max_lag: duration(layers, "replica.lag.time.max.ms")?,
            fetch_wait: duration(layers, "replica.fetch.wait.max.ms")?,
            fetch_backoff: duration(layers, "replica.fetch.backoff.ms")?,
            fetch_partition_bytes: layers.integer("replica.fetch.max.bytes")?,
            fetch_response_bytes: layers.integer("replica.fetch.response.max.bytes")?,
            checkpoint_interval: duration(layers, "replica.high.watermark.checkpoint.interval.ms")?,
        };
        config.check(layers, node_id, &listeners.clients)?;
        Ok(Some(config))
    }

    fn check(
        &self,
        layers: BrokerLayers<'_>,
        node_id: i32,
        client_listeners: &[Listener],
    ) -> Result<(), ConfigError> {
        let reject = |key: &str, expected: &str| Err(invalid(key, &layers.text(key)?, expected));
        let name = &self.quorum_listener.name;
        if !self.is_broker && !self.is_controller {
            reject("process.roles", "broker, controller, or both")
        } else if self.voters.is_empty() {
            reject(VOTERS, "the controllers of the cluster, as ID@HOST:PORT,...")
        } else if self.is_controller
            && !self.controller_listeners.iter().any(|listener| listener.name == *name)
        {
            reject(
                "listeners",
                &format!("a listener named {name}, because process.roles includes controller"),
            )
        } else if !self.is_controller && !self.controller_listeners.is_empty() {
            reject(
                "listeners",
                "no listener from controller.listener.names, because this node is only a broker",
            )
        } else if !self.is_broker && !client_listeners.is_empty() {
            reject(
                "listeners",
                "only listeners from controller.listener.names, because this node is only a controller",
            )
        } else if !self.is_controller && self.voters.iter().any(|voter| voter.id == Some(node_id)) {
            reject(
                VOTERS,
                &format!("no voter {node_id}, because the node with this node.id is only a broker"),
            )
        } else if self.heartbeat_interval * 2 > self.session_timeout {
            reject("broker.heartbeat.interval.ms", "at most half of broker.session.timeout.ms")
        } else if self.fetch_wait >= self.max_lag {
            reject("replica.fetch.wait.max.ms", "less than replica.lag.time.max.ms")
        } else {
            Ok(())
        }
    }

    /// Returns the address of a voter. The configuration takes precedence, so that addresses can change.
    pub(crate) fn voter_address(&self, id: i32, stored: &Address) -> Address {
        self.voters.iter().find(|voter| voter.id == Some(id)).map_or(stored, |voter| &voter.address).clone()
    }
}

/// Fills in the defaults of a cluster, or rejects the settings that need one. Returns warnings.
pub(super) fn complete(fixed: &mut Properties, node_id: i32) -> Result<Vec<String>, ConfigError> {
    if ClusterConfig::new(&with_session_default(fixed)?, node_id)?.is_none() {
        let layers = BrokerLayers::of_static(fixed);
        for key in FACTORS {
            if layers.integer::<i64>(key)? > 1 {
                let expected =
                    format!("1, because this broker is standalone; set {VOTERS} to form a cluster");
                return Err(invalid(key, &layers.text(key)?, &expected));
            }
        }
        return Ok(Vec::new());
    }
    *fixed = with_session_default(fixed)?;
    let factor = fixed.get(OFFSETS_FACTOR).cloned().unwrap_or_else(|| "3".to_owned());
    for key in FACTORS {
        fixed.entry(key.to_owned()).or_insert_with(|| factor.clone());
    }
    if BrokerLayers::of_static(fixed).integer::<i64>(DEFAULT_FACTOR)? >= 3 {
        fixed.entry(MIN_ISR.to_owned()).or_insert_with(|| "2".to_owned());
    }
    let single = FACTORS.into_iter().filter(|key| fixed[*key].trim() == "1");
    Ok(single.map(|key| format!("{key} is 1: such topics are offline while their broker is down")).collect())
}

/// Configurations written for Kafka may set only its much longer heartbeat interval.
fn with_session_default(fixed: &Properties) -> Result<Properties, ConfigError> {
    let layers = BrokerLayers::of_static(fixed);
    let needed = layers.integer::<i64>("broker.heartbeat.interval.ms")? * 4;
    let mut completed = fixed.clone();
    if needed > layers.integer("broker.session.timeout.ms")? {
        completed.entry("broker.session.timeout.ms".to_owned()).or_insert_with(|| needed.to_string());
    }
    Ok(completed)
}

fn is_cluster(layers: BrokerLayers<'_>, node_id: i32) -> Result<bool, ConfigError> {
    let voters = layers.list(VOTERS)?;
    let is_other =
        |voter: &String| voter.split_once('@').is_some_and(|(id, _)| id.trim().parse() != Ok(node_id));
    Ok(voters.len() > 1
        || voters.iter().any(is_other)
        || layers.list(BOOTSTRAP)?.len() > 1
        || !(has_role(layers, "broker")? && has_role(layers, "controller")?)
        || layers.boolean("cluster.enable")?)
}

pub(super) fn has_role(layers: BrokerLayers<'_>, role: &str) -> Result<bool, ConfigError> {
    Ok(layers.list("process.roles")?.iter().any(|name| name == role))
}

fn voters(layers: BrokerLayers<'_>) -> Result<Vec<ConfiguredVoter>, ConfigError> {
    let (key, form) =
        if layers.list(VOTERS)?.is_empty() { (BOOTSTRAP, "HOST:PORT") } else { (VOTERS, "ID@HOST:PORT") };
    let parse = |text: &str| {
        let (id, address) = match text.split_once('@') {
            Some((id, address)) => {
                (Some(id.trim().parse().ok().filter(|id| *id >= 0 && key == VOTERS)?), address)
            }
            None => (None, (key == BOOTSTRAP).then_some(text)?),
        };
        let is_usable =
            |address: &Address| !address.host.is_empty() && !address.host.contains('/') && address.port > 0;
        Some(ConfiguredVoter { id, address: Address::parse(address).filter(is_usable)? })
    };
    let mut voters: Vec<ConfiguredVoter> = Vec::new();
    for text in layers.list(key)? {
        let voter = parse(&text).ok_or_else(|| invalid(key, &text, form))?;
        if voters
            .iter()
            .any(|other| other.address == voter.address || (other.id.is_some() && other.id == voter.id))
        {
            return Err(invalid(key, &text, "a different id and address for each voter"));
        }
        voters.push(voter);
    }
    Ok(voters)
}

fn inter_broker_listener(layers: BrokerLayers<'_>, listeners: &[Listener]) -> Result<Listener, ConfigError> {
    const KEY: &str = "inter.broker.listener.name";
    const PROTOCOL: &str = "security.inter.broker.protocol";
    let is_chosen = [KEY, PROTOCOL].iter().any(|key| layers.fixed.contains_key(*key));
    let name = layers
        .value(KEY)?
        .or(layers.value(PROTOCOL)?)
        .unwrap_or(SecurityProtocol::Plaintext.name().to_owned());
    let found = match listeners {
        [only] if !is_chosen => Some(only),
        _ => listeners.iter().find(|listener| listener.name.eq_ignore_ascii_case(&name)),
    };
    let names: Vec<&str> = listeners.iter().map(|listener| listener.name.as_str()).collect();
    found
        .cloned()
        .ok_or_else(|| invalid(KEY, &name, &format!("one of this broker's listeners: {}", names.join(", "))))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: &str = "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093 controller.listener.names=CONTROLLER \
                        listeners=PLAINTEXT://:9092,CONTROLLER://:9093";

    fn completed(changes: &str) -> Result<Properties, String> {
        let pairs =
            NODE.split_whitespace().chain(changes.split_whitespace()).filter_map(|pair| pair.split_once('='));
        let mut fixed = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        complete(&mut fixed, 1).map_err(|error| error.to_string())?;
        Ok(fixed)
    }

    #[test]
    fn the_defaults_follow_the_replication_factor_and_the_heartbeat_interval() {
        let defaults = completed("").unwrap();
        assert_eq!([&defaults[DEFAULT_FACTOR], &defaults[MIN_ISR]], ["3", "2"]);
        let single =
            completed("offsets.topic.replication.factor=1 broker.heartbeat.interval.ms=2000").unwrap();
        assert_eq!([&single[DEFAULT_FACTOR], &single["broker.session.timeout.ms"]], ["1", "8000"]);
        assert!(!single.contains_key(MIN_ISR));
    }

    #[test]
    fn contradictions_are_rejected_with_the_key_and_the_remedy() {
        for (changes, key, remedy) in [
            ("controller.quorum.voters=1@a:9093,1@b:9093", VOTERS, "a different id and address"),
            ("controller.quorum.voters=1@a:9093,b:9093", VOTERS, "ID@HOST:PORT"),
            ("listeners=PLAINTEXT://:9092", "listeners", "a listener named CONTROLLER"),
            ("process.roles=controller", "listeners", "only a controller"),
            ("process.roles=broker", "listeners", "only a broker"),
            ("process.roles=broker listeners=PLAINTEXT://:9092", VOTERS, "no voter 1"),
            ("inter.broker.listener.name=INTERNAL", "inter.broker.listener.name", "PLAINTEXT"),
            ("broker.session.timeout.ms=300", "broker.heartbeat.interval.ms", "at most half"),
            ("controller.quorum.voters=1@a:9093 default.replication.factor=3", DEFAULT_FACTOR, "standalone"),
        ] {
            let error = completed(changes).unwrap_err();
            assert!(error.contains(key) && error.contains(remedy), "{changes}: {error}");
        }
    }
}
