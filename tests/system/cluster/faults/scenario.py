"""Runs the faults in a seeded order under load, then checks the history and the replicas. Start it with `faults`."""

import faulthandler
import logging
import math
import os
import random
import time
import unittest
from collections import Counter
from collections.abc import Callable
from typing import NamedTuple

from checks import require, require_none
from fault_checker import anomalies
from fault_clients import read_final_log
from fault_history import IDEMPOTENT_TOPIC, TOPICS, History, Outcome
from fault_injection import Injector
from fault_load import Load
from fault_network import Network, host
from fault_replicas import require_identical_replicas
from fault_targets import GROUP_TOPIC, TRANSACTION_TOPIC
from kafka_admin import create_topics, partitions_of
from nodes import Cluster, wait_until
from processes import Processes
from report import Report

NODE_IDS = (1, 2, 3)
FULL_ROUNDS = 200
# A client that never returns ends the run with a stack dump, this many seconds after the start of the latest fault.
HANG_TIMEOUT = 480


class Fault(NamedTuple):
    name: str
    full_count: int
    inject: Callable[[Injector], None]


FAULTS = (
    Fault("leader kill", 100, Injector.kill_leader),
    Fault("pause", 50, Injector.pause),
    Fault("network partition", 50, Injector.partition),
    Fault("rolling restart", 20, Injector.rolling_restart),
    Fault("disk wipe", 10, Injector.wipe_disk),
)


def schedule(rounds: int, seed: int) -> list[Fault]:
    faults = [fault for fault in FAULTS for _ in range(math.ceil(fault.full_count * rounds / FULL_ROUNDS))]
    random.Random(seed).shuffle(faults)
    return faults


class FaultSuite(unittest.TestCase):
    def setUp(self) -> None:
        self.rounds, self.seed = int(os.environ["ROUNDS"]), int(os.environ["SEED"])
        require(self.rounds > 0, "ROUNDS must be positive")
        self.report = Report()
        self.history = History()
        self.injected: Counter[str] = Counter()
        self.compared_batches = 0
        self.cluster = self.enterContext(Cluster(name="faults"))
        logging.basicConfig(filename=self.cluster.directory / "clients.log", level="INFO", format="%(asctime)s %(message)s")
        self.network = Network(self.enterContext(Processes(self.cluster.directory / "network")), NODE_IDS)
        for node_id in NODE_IDS:
            self.cluster.add(node_id, host=host(node_id), prefix=self.network.prefix(node_id))
        self.cluster.start()
        create_topics(self.cluster.bootstrap, TOPICS)

    def test_faults_under_load(self) -> None:
        with self.report.check("the load runs to its end"), Load(self.cluster.bootstrap, self.history, self.seed) as load:
            load.wait_for_progress()
            for number, fault in enumerate(schedule(self.rounds, self.seed), start=1):
                self.report.scenario = f"{number} {fault.name}"
                faulthandler.dump_traceback_later(HANG_TIMEOUT, exit=True)
                chooser = random.Random(f"{self.seed} {number}")
                self.run_fault(fault, Injector(self.cluster, self.network, load, chooser, self.report.log))
            self.report.scenario = "results"
            load.drain()
        self.check_results()
        self.history.save(self.cluster.directory / "history.json")
        self.report.print_summary()
        print(self.summary(), flush=True)
        self.assertFalse(self.report.failures)

    def run_fault(self, fault: Fault, injector: Injector) -> None:
        """Raises an exception, which ends the faults, only if the cluster or the load cannot be brought back."""
        failures = len(self.report.failures)
        self.injected[fault.name] += 1
        with self.report.check("the cluster recovers and the load continues"):
            fault.inject(injector)
            self.cluster.wait_until_healthy()
            injector.load.wait_for_progress()
            for node in self.cluster:
                node.process.require_alive()
        if len(self.report.failures) > failures:
            self.network.heal()
            for node in self.cluster:
                node.resume()
            self.cluster.start()
            injector.load.wait_for_progress()

    def check_results(self) -> None:
        with self.report.check("the history has no anomalies"):
            self.history.final_log = read_final_log(self.cluster.bootstrap)
            found = anomalies(self.history)
            require(not found, "; ".join(f"{len(records)} {kind}, such as {records[:3]}" for kind, records in found.items()))
        with self.report.check("every write has a known outcome"):
            require_none(self.history.fatal_errors, "transactional producers had a fatal error")
            require_none([write for write in self.history.writes if write.outcome == Outcome.UNKNOWN], "writes have none")
        with self.report.check("the replicas have identical batches"):
            partitions = [
                f"{topic}-{partition.id}"
                for topic in (*TOPICS, GROUP_TOPIC, TRANSACTION_TOPIC)
                for partition in partitions_of(self.cluster.bootstrap, topic)
            ]
            directories = [node.data_directory for node in self.cluster]
            self.compared_batches = wait_until(lambda: require_identical_replicas(directories, partitions), 30)
        with self.report.check("no node has panicked"):
            lines = [line for node in self.cluster for line in node.log_file.read_text(errors="replace").splitlines()]
            require_none([line for line in lines if "panicked" in line], "log lines report a panic")

    def summary(self) -> str:
        faults = ", ".join(f"{self.injected[fault.name]} {fault.name}s" for fault in FAULTS)
        transactions = Counter(write.outcome for write in self.history.writes if write.records[0].topic != IDEMPOTENT_TOPIC)
        verdict = f"FAILED, {len(self.report.failures)} failed checks" if self.report.failures else "passed"
        return (
            f"cluster faults: {verdict}; seed {self.seed}; {faults}; {transactions[Outcome.COMMITTED]} committed and "
            f"{transactions[Outcome.ABORTED]} aborted transactions, {len(self.history.final_log)} records, "
            f"{self.compared_batches} identical batches on each replica; {time.monotonic() - self.report.started:.0f} s"
        )
