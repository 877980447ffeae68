"""Starts the workloads with their feeder and observers, and verifies their results at the end."""

import time
from contextlib import ExitStack
from functools import partial

from system.kafka.faults import feeder
from system.kafka.faults.workloads.control import Control
from system.support.checks import TIMEOUT, eventually, require, require_none
from system.support.periodic import Periodic


class Deployment(ExitStack):
    def __init__(self, environment):
        super().__init__()
        self.environment = environment
        self.report = environment.report
        self.feeder = feeder.Feeder(environment.bootstrap)
        self.workloads = []
        self._feeding = self.enter_context(ExitStack())

    @property
    def outputs(self):
        """The outputs of the live workloads. The exit of a workload is reported by `check_processes`."""
        return [output for workload in self.workloads for output in workload.outputs]

    def start(self, workload_classes):
        for workload_class in workload_classes:
            with self.report.check(f"{workload_class.name} is deployed"):
                workload = workload_class(self.environment, self.feeder)
                workload.start()
                self.workloads.append(workload)
        for output in self.outputs:
            self.callback(output.close)
            self.enter_context(Periodic(output.poll, 0.1))
        self._feeding.enter_context(Periodic(lambda: self.feeder.feed(self.workloads), feeder.INTERVAL))

    def find(self, workload_class):
        return next((workload for workload in self.workloads if isinstance(workload, workload_class)), None)

    def check_processes(self):
        """Reports each workload that has exited, and excludes it from later checks."""
        exited = [workload for workload in self.workloads if not workload.server.is_running]
        self.workloads = [workload for workload in self.workloads if workload not in exited]
        for workload in exited:
            with self.report.check(f"{workload.name} stays alive"):
                workload.server.require_alive()

    def check_progress(self):
        first_sequence = self.feeder.next_sequence

        def all_have_progressed():
            self.check_processes()
            stalled = [output.name for output in self.outputs if output.resumed_at(first_sequence) is None]
            require_none(stalled, "outputs are stalled")

        with self.report.check("all workloads process new records on every partition"):
            eventually(all_have_progressed)
            require(self.workloads, "no workload is running")

    def check_results(self):
        self._feeding.close()
        self.feeder.flush()
        total = self.feeder.next_sequence
        deadline = time.monotonic() + TIMEOUT
        correct = []
        for workload in self.workloads:
            with self.report.check(f"{workload.name} has the expected output for {total} records"):
                timeout = max(deadline - time.monotonic(), 0)
                eventually(partial(workload.verify_outputs, total), timeout)
                correct.append(workload)
            workload.verify_queries(total)
        for workload in self.workloads:
            if not isinstance(workload, Control):
                with self.report.check(f"{workload.name} exits with code 0 on SIGTERM"):
                    workload.server.stop()
        # A shutdown commits open transactions, which may contain duplicates.
        time.sleep(2)
        for workload in correct:
            with self.report.check(f"{workload.name} still has the expected output"):
                workload.verify_outputs(total)
