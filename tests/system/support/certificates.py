"""Generates certificates and key stores with openssl and keytool, the tools that users make theirs with."""

import shlex
import ssl
from pathlib import Path

from system.support.commands import run, succeeded

# Every secret of the tests contains this word, which no output may contain.
CANARY = "canary"
STORE_PASSWORD = f"store-{CANARY}"
KEY_PASSWORD = f"key-{CANARY}"
LOOPBACK = "subjectAltName=IP:127.0.0.1"
CLIENT_AUTH = "extendedKeyUsage=clientAuth"
RSA = "-newkey rsa:2048 -nodes"
KEYTOOL = "keytool -J-Xmx64m -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC"


class Generator:
    """Writes NAME.key, NAME.crt, NAME.pem (both together) and key stores into one directory."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory

    def run(self, command: str) -> None:
        succeeded(run(*shlex.split(command), directory=self.directory))

    def _bundle(self, name: str) -> None:
        parts = [(self.directory / f"{name}.{suffix}").read_text() for suffix in ("key", "crt")]
        (self.directory / f"{name}.pem").write_text("".join(parts))

    def self_signed(self, name: str) -> None:
        self.run(f"openssl req -x509 {RSA} -keyout {name}.key -out {name}.crt -subj /CN={name} -addext {LOOPBACK}")
        self._bundle(name)

    def signed(self, name: str, extension: str = LOOPBACK, days: int = 2, subject: str = "", issuer: str = "ca") -> None:
        (self.directory / "extension").write_text(extension)
        self.run(f"openssl req {RSA} -keyout {name}.key -out request -subj {subject or f'/CN={name}'}")
        self.run(
            f"openssl x509 -req -in request -CA {issuer}.crt -CAkey {issuer}.key -days {days} -extfile extension "
            f"-out {name}.crt"
        )
        self._bundle(name)

    def pkcs12(self, name: str, file: str, options: str = "") -> None:
        self.run(
            f"openssl pkcs12 -export -inkey {name}.key -in {name}.crt -name {name} -passout pass:{STORE_PASSWORD} "
            f"{options} -out {file}"
        )

    def key_stores(self, name: str) -> None:
        """Writes NAME.p12 and NAME.jks. Only the latter has a separate key password."""
        self.pkcs12(name, f"{name}.p12")
        self.run(
            f"{KEYTOOL} -importkeystore -srckeystore {name}.p12 -srcstorepass {STORE_PASSWORD} -srcalias {name} "
            f"-destkeystore {name}.jks -deststoretype JKS -deststorepass {STORE_PASSWORD} -destkeypass {KEY_PASSWORD}"
        )

    def trust_stores(self) -> None:
        for name, kind in [("trust.jks", "JKS"), ("trust.p12", "PKCS12")]:
            self.run(
                f"{KEYTOOL} -importcert -noprompt -file ca.crt -keystore {name} -storetype {kind} "
                f"-storepass {STORE_PASSWORD}"
            )


def tls_context(ca_file: Path, client_certificate: Path | None = None) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=ca_file)
    # Since Python 3.13, the default rejects a CA certificate without a key usage extension.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if client_certificate:
        context.load_cert_chain(client_certificate)
    return context
