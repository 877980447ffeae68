"""The broker promptly rejects invalid credentials and protocol violations, and Tidemill logs the cause."""

import ssl
import time

from system.security.broker.raw_connection import (
    SASL_AUTHENTICATION_FAILED,
    UNSUPPORTED_SASL_MECHANISM,
    RawConnection,
    logged_in,
)
from system.security.broker.round_trips import LIBRDKAFKA, Login
from system.security.broker.secured_broker import (
    MAX_SASL_BYTES,
    SCRAM_MECHANISMS,
    WRONG_PASSWORD,
    BrokerTest,
    SecuredBroker,
    certificates,
    tidemill_only,
)
from system.support.checks import CheckFailed
from system.support.identity_provider import ALGORITHMS, SigningKey, identity_provider

# Regular expressions for Tidemill's log lines. Case is ignored.
CAUSES = {
    "wrong password": "(wrong|invalid|incorrect) password",
    "unknown user": "unknown user",
    "disabled mechanism": "SCRAM-SHA-256.*not enabled",
    "JWT signature": "signature",
    "JWT issuer": "issuer",
    "JWT audience": "audience",
    "JWT expiry": "expired",
    "JWT algorithm": "algorithm|unsigned",
    "missing certificate": "no (client )?certificate",
    "untrusted certificate": "unknown ?issuer|untrusted|not trusted",
    "expired certificate": "expired",
    "TLS on a plaintext listener": "TLS",
    "plaintext on a TLS listener": "plaintext|not TLS",
    "request before authentication": "before authentication",
    "oversized frame": r"sasl\.server\.max\.receive\.size",
    "silent connection": r"socket\.connection\.setup\.timeout\.ms",
}


class Sasl(BrokerTest):
    def assert_rejected(self, cause, authenticate):
        with self.assert_logs_cause(CAUSES[cause]), RawConnection(self.broker, "SASL") as connection:
            result = authenticate(connection)
            self.assertEqual(result.error, SASL_AUTHENTICATION_FAILED)
            self.assertTrue(connection.is_closed())
        return result

    def assert_token_rejected(self, cause, **changes):
        token = identity_provider().token(**changes)
        self.assert_rejected(cause, lambda connection: connection.oauthbearer(token))

    def test_plain_does_not_reveal_whether_a_user_exists(self):
        wrong = self.assert_rejected("wrong password", lambda connection: connection.plain("alice", WRONG_PASSWORD))
        unknown = self.assert_rejected("unknown user", lambda connection: connection.plain("nobody"))
        self.assertEqual(wrong, unknown)

    def test_scram_wrong_password_and_unknown_user(self):
        for mechanism in SCRAM_MECHANISMS:
            for cause, user in [("wrong password", "alice"), ("unknown user", "nobody")]:
                with (
                    self.subTest(mechanism=mechanism, user=user),
                    self.assert_logs_cause(CAUSES[cause]),
                    self.assertRaisesRegex(CheckFailed, "SASL authentication error"),
                ):
                    LIBRDKAFKA.round_trip(self.broker, Login("SASL", mechanism, user, WRONG_PASSWORD), "unused")

    def test_disabled_mechanism(self):
        with self.assert_logs_cause(CAUSES["disabled mechanism"]), RawConnection(self.broker, "PLAINONLY") as connection:
            self.assertEqual(connection.sasl_handshake("SCRAM-SHA-256"), (UNSUPPORTED_SASL_MECHANISM, ["PLAIN"]))
            self.assertTrue(connection.is_closed())

    def test_jwt_with_several_audiences_is_accepted(self):
        with RawConnection(self.broker, "SASL") as connection:
            self.assertEqual(connection.oauthbearer(identity_provider().token(aud=["other", "kafka"])).error, 0)

    def test_jwt_signed_with_another_key(self):
        for algorithm in ALGORITHMS:
            with self.subTest(algorithm):
                self.assert_token_rejected("JWT signature", algorithm=algorithm, key=SigningKey(algorithm))

    def test_jwt_of_another_issuer(self):
        self.assert_token_rejected("JWT issuer", iss="https://other.invalid")

    def test_jwt_for_another_audience(self):
        self.assert_token_rejected("JWT audience", aud="other")

    def test_expired_jwt(self):
        self.assert_token_rejected("JWT expiry", exp=int(time.time()) - 600)

    def test_unsigned_jwt(self):
        self.assert_token_rejected("JWT algorithm", algorithm="none")

    def test_request_before_authentication(self):
        for after_handshake in (False, True):
            with (
                self.subTest(after_handshake=after_handshake),
                self.assert_logs_cause(CAUSES["request before authentication"]),
                RawConnection(self.broker, "SASL") as connection,
            ):
                if after_handshake:
                    connection.sasl_handshake("PLAIN")
                # After the handshake, Apache Kafka sends an error response before it closes the connection.
                with self.assertRaises(ConnectionError):
                    connection.send_metadata()
                    self.assertNotIn(b"127.0.0.1", connection.receive_frame())
                    connection.receive_frame()

    def test_oversized_frame_before_authentication(self):
        with self.assert_logs_cause(CAUSES["oversized frame"]), RawConnection(self.broker, "SASL") as connection:
            connection.send_bytes((MAX_SASL_BYTES + 1).to_bytes(4, "big"))
            self.assertTrue(connection.is_closed())


class Tls(BrokerTest):
    VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)

    def request_metadata(self, listener, certificate, version):
        # With TLS 1.3, the client learns of a rejected certificate only when it reads.
        with RawConnection(self.broker, listener) as connection:
            connection.start_tls(certificate, version)
            connection.metadata_throttle_time_ms()

    def assert_rejected(self, cause, listener, certificate=None):
        for version in self.VERSIONS:
            with (
                self.subTest(version.name),
                self.assert_logs_cause(CAUSES[cause]),
                self.assertRaises((ssl.SSLError, ConnectionError)),
            ):
                self.request_metadata(listener, certificate, version)

    def test_valid_client_certificate_is_accepted(self):
        for version in self.VERSIONS:
            self.request_metadata("PEM", "carol", version)

    def test_missing_client_certificate(self):
        self.assert_rejected("missing certificate", "PEM")

    def test_untrusted_client_certificate(self):
        self.assert_rejected("untrusted certificate", "PEM", "untrusted")

    def test_expired_client_certificate(self):
        # The certificate is valid only for the second in which it was issued.
        time.sleep(max((certificates() / "expired.crt").stat().st_mtime + 2 - time.time(), 0))
        self.assert_rejected("expired certificate", "PEM", "expired")

    def test_tls_on_a_plaintext_listener(self):
        for listener in ("INTERNAL", "SASL"):
            with self.subTest(listener):
                self.assert_rejected("TLS on a plaintext listener", listener)

    def test_plaintext_on_a_tls_listener(self):
        cause = CAUSES["plaintext on a TLS listener"]
        with self.assert_logs_cause(cause), RawConnection(self.broker, "TLS") as connection:
            connection.send_metadata()
            self.assertTrue(connection.is_closed())


@tidemill_only
class SilentConnections(BrokerTest):
    @classmethod
    def setUpClass(cls):
        cls.use_own_broker(SecuredBroker(["TLS", "SASL", "SASLTLS"], {"socket.connection.setup.timeout.ms": 1500}))

    def test_only_unauthenticated_connections_time_out(self):
        with logged_in(self.broker, "alice") as authenticated:
            for listener in ("TLS", "SASL", "SASLTLS"):
                with (
                    self.subTest(listener),
                    self.assert_logs_cause(CAUSES["silent connection"]),
                    RawConnection(self.broker, listener) as connection,
                ):
                    started = time.monotonic()
                    if listener == "SASLTLS":
                        connection.start_tls()
                    self.assertTrue(connection.is_closed())
                    self.assertGreater(time.monotonic() - started, 1)
            self.assertEqual(authenticated.metadata_throttle_time_ms(), 0)
