"""A replica with removed segments is copied again. If all replicas lack some, the operator can accept the smallest loss."""

import shutil
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import TopicPartition

from system.cluster.clients import WAIT, results_of
from system.cluster.repair_case import RepairCase
from system.support.checks import eventually, require, require_equal


class MissingSegmentsTest(RepairCase):
    def accept_losses(self, losses: Mapping[int, Sequence[int]]) -> list[str]:
        """Writes five segments, and restarts each replica without some. Returns all values."""
        cluster = self.define(3).start()
        values = self.write_segments(5, list(losses))
        for node in cluster:
            node.stop()
        for node_id, offsets in losses.items():
            self.remove_segments(node_id, offsets)
        for node in cluster:
            node.launch()
        for node in cluster:
            node.wait_until_ready()
        return values

    def wait_for_warning(self, reason: str) -> None:
        eventually(lambda: require(any(reason in node.current_log() for node in self.cluster), "no controller has warned"))

    @pytest.mark.short
    def test_newest_segment_that_every_replica_has_lost(self) -> None:
        values = self.accept_losses({1: [4], 2: [4], 3: [4]})
        self.require_recovered(values[:4])

    def test_replica_with_the_smallest_loss_is_elected(self) -> None:
        values = self.accept_losses({1: [0, 1, 2], 2: [1, 2], 3: [3]})
        self.require_recovered(values[:3] + values[4:])

    def test_replicas_keep_their_logs_while_the_leader_is_down(self) -> None:
        cluster = self.define(3).start()
        values = self.write_segments(5, [3, 1, 2])
        for node in cluster:
            node.pause()
        cluster.kill()
        for node_id, offsets in {1: [0], 2: [0, 1], 3: [0, 1, 2]}.items():
            self.remove_segments(node_id, offsets)
        cluster[1].launch()
        cluster[2].start()
        self.wait_for_status("1 offline partition")
        self.wait_for_warning("broker 3 is not running or cannot open its log")
        cluster.start()
        self.require_recovered(values[1:])

    def make_conflicting_logs(self) -> list[str]:
        """Leaves broker 3 with the first two of five segments, and the others without the second. Returns all values."""
        cluster = self.define(3).start()
        values = self.write_segments(2)
        eventually(self.require_identical_logs)
        cluster[3].stop()
        for number in range(2, 5):
            values += self.clients.produce("events", [f"{number}" + "x" * 600_000])
        cluster.kill()
        for node_id in (1, 2):
            self.remove_segments(node_id, [1])
        for node in cluster:
            node.launch()
        reason = "the complete log on broker 3 may have records that broker 1 has lost"
        self.wait_for_warning(reason)
        self.wait_for_failure(reason, "cluster", "elect-unclean", "events", "--yes")
        return values

    def give_up_logs(self, *node_ids: int) -> None:
        for node_id in node_ids:
            node = self.cluster[node_id]
            node.stop()
            shutil.rmtree(node.data_directory / "events-0")
            node.start()

    def test_complete_log_is_kept_until_the_operator_gives_it_up(self) -> None:
        values = self.make_conflicting_logs()
        self.give_up_logs(3)
        self.require_recovered(values[:1] + values[2:])

    def test_complete_log_is_elected_when_the_longer_ones_are_given_up(self) -> None:
        values = self.make_conflicting_logs()
        self.give_up_logs(1, 2)

        def elect() -> None:
            # The election is automatic if the emptied replicas had not stored a high watermark.
            result = self.cluster.command("cluster", "elect-unclean", "events", "--yes")
            require(result.returncode == 0 or "no offline partition" in result.stderr, result.stderr)

        eventually(elect)
        self.require_recovered(values[:2])

    def test_two_replicas_become_healthy_after_an_accepted_loss(self) -> None:
        values = self.accept_losses({2: [1], 3: [1]})
        self.require_recovered(values[:1] + values[2:])

    def test_loss_of_all_segments_needs_an_unclean_election(self) -> None:
        self.accept_losses({1: range(5), 2: range(5), 3: range(5)})
        self.wait_for_status("1 offline partition")
        eventually(lambda: self.succeed("cluster", "elect-unclean", "events", "--yes"))
        self.require_recovered([])

    def test_transaction_that_loses_its_marker_is_named(self) -> None:
        node = self.define(3).start()[1]
        self.write_segments(0, [1])
        producer = self.clients.producer({"transactional.id": "writer"})
        producer.init_transactions(WAIT)
        # Offsets 0 and 1 are a committed transaction, 2 to 4 an aborted one. Segments begin at 0, 2, 3 and 5.
        for records, end in [(1, producer.commit_transaction), (2, producer.abort_transaction)]:
            producer.begin_transaction()
            for _ in range(records):
                producer.produce("events", "x" * 600_000)
                producer.flush(WAIT)
            end(WAIT)
        eventually(lambda: require_equal(self.clients.values("events"), ["x" * 600_000]))
        later = self.clients.produce("events", ["y" * 600_000])
        node.stop()
        self.remove_segments(1, [3])
        node.start().wait_for_log("that begins at offset 2 may have lost its marker")
        self.assertEqual(node.current_log().count("may have lost its marker"), 1)
        self.assertIn("delete the records before offset 5", node.current_log())
        admin = self.clients.admin()
        eventually(lambda: results_of(admin.delete_records([TopicPartition("events", 0, 5)])))
        self.clients.require_values("events", later)

    def test_marker_in_an_intact_replica_loses_nothing(self) -> None:
        cluster = self.define(3).start()
        values = self.write_segments(3)
        cluster.kill()
        for node_id, offsets in {1: [0], 2: [0], 3: []}.items():
            self.remove_segments(node_id, offsets)
        cluster.start()
        self.require_recovered(values)

    def test_single_replica_gets_followers_after_losses(self) -> None:
        node = self.define(3).start()[1]
        values = self.write_segments(4, [1])
        for offset, accept in [(3, True), (0, False)]:
            node.stop()
            self.remove_segments(1, [offset], accept=accept)
            node.start()
        self.succeed("cluster", "rebalance", "--min-replicas", 3)
        self.require_recovered(values[1:3])

    def test_new_replica_that_loses_segments_is_copied_again(self) -> None:
        cluster = self.define(3).start()
        values = self.write_segments(12, [1])
        with ThreadPoolExecutor() as executor:
            executor.submit(cluster.command, "cluster", "rebalance", "--min-replicas", 3, "--throttle", 1_000_000)
            second_segment = cluster[2].data_directory / "events-0" / f"{1:020}.log"
            eventually(lambda: require(second_segment.exists(), "the copy has not begun"))
            cluster[2].stop()
            self.remove_segments(2, [0], accept=False)
            cluster[2].start()
        self.require_recovered(values)

    def test_removed_segments(self) -> None:
        node = self.define(3).start()[1]
        values = self.write_segments(3)
        for offset, has_marker in [(0, False), (1, False), (2, False), (1, True)]:
            node.stop()
            self.remove_segments(1, [offset], accept=has_marker)
            node.start()
            eventually(self.require_identical_logs)
            self.require_repaired(values)

    def test_oldest_segment_that_every_replica_has_lost(self) -> None:
        cluster = self.define(3).start()
        values = self.write_segments(3)
        for node in cluster:
            node.stop()
            (node.data_directory / "events-0" / f"{0:020}.log").unlink()
        for node in cluster:
            node.launch()
        for node in cluster:
            node.wait_for_symptom("accept-data-loss")
        self.wait_for_status("1 offline partition")
        self.assertFalse(list(cluster.directory.glob("*/data/*-faulty")))
        for node in cluster:
            node.stop()
            (node.data_directory / "events-0" / "accept-data-loss").touch()
        for _ in range(2):
            cluster.start()
            self.clients.require_values("events", values[1:])
            cluster.kill()

    def test_marker_does_not_make_an_incomplete_replica_the_leader(self) -> None:
        cluster = self.define(3).start()
        values = self.write_segments(3)
        for offset in (0, 1):
            for node_id in (3, 2, 1):
                cluster[node_id].stop()
            directory = cluster[1].data_directory / "events-0"
            self.remove_segments(1, [offset])
            cluster[1].launch()
            cluster[3].start()
            cluster[1].wait_for_log("opening with accept-data-loss")
            eventually(lambda marker=directory / "accept-data-loss": require(not marker.exists(), "the log is not open"))
            cluster[1].kill()
            cluster.start()
            eventually(self.require_identical_logs)
            self.require_repaired(values)

    def test_directory_that_is_removed_while_it_is_open(self) -> None:
        node = self.define(3).start()[1]
        values = self.write_segments(1)
        shutil.rmtree(node.data_directory / "events-0")
        values += self.clients.produce("events", ["y" * 600_000])
        eventually(self.require_identical_logs)
        self.require_repaired(values)
