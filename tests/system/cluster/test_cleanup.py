"""Compaction and deletion while a replica is stopped."""

import pytest
from confluent_kafka import TopicPartition

from system.cluster.clients import WAIT, numbered, results_of, text
from system.cluster.cluster_case import ClusterCase
from system.support.checks import eventually, require

COMPACT_EAGERLY = {
    "cleanup.policy": "compact",
    "delete.retention.ms": 0,
    "min.cleanable.dirty.ratio": 0,
    "segment.ms": 100,
}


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
