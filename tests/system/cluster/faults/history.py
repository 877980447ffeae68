"""The record of everything that the clients of the fault suite wrote and read."""

import json
from dataclasses import asdict, dataclass, field
from enum import StrEnum
from pathlib import Path
from typing import NamedTuple

IDEMPOTENT_TOPIC = "idempotent"
TRANSACTIONAL_TOPIC = "transactional"
# The copier writes each committed record of TRANSACTIONAL_TOPIC to the same partition of this topic.
COPY_TOPIC = "copy"
TOPICS = (IDEMPOTENT_TOPIC, TRANSACTIONAL_TOPIC, COPY_TOPIC)


class Outcome(StrEnum):
    COMMITTED = "committed"
    ABORTED = "aborted"
    UNKNOWN = "unknown"


class Record(NamedTuple):
    """`writer` and `sequence` identify a record in its topic. A writer sends its records in `sequence` order."""

    topic: str
    partition: int
    # None if the record was not acknowledged, or was acknowledged without an offset.
    offset: int | None
    writer: str
    sequence: int


@dataclass
class Write:
    """A transaction, or one record of the idempotent producer, which is committed when it is acknowledged."""

    records: list[Record] = field(default_factory=list)
    outcome: Outcome = Outcome.UNKNOWN


@dataclass
class History:
    writes: list[Write] = field(default_factory=list)
    # The records that a member of the reading group received, with one list for each assignment.
    reads: list[list[Record]] = field(default_factory=list)
    # All records that a new read_committed consumer received after the last fault.
    final_log: list[Record] = field(default_factory=list)
    # The errors after which a transactional producer could not continue.
    fatal_errors: list[str] = field(default_factory=list)

    def save(self, path: Path) -> None:
        path.write_text(json.dumps(asdict(self)))
