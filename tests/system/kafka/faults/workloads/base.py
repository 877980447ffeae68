"""The interface between the scenarios and a workload."""

from abc import ABC, abstractmethod
from dataclasses import dataclass
from pathlib import Path

from checks import eventually, require
from processes import Processes
from report import Report

# A multiple of the partition count, so that all records of a key are in one input partition.
KEYS = 12


@dataclass
class Environment:
    tidemill: Path
    word_count: Path
    processes: Processes
    report: Report
    bootstrap: str = ""
    brokers: int = 0


class Workload(ABC):
    """One process under test, with its input and its outputs."""

    name: str

    def __init__(self, environment, feeder):
        self.environment = environment
        self.bootstrap = environment.bootstrap
        self.directory = environment.processes.directory / self.name
        self.directory.mkdir()
        self.feeder = feeder
        self.process = None
        self.outputs = []

    @abstractmethod
    def start(self):
        """Creates the topics, starts the process and sets `outputs`."""

    @abstractmethod
    def feed(self, sequence):
        """Writes one input record."""

    @abstractmethod
    def verify_outputs(self, total):
        """Compares the outputs with the expected result of the first `total` input records."""

    def verify_queries(self, total):
        """Runs the checks that need the process to be up, if the workload has any."""

    def launch(self, command):
        self.process = self.environment.processes.start(self.name, command)

    def launch_server(self, *arguments):
        """Starts a Tidemill server and waits for its READY line or its exit."""
        self.launch([self.environment.tidemill, *arguments, "--bootstrap-server", self.bootstrap])

        def is_ready_or_exited():
            ready = "READY " in self.process.log.read_text(errors="replace")
            require(ready or self.process.poll() is not None, f"no READY line{self.process.log_tail()}")

        eventually(is_ready_or_exited, 60)
        self.process.require_alive()
