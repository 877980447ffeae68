"""An OAuth identity provider that issues RS256 and ES256 JWTs and publishes its keys as a JWKS."""

import base64
import functools
import json
import subprocess
import time

import token_endpoint
from servers import new_directory

ISSUER = "https://issuer.invalid"
AUDIENCE = "kafka"
ALGORITHMS = ["RS256", "ES256"]
KEY_OPTIONS = {"RS256": ["RSA"], "ES256": ["EC", "-pkeyopt", "ec_paramgen_curve:P-256"]}


def openssl(*arguments, stdin=b""):
    return subprocess.run(["openssl", *arguments], input=stdin, capture_output=True, check=True).stdout


def encode(content):
    return base64.urlsafe_b64encode(content).decode().rstrip("=")


class SigningKey:
    def __init__(self, algorithm):
        self.algorithm = algorithm
        self.file = new_directory("jwt") / "key.pem"
        openssl("genpkey", "-algorithm", *KEY_OPTIONS[algorithm], "-out", self.file)

    def jwk(self):
        # The DER public key ends with the modulus and the five-byte exponent field, or with both coordinates.
        der = openssl("pkey", "-in", self.file, "-pubout", "-outform", "DER")
        if self.algorithm == "RS256":
            numbers = {"kty": "RSA", "n": encode(der[-261:-5]), "e": encode(der[-3:])}
        else:
            numbers = {"kty": "EC", "crv": "P-256", "x": encode(der[-64:-32]), "y": encode(der[-32:])}
        return {"kid": self.algorithm, "alg": self.algorithm, "use": "sig", **numbers}

    def sign(self, message):
        signature = openssl("dgst", "-sha256", "-sign", self.file, stdin=message.encode())
        if self.algorithm == "RS256":
            return signature
        # OpenSSL writes a DER sequence of the integers r and s; a JWT has them as 32 bytes each.
        r_end = 4 + signature[3]
        return b"".join(number[-32:].rjust(32, b"\0") for number in (signature[4:r_end], signature[r_end + 2 :]))


class Handler(token_endpoint.Handler):
    def access_token(self):
        return self.server.token(self.path.rsplit("/", 1)[1])

    def do_GET(self):
        self.respond(200, self.server.jwks)


class IdentityProvider(token_endpoint.TokenEndpoint):
    def __init__(self):
        super().__init__(Handler)
        self.keys = {algorithm: SigningKey(algorithm) for algorithm in ALGORITHMS}
        self.jwks = {"keys": [key.jwk() for key in self.keys.values()]}
        self.jwks_url = f"http://127.0.0.1:{self.server_port}/jwks"
        self.token_urls = {algorithm: f"{self.url}/{algorithm}" for algorithm in ALGORITHMS}
        self.signatures = []

    def token(self, algorithm="RS256", key=None, **claims):
        """Returns a valid JWT for alice, unless the arguments override a part of it."""
        now = int(time.time())
        header = {"alg": algorithm, "kid": algorithm if algorithm in self.keys else "RS256", "typ": "JWT"}
        claims = {"sub": "alice", "iss": ISSUER, "aud": AUDIENCE, "iat": now - 7200, "exp": now + 3600, **claims}
        message = ".".join(encode(json.dumps(part).encode()) for part in (header, claims))
        if algorithm == "none":
            return f"{message}."
        signature = encode((key or self.keys[algorithm]).sign(message))
        self.signatures.append(signature)
        return f"{message}.{signature}"


@functools.cache
def identity_provider():
    return IdentityProvider()
