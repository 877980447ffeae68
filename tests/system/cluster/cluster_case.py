"""The base class of tests that have their own cluster."""

import re
import unittest

from system.cluster.clients import Clients
from system.cluster.nodes import Cluster, Settings
from system.support.checks import eventually, require
from system.support.commands import succeeded

# The default of 50 partitions for each internal topic only makes the tests slower.
SMALL = {
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "group.initial.rebalance.delay.ms": 0,
}


class ClusterCase(unittest.TestCase):
    cluster: Cluster
    clients: Clients

    def define(self, size: int, settings: Settings | None = None) -> Cluster:
        """Defines the test's cluster with `size` combined nodes, without starting it."""
        self.cluster = Cluster.of(size, {**SMALL, **(settings or {})}, name=self._testMethodName[:60])
        self.addCleanup(self.cluster.kill)
        self.clients = Clients(self.cluster)
        return self.cluster

    def succeed(self, *arguments: object) -> str:
        """Runs a client command, requires exit code 0 and returns its stdout."""
        return succeeded(self.cluster.command(*arguments))

    def fail_with(self, message: str, *arguments: object) -> None:
        """Runs a client command, and requires a failure whose output matches the regular expression."""
        result = self.cluster.command(*arguments)
        self.assertNotEqual(result.returncode, 0, result.stdout + result.stderr)
        self.assertRegex(result.stdout + result.stderr, message)

    def wait_for_status(self, message: str) -> None:
        """Waits until `tidemill cluster status` fails with output that matches the regular expression."""
        self.wait_for_failure(message, "cluster", "status")

    def wait_for_failure(self, message: str, *arguments: object) -> None:
        """Repeats a client command until it fails with output that matches the regular expression."""

        def require_failure() -> None:
            result = self.cluster.command(*arguments)
            output = result.stdout + result.stderr
            require(result.returncode != 0 and re.search(message, output), f"exit code {result.returncode}\n{output}")

        eventually(require_failure)
