"""The SCRAM user of the nodes over the life of a cluster: growth, full restarts and rotation."""

import pytest

from system.cluster.clients import BackgroundProducer, Clients, numbered
from system.cluster.cluster_case import ClusterCase
from system.cluster.nodes import BROKER, CONTROLLER, Node
from system.cluster.test_security import login, sasl_settings
from system.support.broker import AUTHORIZER, jaas
from system.support.commands import succeeded
from system.support.files import write_properties

INITIAL = "sasl.scram.initial.credentials"


def credentials(*users: str) -> str:
    return " ".join(f"SCRAM-SHA-512=[name={user},password={user}-password]" for user in users)


def node_login(user: str, password: str | None = None) -> dict[str, str]:
    return {"sasl.jaas.config": jaas("scram.Scram", username=user, password=password or f"{user}-password")}


class NodeCredentialsTest(ClusterCase):
    def define_secured(self, size: int) -> None:
        settings = {
            **sasl_settings("SCRAM-SHA-512"),
            **node_login("node"),
            INITIAL: credentials("admin", "node"),
            "authorizer.class.name": AUTHORIZER,
            "super.users": "User:admin;User:node",
            "listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
            "inter.broker.listener.name": "PLAINTEXT",
        }
        cluster = self.define(size, settings)
        self.clients.settings = {"security.protocol": "SASL_PLAINTEXT", **login("admin", "admin-password")}
        file = write_properties(cluster.directory / "client.properties", self.clients.settings)
        cluster.client_options = ["--client-config", str(file)]

    def set_user(self, user: str) -> None:
        succeeded(self.cluster.command("user", "set", user, "--password-stdin", stdin=f"{user}-password\n"))

    def start_standalone(self, *users: str) -> Node:
        node = self.cluster[1]
        node.settings = {"controller.quorum.voters": f"1@{node.controller_address}", INITIAL: credentials(*users)}
        return node.start()

    def restart_all(self) -> None:
        self.cluster.kill()
        self.cluster.start()

    @pytest.mark.short
    def test_broker_with_users_grows_and_restarts_without_the_initial_credentials(self) -> None:
        self.define_secured(3)
        first = self.start_standalone("admin", "former")
        self.set_user("ann")
        self.succeed("acl", "add", "--allow-principal", "ann", "--operation", "Write", "--topic", "events")
        self.succeed("user", "delete", "former")
        self.clients.create_topic("events", 3)
        values = self.clients.produce("events", numbered("standalone", 10))
        first.stop()

        first.settings = {INITIAL: credentials("admin", "former", "node")}
        self.cluster.start()
        self.succeed("cluster", "rebalance", "--min-replicas", 3)
        self.assertNotIn("former", self.succeed("user", "list"))
        first.settings.clear()
        self.cluster.settings[INITIAL] = None
        self.restart_all()
        self.cluster[2].wipe()
        self.cluster.start()
        ann = Clients(self.cluster, {**self.clients.settings, **login("ann", "ann-password")})
        values += ann.produce("events", numbered("cluster", 10))
        self.clients.require_values("events", values)

    def test_growth_that_would_lock_the_nodes_out_leaves_the_broker_standalone(self) -> None:
        self.define_secured(3)
        cluster = self.cluster
        first = self.start_standalone("admin", "node")
        self.clients.create_topic("events", 1)
        values = self.clients.produce("events", numbered("record", 10))
        first.stop()

        for settings, message in [(node_login("node", "other"), "another SCRAM-SHA-512 password"), (node_login("new"), "no SCRAM")]:
            first.settings = settings
            self.assertNotEqual(first.launch().wait_for_exit(), 0)
            self.assertIn(message, first.current_log())
        first.settings = {}
        cluster[3].settings = node_login("stranger")
        cluster[3].settings["super.users"] = "User:node;User:stranger"
        for node in cluster:
            node.launch()
        first.wait_for_symptom("cannot reach voter", "authentication failed")

        cluster.kill()
        self.start_standalone("admin")
        self.clients.require_values("events", values)

    def test_user_of_the_nodes_cannot_be_deleted_and_a_changed_password_is_reported(self) -> None:
        self.define_secured(3)
        cluster = self.cluster.start()
        self.fail_with("logs in to other nodes", "user", "delete", "node")
        succeeded(cluster.command("user", "set", "node", "--password-stdin", stdin="changed\n"))
        for node in cluster:
            node.wait_for_symptom("other nodes reject")
        cluster.settings.update(node_login("node", "changed"))
        self.restart_all()

    def test_deleted_initial_user_cannot_log_in_to_a_starting_voter(self) -> None:
        self.define_secured(3)
        cluster = self.cluster
        cluster.settings[INITIAL] = credentials("admin", "node", "former")
        cluster.settings["super.users"] += ";User:former"
        cluster.start()
        self.succeed("user", "delete", "former")
        for node in cluster:
            node.stop()
        # Without a quorum, node 1 has only its own log.
        cluster[2].wipe()
        cluster[2].settings = node_login("former")
        for node_id in (1, 2):
            cluster[node_id].launch()
        cluster[2].wait_for_symptom("authentication failed")

    def test_new_cluster_waits_until_it_would_store_the_user_of_the_nodes(self) -> None:
        self.define_secured(3)
        self.cluster.settings[INITIAL] = credentials("admin")
        for node in self.cluster:
            node.launch()
        self.cluster[1].wait_for_symptom("add it to sasl.scram.initial.credentials")
        self.cluster.settings[INITIAL] = credentials("admin", "node")
        self.restart_all()

    def test_password_of_the_nodes_is_rotated_under_load(self) -> None:
        self.define_secured(0)
        cluster = self.cluster
        cluster.settings["metadata.log.max.record.bytes.between.snapshots"] = 1000
        for node_id, roles in [(7, CONTROLLER), (8, CONTROLLER), (9, CONTROLLER), (1, BROKER), (2, BROKER), (3, BROKER)]:
            cluster.add(node_id, roles, settings={"inter.broker.listener.name": None} if roles == CONTROLLER else {})
        cluster.start()
        self.clients.create_topic("events", 3)
        with BackgroundProducer(self.clients, "events") as producer:
            self.set_user("successor")
            for step in ({"super.users": "User:admin;User:node;User:successor", INITIAL: None}, node_login("successor")):
                cluster.settings.update(step)
                for node in cluster:
                    node.stop()
                    cluster.start()
            self.succeed("user", "delete", "node")
            producer.wait_for_progress()
        self.restart_all()
        self.clients.require_values("events", producer.acknowledged)
