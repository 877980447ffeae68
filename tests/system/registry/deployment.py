"""The brokers, registries and `tidemill dev` of the suite. Brokers and registries keep their ports across restarts."""

import functools

from system.support.commands import run
from system.support.files import TIDEMILL
from system.support.ports import free_port
from system.support.servers import DevServer, Server


def property_options(properties):
    return [f"-X{key}={value}" for key, value in (properties or {}).items()]


class PlainBroker(Server):
    def __init__(self, properties=None):
        self.bootstrap = f"127.0.0.1:{free_port()}"
        options = property_options({"group.initial.rebalance.delay.ms": 0, **(properties or {})})
        super().__init__("broker", [TIDEMILL, "broker", "--listen", self.bootstrap, "--data-dir", "data", *options])


class Registry(Server):
    def __init__(self, bootstrap, properties=None):
        self.address = f"127.0.0.1:{free_port()}"
        options = ["--bootstrap-server", bootstrap, "--listen", self.address, *property_options(properties)]
        super().__init__("registry", [TIDEMILL, "registry", *options])


class Dev(DevServer):
    @property
    def bootstrap(self):
        return self.addresses["kafka"]

    @property
    def address(self):
        return self.addresses["registry"]

    @property
    def url(self):
        return f"http://{self.address}"

    def run(self, name, *arguments, stdin=""):
        """Runs `tidemill schema`, `produce` or `consume` with the addresses of the registry and the broker."""
        broker = [] if name == "schema" else ["--bootstrap-server", self.bootstrap]
        return run(TIDEMILL, name, *arguments, *broker, "--registry-url", self.url, stdin=stdin)


@functools.cache
def dev():
    """Returns the running `tidemill dev` that the tests of a module share."""
    return Dev().start()
