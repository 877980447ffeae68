"""Adding and removing brokers, and the placement of replicas."""

import time
from collections import Counter

import pytest

from system.cluster.clients import BackgroundProducer, numbered
from system.cluster.cluster_case import ClusterCase
from system.cluster.nodes import BROKER, CONTROLLER
from system.support.checks import eventually, require
from system.support.commands import succeeded
from system.support.files import TIDEMILL
from system.support.servers import Server

PARTITION_BYTES = 6_000_000
THROTTLE_IS_SET = r"throttled\.rate +[0-9]{1,9} "


class RebalanceTest(ClusterCase):
    def replica_counts(self, topic: str) -> dict[int, int]:
        return dict(Counter(replica for partition in self.clients.partitions(topic) for replica in partition.replicas))

    @pytest.mark.short
    def test_broker_is_added_and_decommissioned_during_writes(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", 8)
        before = self.clients.partitions("events")
        cluster.add(4, BROKER)
        cluster.start()
        self.assertIn("events", self.succeed("cluster", "rebalance", "--dry-run"))
        self.assertEqual(self.clients.partitions("events"), before)

        with BackgroundProducer(self.clients, "events") as producer:
            producer.wait_for_progress()
            self.succeed("cluster", "rebalance")
            self.assertEqual(self.replica_counts("events"), dict.fromkeys([1, 2, 3, 4], 6))
            leaders = Counter(partition.leader for partition in self.clients.partitions("events"))
            self.assertEqual(leaders, dict.fromkeys([1, 2, 3, 4], 2))
            self.assertNotIn("events", self.succeed("cluster", "rebalance", "--dry-run"))

            self.assertIn("events", self.succeed("cluster", "decommission", 4, "--dry-run"))
            self.clients.create_topic("after-dry-run", 4, replicas=1)
            self.assertEqual(self.replica_counts("after-dry-run"), dict.fromkeys([1, 2, 3, 4], 1))

            self.succeed("cluster", "decommission", 4)
            self.assertEqual(self.replica_counts("events"), dict.fromkeys([1, 2, 3], 8))
            self.clients.create_topic("after-decommission", 4)
            self.assertNotIn(4, self.replica_counts("after-decommission"))
            eventually(lambda: require(not list(cluster[4].data_directory.glob("events-*")), "replicas remain on disk"))
            cluster[4].stop()
            producer.wait_for_progress()
        cluster.wait_until_healthy()
        self.clients.require_values("events", producer.acknowledged)

    def test_dead_broker_is_decommissioned(self) -> None:
        cluster = self.define(3)
        cluster.add(4, BROKER)
        cluster.start()
        self.clients.create_topic("events", 4)
        values = self.clients.produce("events", numbered("record", 40))
        cluster[4].kill()
        self.wait_for_status("fenced")
        self.succeed("cluster", "decommission", 4)
        cluster.wait_until_healthy()
        self.clients.wait_for_partitions("events", lambda partition: partition.isr == [1, 2, 3])
        self.clients.require_values("events", values)

    def test_impossible_requests_change_nothing(self) -> None:
        self.define(3).start()
        self.clients.create_topic("events", 3)
        before = self.clients.partitions("events")
        self.fail_with("not registered", "cluster", "decommission", 9)
        self.fail_with("needs 3 replicas", "cluster", "decommission", 3)
        self.fail_with("needs 4 replicas", "cluster", "rebalance", "--min-replicas", 4)
        self.assertEqual(self.clients.partitions("events"), before)
        self.clients.create_topic("later", 3, replicas=3)

    def start_with_one_large_partition(self) -> list[str]:
        """Starts brokers 1 and 2, writes PARTITION_BYTES to broker 2, and returns the values."""
        cluster = self.define(1, {"cluster.enable": "true"})
        cluster.add(2, BROKER)
        cluster.start()
        self.clients.create_topic("events", [[2]])
        values = [value.ljust(10_000) for value in numbered("record", PARTITION_BYTES // 10_000)]
        return self.clients.produce("events", values)

    def require_no_throttle(self) -> None:
        self.assertNotRegex(self.succeed("config", "get", "--broker", 1), THROTTLE_IS_SET)

    def test_throttle_limits_a_move_and_is_removed_afterwards(self) -> None:
        values = self.start_with_one_large_partition()
        seconds = 5
        start = time.monotonic()
        result = self.cluster.command("cluster", "decommission", 2, "--throttle", PARTITION_BYTES // seconds)
        self.assertGreater(time.monotonic() - start, seconds / 2)
        succeeded(result)
        self.assertRegex(result.stderr, "0 of 1 partitions moved, [1-9][0-9,]* bytes to copy")
        self.require_no_throttle()
        self.cluster[2].stop()
        self.clients.require_values("events", values)

    def test_move_outlives_its_command_and_is_cancelled(self) -> None:
        values = self.start_with_one_large_partition()
        arguments = ["cluster", "rebalance", "--min-replicas", 2, "--throttle", 10_000, "-b", self.cluster.bootstrap]
        with Server("rebalance", [TIDEMILL, *arguments], self.cluster.directory).launch():
            self.clients.wait_for_partitions("events", lambda partition: len(partition.replicas) == 2)
        self.assertRegex(self.succeed("config", "get", "--broker", 1), THROTTLE_IS_SET)
        self.succeed("cluster", "rebalance", "--cancel")
        self.clients.wait_for_partitions("events", lambda partition: partition.replicas == [2])
        self.require_no_throttle()
        self.clients.require_values("events", values)

    def test_new_broker_gets_replicas_automatically(self) -> None:
        settings = {"auto.partition.rebalance.enable": "true", "leader.imbalance.check.interval.seconds": 1}
        cluster = self.define(3, settings).start()
        self.clients.create_topic("events", 24)
        values = self.clients.produce("events", numbered("record", 200))
        cluster.add(4, BROKER).start()

        def require_balance() -> None:
            counts = self.replica_counts("events")
            require(counts == dict.fromkeys([1, 2, 3, 4], 18), counts)

        eventually(require_balance)
        cluster.wait_until_healthy()
        self.clients.require_values("events", values)

    def test_replicas_span_racks_after_creation_and_rebalance(self) -> None:
        racks = {1: "a", 2: "a", 3: "b", 4: "b", 5: "a"}
        cluster = self.define(0)
        cluster.add(10, CONTROLLER)
        for node_id in range(1, 5):
            cluster.add(node_id, BROKER, settings={"broker.rack": racks[node_id]})
        cluster.start()

        def require_both_racks() -> None:
            for partition in self.clients.partitions("events"):
                self.assertCountEqual([racks[replica] for replica in partition.replicas], "ab", partition)

        self.clients.create_topic("events", 12, replicas=2)
        require_both_racks()
        cluster.add(5, BROKER, settings={"broker.rack": racks[5]}).start()
        self.succeed("cluster", "rebalance")
        self.assertEqual(self.replica_counts("events"), {1: 4, 2: 4, 3: 6, 4: 6, 5: 4})
        require_both_racks()
        self.succeed("cluster", "decommission", 4)
        self.assertEqual(self.replica_counts("events")[3], 12)
        require_both_racks()
