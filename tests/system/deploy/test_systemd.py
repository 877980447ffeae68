"""Verifies the unit with systemd, and runs its command for each role."""

import re
import shlex
import unittest

from loopback import DEPLOY, TIDEMILL, Network, await_ready, require_no_warnings
from processes import run_command

UNIT = (DEPLOY / "systemd" / "tidemill@.service").read_text().replace("/usr/local/bin/tidemill", TIDEMILL)


class Systemd(unittest.TestCase):
    def test_each_role_starts_and_stops_cleanly(self):
        network = self.enterContext(Network())
        unit = network.folder / "tidemill@broker.service"
        unit.write_text(UNIT)
        self.assertEqual(run_command(["sh", "-c", 'systemd-analyze verify --recursive-errors=no "$0" 2>&1', unit]), "")
        network.add("host")
        address, started = network.addresses["host"], []
        files = {role: f"bootstrap.servers={address}:9092\nlisteners=http://{address}:0\n" for role in ("registry", "connect", "sql", "console")}
        files["sql"] += "ksql.streams.state.dir=state\n"
        for role, properties in {"broker": (DEPLOY / "systemd" / "broker.properties").read_text().replace("127.0.0.1", address), **files}.items():
            directory = network.folder / role
            directory.mkdir()
            (directory / re.search(r"^LoadCredential=(\w+):", UNIT, re.MULTILINE)[1]).write_text(properties)
            command = re.search(r"^ExecStart=(.*)", UNIT, re.MULTILINE)[1].replace("%i", role).replace("%d", str(directory))
            started.append(network.processes.start(role, ["env", f"--chdir={directory}", *shlex.split(command)]))
            self.assertIn("kafka" if role == "broker" else role, await_ready(started[-1]))
            require_no_warnings(started[-1])
        for process in reversed(started):
            process.require_clean_shutdown()
