"""Runs the clients of the fault suite in threads, and measures their progress."""

from contextlib import ExitStack

from system.cluster.faults.clients import Copier, IdempotentWriter, Reader, TransactionalWriter
from system.cluster.faults.history import COPY_TOPIC, TRANSACTIONAL_TOPIC, History, Outcome
from system.kafka.admin import PARTITIONS
from system.support.checks import eventually, require_none
from system.support.periodic import Periodic

WRITER_IDS = ("writer-a", "writer-b")
PROGRESS_TIMEOUT = 60

# The least sequence that the group must read, by topic, partition and writer.
Targets = dict[tuple[str, int, str], int]


def topics_with_copy(topic: str) -> list[str]:
    return [topic, COPY_TOPIC] if topic == TRANSACTIONAL_TOPIC else [topic]


class Load(ExitStack):
    """Leaving the `with` block stops the clients, and raises the error of any that has failed."""

    def __init__(self, bootstrap: str, history: History, seed: int) -> None:
        super().__init__()
        self._history = history
        idempotent = IdempotentWriter(bootstrap, history)
        self._writers = [idempotent, *(TransactionalWriter(bootstrap, history, name, seed) for name in WRITER_IDS)]
        self._readers = [Reader(bootstrap, history) for _ in range(2)]
        for client in [*self._readers, Copier(bootstrap, history, seed)]:
            self.callback(client.close)
            self.enter_context(Periodic(client.step, 0.05))
        self._writing = self.enter_context(ExitStack())
        self._writing.callback(idempotent.flush)
        for writer in self._writers:
            self._writing.enter_context(Periodic(writer.step, 0.05))

    def wait_for_progress(self) -> None:
        """Waits until the group has read a new record of every writer from every partition, including the copies."""
        self._wait_for(
            {
                (topic, partition, writer.name): writer.next_sequence
                for writer in self._writers
                for topic in topics_with_copy(writer.topic)
                for partition in range(PARTITIONS)
            }
        )

    def drain(self) -> None:
        """Stops the writers, and waits until the group has read their last committed records and the copies."""
        self._writing.close()
        self._wait_for(
            {
                (topic, record.partition, record.writer): record.sequence
                for write in list(self._history.writes)
                if write.outcome == Outcome.COMMITTED
                for record in write.records
                if record.topic != COPY_TOPIC
                for topic in topics_with_copy(record.topic)
            }
        )

    def _wait_for(self, targets: Targets) -> None:
        def require_targets() -> None:
            stalled = [key for key, target in targets.items() if all(r.latest.get(key, -1) < target for r in self._readers)]
            require_none(stalled, f"of {len(targets)} combinations of topic, partition and writer are stalled")

        eventually(require_targets, PROGRESS_TIMEOUT)
