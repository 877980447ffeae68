"""A background thread that repeats one step."""

import threading
from collections.abc import Callable
from typing import Self


class Periodic:
    """Calls `step` every `interval` seconds within a `with` block, and re-raises its exception at the end."""

    def __init__(self, step: Callable[[], object], interval: float) -> None:
        self._step = step
        self._interval = interval
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._error: Exception | None = None

    def _run(self) -> None:
        try:
            while not self._stopping.wait(self._interval):
                self._step()
        except Exception as error:
            self._error = error
            raise

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_exception: object) -> None:
        self._stopping.set()
        self._thread.join()
        if self._error:
            raise self._error
