"""Reduces `make test-system` to the sample that CI runs within its time budget.

The sample has every stage, and is the same in every run. A long stage runs every Kth test or fewer rounds of its
generated tests, or omits its longest test. A stage without an entry runs whole.
"""

import subprocess
from collections.abc import Callable
from dataclasses import replace

from .stages import Stage

Reduction = Callable[[Stage], Stage]


def arguments(*words: str) -> Reduction:
    return lambda stage: replace(stage, command=[*stage.command, *words])


def variables(**values: str) -> Reduction:
    return lambda stage: replace(stage, variables={**stage.variables, **values})


def every_rust_test(step: int) -> Reduction:
    def reduce(stage: Stage) -> Stage:
        listing = subprocess.run([*stage.command, "--list"], capture_output=True, text=True, check=True).stdout
        names = [line.removesuffix(": test") for line in listing.splitlines() if line.endswith(": test")]
        # The filters of the stage are prefixes, so they select nothing with `--exact`.
        return arguments("--exact", *names[::step])(stage)

    return reduce


REDUCTIONS: dict[str, list[Reduction]] = {
    "ksql cases on a server": [arguments("--every", "10")],
    "ksql cases over rest": [arguments("--every", "4")],
    "ksql cases with queued inputs": [arguments("--every", "5")],
    "console": [arguments("--grep-invert=5,000 topics")],
    # Seed 7 has four partitions, two servers, a kill and a time zone other than UTC.
    "views": [arguments("--", "--every=2"), variables(SEED="7", ROUNDS="1", PATTERNS="50")],
    "cluster": [arguments("--", "--every=3")],
    "kafka": [arguments("--", "--every=3")],
    "security/rest": [arguments("--", "--every=2")],
    "cdc": [arguments("--", "--every=3"), variables(ROUNDS="1")],
    "streams": [variables(ROUNDS="1")],
    "registry": [arguments("--", "--every=3"), variables(ROUNDS="2")],
    "security/broker": [arguments("--", "--every=3")],
    "clients": [arguments("--", "--every=2", "-k", "not cannot_expand_without_a_limit")],
    "connector repairs": [every_rust_test(4)],
    "elasticsearch": [every_rust_test(3)],
    "opensearch": [every_rust_test(5)],
    "connector faults": [every_rust_test(2)],
}


def sampled(stage: Stage) -> Stage:
    for reduce in REDUCTIONS.get(stage.name, []):
        stage = reduce(stage)
    return stage
