"""Starts a Tidemill broker or one Apache Kafka node from the same server properties."""

import atexit
import functools
import os
import shutil
import socket
import tempfile
from pathlib import Path

import processes
from checks import eventually, require
from processes import Process, free_port, run_command, write_properties

BROKER = os.environ.get("BROKER", "tidemill")
require(BROKER in ("tidemill", "kafka"), f"BROKER is {BROKER!r}; expected tidemill or kafka")
IS_KAFKA = BROKER == "kafka"
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
SINGLE_NODE = {
    "process.roles": "broker,controller",
    "node.id": 1,
    "controller.listener.names": "CONTROLLER",
    "offsets.topic.num.partitions": 1,
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.num.partitions": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "group.initial.rebalance.delay.ms": 0,
}
KAFKA_ONLY = {
    "log.cleaner.dedupe.buffer.size": 2 << 20,
    "share.coordinator.state.topic.num.partitions": 1,
    "share.coordinator.state.topic.replication.factor": 1,
    "share.coordinator.state.topic.min.isr": 1,
}


def tidemill_only(test_class):
    """Removes a test class from a run against Apache Kafka, which does not have the tested behaviour."""
    return None if IS_KAFKA else test_class


@functools.cache
def root_directory():
    root = Path(tempfile.mkdtemp(prefix="tidemill-broker-security-"))
    if os.environ.get("KEEP"):
        print(f"Keeping {root}")
    else:
        atexit.register(shutil.rmtree, root)
    return root


def new_directory(name):
    return Path(tempfile.mkdtemp(prefix=f"{name}-", dir=root_directory()))


def java(*arguments, heap="256m"):
    """Returns the command of a low-priority JVM with Apache Kafka's jars on its class path."""
    return ["nice", "-n", "15", *processes.java(os.environ["KAFKA_CLASSPATH"], *arguments, heap=heap)]


def jaas(module, **options):
    """Returns a JAAS entry; `module` is "plain.Plain", "scram.Scram" or "oauthbearer.OAuthBearer"."""
    pairs = "".join(f' {name}="{value}"' for name, value in options.items())
    return f"org.apache.kafka.common.security.{module}LoginModule required{pairs};"


class Server:
    """One broker with its own folder and free loopback ports. It is killed at the latest when the run ends.

    `listeners` maps listener names to security protocols. The first one is the inter-broker listener.
    Apache Kafka connects to its own PLAINTEXT controller listener, so with an authorizer `super.users`
    must contain User:ANONYMOUS.
    """

    def __init__(self, listeners, properties, is_kafka=IS_KAFKA):
        self.is_kafka = is_kafka
        self.directory = new_directory("kafka" if is_kafka else "tidemill")
        self.data_directory = self.directory / "data"
        self.log_file = self.directory / "server.log"
        self.process = None
        protocols = {**listeners, "CONTROLLER": "PLAINTEXT"}
        self.ports = {name: free_port() for name in protocols}
        self.properties = {
            **SINGLE_NODE,
            **(KAFKA_ONLY if is_kafka else {}),
            "controller.quorum.voters": f"1@{self.address('CONTROLLER')}",
            "listeners": ",".join(f"{name}://{self.address(name)}" for name in protocols),
            "advertised.listeners": ",".join(f"{name}://{self.address(name)}" for name in listeners),
            "listener.security.protocol.map": ",".join(f"{name}:{kind}" for name, kind in protocols.items()),
            "inter.broker.listener.name": next(iter(listeners)),
            "log.dirs": self.data_directory,
            **properties,
        }
        atexit.register(self.kill)

    def address(self, listener):
        return f"127.0.0.1:{self.ports[listener]}"

    def log(self):
        """Returns the stdout and stderr of all starts. Tidemill logs at debug level."""
        return self.log_file.read_text(errors="replace")

    def launch(self):
        """Starts the process without waiting for it. Call from the main thread."""
        escaped = {key: str(value).replace("\\", "\\\\") for key, value in self.properties.items()}
        file = write_properties(self.directory / "server.properties", escaped)
        if self.is_kafka:
            if not self.data_directory.exists():
                run_command(java("kafka.tools.StorageTool", "format", "-t", "A" * 21 + "w", "-c", file), timeout=180)
            # Apache Kafka only fetches a JWKS from the URLs in this system property.
            urls = ",".join(value for key, value in escaped.items() if key.endswith(".endpoint.url"))
            command = java(f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={urls}", "kafka.Kafka", file, heap="512m")
        else:
            command = ["env", "RUST_LOG=debug", os.environ["TIDEMILL"], "broker", "--config", file]
        self.process = Process(command, self.log_file)

    def start(self):
        """Starts or restarts the broker, and returns it once it accepts connections."""
        offset = len(self.log()) if self.process else 0
        self.launch()

        def require_ready_or_exited():
            require(self.process.poll() is not None or self._is_ready(offset), f"not ready{self.process.log_tail()}")

        eventually(require_ready_or_exited, timeout=180 if self.is_kafka else 30, interval=0.05)
        self.process.require_alive()
        return self

    def _is_ready(self, log_offset):
        return ("Kafka Server started" if self.is_kafka else "READY kafka=") in self.log()[log_offset:]

    def kill(self):
        """Sends SIGKILL and waits for the exit."""
        if self.process:
            self.process.kill()
            self.process.wait()

    def connect(self, listener, timeout=20):
        return socket.create_connection(("127.0.0.1", self.ports[listener]), timeout)
