"""Starts brokers, registries and `tidemill dev` on free loopback ports, and sends requests and commands to them."""

import atexit
import functools
import json
import os
import subprocess
import urllib.error
import urllib.request
from typing import Any, NamedTuple

from checks import eventually, require
from processes import DIE_WITH_PARENT, Process, free_port
from servers import new_directory

TIDEMILL = os.environ["TIDEMILL"]
WAIT = 60
CONTENT_TYPE = "application/vnd.schemaregistry.v1+json"


def wait_until(assertion):
    return eventually(assertion, WAIT, interval=0.05)


def run(*command, stdin=""):
    """Runs a command to completion, and returns its result whatever the exit code."""
    command = [*DIE_WITH_PARENT, *map(str, command)]
    return subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=WAIT, check=False)


def succeeded(result):
    require(result.returncode == 0, f"exit code {result.returncode}: {result.stderr[-2000:]}")
    return result.stdout


class Response(NamedTuple):
    status: int
    body: Any
    headers: Any

    def expect(self, status=200):
        """Requires the status, and returns the body."""
        require(self.status == status, f"status {self.status} instead of {status}: {self.body}")
        return self.body


def request(method, url, body=None, headers=None, tls_context=None):
    """Sends `body` as JSON unless it is bytes. The body of the response is parsed if its content type is JSON."""
    data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
    outgoing = urllib.request.Request(url, data, {"Content-Type": CONTENT_TYPE, **(headers or {})}, method=method)
    try:
        response = urllib.request.urlopen(outgoing, timeout=WAIT, context=tls_context)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        text = response.read().decode()
    is_json = text and "json" in response.headers.get("Content-Type", "")
    return Response(response.status, json.loads(text) if is_json else text, response.headers)


def property_options(properties):
    return [f"-X{key}={value}" for key, value in (properties or {}).items()]


class Server:
    """A `tidemill` process that keeps its folder and ports across restarts. It is killed when the run ends."""

    def __init__(self, role):
        self.role = role
        self.directory = new_directory(role)
        self.arguments = []
        self.process = None

    def log(self):
        return self.process.log.read_text(errors="replace")

    def start(self):
        """Waits for the READY line. Call from the main thread only."""
        earlier_starts = self.log().count("READY ") if self.process else 0
        self.process = Process([TIDEMILL, self.role, *self.arguments], self.directory / "server.log")
        atexit.register(self.kill)

        def require_ready_or_exited():
            ready = self.log().count("READY ") > earlier_starts
            require(ready or self.process.poll() is not None, f"not ready{self.process.log_tail()}")

        wait_until(require_ready_or_exited)
        self.process.require_alive()
        return self

    def kill(self):
        self.process.kill()
        self.process.wait()


class Broker(Server):
    def __init__(self, properties=None):
        super().__init__("broker")
        self.bootstrap = f"127.0.0.1:{free_port()}"
        self.arguments = ["--listen", self.bootstrap, "--data-dir", self.directory / "data"]
        self.arguments += property_options({"group.initial.rebalance.delay.ms": 0, **(properties or {})})


class RegistryServer(Server):
    """A process that serves the REST API of the registry at `url`."""

    def __init__(self, role, bootstrap):
        super().__init__(role)
        self.bootstrap = bootstrap
        self.address = f"127.0.0.1:{free_port()}"
        self.url = f"http://{self.address}"

    def request(self, method, path, body=None, headers=None):
        return request(method, self.url + path, body, headers)

    def command(self, name, *arguments, stdin=""):
        """Runs `tidemill schema`, `produce` or `consume` with the addresses of this registry and its broker."""
        broker = [] if name == "schema" else ["--bootstrap-server", self.bootstrap]
        return run(TIDEMILL, name, *arguments, *broker, "--registry-url", self.url, stdin=stdin)


class Registry(RegistryServer):
    def __init__(self, bootstrap, properties=None):
        super().__init__("registry", bootstrap)
        self.arguments = ["--bootstrap-server", bootstrap, "--listen", self.address, *property_options(properties)]


class Dev(RegistryServer):
    def __init__(self):
        super().__init__("dev", f"127.0.0.1:{free_port()}")
        self.arguments = [
            "--no-samples",
            f"--data-dir={self.directory / 'data'}",
            f"--kafka-listen={self.bootstrap}",
            f"--registry-listen={self.address}",
            "--connect-listen=127.0.0.1:0",
            "--sql-listen=127.0.0.1:0",
        ]


@functools.cache
def dev():
    """Returns the running `tidemill dev` that the tests of a process share."""
    return Dev().start()
