"""Upgrades a cluster of release 0.2 one node at a time, under transactional load.

RELEASED_TIDEMILL names that release's binary. By default it is built from the repository's history into the cache.
"""

import functools
import shutil
import subprocess
from pathlib import Path

from system.cluster.clients import numbered
from system.cluster.cluster_case import ClusterCase
from system.cluster.faults.checker import anomalies
from system.cluster.faults.clients import read_final_log
from system.cluster.faults.history import TOPICS, History
from system.cluster.faults.load import Load
from system.cluster.faults.replicas import require_identical_replicas
from system.cluster.nodes import Node
from system.cluster.repair_case import RepairCase
from system.kafka.admin import create_topics
from system.support.checks import eventually, require
from system.support.files import ROOT, TIDEMILL

RELEASE = "d818f6f2"


@functools.cache
def released_binary() -> Path:
    built = subprocess.run([ROOT / "scripts/released-binary", "debug"], check=True, stdout=subprocess.PIPE, text=True)
    return Path(built.stdout.strip())


class RollingUpgradeTest(ClusterCase):
    def restart(self, node: Node, load: Load) -> None:
        node.start()
        self.cluster.wait_until_healthy()
        load.wait_for_progress()

    def exercise_mixed_cluster(self, label: str, load: Load) -> None:
        """Makes each node fail in turn, so that each release leads the quorum and partitions of the other."""
        for node in self.cluster:
            node.kill()
            topic = f"{label}-without-{node.id}"
            eventually(lambda topic=topic: self.succeed("topic", "create", topic, "--if-not-exists"))
            self.clients.require_values(topic, self.clients.produce(topic, numbered("record", 5)))
            load.wait_for_progress()
            self.restart(node, load)
            self.succeed("topic", "delete", topic)

    def test_upgrade_under_load(self) -> None:
        # Frequent snapshots make an empty voter install one.
        cluster = self.define(3, {"metadata.log.max.record.bytes.between.snapshots": 5000})
        for node in cluster:
            node.command = [released_binary(), "broker"]
        cluster.start()
        create_topics(cluster.bootstrap, TOPICS)
        history = History()
        with Load(cluster.bootstrap, history, 0) as load:
            load.wait_for_progress()
            for node in cluster:
                node.stop()
                node.command = [TIDEMILL, "broker"]
                self.restart(node, load)
                self.exercise_mixed_cluster(f"upgraded-{node.id}", load)
                replaced = cluster[node.id % 3 + 1] if node.id == 2 else node
                replaced.wipe()
                self.restart(replaced, load)
            load.drain()

        history.final_log = read_final_log(cluster.bootstrap)
        self.assertFalse(anomalies(history))
        self.assertFalse(history.fatal_errors)
        partitions = [f"{topic}-{index}" for topic in TOPICS for index in range(len(self.clients.partitions(topic)))]
        eventually(lambda: require_identical_replicas([node.data_directory for node in cluster], partitions))
        for node in cluster:
            self.assertNotRegex(node.log(), "panicked|voter has stopped|counts as a lost disk")


class LossDuringUpgradeTest(RepairCase):
    def lose_segments(self, released: int, losses: dict[int, list[int]], *, is_accepted_by_all: bool = False) -> list[str]:
        """Restarts brokers 1 to 3 without some segments. Node 9 is the controller, and one node runs release 0.2."""
        cluster = self.define(0)
        cluster.add(9, "controller")
        for node_id in losses:
            cluster.add(node_id, "broker")
        cluster[released].command = [released_binary(), "broker"]
        cluster.start()
        values = self.write_segments(5)
        eventually(self.require_identical_logs)
        fenced_before = cluster[9].log().count("fencing a broker")
        for node_id, offsets in losses.items():
            cluster[node_id].kill()
            self.remove_segments(node_id, offsets, accept=is_accepted_by_all or node_id != released)
        eventually(lambda: require(cluster[9].log().count("fencing a broker") >= fenced_before + 3, "a broker is active"))
        for node_id in losses:
            cluster[node_id].start()
        return values

    def upgrade(self, node: Node) -> None:
        node.stop()
        node.command = [TIDEMILL, "broker"]
        node.start()

    def test_released_controller_does_not_elect_an_incomplete_log(self) -> None:
        values = self.lose_segments(9, {1: [1, 2], 2: [1], 3: []})
        self.cluster[1].wait_for_log("the active controller runs release 0.2")
        self.wait_for_failure("upgrade the controllers", "cluster", "elect-unclean", "events", "--yes")
        self.upgrade(self.cluster[9])
        self.require_recovered(values)

    def test_log_of_a_released_broker_does_not_count_as_complete(self) -> None:
        values = self.lose_segments(3, {1: [3], 2: [3], 3: [0, 1, 2]})
        self.wait_for_failure("broker 3 runs release 0.2", "cluster", "elect-unclean", "events", "--yes")
        self.remove_segments(3, [])
        self.upgrade(self.cluster[3])
        self.require_recovered(values[:3] + values[4:])

    def test_loss_that_a_released_broker_has_accepted_is_given_up(self) -> None:
        values = self.lose_segments(3, {1: [3], 2: [3], 3: [1, 2]}, is_accepted_by_all=True)
        self.wait_for_failure("first move the partition's directory", "cluster", "elect-unclean", "events", "--yes")
        self.cluster[3].stop()
        shutil.rmtree(self.cluster[3].data_directory / "events-0")
        self.cluster[3].command = [TIDEMILL, "broker"]
        self.cluster[3].start()
        self.require_recovered(values[:3] + values[4:])
