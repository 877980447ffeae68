"""Runs commands as named stages, several at a time, and reports the time of each."""

import contextlib
import os
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# A stage that runs longer is assumed to hang.
STAGE_LIMIT_SECONDS = 30 * 60
# After SIGTERM, a stage has this long to stop its servers.
STOP_LIMIT_SECONDS = 10


@dataclass(frozen=True)
class Stage:
    name: str
    command: Sequence[str]
    variables: Mapping[str, str] = field(default_factory=dict)
    directory: Path = ROOT


@dataclass(frozen=True)
class StageResult:
    name: str
    passed: bool
    output: str
    seconds: float

    def summary(self) -> str:
        outcome = "done in" if self.passed else "FAILED after"
        return f"=== {self.name}: {outcome} {self.seconds:.0f} s"


class StagePool:
    """Starts stages in the order given. A failure does not stop the other stages."""

    def __init__(self, jobs: int) -> None:
        self._jobs = jobs
        self._lock = threading.Lock()
        self._running: set[subprocess.Popen[bytes]] = set()
        self._is_stopping = False
        self.has_failures = False

    def run(self, stages: Iterable[Stage]) -> list[StageResult]:
        """Runs each stage as soon as `stages` yields it and a job is free."""
        with ThreadPoolExecutor(self._jobs) as executor:
            try:
                futures = [executor.submit(self._run_one, stage) for stage in stages]
                return [future.result() for future in futures]
            except BaseException:
                self._stop_all()
                raise

    def _run_one(self, stage: Stage) -> StageResult:
        start = time.monotonic()
        with tempfile.TemporaryFile() as log:
            with self._lock:
                if self._is_stopping:
                    raise InterruptedError(stage.name)
                process = subprocess.Popen(
                    stage.command,
                    cwd=stage.directory,
                    env={**os.environ, **stage.variables},
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=subprocess.STDOUT,
                    process_group=0,
                )
                self._running.add(process)
            note = ""
            try:
                process.wait(STAGE_LIMIT_SECONDS)
            except subprocess.TimeoutExpired:
                stop(process)
                note = f"\nstopped at the limit of {STAGE_LIMIT_SECONDS} s"
            log.seek(0)
            output = log.read().decode(errors="replace").strip() + note
        passed = process.returncode == 0 and not note
        result = StageResult(stage.name, passed, output, time.monotonic() - start)
        with self._lock:
            self._running.discard(process)
            if not self._is_stopping:
                self.has_failures |= not passed
                report(result)
        return result

    def _stop_all(self) -> None:
        with self._lock:
            self._is_stopping = True
            running = list(self._running)
        for process in running:
            stop(process)


def stop(process: subprocess.Popen[bytes]) -> None:
    """Ends a stage's process group, which includes the servers that it started."""
    with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
        os.killpg(process.pid, signal.SIGTERM)
        process.wait(STOP_LIMIT_SECONDS)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def report(result: StageResult) -> None:
    """Prints all output of a failed stage, and the last line of one that passed."""
    shown = result.output.rpartition("\n")[2] if result.passed else result.output
    print("\n".join(filter(None, [shown, result.summary()])), flush=True)
