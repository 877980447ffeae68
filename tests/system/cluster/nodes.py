"""Starts the nodes of a cluster as `tidemill broker` processes, configured only by CLUSTER_ID and KAFKA_* variables.

    with Cluster.of(3) as cluster:
        cluster.start()
        cluster[1].kill()

Settings are broker keys such as `broker.rack`; the value None removes a key. A change takes effect at the next start.
"""

import re
import shutil
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Self

from system.support.checks import eventually, require
from system.support.commands import Result, run, succeeded
from system.support.files import TIDEMILL, new_directory
from system.support.java import CLUSTER_ID
from system.support.ports import free_port
from system.support.rest import Response, RestClient
from system.support.servers import Server

COMBINED = "broker,controller"
BROKER = "broker"
CONTROLLER = "controller"

Settings = Mapping[str, object]


def variable_name(key: str) -> str:
    """Returns the environment variable of a broker key, by the rules of Apache Kafka's container image."""
    if key == "cluster.id":
        return "CLUSTER_ID"
    return "KAFKA_" + key.upper().replace("_", "__").replace("-", "___").replace(".", "_")


class Node(Server):
    """One process, which keeps its folder and ports across restarts.

    `prefix` precedes the command, for example `ip netns exec NAME`. It must exec the command, so that signals arrive.
    """

    def __init__(
        self,
        cluster: Cluster,
        node_id: int,
        directory: Path,
        roles: str,
        host: str,
        prefix: Sequence[str],
        settings: Settings,
    ) -> None:
        directory.mkdir()
        super().__init__(f"node-{node_id}", [*prefix, TIDEMILL, "broker"], directory)
        self.cluster = cluster
        self.id = node_id
        self.roles = roles
        self.host = host
        self.settings = dict(settings)
        self.port = free_port()
        self.controller_port = free_port()
        self.http_port = free_port()
        self.data_directory = directory / "data"

    @property
    def is_broker(self) -> bool:
        return BROKER in self.roles

    @property
    def is_controller(self) -> bool:
        return CONTROLLER in self.roles

    @property
    def address(self) -> str:
        return f"{self.host}:{self.port}"

    @property
    def controller_address(self) -> str:
        return f"{self.host}:{self.controller_port}"

    def _variables(self) -> dict[str, str]:
        listeners = [f"PLAINTEXT://{self.address}"] if self.is_broker else []
        listeners += [f"CONTROLLER://{self.controller_address}"] if self.is_controller else []
        settings = {
            "cluster.id": CLUSTER_ID,
            "node.id": self.id,
            "process.roles": self.roles,
            "controller.quorum.voters": voter_list(self.cluster.voters),
            "controller.listener.names": "CONTROLLER",
            "listeners": ",".join(listeners),
            "advertised.listeners": f"PLAINTEXT://{self.address}" if self.is_broker else None,
            "log.dirs": self.data_directory,
            "http.listener": f"{self.host}:{self.http_port}",
            **self.cluster.settings,
            **self.settings,
        }
        return {variable_name(key): str(value) for key, value in settings.items() if value is not None}

    def launch(self) -> Self:
        self.environment = self._variables()
        return super().launch()

    def wipe(self) -> None:
        """Kills the process and replaces its data directory with an empty one, as a new disk does."""
        self.kill()
        shutil.rmtree(self.data_directory)
        self.data_directory.mkdir()

    def back_up(self) -> Path:
        """Copies the data directory, and returns the copy."""
        return shutil.copytree(self.data_directory, new_directory("backup") / "data")

    def restore(self, backup: Path) -> None:
        """Kills the process and replaces its data directory with a copy."""
        self.wipe()
        shutil.copytree(backup, self.data_directory, dirs_exist_ok=True)

    def metric(self, name: str) -> float:
        """Returns the value of a metric without labels."""
        (line,) = [line for line in self.get("/metrics").text.splitlines() if re.match(rf"{name}(\{{\}})? ", line)]
        return float(line.split()[1])

    def get(self, path: str) -> Response:
        self.require_alive()
        return RestClient(f"{self.host}:{self.http_port}", timeout=10).send("GET", path)

    def require_ready(self) -> None:
        self.get("/health/ready").expect(200)

    def wait_for_symptom(self, *messages: str) -> None:
        """Waits until the node is not ready, and has the messages in its log and in /health/ready."""

        def require_symptom() -> None:
            response = self.get("/health/ready").expect(503)
            for message in messages:
                require(message in response.text, f"no {message!r} in {response.text}")
                require(message in self.current_log(), f"no {message!r} in the log{self.log_tail()}")

        eventually(require_symptom)


def voter_list(voters: Iterable[Node]) -> str:
    return ",".join(f"{node.id}@{node.controller_address}" for node in voters)


class Cluster:
    """A set of nodes with common settings. They are killed on leaving the `with` block, or when the run ends."""

    def __init__(self, settings: Settings | None = None, name: str = "cluster") -> None:
        self.directory: Path = new_directory(name)
        self.settings = dict(settings or {})
        self.nodes: list[Node] = []
        # The value of controller.quorum.voters.
        self.voters: list[Node] = []
        # Further options of `command`, such as credentials.
        self.client_options: list[str] = []

    @classmethod
    def of(cls, size: int, settings: Settings | None = None, name: str = "cluster") -> Cluster:
        """Returns a cluster of voters with both roles and ids from 1. They are not started."""
        cluster = cls(settings, name)
        for node_id in range(1, size + 1):
            cluster.add(node_id)
        return cluster

    def add(
        self,
        node_id: int,
        roles: str = COMBINED,
        *,
        host: str = "127.0.0.1",
        prefix: Sequence[str] = (),
        settings: Settings | None = None,
        voter: bool = True,
    ) -> Node:
        """Defines a node without starting it. A controller is added to the voter list unless `voter` is false."""
        copies = sum(node.id == node_id for node in self)
        directory = self.directory / (f"node-{node_id}" + "-duplicate" * copies)
        node = Node(self, node_id, directory, roles, host, prefix, settings or {})
        self.nodes.append(node)
        if voter and node.is_controller:
            self.voters.append(node)
        return node

    def __getitem__(self, node_id: int) -> Node:
        return next(node for node in self if node.id == node_id)

    def __iter__(self) -> Iterator[Node]:
        return iter(self.nodes)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.kill()

    @property
    def live_nodes(self) -> list[Node]:
        return [node for node in self if node.is_running and not node.is_paused]

    @property
    def bootstrap(self) -> str:
        """The addresses of all brokers, including stopped ones."""
        return ",".join(node.address for node in self if node.is_broker)

    def command(self, *arguments: object, stdin: str = "") -> Result:
        """Runs a client command such as `cluster status` against the live brokers."""
        bootstrap = ",".join(node.address for node in self.live_nodes if node.is_broker)
        return run(TIDEMILL, *arguments, "--bootstrap-server", bootstrap, *self.client_options, stdin=stdin)

    def start(self) -> Cluster:
        """Starts every node that is not running, and waits until the cluster is healthy."""
        stopped = [node for node in self if not node.is_running]
        for node in stopped:
            node.launch()
        for node in stopped:
            node.wait_until_ready()
        self.wait_until_healthy()
        return self

    def wait_until_healthy(self) -> None:
        """Waits until every live node is ready and `tidemill cluster status` exits with 0."""

        def require_healthy() -> None:
            for node in self.live_nodes:
                node.require_ready()
            succeeded(self.command("cluster", "status"))

        eventually(require_healthy)

    def kill(self) -> None:
        for node in self:
            node.kill()
