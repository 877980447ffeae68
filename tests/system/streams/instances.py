"""Runs an example program on two instances, and reads its output."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from system.support.commands import output_of
from system.support.files import TIDEMILL, write_properties
from system.support.servers import DevServer, Server


class Instance(Server):
    """A program whose first argument is a file of Streams properties. It keeps its state directory across launches."""

    def __init__(self, program: Path, dev: DevServer, *arguments: str) -> None:
        super().__init__(program.name)
        self.properties: Mapping[str, object] = {
            "application.id": program.name,
            "bootstrap.servers": dev.addresses["kafka"],
            "processing.guarantee": "exactly_once_v2",
            # The tasks of a killed instance move after this time.
            "session.timeout.ms": 10_000,
            "state.dir": self.directory / "state",
        }
        self.command = [program, self.directory / "streams.properties", *arguments]
        self.configure({})

    def configure(self, changes: Mapping[str, object]) -> None:
        self.properties = {**self.properties, **changes}
        write_properties(self.directory / "streams.properties", self.properties)


def tidemill(dev: DevServer, *arguments: object, stdin: str = "") -> str:
    return output_of(TIDEMILL, *arguments, "--bootstrap-server", dev.addresses["kafka"], stdin=stdin)


def read_table(dev: DevServer, topic: str) -> dict[str, Any]:
    """Returns the last committed JSON value of each key that has no tombstone."""
    options = ["--from-beginning", "--format", r"%k\t%S\t%s\n", "-X", "isolation.level=read_committed"]
    rows = {}
    for line in tidemill(dev, "consume", topic, *options).splitlines():
        key, size, value = line.split("\t")
        rows[key] = None if size == "-1" else json.loads(value)
    return {key: value for key, value in rows.items() if value is not None}


def differences(actual: Mapping[str, Any], expected: Mapping[str, Any]) -> list[tuple[str, Any, Any]]:
    keys = sorted(actual.keys() | expected.keys())
    return [(key, actual.get(key), expected.get(key)) for key in keys if actual.get(key) != expected.get(key)]
