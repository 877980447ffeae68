"""Generates certificates and key stores with openssl and keytool, the tools that users make theirs with."""

import shlex
import subprocess

# Every secret of the suite contains this word, which no output may contain.
CANARY = "canary"
STORE_PASSWORD = f"store-{CANARY}"
KEY_PASSWORD = f"key-{CANARY}"
LOOPBACK = "subjectAltName=IP:127.0.0.1"
RSA = "-newkey rsa:2048 -nodes"


def generate(directory):
    def run(command):
        subprocess.run(shlex.split(command), cwd=directory, check=True, capture_output=True)

    def bundle(name):
        parts = [(directory / f"{name}.{suffix}").read_text() for suffix in ("key", "crt")]
        (directory / f"{name}.pem").write_text("".join(parts))

    def self_signed(name):
        run(f"openssl req -x509 {RSA} -keyout {name}.key -out {name}.crt -subj /CN={name} -addext {LOOPBACK}")
        bundle(name)

    def signed(name, extension=LOOPBACK, days=2):
        (directory / "extension").write_text(extension)
        run(f"openssl req {RSA} -keyout {name}.key -out request -subj /CN={name}")
        run(f"openssl x509 -req -in request -CA ca.crt -CAkey ca.key -days {days} -extfile extension -out {name}.crt")
        bundle(name)

    self_signed("ca")
    self_signed("selfsigned")
    signed("broker")
    signed("admin", "extendedKeyUsage=clientAuth")
    signed("otherhost", "subjectAltName=DNS:other.invalid")
    signed("expired", days=0)

    export = f"openssl pkcs12 -export -inkey admin.key -in admin.crt -name admin -passout pass:{STORE_PASSWORD}"
    run(f"{export} -out admin.p12")
    run(f"{export} -legacy -out legacy.p12")
    run(f"openssl pkcs8 -topk8 -in admin.key -out encrypted.key -passout pass:{KEY_PASSWORD}")
    run("openssl rsa -traditional -in admin.key -out pkcs1.key")
    run(
        f"keytool -importkeystore -srckeystore admin.p12 -srcstorepass {STORE_PASSWORD} -srcalias admin "
        f"-destkeystore admin.jks -deststoretype JKS -deststorepass {STORE_PASSWORD} -destkeypass {KEY_PASSWORD}"
    )
    for name, kind in [("trust.jks", "JKS"), ("trust.p12", "PKCS12")]:
        run(f"keytool -importcert -noprompt -file ca.crt -keystore {name} -storetype {kind} -storepass {STORE_PASSWORD}")
