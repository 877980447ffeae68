"""One network namespace for each node, joined by a bridge in the namespace of the clients."""

import json
import os
from collections.abc import Iterable, Sequence

from system.support.checks import eventually, require
from system.support.commands import output_of
from system.support.servers import ServerGroup
from system.support.tools import program

# The endpoint of the suite and its clients. The other endpoints are node ids.
CLIENTS = 254
BRIDGE = "bridge0"
UNOWNED_MAC = "02:00:00:00:ff:ff"

# The packets from the first endpoint to the second.
Link = tuple[int, int]


def host(endpoint: int) -> str:
    return f"192.0.2.{endpoint}"


def mac(endpoint: int) -> str:
    return f"02:00:00:00:00:{endpoint:02x}"


class Network:
    """Cuts a link by pointing the sender's neighbour entry at a MAC address that no interface has.

    The packets are then lost silently. With a blackhole route, the sender's `connect` would fail at once.
    """

    def __init__(self, holders: ServerGroup, node_ids: Sequence[int]) -> None:
        self._prefixes: dict[int, list[str]] = {CLIENTS: []}
        self._cut: list[Link] = []
        interfaces = json.loads(self._ip(CLIENTS, "-json link"))
        require(
            not any("UP" in interface["flags"] for interface in interfaces),
            "this is not a new network namespace; start the scenario with slow_faults.py",
        )
        self._ip(CLIENTS, f"link add name {BRIDGE} address {mac(CLIENTS)} type bridge")
        for node_id in node_ids:
            self._add_namespace(holders, node_id)
        for endpoint in self._prefixes:
            self._ip(endpoint, "link set dev lo up")
            self._ip(endpoint, f"address add {host(endpoint)}/24 dev {self._device(endpoint)}")
            self._ip(endpoint, f"link set dev {self._device(endpoint)} up")
            for peer in self._prefixes.keys() - {endpoint}:
                self._set_neighbour(endpoint, peer, mac(peer))

    def prefix(self, endpoint: int) -> list[str]:
        """Returns the command prefix that enters the namespace of `endpoint`."""
        return self._prefixes[endpoint]

    def cut(self, links: Iterable[Link]) -> None:
        for sender, receiver in links:
            self._cut.append((sender, receiver))
            self._set_neighbour(sender, receiver, UNOWNED_MAC)

    def heal(self) -> None:
        while self._cut:
            sender, receiver = self._cut.pop()
            self._set_neighbour(sender, receiver, mac(receiver))

    def _add_namespace(self, holders: ServerGroup, node_id: int) -> None:
        # This process keeps the namespace alive while the node is down.
        holder = holders.launch(f"namespace-{node_id}", ["unshare", "--net", "sleep", "infinity"])
        path = f"/proc/{holder.process.pid}/ns/net"

        def require_new_namespace() -> None:
            holder.require_alive()
            require(os.readlink(path) != os.readlink("/proc/self/ns/net"), "unshare has not created a namespace")

        eventually(require_new_namespace)
        self._prefixes[node_id] = ["nsenter", f"--net={path}"]
        peer = f"name {self._device(node_id)} address {mac(node_id)} netns {holder.process.pid}"
        self._ip(CLIENTS, f"link add name port{node_id} type veth peer {peer}")
        self._ip(CLIENTS, f"link set dev port{node_id} master {BRIDGE} up")

    def _set_neighbour(self, sender: int, receiver: int, address: str) -> None:
        self._ip(sender, f"neighbour replace {host(receiver)} lladdr {address} dev {self._device(sender)} nud permanent")

    def _ip(self, endpoint: int, arguments: str) -> str:
        return output_of(*self._prefixes[endpoint], program("ip"), *arguments.split())

    @staticmethod
    def _device(endpoint: int) -> str:
        return BRIDGE if endpoint == CLIENTS else "eth0"
