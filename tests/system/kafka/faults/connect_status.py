"""Detects Connect tasks that are reported as RUNNING although they do not run."""

import re
import time
from collections import Counter

from system.support.checks import CheckFailed, require

INTERVAL = 0.5
# The status and the metrics are separate requests, and a task needs a moment to start or stop.
ABSENT_TOLERANCE = 5
# Longer than the tolerance for resume times: a running task may still be waiting for a request to time out.
STALLED_TOLERANCE = 20
CONTROL_IDLE_AFTER = 2


def task_count(metrics, connector):
    pattern = rf'^kafka_connect_worker_connector_total_task_count{{connector="{connector}"}} (\S+)$'
    return sum(map(float, re.findall(pattern, metrics, re.MULTILINE)))


class StatusMonitor:
    def __init__(self, connect, control_output, report):
        self.connect = connect
        self.control_output = control_output
        self.report = report
        self.confirmed = Counter()  # connector -> samples in which the status and the metrics both showed the task
        self._states = {}
        self._suspect_since = {}
        self._violations = set()

    def sample(self):
        for output in self.connect.outputs:
            try:
                states = self.connect.task_states(output.name)
                is_running = "RUNNING" in states
                is_absent = is_running and not self._has_task(output.name)
            except CheckFailed:
                # An error response does not claim that the task runs.
                states = "unavailable"
                is_running = False
                is_absent = False
            if self._states.get(output.name) != states:
                self._states[output.name] = states
                self.report.log(f"task states of {output.name}: {states}")
            self.confirmed[output.name] += is_running and not is_absent
            is_stalled = (
                is_running
                and output.is_idle_for(CONTROL_IDLE_AFTER)
                and not self.control_output.is_idle_for(CONTROL_IDLE_AFTER)
            )
            self._track(output.name, "/metrics shows no such task", is_absent, ABSENT_TOLERANCE)
            self._track(output.name, "only the control has output", is_stalled, STALLED_TOLERANCE)

    def _has_task(self, connector):
        return task_count(self.connect.status_client.call("GET", "/metrics").text, connector) > 0

    def _track(self, connector, symptom, is_present, tolerance):
        now = time.monotonic()
        if not is_present:
            self._suspect_since.pop((connector, symptom), None)
        elif now - self._suspect_since.setdefault((connector, symptom), now) > tolerance:
            self._violations.add(f"{connector} was RUNNING for over {tolerance} s while {symptom}")

    def check(self):
        """Reports the violations since the previous call."""
        violations = self._violations
        self._violations = set()
        with self.report.check("Connect reports only running tasks as RUNNING"):
            require(not violations, "; ".join(sorted(violations)))
            for output in self.connect.outputs:
                require(self.confirmed[output.name], f"{output.name} was never both RUNNING and present in /metrics")
