"""Runs the faults in a seeded order under load, then checks the history and the replicas. slow_faults.py starts it."""

import faulthandler
import logging
import math
import os
import random
import shutil
import sys
import time
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from system.cluster.disks import mount_small_disk
from system.cluster.faults.checker import anomalies
from system.cluster.faults.clients import read_final_log
from system.cluster.faults.history import IDEMPOTENT_TOPIC, TOPICS, History, Outcome
from system.cluster.faults.injection import Injector
from system.cluster.faults.load import Load
from system.cluster.faults.network import Network, host
from system.cluster.faults.replicas import require_identical_replicas
from system.cluster.faults.targets import GROUP_TOPIC, TRANSACTION_TOPIC
from system.cluster.nodes import Cluster
from system.kafka.admin import create_topics, partitions_of
from system.support.checks import eventually, require, require_none
from system.support.report import Report
from system.support.servers import ServerGroup

NODE_IDS = (1, 2, 3)
FULL_ROUNDS = 200
# A client that never returns ends the run with a stack dump, this many seconds after the start of the latest fault.
HANG_TIMEOUT = 480
DISK_MEBIBYTES = 512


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
    Fault("restore", 20, Injector.restore_backup),
    Fault("full disk", 20, Injector.full_disk),
)


def schedule(rounds: int, seed: int) -> list[Fault]:
    faults = [fault for fault in FAULTS for _ in range(math.ceil(fault.full_count * rounds / FULL_ROUNDS))]
    random.Random(seed).shuffle(faults)
    return faults


class Scenario(ExitStack):
    def __init__(self, rounds: int, seed: int) -> None:
        super().__init__()
        self.rounds = rounds
        self.seed = seed
        require(self.rounds > 0, "ROUNDS must be positive")
        self.report = Report()
        self.history = History()
        self.injected: Counter[str] = Counter()
        self.compared_batches = 0
        self.backups: dict[int, Path] = {}
        self.cluster = self.enter_context(Cluster(name="faults"))
        logging.basicConfig(filename=self.cluster.directory / "clients.log", level="INFO", format="%(asctime)s %(message)s")
        self.network = Network(self.enter_context(ServerGroup("network")), NODE_IDS)
        for node_id in NODE_IDS:
            node = self.cluster.add(node_id, host=host(node_id), prefix=self.network.prefix(node_id))
            mount_small_disk(node.directory / "disk", DISK_MEBIBYTES)
            node.data_directory = node.directory / "disk" / "data"
        self.cluster.start()
        create_topics(self.cluster.bootstrap, TOPICS)

    def run(self) -> None:
        with self.report.check("the load runs to its end"), Load(self.cluster.bootstrap, self.history, self.seed) as load:
            load.wait_for_progress()
            self.take_first_backups()
            for number, fault in enumerate(schedule(self.rounds, self.seed), start=1):
                self.report.scenario = f"{number} {fault.name}"
                faulthandler.dump_traceback_later(HANG_TIMEOUT, exit=True)
                chooser = random.Random(f"{self.seed} {number}")
                self.run_fault(fault, Injector(self.cluster, self.network, load, chooser, self.report.log, self.backups))
            self.report.scenario = "results"
            load.drain()
        self.check_results()
        self.history.save(self.cluster.directory / "history.json")
        if self.report.failures:
            self.keep_data()
        self.report.print_summary()
        print(self.summary(), flush=True)

    def take_first_backups(self) -> None:
        for node in self.cluster:
            node.pause()
            self.backups[node.id] = node.back_up()
            node.resume()

    def keep_data(self) -> None:
        """Copies the data directories, whose file systems end with this process."""
        self.cluster.kill()
        for node in self.cluster:
            shutil.copytree(node.data_directory, node.directory / "data")

    def run_fault(self, fault: Fault, injector: Injector) -> None:
        """Raises an exception, which ends the faults, only if the cluster or the load cannot be brought back."""
        failures = len(self.report.failures)
        self.injected[fault.name] += 1
        with self.report.check("the cluster recovers and the load continues"):
            fault.inject(injector)
            self.cluster.wait_until_healthy()
            injector.load.wait_for_progress()
            for node in self.cluster:
                node.require_alive()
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
            self.compared_batches = eventually(lambda: require_identical_replicas(directories, partitions))
        with self.report.check("no node has panicked"):
            lines = [line for node in self.cluster for line in node.log().splitlines()]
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


if __name__ == "__main__":
    with Scenario(int(os.environ.get("ROUNDS", FULL_ROUNDS)), int(os.environ.get("SEED", "0"))) as scenario:
        scenario.run()
    sys.exit(1 if scenario.report.failures else 0)
