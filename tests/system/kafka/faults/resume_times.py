"""Measures when each output resumes after a fault, and compares that time with the Java control."""

import time

from system.support.checks import eventually, require

TOLERANCE = 15
# A late workload is observed for this much longer, so that the table shows how late it is.
EXTRA_WAIT = 30
CONTROL_TIMEOUT = 240


class ResumeTimer:
    """Create it immediately after injecting the fault."""

    def __init__(self, deployment, control_output):
        self.deployment = deployment
        self.control_output = control_output
        self.began = time.monotonic()
        self.first_sequence = deployment.feeder.next_sequence

    def _elapsed(self):
        return time.monotonic() - self.began

    def _resume_time(self, output):
        resumed_at = output.resumed_at(self.first_sequence)
        return None if resumed_at is None else resumed_at - self.began

    def check(self):
        report = self.deployment.report
        eventually(lambda: require(self._resume_time(self.control_output), "the control is stalled"), CONTROL_TIMEOUT)
        control = self._resume_time(self.control_output)
        while self._elapsed() < control + TOLERANCE + EXTRA_WAIT:
            self.deployment.check_processes()
            if all(map(self._resume_time, self.deployment.outputs)):
                break
            time.sleep(0.5)
        cells = report.resume_times[report.scenario] = {self.control_output.name: f"{control:.1f} "}
        for output in self.deployment.outputs:
            if output is self.control_output:
                continue
            seconds = self._resume_time(output)
            in_time = seconds is not None and seconds <= control + TOLERANCE
            shown = f">{self._elapsed():.0f}" if seconds is None else f"{seconds:.1f}"
            cells[output.name] = shown + (" " if in_time else "!")
            with report.check(f"{output.name} resumes in time ({shown} s; control {control:.1f} s)"):
                require(in_time, f"more than {TOLERANCE} s after the control")
