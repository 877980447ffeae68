"""`tidemill dev --secure`, as docs/security.md describes it."""

import os
import re
import ssl
import stat
from pathlib import Path

from checks import require
from deployment import TIDEMILL, TestCase, await_acls, run, succeeded, wait_until
from processes import Process, free_port
from rest_client import Client, basic, require_no_secret
from servers import new_directory

PAGE = Path(__file__).resolve().parents[2] / "docs" / "security.md"


class DevSecure(TestCase):
    def setUp(self):
        self.directory = new_directory("dev")
        self.security = self.directory / ".tidemill" / "security"
        self.ports = {name: free_port() for name in ["kafka", "connect", "sql"]}
        self.command = [TIDEMILL, "dev", *(f"--{name}-listen=127.0.0.1:{port}" for name, port in self.ports.items())]
        self.logs = []

    def start(self, *options):
        log = self.directory / f"dev-{len(self.logs)}.log"
        self.logs.append(log)
        process = Process(["env", "RUST_LOG=debug", *self.command, "--secure", *options], log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        wait_until(lambda: require("READY " in log.read_text() or process.poll() is not None, "not ready"))
        process.require_alive()
        return process

    def admin(self, *arguments):
        return succeeded(run(TIDEMILL, *arguments, "--client-config", self.security / "client.properties"))

    def admin_password(self):
        return re.search(r'password="([^"]+)"', (self.security / "client.properties").read_text())[1]

    def client(self, name):
        return Client(self.ports[name], ssl.create_default_context(cafile=self.security / "ca.pem"))

    def assert_logs_lack(self, *secrets):
        for log in self.logs:
            text = log.read_text()
            require_no_secret(text, log)
            self.assertFalse([secret for secret in secrets if secret in text], log)

    def test_the_documented_commands_work(self):
        first, *commands = re.search(r"## Trying it.*?```sh\n(.*?)```", PAGE.read_text(), re.DOTALL)[1].splitlines()
        self.assertEqual(first, "tidemill dev --secure &")
        self.start()
        wait_until(lambda: require(self.admin("consume", "orders", "--count", 1, "--raw"), "no sample record"))
        (self.directory / "tidemill").symlink_to(TIDEMILL)
        script = "\n".join(commands).replace(":8088", f":{self.ports['sql']}") + '\necho; echo "$password"'
        self.assertEqual(set(re.findall(r"://([^/\s]+)", script)), {f"127.0.0.1:{self.ports['sql']}"})
        environment = {"PATH": f"{self.directory}:{os.environ['PATH']}", "no_proxy": "127.0.0.1"}
        output = succeeded(run("bash", "-euc", script, environment=environment, directory=self.directory))
        self.assertIn("Item_", output)
        self.assertIn("KsqlServerInfo", output)
        secret = output.split()[-1]
        self.client("sql").statement(basic("ann", secret), "SELECT * FROM pageviews LIMIT 1;", "/query").expect(403)
        self.client("connect").request(basic("ann", secret), "GET", "/connectors").expect(403)
        for name in ["sql", "connect"]:
            self.client(name).request(None, "GET", "/").expect(401)
        self.assertIn(str(self.security / "client.properties"), self.logs[0].read_text())
        self.assert_logs_lack(secret, self.admin_password(), "PRIVATE KEY", "INSECURE")

    def test_a_secured_directory_keeps_its_users_acls_and_certificate(self):
        process = self.start("--no-samples")
        self.assertEqual(stat.S_IMODE(self.security.stat().st_mode), 0o700)
        for name in ["server.pem", "client.properties"]:
            self.assertEqual(stat.S_IMODE((self.security / name).stat().st_mode), 0o600, name)
        ann = basic("ann", self.admin("user", "set", "ann").strip())
        self.admin("acl", "add", "--allow-principal=ann", "--operation=DescribeConfigs", "--group=tidemill:sql:default_")
        await_acls()
        files = {file.name: file.read_text() for file in self.security.iterdir()}
        process.require_clean_shutdown()

        self.assert_fails(run(*self.command, directory=self.directory), "--secure")
        self.assert_fails(run(TIDEMILL, "sql", "-e", "SHOW TOPICS;", directory=self.directory), "--secure")

        process = self.start("--no-samples")
        self.assertEqual({file.name: file.read_text() for file in self.security.iterdir()}, files)
        self.client("sql").request(ann, "GET", "/info").expect(200)
        self.client("connect").request(ann, "GET", "/").expect(403)
        process.require_clean_shutdown()

        (self.security / "server.pem").unlink()
        self.start("--no-samples", "--allowed-hosts", "dev.invalid")
        connection = self.client("sql").connect()
        self.addCleanup(connection.close)
        connection.connect()
        names = {name for _, name in connection.sock.getpeercert()["subjectAltName"]}
        self.assertLessEqual({"localhost", "127.0.0.1", "dev.invalid"}, names)
        self.client("connect").request(basic("admin", self.admin_password()), "GET", "/").expect(200)
        self.assert_logs_lack(self.admin_password())
