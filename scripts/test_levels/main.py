"""The command line of scripts/test."""

import argparse
import os
import re
import signal
import sys
import time
from collections.abc import Iterable, Sequence
from pathlib import Path

from .external_cases import case_stages
from .levels import rust_level, system_level
from .rust_tests import SetupError, count
from .sample import sampled
from .scratch import ScratchDirectory
from .stages import Stage, StagePool, StageResult

INTERRUPTED_STATUS = 130
# The summary repeats this many lines of each failed stage, because a CI log is often read from its end.
REPEATED_LINES = 20
# Blank lines and backtraces would displace the message of a failure.
OMITTED_LINE = re.compile(r"$|\s+\d+: (<|\S+::)|\s+at \S+:\d+|stack backtrace:|note: .*RUST_BACKTRACE")


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/test", description="Runs a level of tests.")
    parser.add_argument("level", choices=["rust", "system", "cases"])
    parser.add_argument("--cases", metavar="DIRECTORY", type=Path, help="also run the external cases in this directory")
    parser.add_argument("--only", metavar="REGEX", type=pattern, default="", help="run the stages whose names match")
    parser.add_argument("--sample", action="store_true", help="reduce the long stages, as CI does")
    # Stages spend much of their time waiting.
    default_jobs = len(os.sched_getaffinity(0)) + 1
    parser.add_argument("--jobs", type=positive, default=default_jobs, help="the number of stages that run at a time")
    arguments = parser.parse_args()
    if arguments.level == "cases" and not arguments.cases:
        parser.error("the level cases needs --cases DIRECTORY")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    start = time.monotonic()
    print("Compiling and running the tests. Each stage is reported when it ends.", flush=True)
    scratch = ScratchDirectory()
    pool = StagePool(arguments.jobs)
    try:
        stages = level_stages(arguments.level, arguments.cases)
        if arguments.sample:
            stages = map(sampled, stages)
        results = pool.run(matching(stages, arguments.only))
    except SetupError as error:
        print(f"test: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return INTERRUPTED_STATUS
    finally:
        scratch.close(has_failures=pool.has_failures)
    if arguments.level == "rust":
        output = "\n".join(result.output for result in results)
        print(f"{count(output, 'passed')} passed, {count(output, 'failed')} failed")
    return summarise(results, time.monotonic() - start)


def level_stages(level: str, cases: Path | None) -> Iterable[Stage]:
    # The cases come first because they run long.
    if cases:
        yield from case_stages(cases.resolve())
    if level == "rust":
        yield from rust_level()
    elif level == "system":
        yield from system_level()


def pattern(text: str) -> re.Pattern[str]:
    try:
        return re.compile(text)
    except re.error as error:
        raise argparse.ArgumentTypeError(f"invalid regular expression: {error}") from error


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"expected a positive integer, found {text!r}")
    return int(text)


def matching(stages: Iterable[Stage], only: re.Pattern[str]) -> Iterable[Stage]:
    names = []
    for stage in stages:
        names.append(stage.name)
        if only.search(stage.name):
            yield stage
    if not any(map(only.search, names)):
        raise SetupError(f"no stage matches {only.pattern!r}; the stages are: {', '.join(names)}")


def summarise(results: Sequence[StageResult], seconds: float) -> int:
    failed = [result for result in results if not result.passed]
    for result in failed:
        lines = [line for line in result.output.splitlines() if not OMITTED_LINE.match(line)]
        print(f"=== the end of {result.name}:", *lines[-REPEATED_LINES:], sep="\n", flush=True)
    if failed:
        names = ", ".join(result.name for result in failed)
        print(f"=== FAILED after {seconds:.0f} s: {names}", file=sys.stderr)
        return 1
    print(f"=== {len(results)} stages passed in {seconds:.0f} s")
    return 0
