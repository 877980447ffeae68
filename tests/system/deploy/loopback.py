"""Runs the commands of containers as processes. Each container gets a loopback address of its own, and keeps its ports."""

import json
import random
import re
from pathlib import Path

from system.support.checks import eventually, require
from system.support.commands import output_of
from system.support.files import ROOT, TIDEMILL
from system.support.rest import RestClient
from system.support.servers import ServerGroup

DEPLOY = ROOT / "deploy"


def fetch(url, body=None, method=None):
    """Sends a GET, or by default a POST if there is a body. Requires a 2xx status and returns the response text."""
    address, path = re.fullmatch("(?i)http://([^/]+)(.*)", url).groups()
    return RestClient(address).call(method or ("POST" if body else "GET"), path, body).text


class Network(ServerGroup):
    def __init__(self):
        super().__init__("deploy")
        self._prefix = f"127.{random.randrange(1, 255)}.{random.randrange(255)}"
        self.addresses = {}

    def add(self, *names):
        """Gives a container an address under all its host names."""
        self.addresses |= dict.fromkeys(names, f"{self._prefix}.{len(set(self.addresses.values())) + 1}")

    def localize(self, name, text):
        """Replaces host names, the wildcard address and the container's paths."""
        text = re.sub(r"[\w.-]+(?=:\d+)|(?<=host\.name=)[\w.-]+", lambda host: self.addresses.get(host[0], host[0]), text)
        return re.sub(r"/(var/lib|etc)/tidemill", rf"{self.directory / name}\g<0>", text.replace("0.0.0.0", self.addresses[name]))

    def write(self, name, path, text):
        file = Path(self.localize(name, path))
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(self.localize(name, text))

    def launch_container(self, name, arguments, environment, entrypoint=(TIDEMILL,)):
        variables = {key: self.localize(name, value) for key, value in environment.items()}
        return self.launch(name, [*entrypoint, *(self.localize(name, argument) for argument in arguments)], variables)

    def tidemill(self, name, *arguments, stdin=""):
        """Runs the command line as if inside a container."""
        return output_of(TIDEMILL, *(self.localize(name, argument.replace("127.0.0.1", "0.0.0.0")) for argument in arguments), stdin=stdin)


def require_no_warnings(server):
    """The only expected warning about the configuration is that of an open listener, and there is none on loopback."""
    lines = [line for line in server.log().splitlines() if re.search("unknown|no effect|ignored", line) and "WARN" in line.upper()]
    require(not lines, f"{server.name}: {lines}")


def require_working_pipeline(console, brokers):
    """Runs a connector, a schema and a view through the console, which must therefore reach every role."""
    api = f"http://{console}/api"
    require(len(json.loads(fetch(f"{api}/cluster"))["brokers"]) == brokers, "brokers are missing")
    fetch(f"{api}/topics", {"name": "users", "partitions": 3, "config": {}})
    source = {"connector.class": "DatagenConnector", "kafka.topic": "users", "quickstart": "users", "iterations": "20", "max.interval": "1"}
    fetch(f"{api}/connect/connectors/users/config", {**source, "value.converter": "io.confluent.connect.avro.AvroConverter"}, "PUT")
    eventually(lambda: require("users-value" in fetch(f"{api}/registry/subjects"), "no schema"))
    view = "CREATE STREAM users WITH (KAFKA_TOPIC='users', VALUE_FORMAT='AVRO'); CREATE MATERIALIZED VIEW total AS SELECT COUNT(*) AS n FROM users;"
    fetch(f"{api}/sql/ksql", {"ksql": view})

    def has_counted():
        rows = fetch(f"{api}/sql/query-stream", {"sql": "SELECT n FROM total;"})
        require(rows.split()[-1] == "[20]", f"wrong count: {rows} of {fetch(f'{api}/topics/users')}")

    eventually(has_counted)
