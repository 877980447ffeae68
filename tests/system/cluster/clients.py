"""Creates, writes and reads topics with librdkafka, and reports failures as CheckFailed."""

import logging
import threading
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Future
from typing import NamedTuple, Self

from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    ConsumerGroupTopicPartitions,
    ElectionType,
    KafkaError,
    KafkaException,
    Message,
    Producer,
    TopicCollection,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient, NewTopic

from system.cluster.nodes import Cluster, Settings
from system.support.checks import CheckFailed, eventually, require, require_none, require_records

# The timeout of client calls, in seconds. A producer's delivery timeout must not exceed transaction.timeout.ms.
WAIT = 60
# librdkafka logs every failed connection, and most tests stop nodes.
QUIET = logging.getLogger("librdkafka")
QUIET.disabled = True


class Partition(NamedTuple):
    leader: int | None
    replicas: list[int]
    isr: list[int]


def result_of(future: Future):
    try:
        return future.result()
    except KafkaException as error:
        raise CheckFailed(str(error)) from None


def results_of(futures: Mapping[object, Future]) -> list:
    return [result_of(future) for future in futures.values()]


def text(content: bytes | None) -> str | None:
    return None if content is None else content.decode()


def numbered(prefix: str, count: int) -> list[str]:
    return [f"{prefix}-{number}" for number in range(count)]


class Clients:
    """Creates a new client for each operation, so that no result comes from cached metadata."""

    def __init__(self, cluster: Cluster, settings: Settings | None = None) -> None:
        self.cluster = cluster
        self.settings = dict(settings or {})

    def config(self, settings: Settings | None = None) -> dict[str, object]:
        return {
            "bootstrap.servers": ",".join(node.address for node in self.cluster.live_nodes if node.is_broker),
            "reconnect.backoff.max.ms": 500,
            "retry.backoff.max.ms": 300,
            "logger": QUIET,
            **self.settings,
            **(settings or {}),
        }

    def admin(self) -> AdminClient:
        return AdminClient(self.config())

    def producer(self, settings: Settings | None = None) -> Producer:
        defaults = {"enable.idempotence": True, "message.timeout.ms": WAIT * 1000}
        return Producer(self.config({**defaults, **(settings or {})}))

    def consumer(self, group: str, settings: Settings | None = None) -> Consumer:
        defaults = {"auto.offset.reset": "earliest", "enable.auto.commit": False, "fetch.wait.max.ms": 50}
        return Consumer(self.config({"group.id": group, **defaults, **(settings or {})}))

    def create_topic(
        self, name: str, partitions: int | Sequence[Sequence[int]], replicas: int = -1, config: Settings | None = None
    ) -> None:
        """Creates a topic from a number of partitions or a replica assignment."""
        config = {key: str(value) for key, value in (config or {}).items()}
        if isinstance(partitions, int):
            topic = NewTopic(name, partitions, replicas, config=config)
        else:
            topic = NewTopic(name, len(partitions), replica_assignment=list(map(list, partitions)), config=config)
        admin = self.admin()
        results_of(admin.create_topics([topic], request_timeout=WAIT))
        self.partitions(name)

    def partitions(self, topic: str) -> list[Partition]:
        """Retries errors, because each request can reach a broker that has not yet learned of a new topic."""
        return eventually(lambda: self.describe_partitions(topic))

    def describe_partitions(self, topic: str) -> list[Partition]:
        admin = self.admin()
        (description,) = results_of(admin.describe_topics(TopicCollection([topic]), request_timeout=10))
        return [
            Partition(
                partition.leader.id if partition.leader else None,
                [node.id for node in partition.replicas],
                sorted(node.id for node in partition.isr),
            )
            for partition in sorted(description.partitions, key=lambda partition: partition.id)
        ]

    def wait_for_partitions(self, topic: str, condition: Callable[[Partition], bool]) -> list[Partition]:
        """Waits until every partition of the topic meets the condition."""

        def require_condition() -> list[Partition]:
            partitions = self.describe_partitions(topic)
            require(all(map(condition, partitions)), f"partitions of {topic}: {partitions}")
            return partitions

        return eventually(require_condition)

    def elect_preferred_leader(self, topic: str) -> None:
        """Moves the leadership of a topic with one partition to its first replica."""
        admin = self.admin()
        result_of(admin.elect_leaders(ElectionType.PREFERRED, [TopicPartition(topic, 0)]))
        self.wait_for_partitions(topic, lambda partition: partition.leader == partition.replicas[0])

    def try_produce(
        self, topic: str, records: Iterable[tuple[str, str | None]], settings: Settings | None = None
    ) -> list[KafkaError | None]:
        """Sends keys and values with acks=all, and returns the outcome of each record."""
        outcomes = []
        producer = self.producer(settings)
        for key, value in records:
            producer.produce(topic, value, key, on_delivery=lambda error, _message: outcomes.append(error))
        require(producer.flush(2 * WAIT) == 0, "records have no delivery report")
        return outcomes

    def produce_records(self, topic: str, records: Iterable[tuple[str, str | None]]) -> None:
        require_none([error for error in self.try_produce(topic, records) if error], "records failed")

    def produce(self, topic: str, values: list[str]) -> list[str]:
        """Writes each value with its first characters as the key, and returns the values."""
        self.produce_records(topic, [(value[:20], value) for value in values])
        return values

    def read(self, topic: str, settings: Settings | None = None) -> list[Message]:
        """Returns the committed records of all partitions."""
        unfinished = set(range(len(self.partitions(topic))))
        consumer = self.consumer("unused", {"enable.partition.eof": True, **(settings or {})})
        consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in unfinished])
        messages = []
        last_error = None
        deadline = time.monotonic() + WAIT
        while unfinished and time.monotonic() < deadline:
            for message in consumer.consume(10_000, 0.05):
                if not message.error():
                    messages.append(message)
                elif message.error().code() == KafkaError._PARTITION_EOF:
                    unfinished.discard(message.partition())
                else:
                    last_error = message.error()
        consumer.close()
        require(not unfinished, f"partitions {unfinished} of {topic} were not read to the end; error: {last_error}")
        return messages

    def values(self, topic: str) -> list[str]:
        return [message.value().decode() for message in self.read(topic)]

    def require_values(self, topic: str, expected: Iterable[str]) -> None:
        """Requires each value exactly once, and no others."""
        require_records(self.values(topic), expected)

    def consume_in_group(self, topic: str, group: str, count: int) -> list[str]:
        """Joins the group, reads `count` records from its offsets, and commits."""
        consumer = self.consumer(group)
        consumer.subscribe([topic])
        try:
            values = poll_values(consumer, count)
            consumer.commit(asynchronous=False)
        finally:
            consumer.close()
        return values

    def committed_offsets(self, group: str) -> dict[tuple[str, int], int]:
        def fetch() -> ConsumerGroupTopicPartitions:
            admin = self.admin()
            request = [ConsumerGroupTopicPartitions(group)]
            return results_of(admin.list_consumer_group_offsets(request, request_timeout=10))[0]

        return {(entry.topic, entry.partition): entry.offset for entry in eventually(fetch).topic_partitions}


def poll_values(consumer: Consumer, count: int) -> list[str]:
    values = []
    last_error = None
    deadline = time.monotonic() + WAIT
    while len(values) < count:
        require(time.monotonic() < deadline, f"received {len(values)} of {count} records; error: {last_error}")
        for message in consumer.consume(count - len(values), 0.1):
            if message.error():
                last_error = message.error()
            else:
                values.append(message.value().decode())
    return values


class BackgroundProducer:
    """Writes continuously with an idempotent producer inside a `with` block, and requires that no record fails."""

    def __init__(self, clients: Clients, topic: str) -> None:
        self.acknowledged: list[str] = []
        # The longest time from sending a record to its acknowledgement, in seconds.
        self.longest_latency = 0.0
        self._errors: list[KafkaError] = []
        self._topic = topic
        self._producer = clients.producer()
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def _on_delivery(self, error: KafkaError | None, message: Message) -> None:
        if error:
            self._errors.append(error)
        else:
            self.acknowledged.append(message.value().decode())
            self.longest_latency = max(self.longest_latency, message.latency())

    def _run(self) -> None:
        number = 0
        while not self._stopping.wait(0.02):
            value = f"background-{number}"
            self._producer.produce(self._topic, value, value, on_delivery=self._on_delivery)
            self._producer.poll(0)
            number += 1

    def wait_for_progress(self) -> None:
        target = len(self.acknowledged) + 20
        eventually(lambda: require(len(self.acknowledged) >= target, f"writes are stalled: {self._errors[:3]}"))

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, exception_type: type[BaseException] | None, *_exception: object) -> None:
        self._stopping.set()
        self._thread.join()
        if exception_type is None:
            require(self._producer.flush(2 * WAIT) == 0, "records have no delivery report")
            require_none(self._errors, "records failed")
        else:
            self._producer.purge()
