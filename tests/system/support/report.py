"""Collects the results of checks and the resume times, and prints them."""

import time
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime

from system.support.checks import CheckFailed


class Report:
    def __init__(self) -> None:
        self.started = time.monotonic()
        self.scenario = "setup"
        self.passed = 0
        self.failures: list[str] = []
        self.resume_times: dict[str, dict[str, str]] = {}  # scenario -> output name -> table cell

    def log(self, message: str) -> None:
        # UTC, like the server logs.
        print(f"{datetime.now(UTC):%H:%M:%S} {self.scenario}: {message}", flush=True)

    @contextmanager
    def check(self, description: str) -> Iterator[None]:
        """Records the outcome of the block. A failure does not end the run."""
        try:
            yield
        except CheckFailed as failure:
            self.fail(f"{description}: {failure}")
        except Exception:  # Malformed output must not hide the results of the other checks.
            self.fail(f"{description}: {traceback.format_exc()}")
        else:
            self.passed += 1
            self.log(f"ok    {description}")

    def fail(self, message: str) -> None:
        self.failures.append(f"{self.scenario}: {message.splitlines()[0]}")
        self.log(f"FAIL  {message}")

    def print_summary(self) -> None:
        if self.resume_times:
            print("\nSeconds from the start of the fault to new output on every partition (! marks a failure)")
            print(" " * 24 + "".join(f"{scenario:>9}" for scenario in self.resume_times))
            columns = self.resume_times.values()
            for name in dict.fromkeys(name for column in columns for name in column):
                print(f"{name:<24}" + "".join(f"{column.get(name, '-'):>9}" for column in columns))
        print()
        for failure in self.failures:
            print(f"FAIL  {failure}")
        print(f"{self.passed} passed, {len(self.failures)} failed in {time.monotonic() - self.started:.0f} s")
