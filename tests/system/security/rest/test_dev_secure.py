"""`tidemill dev --secure`, as docs/security.md describes it."""

import os
import re
import ssl
import stat

from system.security.rest.deployment import TestCase, await_acls
from system.security.rest.rest_client import Client, basic, require_no_secret
from system.support.checks import eventually, require
from system.support.commands import output_of, run, succeeded
from system.support.files import ROOT, TIDEMILL, new_directory
from system.support.ports import free_port
from system.support.servers import Server

PAGE = ROOT / "docs" / "security.md"


class DevSecure(TestCase):
    def setUp(self):
        self.directory = new_directory("dev")
        self.security = self.directory / ".tidemill" / "security"
        self.ports = {name: free_port() for name in ["kafka", "connect", "sql", "registry"]}
        self.command = [TIDEMILL, "dev", *(f"--{name}-listen=127.0.0.1:{port}" for name, port in self.ports.items())]

    def start(self, *options):
        self.dev = Server("dev", [*self.command, "--secure", *options], self.directory, {"RUST_LOG": "debug"})
        self.enterContext(self.dev).start()

    def admin(self, *arguments):
        return output_of(TIDEMILL, *arguments, "--client-config", self.security / "client.properties")

    def admin_password(self):
        return re.search(r'password="([^"]+)"', (self.security / "client.properties").read_text())[1]

    def client(self, name):
        return Client(f"127.0.0.1:{self.ports[name]}", ssl.create_default_context(cafile=self.security / "ca.pem"))

    def assert_logs_lack(self, *secrets):
        log = self.dev.log()
        require_no_secret(log, self.dev.log_file)
        self.assertFalse([secret for secret in secrets if secret in log], self.dev.log_file)

    def test_the_documented_commands_work(self):
        first, *commands = re.search(r"## Trying it.*?```sh\n(.*?)```", PAGE.read_text(), re.DOTALL)[1].splitlines()
        self.assertEqual(first, "tidemill dev --secure &")
        self.start()
        eventually(lambda: require(self.admin("consume", "orders", "--count", 1, "--raw"), "no sample record"))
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
        self.assertIn(str(self.security / "client.properties"), self.dev.log())
        self.assert_logs_lack(secret, self.admin_password(), "PRIVATE KEY", "INSECURE")

    def test_a_secured_directory_keeps_its_users_acls_and_certificate(self):
        self.start("--no-samples")
        self.assertEqual(stat.S_IMODE(self.security.stat().st_mode), 0o700)
        for name in ["server.pem", "client.properties"]:
            self.assertEqual(stat.S_IMODE((self.security / name).stat().st_mode), 0o600, name)
        ann = basic("ann", self.admin("user", "set", "ann").strip())
        self.admin("acl", "add", "--allow-principal=ann", "--operation=DescribeConfigs", "--group=tidemill:sql:default_")
        await_acls()
        files = {file.name: file.read_text() for file in self.security.iterdir()}
        self.dev.stop()

        self.assert_fails(run(*self.command, directory=self.directory), "--secure")
        self.assert_fails(run(TIDEMILL, "sql", "-e", "SHOW TOPICS;", directory=self.directory), "--secure")

        self.start("--no-samples")
        self.assertEqual({file.name: file.read_text() for file in self.security.iterdir()}, files)
        self.client("sql").request(ann, "GET", "/info").expect(200)
        self.client("connect").request(ann, "GET", "/").expect(403)
        self.dev.stop()

        (self.security / "server.pem").unlink()
        self.start("--no-samples", "--allowed-hosts", "dev.invalid")
        connection = self.client("sql").connect()
        self.addCleanup(connection.close)
        names = {name for _, name in connection.sock.getpeercert()["subjectAltName"]}
        self.assertLessEqual({"localhost", "127.0.0.1", "dev.invalid"}, names)
        self.client("connect").request(basic("admin", self.admin_password()), "GET", "/").expect(200)
        self.assert_logs_lack(self.admin_password())
