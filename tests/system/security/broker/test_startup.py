"""Tidemill refuses to start with an OAUTHBEARER configuration that would accept tokens meant for others."""

import unittest

from system.security.broker.secured_broker import SecuredBroker, require_no_secret, tidemill_only


@tidemill_only
class IncompleteOauthbearer(unittest.TestCase):
    def test_error_names_the_missing_key(self):
        for suffix in ("jwks.endpoint.url", "expected.issuer", "expected.audience"):
            key = f"sasl.oauthbearer.{suffix}"
            with self.subTest(key):
                broker = SecuredBroker(["SASLTLS"])
                del broker.properties[key]
                broker.launch()
                self.addCleanup(broker.kill)
                self.assertGreater(broker.wait_for_exit(), 0)
                self.assertIn(key, broker.log())
                self.assertNotIn("READY", broker.log())
                require_no_secret(broker.log_file.read_bytes(), "the log")
