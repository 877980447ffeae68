"""Each kind of storage failure on one node moves its partitions, is reported, and ends without a restart."""

import json
import os
import resource
import shutil
import signal
import time
from pathlib import Path

import pytest

from system.cluster.clients import BackgroundProducer, numbered
from system.cluster.disks import fill_disk
from system.cluster.nodes import Node, Settings
from system.cluster.repair_case import RepairCase
from system.support.checks import eventually, require, require_equal
from system.support.commands import output_of
from system.support.files import TIDEMILL

ACTIVE_CONTROLLER = "kafka_controller_kafkacontroller_activecontrollercount"
ON_SMALL_DISK = 'mkdir -p "$KAFKA_LOG_DIRS" && mount -t tmpfs -o size=24m tmpfs "$KAFKA_LOG_DIRS" && exec "$0" broker'


def fill_own_disk(node: Node) -> Path:
    """Fills a file system that exists only in the node's mount namespace."""
    return fill_disk(Path(f"/proc/{node.process.pid}/root{node.data_directory}"))


def flip_byte(segment: Path, position: int) -> None:
    with segment.open("r+b") as file:
        file.seek(position)
        (byte,) = file.read(1)
        file.seek(position)
        file.write(bytes([byte ^ 0xFF]))


class DiskFaultTest(RepairCase):
    def start_on_small_disks(self) -> None:
        for node in self.define(3):
            node.command = ["unshare", "--map-root-user", "--mount", "sh", "-c", ON_SMALL_DISK, TIDEMILL]
        self.cluster.start()

    def start_with_sync_faults(self, settings: Settings) -> None:
        """A node's syncs depend on the files `hang`, `slow` and `fail` in its directory; see sync_faults.c."""
        cluster = self.define(3, settings)
        library = cluster.directory / "sync_faults.so"
        source = Path(__file__).with_name("sync_faults.c")
        output_of("cc", "-std=c23", "-shared", "-fPIC", "-Wall", "-Werror", "-o", library, source)
        for node in cluster:
            node.command = ["env", f"LD_PRELOAD={library}", f"SYNC_FAULTS={node.directory}", *node.command]
        cluster.start()

    def active_controller(self) -> Node:
        rows = json.loads(self.succeed("cluster", "status", "-o", "json"))
        return self.cluster[next(row["id"] for row in rows if row["quorum"] == "leader")]

    def create_led_by(self, node: Node, topic: str = "events") -> None:
        self.clients.create_topic(topic, [[node.id, *(other.id for other in self.cluster if other is not node)]])

    def wait_until_replaced(self, node: Node, topic: str = "events") -> None:
        self.clients.wait_for_partitions(topic, lambda partition: partition.leader and node.id not in partition.isr)

    @pytest.mark.short
    def test_full_disk_of_the_active_controller(self) -> None:
        self.start_on_small_disks()
        node = self.active_controller()
        self.create_led_by(node)
        with BackgroundProducer(self.clients, "events") as producer:
            producer.wait_for_progress()
            filler = fill_own_disk(node)
            node.wait_for_symptom("is full")
            self.assertEqual(node.metric("tidemill_log_dir_full"), 1)
            self.wait_until_replaced(node)
            producer.wait_for_progress()
            self.create_led_by(node, "later")
            self.clients.produce("later", numbered("record", 5))
            filler.unlink()
        self.require_repaired(producer.acknowledged)

    def test_node_joins_after_a_restart_on_a_full_disk(self) -> None:
        cluster = self.define(3)
        node = cluster[3]
        # The loop keeps the file system while the broker restarts.
        script = ON_SMALL_DISK.replace('exec "$0" broker', 'for run in 1 2; do setpriv --pdeathsig KILL "$0" broker; done')
        node.command = ["unshare", "--map-root-user", "--mount", "sh", "-c", script, TIDEMILL]
        cluster.start()
        fill_own_disk(node)
        node.wait_for_symptom("is full")
        pid = node.process.pid
        os.kill(int(Path(f"/proc/{pid}/task/{pid}/children").read_text()), signal.SIGKILL)
        eventually(lambda: require_equal(node.log().count("READY"), 2))
        # Without the count, a backup from the previous run would pass for a current directory.
        self.assertNotIn("cannot count this start", node.log())

    def test_deleting_a_topic_ends_a_full_disk_on_every_node(self) -> None:
        self.start_on_small_disks()
        # The last disk to fill is the leader's. A new leader could hide the latest records while it is alone.
        self.create_led_by(self.cluster[3])
        self.clients.create_topic("large", 1)
        values = self.clients.produce("events", numbered("before", 10))
        self.clients.produce("large", [f"{number}" + "x" * 500_000 for number in range(20)])
        for node in self.cluster:
            fill_own_disk(node)
            node.wait_for_symptom("is full")
            if node.id != 3:
                self.wait_until_replaced(node)
        self.clients.require_values("events", values)
        self.succeed("topic", "delete", "large")
        self.cluster.wait_until_healthy()
        values += self.clients.produce("events", numbered("after", 10))
        self.clients.require_values("events", values)

    def test_failing_appends(self) -> None:
        cluster = self.define(3)
        node = cluster[1]
        node.command = ["sh", "-c", 'trap "" XFSZ; exec "$0" broker', TIDEMILL]
        cluster.start()
        self.create_led_by(node)
        values = self.clients.produce("events", ["x" * 500_000])
        # Only the segment is above this limit on the size of a file.
        resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (400_000, resource.RLIM_INFINITY))
        values += self.clients.produce("events", numbered("record", 10))
        self.wait_until_replaced(node)
        node.wait_for_symptom("File too large")
        resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
        self.require_repaired(values)

    def test_replica_that_cannot_be_created(self) -> None:
        node = self.define(3).start()[1]
        obstacle = node.data_directory / "events-0"
        obstacle.touch()
        self.create_led_by(node)
        values = self.clients.produce("events", numbered("record", 10))
        node.wait_for_symptom("cannot open partition 0 of topic events")
        obstacle.unlink()
        self.require_repaired(values)

    def test_replica_that_cannot_be_created_does_not_block_an_election(self) -> None:
        cluster = self.define(3).start()
        (cluster[3].data_directory / "events-0").touch()
        self.create_led_by(cluster[1])
        values = self.clients.produce("events", numbered("record", 10))
        self.wait_until_replaced(cluster[3])
        for node_id in (1, 2):
            cluster[node_id].kill()
        for node_id in (1, 2):
            cluster[node_id].launch()
        self.clients.require_values("events", values)

    def restart_with_unreadable_log(self, node: Node) -> Path:
        """Returns the directory of the log."""
        node.stop()
        marker = node.data_directory / "events-0" / "partition.metadata"
        marker.rename(marker.with_name("saved"))
        marker.mkdir()
        node.start()
        node.wait_for_symptom("cannot open partition 0 of topic events")
        return marker.parent

    @pytest.mark.short
    def test_unreadable_replica_does_not_replace_the_readable_one(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", [[1, 3]])
        values = self.clients.produce("events", numbered("record", 10))
        directory = self.restart_with_unreadable_log(cluster[3])
        cluster[1].stop()
        shutil.rmtree(directory)
        cluster[1].start()
        self.require_repaired(values)

    def test_only_replica_is_offline_while_it_is_unreadable(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", [[3]])
        values = self.clients.produce("events", numbered("record", 10))
        directory = self.restart_with_unreadable_log(cluster[3])
        self.wait_for_status("1 offline partition")
        (directory / "partition.metadata").rmdir()
        (directory / "saved").rename(directory / "partition.metadata")
        self.clients.require_values("events", values)

        # The loss of the directory is still noticed after a run in which the log was never open.
        self.restart_with_unreadable_log(cluster[3])
        cluster[3].stop()
        cluster[3].start()
        shutil.rmtree(directory)
        cluster[3].wait_for_log("repairing a replica")
        eventually(cluster[3].require_ready)
        self.wait_for_status("1 offline partition")
        eventually(lambda: self.succeed("cluster", "elect-unclean", "events", "--yes"))

    @pytest.mark.short
    def test_hanging_disk_of_the_active_controller(self) -> None:
        self.start_with_sync_faults({"log.flush.before.ack": "all"})
        node = self.active_controller()
        self.create_led_by(node)
        with BackgroundProducer(self.clients, "events") as producer:
            producer.wait_for_progress()
            (node.directory / "hang").touch()
            eventually(lambda: require("does not respond" in node.get("/health/ready").expect(503).text, "no symptom"))
            self.assertEqual(node.metric("tidemill_log_dir_hanging"), 1)
            self.assertEqual(node.metric(ACTIVE_CONTROLLER), 0)
            self.assertIn("has not responded", node.current_log())
            producer.wait_for_progress()
            self.wait_until_replaced(node)
            (node.directory / "hang").unlink()
        self.require_repaired(producer.acknowledged)

    def test_slow_disks_do_not_fail_the_creation_of_many_partitions(self) -> None:
        self.start_with_sync_faults({})
        for node in self.cluster:
            (node.directory / "slow").touch()
        began = time.monotonic()
        self.clients.create_topic("events", 500)
        self.assertGreater(time.monotonic() - began, 8, "the disks must outlast the limit of a metadata change")
        for node in self.cluster:
            (node.directory / "slow").unlink()
        self.clients.require_values("events", self.clients.produce("events", numbered("record", 10)))

    def test_failed_sync_of_a_partition(self) -> None:
        self.start_with_sync_faults({"log.flush.before.ack": "all"})
        node = self.cluster[1]
        self.create_led_by(node)
        values = self.clients.produce("events", numbered("before", 10))
        (node.directory / "fail").write_text("events-0")
        values += self.clients.produce("events", numbered("after", 10))
        self.wait_until_replaced(node)
        node.wait_for_symptom("Input/output error")
        (node.directory / "fail").unlink()
        self.require_repaired(values)

    def test_failed_sync_of_the_active_controller(self) -> None:
        self.start_with_sync_faults({})
        node = self.active_controller()
        (node.directory / "fail").write_text("metadata-quorum")
        self.clients.create_topic("events", 1)
        node.wait_for_symptom("this voter has stopped")
        self.assertEqual(node.metric("tidemill_quorum_voter_stopped"), 1)
        eventually(lambda: require_equal([other.metric(ACTIVE_CONTROLLER) for other in self.cluster].count(1), 1))
        self.assertEqual(node.metric(ACTIVE_CONTROLLER), 0)

    @pytest.mark.short
    def test_corruption_that_the_scrub_finds(self) -> None:
        cluster = self.define(3, {"log.scrub.interval.ms": 200}).start()
        self.create_led_by(cluster[1])
        values = self.clients.produce("events", numbered("record", 50))
        for node in (cluster[1], cluster[3]):
            flip_byte(node.data_directory / "events-0" / f"{0:020}.log", 100)
            node.wait_for_log("a stored batch is corrupt")
            eventually(self.require_identical_logs)
            self.assertEqual(node.metric("tidemill_log_damaged_batches"), 0)
        self.require_repaired(values)

    def test_corrupt_replicas_stay_while_writes_need_them(self) -> None:
        cluster = self.define(3, {"log.scrub.interval.ms": 200}).start()
        self.clients.create_topic("events", [[1, 2]])
        self.clients.produce("events", ["x" * 1000])
        self.clients.produce("events", ["y" * 1000])
        for node_id, position in [(1, 500), (2, 1500)]:
            flip_byte(cluster[node_id].data_directory / "events-0" / f"{0:020}.log", position)
        for node_id in (1, 2):
            cluster[node_id].wait_for_log("a stored batch is corrupt")
            cluster[node_id].wait_for_log("replicas have stepped down")
            self.assertIn("corrupt records", cluster[node_id].get("/health/ready").text)
        self.clients.produce("events", ["later"])
        self.assertCountEqual(self.clients.partitions("events")[0].isr, [1, 2])

    def test_corruption_that_prevents_opening_the_log(self) -> None:
        node = self.define(3).start()[1]
        self.create_led_by(node)
        values = self.clients.produce("events", numbered("record", 50))
        node.stop()
        (node.data_directory / "events-0" / "tidemill-checkpoint").write_text("garbage")
        node.start()
        eventually(self.require_identical_logs)
        self.require_repaired(values)

    def test_segment_that_cannot_be_read(self) -> None:
        node = self.define(3).start()[1]
        self.create_led_by(node)
        values = self.clients.produce("events", numbered("record", 50))
        (node.data_directory / "events-0" / f"{0:020}.log").write_bytes(b"")
        self.clients.require_values("events", values)
        eventually(self.require_identical_logs)
        self.require_repaired(values)
