//! Starts and stops the two compared brokers, each a separate process on the loopback interface: Kafka, and
//! the `tidemill` binary in this program's directory.
//!
//! Kafka runs with its `tuning` and three more settings: internal topics have one replica (`scripts/kafka`),
//! both brokers remove deleted segments after 100 ms instead of a minute (or the disk would fill up), and
//! synced rows use `log.flush.interval.messages=1`. Tidemill syncs before acknowledging by default, so page
//! cache rows use `log.flush.before.ack=never`.

use std::fs::OpenOptions;
use std::io;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};

use crate::process::{self, Cpu};
use crate::tuning::{KAFKA, KAFKA_JVM};
use crate::{clock, wire};

/// Timeout for a broker to start responding or to stop.
const PATIENCE: Duration = Duration::from_secs(120);
const CLUSTER_ID: &str = "dGlkZW1pbGwtYmVuY2hlcw";
const DELETE_DELAY: &str = "log.segment.delete.delay.ms=100";

/// The system being measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    Tidemill,
    /// Kafka, or the system that a row names.
    Peer,
}

impl Side {
    /// Both sides, in measurement order.
    pub(crate) const BOTH: [Self; 2] = [Self::Tidemill, Self::Peer];

    /// Returns its position in [`Self::BOTH`].
    pub(crate) fn index(self) -> usize {
        usize::from(self == Self::Peer)
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Tidemill => "tidemill",
            Self::Peer => "peer",
        }
    }
}

/// The failure that an acknowledged write survives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Durability {
    /// A process crash: both brokers write to the page cache.
    PageCache,
    /// Power loss: both sync before they acknowledge.
    Synced,
}

/// The resource usage of a broker's process.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Usage {
    pub(crate) cpu_seconds: f64,
    pub(crate) resident_bytes: u64,
    pub(crate) peak_bytes: u64,
    pub(crate) descriptors: usize,
}

/// A broker: a folder, a port, and its process while it runs.
pub(crate) struct Peer {
    pub(crate) side: Side,
    durability: Durability,
    dir: PathBuf,
    port: u16,
    /// The `tidemill` binary of the broker, and of the servers that use it.
    binary: PathBuf,
    properties: Vec<String>,
    child: Option<Child>,
}

impl Peer {
    /// Prepares a new broker in `dir`, which must not exist; it does not run yet.
    pub(crate) fn create(side: Side, durability: Durability, dir: PathBuf) -> anyhow::Result<Self> {
        Self::create_with(side, durability, dir, |_| Vec::new())
    }

    /// Like [`Self::create`], with extra `KEY=VALUE` properties that may depend on the plaintext address.
    pub(crate) fn create_with(
        side: Side,
        durability: Durability,
        dir: PathBuf,
        properties: impl FnOnce(&str) -> Vec<String>,
    ) -> anyhow::Result<Self> {
        let peer = Self::new(side, durability, dir, properties)?;
        peer.format_kafka("format", &peer.port.to_string())?;
        Ok(peer)
    }

    /// Prepares a node of a cluster. `properties` must include its id, its listeners and the voters.
    pub(crate) fn create_node(
        side: Side,
        durability: Durability,
        dir: PathBuf,
        properties: impl FnOnce(&str) -> Vec<String>,
    ) -> anyhow::Result<Self> {
        let mut peer = Self::new(side, durability, dir, properties)?;
        peer.format_kafka("format-node", CLUSTER_ID)?;
        peer.properties.push(format!("cluster.id={CLUSTER_ID}"));
        Ok(peer)
    }

    fn new(
        side: Side,
        durability: Durability,
        dir: PathBuf,
        properties: impl FnOnce(&str) -> Vec<String>,
    ) -> anyhow::Result<Self> {
        let port = free_port()?;
        let properties = properties(&format!("127.0.0.1:{port}"));
        std::fs::create_dir_all(&dir)?;
        Ok(Self { side, durability, dir, port, binary: own_binary()?, properties, child: None })
    }

    /// Selects the binary of another release.
    pub(crate) fn with_binary(mut self, binary: &Path) -> Self {
        binary.clone_into(&mut self.binary);
        self
    }

    /// Returns whether the broker and its servers are those of [`released_binary`].
    pub(crate) fn is_last_release(&self) -> bool {
        own_binary().is_ok_and(|own| own != self.binary)
    }

    pub(crate) fn tidemill(&self) -> Command {
        Command::new(&self.binary)
    }

    /// Runs a format command of `scripts/kafka`. Tidemill needs none.
    fn format_kafka(&self, subcommand: &str, argument: &str) -> anyhow::Result<()> {
        if self.side == Side::Peer {
            let mut command = Command::new("scripts/kafka");
            command
                .arg(subcommand)
                .arg(&self.dir)
                .args([argument, DELETE_DELAY])
                .args(KAFKA)
                .args(&self.properties);
            if self.durability == Durability::Synced {
                command.arg("log.flush.interval.messages=1");
            }
            ensure!(command.status().context("scripts/kafka")?.success(), "Kafka's folder was not formatted");
        }
        Ok(())
    }

    /// Prepares and starts a broker.
    pub(crate) fn create_started(side: Side, durability: Durability, dir: PathBuf) -> anyhow::Result<Self> {
        let mut peer = Self::create(side, durability, dir)?;
        peer.start()?;
        Ok(peer)
    }

    /// Starts the process and returns the time until it responded to a request.
    pub(crate) fn start(&mut self) -> anyhow::Result<Duration> {
        let started = clock::now();
        self.launch()?;
        self.wait_until_answering()?;
        Ok(started.elapsed())
    }

    /// Starts the process without waiting for it.
    pub(crate) fn launch(&mut self) -> anyhow::Result<()> {
        let log = OpenOptions::new().create(true).append(true).open(self.dir.join("broker.log"))?;
        let mut command = match self.side {
            Side::Tidemill => {
                let mut command = self.tidemill();
                command.args([
                    "broker",
                    "-X",
                    &format!("listeners=PLAINTEXT://{}", self.address()),
                    "-X",
                    DELETE_DELAY,
                    "-X",
                ]);
                command.arg(match self.durability {
                    Durability::PageCache => "log.flush.before.ack=never",
                    Durability::Synced => "log.flush.before.ack=all",
                });
                command.args(self.properties.iter().flat_map(|property| ["-X", property]));
                command.arg("--data-dir").arg(self.data_dir());
                command
            }
            Side::Peer => {
                let mut command = Command::new("scripts/kafka");
                command.arg("serve").arg(&self.dir).envs(KAFKA_JVM.environment());
                command
            }
        };
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        self.child = Some(command.spawn()?);
        Ok(())
    }

    pub(crate) fn wait_until_answering(&mut self) -> anyhow::Result<()> {
        clock::until(PATIENCE, Duration::from_millis(1), || {
            if let Some(status) = self.child.as_mut().context("it was started")?.try_wait()? {
                bail!(
                    "{} ended with {status} while it started: see {}",
                    self.side.name(),
                    self.dir.display()
                );
            }
            Ok(wire::is_answering(self.port).then_some(()))
        })
        .with_context(|| format!("{} does not answer", self.side.name()))
    }

    /// Ends the process with SIGKILL, if it runs.
    pub(crate) fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            drop(child.kill());
            drop(child.wait());
        }
    }

    /// Sends a signal to the running process.
    pub(crate) fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        let child = self.child.as_ref().with_context(|| format!("{} does not run", self.side.name()))?;
        Ok(kill_process(pid(child)?, signal)?)
    }

    /// Stops gracefully; returns how long it took.
    pub(crate) fn stop(&mut self) -> anyhow::Result<Duration> {
        let mut child = self.child.take().with_context(|| format!("{} does not run", self.side.name()))?;
        let started = clock::now();
        kill_process(pid(&child)?, Signal::TERM)?;
        let ended = clock::until(PATIENCE, Duration::from_millis(1), || Ok(child.try_wait()?));
        if ended.is_err() {
            child.kill()?;
            child.wait()?;
        }
        ended.with_context(|| format!("{} did not stop", self.side.name()))?;
        Ok(started.elapsed())
    }

    pub(crate) fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Returns the directory that contains the partitions.
    pub(crate) fn data_dir(&self) -> PathBuf {
        self.dir.join("data")
    }

    pub(crate) fn usage(&self) -> anyhow::Result<Usage> {
        let child = self.child.as_ref().with_context(|| format!("{} does not run", self.side.name()))?;
        let id = child.id().to_string();
        Ok(Usage {
            cpu_seconds: Cpu::of(&id)?.total(),
            resident_bytes: process::resident_bytes(&id)?,
            peak_bytes: process::peak_resident_bytes(&id)?,
            descriptors: process::descriptors(&id)?,
        })
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        // Its data is discarded, so no graceful shutdown is needed.
        self.kill();
    }
}

/// Both brokers, running, at equal durability.
pub(crate) struct Pair {
    tidemill: Peer,
    kafka: Peer,
}

impl Pair {
    /// Starts both brokers in separate directories under `scratch`.
    pub(crate) fn start(scratch: &Path, durability: Durability) -> anyhow::Result<Self> {
        let dir =
            |side: Side| scratch.join(format!("{}-{}", side.name(), NEXT.fetch_add(1, Ordering::Relaxed)));
        Ok(Self {
            tidemill: Peer::create_started(Side::Tidemill, durability, dir(Side::Tidemill))?,
            kafka: Peer::create_started(Side::Peer, durability, dir(Side::Peer))?,
        })
    }

    pub(crate) fn get(&self, side: Side) -> &Peer {
        match side {
            Side::Tidemill => &self.tidemill,
            Side::Peer => &self.kafka,
        }
    }

    /// Stops both brokers and removes their data.
    pub(crate) fn discard(self) -> anyhow::Result<()> {
        let dirs = [self.tidemill.dir.clone(), self.kafka.dir.clone()];
        drop(self);
        for dir in dirs {
            std::fs::remove_dir_all(&dir).with_context(|| format!("cannot remove {}", dir.display()))?;
        }
        Ok(())
    }
}

/// Counter for this run's directory names and ports.
static NEXT: AtomicU16 = AtomicU16::new(0);

/// Returns the `tidemill` binary in this program's directory.
pub(crate) fn own_binary() -> io::Result<PathBuf> {
    Ok(std::env::current_exe()?.with_file_name("tidemill"))
}

/// Returns the optimised binary of the last release. Its first build takes about half an hour.
pub(crate) fn released_binary() -> anyhow::Result<PathBuf> {
    let built = Command::new("scripts/released-binary").arg("release").stderr(Stdio::inherit()).output()?;
    ensure!(built.status.success(), "the last release cannot be built");
    Ok(String::from_utf8(built.stdout)?.trim().into())
}

fn pid(child: &Child) -> anyhow::Result<Pid> {
    Pid::from_raw(i32::try_from(child.id())?).context("a process has an id")
}

/// Returns an unused port below the ephemeral range.
pub(crate) fn free_port() -> anyhow::Result<u16> {
    let start = std::process::id() % 11_000;
    for _ in 0..1_000 {
        let step = u32::from(NEXT.fetch_add(1, Ordering::Relaxed)) * 17;
        let port = u16::try_from(20_000 + (start + step) % 12_000)?;
        if TcpListener::bind(("127.0.0.1", port)).is_ok() {
            return Ok(port);
        }
    }
    bail!("no free port between 20000 and 32000")
}
