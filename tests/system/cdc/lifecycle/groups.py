"""Deletes the consumer groups of a stopped server, as `offsets.retention.minutes` would."""

import json
import socket
import struct
from functools import partial

from system.support.checks import TIMEOUT, eventually
from system.support.commands import output_of
from system.support.files import TIDEMILL

LEAVE_GROUP_KEY = 13
# The first version that can remove a static member.
LEAVE_GROUP_VERSION = 3


def expire_groups(bootstrap_server: str, prefix: str) -> None:
    """Deletes the groups whose names start with `prefix`."""
    eventually(partial(_delete_groups, bootstrap_server, prefix))


def _delete_groups(bootstrap_server: str, prefix: str) -> None:
    def command(*arguments: str) -> str:
        return output_of(TIDEMILL, "group", *arguments, "--bootstrap-server", bootstrap_server)

    groups = [row["group"] for row in json.loads(command("list", "--output=json")) if row["group"].startswith(prefix)]
    for group in groups:
        for row in json.loads(command("describe", group, "--members", "--output=json")):
            _remove_member(bootstrap_server, group, row["member"], row["instance"])
        command("delete", group)


def _remove_member(bootstrap_server: str, group: str, member: str, instance: str | None) -> None:
    """Sends a LeaveGroup request, because the member of a killed process stays until its session times out."""
    header = struct.pack(">hhi", LEAVE_GROUP_KEY, LEAVE_GROUP_VERSION, 0) + _string(None)
    request = header + _string(group) + struct.pack(">i", 1) + _string(member) + _string(instance)
    host, port = bootstrap_server.split(":")
    with socket.create_connection((host, int(port)), TIMEOUT) as connection:
        connection.sendall(struct.pack(">i", len(request)) + request)
        # If the request fails, so does the deletion of the group.
        connection.recv(1024)


def _string(text: str | None) -> bytes:
    if text is None:
        return struct.pack(">h", -1)
    return struct.pack(">h", len(text.encode())) + text.encode()
