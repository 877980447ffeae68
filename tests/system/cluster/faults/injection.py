"""The faults. Each starts on a healthy cluster and ends with all nodes running and connected."""

import random
import shutil
import socket
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from system.cluster.disks import fill_disk
from system.cluster.faults.load import Load
from system.cluster.faults.network import CLIENTS, Link, Network
from system.cluster.faults.targets import ROLES
from system.cluster.nodes import Cluster, Node
from system.support.checks import CheckFailed, eventually


class Seconds(NamedTuple):
    min: float
    max: float


DOWN_SECONDS = Seconds(0, 1)
# Durations are on both sides of the broker session timeout of 3 s.
PAUSE_SECONDS = Seconds(0.2, 4.5)
PARTITION_SECONDS = Seconds(0.5, 5.0)
# Beyond replica.lag.time.max.ms, so that a leader removes a follower that the controller has not fenced.
LONG_PARTITION_SECONDS = Seconds(13.0, 16.0)
# A node notices a full disk within about a second.
FULL_DISK_SECONDS = Seconds(0.1, 4.0)
# The share of the kills and pauses during which the node's backup is renewed.
BACKUP_PROBABILITY = 0.3


def both_ways(links: list[Link]) -> list[Link]:
    return links + [(receiver, sender) for sender, receiver in links]


ISOLATION = "isolated from peers and clients"
# Each function returns the links to cut, given the target and its peers.
PARTITION_SHAPES: dict[str, Callable[[int, list[int]], list[Link]]] = {
    ISOLATION: lambda target, peers: both_ways([(target, other) for other in [*peers, CLIENTS]]),
    "isolated from peers": lambda target, peers: both_ways([(target, peer) for peer in peers]),
    "cannot send to peers": lambda target, peers: [(target, peer) for peer in peers],
    "cannot receive from peers": lambda target, peers: [(peer, target) for peer in peers],
    "cut off from one peer": lambda target, peers: both_ways([(target, peers[0])]),
    "cannot send to one peer": lambda target, peers: [(target, peers[0])],
    "cannot send to peers and clients": lambda target, peers: [(target, other) for other in [*peers, CLIENTS]],
}


@dataclass
class Injector:
    cluster: Cluster
    network: Network
    load: Load
    chooser: random.Random
    log: Callable[[str], None]
    # The latest copy of each node's data directory, by node id.
    backups: dict[int, Path]

    def kill_leader(self) -> None:
        node = self._target()
        node.kill()
        self._maybe_back_up(node)
        self._hold(DOWN_SECONDS, failover_probability=0.4)
        node.start()

    def pause(self) -> None:
        node = self._target()
        node.pause()
        self._maybe_back_up(node)
        self._hold(PAUSE_SECONDS, failover_probability=0.15)
        node.resume()

    def partition(self) -> None:
        node = self._target()
        peers = [peer.id for peer in self.cluster if peer is not node]
        self.chooser.shuffle(peers)
        shape = self.chooser.choice(list(PARTITION_SHAPES))
        links = PARTITION_SHAPES[shape](node.id, peers)
        self.log(f"{shape}: {links}")
        self.network.cut(links)
        if (node.id, CLIENTS) in links:
            self._require_unreachable(node)
        seconds = LONG_PARTITION_SECONDS if self.chooser.random() < 0.2 else PARTITION_SECONDS
        # Clients that still reach a cut-off node may keep its stale metadata, so only isolation requires a failover.
        self._hold(seconds, failover_probability=float(shape == ISOLATION))
        self.network.heal()

    def rolling_restart(self) -> None:
        for node in self.chooser.sample(self.cluster.nodes, len(self.cluster.nodes)):
            self.log(f"restarting node {node.id}")
            node.stop()
            node.start()
            self.cluster.wait_until_healthy()

    def wipe_disk(self) -> None:
        node = self._target()
        node.wipe()
        self._hold(DOWN_SECONDS, failover_probability=0.4)
        node.start()

    def restore_backup(self) -> None:
        node = self._target()
        node.restore(self.backups[node.id])
        self._hold(DOWN_SECONDS, failover_probability=0.4)
        node.start()

    def full_disk(self) -> None:
        node = self._target()
        filler = fill_disk(node.data_directory.parent)
        try:
            self._hold(FULL_DISK_SECONDS, failover_probability=0.5, symptom=lambda: node.wait_for_symptom("is full"))
        finally:
            filler.unlink()

    def _maybe_back_up(self, node: Node) -> None:
        """A copy of a paused node stands for a volume snapshot."""
        if self.chooser.random() < BACKUP_PROBABILITY:
            self.log(f"backing up node {node.id}")
            shutil.rmtree(self.backups[node.id])
            self.backups[node.id] = node.back_up()

    def _target(self) -> Node:
        role = self.chooser.choice(list(ROLES))
        node = eventually(lambda: ROLES[role](self.cluster, self.chooser))
        self.log(f"the target is node {node.id}, the {role}")
        return node

    def _hold(self, seconds: Seconds, failover_probability: float, symptom: Callable[[], None] = lambda: None) -> None:
        """Keeps the fault in place, either for a time in `seconds`, or until `symptom` has returned and the load continues."""
        if self.chooser.random() >= failover_probability:
            duration = self.chooser.uniform(seconds.min, seconds.max)
            self.log(f"the fault lasts {duration:.1f} s")
            time.sleep(duration)
            return
        began = time.monotonic()
        symptom()
        self.load.wait_for_progress()
        self.log(f"the load continued without the target after {time.monotonic() - began:.1f} s")

    @staticmethod
    def _require_unreachable(node: Node) -> None:
        """Proves that cutting a link drops its packets."""
        try:
            socket.create_connection((node.host, node.port), timeout=0.3).close()
        except TimeoutError:
            return
        raise CheckFailed(f"node {node.id} is reachable although its link is cut")
