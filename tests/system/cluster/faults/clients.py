"""The librdkafka clients of the fault suite. Each records its operations in the history."""

import logging
import random
import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from functools import partial
from itertools import count
from typing import NamedTuple

from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    KafkaException,
    Message,
    Producer,
    TopicPartition,
)

from system.cluster.faults.history import (
    COPY_TOPIC,
    IDEMPOTENT_TOPIC,
    TOPICS,
    TRANSACTIONAL_TOPIC,
    History,
    Outcome,
    Record,
    Write,
)
from system.kafka.admin import PARTITIONS, client_config
from system.support.checks import require

# The timeout of one attempt of a transactional call, and of all attempts.
CALL_TIMEOUT = 4
RETRY_TIMEOUT = 120
READERS_GROUP = "readers"
COPIER_ID = "copier"

log = logging.getLogger("clients")


class ConsumedOffsets(NamedTuple):
    """The offsets that a transaction commits."""

    positions: list[TopicPartition]
    group_metadata: object


def common_settings(bootstrap: str, name: str) -> dict[str, object]:
    return {**client_config(bootstrap), "client.id": name, "logger": log, "log_level": 6, "retry.backoff.max.ms": 200}


def new_producer(bootstrap: str, name: str, settings: dict[str, object]) -> Producer:
    return Producer({**common_settings(bootstrap, name), "request.timeout.ms": 3000, **settings})


def new_consumer(bootstrap: str, group: str, settings: dict[str, object]) -> Consumer:
    defaults = {
        "group.id": group,
        "isolation.level": "read_committed",
        "auto.offset.reset": "earliest",
        "session.timeout.ms": 10_000,
        # This also limits the wait for a JoinGroup response from an unreachable coordinator.
        "max.poll.interval.ms": 10_000,
        "heartbeat.interval.ms": 500,
        "fetch.wait.max.ms": 100,
        "fetch.error.backoff.ms": 100,
    }
    return Consumer({**common_settings(bootstrap, group), **defaults, **settings})


def poll(consumer: Consumer, rejoin: Callable[[], None]) -> Message | None:
    message = consumer.poll(0)
    if message is None or not message.error():
        return message
    if message.error().fatal():
        raise KafkaException(message.error())
    log.warning("poll: %s", message.error())
    # librdkafka does not repeat an OffsetFetch after NOT_COORDINATOR, with any broker, and its partitions never start.
    if message.error().str().startswith("Failed to fetch committed offsets"):
        rejoin()
    return None


def to_record(message: Message) -> Record:
    writer, sequence = message.value().decode().split()
    return Record(message.topic(), message.partition(), message.offset(), writer, int(sequence))


def send(producer: Producer, write: Write, record: Record, on_acknowledged: Callable[[], None] = lambda: None) -> None:
    index = len(write.records)
    write.records.append(record)

    def on_delivery(error: KafkaError | None, message: Message) -> None:
        if error:
            log.warning("delivery of %s: %s", record, error)
            return
        write.records[index] = record._replace(offset=message.offset())
        on_acknowledged()

    value = f"{record.writer} {record.sequence}"
    producer.produce(record.topic, value, partition=record.partition, on_delivery=on_delivery)


def with_retries(call: Callable[[float], object]) -> None:
    deadline = time.monotonic() + RETRY_TIMEOUT
    while True:
        try:
            call(CALL_TIMEOUT)
            return
        except KafkaException as exception:
            if not exception.args[0].retriable() or time.monotonic() > deadline:
                raise
            log.info("retrying after %s", exception)
            time.sleep(0.05)


def with_watchdog(call: Callable[[float], object], timeout: float) -> None:
    """Raises TimeoutError and abandons `call` if it ignores its timeout."""
    result: Future[object] = Future()

    def run() -> None:
        try:
            result.set_result(call(timeout))
        except KafkaException as exception:
            result.set_exception(exception)

    threading.Thread(target=run, daemon=True).start()
    result.result(timeout + 0.5)


class IdempotentWriter:
    name = "plain"
    topic = IDEMPOTENT_TOPIC

    def __init__(self, bootstrap: str, history: History) -> None:
        self.next_sequence = 0
        self._history = history
        # A pipelined request that fails in a leader change makes librdkafka bump its epoch and resend, with any broker.
        settings = {"enable.idempotence": True, "message.timeout.ms": 0, "max.in.flight": 1}
        self._producer = new_producer(bootstrap, self.name, settings)

    def step(self) -> None:
        for partition in range(PARTITIONS):
            write = Write()
            self._history.writes.append(write)
            self.next_sequence += 1
            record = Record(self.topic, partition, None, self.name, self.next_sequence - 1)
            send(self._producer, write, record, partial(setattr, write, "outcome", Outcome.COMMITTED))
        self._producer.poll(0)

    def flush(self) -> None:
        require(self._producer.flush(RETRY_TIMEOUT) == 0, "the idempotent producer has unacknowledged records")


class Transactions:
    """A transactional producer. After a fatal error, which fails the run, it continues with a new producer."""

    def __init__(self, bootstrap: str, transactional_id: str, history: History) -> None:
        self._history = history
        self._new_producer = partial(new_producer, bootstrap, transactional_id, {"transactional.id": transactional_id})
        self._start_producer()

    def run(self, records: Iterable[Record], commit: bool, offsets: ConsumedOffsets | None = None) -> Outcome:
        write = Write()
        self._history.writes.append(write)
        try:
            write.outcome = self._attempt(write, records, commit, offsets)
        except TimeoutError:
            # Since version 2.10, librdkafka waits forever if its cached group coordinator has left the cluster's metadata.
            log.warning("replacing a producer that hangs in send_offsets_to_transaction")
            self._start_producer()
            write.outcome = Outcome.ABORTED
        except KafkaException as exception:
            log.exception("replacing a failed producer")
            self._history.fatal_errors.append(str(exception))
            self._start_producer()
        return write.outcome

    def _attempt(self, write: Write, records: Iterable[Record], commit: bool, offsets: ConsumedOffsets | None) -> Outcome:
        self._producer.begin_transaction()
        try:
            for record in records:
                send(self._producer, write, record)
            if offsets:
                with_retries(partial(with_watchdog, partial(self._producer.send_offsets_to_transaction, *offsets)))
            if commit:
                with_retries(self._producer.commit_transaction)
                return Outcome.COMMITTED
            # The aborted records must reach the log. Also, an abort before AddPartitionsToTxn has succeeded would
            # contradict the previous commit, which is INVALID_TXN_STATE in Apache Kafka too.
            self._producer.flush(RETRY_TIMEOUT)
        except KafkaException as exception:
            error = exception.args[0]
            # `produce` returns _STATE after an abortable error.
            if not error.txn_requires_abort() and error.code() != KafkaError._STATE:
                raise
            log.warning("aborting after %s", error)
        with_retries(self._producer.abort_transaction)
        return Outcome.ABORTED

    def _start_producer(self) -> None:
        """Fences the previous producer, if any, and aborts its open transaction."""
        self._producer = self._new_producer()
        with_retries(self._producer.init_transactions)


class TransactionalWriter:
    """Writes transactions that span all partitions, and aborts a fifth of them."""

    topic = TRANSACTIONAL_TOPIC

    def __init__(self, bootstrap: str, history: History, name: str, seed: int) -> None:
        self.name = name
        self.next_sequence = 0
        self._random = random.Random(f"{name} {seed}")
        self._transactions = Transactions(bootstrap, name, history)

    def step(self) -> None:
        partitions = [*range(PARTITIONS), *self._random.choices(range(PARTITIONS), k=self._random.randrange(6))]
        sequences = count(self.next_sequence)
        self.next_sequence += len(partitions)
        records = [Record(self.topic, partition, None, self.name, next(sequences)) for partition in partitions]
        self._transactions.run(records, commit=self._random.random() >= 0.2)


class Copier:
    """Copies with offsets in the transaction. After an abort it rejoins its group, and so resumes from the stored offsets."""

    def __init__(self, bootstrap: str, history: History, seed: int) -> None:
        self._random = random.Random(f"{COPIER_ID} {seed}")
        self._transactions = Transactions(bootstrap, COPIER_ID, history)
        self._consumer = new_consumer(bootstrap, COPIER_ID, {"enable.auto.commit": False})
        self._batch: list[Record] = []
        self._is_assigned = False
        self._rejoin()

    def step(self) -> None:
        while message := poll(self._consumer, self._rejoin):
            self._batch.append(to_record(message))
        batch = self._batch
        self._batch = []
        if not batch or not self._is_assigned:
            return
        ends = {record.partition: record.offset + 1 for record in batch}
        offsets = [TopicPartition(TRANSACTIONAL_TOPIC, partition, end) for partition, end in ends.items()]
        copies = [record._replace(topic=COPY_TOPIC, offset=None) for record in batch]
        commit = self._random.random() >= 0.03
        consumed = ConsumedOffsets(offsets, self._consumer.consumer_group_metadata())
        if self._transactions.run(copies, commit, consumed) != Outcome.COMMITTED:
            self._rejoin()

    def close(self) -> None:
        self._consumer.close()

    def _rejoin(self) -> None:
        self._is_assigned = False
        on_assign = partial(self._on_rebalance, True)
        on_revoke = partial(self._on_rebalance, False)
        self._consumer.subscribe([TRANSACTIONAL_TOPIC], on_assign=on_assign, on_revoke=on_revoke)

    def _on_rebalance(self, is_assigned: bool, _consumer: Consumer, _partitions: list[TopicPartition]) -> None:
        self._is_assigned = is_assigned
        self._batch = []


class Reader:
    """A member of a read_committed group that subscribes to all topics and commits its offsets."""

    def __init__(self, bootstrap: str, history: History) -> None:
        # The highest sequence that was read, by topic, partition and writer.
        self.latest: dict[tuple[str, int, str], int] = {}
        self._history = history
        self._assignment_reads: list[Record] = []
        self._consumer = new_consumer(bootstrap, READERS_GROUP, {"auto.commit.interval.ms": 500})
        self._rejoin()

    def step(self) -> None:
        while message := poll(self._consumer, self._rejoin):
            record = to_record(message)
            self._assignment_reads.append(record)
            key = (record.topic, record.partition, record.writer)
            self.latest[key] = max(record.sequence, self.latest.get(key, 0))

    def close(self) -> None:
        self._consumer.close()

    def _rejoin(self) -> None:
        self._consumer.subscribe(list(TOPICS), on_assign=self._on_assign)

    def _on_assign(self, _consumer: Consumer, _partitions: list[TopicPartition]) -> None:
        self._assignment_reads = []
        self._history.reads.append(self._assignment_reads)


def read_final_log(bootstrap: str) -> list[Record]:
    consumer = new_consumer(bootstrap, "final-log", {"enable.auto.commit": False, "enable.partition.eof": True})
    unfinished = {(topic, partition) for topic in TOPICS for partition in range(PARTITIONS)}
    records = []
    try:
        consumer.assign([TopicPartition(*partition, OFFSET_BEGINNING) for partition in unfinished])
        while unfinished:
            message = consumer.poll(RETRY_TIMEOUT)
            require(message is not None, f"the final read of {sorted(unfinished)} is stalled")
            if error := message.error():
                require(error.code() == KafkaError._PARTITION_EOF, f"the final read failed: {error}")
                unfinished.discard((message.topic(), message.partition()))
            else:
                records.append(to_record(message))
    finally:
        consumer.close()
    return records
