"""Writes the data directories of three cleanly stopped nodes to an archive, which test_stored_format.py opens.

The archive is frozen: when that test fails, fix the product. For a new format, add an archive with

    ARCHIVE=NAME.tar.gz tests/system/run cluster/stored_cluster.py
"""

import gzip
import os
import shutil
import tarfile
from pathlib import Path

from system.cluster.clients import WAIT, numbered
from system.cluster.cluster_case import ClusterCase
from system.cluster.nodes import Cluster
from system.support.checks import eventually, require
from system.support.commands import output_of, succeeded
from system.support.files import TIDEMILL

ARCHIVES = Path(__file__).resolve().parent / "stored"
CLUSTER_ID = "c3RvcmVkLWNsdXN0ZXItMQ"
NO_EXPIRY = {"retention.ms": -1}
# Each round of records has its own leader epoch in at least one partition.
ROUNDS = [numbered(f"round-{number}", 10) for number in range(4)]
ASSIGNMENT = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]


def pack(cluster: Cluster, path: Path) -> None:
    """Archives the data directories without owners and times."""
    with gzip.GzipFile(path, "xb", mtime=0) as file, tarfile.open(fileobj=file, mode="w") as archive:
        for source in sorted(cluster.directory.glob("node-*/data/**/*")):
            # The reserve is disk space for a full disk, and is created at each start.
            if source.is_file() and source.name != ".reserve":
                require(bytes(cluster.directory) not in source.read_bytes(), f"{source} contains a local path")
                entry = tarfile.TarInfo(str(source.relative_to(cluster.directory)))
                entry.size = source.stat().st_size
                with source.open("rb") as content:
                    archive.addfile(entry, content)


class Generator(ClusterCase):
    def write_transactions(self) -> None:
        producer = self.clients.producer({"transactional.id": "writer"})
        producer.init_transactions(WAIT)
        for value, end in [("aborted", producer.abort_transaction), ("committed", producer.commit_transaction)]:
            producer.begin_transaction()
            producer.produce("ledger", value)
            producer.flush(WAIT)
            end(WAIT)

    def recover_quorum(self) -> None:
        """Moves the offsets and epochs to a later generation."""
        cluster = self.cluster
        for node in cluster:
            node.stop()
        for node_id in (2, 3):
            shutil.rmtree(cluster[node_id].data_directory / "metadata-quorum")
        output_of(TIDEMILL, "storage", "recover-quorum", "--data-dir", cluster[1].data_directory, "--yes")
        for node in cluster:
            node.launch()
        for node_id in (2, 3):
            eventually(lambda node_id=node_id: self.succeed("cluster", "add-voter", node_id))
        cluster.wait_until_healthy()

    def test_write_archive(self) -> None:
        path = ARCHIVES / os.environ["ARCHIVE"]
        settings = {
            "cluster.id": CLUSTER_ID,
            "metadata.log.max.record.bytes.between.snapshots": 1024,
            "offsets.topic.num.partitions": 1,
            "transaction.state.log.num.partitions": 1,
        }
        cluster = self.define(0, settings)
        for node_id in (1, 2, 3):
            # The metadata keeps these addresses, so they must differ from those of all tests.
            cluster.add(node_id, host=f"127.0.77.{node_id}")
        cluster.start()
        self.clients.create_topic("events", ASSIGNMENT, config=NO_EXPIRY)
        for topic in ("ledger", "deleted"):
            self.clients.create_topic(topic, 1, config=NO_EXPIRY)
        self.succeed("topic", "delete", "deleted")
        self.succeed("config", "set", "log.cleaner.backoff.ms=12345")
        succeeded(cluster.command("user", "set", "stored-user", "--password-stdin", stdin="password\n"))
        self.write_transactions()
        self.clients.produce("events", ROUNDS[0])
        self.recover_quorum()
        for node in cluster:
            node.stop()
            self.clients.produce("events", ROUNDS[node.id])
            cluster.start()
        self.clients.create_topic("single", [[2]], config=NO_EXPIRY)
        self.clients.produce("single", ["only replica"])
        for node in cluster:
            node.stop()
            self.assertTrue(list(node.data_directory.glob("metadata-quorum/*snapshot*")))
        pack(cluster, path)
