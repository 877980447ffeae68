"""Reads the output topics and files of the workloads and records the arrival time of each record."""

import time
from typing import NamedTuple

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, TopicPartition

from system.kafka.admin import PARTITIONS, client_config
from system.kafka.faults.feeder import input_partition


class Record(NamedTuple):
    arrived: float
    partition: int
    key: str
    value: str
    sequence: int | None  # the number of the input record, if this record identifies one


class Output:
    def __init__(self, name):
        self.name = name
        self.records = []

    def resumed_at(self, first_sequence):
        """The time by which input from `first_sequence` on had passed every input and output partition, or None."""
        inputs = set()
        outputs = set()
        for record in self.records:
            if record.sequence is not None and record.sequence >= first_sequence:
                inputs.add(input_partition(record.sequence))
                outputs.add(record.partition)
                if len(inputs) == len(outputs) == PARTITIONS:
                    return record.arrived
        return None

    def is_idle_for(self, seconds):
        return not self.records or time.monotonic() - self.records[-1].arrived > seconds

    def close(self):
        pass


class TopicOutput(Output):
    """Reads with `read_committed` and manual assignment, and so does not depend on the group coordinator."""

    def __init__(self, name, bootstrap, topic, sequence_of):
        super().__init__(name)
        self._sequence_of = sequence_of
        settings = {
            "group.id": "observer",
            "enable.auto.commit": False,
            "isolation.level": "read_committed",
            "auto.offset.reset": "error",
        }
        self._consumer = Consumer({**client_config(bootstrap), **settings})
        self._consumer.assign([TopicPartition(topic, number, OFFSET_BEGINNING) for number in range(PARTITIONS)])

    def poll(self):
        for message in self._consumer.consume(10_000, 0):
            if error := message.error():
                if error.fatal():
                    raise KafkaException(error)
                print(f"observer of {self.name}: {error.str()}", flush=True)
                continue
            key = (message.key() or b"").decode()
            value = message.value().decode()
            self.records.append(Record(time.monotonic(), message.partition(), key, value, self._sequence_of(key, value)))

    def close(self):
        self._consumer.close()


class FileOutput(Output):
    """Follows a file with one sequence number per line."""

    def __init__(self, name, path):
        super().__init__(name)
        self._path = path
        self._position = 0

    def poll(self):
        if not self._path.exists():
            return
        appended = self._path.read_bytes()[self._position :]
        complete = appended[: appended.rfind(b"\n") + 1]
        self._position += len(complete)
        for line in complete.decode().splitlines():
            self.records.append(Record(time.monotonic(), input_partition(int(line)), "", line, int(line)))
