"""Verifies the unit with systemd, and runs its command for each role."""

import re
import shlex
import unittest

from system.deploy.loopback import DEPLOY, Network, require_no_warnings
from system.support.commands import output_of
from system.support.files import TIDEMILL

UNIT = (DEPLOY / "systemd" / "tidemill@.service").read_text().replace("/usr/local/bin/tidemill", str(TIDEMILL))


class Systemd(unittest.TestCase):
    def test_each_role_starts_and_stops_cleanly(self):
        network = self.enterContext(Network())
        unit = network.directory / "tidemill@broker.service"
        unit.write_text(UNIT)
        self.assertEqual(output_of("sh", "-c", 'systemd-analyze verify --recursive-errors=no "$0" 2>&1', unit), "")
        network.add("host")
        address = network.addresses["host"]
        started = []
        files = {role: f"bootstrap.servers={address}:9092\nlisteners=http://{address}:0\n" for role in ("registry", "connect", "sql", "console")}
        files["sql"] += "ksql.streams.state.dir=state\n"
        for role, properties in {"broker": (DEPLOY / "systemd" / "broker.properties").read_text().replace("127.0.0.1", address), **files}.items():
            directory = network.directory / role
            directory.mkdir()
            (directory / re.search(r"^LoadCredential=(\w+):", UNIT, re.MULTILINE)[1]).write_text(properties)
            command = re.search(r"^ExecStart=(.*)", UNIT, re.MULTILINE)[1].replace("%i", role).replace("%d", str(directory))
            started.append(network.start(role, ["env", f"--chdir={directory}", *shlex.split(command)]))
            self.assertIn("kafka" if role == "broker" else role, started[-1].addresses)
            require_no_warnings(started[-1])
        for server in reversed(started):
            server.stop()
