"""Each client library produces and consumes with each mechanism. Only the expected principal has ACLs."""

import random

from system.security.broker.round_trips import JAVA, KAFKAJS, LIBRDKAFKA, Login
from system.security.broker.secured_broker import (
    DISTINGUISHED_NAME,
    SCRAM_MECHANISMS,
    STORE_TYPES,
    WRONG_PASSWORD,
    BrokerTest,
)
from system.support.checks import CheckFailed
from system.support.identity_provider import ALGORITHMS

SASL_LISTENERS = ["SASL", "SASLTLS"]


class ClientCases:
    client_store_types = ("PEM", "PKCS12")

    def round_trip(self, login, user, **options):
        with self.subTest(login):
            self.client.round_trip(self.broker, login, self.broker.new_topic(user), **options)

    def test_ssl_without_client_certificate(self):
        self.round_trip(Login("TLS"), "ANONYMOUS")

    def test_principal_is_the_distinguished_name_with_each_store_type(self):
        for kind in STORE_TYPES:
            client_kind = kind if kind in self.client_store_types else "PEM"
            self.round_trip(Login(kind, certificate="carol", store_type=client_kind), DISTINGUISHED_NAME)

    def test_principal_mapping_rule(self):
        self.round_trip(Login("PEM", certificate="service"), "alice")

    def test_plain(self):
        for listener in SASL_LISTENERS:
            self.round_trip(Login(listener, "PLAIN"), "alice")

    def test_scram(self):
        for listener in SASL_LISTENERS:
            for mechanism in SCRAM_MECHANISMS:
                self.round_trip(Login(listener, mechanism), "alice")

    def test_oauthbearer(self):
        for listener in SASL_LISTENERS:
            for algorithm in ALGORITHMS:
                self.round_trip(Login(listener, "OAUTHBEARER", algorithm=algorithm), "alice")

    def test_large_records_over_tls(self):
        # A TLS record holds at most 16,384 bytes.
        sizes = [1, 16_383, 16_384, 16_385, 65_537, *range(900_000, 900_006)]
        values = [random.Random(size).randbytes(size) for size in sizes]
        self.round_trip(Login("SASLTLS", "PLAIN"), "alice", values=values)

    def test_principal_without_acl_is_denied(self):
        topic = self.broker.new_topic("bob")
        logins = [Login("SASLTLS", mechanism) for mechanism in ("PLAIN", "SCRAM-SHA-256", "OAUTHBEARER")]
        for login in [*logins, Login("PEM", certificate="carol")]:
            with self.subTest(login), self.assertRaisesRegex(CheckFailed, self.authorization_error):
                self.client.round_trip(self.broker, login, topic)

    def test_wrong_password_is_an_authentication_error(self):
        topic = self.broker.new_topic("alice")
        for mechanism in ["PLAIN", *SCRAM_MECHANISMS]:
            with self.subTest(mechanism), self.assertRaisesRegex(CheckFailed, self.authentication_error):
                self.client.round_trip(self.broker, Login("SASLTLS", mechanism, password=WRONG_PASSWORD), topic)


class Java(ClientCases, BrokerTest):
    client = JAVA
    client_store_types = STORE_TYPES
    authentication_error = "SaslAuthenticationException"
    # An idempotent producer without any Write ACL can be denied its producer ID first.
    authorization_error = "(Topic|Cluster)AuthorizationException"


class Librdkafka(ClientCases, BrokerTest):
    client = LIBRDKAFKA
    authentication_error = "SASL authentication error"
    authorization_error = "TOPIC_AUTHORIZATION_FAILED"


class KafkaJs(ClientCases, BrokerTest):
    client = KAFKAJS
    authentication_error = "KafkaJSSASLAuthenticationError"
    authorization_error = "Topic authorization failed"
