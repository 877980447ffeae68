"""The base class of tests that damage replicas of the topic `events`."""

import contextlib
from collections.abc import Sequence

from system.cluster.cluster_case import ClusterCase
from system.cluster.faults.replicas import require_identical_replicas
from system.support.checks import eventually, require, require_equal

OFFLINE_REPLICAS = "kafka_server_replicamanager_offlinereplicacount"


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

    def write_segments(self, count: int, replicas: Sequence[int] = (1, 2, 3)) -> list[str]:
        self.clients.create_topic("events", [list(replicas)], config={"segment.bytes": 1 << 20})
        return [value for number in range(count) for value in self.clients.produce("events", [f"{number}" + "x" * 600_000])]

    def remove_segments(self, node_id: int, offsets: Sequence[int], *, accept: bool = True) -> None:
        directory = self.cluster[node_id].data_directory / "events-0"
        for offset in offsets:
            (directory / f"{offset:020}.log").unlink()
        if accept:
            (directory / "accept-data-loss").touch()

    def require_recovered(self, values: list[str]) -> None:
        """Requires equal replicas without faults, which accept writes and keep `values` through a restart."""
        self.cluster.wait_until_healthy()
        values = values + self.clients.produce("events", ["later"])
        for _ in range(2):
            eventually(self.require_identical_logs)
            eventually(lambda: require_equal({node.metric(OFFLINE_REPLICAS) for node in self.cluster}, {0}))
            self.clients.require_values("events", values)
            self.cluster.kill()
            self.cluster.start()
