"""Lost disks, lost machines and offline partitions."""

import shutil

import pytest

from system.cluster.clients import numbered
from system.cluster.cluster_case import ClusterCase
from system.cluster.nodes import BROKER, CONTROLLER
from system.support.ports import free_port


class RecoveryTest(ClusterCase):
    @pytest.mark.short
    def test_replacing_every_disk_in_turn_loses_nothing(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", 3)
        values = self.clients.produce("events", numbered("record", 60))
        self.clients.consume_in_group("events", "readers", len(values))
        offsets = self.clients.committed_offsets("readers")
        for node in cluster:
            node.wipe()
            cluster.start()
        self.clients.require_values("events", values)
        self.assertEqual(self.clients.committed_offsets("readers"), offsets)

    def test_machine_is_replaced_at_a_new_address(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", 3)
        values = self.clients.produce("events", numbered("record", 60))
        replacement = cluster[3]
        replacement.wipe()
        replacement.port = free_port()
        replacement.controller_port = free_port()
        replacement.launch()
        for node_id in (1, 2):
            cluster[node_id].stop()
            cluster[node_id].start()
        cluster.wait_until_healthy()
        cluster[1].kill()
        values += self.clients.produce("events", numbered("later", 60))
        self.clients.require_values("events", values)

    def test_crash_of_all_nodes_with_one_lost_disk_loses_nothing(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", 3)
        values = self.clients.produce("events", numbered("record", 60))
        cluster.kill()
        cluster[3].wipe()
        cluster.start()
        self.clients.require_values("events", values)

    def test_removed_partition_directory_is_copied_again(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", [[1, 2, 3]])
        values = self.clients.produce("events", numbered("record", 30))
        cluster[1].stop()
        shutil.rmtree(cluster[1].data_directory / "events-0")
        cluster.start()
        self.clients.elect_preferred_leader("events")
        self.clients.require_values("events", values)

    def start_two_brokers(self) -> None:
        cluster = self.define(0, {"default.replication.factor": 2})
        cluster.add(10, CONTROLLER)
        cluster.add(1, BROKER)
        cluster.add(2, BROKER)
        cluster.start()

    def test_stale_replica_leads_only_after_an_unclean_election(self) -> None:
        self.start_two_brokers()
        self.clients.create_topic("events", [[1, 2]])
        kept = self.clients.produce("events", numbered("kept", 10))
        self.cluster[2].stop()
        self.clients.produce("events", numbered("lost", 10))
        self.cluster[1].kill()
        self.cluster[2].start()
        self.wait_for_status("offline")
        self.fail_with("--yes", "cluster", "elect-unclean", "events")
        self.assertIsNone(self.clients.partitions("events")[0].leader)

        self.succeed("cluster", "elect-unclean", "events", "--yes")
        kept += self.clients.produce("events", numbered("later", 5))
        # The former leader truncates the records that the new one does not have.
        self.cluster.start()
        self.clients.elect_preferred_leader("events")
        self.clients.require_values("events", kept)

    def test_topic_that_enables_unclean_elections_recovers_by_itself(self) -> None:
        self.start_two_brokers()
        self.clients.create_topic("available", [[1, 2]], config={"unclean.leader.election.enable": "true"})
        self.clients.create_topic("consistent", [[1, 2]])
        kept = self.clients.produce("available", numbered("kept", 10))
        self.cluster[2].stop()
        self.clients.produce("available", numbered("lost", 10))
        self.cluster[1].kill()
        self.cluster[2].start()
        self.clients.wait_for_partitions("available", lambda partition: partition.leader == 2)
        self.clients.require_values("available", kept)
        self.wait_for_status("1 offline partition: consistent-0")

    def test_only_replica_stays_offline_after_a_lost_disk_until_an_unclean_election(self) -> None:
        self.start_two_brokers()
        self.clients.create_topic("events", [[1]])
        self.clients.produce("events", numbered("lost", 10))
        self.cluster[1].wipe()
        self.cluster[1].launch()
        self.cluster[1].wait_until_ready()
        self.wait_for_status("offline")
        self.succeed("cluster", "elect-unclean", "events", "--yes")
        values = self.clients.produce("events", numbered("later", 5))
        self.clients.require_values("events", values)
