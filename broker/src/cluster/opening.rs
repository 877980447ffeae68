//! Builds the cluster state of a starting node from its configuration and its data directory.

use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_environment::Random;
use tidemill_log::Storage;

use super::credentials;
use super::last_seen::{self, LastSeen};
use super::node::{BrokerRole, Cluster, VoterRole};
use crate::broker::StartError;
use crate::catalog::cluster::{Address, Registration};
use crate::catalog::image::MetadataImage;
use crate::catalog::metadata::Metadata;
use crate::config::layers::BrokerLayers;
use crate::config::listeners::Listener;
use crate::data_dir::{DataDir, random_id};
use crate::disk::watch::DiskWatch;
use crate::environment::Environment;
use crate::json_file::{CachedJsonFile, JsonFileError};
use crate::opening::{StartupPlan, listen_error, metadata_error};
use crate::partition::high_watermarks;
use crate::peer::messages::Register;
use crate::peer::pool::Peers;
use crate::quorum::files::VoterFiles;
use crate::quorum::starts::VoterStarts;
use crate::quorum::stored::VoterId;
use crate::security::outgoing::OutgoingSecurity;

/// The parts of the data directory that every node opens first.
#[derive(Clone, Copy)]
pub(crate) struct OpenedDataDir<'a> {
    pub(crate) data_dir: &'a DataDir,
    pub(crate) disk: &'a Arc<DiskWatch>,
    pub(crate) metadata: &'a Metadata,
}

/// Returns `None` for a standalone broker. Otherwise `metadata` is left with the image that applies until the node has the
/// cluster's.
pub(crate) fn open(
    plan: &StartupPlan,
    environment: &Environment,
    opened: OpenedDataDir<'_>,
    random: &mut dyn Random,
) -> Result<Option<Cluster>, StartError> {
    let OpenedDataDir { data_dir, disk, metadata } = opened;
    let Some(config) = plan.cluster.clone() else { return Ok(None) };
    let path = &plan.data_dir;
    let node_id = plan.config.node_id;
    let storage = &environment.storage;
    let local = metadata.image();
    let has_records = local.end_offset() > i64::from(local.has_moved_to_quorum());
    let is_growing = has_records && data_dir.quorum_id().is_none();
    if is_growing && !(config.is_controller && config.is_broker) {
        let reason = "the directory has the topics of a standalone broker, so the node must start the cluster as a voter \
                      with process.roles=broker,controller";
        return Err(metadata_error(path, reason));
    }
    let peers = |listener: &Listener, mechanism_key| {
        let security =
            OutgoingSecurity::new(listener, mechanism_key, BrokerLayers::of_static(&plan.config.fixed));
        let security = Arc::new(security.map_err(|error| listen_error(listener, error))?);
        Ok::<_, StartError>(Peers::new(data_dir.cluster_id(), Arc::clone(&environment.network), security))
    };
    let controllers = peers(&config.quorum_listener, "sasl.mechanism.controller.protocol")?;
    let mut broker = None;
    if let Some(inter_broker) = &config.inter_broker_listener {
        let peers = peers(inter_broker, "sasl.mechanism.inter.broker.protocol")?;
        let registration = registration(plan, inter_broker, data_dir, random.next_u64());
        let role = broker_role(node_id, storage, data_dir, registration, peers);
        broker = Some(role.map_err(|error| metadata_error(path, error))?);
    }
    let own = advertised(plan, &config.quorum_listener.name, &config.advertised_controllers);
    let controller_address = config.voter_address(node_id, &own);
    let is_controller = config.is_controller;
    let mut cluster = Cluster::new(config, controllers, broker, controller_address);
    let fixed = &plan.config.fixed;
    if is_growing {
        let grown = credentials::for_growth(metadata, fixed, &cluster);
        cluster.standalone = Some(grown.map_err(|error| metadata_error(path, error))?);
    }
    let mut logged = None;
    if is_controller {
        let id = VoterId { node_id, directory: random_id(random) };
        let (role, image) = voter_role(environment, disk, id).map_err(|error| metadata_error(path, error))?;
        cluster.voter = Some(role);
        logged = Some(image);
    }
    // A standalone broker's directory stays usable as such until its quorum is formed.
    if !is_growing && !local.has_moved_to_quorum() {
        metadata.move_to_quorum(environment.clock.now()).map_err(|error| metadata_error(path, error))?;
    }
    let provisional =
        credentials::provisional_image(fixed, cluster.standalone.as_ref().or(logged.as_ref()), &cluster);
    metadata.publish(Arc::new(provisional.map_err(|error| metadata_error(path, error))?));
    Ok(Some(cluster))
}

/// Opens the files of a voter, and also returns the metadata at the end of its log.
fn voter_role(
    environment: &Environment,
    disk: &Arc<DiskWatch>,
    new_id: VoterId,
) -> io::Result<(VoterRole, MetadataImage)> {
    let files = VoterFiles::open(&environment.storage, disk, new_id, &environment.clock)?;
    let starts =
        VoterStarts::open(Arc::clone(&environment.storage), disk.data_dir()).map_err(io::Error::other)?;
    let image = files.latest()?.image;
    let formation_obstacle = Mutex::new(Some("it is starting".to_owned()));
    Ok((VoterRole { files: Mutex::new(Some(files)), starts, formation_obstacle }, image))
}

fn broker_role(
    node_id: i32,
    storage: &Arc<dyn Storage>,
    data_dir: &DataDir,
    registration: Registration,
    peers: Peers,
) -> Result<BrokerRole, JsonFileError> {
    let path = data_dir.path();
    let checkpoint = high_watermarks::load(&**storage, path)?;
    let last_seen = CachedJsonFile::<LastSeen>::open(Arc::clone(storage), path, last_seen::FILE)?;
    let (lost, present): (Vec<_>, Vec<_>) =
        checkpoint.iter().partition(|replica| replica.is_lost(&**storage, path));
    let register = Register {
        broker: node_id,
        registration,
        quorum_id: data_dir.quorum_id(),
        clean_epoch: data_dir.clean_epoch(),
        last_epoch: last_seen.get().broker_epoch.max(data_dir.clean_epoch()),
        metadata_offset: last_seen.get().required_offset(),
        lost: lost.iter().map(|replica| replica.id().into()).collect(),
    };
    let high_watermarks = present.iter().map(|replica| (replica.id(), replica.offset)).collect();
    Ok(BrokerRole { register, peers, high_watermarks, last_seen })
}

fn registration(
    plan: &StartupPlan,
    inter_broker: &Listener,
    data_dir: &DataDir,
    incarnation: u64,
) -> Registration {
    let address = |name: &str| advertised(plan, name, &plan.config.advertised_listeners);
    Registration {
        incarnation,
        directory_id: data_dir.directory_id(),
        listeners: plan
            .config
            .listeners
            .iter()
            .map(|listener| (listener.name.clone(), address(&listener.name)))
            .collect(),
        inter_broker: address(&inter_broker.name),
        rack: plan.config.rack.clone(),
    }
}

/// Returns the address at which others reach a listener. As in Kafka, the bound address or else the host name supplies any
/// part that is not configured.
fn advertised(plan: &StartupPlan, name: &str, configured: &[Listener]) -> Address {
    let known = || configured.iter().chain(&plan.listeners).filter(|listener| listener.name == name);
    let host = known()
        .map(|listener| listener.host.clone())
        .find(|host| !["", "0.0.0.0", "::"].contains(&host.as_str()));
    let host_name =
        || std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_else(|_| "localhost".to_owned());
    Address {
        host: host.unwrap_or_else(|| host_name().trim().to_owned()),
        port: known().map(|listener| listener.port).find(|port| *port != 0).unwrap_or(0),
    }
}
