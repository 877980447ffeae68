"""The CDC model test: Postgres is the oracle for its copies in Postgres, a search index and SQL. See README.md."""

import argparse
import re
import shutil
import sys
import tempfile
import textwrap
import time
import uuid
from pathlib import Path

import self_test
from batch import Batch
from column_types import ARRAYS, PGVECTOR, SCALARS
from pipeline import Environment
from rest import request
from servers import Tidemill, has_pgvector, postgres_server, search_server
from workload import Workload


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="run", description=__doc__)
    parser.add_argument("binary", type=Path, help="the tidemill executable")
    parser.add_argument("--seeds", type=int, default=5, help="number of seeds (default: 5)")
    parser.add_argument("--first-seed", type=int, default=0)
    parser.add_argument("--batch-size", type=int, default=10, help="seeds that run concurrently (default: 10)")
    parser.add_argument("--types", default="", metavar="REGEX", help="generate only the column types whose names match")
    parser.add_argument("--avro", action="store_true", help="use AvroConverter and a Schema Registry instead of JSON")
    parser.add_argument("--self-test", action="store_true", help="also corrupt the targets of the first seed")
    arguments = parser.parse_args()
    if arguments.seeds < 1 or arguments.batch_size < 1:
        parser.error("--seeds and --batch-size must be positive")
    return arguments


def run_batch(arguments: argparse.Namespace, seeds: range, search_address: str, directory: Path) -> Batch:
    prefix = f"model-{uuid.uuid4().hex[:8]}-"
    with postgres_server() as postgres:
        types = SCALARS + ARRAYS + (PGVECTOR if has_pgvector(postgres) else [])
        types = [type_ for type_ in types if re.search(arguments.types, type_.name)]
        try:
            with Tidemill(arguments.binary.resolve(), directory, arguments.avro) as tidemill:
                environment = Environment(postgres, search_address, tidemill, prefix)
                batch = Batch([Workload(seed, types, arguments.avro) for seed in seeds], environment)
                batch.run()
                if arguments.self_test and seeds[0] == arguments.first_seed and seeds[0] not in batch.failures:
                    self_test.run(batch.passing[0])
                    print("self-test: the corruption of every target and column was detected")
                return batch
        finally:
            for index in request(search_address, "GET", f"/{prefix}*/_alias"):
                request(search_address, "DELETE", f"/{index}")


def main() -> int:
    arguments = parse_arguments()
    seeds = range(arguments.first_seed, arguments.first_seed + arguments.seeds)
    root = Path(tempfile.mkdtemp(prefix="cdc-model."))
    started = time.monotonic()
    failed: list[int] = []
    compared_values = kills = 0
    with search_server() as search_address:
        for start in range(0, len(seeds), arguments.batch_size):
            batch_seeds = seeds[start : start + arguments.batch_size]
            directory = root / f"seed-{batch_seeds[0]}"
            batch = run_batch(arguments, batch_seeds, search_address, directory)
            for seed, reason in sorted(batch.failures.items()):
                print(f"seed {seed} FAILED; logs and data are in {directory}\n{textwrap.indent(reason, '    ')}")
            if not batch.failures:
                shutil.rmtree(directory)
            print(f"seeds {batch_seeds[0]} to {batch_seeds[-1]}: {len(batch.passing)} passed", flush=True)
            failed += sorted(batch.failures)
            compared_values += sum(pipeline.compared_values for pipeline in batch.passing)
            kills += batch.kills
    if not failed:
        root.rmdir()
    result = f"FAILED seeds {failed}" if failed else "0 differences"
    seconds = time.monotonic() - started
    print(f"cdc model: {len(seeds)} seeds, {kills} worker kills, {compared_values} values compared, {result}, {seconds:.0f} s")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
