"""Runs the Go clients: our tests in conformance/go, and a selection of kafka-go's own tests."""

import argparse
import os
import re
import subprocess
import tempfile
import time
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cache import SuiteMissing
from go_toolchain import binaries, go, output
from outcome import FAIL, PASS, SKIP, Outcome, one_line

from broker import Broker

MODULE = Path(__file__).resolve().parent.parent / "go"
# By suite: the package with the tests, and the module file that pins the client.
SUITES = {
    "sarama-1.43": ("./sarama", "sarama-1.43.mod"),
    "sarama": ("./sarama", "go.mod"),
    "kafka-go": ("./kafkago", "go.mod"),
}
KAFKA_GO = "github.com/segmentio/kafka-go"
UPSTREAM_PREFIX = "upstream/"
UPSTREAM = tomllib.loads((MODULE / "kafka-go-upstream.toml").read_text(encoding="utf-8"))
LIMIT_SECONDS = 180
# The retention tests need frequent checks. kafka-go's tests expect the other values, as in its docker-compose.yml.
BROKER_CONFIG = {
    "log.retention.check.interval.ms": "500",
    "group.initial.rebalance.delay.ms": "3000",
    "message.max.bytes": "200000000",
    "num.partitions": "1",
}


@dataclass
class Execution:
    """The result of one test, and everything that the test printed."""

    outcome: Outcome
    log: str


class Suite:
    """The compiled tests of one suite, which run against any broker."""

    def __init__(self, name: str, only: str) -> None:
        self.name = name
        self.folder = tempfile.TemporaryDirectory(prefix="tidemill-conformance-go-")
        self.program = Path(self.folder.name, "own.test")
        package, module_file = SUITES[name]
        if unformatted := output([binaries() / "gofmt", "-l", "."], MODULE):
            raise SuiteMissing(f"gofmt would change these files in {MODULE}:\n{unformatted}")
        flags = ["-mod=readonly", f"-modfile={module_file}"]
        go(MODULE, "vet", *flags, "./fixture", package)
        go(MODULE, "test", *flags, "-c", "-o", self.program, package)
        tests = output([self.program, "-test.list=^Test"], MODULE).split()
        if name == "kafka-go":
            tests += [UPSTREAM_PREFIX + test for test in UPSTREAM["tests"]]
        self.tests = [test for test in tests if only in test]

    def run(self, test: str, address: str) -> Execution:
        """Runs one test in its own process, so that a panic cannot affect other tests."""
        function = test.removeprefix(UPSTREAM_PREFIX)
        if test == function:
            command = [str(self.program)]
        else:
            command = [str(self.upstream_program(address)), f"-test.skip={'|'.join(UPSTREAM['excluded_subtests'])}"]
        command += ["-test.v", f"-test.run=^{function}$", f"-test.timeout={LIMIT_SECONDS}s", "-test.parallel=8"]
        # kafka-go's tests return early, and pass, if KAFKA_VERSION names an old release.
        environment = os.environ | {"KAFKA_ADDRESS": address, "KAFKA_VERSION": "4.3.1"}
        started = time.monotonic()
        done = subprocess.run(
            command, cwd=self.folder.name, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True, errors="replace", check=False,
        )
        result, reason = verdict(function, done.returncode, done.stdout)
        return Execution(Outcome(self.name, test, result, time.monotonic() - started, reason), done.stdout)

    def upstream_program(self, address: str) -> Path:
        """Compiles kafka-go's tests from a copy in which `address` replaces the hard-coded localhost:9092."""
        host, _, port = address.rpartition(":")
        copy = Path(self.folder.name, f"kafka-go-{port}")
        program = copy / "upstream.test"
        if not program.exists():
            source = Path(go(MODULE, "list", "-m", "-f", "{{.Dir}}", KAFKA_GO))
            for file in [source / "go.mod", source / "go.sum", *source.rglob("*.go")]:
                text = file.read_text(encoding="utf-8")
                # The whole root package: the library itself has 9092 as its default port.
                if file.parent == source and file.suffix == ".go":
                    text = re.sub(r"\b9092\b", port, text).replace('"localhost', f'"{host}')
                target = copy / file.relative_to(source)
                target.parent.mkdir(parents=True, exist_ok=True)
                target.write_text(text, encoding="utf-8")
            # With -trimpath, the build cache serves the unchanged packages in any folder.
            # -mod=mod lets Go raise the copy's `go 1.23` to the 1.23.0 that a dependency requires.
            go(copy, "test", "-c", "-mod=mod", "-trimpath", "-vet=off", "-o", program, ".")
        return program


def verdict(function: str, status: int, log: str) -> tuple[str, str]:
    """The result and its reason. A test passes only if it ran and none of its subtests was skipped."""
    if status != 0:
        failed = re.findall(r"--- FAIL: \w+/(\S+)", log)
        messages = re.findall(r"^panic: .*", log, re.MULTILINE) or re.findall(r"\w+\.go:\d+: .*", log)
        message = messages[-1] if messages else f"exit status {status}"
        return FAIL, f"{message} (subtests: {', '.join(failed)})" if failed else message
    if skipped := re.findall(r"--- SKIP: (\S+)", log):
        return SKIP, f"skipped: {', '.join(skipped)}"
    if f"--- PASS: {function} " not in log:
        return FAIL, "the test did not run"
    return PASS, ""


class Runner:
    """Runs the tests of one suite against one Tidemill broker."""

    def __init__(self, suite_name: str, options: argparse.Namespace) -> None:
        self.options = options
        self.suite = Suite(suite_name, options.only)
        self.tests = self.suite.tests

    def outcomes(self) -> Iterator[Outcome]:
        """Runs every test, and repeats an unexpected failure once."""
        with self.suite.folder, Broker(self.options.binary, BROKER_CONFIG) as broker:  # type: ignore[no-untyped-call]
            for test in self.tests:
                first = self.suite.run(test, broker.address)
                outcome, log = first.outcome, first.log
                if self.options.expectations.surprised_by(outcome) and not self.options.quick:
                    second = self.suite.run(test, broker.address)
                    outcome, log = second.outcome, log + second.log
                    if outcome.result == PASS:
                        outcome.reason = f"passed when repeated; first: {first.outcome.reason}"
                if ended := broker.ended():
                    outcome.result, outcome.reason = FAIL, ended
                if self.options.logs:
                    file = Path(self.options.logs, self.suite.name, f"{test}.log")
                    file.parent.mkdir(parents=True, exist_ok=True)
                    file.write_text(f"{log}\n--- broker\n{broker.last_words()}", encoding="utf-8")
                outcome.reason = one_line(outcome.reason)  # type: ignore[no-untyped-call]
                yield outcome
