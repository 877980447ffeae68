"""The error that fails a seed, and waiting for a condition."""

import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")

TIMEOUT_SECONDS = 90


class CheckFailed(Exception):
    pass


def eventually(attempt: Callable[[], T]) -> T:
    """Repeats `attempt` while it raises CheckFailed, until the timeout."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        try:
            return attempt()
        except CheckFailed:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.3)
