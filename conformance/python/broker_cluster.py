"""Three `tidemill broker` nodes for one test, with the interface of `broker.Broker`."""

import shutil
import tempfile
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Self

from shared_fixtures import ports
from slow_relay import SlowRelay

from broker import Broker

NODE_IDS = (1, 2, 3)
PROTOCOL_MAP = "listener.security.protocol.map"
NODE_LISTENERS = ("INTERNAL", "CONTROLLER")
NODE_LOGIN = (
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="secret" user_node="secret";'
)
# The nodes have their own listeners and principal, so that a test's mechanisms and ACLs apply only to its clients.
COMMON_SETTINGS = {
    "cluster.id": "4L6g3nShT-eMCtK--X86sw",
    "process.roles": "broker,controller",
    "controller.listener.names": "CONTROLLER",
    "inter.broker.listener.name": "INTERNAL",
    "sasl.mechanism.controller.protocol": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "super.users": "User:node",
    **{f"listener.name.{name.lower()}.sasl.enabled.mechanisms": "PLAIN" for name in NODE_LISTENERS},
    **{f"listener.name.{name.lower()}.plain.sasl.jaas.config": NODE_LOGIN for name in NODE_LISTENERS},
}


def free_address() -> str:
    return f"127.0.0.1:{ports.free_port()}"


def node_settings(config: Mapping[str, str], relays: Sequence[SlowRelay]) -> list[dict[str, str]]:
    """Returns the settings of each node. `relays` is empty, or has one relay for each node's client listener."""
    controllers = {node_id: free_address() for node_id in NODE_IDS}
    protocols = [config.get(PROTOCOL_MAP, "PLAINTEXT:PLAINTEXT"), *(f"{name}:SASL_PLAINTEXT" for name in NODE_LISTENERS)]
    common = {
        **COMMON_SETTINGS,
        **config,
        PROTOCOL_MAP: ",".join(protocols),
        "controller.quorum.voters": ",".join(f"{node_id}@{address}" for node_id, address in controllers.items()),
    }
    settings = []
    for index, node_id in enumerate(NODE_IDS):
        client = f"127.0.0.1:{relays[index].target_port}" if relays else free_address()
        advertised = relays[index].address if relays else client
        internal = free_address()
        settings.append(common | {
            "node.id": str(node_id),
            # librdkafka's test 0101 derives `client.rack` from a node id in this way.
            "broker.rack": f"RACK{node_id}",
            "listeners": f"PLAINTEXT://{client},INTERNAL://{internal},CONTROLLER://{controllers[node_id]}",
            "advertised.listeners": f"PLAINTEXT://{advertised},INTERNAL://{internal}",
        })
    return settings


class BrokerCluster:
    """Running nodes with both roles, each in its own rack. `address` is the list of bootstrap servers."""

    def __init__(self, binary: str, config: Mapping[str, str], relays: Sequence[SlowRelay] = ()) -> None:
        # The first start needs every voter, so no node is ready before all have been launched.
        with ThreadPoolExecutor(len(NODE_IDS)) as pool:
            starts = [pool.submit(Broker, binary, settings, None) for settings in node_settings(config, relays)]
        self.nodes = [start.result() for start in starts if not start.exception()]
        self.folder = tempfile.mkdtemp(prefix="tidemill-conformance-")
        for start in starts:
            if failure := start.exception():
                self.close()
                raise failure
        self.address = ",".join(node.address for node in self.nodes)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    def ended(self) -> str:
        """Describes the nodes that have exited; empty while all run."""
        reasons = {node_id: node.ended() for node_id, node in zip(NODE_IDS, self.nodes, strict=True)}  # type: ignore[no-untyped-call]
        return "; ".join(f"node {node_id}: {reason}" for node_id, reason in reasons.items() if reason)

    def log(self) -> str:
        return "".join(f"--- node {node_id}\n{node.log()}" for node_id, node in zip(NODE_IDS, self.nodes, strict=True))

    def close(self) -> None:
        """Kills the nodes and removes their files. A controlled shutdown of the last node would wait for a quorum."""
        for node in self.nodes:
            node.process.kill()
        for node in self.nodes:
            node.close()  # type: ignore[no-untyped-call]
        shutil.rmtree(self.folder, ignore_errors=True)
