"""The base class of tests that damage replicas of the topic `events`."""

import contextlib

from system.cluster.cluster_case import ClusterCase
from system.cluster.faults.replicas import require_identical_replicas
from system.support.checks import require


class RepairCase(ClusterCase):
    def require_repaired(self, values: list[str]) -> None:
        """Requires that the preferred leader returns and serves all records."""
        self.cluster.wait_until_healthy()
        self.clients.elect_preferred_leader("events")
        self.clients.require_values("events", values)

    def require_identical_logs(self) -> None:
        directories = [self.cluster[node_id].data_directory for node_id in self.clients.partitions("events")[0].replicas]
        with contextlib.suppress(FileNotFoundError):
            require_identical_replicas(directories, ["events-0"])
            require(not any(list(directory.glob("*-faulty")) for directory in directories), "a copy is still set aside")
            return
        require(False, "a segment has just been replaced")
