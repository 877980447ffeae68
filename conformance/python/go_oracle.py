"""Runs the Go suites against Apache Kafka. A test that fails there is wrong, whatever Tidemill does."""

import argparse
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cache import SuiteMissing
from go_suites import BROKER_CONFIG, SUITES, Suite
from outcome import PASS

from broker import READY_SECONDS, free_address

KAFKA = Path(__file__).resolve().parents[2] / "scripts" / "kafka"
# Kafka delays its first retention check by 30 s, and is slow to create internal topics with 50 partitions.
KAFKA_CONFIG = {"log.initial.task.delay.ms": "0", "offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2"}


@contextmanager
def apache_kafka() -> Iterator[str]:
    """Starts one node in a temporary folder and yields its address."""
    address: str = free_address()  # type: ignore[no-untyped-call]
    host, _, port = address.rpartition(":")
    config = [f"{key}={value}" for key, value in (BROKER_CONFIG | KAFKA_CONFIG).items()]
    with tempfile.TemporaryDirectory(prefix="tidemill-conformance-kafka-") as folder:
        subprocess.run([KAFKA, "format", folder, port, *config], check=True)
        with subprocess.Popen([KAFKA, "serve", folder], stdout=subprocess.DEVNULL) as node:
            try:
                deadline = time.monotonic() + READY_SECONDS
                while not is_listening(host, int(port)):
                    if node.poll() is not None or time.monotonic() > deadline:
                        raise SuiteMissing("Apache Kafka did not start")
                    time.sleep(0.2)
                yield address
            finally:
                node.kill()


def is_listening(host: str, port: int) -> bool:
    """Whether the port accepts connections."""
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


def main() -> int:
    """Returns the exit status: 0 if at least one test ran and all passed."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--suite", action="append", choices=SUITES, help="only this suite (repeatable)")
    parser.add_argument("--only", default="", metavar="TEXT", help="only tests whose name contains this")
    options = parser.parse_args()
    passed = total = 0
    with apache_kafka() as address:
        for name in options.suite or SUITES:
            suite = Suite(name, options.only)
            with suite.folder:
                for test in suite.tests:
                    execution = suite.run(test, address)
                    print(execution.outcome.line(name), flush=True)  # type: ignore[no-untyped-call]
                    total += 1
                    if execution.outcome.result == PASS:
                        passed += 1
                    else:
                        print(execution.log, file=sys.stderr)
    print(f"Apache Kafka: {passed} of {total} passed")
    return 0 if 0 < passed == total else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except SuiteMissing as problem:
        sys.exit(f"conformance: {problem}")
