"""Runs the commands of containers as processes. Each container gets a loopback address of its own, and keeps its ports."""

import json
import os
import random
import re
import tempfile
import urllib.error
import urllib.request
from contextlib import ExitStack
from pathlib import Path

from checks import CheckFailed, eventually, require
from processes import Processes, run_command

TIDEMILL = os.environ["TIDEMILL"]
ROOT = Path(__file__).resolve().parents[2]
DEPLOY = ROOT / "deploy"


def fetch(url, body=None, method=None):
    request = urllib.request.Request(url, body and json.dumps(body).encode(), {"Content-Type": "application/json"}, method=method)
    try:
        with urllib.request.urlopen(request, timeout=30) as response:
            return response.read().decode()
    except urllib.error.HTTPError as error:
        raise CheckFailed(f"{url}: {error.code} {error.read().decode()}") from None
    except OSError as error:
        raise CheckFailed(f"{url}: {error}") from None


def await_ready(process):
    """Returns the fields of a process's READY line."""

    def ready():
        process.require_alive()
        line = re.search(r"^READY (.*)\n", process.log.read_text(), re.MULTILINE)
        require(line, f"no READY line{process.log_tail()}")
        return dict(field.split("=") for field in line[1].split())

    return eventually(ready, 120, 0.2)


class Network(ExitStack):
    def __init__(self):
        super().__init__()
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="tidemill-deploy-")))
        self.processes = self.enter_context(Processes(self.folder / "run"))
        self._prefix = f"127.{random.randrange(1, 255)}.{random.randrange(255)}"
        self.addresses = {}

    def add(self, *names):
        """Gives a container an address under all its host names."""
        self.addresses |= dict.fromkeys(names, f"{self._prefix}.{len(set(self.addresses.values())) + 1}")

    def localize(self, name, text):
        """Replaces host names, the wildcard address and the container's paths."""
        text = re.sub(r"[\w.-]+(?=:\d+)|(?<=host\.name=)[\w.-]+", lambda host: self.addresses.get(host[0], host[0]), text)
        return re.sub(r"/(var/lib|etc)/tidemill", rf"{self.folder / name}\g<0>", text.replace("0.0.0.0", self.addresses[name]))

    def write(self, name, path, text):
        file = Path(self.localize(name, path))
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(self.localize(name, text))

    def start(self, name, arguments, environment):
        variables = [f"{key}={self.localize(name, value)}" for key, value in environment.items()]
        return self.processes.start(name, ["env", *variables, TIDEMILL, *(self.localize(name, argument) for argument in arguments)])

    def tidemill(self, name, *arguments, stdin=""):
        """Runs the command line as if inside a container."""
        return run_command([TIDEMILL, *(self.localize(name, argument.replace("127.0.0.1", "0.0.0.0")) for argument in arguments)], stdin)


def require_no_warnings(process):
    """The only expected warning about the configuration is that of an open listener, and there is none on loopback."""
    lines = [line for line in process.log.read_text().splitlines() if re.search("unknown|no effect|ignored", line) and "WARN" in line.upper()]
    require(not lines, f"{process.log.name}: {lines}")


def require_working_pipeline(console, brokers):
    """Runs a connector, a schema and a view through the console, which must therefore reach every role."""
    api = f"http://{console}/api"
    require(len(json.loads(fetch(f"{api}/cluster"))["brokers"]) == brokers, "brokers are missing")
    fetch(f"{api}/topics", {"name": "users", "partitions": 3, "config": {}})
    source = {"connector.class": "DatagenConnector", "kafka.topic": "users", "quickstart": "users", "iterations": "20", "max.interval": "1"}
    fetch(f"{api}/connect/connectors/users/config", {**source, "value.converter": "io.confluent.connect.avro.AvroConverter"}, "PUT")
    eventually(lambda: require("users-value" in fetch(f"{api}/registry/subjects"), "no schema"), 60)
    view = "CREATE STREAM users WITH (KAFKA_TOPIC='users', VALUE_FORMAT='AVRO'); CREATE MATERIALIZED VIEW total AS SELECT COUNT(*) AS n FROM users;"
    fetch(f"{api}/sql/ksql", {"ksql": view})

    def has_counted():
        rows = fetch(f"{api}/sql/query-stream", {"sql": "SELECT n FROM total;"})
        require(rows.split()[-1] == "[20]", f"wrong count: {rows} of {fetch(f'{api}/topics/users')}")

    eventually(has_counted, 90)
