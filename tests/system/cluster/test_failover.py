"""Records, offsets and transactions when nodes with default settings crash, pause or restart."""

import json

from confluent_kafka import TopicPartition
from confluent_kafka.admin import ConfigResource

from system.cluster.clients import WAIT, BackgroundProducer, numbered, poll_values, results_of
from system.cluster.cluster_case import ClusterCase
from system.support.checks import eventually, require, require_records

ONE_PARTITION_EACH = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}


class FailoverTest(ClusterCase):
    def test_default_settings_replicate_all_topics(self) -> None:
        cluster = self.define(3)
        cluster.settings.clear()
        cluster.start()
        values = self.clients.produce("automatic", numbered("record", 5))
        require_records(self.clients.consume_in_group("automatic", "readers", 5), values)
        self.clients.producer({"transactional.id": "writer"}).init_transactions(WAIT)
        for topic in ("automatic", "__consumer_offsets", "__transaction_state"):
            self.clients.wait_for_partitions(topic, lambda partition: partition.isr == [1, 2, 3])
        admin = self.clients.admin()
        (config,) = results_of(admin.describe_configs([ConfigResource("topic", "automatic")]))
        self.assertEqual(config["min.insync.replicas"].value, "2")

    def test_killing_each_node_in_turn_loses_no_record(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", 3)
        with BackgroundProducer(self.clients, "events") as producer:
            for node in cluster:
                producer.wait_for_progress()
                node.kill()
                others = [other.id for other in cluster.live_nodes]
                self.clients.wait_for_partitions("events", lambda partition, others=others: partition.isr == others)
                producer.wait_for_progress()
                self.fail_with("fenced", "cluster", "status")
                cluster.start()
        self.clients.require_values("events", producer.acknowledged)

    def test_rolling_restart_loses_no_record_and_restores_preferred_leaders(self) -> None:
        # A crashed node would hold its partitions for this long, so a shorter latency proves the handover.
        session_timeout = 20
        settings = {"broker.session.timeout.ms": session_timeout * 1000, "leader.imbalance.check.interval.seconds": 1}
        cluster = self.define(3, settings).start()
        self.clients.create_topic("events", 3)
        with BackgroundProducer(self.clients, "events") as producer:
            for node in cluster:
                producer.wait_for_progress()
                node.stop()
                producer.wait_for_progress()
                cluster.start()
        self.assertLess(producer.longest_latency, session_timeout / 2)
        self.clients.wait_for_partitions("events", lambda partition: partition.leader == partition.replicas[0])
        self.clients.require_values("events", producer.acknowledged)

    def test_group_resumes_from_its_offsets_after_the_coordinator_is_killed(self) -> None:
        cluster = self.define(3, ONE_PARTITION_EACH).start()
        self.clients.create_topic("events", 3)
        values = self.clients.produce("events", numbered("record", 60))
        first = self.clients.consume_in_group("events", "readers", 25)
        cluster[self.clients.partitions("__consumer_offsets")[0].leader].kill()
        require_records(first + self.clients.consume_in_group("events", "readers", 35), values)

    def test_open_transaction_commits_after_the_coordinator_is_killed(self) -> None:
        cluster = self.define(3, ONE_PARTITION_EACH).start()
        self.clients.create_topic("events", 3)
        producer = self.clients.producer({"transactional.id": "writer"})
        producer.init_transactions(WAIT)
        producer.begin_transaction()
        values = numbered("record", 30)
        for value in values:
            producer.produce("events", value, value)
        self.assertEqual(producer.flush(WAIT), 0)
        cluster[self.clients.partitions("__transaction_state")[0].leader].kill()
        self.assertEqual(self.clients.values("events"), [])
        producer.commit_transaction(WAIT)
        eventually(lambda: self.clients.require_values("events", values))

    def test_killing_all_nodes_loses_no_record(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", 3)
        values = self.clients.produce("events", numbered("before", 60))
        cluster.kill()
        cluster.start()
        values += self.clients.produce("events", numbered("after", 60))
        self.clients.require_values("events", values)

    def test_minority_acknowledges_no_write(self) -> None:
        # The leader tries to shrink the ISR while the record is waiting.
        cluster = self.define(3, {"replica.lag.time.max.ms": 2000}).start()
        self.clients.create_topic("events", [[1, 2, 3]])
        self.clients.produce("events", ["before"])
        cluster[2].kill()
        cluster[3].pause()
        # An idempotent producer could fail earlier, for lack of a producer id.
        settings = {"enable.idempotence": False, "acks": "all", "message.timeout.ms": 6000}
        (error,) = self.clients.try_produce("events", [("key", "minority")], settings)
        self.assertIsNotNone(error)
        (partition,) = json.loads(self.succeed("topic", "describe", "events", "-o", "json"))
        self.assertEqual(partition["end_offset"], 1, "the high watermark has advanced")

        cluster[3].resume()
        self.clients.produce("events", ["after"])
        # A write that timed out may still be committed.
        self.assertEqual([value for value in self.clients.values("events") if value != "minority"], ["before", "after"])

    def test_leader_without_a_quorum_does_not_reset_a_consumer_that_is_ahead(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", [[1, 2, 3]])
        self.clients.produce("events", ["first"])
        cluster[2].kill()
        cluster[3].kill()
        # For all that node 1 knows, the other two have a new leader with this offset.
        consumer = self.clients.consumer("unused")
        self.addCleanup(consumer.close)
        consumer.assign([TopicPartition("events", 0, 100)])
        self.assertEqual([message.value() for message in consumer.consume(1, 4) if not message.error()], [])
        cluster.start()
        self.assertEqual(poll_values(consumer, 1), ["first"])

    def test_metrics_report_the_controller_and_under_replicated_partitions(self) -> None:
        cluster = self.define(3).start()
        self.clients.create_topic("events", 3)
        self.clients.create_topic("single", [[3]])

        def require_totals(expected: dict[str, int]) -> None:
            pages = [node.get("/metrics").text for node in cluster.live_nodes]
            samples = [line.rsplit(" ", 1) for page in pages for line in page.splitlines() if line and line[0] != "#"]
            values = [(series.partition("{")[0], float(value)) for series, value in samples]
            for word, total in expected.items():
                found = [(name, value) for name, value in values if word in name.lower().replace("_", "")]
                require(found and sum(value for _, value in found) == total, f"{word} is not {total}: {found}")

        eventually(lambda: require_totals({"activecontroller": 1, "underreplicated": 0, "offlinepartitions": 0}))
        cluster[3].stop()
        eventually(lambda: require_totals({"activecontroller": 1, "underreplicated": 3, "offlinepartitions": 1}))
