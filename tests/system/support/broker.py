"""A single Tidemill broker or Apache Kafka node, configured by the same server properties."""

from collections.abc import Mapping
from typing import Self

from system.support.files import TIDEMILL, write_properties
from system.support.java import KAFKA_READY_PATTERN, format_kafka_node, java
from system.support.ports import free_port
from system.support.servers import Server
from system.support.tools import kafka_classpath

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


def jaas(module: str, **options: str) -> str:
    """Returns a JAAS entry; `module` is "plain.Plain", "scram.Scram" or "oauthbearer.OAuthBearer"."""
    escaped = {name: value.replace("\\", "\\\\").replace('"', '\\"') for name, value in options.items()}
    pairs = "".join(f' {name}="{value}"' for name, value in escaped.items())
    return f"org.apache.kafka.common.security.{module}LoginModule required{pairs};"


class Broker(Server):
    """A broker that keeps its ports across restarts. Tidemill logs at debug level.

    `listeners` maps listener names to security protocols. The first one is the inter-broker listener.
    Apache Kafka connects to its own PLAINTEXT controller listener, so with an authorizer `super.users`
    must contain User:ANONYMOUS.
    """

    def __init__(self, listeners: Mapping[str, str], properties: Mapping[str, object], is_kafka: bool = False) -> None:
        super().__init__("kafka" if is_kafka else "broker", environment={"RUST_LOG": "debug"})
        self.is_kafka = is_kafka
        self.data_directory = self.directory / "data"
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

    def address(self, listener: str) -> str:
        return f"127.0.0.1:{self.ports[listener]}"

    def launch(self) -> Self:
        escaped = {key: str(value).replace("\\", "\\\\") for key, value in self.properties.items()}
        file = write_properties(self.directory / "server.properties", escaped)
        if self.is_kafka:
            if not self.data_directory.exists():
                format_kafka_node(file)
            # Apache Kafka only fetches a JWKS from the URLs in this system property.
            urls = ",".join(value for key, value in escaped.items() if key.endswith(".endpoint.url"))
            allowed_urls = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={urls}"
            self.command = java(kafka_classpath(), allowed_urls, "kafka.Kafka", file, heap="512m")
            self.ready_pattern = KAFKA_READY_PATTERN
        else:
            self.command = [TIDEMILL, "broker", "--config", file]
        return super().launch()
