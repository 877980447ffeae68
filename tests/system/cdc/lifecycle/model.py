"""Runs the histories of several seeds against the same servers, and kills the worker or the SQL server meanwhile."""

import textwrap
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from random import Random

from system.cdc.deployment import Tidemill, delete_indexes, postgres_server, search_address
from system.cdc.lifecycle.groups import expire_groups
from system.cdc.lifecycle.history import EVENTS_PER_PHASE, PHASES, History
from system.cdc.lifecycle.oracle import Oracle
from system.cdc.lifecycle.pipeline import EVENT_PAUSE_SECONDS, Pipeline
from system.cdc.pipeline import Environment
from system.support.checks import TIMEOUT, CheckFailed, eventually, require
from system.support.files import discard_directory

BROKER_SETTINGS = ["-Xlog.retention.check.interval.ms=300", "-Xlog.cleaner.backoff.ms=300"]
# How often a killed server loses the offsets of its consumer groups.
EXPIRY_PROBABILITY = 0.5


class Batch:
    def __init__(self, seeds: range, environment: Environment, has_presets: bool) -> None:
        self.passing = [Oracle(Pipeline(History(seed), environment, has_presets)) for seed in seeds]
        self.failures: dict[int, str] = {}
        self._tidemill = environment.tidemill
        self._has_presets = has_presets
        self._random = Random(seeds[0])

    def run(self) -> None:
        self._each(lambda oracle: oracle.pipeline.create())
        for phase in range(PHASES):
            self._each(partial(self._run_phase, phase), self._kill)
        self._each(self._wait_until_settled)

    @staticmethod
    def _wait_until_settled(oracle: Oracle) -> None:
        try:
            # A repair, the refreshes of a table and of two views, and a sink's repair can follow each other, and do so
            # again for each change of the table.
            eventually(partial(oracle.check, limit=1), 4 * TIMEOUT)
        except CheckFailed:
            oracle.check()

    @staticmethod
    def _run_phase(phase: int, oracle: Oracle) -> None:
        oracle.pipeline.run_phase(phase)

    def _kill(self) -> None:
        server = self._random.choice([self._tidemill.worker, self._tidemill.worker, self._tidemill.sql])
        time.sleep(self._random.uniform(0, 3 * EVENTS_PER_PHASE * EVENT_PAUSE_SECONDS))
        server.kill()
        # A sink of a Java class warns about each keyless table whose offsets have expired.
        if self._random.random() < EXPIRY_PROBABILITY and (server is self._tidemill.sql or self._has_presets):
            expire_groups(self._tidemill.bootstrap_server, "_tidemill-sql-" if server is self._tidemill.sql else "connect-seed")
        server.start()

    def _each(self, action: Callable[[Oracle], None], meanwhile: Callable[[], None] = lambda: None) -> None:
        with ThreadPoolExecutor(max(1, len(self.passing))) as threads:
            results = [(oracle, threads.submit(action, oracle)) for oracle in self.passing]
            meanwhile()
        for oracle, result in results:
            try:
                result.result()
            except CheckFailed as error:
                history = oracle.pipeline.history
                self.failures[history.seed] = f"{history.describe()}\n{error}"
                self.passing.remove(oracle)


def run_batch(seeds: range, avro: bool, has_presets: bool) -> Batch:
    prefix = f"life{uuid.uuid4().hex[:8]}_"
    search = search_address()
    try:
        with postgres_server() as postgres, Tidemill(f"life-{seeds[0]}", avro, BROKER_SETTINGS) as tidemill:
            batch = Batch(seeds, Environment(postgres, search, tidemill, prefix), has_presets)
            batch.run()
    finally:
        delete_indexes(search, prefix)
    for seed, reason in sorted(batch.failures.items()):
        print(f"seed {seed} FAILED; logs and data are in {tidemill.directory}\n{textwrap.indent(reason, '    ')}", flush=True)
    if not batch.failures:
        discard_directory(tidemill.directory)
    return batch


def run_lifecycle(seeds: range, avro: bool, has_presets: bool, batch_size: int) -> None:
    """Prints the line `cdc lifecycle: ...`, and fails if a seed has failed."""
    require(seeds, "ROUNDS must be positive")
    started = time.monotonic()
    batches = [run_batch(seeds[start : start + batch_size], avro, has_presets) for start in range(0, len(seeds), batch_size)]
    failed = sorted(seed for batch in batches for seed in batch.failures)
    passed = [oracle for batch in batches for oracle in batch.passing]
    counts = f"{sum(oracle.compared_rows for oracle in passed)} rows compared, {sum(oracle.reported_targets for oracle in passed)} targets reported"
    result = f"FAILED seeds {failed}" if failed else "0 unreported differences"
    print(f"cdc lifecycle: {len(seeds)} seeds, {counts}, {result}, {time.monotonic() - started:.0f} s")
    require(not failed, result)
    require(any(oracle.compared_rows for oracle in passed), "no row was compared")
