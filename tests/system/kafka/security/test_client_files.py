"""Client files in Java's and librdkafka's forms connect, and bad ones fail quickly with the cause."""

import itertools
import time
import unittest

import pytest

from system.kafka.security.secured_cluster import PASSWORD, SCRAM_PASSWORD, SESSION_SECONDS, cluster, escaped_jaas
from system.support.certificates import KEY_PASSWORD, STORE_PASSWORD
from system.support.checks import eventually, require_equal
from system.support.files import TIDEMILL, write_properties
from system.support.identity_provider import CLIENT_SECRET, identity_provider, unsigned_token

ENDPOINT = "sasl.oauthbearer.token.endpoint.url"
CA = {"ssl.ca.location": "ca.crt"}
TLS = {"security.protocol": "SSL", **CA}
SASL_SSL = {"security.protocol": "sasl_ssl", **CA}
PLAIN = {"sasl.mechanism": "PLAIN", "sasl.jaas.config": escaped_jaas("plain.Plain", username="admin", password=PASSWORD)}
SCRAM = {**SASL_SSL, "sasl.mechanisms": "SCRAM-SHA-256", "sasl.username": "admin", "sasl.password": SCRAM_PASSWORD}
OAUTH = {**SASL_SSL, "sasl.mechanism": "OAUTHBEARER"}
PKCS12 = {**TLS, "ssl.keystore.location": "admin.p12", "ssl.keystore.password": STORE_PASSWORD}
JKS = {**PKCS12, "ssl.keystore.location": "admin.jks", "ssl.key.password": KEY_PASSWORD}
ENCRYPTED = {**TLS, "ssl.key.location": "encrypted.key", "ssl.certificate.location": "admin.crt"}
TRACE = {"RUST_LOG": "trace"}
numbers = itertools.count()


class ClientFiles(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.kafka = cluster()
        cls.tokens = identity_provider()
        cls.token_url = cls.tokens.token_urls["none"]

    def options(self, listener, properties):
        file = self.kafka.directory / "client.properties"
        write_properties(file, {"bootstrap.servers": self.kafka.address(listener), **properties})
        return ["--client-config", file]

    def succeeds(self, *arguments, **more):
        result = self.kafka.tidemill(*arguments, **more)
        self.assertEqual(result.returncode, 0, result.stderr[-2000:])
        return result

    def inline(self, name):
        """Returns a PEM file as continued lines, which lose their line breaks."""
        return " \\\n".join((self.kafka.directory / name).read_text().splitlines())

    def oauth(self, secret=CLIENT_SECRET):
        entry = escaped_jaas("oauthbearer.OAuthBearer", clientId="admin", clientSecret=secret, extension_logicalCluster="a")
        return {**OAUTH, ENDPOINT: self.token_url, "sasl.jaas.config": entry}

    def token_file(self, name, lifetime_seconds):
        (self.kafka.directory / name).write_text(unsigned_token(lifetime_seconds) + "\n")
        return {**OAUTH, ENDPOINT: (self.kafka.directory / name).as_uri()}

    def test_records_round_trip_with_every_mechanism_and_store_format(self):
        oidc = {"method": "oidc", "client.id": "admin", "client.secret": CLIENT_SECRET, "scope": "kafka"}
        pem = {"truststore.certificates": "ca.crt", "keystore.key": "admin.key", "keystore.certificate.chain": "admin.crt"}
        stores = {"security.protocol": "SASL_SSL", "ssl.truststore.password": STORE_PASSWORD, **PLAIN}
        cases = [
            ("SASLONLY", {"security.protocol": "SASL_PLAINTEXT", **PLAIN}),
            ("SECURE", {**stores, "ssl.truststore.location": "trust.p12", "ssl.truststore.type": "PKCS12"}),
            ("SECURE", {**stores, "ssl.truststore.location": "trust.jks", "ssl.truststore.password": ""}),
            ("SECURE", self.kafka.scram_client("admin")),
            ("SECURE", {**SCRAM, "ssl.protocol": "TLSv1.2"}),
            ("SECURE", {**SCRAM, "ssl.cipher.suites": "TLS_AES_128_GCM_SHA256"}),
            ("SECURE", self.oauth()),
            ("SECURE", {**OAUTH, ENDPOINT: self.token_url, **{f"sasl.oauthbearer.{k}": v for k, v in oidc.items()}}),
            ("SECURE", self.token_file("valid.jwt", 3600)),
            ("MUTUAL", PKCS12),
            ("MUTUAL", {**PKCS12, "ssl.keystore.location": "legacy.p12"}),
            ("MUTUAL", JKS),
            ("MUTUAL", {**TLS, "ssl.keystore.type": "PEM", "ssl.keystore.location": "admin.pem"}),
            ("MUTUAL", {**ENCRYPTED, "ssl.key.password": KEY_PASSWORD}),
            ("MUTUAL", {**ENCRYPTED, "ssl.key.location": "pkcs1.key"}),
            ("MUTUAL", {"security.protocol": "SSL", **{f"ssl.{key}": self.inline(name) for key, name in pem.items()}}),
        ]
        # Each record spans several TLS records.
        lines = sorted(f"{number}{'x' * 40_000}" for number in range(20))
        for listener, properties in cases:
            with self.subTest(listener=listener, keys=list(properties)):
                topic = f"round-trip-{next(numbers)}"
                options = self.options(listener, properties)
                self.assertNotIn("warning", self.succeeds("topic", "create", topic, "--partitions", 3, *options).stderr)
                self.succeeds("produce", topic, "--key", "k", *options, stdin="\n".join(lines), environment=TRACE)
                read = self.succeeds("consume", topic, "--from-beginning", "--raw", "--count", 20, *options)
                self.assertTrue(sorted(read.stdout.split()) == lines)
        self.assertIn("grant_type=client_credentials&scope=kafka", self.tokens.forms)

    @pytest.mark.short
    def test_relaxed_pinned_and_system_trust(self):
        system = {"SSL_CERT_FILE": "ca.crt"}
        for listener, properties, environment in [
            ("OTHERHOST", {**TLS, "ssl.endpoint.identification.algorithm": ""}, None),
            ("OTHERHOST", {**TLS, "ssl.endpoint.identification.algorithm": "none"}, None),
            ("SELFSIGNED", {**TLS, "ssl.ca.location": "selfsigned.crt"}, None),
            ("SELFSIGNED", {**TLS, "enable.ssl.certificate.verification": "false"}, None),
            ("SECURE", {**SCRAM, "ssl.ca.location": ""}, system),
        ]:
            with self.subTest(listener=listener, keys=list(properties)):
                self.succeeds("topic", "list", *self.options(listener, properties), environment=environment)

    def test_failures_are_quick_and_name_their_cause(self):
        wrong = "wrong-canary"
        unchecked = {**TLS, "ssl.endpoint.identification.algorithm": ""}
        cases = [
            ("SECURE", {**SCRAM, "sasl.password": wrong}, "invalid credentials"),
            ("SECURE", {**SCRAM, "sasl.mechanisms": "PLAIN"}, "Invalid username or password"),
            ("SECURE", self.oauth(wrong), "401 Unauthorized invalid_client"),
            ("SECURE", self.token_file("expired.jwt", -600), "rejected the OAuth token"),
            ("SECURE", {**SCRAM, "ssl.ca.location": "selfsigned.crt"}, "not trusted"),
            ("SECURE", {**SCRAM, "ssl.ca.location": ""}, "not trusted"),
            ("SELFSIGNED", TLS, "certificate"),
            ("EXPIRED", TLS, "has expired"),
            ("EXPIRED", unchecked, "has expired"),
            ("EXPIRED", {**TLS, "ssl.ca.location": "expired.crt"}, "has expired"),
            ("OTHERHOST", TLS, "host name does not match"),
            ("OTHERHOST", {**TLS, "ssl.ca.location": "otherhost.crt"}, "host name does not match"),
            ("OTHERHOST", {**unchecked, "ssl.ca.location": "selfsigned.crt"}, "not trusted"),
            ("MUTUAL", TLS, "client certificate"),
            ("MUTUAL", {**TLS, "ssl.protocol": "TLSv1.2"}, "client certificate"),
            ("INTERNAL", TLS, "does not use TLS"),
            ("SASLONLY", SCRAM, "does not use TLS"),
            ("SECURE", {}, "the listener uses TLS"),
            ("SECURE", TLS, "requires SASL"),
            ("SASLONLY", {}, "requires SASL (PLAIN)"),
            ("INTERNAL", {"security.protocol": "SASL_PLAINTEXT", **PLAIN}, "does not use SASL"),
            ("SASLONLY", {**SCRAM, "security.protocol": "SASL_PLAINTEXT"}, "sasl.mechanism to one of PLAIN"),
            ("SECURE", SASL_SSL, "GSSAPI"),
            ("SECURE", {**SASL_SSL, **PLAIN, "sasl.jaas.config": f"M required password={wrong}"}, "semicolon"),
            ("MUTUAL", {**PKCS12, "ssl.keystore.password": wrong}, "store password is wrong"),
            ("MUTUAL", {**JKS, "ssl.keystore.password": wrong}, "store password is wrong"),
            ("MUTUAL", {**JKS, "ssl.key.password": wrong}, "ssl.key.password is wrong"),
            ("MUTUAL", ENCRYPTED, "ssl.key.password is wrong or missing"),
            ("MUTUAL", {**TLS, "ssl.ca.location": "absent.crt"}, "cannot read absent.crt"),
            ("MUTUAL", {**ENCRYPTED, "ssl.key.location": "broker.key"}, "cannot be used"),
        ]
        for (listener, properties, cause), command in itertools.product(cases, ["topic list", "produce t", "consume t"]):
            with self.subTest(listener=listener, cause=cause, command=command):
                started = time.monotonic()
                result = self.kafka.tidemill(*command.split(), *self.options(listener, properties), stdin="record")
                self.assertEqual(result.returncode, 1)
                self.assertIn(cause, result.stderr.split("error: ", 1)[-1])
                # Far below the timeouts that a retried failure would reach.
                self.assertLess(time.monotonic() - started, 9)

    def test_connections_outlive_their_sasl_sessions(self):
        self.succeeds("topic", "create", "long", "--partitions", 3, *self.kafka.anonymous())
        options = self.options("SECURE", self.oauth())
        requests = len(self.tokens.forms)
        command = [TIDEMILL, "consume", "long", "--from-beginning", "--follow", "--raw", *options]
        consumer = self.kafka.launch("long-consumer", command, {"RUST_LOG": "debug"})
        for number in range(3 * SESSION_SECONDS):
            self.succeeds("produce", "long", *self.kafka.anonymous(), stdin=f"record-{number}")
            time.sleep(1)
        eventually(lambda: require_equal(consumer.log().count("record-"), 3 * SESSION_SECONDS))
        log = consumer.log()
        consumer.kill()
        self.assertIn("connected", log)
        self.assertNotIn("connection closed", log)
        self.assertLessEqual(len(self.tokens.forms) - requests, 2, "connections share a token")
