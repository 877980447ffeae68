"""TLS, SASL and ACLs on the controller and inter-broker listeners."""

import pytest
from confluent_kafka import KafkaError

from system.cluster.clients import Clients, numbered
from system.cluster.cluster_case import ClusterCase
from system.cluster.nodes import BROKER, Node, Settings
from system.support.broker import AUTHORIZER, jaas
from system.support.certificates import LOOPBACK, Generator
from system.support.commands import succeeded
from system.support.files import write_properties

NODE_PASSWORD = "node-password"


def login(user: str, password: str, mechanism: str = "SCRAM-SHA-512") -> dict[str, str]:
    return {"sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": password}


def sasl_settings(mechanism: str) -> dict[str, str]:
    keys = ("sasl.enabled.mechanisms", "sasl.mechanism.controller.protocol", "sasl.mechanism.inter.broker.protocol")
    return dict.fromkeys(keys, mechanism)


class SecurityTest(ClusterCase):
    def start(self, protocol: str, node_settings: Settings, client_settings: Settings) -> None:
        """Starts three nodes whose listeners all use the protocol. The client settings are those of a super user."""
        cluster = self.define(3, {"authorizer.class.name": AUTHORIZER, "super.users": "User:node", **node_settings})
        cluster.settings["listener.security.protocol.map"] = f"CONTROLLER:{protocol},PLAINTEXT:{protocol}"
        cluster.settings["inter.broker.listener.name"] = "PLAINTEXT"
        self.clients.settings = {"security.protocol": protocol, **client_settings}
        if protocol.endswith("SSL"):
            self.certificates = Generator(cluster.directory)
            self.certificates.self_signed("ca")
            self.certificates.signed("node", LOOPBACK)
            cluster.settings["ssl.keystore.location"] = cluster.directory / "node.pem"
            cluster.settings["ssl.truststore.location"] = cluster.directory / "ca.crt"
            self.clients.settings["ssl.ca.location"] = str(cluster.directory / "ca.crt")
        if protocol == "SSL":
            self.clients.settings["ssl.key.location"] = str(cluster.directory / "node.key")
            self.clients.settings["ssl.certificate.location"] = str(cluster.directory / "node.crt")
        file = write_properties(cluster.directory / "client.properties", self.clients.settings)
        cluster.client_options = ["--client-config", str(file)]
        cluster.start()

    def require_failover(self) -> None:
        self.clients.create_topic("events", 3)
        values = self.clients.produce("events", numbered("before", 30))
        self.cluster[1].kill()
        values += self.clients.produce("events", numbered("after", 30))
        self.cluster.start()
        self.clients.require_values("events", values)

    def require_rejected(self, node: Node, reason: str) -> None:
        """Starts the node, and requires the reason in its log and in /health/ready."""
        node.launch().wait_for_symptom(reason)
        node.kill()
        self.assertNotIn("READY ", node.current_log())

    def test_mutual_tls(self) -> None:
        self.start("SSL", {"ssl.client.auth": "required", "super.users": "User:CN=node"}, {})
        self.require_failover()
        self.certificates.self_signed("untrusted")
        self.certificates.signed("unprivileged")
        for node_id, name, reason in [(4, "untrusted", "certificate"), (5, "unprivileged", "denies ClusterAction")]:
            with self.subTest(name):
                settings = {"ssl.keystore.location": self.cluster.directory / f"{name}.pem"}
                self.require_rejected(self.cluster.add(node_id, BROKER, settings=settings), reason)

    def test_sasl_plain(self) -> None:
        entry = jaas("plain.Plain", username="node", password=NODE_PASSWORD, user_node=NODE_PASSWORD)
        entries = {f"listener.name.{name}.plain.sasl.jaas.config": entry for name in ("controller", "plaintext")}
        self.start("SASL_PLAINTEXT", {**sasl_settings("PLAIN"), **entries}, login("node", NODE_PASSWORD, "PLAIN"))
        self.require_failover()

    @pytest.mark.short
    def test_scram_over_tls_with_users_and_acls(self) -> None:
        settings = {
            **sasl_settings("SCRAM-SHA-512"),
            "sasl.jaas.config": jaas("scram.Scram", username="node", password=NODE_PASSWORD),
            "sasl.scram.initial.credentials": f"SCRAM-SHA-512=[name=node,password={NODE_PASSWORD}]",
        }
        self.start("SASL_SSL", settings, login("node", NODE_PASSWORD))
        succeeded(self.cluster.command("user", "set", "writer", "--password-stdin", stdin="writer-password\n"))
        self.succeed("acl", "add", "--allow-principal", "writer", "--operation", "Write", "--topic", "events")
        self.require_failover()

        # The keys cover all three leaders, so every node must have the user and the ACL.
        self.succeed("cluster", "rebalance")
        self.clients.create_topic("private", 1)
        writer = Clients(self.cluster, {**self.clients.settings, **login("writer", "writer-password")})
        writer.produce("events", numbered("writer", 30))
        (error,) = writer.try_produce("private", [("key", "value")])
        self.assertEqual(error.code(), KafkaError.TOPIC_AUTHORIZATION_FAILED)
        as_writer = ["-Xsasl.username=writer", "-Xsasl.password=writer-password"]
        self.fail_with("(?i)authoriz", "topic", "create", "forbidden", *as_writer)
        self.fail_with("(?i)authoriz", "cluster", "remove-voter", 3, *as_writer)

        cases = [(4, "node", "wrong-password", "authenticat"), (5, "writer", "writer-password", "denies ClusterAction")]
        for node_id, user, password, reason in cases:
            with self.subTest(user):
                entry = {"sasl.jaas.config": jaas("scram.Scram", username=user, password=password)}
                self.require_rejected(self.cluster.add(node_id, BROKER, settings=entry), reason)
        for node in self.cluster:
            self.assertNotRegex(node.log(), "(node|writer|wrong)-password")
