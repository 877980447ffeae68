"""Runs the tutorial of docs/cdc.md from an empty database and compares the outputs that the page shows.

Every `sh` block must succeed. A block that is followed by a `text` block only reads, and is repeated until it prints that text.
TIDEMILL_TEST_SEARCH_URL names a running Elasticsearch or OpenSearch; without it, Elasticsearch is started.
"""

import argparse
import difflib
import os
import re
import secrets
import shlex
import subprocess
import sys
import time
import urllib.error
import urllib.request
from dataclasses import dataclass
from pathlib import Path

import servers

TIMEOUT_SECONDS = 60
STEP = re.compile(r"^```sh\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?", re.MULTILINE | re.DOTALL)
INDEX = "order_details"


@dataclass(frozen=True)
class Step:
    """A block of commands, and its output if the page shows one."""

    commands: str
    output: str


def read_steps(index: str) -> list[Step]:
    """Returns the tutorial's steps with its index renamed."""
    page = (servers.ROOT / "docs/cdc.md").read_text()
    tutorial = page[page.index("\n## Tutorial\n") : page.index("\n## Reference\n")]
    source = (servers.ROOT / "examples/cdc/shop.json").read_text()
    if source not in tutorial.replace("$PGPORT", "5432") or source not in (servers.ROOT / "README.md").read_text():
        sys.exit("the tutorial and README.md must both show examples/cdc/shop.json")
    steps = [Step(*blocks) for blocks in STEP.findall(tutorial.replace(INDEX, index).replace(INDEX.upper(), index.upper()))]
    outputs = sum(1 for step in steps if step.output)
    if outputs == 0 or outputs != tutorial.count("```text"):
        sys.exit("the tutorial must show outputs, each directly after its `sh` block")
    return steps


def sql_examples() -> list[Step]:
    """Returns the SQL of the page's reference and of the README's CDC section, which runs on the tutorial's topics."""
    steps = []
    for page, heading in [("docs/cdc.md", "Reference"), ("README.md", "Change data capture")]:
        section = (servers.ROOT / page).read_text().partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
        # The README's block is marked `SQL`, because the README's own test runs all `sql` blocks before the connector exists.
        scripts = re.findall(r"^```(?:sql|SQL)\n(.*?)^```", section, re.MULTILINE | re.DOTALL)
        if not scripts:
            sys.exit(f"{page} has no SQL under {heading}")
        steps += [Step(f"tidemill sql -e {shlex.quote(script)}", "") for script in scripts]
    return steps


def lines(text: str) -> list[str]:
    """Splits output into lines without the trailing spaces that psql prints."""
    return [line.rstrip() for line in text.rstrip().splitlines()]


def check(step: Step, preamble: str, folder: Path) -> None:
    """Runs a step, and exits if it fails or its output still differs at the timeout."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        result = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", preamble + step.commands],
            cwd=folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_SECONDS,
            check=False,
        )
        if result.returncode == 0 and (not step.output or lines(result.stdout) == lines(step.output)):
            return
        if not step.output or time.monotonic() > deadline:
            difference = difflib.unified_diff(lines(step.output), lines(result.stdout), "page", "output", lineterm="")
            sys.exit("\n".join([f"FAILED (exit status {result.returncode}):", step.commands, *difference, result.stderr]))
        time.sleep(0.2)


def delete_index(url: str) -> None:
    """Deletes an index if it exists."""
    try:
        urllib.request.urlopen(urllib.request.Request(url, method="DELETE"), timeout=TIMEOUT_SECONDS).close()
    except urllib.error.HTTPError as error:
        if error.code != 404:
            raise


def main() -> None:
    parser = argparse.ArgumentParser(prog="tutorial-test", description=__doc__)
    parser.add_argument("binary", metavar="TIDEMILL_BINARY", type=Path)
    binary = parser.parse_args().binary
    # Other tests share the search server. The unique name has the same length, so aligned output stays aligned.
    index = f"order_{secrets.token_hex(4)}"[: len(INDEX)]
    exports, *steps = read_steps(index) + sql_examples()
    with servers.running(binary, os.environ.get("TIDEMILL_TEST_SEARCH_URL")) as running:
        actual = {
            "5432": running.postgres_port,
            "http://127.0.0.1:9200": running.search_url,
            "http://127.0.0.1:8088": os.environ["TIDEMILL_SQL_URL"],
        }
        preamble = re.sub("|".join(map(re.escape, actual)), lambda default: actual[default[0]], exports.commands)
        preamble += 'psql() { command psql -v ON_ERROR_STOP=1 "$@"; }\n'
        try:
            for step in steps:
                check(step, preamble, running.folder)
        finally:
            delete_index(f"{running.search_url}/{index}")
    print(f"docs/cdc.md: {len(steps)} steps passed, {sum(1 for step in steps if step.output)} outputs match")


if __name__ == "__main__":
    main()
