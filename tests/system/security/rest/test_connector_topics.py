"""Creates each connector of connector_topic_cases.py as each user."""

import socket

from system.security.rest import connector_topic_cases as topic_cases
from system.security.rest.connect_cases import create
from system.security.rest.deployment import ADMIN, RestServer, TestCase, await_acls, cluster, start, storage_topics
from system.security.rest.matrix import PREFIXED
from system.security.rest.rest_client import basic


class ConnectorTopics(TestCase):
    @classmethod
    def setUpClass(cls):
        kafka = cluster()
        kafka.add_users(*topic_cases.USERS)
        # Without `group.id`, the configuration topic names the Connect cluster.
        kafka.allow(" ".join(topic_cases.USERS), "AlterConfigs --group tidemill:connect:topics-config/c")
        kafka.allow("reader both", f"Read {PREFIXED} --topic own.")
        kafka.allow("writer both", f"Write {PREFIXED} --topic own.")
        kafka.allow("both", "Read --group own-group")
        kafka.allow("literal", "Read,Write --topic own.a --topic own.b")
        kafka.allow("partial any", "Read,Write --topic *")
        kafka.deny("partial", "All --topic own.denied")
        provider = {
            "config.providers": "env",
            "config.providers.env.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
            "config.providers.env.param.allowlist.pattern": "TOPIC",
        }
        cls.worker = RestServer("connect", {**storage_topics("topics"), **provider})
        cls.worker.environment["TOPIC"] = "foreign"
        (cls.worker.files / "empty.txt").touch()
        start(cls.addClassCleanup, cls.worker)
        # A bound socket that does not listen refuses connections.
        cls.refusing = socket.socket()
        cls.addClassCleanup(cls.refusing.close)
        cls.refusing.bind(("127.0.0.1", 0))
        await_acls()

    def create(self, user, config):
        """Returns whether a stopped connector is allowed or denied, or else the response. Deletes it again."""
        host, port = self.refusing.getsockname()
        address = {
            topic_cases.POSTGRES: {"database.hostname": host, "database.port": port},
            topic_cases.ELASTICSEARCH: {"es.host": host, "es.port": port},
        }.get(config["connector.class"], {})
        response = self.worker.request(basic(user), "POST", "/connectors", create("c", {**config, **address}))
        self.worker.request(ADMIN, "DELETE", "/connectors/c").expect(204 if response.status == 201 else 404)
        # Validation follows authorization, and fails if the external system is unreachable.
        is_unreachable = address and response.status == 400 and "refused" in response.text.lower()
        if response.status == 201 or is_unreachable:
            return "allowed"
        return "denied" if response.status == 403 else f"{response.status} {response.text}"

    def test_a_configuration_needs_permissions_on_its_topics(self):
        for config, allowed in topic_cases.CASES:
            with self.subTest(config):
                expected = {user: "allowed" if user in allowed.split() else "denied" for user in topic_cases.USERS}
                self.assertEqual({user: self.create(user, config) for user in topic_cases.USERS}, expected)

    def test_a_misleading_configuration_is_rejected(self):
        for config in topic_cases.ESCAPES:
            with self.subTest(config):
                self.assertRegex(self.create("both", config), "^(denied|400 )")
