"""Generates certificates and key stores with openssl and keytool, the tools that users make theirs with."""

import shlex
import subprocess

# Every secret of the suite contains this word, which no output may contain.
CANARY = "canary"
STORE_PASSWORD = f"store-{CANARY}"
KEY_PASSWORD = f"key-{CANARY}"
LOOPBACK = "subjectAltName=IP:127.0.0.1"
CLIENT_AUTH = "extendedKeyUsage=clientAuth"
RSA = "-newkey rsa:2048 -nodes"
KEYTOOL = "nice -n 15 keytool -J-Xmx64m"


class Generator:
    """Writes NAME.key, NAME.crt, NAME.pem (both together) and key stores into one directory."""

    def __init__(self, directory):
        self.directory = directory

    def run(self, command):
        subprocess.run(shlex.split(command), cwd=self.directory, check=True, capture_output=True)

    def _bundle(self, name):
        parts = [(self.directory / f"{name}.{suffix}").read_text() for suffix in ("key", "crt")]
        (self.directory / f"{name}.pem").write_text("".join(parts))

    def self_signed(self, name):
        self.run(f"openssl req -x509 {RSA} -keyout {name}.key -out {name}.crt -subj /CN={name} -addext {LOOPBACK}")
        self._bundle(name)

    def signed(self, name, extension=LOOPBACK, days=2, subject=None, issuer="ca"):
        (self.directory / "extension").write_text(extension)
        self.run(f"openssl req {RSA} -keyout {name}.key -out request -subj {subject or f'/CN={name}'}")
        self.run(
            f"openssl x509 -req -in request -CA {issuer}.crt -CAkey {issuer}.key -days {days} -extfile extension "
            f"-out {name}.crt"
        )
        self._bundle(name)

    def pkcs12(self, name, file, options=""):
        self.run(
            f"openssl pkcs12 -export -inkey {name}.key -in {name}.crt -name {name} -passout pass:{STORE_PASSWORD} "
            f"{options} -out {file}"
        )

    def key_stores(self, name):
        """Writes NAME.p12 and NAME.jks. Only the latter has a separate key password."""
        self.pkcs12(name, f"{name}.p12")
        self.run(
            f"{KEYTOOL} -importkeystore -srckeystore {name}.p12 -srcstorepass {STORE_PASSWORD} -srcalias {name} "
            f"-destkeystore {name}.jks -deststoretype JKS -deststorepass {STORE_PASSWORD} -destkeypass {KEY_PASSWORD}"
        )

    def trust_stores(self):
        for name, kind in [("trust.jks", "JKS"), ("trust.p12", "PKCS12")]:
            self.run(
                f"{KEYTOOL} -importcert -noprompt -file ca.crt -keystore {name} -storetype {kind} "
                f"-storepass {STORE_PASSWORD}"
            )


def generate(directory):
    generator = Generator(directory)
    generator.self_signed("ca")
    generator.self_signed("selfsigned")
    generator.signed("broker")
    generator.signed("admin", CLIENT_AUTH)
    generator.signed("otherhost", "subjectAltName=DNS:other.invalid")
    generator.signed("expired", days=0)

    generator.key_stores("admin")
    generator.pkcs12("admin", "legacy.p12", "-legacy")
    generator.run(f"openssl pkcs8 -topk8 -in admin.key -out encrypted.key -passout pass:{KEY_PASSWORD}")
    generator.run("openssl rsa -traditional -in admin.key -out pkcs1.key")
    generator.trust_stores()
