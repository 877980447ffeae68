"""Security settings of the broker and the client for librdkafka's TLS, SASL and ACL tests.

The environment variables are the ones that trivup, librdkafka's own cluster launcher, sets for these tests.
"""

import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import oidc_endpoint
from shared_fixtures import certificates, identity_provider
from slow_relay import SlowRelay

USER, PASSWORD = "alice", "alice-secret"
# The tests add ACLs that restrict their own principal, so it must not be a super user.
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}
KAFKA_ACLS_TESTS = ("0109", "0115", "0119")
# These exceed their own time limits: each call of kafka-acls starts a JVM, and 0126 waits for over a minute in total.
SLOW_TESTS = (*KAFKA_ACLS_TESTS, "0126")
BROKER_CONFIG = {
    "0081": AUTHORIZER,
    **dict.fromkeys(KAFKA_ACLS_TESTS, AUTHORIZER),
    "0142": {"connections.max.reauth.ms": "5000"},
}
# "SSL" means client certificates; other values are SASL mechanisms. Tests that call kafka-acls need PLAINTEXT.
AUTHENTICATION = {
    "0081": "PLAIN",
    "0097": "SSL",
    "0126": "OAUTHBEARER",
    "0135": "SCRAM-SHA-512",
    "0142": "SCRAM-SHA-256",
}
# Tests that run a second time, because no single mechanism reaches all of their parts.
SECOND_MECHANISM = {"0142": "OAUTHBEARER"}


@dataclass
class Security:
    broker: dict[str, str] = field(default_factory=dict)
    client: dict[str, str] = field(default_factory=dict)
    environment: dict[str, str] = field(default_factory=dict)
    listen: str = "127.0.0.1:0"
    relays: list[SlowRelay] = field(default_factory=list)

    def use_protocol(self, protocol: str) -> None:
        # `tidemill broker --listen` names its listener PLAINTEXT.
        self.broker["listener.security.protocol.map"] = f"PLAINTEXT:{protocol}"
        self.client["security.protocol"] = protocol


@contextmanager
def configure(number: str, mechanism: str = "", brokers: int = 1) -> Iterator[Security]:
    """Yields the settings of a test; its key files and identity provider exist until the block ends."""
    security = Security(broker=dict(BROKER_CONFIG.get(number, {})))
    if number in SLOW_TESTS:
        security.client["test.timeout.multiplier"] = "3"
    authentication = mechanism or AUTHENTICATION.get(number)
    with ExitStack() as resources:
        if authentication:
            directory = Path(resources.enter_context(tempfile.TemporaryDirectory(prefix="tidemill-conformance-")))
            enable_tls(security, directory)
            if authentication == "SSL":
                enable_client_certificates(security, directory)
                delay_handshakes(security, [resources.enter_context(SlowRelay()) for _ in range(brokers)])
            elif authentication == "OAUTHBEARER":
                enable_oidc(security, directory, resources.enter_context(oidc_endpoint.OidcEndpoint()))
            else:
                enable_passwords(security, authentication)
        yield security


def enable_tls(security: Security, directory: Path) -> None:
    generator = certificates.Generator(directory)
    generator.self_signed("ca")
    generator.signed("broker")
    security.broker |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": f"{directory}/broker.pem"}
    security.client["ssl.ca.location"] = f"{directory}/ca.crt"


def enable_client_certificates(security: Security, directory: Path) -> None:
    generator = certificates.Generator(directory)
    generator.signed("client", certificates.CLIENT_AUTH)
    generator.pkcs12("client", "client.p12", "-certfile ca.crt")
    generator.run("openssl x509 -in client.crt -outform DER -out client.der")
    generator.run("openssl x509 -in ca.crt -outform DER -out ca.der")
    generator.run("openssl rsa -in client.key -outform DER -out client-key.der")
    generator.self_signed("unused-ca")
    authorities = [(directory / name).read_text() for name in ("unused-ca.crt", "ca.crt")]
    (directory / "all-cas.crt").write_text("".join(authorities))

    security.use_protocol("SSL")
    security.broker |= {
        # With "required", the test expects the alert bad_certificate for a missing certificate, not certificate_required.
        "ssl.client.auth": "requested",
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": f"{directory}/ca.crt",
    }
    security.client |= {
        "ssl.ca.location": f"{directory}/all-cas.crt",
        "ssl.certificate.location": f"{directory}/client.crt",
        "ssl.key.location": f"{directory}/client.key",
        "ssl.key.password": certificates.STORE_PASSWORD,
    }
    security.environment |= {
        "SSL_client_auth": security.broker["ssl.client.auth"],
        "SSL_password": certificates.STORE_PASSWORD,
        "SSL_pkcs": f"{directory}/client.p12",
        "SSL_pub_der": f"{directory}/client.der",
        "SSL_pub_pem": f"{directory}/client.crt",
        "SSL_priv_der": f"{directory}/client-key.der",
        "SSL_priv_pem": f"{directory}/client.key",
        "SSL_ca_der": f"{directory}/ca.der",
        "SSL_all_cas_pem": f"{directory}/all-cas.crt",
    }


def delay_handshakes(security: Security, relays: list[SlowRelay]) -> None:
    """Avoids a race in librdkafka that a fast broker on the same host wins.

    If the broker's certificate arrives during the client's first SSL_connect call, librdkafka reports a rejected
    certificate as a transport error, and the test expects an SSL error.
    """
    security.relays = relays
    security.client["bootstrap.servers"] = ",".join(relay.address for relay in relays)
    if len(relays) == 1:
        security.listen = f"127.0.0.1:{relays[0].target_port}"
        security.broker["advertised.listeners"] = f"PLAINTEXT://{relays[0].address}"


def enable_sasl(security: Security, mechanism: str) -> None:
    security.use_protocol("SASL_SSL")
    security.broker["sasl.enabled.mechanisms"] = mechanism
    security.client["sasl.mechanism"] = mechanism


def enable_passwords(security: Security, mechanism: str) -> None:
    enable_sasl(security, mechanism)
    if mechanism == "PLAIN":
        security.broker["listener.name.plaintext.plain.sasl.jaas.config"] = (
            f'org.apache.kafka.common.security.plain.PlainLoginModule required user_{USER}="{PASSWORD}";'
        )
    else:
        security.broker["sasl.scram.initial.credentials"] = f"{mechanism}=[name={USER},password={PASSWORD}]"
    security.client |= {"sasl.username": USER, "sasl.password": PASSWORD}


def enable_oidc(security: Security, directory: Path, endpoint: oidc_endpoint.OidcEndpoint) -> None:
    generator = certificates.Generator(directory)
    generator.run("openssl genpkey -algorithm RSA -out assertion.key")
    generator.run(f"openssl pkcs8 -topk8 -in assertion.key -out encrypted.key -passout pass:{PASSWORD}")

    enable_sasl(security, "OAUTHBEARER")
    security.broker |= {
        "sasl.oauthbearer.jwks.endpoint.url": endpoint.provider.jwks_url,
        "sasl.oauthbearer.expected.issuer": identity_provider.ISSUER,
        "sasl.oauthbearer.expected.audience": identity_provider.AUDIENCE,
    }
    security.client |= {
        "sasl.oauthbearer.method": "oidc",
        "sasl.oauthbearer.client.id": USER,
        "sasl.oauthbearer.client.secret": PASSWORD,
        "sasl.oauthbearer.scope": oidc_endpoint.SCOPE,
        # Without this key, a client with `azure_imds` authentication would contact the cloud's metadata address.
        "sasl.oauthbearer.token.endpoint.url": endpoint.url("valid"),
    }
    security.environment |= {
        "VALID_OIDC_URL": endpoint.url("valid"),
        "INVALID_OIDC_URL": endpoint.url("untrusted"),
        "EXPIRED_TOKEN_OIDC_URL": endpoint.url("expired"),
        "OAUTHBEARER_CLIENT_PRIVATE_KEY": f"{directory}/assertion.key",
        "OAUTHBEARER_CLIENT_PRIVATE_KEY_ENCRYPTED": f"{directory}/encrypted.key",
        "OAUTHBEARER_CLIENT_PRIVATE_KEY_PASSWORD": PASSWORD,
        "no_proxy": "127.0.0.1",
    }
