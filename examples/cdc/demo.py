"""Runs Postgres -> source connector -> SQL join and aggregate -> Postgres and Elasticsearch, and verifies both targets.

All servers listen on free loopback ports, keep their data in temporary directories and stop with this script.
"""

import argparse
import subprocess
import sys
import time
from pathlib import Path

import servers
import verify

HERE = Path(__file__).resolve().parent
TIMEOUT_SECONDS = 120
SHOWN_DIFFERENCES = 10


def show(folder: Path, command: str) -> None:
    """Prints a shell command and runs it."""
    print(f"$ {command}", flush=True)
    if subprocess.run(command, shell=True, cwd=folder, check=False).returncode != 0:
        sys.exit(f"failed: {command}")


def wait_for_targets(search_url: str) -> str:
    """Waits until both targets match the source database and returns a summary. Exits if they still differ at the timeout."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while (comparison := verify.compare(search_url)).differences and time.monotonic() < deadline:
        time.sleep(1)
    summary = f"{comparison.rows:,} rows, {len(comparison.differences):,} differences"
    if comparison.differences or comparison.rows == 0:
        for difference in comparison.differences[:SHOWN_DIFFERENCES]:
            print(f"{difference:.300}", flush=True)
        subprocess.run(["tidemill", "connector", "list"], check=False)
        sys.exit(f"FAILED: {summary}")
    return summary


def demonstrate(running: servers.Servers) -> str:
    """Runs the pipeline and returns the summary of the last comparison."""
    folder, search_url = running.folder, running.search_url
    for file in [*HERE.glob("*.json"), *HERE.glob("*.sql")]:
        text = file.read_text().replace("http://127.0.0.1:9200", "SEARCH_URL").replace("5432", running.postgres_port)
        (folder / file.name).write_text(text.replace("SEARCH_URL", search_url))

    print("\n=== Create the source tables and an empty target database")
    show(folder, "psql -q -v ON_ERROR_STOP=1 -f shop.sql -c 'CREATE DATABASE reports'")

    print("\n=== Start the source connector, the join and the aggregate, and both sinks")
    show(folder, "tidemill connector apply shop.json")
    show(folder, "tidemill sql -f pipeline.sql")
    show(folder, "tidemill connector apply postgres-sink.json elasticsearch-sink.json")
    print(f"snapshot: {wait_for_targets(search_url)}")
    show(folder, "psql reports -P pager=off -c '\\d order_details' -c 'TABLE revenue ORDER BY country'")

    print("\n=== Insert, update, change primary keys and delete")
    show(folder, "psql -v ON_ERROR_STOP=1 -f changes.sql")
    summary = wait_for_targets(search_url)
    show(folder, "psql reports -P pager=off -c 'TABLE revenue ORDER BY country'")
    show(folder, f"curl -fsS '{search_url}/order_details/_source/1?pretty'")
    return summary


def main() -> None:
    parser = argparse.ArgumentParser(prog="run", description=__doc__)
    parser.add_argument("binary", metavar="TIDEMILL_BINARY", type=Path)
    binary = parser.parse_args().binary
    print("=== Start Postgres, Elasticsearch and Tidemill (the first run downloads Elasticsearch)", flush=True)
    with servers.running(binary) as running:
        summary = demonstrate(running)
    print(f"\nverified: {summary}")


if __name__ == "__main__":
    main()
