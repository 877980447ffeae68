"""Shows that the checks of the fault suite reject doctored histories and replicas."""

import tempfile
import unittest
from pathlib import Path

from system.cluster.faults.checker import anomalies
from system.cluster.faults.history import (
    COPY_TOPIC,
    IDEMPOTENT_TOPIC,
    TRANSACTIONAL_TOPIC,
    History,
    Outcome,
    Record,
    Write,
)
from system.cluster.faults.replicas import BATCH_PREFIX, require_identical_replicas
from system.support.checks import CheckFailed

PLAIN = [Record(IDEMPOTENT_TOPIC, 0, number, "plain", number) for number in range(3)]
COMMITTED = [Record(TRANSACTIONAL_TOPIC, number, 0, "a", number) for number in range(2)]
ABORTED = Record(TRANSACTIONAL_TOPIC, 0, 2, "a", 2)
UNKNOWN = [Record(TRANSACTIONAL_TOPIC, number, None, "b", number) for number in range(2)]
ABORTED_COPIES = [record._replace(topic=COPY_TOPIC) for record in COMMITTED]
COPIES = [record._replace(offset=2) for record in ABORTED_COPIES]


class DoctoredHistories(unittest.TestCase):
    def setUp(self) -> None:
        writes = [
            *(Write([record], Outcome.COMMITTED) for record in PLAIN),
            Write(COMMITTED, Outcome.COMMITTED),
            Write([ABORTED], Outcome.ABORTED),
            Write(UNKNOWN, Outcome.UNKNOWN),
            Write(ABORTED_COPIES, Outcome.ABORTED),
            Write(COPIES, Outcome.COMMITTED),
        ]
        self.log = [*PLAIN, *COMMITTED, *COPIES]
        self.reads = list(self.log)
        self.history = History(writes, [self.reads, PLAIN[1:]], self.log)

    def assert_found(self, kind: str, record: Record) -> None:
        self.assertIn(record, anomalies(self.history).get(kind, []))

    def test_the_original_is_clean(self) -> None:
        self.assertEqual(anomalies(self.history), {})

    def test_lost_record(self) -> None:
        self.log.remove(PLAIN[2])
        self.assert_found("lost", PLAIN[2])
        self.assert_found("read but not in the final log", PLAIN[2])

    def test_duplicate(self) -> None:
        self.log.append(PLAIN[2]._replace(offset=3))
        self.assert_found("duplicated", PLAIN[2]._replace(offset=None))

    def test_swapped_records(self) -> None:
        self.log[:2] = PLAIN[1]._replace(offset=0), PLAIN[0]._replace(offset=1)
        self.assert_found("reordered", self.log[1])
        self.assert_found("moved", PLAIN[0])

    def test_record_that_was_never_sent(self) -> None:
        self.log.append(Record(IDEMPOTENT_TOPIC, 0, 3, "plain", 3))
        self.assert_found("never sent", self.log[-1]._replace(offset=None))

    def test_visible_aborted_record(self) -> None:
        self.log.append(ABORTED)
        self.assert_found("aborted but visible", ABORTED)

    def test_visible_aborted_copy(self) -> None:
        self.log[-2:] = ABORTED_COPIES
        self.assert_found("aborted but visible", ABORTED_COPIES[0])

    def test_half_of_a_transaction_with_unknown_outcome(self) -> None:
        self.log.append(UNKNOWN[0]._replace(offset=4))
        self.assert_found("partial transaction", UNKNOWN[1])

    def test_input_that_the_copier_skipped(self) -> None:
        self.history.writes.pop()
        del self.log[-2:]
        self.assert_found("copy differs", COMMITTED[0])

    def test_read_of_an_aborted_record(self) -> None:
        self.reads.append(ABORTED)
        self.assert_found("read but not in the final log", ABORTED)

    def test_record_that_the_group_missed(self) -> None:
        self.reads.remove(PLAIN[0])
        self.assert_found("never read by the group", PLAIN[0])

    def test_skip_within_an_assignment(self) -> None:
        self.reads.remove(PLAIN[1])
        self.assert_found("read out of order", PLAIN[2])


class DoctoredReplicas(unittest.TestCase):
    def compare(self, *replicas: list[bytes]) -> int:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        directories = [root / str(number) for number in range(len(replicas))]
        for directory, bodies in zip(directories, replicas, strict=True):
            (directory / "topic-0").mkdir(parents=True)
            content = b"".join(BATCH_PREFIX.pack(offset, len(body)) + body for offset, body in enumerate(bodies))
            (directory / "topic-0" / f"{0:020}.log").write_bytes(content)
        return require_identical_replicas(directories, ["topic-0"])

    def test_identical_replicas(self) -> None:
        self.assertEqual(self.compare([b"a", b"b"], [b"a", b"b"]), 2)

    def test_different_batch(self) -> None:
        self.assertRaisesRegex(CheckFailed, r"offsets \[1, 1\]", self.compare, [b"a", b"b"], [b"a", b"c"])

    def test_shorter_replica(self) -> None:
        self.assertRaisesRegex(CheckFailed, r"offsets \[1, None\]", self.compare, [b"a", b"b"], [b"a"])

    def test_no_batches(self) -> None:
        self.assertRaisesRegex(CheckFailed, "no batches", self.compare, [], [])
