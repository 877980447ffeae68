"""Compaction and deletion while a replica is stopped, or before it is restored from a backup."""

import pytest
from confluent_kafka import TopicPartition

from system.cluster.clients import WAIT, numbered, results_of, text
from system.cluster.cluster_case import ClusterCase
from system.cluster.nodes import Node
from system.support.checks import eventually, require

COMPACT_EAGERLY = {
    "cleanup.policy": "compact",
    "delete.retention.ms": 0,
    "min.cleanable.dirty.ratio": 0,
    "segment.ms": 100,
}


def has_bytes(node: Node, content: bytes) -> bool:
    try:
        return any(content in segment.read_bytes() for segment in node.data_directory.glob("table-0/*.log"))
    except FileNotFoundError:
        return True


class CleanupTest(ClusterCase):
    def compact_until_removed(self, key: str, value: str | None) -> None:
        def require_removed() -> None:
            # Only closed segments are compacted, and a write closes the active one.
            self.clients.produce_records("table", [("filler", "filler")])
            require((key, value) not in self.table(), f"{key}={value} is still in the log")

        eventually(require_removed)

    def table(self) -> list[tuple[str, str | None]]:
        messages = self.clients.read("table")
        return [(text(message.key()), text(message.value())) for message in messages]

    def test_tombstone_stays_until_a_stopped_replica_has_copied_it(self) -> None:
        cluster = self.define(3, {"log.cleaner.backoff.ms": 100}).start()
        self.clients.create_topic("table", [[3, 1, 2]], config=COMPACT_EAGERLY)
        self.clients.produce_records("table", [("deleted", "old"), ("kept", "old")])
        cluster[3].stop()
        self.clients.produce_records("table", [("deleted", None)])
        self.compact_until_removed("deleted", "old")
        # Two further passes of the cleaner would remove an expired tombstone.
        for value in ("first", "second"):
            self.clients.produce_records("table", [("probe", value), ("probe", "latest")])
            self.compact_until_removed("probe", value)
        self.assertIn(("deleted", None), self.table())

        cluster.start()
        self.compact_until_removed("deleted", None)
        self.clients.elect_preferred_leader("table")
        latest = {key: value for key, value in dict(self.table()).items() if value is not None}
        self.assertEqual(latest, {"kept": "old", "probe": "latest", "filler": "filler"})

    def require_key_gone_everywhere(self) -> None:
        self.clients.produce_records("table", [("filler", "filler")])
        require(not any(has_bytes(node, b"deleted") for node in self.cluster), "the key is still stored")

    def require_no_deleted_key_after_restore(self, is_running: bool) -> None:
        cluster = self.define(3, {"log.cleaner.backoff.ms": 100}).start()
        self.clients.create_topic("table", [[2, 1, 3]], config=COMPACT_EAGERLY)
        self.clients.produce_records("table", [("deleted", "old"), ("kept", "old")])
        if is_running:
            cluster[2].pause()
            backup = cluster[2].back_up()
            cluster[2].resume()
        else:
            cluster[2].stop()
            backup = cluster[2].back_up()
        cluster.start()
        self.clients.create_topic("later", 1)
        self.clients.produce_records("table", [("deleted", None)])
        self.compact_until_removed("deleted", "old")
        self.compact_until_removed("deleted", None)
        # Every replica must have compacted, whichever leads next.
        eventually(self.require_key_gone_everywhere)

        cluster[2].restore(backup)
        cluster.start()
        self.clients.elect_preferred_leader("table")
        self.assertEqual(dict(self.table()), {"kept": "old", "filler": "filler"})
        # The restored voter counts again, and Raft has survived on the others.
        cluster[3].stop()
        self.clients.create_topic("last", [[1, 2]])

    @pytest.mark.short
    def test_restored_backup_does_not_bring_a_deleted_key_back(self) -> None:
        self.require_no_deleted_key_after_restore(is_running=False)
        self.assertIn("older than the broker's last registration", self.cluster[2].current_log())

    def test_reverted_volume_snapshot_does_not_bring_a_deleted_key_back(self) -> None:
        self.require_no_deleted_key_after_restore(is_running=True)

    def test_deleted_records_do_not_return_with_a_stopped_replica(self) -> None:
        cluster = self.define(3).start()
        topics = {"within-log": 5, "past-log-end": 15}
        for topic in topics:
            self.clients.create_topic(topic, [[3, 1, 2]])
        values = numbered("record", 20)
        for topic in topics:
            self.clients.produce(topic, values[:10])
        cluster[3].stop()
        admin = self.clients.admin()
        for topic, offset in topics.items():
            self.clients.produce(topic, values[10:])
            (result,) = results_of(admin.delete_records([TopicPartition(topic, 0, offset)], request_timeout=WAIT))
            self.assertEqual(result.low_watermark, offset)

        cluster.start()
        for topic, offset in topics.items():
            self.clients.elect_preferred_leader(topic)
            self.assertEqual(self.clients.values(topic), values[offset:])

    @pytest.mark.short
    def test_recreated_topic_has_no_records_from_a_stopped_replica(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", [[3, 1, 2]])
        self.clients.produce("events", numbered("old", 20))
        cluster[3].stop()
        self.succeed("topic", "delete", "events")
        self.clients.create_topic("events", [[3, 1, 2]])
        values = self.clients.produce("events", numbered("new", 5))
        cluster.start()
        self.clients.elect_preferred_leader("events")
        self.assertEqual(self.clients.values("events"), values)
