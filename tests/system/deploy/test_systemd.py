"""Verifies the unit with systemd, and runs its command for each role with copies of its credentials."""

import re
import shlex
import shutil
import unittest
from pathlib import Path

from system.deploy.loopback import DEPLOY, Network, require_no_warnings
from system.support.certificates import STORE_PASSWORD, Generator
from system.support.commands import output_of
from system.support.files import ROOT, TIDEMILL

UNIT = (DEPLOY / "systemd" / "tidemill@.service").read_text().replace("/usr/local/bin/tidemill", str(TIDEMILL))


class Systemd(unittest.TestCase):
    def setUp(self):
        self.network = self.enterContext(Network())
        self.network.add("host")
        self.address = self.network.addresses["host"]

    def start(self, role, properties):
        """Loads the credentials by the rules of systemd.exec(5), and removes their sources, which the dynamic user cannot read."""
        credentials = self.network.directory / f"credentials-{role}"
        credentials.mkdir()
        self.network.write("host", f"/etc/tidemill/{role}.properties", properties.replace(f"/run/credentials/tidemill@{role}.service", str(credentials)))
        for name, path in re.findall(r"^LoadCredential=(\w+):(.*)", UNIT, re.MULTILINE):
            source = Path(self.network.localize("host", path.replace("%i", role)))
            if source.is_dir():
                for file in source.iterdir():
                    shutil.move(file, credentials / f"{name}_{file.name}")
            elif source.exists():
                shutil.move(source, credentials / name)
            else:
                self.assertRegex(UNIT, f"(?m)^SetCredential={name}:.", "a missing credential without a fallback fails the unit")
        state = self.network.directory / f"state-{role}"
        state.mkdir()
        command = re.search(r"^ExecStart=(.*)", UNIT, re.MULTILINE)[1].replace("%i", role).replace("%d", str(credentials))
        server = self.network.start(role, ["env", f"--chdir={state}", *shlex.split(command)])
        require_no_warnings(server)
        return server

    def test_each_role_starts_and_stops_cleanly(self):
        unit = self.network.directory / "tidemill@broker.service"
        unit.write_text(UNIT)
        self.assertEqual(output_of("sh", "-c", 'systemd-analyze verify --recursive-errors=no "$0" 2>&1', unit), "")
        started = []
        files = {role: f"bootstrap.servers={self.address}:9092\nlisteners=http://{self.address}:0\n" for role in ("registry", "connect", "sql", "console")}
        files["sql"] += "ksql.streams.state.dir=state\n"
        for role, properties in {"broker": (DEPLOY / "systemd" / "broker.properties").read_text().replace("127.0.0.1", self.address), **files}.items():
            started.append(self.start(role, properties))
            self.assertIn("kafka" if role == "broker" else role, started[-1].addresses)
        for server in reversed(started):
            server.stop()

    def test_the_documented_key_store_is_a_credential(self):
        secrets = Path(self.network.localize("host", "/etc/tidemill/broker.secrets"))
        secrets.mkdir(parents=True)
        certificates = Generator(secrets)
        certificates.self_signed("server")
        certificates.pkcs12("server", "server.p12")
        trusted = shutil.copy(secrets / "server.crt", self.network.directory)
        location = re.search(r"(?m)^ssl.keystore.location=/run/.*", (ROOT / "docs/deployment.md").read_text())[0]
        broker = self.start("broker", f"listeners=SSL://127.0.0.1:0\n{location}\nssl.keystore.password={STORE_PASSWORD}\n")
        tls = ["-Xsecurity.protocol=SSL", "-Xssl.truststore.type=PEM", f"-Xssl.truststore.location={trusted}"]
        self.assertIn("yes", output_of(TIDEMILL, "health", f"--bootstrap-server={broker.addresses['kafka']}", *tls))
