"""Node roles, and changes of the voter set."""

import json
import socket

import pytest

from system.cluster.clients import numbered
from system.cluster.cluster_case import ClusterCase
from system.cluster.nodes import BROKER, CONTROLLER
from system.support.checks import eventually
from system.support.commands import run, succeeded
from system.support.files import TIDEMILL


class QuorumTest(ClusterCase):
    def test_isolated_controllers_tolerate_the_loss_of_each_one(self) -> None:
        cluster = self.define(0)
        controllers = [cluster.add(node_id, CONTROLLER) for node_id in (1, 2, 3)]
        brokers = [cluster.add(node_id, BROKER) for node_id in (4, 5, 6)]
        cluster.start()
        self.assertIn(f"READY controller={controllers[0].controller_address}", controllers[0].current_log())
        for node in controllers:
            node.kill()
            topic = f"without-{node.id}"
            self.clients.create_topic(topic, 1)
            self.clients.wait_for_partitions(topic, lambda partition: partition.isr == [4, 5, 6])
            cluster.start()

        # Writes need no controller while the leader and its ISR are intact.
        values = self.clients.produce("without-1", numbered("before", 10))
        for node in controllers:
            node.kill()
        outcomes = self.clients.try_produce("without-1", [("key", "no quorum")], {"enable.idempotence": False})
        self.assertEqual(outcomes, [None])
        cluster.start()
        brokers[0].kill()
        self.clients.require_values("without-1", [*values, "no quorum"])

    def test_bootstrap_servers_replace_the_voter_list(self) -> None:
        cluster = self.define(3, {"controller.quorum.voters": None})
        cluster.settings["controller.quorum.bootstrap.servers"] = ",".join(node.controller_address for node in cluster)
        cluster.add(4, BROKER)
        cluster.start()
        with self.assertRaises(ConnectionRefusedError):
            socket.create_connection((cluster[4].host, cluster[4].controller_port))
        cluster[1].stop()
        self.clients.create_topic("events", 1)
        self.assertEqual(self.clients.partitions("events")[0].isr, [2, 3, 4])

    @pytest.mark.short
    def test_added_voter_counts_and_removed_voter_does_not(self) -> None:
        cluster = self.define(3).start()
        new = cluster.add(4, CONTROLLER, voter=False)
        new.launch()
        new.wait_for_log("tidemill cluster add-voter 4")
        self.fail_with("node 9 is not running", "cluster", "add-voter", 9)
        self.succeed("cluster", "add-voter", 4)
        new.wait_until_ready()
        self.succeed("cluster", "remove-voter", 1)
        cluster.voters = [cluster[2], cluster[3], new]
        # Nodes 3 and 4 are a majority of the new voters only.
        cluster[1].stop()
        cluster[2].stop()
        self.clients.create_topic("events", [[3]])
        cluster[1].roles = BROKER
        cluster.start()
        self.assertEqual(self.clients.partitions("events")[0].leader, 3)

    def test_combined_node_becomes_a_voter_as_soon_as_it_is_ready(self) -> None:
        cluster = self.define(1, {"cluster.enable": "true"}).start()
        cluster.add(2, voter=False).start()
        self.succeed("cluster", "add-voter", 2)
        nodes = json.loads(self.succeed("cluster", "status", "-o", "json"))
        self.assertEqual([(node["id"], node["quorum"]) for node in nodes], [(1, "leader"), (2, "voter")])

    def test_quorum_is_recovered_from_one_voter(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", 3)
        values = self.clients.produce("events", numbered("record", 30))
        recover = ["storage", "recover-quorum", "--data-dir", cluster[1].data_directory]
        self.assertNotEqual(run(TIDEMILL, *recover, "--yes").returncode, 0, "the directory is in use")
        for node_id in (2, 3):
            cluster[node_id].kill()
        for node_id in (2, 3):
            cluster[node_id].wipe()
            cluster[node_id].launch()
        self.wait_for_status("quorum")
        cluster[2].wait_for_symptom("recover-quorum")

        for node in cluster:
            node.stop()
        self.assertNotEqual(run(TIDEMILL, *recover).returncode, 0, "--yes is missing")
        succeeded(run(TIDEMILL, *recover, "--yes"))
        # The survivor may have begun to replace a lost voter. That node starts before it can learn of the recovery.
        for node_id in (2, 3):
            cluster[node_id].launch().wait_for_log("joining the cluster")
        cluster[1].launch()
        for node in cluster:
            node.wait_until_ready()
        self.wait_for_status("controller.quorum.voters lists 3 voters, but the quorum has 1")
        for node_id in (2, 3):
            self.succeed("cluster", "add-voter", node_id)
        self.wait_for_status("3 offline partitions")
        self.wait_for_status("elect-unclean --all")
        self.succeed("cluster", "elect-unclean", "--all", "--yes")
        cluster.wait_until_healthy()
        cluster[1].kill()
        eventually(lambda: self.clients.create_topic("later", [[2, 3]]))
        self.clients.require_values("events", values)
