"""The data directories of an earlier build open completely, at new addresses."""

import tarfile

from system.cluster.clients import WAIT, numbered
from system.cluster.cluster_case import ClusterCase
from system.cluster.stored_cluster import ARCHIVES, ASSIGNMENT, CLUSTER_ID, ROUNDS


class StoredFormatTest(ClusterCase):
    def test_cluster_of_release_0_2(self) -> None:
        self.open_and_replace_a_disk("three-nodes-1.tar.gz")

    def test_cluster_with_a_recovered_quorum(self) -> None:
        self.open_and_replace_a_disk("three-nodes-2.tar.gz")

    def open_and_replace_a_disk(self, name: str) -> None:
        cluster = self.define(3, {"cluster.id": CLUSTER_ID})
        with tarfile.open(ARCHIVES / name) as archive:
            archive.extractall(cluster.directory)
        cluster.start()

        admin = self.clients.admin()
        topics = [name for name in admin.list_topics(timeout=WAIT).topics if not name.startswith("__")]
        self.assertCountEqual(topics, ["events", "ledger", "single"])
        self.assertEqual([partition.replicas for partition in self.clients.partitions("events")], ASSIGNMENT)
        self.assertIn("12345", self.succeed("config", "get", "log.cleaner.backoff.ms"))
        self.assertIn("stored-user", self.succeed("user", "list"))
        self.assertEqual(self.clients.values("ledger"), ["committed"])
        self.assertEqual(self.clients.values("single"), ["only replica"])

        # The empty node installs the stored snapshot and copies the stored logs.
        cluster[1].wipe()
        cluster.start()
        cluster[3].kill()
        values = self.clients.produce("events", numbered("new", 10))
        self.clients.require_values("events", [*values, *(value for records in ROUNDS for value in records)])
