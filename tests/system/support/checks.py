"""Assertions, and polling until an assertion holds."""

import time
from collections import Counter


class CheckFailed(Exception):
    """An expectation of the suite does not hold."""


def require(condition, message):
    if not condition:
        raise CheckFailed(message)


def eventually(assertion, timeout, interval=0.5):
    """Calls `assertion` until it stops raising CheckFailed, and returns its result."""
    deadline = time.monotonic() + timeout
    while True:
        try:
            return assertion()
        except CheckFailed as failure:
            if time.monotonic() >= deadline:
                raise CheckFailed(f"after {timeout:.0f} s: {failure}") from None
        time.sleep(interval)


def require_none(items, description):
    require(not items, f"{len(items)} {description}, for example {list(items)[:5]}")


def require_records(actual, expected, allow_duplicates=False):
    """Compares two collections of distinct records, ignoring their order."""
    counts, expected = Counter(actual), set(expected)
    require(expected, "no records are expected, so the comparison is meaningless")
    require_none(expected - counts.keys(), f"of {len(expected)} records are missing")
    require_none(counts.keys() - expected, "records are unexpected")
    if not allow_duplicates:
        require_none([record for record, count in counts.items() if count > 1], "records are duplicated")
