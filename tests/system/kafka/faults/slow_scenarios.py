"""Parses the command line, runs the selected scenarios and sets the exit code."""

import argparse
import os
import shutil
import signal
import sys
import tempfile
from pathlib import Path

import cluster_scenarios
import old_broker_scenario
from cluster import CLUSTERS
from processes import Processes
from report import Report
from workloads import WORKLOADS
from workloads.base import Environment

CLUSTER_SCENARIOS = ["first-start", *cluster_scenarios.FAULTS]
SCENARIOS = [*CLUSTER_SCENARIOS, "old-broker"]


def parse_arguments():
    parser = argparse.ArgumentParser(prog="tests/kafka-cluster/run")
    parser.add_argument("tidemill", type=Path, metavar="TIDEMILL_BINARY")
    parser.add_argument("word_count", type=Path, metavar="WORD_COUNT_BINARY")
    parser.add_argument("--brokers", choices=list(CLUSTERS), default="kafka", help="the implementation of the three nodes")
    parser.add_argument("--only", action="append", choices=SCENARIOS, help="run this scenario; repeatable")
    parser.add_argument(
        "--workloads",
        type=lambda names: names.split(","),
        default=list(WORKLOADS),
        metavar="LIST",
        help=f"comma-separated subset of {','.join(WORKLOADS)}",
    )
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep logs and data in this new directory")
    arguments = parser.parse_args()
    if unknown := set(arguments.workloads) - set(WORKLOADS):
        parser.error(f"unknown workloads: {sorted(unknown)}")
    for binary in [arguments.tidemill] + [arguments.word_count] * ("streams" in arguments.workloads):
        if not os.access(binary, os.X_OK):
            parser.error(f"{binary} is not an executable file")
    if arguments.keep and arguments.keep.exists():
        parser.error(f"{arguments.keep} already exists")
    return arguments


def run(arguments, root, report):
    selected = arguments.only or (SCENARIOS if arguments.brokers == "kafka" else CLUSTER_SCENARIOS)
    faults = [name for name in cluster_scenarios.FAULTS if name in selected]

    def environment(processes):
        binaries = arguments.tidemill.resolve(), arguments.word_count.resolve()
        return Environment(*binaries, processes, report)

    if faults or "first-start" in selected:
        with Processes(root / "cluster") as processes, report.check("the three-node run completes"):
            cluster_scenarios.run(environment(processes), arguments.brokers, arguments.workloads, faults)
    if "old-broker" in selected:
        with Processes(root / "old-broker") as processes, report.check("the Kafka 2.6 run completes"):
            old_broker_scenario.run(environment(processes), arguments.workloads)


def main():
    arguments = parse_arguments()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _frame: sys.exit(128 + received))
    root = (arguments.keep or Path(tempfile.mkdtemp(prefix="tidemill-kafka-cluster-"))).resolve()
    report = Report()
    try:
        run(arguments, root, report)
    finally:
        report.print_summary()
        if arguments.keep or report.failures:
            print(f"Logs and data: {root}")
        else:
            shutil.rmtree(root)
    return 1 if report.failures else 0


if __name__ == "__main__":
    sys.exit(main())
