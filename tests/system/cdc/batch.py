"""Runs several seeds in step against the same processes, and kills the Connect worker during their changes."""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from random import Random

from system.cdc.pipeline import STEP_PAUSE_SECONDS, Environment, Pipeline
from system.cdc.workload import PHASES, STEPS_PER_PHASE, Workload
from system.support.checks import CheckFailed


class Batch:
    def __init__(self, workloads: list[Workload], environment: Environment) -> None:
        self.passing = [Pipeline(workload, environment) for workload in workloads]
        self.failures: dict[int, str] = {}
        self.kills = 0
        self._worker = environment.tidemill.worker
        self._random = Random(workloads[0].seed)

    def run(self) -> None:
        self._each(Pipeline.create_databases)
        self._each(Pipeline.create_connectors)
        for phase in range(PHASES):
            is_last = phase == PHASES - 1
            self._each(partial(Pipeline.run_phase, number=phase), kills_worker=not is_last)
            if not is_last:
                self._each(Pipeline.await_streaming)
            if phase == 0:
                self._each(Pipeline.create_sql_tables)
        self._each(Pipeline.verify)

    def _each(self, action: Callable[[Pipeline], None], kills_worker: bool = False) -> None:
        """Applies an action to all passing seeds concurrently."""
        with ThreadPoolExecutor(max(1, len(self.passing))) as threads:
            results = [(pipeline, threads.submit(action, pipeline)) for pipeline in self.passing]
            if kills_worker:
                time.sleep(self._random.uniform(0, STEPS_PER_PHASE * STEP_PAUSE_SECONDS))
                self._worker.kill()
                self.kills += 1
                time.sleep(self._random.uniform(0, 3 * STEP_PAUSE_SECONDS))
                self._worker.start()
        for pipeline, result in results:
            try:
                result.result()
            except CheckFailed as error:
                self.failures[pipeline.workload.seed] = str(error)
                self.passing.remove(pipeline)
