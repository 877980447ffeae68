"""Upgrades a cluster of release 0.2 one node at a time, under transactional load.

RELEASED_TIDEMILL names that release's binary. By default it is built from the repository's history into the cache.
"""

import os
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
from system.kafka.admin import create_topics
from system.support.checks import eventually
from system.support.commands import output_of
from system.support.files import CACHE, ROOT, TIDEMILL

RELEASE = "d818f6f2"


def released_binary() -> Path:
    if given := os.environ.get("RELEASED_TIDEMILL"):
        return Path(given)
    source = CACHE / f"release-{RELEASE}"
    binary = source / "target/debug/tidemill"
    if not binary.exists():
        source.mkdir(parents=True, exist_ok=True)
        output_of("sh", "-c", 'git -C "$0" archive "$1" | tar -x -C "$2"', ROOT, RELEASE, source)
        subprocess.run(["make", "-C", source, "build", f"CARGO_TARGET_DIR={source / 'target'}"], check=True)
    return binary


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
