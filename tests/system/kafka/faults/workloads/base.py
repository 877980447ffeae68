"""The interface between the scenarios and a workload."""

from abc import ABC, abstractmethod

from system.support.checks import require
from system.support.files import TIDEMILL
from system.support.report import Report
from system.support.servers import ServerGroup

# A multiple of the partition count, so that all records of a key are in one input partition.
KEYS = 12


class Environment(ServerGroup):
    """The servers and the report of one run. Leaving the `with` block fails if a check has failed."""

    def __init__(self, name):
        super().__init__(name)
        self.report = Report()
        self.bootstrap = ""
        self.brokers = 0
        self.callback(self._conclude)

    def _conclude(self):
        self.report.print_summary()
        require(not self.report.failures, "\n".join(self.report.failures))


class Workload(ABC):
    """One process under test, with its input and its outputs."""

    name: str

    def __init__(self, environment, feeder):
        self.environment = environment
        self.bootstrap = environment.bootstrap
        self.directory = environment.directory / self.name
        self.directory.mkdir()
        self.feeder = feeder
        self.server = None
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

    def verify_queries(self, total):  # noqa: B027 (optional for a subclass)
        """Runs the checks that need the process to be up, if the workload has any."""

    def launch(self, command):
        self.server = self.environment.launch(self.name, command)

    def launch_server(self, *arguments):
        """Starts a Tidemill server and waits until it is ready."""
        self.launch([TIDEMILL, *arguments, "--bootstrap-server", self.bootstrap])
        self.server.wait_until_ready()
