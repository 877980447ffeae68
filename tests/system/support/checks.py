"""Assertions, and polling until an assertion holds."""

import time
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Iterable

# The default of every wait, in seconds. Only a failing test waits this long, so it allows for an overloaded machine.
TIMEOUT = 120
MIN_POLL_INTERVAL = 0.01
MAX_POLL_INTERVAL = 1.0


class CheckFailed(Exception):
    """An expectation of a test does not hold."""


def require(condition: object, message: object) -> None:
    if not condition:
        raise CheckFailed(message)


def eventually[T](assertion: Callable[[], T], timeout: float = TIMEOUT) -> T:
    """Calls `assertion` until it stops raising CheckFailed, and returns its result.

    The interval grows with the elapsed time, so short waits end promptly and long ones use little CPU time.
    """
    started = time.monotonic()
    while True:
        # Measured before the attempt, so that one slow attempt is followed by another.
        elapsed = time.monotonic() - started
        try:
            return assertion()
        except CheckFailed as failure:
            if elapsed >= timeout:
                raise CheckFailed(f"after {timeout:.0f} s: {failure}") from None
        time.sleep(min(MIN_POLL_INTERVAL + elapsed / 5, MAX_POLL_INTERVAL))


def require_equal(actual: object, expected: object) -> None:
    require(actual == expected, f"expected {expected!r}, found {actual!r}")


def require_none(items: Collection[object], description: str) -> None:
    require(not items, f"{len(items)} {description}, for example {list(items)[:5]}")


def require_records(actual: Iterable[Hashable], expected: Iterable[Hashable], allow_duplicates: bool = False) -> None:
    """Compares two collections of distinct records, ignoring their order."""
    counts = Counter(actual)
    wanted = set(expected)
    require(wanted, "no records are expected, so the comparison is meaningless")
    require_none(wanted - counts.keys(), f"of {len(wanted)} records are missing")
    require_none(counts.keys() - wanted, "records are unexpected")
    if not allow_duplicates:
        require_none([record for record, count in counts.items() if count > 1], "records are duplicated")
