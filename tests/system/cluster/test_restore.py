"""Backups, restores, the recovery of a quorum, and directories that the metadata does not explain."""

import shutil
from pathlib import Path

import pytest

from system.cluster.clients import numbered
from system.cluster.cluster_case import ClusterCase
from system.cluster.nodes import BROKER, CONTROLLER, Node
from system.support.checks import eventually, require
from system.support.commands import output_of
from system.support.files import TIDEMILL


def recover_quorum(node: Node) -> None:
    output_of(TIDEMILL, "storage", "recover-quorum", "--data-dir", node.data_directory, "--yes")


def directories(node: Node) -> set[str]:
    return {path.name for path in node.data_directory.iterdir() if path.is_dir()}


class RestoreTest(ClusterCase):
    def start_separate_roles(self, controllers: list[int]) -> None:
        cluster = self.define(0)
        for node_id in controllers:
            cluster.add(node_id, CONTROLLER)
        for node_id in (1, 2, 3):
            cluster.add(node_id, BROKER)
        cluster.start()

    def stop_all(self) -> None:
        for node in sorted(self.cluster.live_nodes, key=lambda node: node.is_controller):
            node.stop()

    def add_voters(self, *node_ids: int) -> None:
        for node in self.cluster:
            node.launch()
        for node_id in node_ids:
            eventually(lambda node_id=node_id: self.succeed("cluster", "add-voter", node_id))

    @pytest.mark.short
    def test_writes_after_a_recovery_from_a_stale_voter_are_kept(self) -> None:
        self.start_separate_roles([7, 8, 9])
        cluster = self.cluster
        self.clients.create_topic("events", [[1, 2, 3]])
        cluster[9].stop()
        # The survivor misses the producer ids, a topic, and the fact that broker 1 has fallen behind.
        self.clients.create_topic("forgotten", [[2, 3]])
        self.clients.produce("forgotten", ["salvage me"])
        values = self.clients.produce("events", ["old"])
        cluster[1].stop()
        values += self.clients.produce("events", ["without broker 1"])
        self.stop_all()
        cluster[7].wipe()
        cluster[8].wipe()

        recover_quorum(cluster[9])
        self.add_voters(7, 8)
        cluster.wait_until_healthy()
        for number in range(6):
            values += self.clients.produce("events", [f"new-{number}"])
        self.assertEqual(self.clients.values("events"), values)
        epochs = [message.leader_epoch() for message in self.clients.read("events")]
        self.assertEqual(epochs, sorted(epochs))
        segment = cluster[2].data_directory / "forgotten-0-stray" / f"{0:020}.log"
        self.assertIn(b"salvage me", segment.read_bytes())

    def test_partition_whose_move_the_recovery_forgot_is_offline_until_it_is_salvaged(self) -> None:
        self.start_separate_roles([7, 8, 9])
        cluster = self.cluster
        self.clients.create_topic("events", [[1]])
        values = self.clients.produce("events", numbered("record", 5))
        cluster[9].stop()
        eventually(lambda: self.require_needed_for_quorum(cluster[8]))
        self.succeed("cluster", "decommission", 1)
        eventually(lambda: require("events-0" not in directories(cluster[1]), "the replica is still there"))
        self.stop_all()
        cluster[7].wipe()
        cluster[8].wipe()

        recover_quorum(cluster[9])
        self.add_voters(7, 8)
        cluster[1].wait_for_log("repairing a replica")
        cluster[1].stop()
        (stray,) = eventually(lambda: self.require_strays("events-0"))
        shutil.rmtree(cluster[1].data_directory / "events-0", ignore_errors=True)
        shutil.copytree(stray, cluster[1].data_directory / "events-0")
        cluster[1].start()
        self.wait_for_status("1 offline partition: events-0")
        eventually(lambda: self.succeed("cluster", "elect-unclean", "events", "--yes"))
        self.clients.require_values("events", values)

    def require_needed_for_quorum(self, voter: Node) -> None:
        require("majority" in voter.get("/health/stoppable").expect(503).text, "another obstacle")

    def require_strays(self, partition: str) -> list[Path]:
        found = list(self.cluster.directory.glob(f"*/data/{partition}-stray"))
        require(found, "no node has a stray directory")
        return found

    def test_removed_voters_that_return_do_not_undo_the_recovery(self) -> None:
        cluster = self.define(3).start()
        for node_id in (2, 3):
            cluster[node_id].pause()
        cluster[1].kill()
        recover_quorum(cluster[1])
        cluster[1].start()
        for node_id in (2, 3):
            cluster[node_id].resume()
        for node_id in (2, 3):
            cluster[node_id].wait_for_symptom("a recovery has removed it")
        self.clients.create_topic("events", [[1]])

    def test_brokers_stop_when_only_the_controller_is_restored(self) -> None:
        self.start_separate_roles([9])
        cluster = self.cluster
        self.clients.create_topic("events", [[1, 2, 3]])
        cluster[9].stop()
        backup = cluster[9].back_up()
        cluster.start()
        values = self.clients.produce("events", ["old"])
        cluster[3].stop()
        cluster[9].restore(backup)
        cluster[9].start()
        cluster[3].launch()
        for node_id in (1, 2, 3):
            cluster[node_id].wait_for_symptom("recover-quorum")
        # The controller has reached the brokers' offset with other records by now.
        cluster[1].stop()
        cluster[1].launch().wait_for_symptom("recover-quorum")

        self.stop_all()
        recover_quorum(cluster[9])
        cluster.start()
        for number in range(6):
            values += self.clients.produce("events", [f"new-{number}"])
        self.assertEqual(self.clients.values("events"), values)

    def test_restored_voter_does_not_help_a_lagging_one_to_forget_a_topic(self) -> None:
        self.start_separate_roles([7, 8, 9])
        cluster = self.cluster
        cluster[8].stop()
        backup = cluster[8].back_up()
        cluster.start()
        cluster[9].stop()
        self.clients.create_topic("events", [[1, 2, 3]])
        values = self.clients.produce("events", numbered("record", 10))
        cluster[7].stop()
        cluster[8].restore(backup)
        cluster[8].launch()
        cluster[9].launch()
        cluster[8].wait_for_log("counts as a lost disk")
        cluster[9].wait_for_symptom("no quorum")

        cluster.start()
        self.clients.require_values("events", values)

    def test_backup_of_a_stopped_cluster_is_restored(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", 3)
        values = self.clients.produce("events", numbered("record", 30))
        self.clients.consume_in_group("events", "readers", len(values))
        offsets = self.clients.committed_offsets("readers")
        self.stop_all()
        backups = [node.back_up() for node in cluster]
        cluster.start()
        self.succeed("topic", "delete", "events")

        cluster.kill()
        for node, backup in zip(cluster, backups, strict=True):
            node.restore(backup)
        cluster.start()
        values += self.clients.produce("events", numbered("later", 30))
        self.clients.require_values("events", values)
        self.assertEqual(self.clients.committed_offsets("readers"), offsets)

    def test_backups_taken_one_node_at_a_time_are_restored_from_the_latest(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", 3)
        values = []
        backups = []
        for node in cluster:
            values += self.clients.produce("events", numbered(f"before-{node.id}", 10))
            node.stop()
            backups.append(node.back_up())
            cluster.start()

        cluster.kill()
        for node, backup in zip(cluster, backups, strict=True):
            node.restore(backup)
        for node_id in (1, 2):
            shutil.rmtree(cluster[node_id].data_directory / "metadata-quorum")
        recover_quorum(cluster[3])
        self.add_voters(1, 2)
        for node in cluster:
            node.wait_until_ready()
        self.succeed("cluster", "elect-unclean", "--all", "--yes")
        cluster.wait_until_healthy()
        values += self.clients.produce("events", numbered("later", 30))
        self.clients.require_values("events", values)

    def test_only_replica_from_a_backup_needs_an_unclean_election(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", [[2]])
        kept = self.clients.produce("events", numbered("kept", 5))
        cluster[2].stop()
        backup = cluster[2].back_up()
        cluster.start()
        self.clients.produce("events", numbered("lost", 5))
        cluster[2].restore(backup)
        cluster[2].start()
        self.wait_for_status("1 offline partition: events-0")
        self.succeed("cluster", "elect-unclean", "events", "--yes")
        self.clients.require_values("events", kept)

    @pytest.mark.short
    def test_only_directories_of_deleted_topics_are_deleted(self) -> None:
        cluster = self.define(3).start()
        node = cluster[3]
        for topic in ("orders", "deleted"):
            self.clients.create_topic(topic, 1)
            self.clients.produce(topic, ["record"])
        eventually(lambda: require({"orders-0", "deleted-0"} <= directories(node), directories(node)))
        node.kill()
        data = node.data_directory
        for source, copy in [("orders-0", "orders-0.bak-20261227"), ("deleted-0", "deleted-0.bak-1")]:
            shutil.copytree(data / source, data / copy)
        for name in ("notes-2026", "notes-2026-stray", "do-not-delete"):
            (data / name).mkdir()
            (data / name / "a.txt").write_text(name)
        self.wait_for_status("node 3 is down")
        self.succeed("topic", "delete", "deleted")
        node.start()
        kept = {"orders-0.bak-20261227-stray", "deleted-0.bak-1-stray", "notes-2026-stray", "notes-2026.2-stray", "do-not-delete"}
        self.assertEqual(directories(node), kept | {"orders-0", "metadata-quorum", "__cluster_metadata-0"})
