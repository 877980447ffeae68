"""Each symptom in the recovery table of docs/cluster.md appears in the node's log and in /health/ready."""

import pytest

from system.cluster.clients import numbered
from system.cluster.cluster_case import ClusterCase
from system.cluster.nodes import BROKER, voter_list
from system.support.checks import eventually

OTHER_CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg"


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
                    duplicate.wait_for_symptom("duplicate node.id")
                    self.assertNotIn("READY ", duplicate.current_log())
                finally:
                    duplicate.kill()
                cluster.wait_until_healthy()
                self.assertEqual([partition.leader for partition in self.clients.partitions("events")], [2, 4])
        self.clients.require_values("events", values)

    @pytest.mark.short
    def test_wrong_cluster_id_of_a_new_broker_is_reported(self) -> None:
        cluster = self.define(3).start()
        stranger = cluster.add(4, BROKER, settings={"cluster.id": OTHER_CLUSTER_ID})
        stranger.launch()
        stranger.wait_for_symptom("it has cluster id")
        stranger.wipe()
        stranger.settings.clear()
        cluster.start()

    def test_wrong_cluster_id_of_a_voter_blocks_the_first_start(self) -> None:
        cluster = self.define(3)
        cluster[3].settings["cluster.id"] = OTHER_CLUSTER_ID
        for node in cluster:
            node.launch()
        for node in cluster:
            node.wait_for_symptom("it has cluster id")
        cluster[3].wipe()
        cluster[3].settings.clear()
        cluster.start()

    def test_directory_of_another_cluster_is_rejected(self) -> None:
        node = self.define(1, {"cluster.enable": "true"}).start()[1]
        node.stop()
        node.settings["cluster.id"] = OTHER_CLUSTER_ID
        node.launch()
        self.assertNotEqual(node.wait_for_exit(), 0)
        self.assertIn(OTHER_CLUSTER_ID, node.current_log())

    def test_inconsistent_voter_list_blocks_the_first_start(self) -> None:
        cluster = self.define(3)
        cluster[3].settings["controller.quorum.voters"] = voter_list([cluster[2], cluster[3]])
        for node in cluster:
            node.launch()
        for node in cluster:
            node.wait_for_symptom("inconsistent controller.quorum.voters")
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
            node.wait_for_symptom(cluster[3].controller_address)
            self.assertNotIn("READY ", node.current_log())
            self.assertEqual(node.get("/health/live").status, 200)
        cluster[2].stop()
        cluster.start()

    def test_missing_quorum_is_reported_with_each_voter(self) -> None:
        cluster = self.define(3).start()
        cluster[2].kill()
        cluster[3].kill()
        cluster[1].wait_for_symptom("no quorum", cluster[2].controller_address, cluster[3].controller_address)
        self.fail_with("quorum", "cluster", "status")
        cluster[2].start()
        eventually(cluster[1].require_ready)
