"""Each symptom in the recovery table of docs/cluster.md appears in the node's log and in /health/ready."""

from checks import require
from clients import numbered
from cluster_case import ClusterCase
from nodes import BROKER, Node, voter_list, wait_until

OTHER_CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg"


def wait_for_symptom(node: Node, *messages: str) -> None:
    def require_symptom() -> None:
        response = node.get("/health/ready")
        for message in messages:
            require(response.status == 503 and message in response.body, f"no {message!r} in {response}")
            require(message in node.log(), f"no {message!r} in the log{node.log_tail()}")

    wait_until(require_symptom)


class MisconfigurationTest(ClusterCase):
    def test_duplicate_node_id_is_reported_and_the_original_keeps_working(self) -> None:
        cluster = self.define(3)
        cluster.add(4, BROKER)
        cluster.start()
        self.clients.create_topic("events", [[2, 1, 3], [4, 1, 3]])
        values = self.clients.produce("events", numbered("record", 10))
        for original in (cluster[2], cluster[4]):
            with self.subTest(original.roles):
                duplicate = cluster.add(original.id, original.roles, voter=False)
                duplicate.launch()
                try:
                    wait_for_symptom(duplicate, "duplicate node.id")
                    self.assertNotIn("READY ", duplicate.log())
                finally:
                    duplicate.kill()
                cluster.wait_until_healthy()
                self.assertEqual([partition.leader for partition in self.clients.partitions("events")], [2, 4])
        self.clients.require_values("events", values)

    def test_wrong_cluster_id_of_a_new_broker_is_reported(self) -> None:
        cluster = self.define(3).start()
        stranger = cluster.add(4, BROKER, settings={"cluster.id": OTHER_CLUSTER_ID})
        stranger.launch()
        wait_for_symptom(stranger, "it has cluster id")
        stranger.wipe()
        stranger.settings.clear()
        cluster.start()

    def test_wrong_cluster_id_of_a_voter_blocks_the_first_start(self) -> None:
        cluster = self.define(3)
        cluster[3].settings["cluster.id"] = OTHER_CLUSTER_ID
        for node in cluster:
            node.launch()
        for node in cluster:
            wait_for_symptom(node, "it has cluster id")
        cluster[3].wipe()
        cluster[3].settings.clear()
        cluster.start()

    def test_directory_of_another_cluster_is_rejected(self) -> None:
        node = self.define(1, {"cluster.enable": "true"}).start()[1]
        node.stop()
        node.settings["cluster.id"] = OTHER_CLUSTER_ID
        node.launch()
        wait_until(lambda: require(not node.is_running, f"still running{node.log_tail()}"))
        self.assertNotEqual(node.process.returncode, 0)
        self.assertIn(OTHER_CLUSTER_ID, node.log())

    def test_inconsistent_voter_list_blocks_the_first_start(self) -> None:
        cluster = self.define(3)
        cluster[3].settings["controller.quorum.voters"] = voter_list([cluster[2], cluster[3]])
        for node in cluster:
            node.launch()
        for node in cluster:
            wait_for_symptom(node, "inconsistent controller.quorum.voters")
        cluster[3].kill()
        cluster[3].settings.clear()
        cluster.start()

    def test_inconsistent_voter_list_is_a_warning_after_the_first_start(self) -> None:
        cluster = self.define(3).start()
        node = cluster[3]
        node.stop()
        node.settings["controller.quorum.voters"] = voter_list([cluster[2], node])
        cluster.start()
        node.wait_for_log("inconsistent controller.quorum.voters")

    def test_first_start_waits_for_every_voter(self) -> None:
        cluster = self.define(3)
        for node_id in (1, 2):
            cluster[node_id].launch()
        for node in cluster.live_nodes:
            wait_for_symptom(node, cluster[3].controller_address)
            self.assertNotIn("READY ", node.log())
            self.assertEqual(node.get("/health/live").status, 200)
        cluster[2].stop()
        cluster.start()

    def test_missing_quorum_is_reported_with_each_voter(self) -> None:
        cluster = self.define(3).start()
        cluster[2].kill()
        cluster[3].kill()
        wait_for_symptom(cluster[1], "no quorum", cluster[2].controller_address, cluster[3].controller_address)
        self.fail_with("quorum", "cluster", "status")
        cluster[2].start()
        wait_until(cluster[1].require_ready)
