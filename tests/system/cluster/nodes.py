"""Starts the nodes of a cluster as `tidemill broker` processes, configured only by CLUSTER_ID and KAFKA_* variables.

    with Cluster.of(3) as cluster:
        cluster.start()
        cluster[1].kill()

Settings are broker keys such as `broker.rack`; the value None removes a key. A change takes effect at the next start.
"""

import atexit
import http.client
import os
import shutil
import signal
import subprocess
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple, Self

from checks import CheckFailed, eventually, require
from processes import DIE_WITH_PARENT, Process, free_port
from servers import new_directory

TIDEMILL = os.environ["TIDEMILL"]
CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"
COMBINED = "broker,controller"
BROKER = "broker"
CONTROLLER = "controller"
WAIT = 60

Settings = Mapping[str, object]


def wait_until(assertion, timeout: float = WAIT):
    return eventually(assertion, timeout, interval=0.1)


def variable_name(key: str) -> str:
    """Returns the environment variable of a broker key, by the rules of Apache Kafka's container image."""
    if key == "cluster.id":
        return "CLUSTER_ID"
    return "KAFKA_" + key.upper().replace("_", "__").replace("-", "___").replace(".", "_")


def tidemill(*arguments: object, stdin: str = "", timeout: float = 2 * WAIT) -> subprocess.CompletedProcess[str]:
    """Runs the binary to completion, and returns the result whatever the exit code."""
    command = [*DIE_WITH_PARENT, TIDEMILL, *map(str, arguments)]
    try:
        return subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=timeout, check=False)
    except subprocess.TimeoutExpired as expired:
        output = ((expired.stdout or b"") + (expired.stderr or b"")).decode()
        raise CheckFailed(f"{arguments} did not exit within {timeout} s\n{output[-3000:]}") from None


def succeeded(result: subprocess.CompletedProcess[str]) -> str:
    require(result.returncode == 0, f"exit code {result.returncode}\n{result.stdout[-3000:]}{result.stderr[-3000:]}")
    return result.stdout


class HttpResponse(NamedTuple):
    status: int
    body: str


class Node:
    """One process, which keeps its folder and ports across restarts. Start it from the main thread only.

    `prefix` precedes the command, for example `ip netns exec NAME`. It must exec the command, so that signals arrive.
    """

    def __init__(
        self,
        cluster: "Cluster",
        node_id: int,
        directory: Path,
        roles: str,
        host: str,
        prefix: Sequence[str],
        settings: Settings,
    ) -> None:
        self.cluster = cluster
        self.id = node_id
        self.roles = roles
        self.host = host
        self.prefix = list(prefix)
        self.settings = dict(settings)
        self.port, self.controller_port, self.http_port = free_port(), free_port(), free_port()
        self.data_directory = directory / "data"
        self.log_file = directory / "server.log"
        self.process: Process | None = None
        self.is_paused = False
        self._log_start = 0
        directory.mkdir()

    @property
    def is_broker(self) -> bool:
        return BROKER in self.roles

    @property
    def is_controller(self) -> bool:
        return CONTROLLER in self.roles

    @property
    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    @property
    def address(self) -> str:
        return f"{self.host}:{self.port}"

    @property
    def controller_address(self) -> str:
        return f"{self.host}:{self.controller_port}"

    def environment(self) -> dict[str, str]:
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

    def launch(self) -> None:
        """Starts the process without waiting for it."""
        require(not self.is_running, f"node {self.id} is already running")
        self._log_start = self.log_file.stat().st_size if self.log_file.exists() else 0
        variables = [f"{name}={value}" for name, value in self.environment().items()]
        self.process = Process([*self.prefix, "env", *variables, TIDEMILL, "broker"], self.log_file)

    def start(self) -> None:
        self.launch()
        self.wait_until_ready()

    def wait_until_ready(self, timeout: float = WAIT) -> None:
        """Waits for the READY line of the latest start."""

        def require_ready_or_exited() -> None:
            require("READY " in self.log() or not self.is_running, f"node {self.id} is not ready{self.log_tail()}")

        wait_until(require_ready_or_exited, timeout)
        require(self.is_running, f"node {self.id} exited with code {self.process.returncode}{self.log_tail()}")

    def wait_for_log(self, message: str) -> None:
        wait_until(lambda: require(message in self.log(), f"no {message!r} in the log{self.log_tail()}"))

    def stop(self) -> None:
        """Sends SIGTERM and requires exit code 0."""
        self.process.require_clean_shutdown()

    def kill(self) -> None:
        """Sends SIGKILL and waits for the exit."""
        if self.process:
            self.process.kill()
            self.process.wait()
        self.is_paused = False

    def pause(self) -> None:
        self.process.send_signal(signal.SIGSTOP)
        self.is_paused = True

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)
        self.is_paused = False

    def wipe(self) -> None:
        """Kills the process and replaces its data directory with an empty one, as a new disk does."""
        self.kill()
        shutil.rmtree(self.data_directory)
        self.data_directory.mkdir()

    def log(self) -> str:
        """Returns the stdout and stderr of the latest start. `log_file` has all starts."""
        return self.log_file.read_bytes()[self._log_start :].decode(errors="replace")

    def log_tail(self) -> str:
        return "".join(f"\n    {line[:400]}" for line in self.log().splitlines()[-5:]) + f"\n    ({self.log_file})"

    def get(self, path: str) -> HttpResponse:
        connection = http.client.HTTPConnection(self.host, self.http_port, timeout=10)
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return HttpResponse(response.status, response.read().decode())
        except (OSError, http.client.HTTPException) as error:
            raise CheckFailed(f"GET {path} on node {self.id}: {error!r}{self.log_tail()}") from None
        finally:
            connection.close()

    def require_ready(self) -> None:
        response = self.get("/health/ready")
        require(response.status == 200, f"/health/ready of node {self.id}: {response}")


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
        atexit.register(self.kill)

    @classmethod
    def of(cls, size: int, settings: Settings | None = None, name: str = "cluster") -> "Cluster":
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

    def command(self, *arguments: object, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Runs a client command such as `cluster status` against the live brokers."""
        bootstrap = ",".join(node.address for node in self.live_nodes if node.is_broker)
        return tidemill(*arguments, "--bootstrap-server", bootstrap, *self.client_options, stdin=stdin)

    def start(self) -> "Cluster":
        """Starts every node that is not running, and waits until the cluster is healthy."""
        stopped = [node for node in self if not node.is_running]
        for node in stopped:
            node.launch()
        for node in stopped:
            node.wait_until_ready()
        self.wait_until_healthy()
        return self

    def wait_until_healthy(self, timeout: float = WAIT) -> None:
        """Waits until every live node is ready and `tidemill cluster status` exits with 0."""

        def require_healthy() -> None:
            for node in self.live_nodes:
                node.require_ready()
            succeeded(self.command("cluster", "status"))

        eventually(require_healthy, timeout, interval=0.25)

    def kill(self) -> None:
        for node in self:
            node.kill()
