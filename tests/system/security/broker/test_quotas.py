"""A quota set with kafka-configs throttles its user, and not another user with the same client ID."""

import time

from system.security.broker.raw_connection import fetch_as, logged_in, produce_as
from system.security.broker.secured_broker import BrokerTest
from system.support.checks import TIMEOUT, eventually, require

RECORD_BYTES = 200_000


def await_throttling(request):
    eventually(lambda: require(request().throttle_time_ms > 0, "the request is not throttled"))


class Quotas(BrokerTest):
    def set_quota(self, user, quota):
        self.broker.kafka_configs("--alter", "--user", user, "--add-config", quota)

    def test_producer_byte_rate_can_be_set_described_and_deleted(self):
        topic = self.broker.new_topic("writer", "bob")

        def produce(user="writer"):
            return produce_as(self.broker, user, topic, RECORD_BYTES)

        self.set_quota("writer", "producer_byte_rate=1024")
        await_throttling(produce)
        self.assertEqual(produce("bob"), (0, 0))
        self.assertEqual(fetch_as(self.broker, "writer", topic), (0, 0))
        self.assertIn("producer_byte_rate=1024.0", self.broker.kafka_configs("--describe", "--user", "writer"))

        self.broker.kafka_configs("--alter", "--user", "writer", "--delete-config", "producer_byte_rate")
        eventually(lambda: require(produce() == (0, 0), "the request is still throttled"))

    def test_consumer_byte_rate(self):
        topic = self.broker.new_topic("reader", "bob")
        self.set_quota("reader", "consumer_byte_rate=1024")
        self.assertEqual(produce_as(self.broker, "reader", topic, RECORD_BYTES), (0, 0))
        await_throttling(lambda: fetch_as(self.broker, "reader", topic))
        self.assertEqual(fetch_as(self.broker, "bob", topic), (0, 0))

    def test_request_percentage(self):
        self.set_quota("poller", "request_percentage=0.001")
        deadline = time.monotonic() + TIMEOUT
        with logged_in(self.broker, "poller") as limited, logged_in(self.broker, "bob") as unlimited:
            while limited.metadata_throttle_time_ms() == 0:
                self.assertLess(time.monotonic(), deadline, "the requests are not throttled")
            self.assertEqual({unlimited.metadata_throttle_time_ms() for _ in range(200)}, {0})
