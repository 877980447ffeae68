"""Finds the anomalies in a history."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import pairwise, zip_longest

from system.cluster.faults.history import COPY_TOPIC, TRANSACTIONAL_TOPIC, History, Outcome, Record

# The kind of anomaly, and an affected record.
Anomaly = tuple[str, Record]


def anomalies(history: History) -> dict[str, list[Record]]:
    found = defaultdict(list)
    for check in (check_writes, check_order, check_copies, check_reads):
        for kind, record in check(history):
            found[kind].append(record)
    return dict(found)


def identity(record: Record) -> Record:
    return record._replace(offset=None)


def by_partition(records: list[Record]) -> dict[tuple[str, int], list[Record]]:
    partitions = defaultdict(list)
    for record in records:
        partitions[record.topic, record.partition].append(record)
    return partitions


def check_writes(history: History) -> Iterator[Anomaly]:
    # An aborted copy has the identity of its later committed copy, so only its offset distinguishes it.
    exact = set(history.final_log)
    counts = Counter(map(identity, history.final_log))

    def is_visible(record: Record) -> bool:
        return record in exact if record.topic == COPY_TOPIC and record.offset is not None else identity(record) in counts

    for write in history.writes:
        identifiable = [record for record in write.records if record.topic != COPY_TOPIC or record.offset is not None]
        visible = [record for record in identifiable if is_visible(record)]
        missing = [record for record in identifiable if not is_visible(record)]
        if visible and missing:
            yield "partial transaction", missing[0]
        if write.outcome == Outcome.COMMITTED:
            yield from (("lost", record) for record in missing)
            yield from (("moved", record) for record in visible if record.offset is not None and record not in exact)
        elif write.outcome == Outcome.ABORTED:
            yield from (("aborted but visible", record) for record in visible)
    sent = {identity(record) for write in history.writes for record in write.records}
    yield from (("never sent", record) for record in counts.keys() - sent)
    yield from (("duplicated", record) for record, count in counts.items() if count > 1)


def check_order(history: History) -> Iterator[Anomaly]:
    for records in by_partition(history.final_log).values():
        latest: dict[str, int] = {}
        for record in records:
            if record.sequence < latest.get(record.writer, 0):
                yield "reordered", record
            latest[record.writer] = record.sequence


def check_copies(history: History) -> Iterator[Anomaly]:
    partitions = by_partition(history.final_log)
    for number in {record.partition for record in history.final_log}:
        for source, copy in zip_longest(partitions[TRANSACTIONAL_TOPIC, number], partitions[COPY_TOPIC, number]):
            if not source or not copy or (source.writer, source.sequence) != (copy.writer, copy.sequence):
                yield "copy differs", source or copy
                break


def check_reads(history: History) -> Iterator[Anomaly]:
    """A new assignment may repeat records, but within an assignment the reads follow the final log exactly."""
    log = set(history.final_log)
    read = {record for assignment in history.reads for record in assignment}
    yield from (("read but not in the final log", record) for record in read - log)
    yield from (("never read by the group", record) for record in log - read)
    successors = {
        record: successor for records in by_partition(history.final_log).values() for record, successor in pairwise(records)
    }
    for assignment in history.reads:
        for records in by_partition(assignment).values():
            yield from (("read out of order", later) for earlier, later in pairwise(records) if successors.get(earlier) != later)
