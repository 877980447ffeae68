"""A broker with the StandardAuthorizer, the credentials of its users, and the base class of the tests."""

import functools
import os
import re
import unittest
from contextlib import contextmanager

from confluent_kafka import admin

from system.support.broker import AUTHORIZER, Broker, jaas
from system.support.certificates import CANARY, CLIENT_AUTH, KEY_PASSWORD, STORE_PASSWORD, Generator
from system.support.checks import TIMEOUT, eventually, require
from system.support.files import new_directory
from system.support.identity_provider import AUDIENCE, ISSUER, identity_provider
from system.support.java import kafka_tool

BROKER = os.environ.get("BROKER", "tidemill")
require(BROKER in ("tidemill", "kafka"), f"BROKER is {BROKER!r}; expected tidemill or kafka")
IS_KAFKA = BROKER == "kafka"
PASSWORD = f"plain-{CANARY}"
SCRAM_PASSWORD = f"scram-{CANARY}"
WRONG_PASSWORD = f"wrong-{CANARY}"
PLAIN_USERS = ["alice", "bob", "writer", "reader", "poller"]
SCRAM_MECHANISMS = ["SCRAM-SHA-256", "SCRAM-SHA-512"]
DISTINGUISHED_NAME = "CN=carol,OU=Tests,O=Tidemill"
MAX_SASL_BYTES = 16384
STORE_TYPES = ["PEM", "PKCS12", "JKS"]
# ANONYMOUS is the only superuser. The listeners named after a store type require a client certificate.
LISTENERS = {
    "INTERNAL": "PLAINTEXT",
    "TLS": "SSL",
    "SASL": "SASL_PLAINTEXT",
    "SASLTLS": "SASL_SSL",
    "PLAINONLY": "SASL_PLAINTEXT",
    **dict.fromkeys(STORE_TYPES, "SSL"),
}


def tidemill_only(test_class):
    """Removes a test class from a run against Apache Kafka, which does not have the tested behaviour."""
    return None if IS_KAFKA else test_class


@functools.cache
def certificates():
    """Returns the directory of the certificates and key stores."""
    generator = Generator(new_directory("certificates"))
    generator.self_signed("ca")
    generator.signed("expired", CLIENT_AUTH, days=0, subject="/CN=carol")
    generator.self_signed("other-ca")
    generator.signed("untrusted", CLIENT_AUTH, subject="/CN=carol", issuer="other-ca")
    generator.signed("broker")
    generator.signed("renewed", subject="/CN=broker")
    generator.signed("carol", CLIENT_AUTH, subject="/O=Tidemill/OU=Tests/CN=carol")
    generator.signed("service", CLIENT_AUTH, subject="/O=Tidemill/OU=Services/CN=Alice")
    generator.key_stores("broker")
    generator.key_stores("carol")
    generator.trust_stores()
    return generator.directory


def key_store(name, kind="PEM"):
    suffix = {"PEM": "pem", "PKCS12": "p12", "JKS": "jks"}[kind]
    return {
        "ssl.keystore.type": kind,
        "ssl.keystore.location": str(certificates() / f"{name}.{suffix}"),
        **({"ssl.keystore.password": STORE_PASSWORD} if kind != "PEM" else {}),
        **({"ssl.key.password": KEY_PASSWORD} if kind == "JKS" else {}),
    }


def trust_store(kind="PEM"):
    file = {"PEM": "ca.crt", "PKCS12": "trust.p12", "JKS": "trust.jks"}[kind]
    return {
        "ssl.truststore.type": kind,
        "ssl.truststore.location": str(certificates() / file),
        **({"ssl.truststore.password": STORE_PASSWORD} if kind != "PEM" else {}),
    }


def listener_properties(name, protocol):
    properties = {}
    if name in STORE_TYPES:
        properties = {**key_store("broker", name), **trust_store(name), "ssl.client.auth": "required"}
    elif protocol.startswith("SASL"):
        properties = {"plain.sasl.jaas.config": jaas("plain.Plain", **{f"user_{u}": PASSWORD for u in PLAIN_USERS})}
        if name == "PLAINONLY":
            properties["sasl.enabled.mechanisms"] = "PLAIN"
        else:
            properties |= {
                "scram-sha-256.sasl.jaas.config": jaas("scram.Scram"),
                "scram-sha-512.sasl.jaas.config": jaas("scram.Scram"),
                "oauthbearer.sasl.jaas.config": jaas("oauthbearer.OAuthBearer"),
                "oauthbearer.sasl.server.callback.handler.class": (
                    "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"
                ),
            }
    return {f"listener.name.{name.lower()}.{key}": value for key, value in properties.items()}


def results(futures):
    return [future.result(TIMEOUT) for future in futures.values()]


class SecuredBroker(Broker):
    def __init__(self, listener_names, overrides=None):
        listeners = {name: LISTENERS[name] for name in ["INTERNAL", *listener_names]}
        properties = {
            "authorizer.class.name": AUTHORIZER,
            "super.users": "User:ANONYMOUS",
            "auto.create.topics.enable": "false",
            "sasl.enabled.mechanisms": ",".join(["PLAIN", *SCRAM_MECHANISMS, "OAUTHBEARER"]),
            "sasl.server.max.receive.size": MAX_SASL_BYTES,
            "sasl.oauthbearer.jwks.endpoint.url": identity_provider().jwks_url,
            "sasl.oauthbearer.expected.issuer": ISSUER,
            "sasl.oauthbearer.expected.audience": AUDIENCE,
            "ssl.principal.mapping.rules": "RULE:^CN=(.*?),OU=Services,.*$/$1/L,DEFAULT",
            **key_store("broker"),
        }
        for name, protocol in listeners.items():
            properties |= listener_properties(name, protocol)
        super().__init__(listeners, properties | (overrides or {}), IS_KAFKA)
        self.topic_count = 0

    def admin_client(self):
        return admin.AdminClient({"bootstrap.servers": self.address("INTERNAL"), "log_level": 0})

    def new_topic(self, *users):
        """Creates a topic, and gives the users access to it and to the consumer group of the same name."""
        self.topic_count += 1
        topic = f"topic-{self.topic_count}"
        client = self.admin_client()
        literal = admin.ResourcePatternType.LITERAL
        allow = admin.AclPermissionType.ALLOW
        acls = [
            admin.AclBinding(resource, topic, literal, f"User:{user}", "*", admin.AclOperation.ALL, allow)
            for user in users
            for resource in (admin.ResourceType.TOPIC, admin.ResourceType.GROUP)
        ]
        if acls:
            results(client.create_acls(acls))
        # Apache Kafka applies changes asynchronously but in order, so a visible topic implies its ACLs.
        results(client.create_topics([admin.NewTopic(topic, 1, 1)]))
        eventually(lambda: require(topic in client.list_topics(timeout=TIMEOUT).topics, f"no {topic}"))
        return topic

    def add_scram_user(self, user):
        client = self.admin_client()
        for mechanism in (admin.ScramMechanism.SCRAM_SHA_256, admin.ScramMechanism.SCRAM_SHA_512):
            info = admin.ScramCredentialInfo(mechanism, 4096)
            upsertion = admin.UserScramCredentialUpsertion(user, info, SCRAM_PASSWORD.encode())
            results(client.alter_user_scram_credentials([upsertion]))

    def kafka_acls(self, *arguments):
        return self._tool("org.apache.kafka.tools.AclCommand", arguments)

    def kafka_configs(self, *arguments):
        return self._tool("kafka.admin.ConfigCommand", arguments)

    def _tool(self, name, arguments):
        return kafka_tool(name, "--bootstrap-server", self.address("INTERNAL"), *arguments)


@functools.cache
def shared_broker():
    broker = SecuredBroker(LISTENERS, {"connections.max.reauth.ms": 3_600_000}).start()
    broker.add_scram_user("alice")
    return broker


def require_no_secret(content, place):
    """Looks for the passwords as text, in hexadecimal and as a list of bytes, and for the issued JWTs."""
    canary = CANARY.encode()
    for secret in [CANARY, canary.hex(), str(list(canary))[1:-1], *identity_provider().signatures]:
        position = content.find(secret.encode())
        require(position < 0, f"{place} contains a secret: {content[max(position - 200, 0) : position + 50]!r}")


class BrokerTest(unittest.TestCase):
    """Provides `self.broker`, and checks after each test that Tidemill's debug log contains no secret."""

    @classmethod
    def setUpClass(cls):
        cls.broker = shared_broker()

    @classmethod
    def use_own_broker(cls, broker):
        cls.broker = cls.enterClassContext(broker).start()

    def tearDown(self):
        self.broker.require_alive()
        if not IS_KAFKA:
            require_no_secret(self.broker.log_file.read_bytes(), "the log")

    @contextmanager
    def assert_logs_cause(self, pattern):
        """Requires that the block makes Tidemill log a matching line at INFO level or above."""
        offset = len(self.broker.log())
        yield

        def require_line():
            lines = re.findall(r" (?:INFO|WARN|ERROR) (.*)", self.broker.log()[offset:])
            require(any(re.search(pattern, line, re.IGNORECASE) for line in lines), f"no {pattern!r} in {lines}")

        if not IS_KAFKA:
            eventually(require_line)
