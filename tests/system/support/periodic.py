"""A background thread that repeats one step."""

import threading


class Periodic:
    """Calls `step` every `interval` seconds within a `with` block, and re-raises its exception at the end."""

    def __init__(self, step, interval):
        self._step, self._interval = step, interval
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._error = None

    def _run(self):
        try:
            while not self._stopping.wait(self._interval):
                self._step()
        except Exception as error:
            self._error = error
            raise

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_exception):
        self._stopping.set()
        self._thread.join()
        if self._error:
            raise self._error
