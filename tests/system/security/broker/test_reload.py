"""A listener switches to a new certificate without a restart."""

import shutil
import ssl
import time

import pytest

from system.security.broker.raw_connection import RawConnection
from system.security.broker.secured_broker import BrokerTest, SecuredBroker, certificates, tidemill_only
from system.support.checks import CheckFailed, eventually, require
from system.support.files import new_directory

LOCATION = "listener.name.tls.ssl.keystore.location"


class ReloadTest(BrokerTest):
    @classmethod
    def setUpClass(cls):
        cls.key_store = new_directory("reload") / "current.pem"
        shutil.copy(certificates() / "broker.pem", cls.key_store)
        cls.use_own_broker(SecuredBroker(["TLS", "SASLTLS"], {LOCATION: cls.key_store}))

    def require_certificate(self, name, listener="TLS"):
        with RawConnection(self.broker, listener) as connection:
            connection.start_tls()
            expected = ssl.PEM_cert_to_DER_cert((certificates() / f"{name}.crt").read_text())
            require(connection.socket.getpeercert(True) == expected, f"{listener} does not present {name}.crt")


@pytest.mark.short
class KafkaConfigs(ReloadTest):
    def set_location(self, path):
        self.broker.kafka_configs("--alter", "--broker", "1", "--add-config", f"{LOCATION}={path}")

    def test_new_path_then_same_path_then_invalid_file(self):
        path = self.key_store.with_name("next.pem")
        with RawConnection(self.broker, "TLS") as established:
            established.start_tls()
            self.require_certificate("broker")
            for name in ("renewed", "broker"):
                shutil.copy(certificates() / f"{name}.pem", path)
                self.set_location(path)
                eventually(lambda name=name: self.require_certificate(name), 3)
                self.require_certificate("broker", "SASLTLS")
                established.metadata_throttle_time_ms()

        invalid = path.with_name("invalid.pem")
        invalid.write_text("not a key store")
        with self.assertRaisesRegex(CheckFailed, "Invalid(Request|Configuration)Exception"):
            self.set_location(invalid)
        self.require_certificate("broker")


@tidemill_only
class ChangedFile(ReloadTest):
    def test_truncated_file_is_ignored_and_complete_file_is_loaded(self):
        renewed = (certificates() / "renewed.pem").read_bytes()
        self.key_store.write_bytes(renewed[:1000])
        for _ in range(12):
            self.require_certificate("broker")
            time.sleep(1)
        self.key_store.write_bytes(renewed)
        eventually(lambda: self.require_certificate("renewed"))
