"""Runs seeds in batches. Postgres is the oracle for its copies in Postgres, a search index and SQL."""

import os
import re
import textwrap
import time
import uuid
from dataclasses import dataclass

from system.cdc import self_test
from system.cdc.batch import Batch
from system.cdc.column_types import ARRAYS, PGVECTOR, SCALARS
from system.cdc.deployment import Tidemill, delete_indexes, has_pgvector, postgres_server, search_address
from system.cdc.pipeline import Environment
from system.cdc.workload import Workload
from system.support.checks import require
from system.support.files import discard_directory


@dataclass(frozen=True)
class Model:
    seeds: range
    avro: bool
    has_self_test: bool
    batch_size: int
    type_pattern: str

    def run(self) -> None:
        """Prints the line `cdc model: ...`, and fails if a seed has failed."""
        require(self.seeds and self.batch_size > 0, "ROUNDS and --batch-size must be positive")
        started = time.monotonic()
        failed: list[int] = []
        compared_values = 0
        kills = 0
        for start in range(0, len(self.seeds), self.batch_size):
            seeds = self.seeds[start : start + self.batch_size]
            batch = self._run_batch(seeds)
            print(f"seeds {seeds[0]} to {seeds[-1]}: {len(batch.passing)} passed", flush=True)
            failed += sorted(batch.failures)
            compared_values += sum(pipeline.compared_values for pipeline in batch.passing)
            kills += batch.kills
        result = f"FAILED seeds {failed}" if failed else "0 differences"
        seconds = time.monotonic() - started
        print(f"cdc model: {len(self.seeds)} seeds, {kills} worker kills, {compared_values} values compared, {result}, {seconds:.0f} s")
        require(not failed, result)

    def _run_batch(self, seeds: range) -> Batch:
        prefix = f"model-{uuid.uuid4().hex[:8]}-"
        search = search_address()
        try:
            with postgres_server() as postgres, Tidemill(f"seed-{seeds[0]}", self.avro) as tidemill:
                types = SCALARS + ARRAYS + (PGVECTOR if has_pgvector(postgres) else [])
                types = [type_ for type_ in types if re.search(self.type_pattern, type_.name)]
                workloads = [Workload(seed, types, self.avro) for seed in seeds]
                batch = Batch(workloads, Environment(postgres, search, tidemill, prefix))
                batch.run()
                if self.has_self_test and seeds[0] == self.seeds[0] and seeds[0] not in batch.failures:
                    self_test.run(batch.passing[0])
                    print("self-test: the corruption of every target and column was detected")
        finally:
            delete_indexes(search, prefix)
        for seed, reason in sorted(batch.failures.items()):
            print(f"seed {seed} FAILED; logs and data are in {tidemill.directory}\n{textwrap.indent(reason, '    ')}")
        if not batch.failures:
            discard_directory(tidemill.directory)
        return batch


def slow_seeds() -> range:
    first = int(os.environ.get("SEED", "0"))
    return range(first, first + int(os.environ.get("ROUNDS", "200")))


def run_model(config, seeds: range, avro: bool = False, has_self_test: bool = False) -> None:
    """Runs the seeds with pytest's options."""
    has_self_test = has_self_test or config.getoption("self_test")
    Model(seeds, avro, has_self_test, config.getoption("batch_size"), config.getoption("types")).run()
