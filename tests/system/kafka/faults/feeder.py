"""Feeds numbered records to all workloads through an idempotent librdkafka producer."""

import threading

from confluent_kafka import Producer

from system.kafka.admin import PARTITIONS, client_config
from system.support.checks import require, require_none

INTERVAL = 0.1


def input_partition(sequence):
    return sequence % PARTITIONS


class Feeder:
    def __init__(self, bootstrap):
        self.next_sequence = 0
        self._errors = []
        self._next_offsets = {}
        self._duplicates = []
        self._feeding = threading.Lock()
        # Without a delivery timeout, records stay queued during an outage.
        settings = {"enable.idempotence": True, "message.timeout.ms": 0, "request.timeout.ms": 3000}
        # A pipelined request that fails in a leader change makes librdkafka bump its epoch and resend, which duplicates input.
        settings["max.in.flight"] = 1
        self._producer = Producer({**client_config(bootstrap), **settings})

    def send(self, topic, sequence, value, key=None):
        self._producer.produce(topic, value, key, input_partition(sequence), on_delivery=self._on_delivery)

    def _on_delivery(self, error, message):
        if error:
            self._errors.append(error)
            return
        partition = (message.topic(), message.partition())
        # A retry that the broker deduplicated may be acknowledged without an offset.
        expected = self._next_offsets.get(partition, 0)
        offset = max(message.offset() or 0, expected)
        if offset > expected:
            self._duplicates.append((*partition, offset))
        self._next_offsets[partition] = offset + 1

    def feed(self, workloads):
        # Incremented first, so that a record numbered `next_sequence` is always still to be produced.
        with self._feeding:
            sequence = self.next_sequence
            self.next_sequence += 1
            for workload in workloads:
                workload.feed(sequence)
            self._producer.poll(0)

    def while_settled(self, action):
        """Runs `action` with no record in flight: after a long outage librdkafka resends those under a new epoch, as duplicates."""
        with self._feeding:
            self.flush()
            action()

    def flush(self):
        require(self._producer.flush(60) == 0, "the feeder has unacknowledged records")
        require_none(self._errors, "records of the feeder were rejected")
        require_none(self._duplicates, "input records were duplicated by the feeder, so the results cannot be judged")
